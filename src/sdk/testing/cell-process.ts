/**
 * Starts the child process in which a test cell's node runs, and connects it with the test. The node has a process of
 * its own so that tests can run in Node.js, the node can skip time, and it neither sees a test's fake timers nor can
 * kill the test's process. Most calls use the IPC channel. The synchronous ones use standard input and output.
 */
import { type ChildProcess, spawn } from "node:child_process";
import { mkdtempSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { createInterface } from "node:readline";
import { VouchError } from "../../util/errors.ts";
import { findBun, findPackageRoot } from "../../util/files/own-package.ts";
import { Channel, type Message } from "./channel.ts";
import type { NodeCalls, TestCalls, BlockingCalls } from "./messages.ts";

const MAIN = "src/sdk/testing/node/main.ts";
const STDERR_TAIL_LENGTH_MAX = 2_000;

interface Handle {
  ref?(): void;
  unref?(): void;
}

export class CellProcess {
  readonly #folder: string;
  readonly #child: ChildProcess;
  readonly #channel: Channel<NodeCalls>;
  readonly #ended: Promise<void>;
  #calls = 0;
  #isReleased = false;

  constructor(test: TestCalls & BlockingCalls) {
    const root = findPackageRoot("vouch/test");
    this.#folder = mkdtempSync(join(tmpdir(), "vouch-test-"));
    // In its own folder and without the test's variables, it reads none of the project's settings.
    const child = (this.#child = spawn(findBun(root), [join(root, MAIN), this.#folder], {
      cwd: this.#folder,
      // Bun keeps transpiled files under HOME, which saves each cell a third of its loading time.
      env: { PATH: process.env["PATH"], HOME: process.env["HOME"] },
      stdio: ["pipe", "pipe", "pipe", "ipc"],
      serialization: "json",
    }));
    // A write fails only if the process has ended, and `#ended` reports that.
    const ignore = (): void => undefined;
    this.#channel = new Channel(test, (message) => void child.send(message, ignore));
    child.on("message", (message) => this.#channel.receive(message as Message));
    child.stdin!.on("error", ignore);
    createInterface({ input: child.stdout! }).on("line", (line) => {
      const [name, ...given] = JSON.parse(line) as [keyof BlockingCalls, ...unknown[]];
      child.stdin!.write(`${JSON.stringify(Reflect.apply(test[name], test, given))}\n`);
    });
    let stderrTail = "";
    child.stderr!.on("data", (bytes) => (stderrTail = (stderrTail + String(bytes)).slice(-STDERR_TAIL_LENGTH_MAX)));
    this.#ended = new Promise<string>((resolve) => {
      child.on("error", ({ message }) => resolve(`could not start: ${message}`));
      child.on("exit", (code, signal) => resolve(`has ended (${signal ?? `exit code ${code}`}) ${stderrTail}`.trim()));
    }).then((why) => {
      this.#channel.close(new VouchError("closed", `the node of the test cell ${why}`));
      rmSync(this.#folder, { recursive: true, force: true });
    });
  }

  readonly call: Channel<NodeCalls>["call"] = (name, ...given) =>
    this.#keepAliveDuring(this.#channel.call(name, ...given));

  close(): Promise<void> {
    this.#channel.close(new VouchError("closed", "the test cell is closed"));
    this.#child.kill("SIGKILL");
    return this.#keepAliveDuring(this.#ended);
  }

  /**
   * Keeps the test's process alive only while `work` is awaited. So a test that forgets `close` still ends, and its
   * node then ends by itself.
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
