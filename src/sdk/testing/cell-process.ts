/**
 * Starts the child process in which a test cell's node runs, and connects it with the test. The node has a process of
 * its own so that tests can run in Node.js, the node can skip time, and it neither sees a test's fake timers nor can
 * kill the test's process. Most calls use the IPC channel. The synchronous ones use standard input and output.
 *
 * Loading the node's code takes most of a short test's time. So a process runs one cell after another, each with a new
 * node and a new folder. `node/main.ts` is the other side.
 *
 * Invariant: between `begin` and the confirmation of `end`, all messages belong to one cell. Both sides send nothing of
 * a cell after their "end", and the IPC channel keeps the order, so no late message reaches the next cell.
 */
import { type ChildProcess, spawn } from "node:child_process";
import { mkdtempSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { createInterface } from "node:readline";
import { VouchError } from "../../util/errors.ts";
import { findBun, findBundle, findPackageRoot } from "../../util/files/own-package.ts";
import { Channel } from "./channel.ts";
import type { NodeCalls, TestCalls, BlockingCalls, FromProcess, ToProcess } from "./messages.ts";

const MAIN = "src/sdk/testing/node/main.ts";
const STDERR_TAIL_LENGTH_MAX = 2_000;

interface Handle {
  ref?(): void;
  unref?(): void;
}

/** A test's connection with the node of one cell. */
export interface CellNode extends Pick<Channel<NodeCalls>, "call"> {
  close(): Promise<void>;
}

interface Cell {
  readonly test: TestCalls & BlockingCalls;
  readonly folder: string;
  readonly channel: Channel<NodeCalls>;
}

/** The processes that wait for a cell. */
const spares = new Set<CellProcess>();

export async function openCellNode(test: TestCalls & BlockingCalls): Promise<CellNode> {
  const root = findPackageRoot("vouch/test");
  for (const spare of spares) {
    spares.delete(spare);
    // A test runner may have killed it a moment ago, as `bun test` does after a timeout.
    if (await spare.isAlive()) return spare.begin(test, makeFolder());
  }
  const folder = makeFolder();
  return new CellProcess(root, folder).begin(test, folder);
}

function makeFolder(): string {
  return mkdtempSync(join(tmpdir(), "vouch-test-"));
}

/** A write fails only if the process has ended, and `#ended` reports that. */
const ignore = (): void => undefined;

class CellProcess {
  readonly #child: ChildProcess;
  readonly #ended: Promise<void>;
  #cell: Cell | undefined;
  #onAnswer: ((isAlive: boolean) => void) | undefined;
  #hasEnded = false;
  #calls = 0;
  #isReleased = false;

  constructor(root: string, folder: string) {
    const main = findBundle(root, "test-node.cjs") ?? join(root, MAIN);
    // In its own folder and without the test's variables, it reads none of the project's settings.
    const child = (this.#child = spawn(findBun(root), [main, folder], {
      cwd: folder,
      // Bun keeps transpiled files under HOME, which saves each process a third of its loading time.
      env: { PATH: process.env["PATH"], HOME: process.env["HOME"] },
      stdio: ["pipe", "pipe", "pipe", "ipc"],
      serialization: "json",
    }));
    child.on("message", (message) => this.#receive(message as FromProcess));
    child.stdin!.on("error", ignore);
    createInterface({ input: child.stdout! }).on("line", (line) => {
      const [name, ...given] = JSON.parse(line) as [keyof BlockingCalls, ...unknown[]];
      const test = this.#cell?.test;
      if (test !== undefined) child.stdin!.write(`${JSON.stringify(Reflect.apply(test[name], test, given))}\n`);
    });
    let stderrTail = "";
    child.stderr!.on("data", (bytes) => (stderrTail = (stderrTail + String(bytes)).slice(-STDERR_TAIL_LENGTH_MAX)));
    this.#ended = new Promise<string>((resolve) => {
      child.on("error", ({ message }) => resolve(`could not start: ${message}`));
      child.on("exit", (code, signal) => resolve(`has ended (${signal ?? `exit code ${code}`}) ${stderrTail}`.trim()));
    }).then((why) => {
      this.#hasEnded = true;
      spares.delete(this);
      this.#cell?.channel.close(new VouchError("closed", `the node of the test cell ${why}`));
      this.#removeCell();
      this.#onAnswer?.(false);
    });
  }

  isAlive(): Promise<boolean> {
    return this.#ask("ping");
  }

  begin(test: TestCalls & BlockingCalls, folder: string): CellNode {
    const channel = new Channel<NodeCalls>(test, (message) => this.#send(message));
    this.#cell = { test, folder, channel };
    this.#send({ folder });
    let closed: Promise<void> | undefined;
    return {
      call: (name, ...given) =>
        closed ? channel.call(name, ...given) : this.#keepAliveDuring(channel.call(name, ...given)),
      close: () => (closed ??= this.#end(channel)),
    };
  }

  async #end(channel: Channel<NodeCalls>): Promise<void> {
    channel.close(new VouchError("closed", "the test cell is closed"));
    // The node may be stuck in a call that has not returned.
    if (this.#calls > 0) this.#child.kill("SIGKILL");
    if (this.#calls > 0 || !(await this.#ask("end"))) return this.#keepAliveDuring(this.#ended);
    this.#removeCell();
    spares.add(this);
  }

  #removeCell(): void {
    if (this.#cell !== undefined) rmSync(this.#cell.folder, { recursive: true, force: true });
    this.#cell = undefined;
  }

  /** Resolves to false if the process ends instead of confirming. */
  async #ask(request: "ping" | "end"): Promise<boolean> {
    if (this.#hasEnded) return false;
    this.#send(request);
    const isAlive = await this.#keepAliveDuring(new Promise<boolean>((resolve) => (this.#onAnswer = resolve)));
    return isAlive && !this.#hasEnded;
  }

  #send(message: ToProcess): void {
    this.#child.send(message, ignore);
  }

  #receive(message: FromProcess): void {
    if (message === "done") this.#onAnswer?.(true);
    else if (message !== "unused") this.#cell?.channel.receive(message);
    // The process does not end by itself, because a cell may just have taken it.
    else if (spares.delete(this)) this.#child.kill("SIGKILL");
  }

  /**
   * Keeps the test's process alive only while `work` is awaited. So a test that forgets `close` still ends, and the
   * child then ends by itself, as a spare one does.
   */
  async #keepAliveDuring<T>(work: Promise<T>): Promise<T> {
    const child = this.#child;
    const handles = [child, child.channel, child.stdin, child.stdout, child.stderr] as (Handle | null | undefined)[];
    // Bun counts the calls of `ref`, and a new handle has one.
    if (this.#calls++ === 0 && this.#isReleased) for (const handle of handles) handle?.ref?.();
    try {
      return await work;
    } finally {
      this.#isReleased = --this.#calls === 0;
      if (this.#isReleased) for (const handle of handles) handle?.unref?.();
    }
  }
}
