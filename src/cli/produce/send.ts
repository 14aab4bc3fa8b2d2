/**
 * Writes the tasks of `vouch produce` in batches, one batch at a time. After an error or a signal, it reports how many
 * tasks were written and how many may have been, so that the user knows where to continue.
 */
import { constants } from "node:os";
import { type Identified, SendQueue } from "../../tasks/sending/send-queue.ts";
import { ID_HEADER } from "../../tasks/sending/outgoing-task.ts";
import type { SendError } from "../../tasks/sending/send-error.ts";
import { VouchError } from "../../util/errors.ts";
import { endsWithin, yieldToEventLoop } from "../../util/waiting.ts";
import { estimateRecordBytes } from "../../backends/task-log/split.ts";
import { toHeaderList, type OutgoingRecord, type TaskLog } from "../../backends/task-log/task-log.ts";
import { onFirstSignal } from "../on-signal.ts";

export interface SendOptions {
  readonly topic: string;
  /** Describes the log in messages, such as "Kafka k1:9092". */
  readonly where: string;
  readonly batch: number;
  readonly warn: (message: string) => void;
}

const SIGNALS = ["SIGINT", "SIGTERM"] as const;
/** After a signal, the batch in flight has this long to be confirmed. */
const LAST_BATCH_MS = 2_000;
const BATCH_MS = 30_000;
/** A large batch gets more time, because a quota can slow it down. */
const SLOWEST_BYTES_PER_MS = 50;

export async function send(log: TaskLog, source: AsyncIterable<OutgoingRecord>, options: SendOptions): Promise<number> {
  const { topic, where, batch, warn } = options;
  const sendQueue = new SendQueue<Identified>(log.producer());
  let sent = 0;
  let maybeWritten = 0; // the size of the batch in flight, or of a failed batch that may have been written in part
  let waiting: Identified[] = [];
  let inFlight: Promise<void> = Promise.resolve();
  const progress = (): string =>
    `${sent} task(s) were written to ${topic} before this${sent + maybeWritten === 0 ? "" : `, in ${where}`}` +
    (maybeWritten === 0
      ? ""
      : `; any of the next ${maybeWritten} may be written too, and runs twice if it is sent again without an id`);
  let dying: Promise<never> | undefined;
  const exitBySignal = async (signal: (typeof SIGNALS)[number]): Promise<never> => {
    await endsWithin(Promise.allSettled([inFlight]), LAST_BATCH_MS);
    warn(`stopped by ${signal} (${progress()})`);
    process.kill(process.pid, signal); // so that a shell stops its script
    // PID 1 in a container is not killed by a signal that it does not handle.
    process.exit(128 + constants.signals[signal]);
  };
  using _signals = onFirstSignal(SIGNALS, (signal) => void (dying = exitBySignal(signal)));
  // Never returns after a signal. Writes to the embedded log are synchronous, so without this pass of the event loop no
  // signal handler would run.
  const checkSignals = async (): Promise<void> => {
    await yieldToEventLoop();
    await dying;
  };
  const write = async (): Promise<void> => {
    maybeWritten = waiting.length;
    const bytes = waiting.reduce((sum, record) => sum + estimateRecordBytes(record), 0);
    await sendQueue.send(topic, waiting, BATCH_MS + bytes / SLOWEST_BYTES_PER_MS).catch((error: SendError) => {
      if (!error.mayBeStored) maybeWritten = 0;
      throw error.cause;
    });
    sent += waiting.length;
    maybeWritten = 0;
    waiting = [];
  };
  const flush = async (): Promise<void> => {
    await checkSignals();
    await (inFlight = write());
  };
  try {
    for await (const record of source) {
      waiting.push(withTaskId(record));
      if (waiting.length >= batch) await flush();
    }
    if (waiting.length > 0) await flush();
  } catch (error) {
    if (error instanceof VouchError)
      throw new VouchError(error.code, `${error.message} (${progress()})`, { cause: error.cause });
    throw new VouchError("task-log", `cannot write tasks (${progress()})`, { cause: error });
  } finally {
    await checkSignals();
    await sendQueue.close();
  }
  return sent;
}

/**
 * Adds the task id from the record's header, for the queue. A record without one gets no generated id, because the
 * topic's `taskId` or its position identifies it. The queue then does not resend it if a write's outcome is unknown.
 */
function withTaskId(record: OutgoingRecord): Identified {
  const id = toHeaderList(record.headers).find(([name]) => name === ID_HEADER)?.[1];
  return { ...record, id: typeof id === "string" ? id : null, needsKeyPartition: true };
}
