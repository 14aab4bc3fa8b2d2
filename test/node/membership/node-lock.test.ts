import { afterAll, expect, test } from "bun:test";
import { chmodSync, copyFileSync, readFileSync, statSync, symlinkSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { NodeLock, type NodeLockOptions } from "../../../src/node/membership/node-lock.ts";
import { lockFile } from "../../../src/util/files/locked-file.ts";
import { LINUX, needs } from "../../support/needs.ts";
import { type ChildProcess, startProcess, temporaryFolder } from "../../support/servers/processes.ts";

const folder = await temporaryFolder("vouch-lock");
afterAll(() => folder.remove());
const newPath = (): string => join(folder.path, `${crypto.randomUUID()}.lock`);

function take(path: string, others: Partial<NodeLockOptions> = {}) {
  const lines: string[] = [];
  const own = { bootId: "second", kernelBootId: "kernel", leaseMs: 3_000 };
  const lock = NodeLock.take({ path, lockFile, ...own, log: (_, message) => lines.push(message), ...others });
  return { lock, log: lines.join("\n"), [Symbol.dispose]: () => lock?.release() };
}

async function startHolder(path: string): Promise<{ readonly holder: ChildProcess } & AsyncDisposable> {
  const holder = startProcess("the holder", [process.execPath, join(import.meta.dir, "lock-holder.ts"), path]);
  await holder.waitForOutput(/child \d+\./, 120_000);
  const child = Number(/child (\d+)/.exec(holder.output())![1]);
  return { holder, [Symbol.asyncDispose]: () => (process.kill(child, "SIGKILL"), holder.stop()) };
}

needs(LINUX).describe("the lock of a node", () => {
  test("R12: holds while its process lives or is frozen, whatever a handler does, and then proves its death", async () => {
    const path = newPath();
    await using first = await startHolder(path);
    expect(take(path)).toMatchObject({ lock: null, log: expect.stringContaining("another process has the lock") });
    first.holder.kill("SIGSTOP");
    expect(take(path).lock).toBeNull();
    await first.holder.stop();
    using second = take(path);
    const sessions = [{ id: "01", password: "02", timeoutMs: 6_000 }];
    expect(second.lock!.predecessor).toMatchObject({ bootId: "first", leaseMs: 3_000, sessions });
    expect(JSON.parse(readFileSync(path, "utf8"))).toMatchObject({ bootId: "second", sessions: [] });
  });

  test("R12: a copy of the file proves nothing, and neither does the file under another kernel", async () => {
    const [path, copy] = [newPath(), newPath()];
    await using first = await startHolder(path);
    copyFileSync(path, copy);
    using copied = take(copy);
    await first.holder.stop();
    using cloned = take(path, { kernelBootId: "another" });
    for (const { lock, log } of [copied, cloned])
      expect([lock!.predecessor, log]).toEqual([null, expect.stringContaining("proves no process dead")]);
  });

  test("R12: keeps a second node of the same process out, and names nobody after its release", () => {
    const path = newPath();
    const first = take(path).lock!;
    expect(take(path).lock).toBeNull();
    first.release();
    first.onSession({ id: "01", password: "02", timeoutMs: 6_000 });
    using second = take(path);
    expect(second.lock!.predecessor).toBeNull();
  });

  test.each([1, Infinity])(
    "R12: a node that runs without a lock after %d failed writes is not proven dead",
    (count) => {
      const path = newPath();
      let failures = 0;
      // A network file system can store the bytes, and still report an error.
      const failing: typeof lockFile = (path) => {
        const file = lockFile(path);
        const write = (text: string): void => {
          if (failures === 0 || failures >= count) file.write(text);
          if (failures++ < count) throw new Error("EIO: i/o error");
        };
        return { ...file, write };
      };
      expect(take(path, { bootId: "first", lockFile: failing }).lock).toBeNull();
      using second = take(path);
      expect(second.lock?.predecessor ?? null).toBeNull();
    },
  );

  test("keeps the last two sessions, in a file that only its user can read", () => {
    const path = newPath();
    writeFileSync(path, "");
    chmodSync(path, 0o666);
    using own = take(path);
    for (const id of ["01", "02", "03", "03"]) own.lock!.onSession({ id, password: "00", timeoutMs: 1 });
    expect(JSON.parse(readFileSync(path, "utf8")).sessions).toMatchObject([{ id: "02" }, { id: "03" }]);
    expect(statSync(path).mode & 0o777).toBe(0o600);
  });

  test.each(['{"vouch":1,"bootId":"fir', "null", "x".repeat(10_000)])("a damaged file proves nothing (%#)", (text) => {
    const path = newPath();
    writeFileSync(path, text);
    using own = take(path);
    expect(own.lock!.predecessor).toBeNull();
    expect(JSON.parse(readFileSync(path, "utf8"))).toMatchObject({ bootId: "second" });
  });

  test("is not taken through a link, below a file, or without a boot id, and the log says what that costs", () => {
    const [other, link] = [newPath(), newPath()];
    writeFileSync(other, "precious");
    symlinkSync(other, link);
    for (const refused of [take(link), take(join(other, "a.lock")), take(newPath(), { kernelBootId: "" })])
      expect(refused).toMatchObject({ lock: null, log: expect.stringContaining("wait for the quarantine") });
    expect(readFileSync(other, "utf8")).toBe("precious");
  });
});
