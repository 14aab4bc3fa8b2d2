/**
 * Child processes, ports and folders for tests. Where `setpriv` is installed, all child processes end with the test
 * process.
 */

import { appendFileSync } from "node:fs";
import { mkdtemp, realpath, rm } from "node:fs/promises";
import { createServer, type Server } from "node:net";
import { tmpdir } from "node:os";
import { join } from "node:path";

const OUTPUT_CHARS_MAX = 200_000;
const FAILURE_OUTPUT_CHARS = 6_000;

export interface ChildProcess {
  readonly name: string;
  readonly pid: number;
  /** True also for a process that SIGSTOP has stopped. */
  alive(): boolean;
  /** The last 100,000 to 200,000 characters of stdout and stderr. */
  output(): string;
  /** The exit code, or -1 if a signal ended the process. */
  readonly exited: Promise<number>;
  kill(signal: NodeJS.Signals): void;
  waitForOutput(pattern: RegExp, timeoutMs: number): Promise<void>;
  stop(): Promise<void>;
  [Symbol.asyncDispose](): Promise<void>;
}

export interface StartOptions {
  readonly cwd?: string;
  readonly env?: Readonly<Record<string, string>>;
  readonly logFile?: string;
}

const running = new Map<number, ChildProcess>();

process.on("exit", () => {
  for (const child of running.values()) child.kill("SIGKILL");
});

export function startProcess(name: string, command: readonly string[], options: StartOptions = {}): ChildProcess {
  // If the test process is killed, only the signal of `setpriv` ends the child.
  const guard = Bun.which("setpriv");
  const full = guard === null ? [...command] : [guard, "--pdeathsig", "KILL", ...command];
  const spawned = Bun.spawn(full, {
    ...(options.cwd === undefined ? {} : { cwd: options.cwd }),
    env: { ...process.env, ...options.env },
    stdin: "ignore",
    stdout: "pipe",
    stderr: "pipe",
  });
  spawned.unref();

  let text = "";
  let ended = false;
  const watchers = new Set<() => void>();
  const collect = async (stream: ReadableStream<Uint8Array>): Promise<void> => {
    const decoder = new TextDecoder();
    for await (const chunk of stream) {
      if (options.logFile !== undefined) appendFileSync(options.logFile, chunk);
      text += decoder.decode(chunk, { stream: true });
      if (text.length > OUTPUT_CHARS_MAX) text = text.slice(-OUTPUT_CHARS_MAX / 2);
      for (const watch of watchers) watch();
    }
  };
  const streams = Promise.allSettled([collect(spawned.stdout), collect(spawned.stderr)]);

  const exited = spawned.exited.then(async (code) => {
    ended = true;
    running.delete(spawned.pid);
    // A grandchild may keep the pipes open. So wait only a moment for the rest of the output.
    await Promise.race([streams, Bun.sleep(200)]);
    for (const watch of watchers) watch();
    return spawned.signalCode === null ? code : -1;
  });

  const child: ChildProcess = {
    name,
    pid: spawned.pid,
    alive: () => !ended,
    output: () => text,
    exited,
    kill(signal) {
      if (!ended) spawned.kill(signal);
    },
    waitForOutput(pattern, timeoutMs) {
      const { promise, resolve, reject } = Promise.withResolvers<void>();
      const timer = setTimeout(() => fail(`did not print ${pattern} within ${timeoutMs} ms`), timeoutMs);
      const finish = (): void => {
        clearTimeout(timer);
        watchers.delete(watch);
      };
      const fail = (what: string): void => {
        finish();
        reject(
          new Error(`${name} (pid ${spawned.pid}) ${what}; its last output:\n${text.slice(-FAILURE_OUTPUT_CHARS)}`),
        );
      };
      const watch = (): void => {
        if (pattern.test(text)) {
          finish();
          resolve();
        } else if (ended) {
          fail(`ended before it printed ${pattern}`);
        }
      };
      watchers.add(watch);
      watch();
      return promise;
    },
    async stop() {
      child.kill("SIGKILL");
      await exited;
    },
    [Symbol.asyncDispose]: () => child.stop(),
  };
  running.set(child.pid, child);
  return child;
}

