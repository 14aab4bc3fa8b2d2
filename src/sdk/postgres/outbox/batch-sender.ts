/**
 * Checks a batch of rows and writes it to Kafka, for the relay. Each row ends in one of three ways: Kafka has it, it is
 * refused for good, or it stays as it is.
 *
 * Invariant: a row is written only together with, or after, all earlier rows of its key. Suppose that the key `a` has
 * the rows 1, 2 and 3, and Kafka refuses their write because 2 is too large. The write is halved until 2 is alone. Then
 * 1 is sent, 2 is refused, and 3 stays. The client's queue is not used for this, because it would go on with 3.
 * Rows that Kafka has acknowledged count as sent even if the rest of their write fails.
 *
 * Only a check, or Kafka's verdict on one record, refuses a row. Any other failure is an outage of that topic, whose
 * rows are then skipped for a while, so that they do not fill the batches of the other topics. A write that is stuck
 * holds the lock, and each relay of the cell has its own tries. So most of the further tries get little time.
 */
import type { TaskType } from "../../../tasks/definition/task-type.ts";
import type { RelayHost } from "../../../tasks/definition/relay.ts";
import type { OutgoingTask } from "../../../tasks/sending/outgoing-task.ts";
import { estimateRecordBytes, split } from "../../../backends/task-log/split.ts";
import type { OutgoingRecord, TaskProducer } from "../../../backends/task-log/task-log.ts";
import { RecordRefusedError, summarizeError } from "../../../util/errors.ts";
import { answerWithin, rejectOnAbort } from "../../../util/waiting.ts";
import type { Lock } from "./lock.ts";
import { taskOfRow } from "./row-task.ts";
import type { Row } from "./table.ts";

/** Rows are named by their positions. */
export interface BatchResult {
  readonly sent: Set<string>;
  /** With the error of each. */
  readonly refused: Map<string, string>;
}

interface CheckedRow extends Pick<Row, "position" | "key"> {
  readonly task: OutgoingTask;
}

/** The writing of one topic's part of a batch. */
interface Write {
  readonly topic: string;
  readonly producer: TaskProducer;
  readonly lock: Lock;
  readonly result: BatchResult;
  /** The keys of the rows that Kafka has refused. */
  readonly heldKeys: Set<string | null>;
  /** Kafka has taken a whole send, or refused a row. A send that waits for one partition holds up all topics. */
  hasProgress: boolean;
  isGivenUp: boolean;
}

interface Outage {
  message: string;
  /** How many writes in a row have failed without any progress. */
  readonly failures: number;
  /** "open": the topic has answered a probe, and its rows are tried again. */
  state: "pausing" | "probing" | "open";
  /** When the pause ends. */
  untilMs: number;
}

/** The time limit for the writes of a batch. It is above the 4 s after which the producer says that a topic is missing. */
const WRITE_MS = 7_000;
/** The limit after a failure. Each fourth try has the whole time again, for a topic that is only slow. */
const RETRY = { writeMs: 1_000, wholeEvery: 4 };
const PART_LIMITS = { countMax: 1_000, bytesMax: 262_144 };
const PAUSE_MIN_MS = 500;
const PAUSE_MAX_MS = 30_000;

export class BatchSender {
  readonly #node: RelayHost<TaskType>;
  readonly #outages = new Map<string, Outage>();
  #producer: TaskProducer | null = null;

  constructor(node: RelayHost<TaskType>) {
    this.#node = node;
  }

