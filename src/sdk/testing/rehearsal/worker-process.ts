/** Starts a rehearsal's worker process (`worker.ts`), sends it requests, and collects what it reports. */
import { createInterface } from "node:readline";
import { Readable } from "node:stream";
import { endsWithin } from "../../../util/waiting.ts";
import { LINE_PREFIX, type Report, type Request, type Step } from "./protocol.ts";

export interface WorkerCommand {
  readonly argv: readonly string[];
  readonly environment: Readonly<Record<string, string | undefined>>;
}

export interface Reply {
  readonly steps: readonly Step[];
  readonly end: "done" | "failed" | "died";
  readonly value: unknown;
  readonly error: string;
  /** By `performance.now`. */
  readonly atMs: number;
}

interface PendingRequest {
  readonly steps: Step[];
  readonly onBegan: () => void;
  readonly resolve: (reply: Reply) => void;
}

/**
 * How long to wait for output after the worker has ended. A process that its handler started can keep the pipes open.
 */
const LAST_LINES_MS = 500;
const STDERR_TAIL_LENGTH_MAX = 500;

export class WorkerProcess implements AsyncDisposable {
  readonly #child: Bun.Subprocess<"pipe", "pipe", "pipe">;
  readonly #pending = new Map<number, PendingRequest>();
  readonly #ended: Promise<Pick<Reply, "error" | "atMs">>;
  #requests = 0;

  constructor({ argv, environment }: WorkerCommand) {
    const child = (this.#child = Bun.spawn([...argv], { stdio: ["pipe", "pipe", "pipe"], env: environment }));
    const readLines = async (stream: ReadableStream, take: (line: string) => void): Promise<void> => {
      for await (const line of createInterface({ input: Readable.from(stream) })) take(line);
    };
    let stderrTail = "";
    const read = Promise.all([
      readLines(
        child.stdout,
        (line) => line.startsWith(LINE_PREFIX) && this.#take(JSON.parse(line.slice(LINE_PREFIX.length)) as Report),
      ),
      readLines(child.stderr, (line) => (stderrTail = `${stderrTail} ${line}`.slice(-STDERR_TAIL_LENGTH_MAX))),
    ]);
    this.#ended = child.exited.then(async (code) => {
      const atMs = performance.now();
      await endsWithin(read, LAST_LINES_MS);
      return { atMs, error: `its process ended (${child.signalCode ?? `exit code ${code}`})${stderrTail}` };
    });
  }

  /** `onBegan` is called right before the handler. */
  async ask(request: Request, onBegan: () => void = () => undefined): Promise<Reply> {
    const number = ++this.#requests;
    const steps = [] as Step[];
    const replied = new Promise<Reply>((resolve) => this.#pending.set(number, { steps, onBegan, resolve }));
    // A write fails only if the process has ended, and `#ended` reports that.
    void Promise.try(async () => {
      await this.#child.stdin.write(`${JSON.stringify({ ...request, number })}\n`);
      await this.#child.stdin.flush();
    }).catch(() => undefined);
    const died = this.#ended.then((end): Reply => ({ steps, end: "died", value: undefined, ...end }));
    return Promise.race([replied, died]).finally(() => this.#pending.delete(number));
  }

  kill(): void {
    this.#child.kill("SIGKILL");
  }

  async [Symbol.asyncDispose](): Promise<void> {
    this.kill();
    await this.#child.exited;
  }

  #take(report: Report): void {
    const pending = this.#pending.get(report.number);
    if (pending === undefined) return;
    const { steps, resolve } = pending;
    const atMs = performance.now();
    if (report.type === "began") pending.onBegan();
    else if (report.type === "call") steps.push({ ...report.call });
    else if (report.type === "call-end") steps[report.step]!.end = report.end;
    else if (report.type === "done") resolve({ steps, atMs, end: "done", value: report.value, error: "" });
    else resolve({ steps, atMs, end: "failed", value: undefined, error: report.error });
  }
}
