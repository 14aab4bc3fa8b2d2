/**
 * One process's use of the coordinator's topic: it writes steps, and learns their outcomes by reading them back. A node
 * (`kafka-session.ts`) and a command (`kafka-coordinator.ts`) each have one.
 *
 * An acknowledged append says nothing about a step, because only its place in the log decides. A failed append says
 * nothing either, because it can still land. So `submit` sends a step again after an error, which is harmless
 * (`state.ts`), and gives up if the step has not come back in time. Its outcome is then unknown.
 *
 * After `keepAlive`, the process also does the log's upkeep: it beats, expires silent sessions, and writes snapshots.
 *
 * Invariants:
 * - Steps are numbered and sent in the order of the calls.
 * - After `catchUp`, no earlier step of this session can change a record any more.
 * - Nothing but snapshots is written once half of the retention has passed since the last one. So Kafka never deletes
 *   a record that a start needs.
 * - In a topic that deletes by time, a node writes a snapshot when it starts, and the cell several a day. Else a cell
 *   that runs for a minute each week would never write enough for one, and its first records would expire.
 * - A process that cannot read stops writing. Its steps would renew a session that it has given up, and would use up
 *   the retention uncounted.
 */
import type { DirectTopic, TaskAdmin, TaskLog } from "../../task-log/task-log.ts";
import { VouchError } from "../../../util/errors.ts";
import { endsWithin, WakeUp } from "../../../util/waiting.ts";
import { type Machine, THIS_MACHINE } from "../machine.ts";
import {
  type CellTopicOptions,
  describeTopicError,
  ensureCellTopic,
  SNAPSHOT_EVERY_BYTES,
  SNAPSHOT_EVERY_MS,
} from "./cell-topic.ts";
import { SessionExpiry } from "./expiry.ts";
import { LogReader, retryPauseMs } from "./log-reader.ts";
import { type CellState, encodeState, type Outcome, sessionOf } from "./state.ts";
import { encodeSnapshot, encodeStep, type Header, type Request, type Step } from "./steps.ts";
import { closing } from "../../../util/closing.ts";

export interface CellLogOptions extends CellTopicOptions {
  readonly taskLog: Pick<TaskLog, "journal" | "admin">;
  readonly sessionMs: number;
  readonly machine?: Machine | undefined;
  /** Learns after each read whether Kafka has said that the topic does not exist. */
  readonly onRead?: ((isMissing: boolean) => void) | undefined;
  /** Learns at the start which settings of the topic put the cell at risk. */
  readonly onRisk?: ((message: string) => void) | undefined;
}

/** For a caller that has no session, and so never calls `keepAlive`. */
export type WithoutSession<Options> = Omit<Options, "sessionMs"> & {
  /** How long a request to Kafka may take. With a session, that is a third of `sessionMs`. */
  readonly requestMs: number;
};

export interface CellLogListener {
  onWarning(message: string): void;
  /** A step of any writer was read. */
  onStep?(step: Step, outcome: Outcome, offset: number): void;
  /** A step that was sent at this time has renewed the session of this process. */
  onRenewed?(sentAtMs: number): void;
  /** A step that was sent at this time has not come back. */
  onTimeout?(sentAtMs: number): void;
  /** Called after the steps of each response. */
  onProgress?(): void;
  /** The log has lost records, or has a step that this release does not know. All later calls fail. */
  onFailed?(error: VouchError): void;
}

/** A step that has not come back yet. */
interface Pending {
  readonly seq: number;
  readonly values: readonly Uint8Array[];
  readonly sentAtMs: number;
  readonly outcome: PromiseWithResolvers<Outcome>;
  timer?: ReturnType<typeof setTimeout>;
  /** When Kafka has acknowledged it; Infinity before. */
  storedAtMs: number;
}

export const BEATS_PER_SESSION = 6;
const REQUEST_MIN_MS = 1_000;
const WRITER_CHARACTERS = 16;

