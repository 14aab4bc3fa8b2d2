import { expect, test } from "bun:test";
import { join } from "node:path";

const MAIN = join(import.meta.dir, "main.ts");

async function simulate(...args: string[]): Promise<{ code: number; out: string; err: string }> {
  const child = Bun.spawn([process.execPath, MAIN, ...args], { stdio: ["ignore", "pipe", "pipe"] });
  const [out, err] = await Promise.all([new Response(child.stdout).text(), new Response(child.stderr).text()]);
  return { code: await child.exited, out: out.trimEnd(), err };
}

const lastLine = (out: string): string => out.split("\n").at(-1)!;

test("the first 20 seeds violate nothing, and have the same histories with 1 and with 2 workers", async () => {
  const digests = [];
  for (const workers of ["1", "2"]) {
    const { code, out } = await simulate("--seeds", "20", "--workers", workers);
    expect(code).toBe(0);
    digests.push(/^20 seeds, 0 violations, digest ([0-9a-f]{16})$/.exec(lastLine(out))?.[1]);
  }
  expect(digests[0]).toBeString();
  expect(digests[1]).toBe(digests[0]);
});

test("a bug in the product is reported as a violation, with its events and the command that repeats the run", async () => {
  const { code, out } = await simulate("--seeds", "2", "--json", "--mutation", "r3-lowest");
  expect(code).toBe(1);
  const { failures } = JSON.parse(lastLine(out)) as { failures: { invariant: string }[] };
  expect(failures.map(({ invariant }) => invariant)).toEqual(["I10", "I10"]);
  expect(out).toContain("LEADS epoch 1");
  expect(out).toContain("VIOLATION in seed 0: I10: ");
  expect(out).toContain("bun run simulate --from 0 --seeds 1 --mutation r3-lowest --trace");
});

test("--minutes ends the run without a failure, and --trace prints every event", async () => {
  const { code, out } = await simulate("--minutes", "0.001", "--from", "2", "--workers", "1", "--trace");
  expect(code).toBe(0);
  expect(out).toContain("STARTS");
  expect(lastLine(out)).toStartWith("1 seeds, 0 violations");
});

test("--beyond runs other worlds than the default", async () => {
  const within = await simulate("--seeds", "1");
  const beyond = await simulate("--seeds", "1", "--beyond");
  expect(lastLine(beyond.out)).toStartWith("1 seeds, 0 violations");
  expect(lastLine(beyond.out)).not.toBe(lastLine(within.out));
});

test("a wrong command line ends with exit code 2", async () => {
  const { code, err } = await simulate("--seeds", "none");
  expect(code).toBe(2);
  expect(err).toContain('got "none"');
});