  /** The last error of each topic that has an outage. */
  get outages(): readonly (readonly [topic: string, message: string])[] {
    return [...this.#outages].map(([topic, { message }]) => [topic, message]);
  }

  /** Returns the topics whose rows are to be skipped now. Call it regularly, because it also starts their probes. */
  pollOutages(): string[] {
    for (const [topic, outage] of this.#outages)
      if (outage.state === "pausing" && performance.now() >= outage.untilMs) void this.#probe(topic, outage);
    return [...this.#outages].flatMap(([topic, { state }]) => (state === "open" ? [] : topic));
  }

  /** Ends the outages of the topics that were not skipped and have none of `rows`: another relay has sent their rows. */
  endOutages(skipped: readonly string[], rows: readonly Row[]): void {
    for (const topic of this.#outages.keys())
      if (!skipped.includes(topic) && !rows.some((row) => row.topic === topic)) this.#outages.delete(topic);
  }

  /** `types` are the definitions that the rows are checked against. Never rejects. */
  async send(rows: readonly Row[], types: readonly TaskType[], lock: Lock): Promise<BatchResult> {
    const result: BatchResult = { sent: new Set(), refused: new Map() };
    const producer = this.#openProducer();
    const lost = rejectOnAbort(lock.signal);
    let isUnfinished = false;
    const sendTopic = async (topic: string, own: readonly Row[]): Promise<void> => {
      const type = types.find((each) => each.topic === topic);
      const checked = checkRows(own, type, result);
      if (checked.length === 0) return;
      const write: Write = { topic, producer, lock, result, heldKeys: new Set(), hasProgress: false, isGivenUp: false };
      const failures = this.#outages.get(topic)?.failures ?? 0;
      const limitMs = failures % RETRY.wholeEvery === 0 ? WRITE_MS : RETRY.writeMs;
      const written = writeInParts(write, checked);
      try {
        await answerWithin(Promise.race([written, lost]), limitMs);
        this.#outages.delete(topic);
      } catch (error) {
        isUnfinished = write.isGivenUp = true;
        if (!lock.signal.aborted) this.#beginPause(topic, error, write.hasProgress ? 0 : failures + 1);
      }
    };
    await Promise.all([...Map.groupBy(rows, ({ topic }) => topic ?? "")].map(([topic, own]) => sendTopic(topic, own)));
    // The producer would go on retrying after the lock is freed.
    if (isUnfinished) this.close();
    return result;
  }

  /** Ends all writes and probes. A later one gets a new producer. */
  close(): void {
    this.#producer?.abort?.();
    void this.#producer?.close().catch(() => undefined);
    this.#producer = null;
  }

  #openProducer(): TaskProducer {
    return (this.#producer ??= this.#node.producer());
  }

  #beginPause(topic: string, error: unknown, failures: number): void {
    const untilMs = performance.now() + Math.min(PAUSE_MAX_MS, PAUSE_MIN_MS * 2 ** Math.max(0, failures - 1));
    this.#outages.set(topic, { message: summarizeError(error), failures, state: "pausing", untilMs });
  }

  /** Needs neither the lock nor a connection of the pool. So a node that cannot reach Kafka leaves the rows to others. */
  async #probe(topic: string, outage: Outage): Promise<void> {
    outage.state = "probing";
    try {
      await this.#openProducer().prepare?.(topic);
      outage.state = "open";
    } catch (error) {
      const untilMs = performance.now() + PAUSE_MIN_MS;
      Object.assign(outage, { state: "pausing", untilMs, message: summarizeError(error) });
    }
  }
}

/** Returns the rows of one topic that pass the checks, without those that follow a refused row of their key. */
function checkRows(rows: readonly Row[], type: TaskType | undefined, { refused }: BatchResult): CheckedRow[] {
  const checked: CheckedRow[] = [];
  const heldKeys = new Set<string | null>();
  for (const row of rows) {
    const { position, key } = row;
    if (key !== null && heldKeys.has(key)) continue;
    try {
      checked.push({ position, key, task: taskOfRow(row, type) });
    } catch (error) {
      refused.set(position, summarizeError(error));
      heldKeys.add(key);
    }
  }
  return checked;
}

/** Under a quota or on a slow link, a whole batch might never be written in time. The parts that were written count. */
async function writeInParts(write: Write, rows: readonly CheckedRow[]): Promise<void> {
  for (const part of split(rows, ({ task }) => estimateRecordBytes(task), PART_LIMITS)) await writeInOrder(write, part);
}

async function writeInOrder(write: Write, all: readonly CheckedRow[]): Promise<void> {
  const { topic, producer, lock, result, heldKeys } = write;
  const rows = all.filter(({ position, key }) => !result.sent.has(position) && (key === null || !heldKeys.has(key)));
  if (rows.length === 0 || write.isGivenUp) return;
  lock.throwIfLost();
  const positions = new Map<OutgoingRecord, string>(rows.map(({ task, position }) => [task, position]));
  const confirm = (tasks: readonly OutgoingRecord[]): void => {
    for (const task of tasks) result.sent.add(positions.get(task)!);
  };
  try {
    const tasks = rows.map(({ task }) => task);
    await producer.send(topic, tasks, confirm);
    confirm(tasks);
    write.hasProgress = true;
  } catch (error) {
    if (!(error instanceof RecordRefusedError)) throw error;
    if (rows.length === 1) {
      result.refused.set(rows[0]!.position, summarizeError(error));
      heldKeys.add(rows[0]!.key);
      write.hasProgress = true;
      return;
    }
    await writeInOrder(write, rows.slice(0, rows.length >> 1));
    await writeInOrder(write, rows.slice(rows.length >> 1));
  }
}