export class CellLog {
  readonly writer: string;
  readonly machine: Machine;
  readonly #options: Omit<CellLogOptions, "sessionMs">;
  readonly #nowMs: () => number;
  readonly #listener: CellLogListener;
  /** How long a request to Kafka may take, and how long a step may take to come back. */
  readonly #requestMs: number;
  /** Infinity without a session. */
  readonly #sessionMs: number;
  readonly #reader: LogReader;
  readonly #appender: DirectTopic;
  readonly #expiry: SessionExpiry;
  readonly #pending = new Map<number, Pending>();
  readonly #progress = new WakeUp();
  #unsent: Pending[] = [];
  #isAppending = false;
  #seq = 0;
  /** The numbers of the last step that can change something, and of the highest step that has come back. */
  #changeSeq = 0;
  #readBackSeq = 0;
  #sentAtMs = Number.NEGATIVE_INFINITY;
  #retentionBytes = Number.POSITIVE_INFINITY;
  #hasTimeRetention = false;
  /** When this process has last seen a new snapshot. It does not know the age of the one with which it has started. */
  #snapshotSeenAtMs = Number.NEGATIVE_INFINITY;
  #isFollowing = false;
  #beatTimer: ReturnType<typeof setTimeout> | null = null;
  #snapshotNotBeforeMs = Number.NEGATIVE_INFINITY;
  /** Why this log cannot be used any more; null while it can. */
  #ended: VouchError | null = null;

