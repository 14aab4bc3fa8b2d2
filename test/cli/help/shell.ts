/** A user's folder, in which a shell runs the examples that `--help` prints. */
import { expect } from "bun:test";
import { chmodSync, mkdirSync, mkdtempSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { $, type Subprocess } from "bun";
import { freePorts } from "../../../src/cli/demo/cell.ts";
import { BARE_ENVIRONMENT } from "../../support/environment.ts";
import { VOUCH } from "../../support/program.ts";
import { waitUntil } from "../../support/servers/processes.ts";
import { runHere } from "../run-here.ts";

const WAIT_MS = 120_000;

/** An example is named by its command and its number, as in "rerun 2". These need Kafka. */
export const ON_SERVERS: readonly string[] = [
  "run 2",
  ...["doctor", "recover", "move-cell"].flatMap((command) => [`${command} 1`, `${command} 2`]),
];

/** These take too long for the gate. test/project/executable/build.long.test.ts runs them. */
export const COMPILING: readonly string[] = ["build 1", "build 2"];

export async function examplesOf(command: string): Promise<string[]> {
  const { out } = await runHere([command, "--help"]);
  return [...out.matchAll(/^ {2}# .*\n {2}(.*)$/gm)].map(([, commandLine]) => commandLine!);
}

export class Shell implements AsyncDisposable {
  readonly folder = mkdtempSync(join(tmpdir(), "vouch-help-"));
  readonly httpAddress = `127.0.0.1:${freePorts(1)[0]}`;
  readonly environment: Record<string, string | undefined> = {
    ...BARE_ENVIRONMENT,
    PATH: `${join(this.folder, "bin")}:${process.env["PATH"]}`,
    VOUCH_HTTP_LISTEN: this.httpAddress,
    VOUCH_PEER_LISTEN: "127.0.0.1:0",
    VOUCH_TIMEOUT_MS: "30000",
  };
  /** What stands for each host that an example names. Nothing else of an example is changed. */
  readonly hosts = new Map([["n1:7480", this.httpAddress]]);
  readonly #tried: Set<string>;
  readonly #started: Started[] = [];

  /** The names of the examples that are run are added to `tried`. */
  constructor(files: Readonly<Record<string, string>> = {}, tried: Set<string> = new Set()) {
    this.#tried = tried;
    for (const name of ["bin", "node_modules"]) mkdirSync(join(this.folder, name));
    const vouch = `#!/bin/sh\nexec ${VOUCH.map((word) => $.escape(word)).join(" ")} "$@"\n`;
    for (const [name, text] of Object.entries({ ...files, "bin/vouch": vouch })) this.write(name, text);
    chmodSync(join(this.folder, "bin/vouch"), 0o755);
  }

  write(name: string, text: string): void {
    writeFileSync(join(this.folder, name), text);
  }

  /** Expects that the example ends with exit code 0, and prints this. */
  async example(name: string, expected: string | RegExp): Promise<void> {
    expect(await this.run(await this.#commandLine(name)), name).toMatch(expected);
  }

  async run(commandLine: string): Promise<string> {
    const started = this.#spawn(commandLine);
    expect(await started.ended, `${commandLine}\n${started.output}`).toBe(0);
    return started.output;
  }

  /** For an example that goes on until it is stopped, or that asks in its terminal. */
  async startExample(name: string): Promise<Started> {
    return this.start(await this.#commandLine(name));
  }

  start(commandLine: string): Started {
    return this.#spawn(`exec ${commandLine}`, true);
  }

  untilReady(): Promise<void> {
    const isReady = async (): Promise<boolean> =>
      (await fetch(`http://${this.httpAddress}/readyz`).catch(() => null))?.ok === true;
    return waitUntil(() => `a ready node:\n${this.#started.at(-1)!.output}`, isReady, WAIT_MS, 100);
  }

  #spawn(commandLine: string, hasTerminal: boolean = false): Started {
    const started = new Started(commandLine, { cwd: this.folder, env: this.environment }, hasTerminal);
    this.#started.push(started);
    return started;
  }

  async #commandLine(name: string): Promise<string> {
    const [command, number] = name.split(" ");
    this.#tried.add(name);
    const printed = (await examplesOf(command!))[Number(number) - 1]!;
    return printed.replace(/\b[a-z]\w*:\d{4}\b/g, (host) => {
      expect([...this.hosts.keys()]).toContain(host);
      return this.hosts.get(host)!;
    });
  }

  async [Symbol.asyncDispose](): Promise<void> {
    await Promise.all(this.#started.map((started) => started.stop()));
    rmSync(this.folder, { recursive: true, force: true });
  }
}

interface Place {
  readonly cwd: string;
  readonly env: Record<string, string | undefined>;
}

class Started {
  output = "";
  readonly ended: Promise<number>;
  readonly #child: Subprocess;

  constructor(commandLine: string, place: Place, hasTerminal: boolean) {
    const collect = (bytes: Uint8Array): void => void (this.output += Buffer.from(bytes).toString());
    const argv = ["sh", "-c", `exec 2>&1; ${commandLine}`];
    if (hasTerminal) {
      this.#child = Bun.spawn(argv, { ...place, terminal: { data: (_, bytes) => collect(bytes) } });
      this.ended = this.#child.exited;
      return;
    }
    const child = Bun.spawn(argv, place);
    this.#child = child;
    this.ended = child.stdout.bytes().then((bytes) => (collect(bytes), child.exited));
  }

  async prints(text: RegExp): Promise<void> {
    const what = (): string => `${text} in:\n${this.output}`;
    await waitUntil(what, () => text.test(this.output) || this.#child.exitCode !== null, WAIT_MS);
    expect(this.output).toMatch(text);
  }

  type(text: string): void {
    this.#child.terminal!.write(text);
  }

  async stop(signal: NodeJS.Signals = "SIGTERM"): Promise<number> {
    this.#child.kill(signal);
    const code = await this.ended;
    this.#child.terminal?.close();
    return code;
  }
}
