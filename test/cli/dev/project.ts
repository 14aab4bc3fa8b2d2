/** A user's folder, with `vouch dev` and the other commands as processes in it. */
import { existsSync, mkdirSync, mkdtempSync, readFileSync, realpathSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { dirname, join } from "node:path";
import { freePorts } from "../../../src/cli/demo/cell.ts";
import type { CommandResult } from "../../support/vouch-command.ts";
import { VOUCH } from "../../support/program.ts";
import { waitUntil } from "../../support/servers/processes.ts";
import { BARE_ENVIRONMENT } from "../../support/environment.ts";

export const WAIT_MS = 120_000;

export const PAYMENTS = `import { existsSync, appendFileSync } from "node:fs";
import { defineTasks, FailedForGood } from "vouch";
import { version } from "./lib/version.ts";

appendFileSync("pids", process.pid + "\\n");

export default defineTasks({
  topic: "payments",
  onUnknown: "park", onError: "retry",
  retry: { attempts: 2, delaysMs: [1] },
  filter: (record) => record.headers.other === undefined,
  async execute({ id, payload }, { attempt, log }) {
    if (payload.says) log.info(payload.says, { cents: 5n });
    if (payload.refuses) throw new FailedForGood(payload.refuses);
    if (attempt <= payload.fails) throw new Error("the bank says no");
    if (payload.exits) process.exit(1);
    while (payload.until && !existsSync(payload.until)) await Bun.sleep(10);
    appendFileSync("paid", id + " " + version + "\\n");
  },
});
`;

export function isAlive(pid: number): boolean {
  try {
    process.kill(pid, 0);
    // A container without an init process keeps an orphan as a zombie. macOS has no /proc, and reaps it.
    return !existsSync("/proc/self/stat") || !/\) [ZX] /.test(readFileSync(`/proc/${pid}/stat`, "latin1"));
  } catch {
    return false;
  }
}

export class Project implements AsyncDisposable {
  readonly folder = realpathSync(mkdtempSync(join(tmpdir(), "vouch-dev-")));
  /** No command may use the default port, because a real node of this machine may listen there. */
  readonly environment: Record<string, string | undefined> = {
    ...BARE_ENVIRONMENT,
    VOUCH_HTTP_LISTEN: `127.0.0.1:${freePorts(1)[0]}`,
  };
  readonly #program: readonly string[];
  readonly #started: Dev[] = [];

  constructor(program: readonly string[] = VOUCH) {
    this.#program = program;
    mkdirSync(this.path("node_modules")); // without it, Bun would ask a registry for a missing package
    this.write("payments.ts", PAYMENTS);
    this.write("lib/version.ts", 'export const version = "v1";');
  }

  path(name: string): string {
    return join(this.folder, name);
  }

  write(name: string, text: string): void {
    mkdirSync(dirname(this.path(name)), { recursive: true });
    writeFileSync(this.path(name), text);
  }

  lines(name: string): string[] {
    return existsSync(this.path(name)) ? readFileSync(this.path(name), "utf8").split("\n").slice(0, -1) : [];
  }

  dev(argv: readonly string[] = ["payments.ts"]): Dev {
    const options = { cwd: this.folder, env: this.environment, stdout: "ignore", stderr: "pipe" } as const;
    this.#started.push(new Dev(Bun.spawn([...this.#program, "dev", ...argv], options)));
    return this.#started.at(-1)!;
  }

  async vouch(argv: readonly string[], input = ""): Promise<CommandResult> {
    const child = Bun.spawn([...this.#program, ...argv], {
      cwd: this.folder,
      env: this.environment,
      stdin: Buffer.from(input),
      stderr: "pipe",
      timeout: WAIT_MS,
    });
    const [out, err, code] = await Promise.all([child.stdout.text(), child.stderr.text(), child.exited]);
    return { code, out, err };
  }

  async [Symbol.asyncDispose](): Promise<void> {
    for (const dev of this.#started) dev.process.kill("SIGKILL");
    for (const pid of this.lines("pids").map(Number)) if (isAlive(pid)) process.kill(pid, "SIGKILL");
    await Promise.all(this.#started.map((dev) => dev.closed));
    rmSync(this.folder, { recursive: true, force: true });
  }
}

export class Dev {
  readonly process: Bun.Subprocess;
  /** Resolves when no process has the log open any more. */
  readonly closed: Promise<void>;
  log = "";
  #seen = 0;
  #isClosed = false;

  constructor(process: Bun.Subprocess<Bun.SpawnOptions.Writable, Bun.SpawnOptions.Readable, "pipe">) {
    this.process = process;
    this.closed = (async () => {
      for await (const text of process.stderr.pipeThrough(new TextDecoderStream())) this.log += text;
      this.#isClosed = true;
    })();
  }

  get url(): string {
    return /http:\/\/127\S+/.exec(this.log)![0];
  }

  /** Waits for a text that comes after the last one that was waited for. */
  async next(text: string): Promise<void> {
    await waitUntil(
      () => `"${text}" in:\n${this.log}`,
      () => this.log.includes(text, this.#seen) || this.#isClosed,
      WAIT_MS,
      10,
    );
    if (!this.log.includes(text, this.#seen)) throw new Error(`it ended without "${text}":\n${this.log}`);
    this.#seen = this.log.indexOf(text, this.#seen) + text.length;
  }

  async send(...tasks: readonly object[]): Promise<void> {
    const body = JSON.stringify({ topic: "payments", tasks });
    const headers = { "content-type": "application/json" };
    const response = await fetch(`${this.url}/tasks`, { method: "POST", headers, body });
    if (!response.ok) throw new Error(await response.text());
  }

  async stop(): Promise<number> {
    this.process.kill("SIGINT");
    await this.closed;
    return this.process.exited;
  }
}