  constructor(options: CellLogOptions | WithoutSession<CellLogOptions>, listener: CellLogListener) {
    const { taskLog, topic, machine = THIS_MACHINE } = options;
    const hasSession = !("requestMs" in options);
    const requestMs = Math.max(REQUEST_MIN_MS, hasSession ? Math.ceil(options.sessionMs / 3) : options.requestMs);
    const open = (): DirectTopic => taskLog.journal(topic, undefined, requestMs);
    this.machine = machine;
    this.#nowMs = machine.nowMs;
    this.writer = machine.drawUuid().slice(-WRITER_CHARACTERS);
    this.#options = options;
    this.#listener = listener;
    this.#requestMs = requestMs;
    this.#sessionMs = hasSession ? options.sessionMs : Infinity;
    this.#expiry = new SessionExpiry(this.#sessionMs);
    this.#appender = open();
    this.#reader = new LogReader({
      topic,
      open,
      requestMs,
      nowMs: machine.nowMs,
      onStep: (step, outcome, offset) => this.#onStep(step, outcome, offset),
      onRead: options.onRead,
      onProgress: () => this.#onProgress(),
      onWarning: (message) => listener.onWarning(message),
      onFailed: (error) => this.#fail(error),
    });
  }

  /** It changes with each record that is read. */
  get state(): CellState {
    return this.#reader.state;
  }

  /** Reads the state once, if the topic exists. It creates and writes nothing. */
  async load(): Promise<void> {
    const found = await this.#withAdmin((admin) => admin.describeTopic(this.#options.topic));
    this.#options.onRead?.(found === null);
    if (found !== null) await this.#reader.load();
  }

  /** Creates or checks the topic, and follows it from then on. Call this before `submit`, and again after an error. */
  async open(): Promise<void> {
    if (this.#isFollowing) return;
    const check = await this.#withAdmin((admin) => ensureCellTopic(admin, this.#options));
    for (const warning of check.warnings) this.#listener.onWarning(warning);
    this.#retentionBytes = check.retentionBytes;
    this.#hasTimeRetention = check.hasTimeRetention;
    await this.#reader.load();
    for (const risk of check.risks) this.#options.onRisk?.(risk);
    this.#isFollowing = true;
    void this.#reader.follow();
  }

  /** Writes `beat()` whenever this process has written no step for a sixth of a session, until `close`. */
  keepAlive(beat: () => Request): void {
    if (this.#ended !== null) return;
    const everyMs = this.#sessionMs / BEATS_PER_SESSION;
    const leftMs = (): number => Math.floor(this.#sentAtMs + everyMs - this.#nowMs());
    if (leftMs() <= 0) this.post(beat());
    this.#beatTimer = setTimeout(() => this.keepAlive(beat), leftMs() > 0 ? leftMs() : everyMs);
    this.#snapshotIfDue();
  }

  /** @throws VouchError if the outcome is unknown */
  async submit(request: Request): Promise<Outcome> {
    const obstacle = this.#ended === null ? this.#obstacle() : "";
    if (obstacle !== "") {
      const message = `nothing is written to the coordinator's topic ${this.#options.topic}, because ${obstacle}`;
      this.#listener.onWarning(message);
      this.#snapshotIfDue();
      throw new VouchError("unavailable", message);
    }
    const header = this.#nextHeader();
    if (request.type !== "read" && request.type !== "beat") this.#changeSeq = header.seq;
    this.#sentAtMs = this.#nowMs();
    const outcome = await this.#send(header, encodeStep(header, request));
    if (outcome.result === "repeated") throw new VouchError("unavailable", "a later step has overtaken this one");
    return outcome;
  }

  /** For a step whose outcome nobody waits for. The listener learns of a time-out. */
  post(request: Request): void {
    this.submit(request).catch(ignoreVouchError);
  }

  /**
   * Waits until the state has what the partition's leader has now. That takes no record. But while an earlier change of
   * this process can still land, it writes a step, after which that change would be void.
   */
  async catchUp(): Promise<void> {
    if (this.#changeSeq > this.#readBackSeq) {
      await this.submit({ type: "read" });
      return;
    }
    const end = await this.#reader.fetchEnd().catch((cause: unknown) => {
      ignoreVouchError(cause);
      throw this.#ended ?? new VouchError("unavailable", describeTopicError(cause), { cause });
    });
    const giveUpAtMs = this.#nowMs() + this.#requestMs;
    while (this.#reader.position < end && this.#ended === null) {
      if (this.#nowMs() >= giveUpAtMs) throw this.#silenceError();
      await this.#progress.wait(Math.ceil(giveUpAtMs - this.#nowMs()));
    }
    if (this.#ended !== null) throw this.#ended;
  }

  async close(): Promise<void> {
    this.#end(new VouchError("closed", "the coordinator was closed"));
    await endsWithin(Promise.all([this.#reader.close(), this.#appender.close()]), this.#requestMs);
  }

  async #withAdmin<T>(use: (admin: TaskAdmin) => Promise<T>): Promise<T> {
    await using admin = closing(this.#options.taskLog.admin());
    return await use(admin);
  }

  /** Why no step may be written now; "" if one may. */
  #obstacle(): string {
    if (this.#isBlind) return "it cannot be read";
    if (this.#bytesSinceSnapshot <= this.#retentionBytes / 2) return "";
    return "it has had no snapshot for half of its retention. If this lasts, raise retention.bytes, and restart the nodes";
  }

  get #isBlind(): boolean {
    return this.#nowMs() - this.#reader.answeredAtMs > 2 * this.#requestMs;
  }

  #nextHeader(): Header {
    return { writer: this.writer, seq: ++this.#seq, after: [this.state.next, this.state.hash] };
  }

  #send({ seq }: Header, values: readonly Uint8Array[]): Promise<Outcome> {
    if (this.#ended !== null) return Promise.reject(this.#ended);
    const outcome = Promise.withResolvers<Outcome>();
    const pending: Pending = { seq, values, sentAtMs: this.#nowMs(), outcome, storedAtMs: Infinity };
    this.#pending.set(seq, pending);
    this.#giveUpAfter(pending, this.#requestMs);
    this.#unsent.push(pending);
    if (!this.#isAppending) void this.#appendAll();
    return outcome.promise;
  }

  /** One append at a time, with all steps that wait. */
  async #appendAll(): Promise<void> {
    this.#isAppending = true;
    for (let failures = 0; ;) {
      const batch = this.#unsent.filter(({ seq }) => this.#pending.has(seq));
      this.#unsent = [];
      if (batch.length === 0) break;
      const readTo = this.#reader.position;
      try {
        const end = await this.#appender.append(batch.flatMap(({ values }) => values));
        if (end <= readTo) this.#fail(this.#reader.lossError(`a new record got offset ${end - 1}, below ${readTo}`));
        for (const pending of batch) pending.storedAtMs = this.#nowMs();
        failures = 0;
      } catch (error) {
        if (!(error instanceof VouchError)) throw error;
        if (this.#ended !== null) break;
        this.#listener.onWarning(describeTopicError(error));
        if (!error.retriable) for (const pending of batch) this.#giveUp(pending, error);
        this.#unsent.unshift(...batch);
        await Bun.sleep(retryPauseMs(++failures, this.#requestMs));
      }
    }
    this.#isAppending = false;
  }

  #giveUpAfter(pending: Pending, waitMs: number): void {
    const dueAtMs = this.#nowMs() + waitMs;
    const graceMs = this.#requestMs / 4;
    pending.timer = setTimeout(() => {
      // After a blocked event loop, the record may still be unread in the socket.
      if (waitMs > graceMs && this.#nowMs() - dueAtMs > graceMs / 4) return this.#giveUpAfter(pending, graceMs);
      // Kafka has the step, and the reader does not get it: it may be reading from a former leader that is cut off.
      if (this.#nowMs() - pending.storedAtMs > this.#requestMs / 2) {
        for (const other of this.#pending.values()) other.storedAtMs = Infinity;
        this.#reader.reconnect();
      }
      this.#giveUp(pending, this.#silenceError());
    }, waitMs);
  }

  #giveUp(pending: Pending, error: VouchError): void {
    if (!this.#pending.delete(pending.seq)) return;
    clearTimeout(pending.timer);
    pending.outcome.reject(error);
    if (this.#ended === null) this.#listener.onTimeout?.(pending.sentAtMs);
  }

  #silenceError(): VouchError {
    const what = `the coordinator's topic ${this.#options.topic}`;
    return new VouchError("unavailable", `${what} did not respond within ${this.#requestMs} ms`);
  }

  #onStep(step: Step, outcome: Outcome, offset: number): void {
    this.#listener.onStep?.(step, outcome, offset);
    if (step.type === "snapshot" && step.after[0] === this.#reader.snapshot.atOffset)
      this.#snapshotSeenAtMs = this.#nowMs();
    if (step.writer !== this.writer || step.type === "part") return;
    if (step.type !== "snapshot") this.#readBackSeq = Math.max(this.#readBackSeq, step.seq);
    else if (step.index < step.count - 1) return;
    const pending = this.#pending.get(step.seq);
    if (pending === undefined) return;
    this.#pending.delete(step.seq);
    clearTimeout(pending.timer);
    this.#expiry.onReadBack(this.#nowMs());
    if (sessionOf(this.state, this.writer)?.lastOffset === offset) this.#listener.onRenewed?.(pending.sentAtMs);
    pending.outcome.resolve(outcome);
  }

  #onProgress(): void {
    this.#progress.wake();
    this.#listener.onProgress?.();
    if (this.#beatTimer === null) return;
    for (const { writer, lastOffset } of this.#expiry.takeSilent(this.state.sessions, this.#nowMs()))
      if (writer !== this.writer) this.post({ type: "expire", session: writer, lastOffset });
    this.#snapshotIfDue();
  }

  get #bytesSinceSnapshot(): number {
    return this.state.bytes - this.#reader.snapshot.atBytes;
  }

  /** The oldest session writes the snapshot. The others wait up to twice as long, so that they need not. */
  #snapshotIfDue(): void {
    const { state } = this;
    const { snapshotEveryBytes = SNAPSHOT_EVERY_BYTES } = this.#options;
    const everyBytes = Math.max(snapshotEveryBytes, 2 * this.#reader.snapshot.length);
    const index = state.sessions.findIndex(({ writer }) => writer === this.writer);
    const patience = index < 0 ? 2 : 1 + index / state.sessions.length;
    const dueBytes = Math.min(everyBytes, this.#retentionBytes / 4) * patience;
    const isOld =
      this.#hasTimeRetention && index >= 0 && this.#nowMs() - this.#snapshotSeenAtMs >= SNAPSHOT_EVERY_MS * patience;
    // If an operator has deleted records, or has lowered the retention, only the running nodes still have the state.
    const isDue =
      isOld || this.#bytesSinceSnapshot >= dueBytes || this.#reader.logStart > this.#reader.snapshot.atOffset;
    if (!isDue || this.#isBlind || this.#nowMs() < this.#snapshotNotBeforeMs) return;
    const header = this.#nextHeader();
    const values = encodeSnapshot(header, state.bytes, encodeState(state));
    // The parts of a snapshot that fails use up the retention too.
    const bytes = values.reduce((sum, { length }) => sum + length, 0);
    this.#snapshotNotBeforeMs = this.#nowMs() + this.#sessionMs;
    if (this.#bytesSinceSnapshot + bytes > (this.#retentionBytes * 3) / 4) return;
    this.#send(header, values).then(() => (this.#snapshotNotBeforeMs = Number.NEGATIVE_INFINITY), ignoreVouchError);
  }

  #fail(error: VouchError): void {
    if (this.#ended !== null) return;
    this.#end(error);
    void this.#reader.close();
    this.#listener.onFailed?.(error);
  }

  #end(error: VouchError): void {
    this.#ended ??= error;
    if (this.#beatTimer !== null) clearTimeout(this.#beatTimer);
    this.#beatTimer = null;
    for (const pending of this.#pending.values()) this.#giveUp(pending, this.#ended);
    this.#progress.wake();
  }
}

export function ignoreVouchError(error: unknown): void {
  if (!(error instanceof VouchError)) throw error;
}