/**
 * Test ports are below 32768, where the kernel takes ports for outgoing connections. So a free port stays free until a
 * test uses it.
 */
const PORT_MIN = 12_000;
/** Each test process owns one range of ports. The process locks the range by listening on the range's first port. */
const PORT_RANGES = 16;
const PORTS_PER_RANGE = 1_250;

interface PortRange {
  readonly first: number;
  readonly lock: Server;
  /** Ports are handed out in turn. So a port is not handed out again before its server has started. */
  taken: number;
}

/** Each test file may have its own copy of this module. All copies find the port range under this symbol. */
const PLACE = Symbol.for("vouch.test.ports");
type Placed = { [PLACE]?: Promise<PortRange> };

async function findPortRange(): Promise<PortRange> {
  for (let place = 0; place < PORT_RANGES; place++) {
    const first = PORT_MIN + place * PORTS_PER_RANGE;
    const lock = await listenOn(first);
    if (lock !== null) return { first, lock: lock.unref(), taken: 0 };
  }
  throw new Error(
    `no place for ports: ${PORT_RANGES} test processes run already, or others listen from ${PORT_MIN} on`,
  );
}

export async function freePorts(count: number): Promise<number[]> {
  const place = await ((globalThis as Placed)[PLACE] ??= findPortRange());
  const ports: number[] = [];
  for (let tries = 1; ports.length < count; tries++) {
    if (tries > PORTS_PER_RANGE)
      throw new Error(`${count} free ports: not among ${PORTS_PER_RANGE} from ${place.first} on`);
    const port = place.first + 1 + (place.taken++ % (PORTS_PER_RANGE - 1));
    const server = await listenOn(port);
    if (server === null) continue;
    await new Promise((resolve) => server.close(resolve));
    ports.push(port);
  }
  return ports;
}

function listenOn(port: number): Promise<Server | null> {
  const server = createServer();
  return new Promise((resolve) => {
    server.once("error", () => resolve(null));
    server.listen(port, "127.0.0.1", () => resolve(server));
  });
}

export async function freePort(): Promise<number> {
  const [port] = await freePorts(1);
  if (port === undefined) throw new Error("no free port");
  return port;
}

export interface TemporaryFolder {
  readonly path: string;
  remove(): Promise<void>;
  [Symbol.asyncDispose](): Promise<void>;
}

/** The folder is deleted when the test process ends, even after a crash. */
export async function temporaryFolder(prefix: string): Promise<TemporaryFolder> {
  // On macOS the temporary folder lies behind a link, and a process reports its real path.
  const path = await mkdtemp(join(await realpath(tmpdir()), `${prefix}-`));
  removeAtTheEnd(path);
  const remove = (): Promise<void> => rm(path, { recursive: true, force: true, maxRetries: 5 });
  return { path, remove, [Symbol.asyncDispose]: remove };
}

/** Deletes the folders when the test process ends. `bun test` does not call "exit" handlers. Ctrl-C reaches this shell too. */
const SWEEPER = 'trap "" INT HUP TERM; paths=$(cat); sleep 1; printf "%s" "$paths" | tr "\\n" "\\0" | xargs -0 rm -rf';
let sweeper: Bun.Subprocess<"pipe", "ignore", "ignore"> | null = null;

function removeAtTheEnd(path: string): void {
  if (sweeper === null) {
    sweeper = Bun.spawn(["sh", "-c", SWEEPER], { stdin: "pipe", stdout: "ignore", stderr: "ignore" });
    sweeper.unref();
  }
  void sweeper.stdin.write(`${path}\n`);
  void sweeper.stdin.flush();
}

/** `what` goes into the error. A function is called only then, so it can quote a log. */
export async function waitUntil(
  what: string | (() => string),
  condition: () => boolean | Promise<boolean>,
  timeoutMs: number,
  everyMs = 20,
): Promise<void> {
  // Some tests move `performance.now` or `Date.now` ahead.
  const deadlineNs = Bun.nanoseconds() + timeoutMs * 1e6;
  while (!(await condition())) {
    if (Bun.nanoseconds() > deadlineNs)
      throw new Error(`${typeof what === "string" ? what : what()}: not within ${timeoutMs} ms`);
    await Bun.sleep(everyMs);
  }
}
