/** Writes tasks in batches. However it ends, it says how many are written. */
import { constants } from "node:os";
import { type Identified, Outbox } from "../../client/outbox.ts";
import { ID_HEADER } from "../../client/outgoing-task.ts";
import type { SendError } from "../../client/send-error.ts";
import { VouchError } from "../../support/errors.ts";
import { endsWithin, nextTurn } from "../../support/waiting.ts";
import { bytesOf } from "../../task-log/split.ts";
import { headerListOf, type OutgoingRecord, type TaskLog } from "../../task-log/task-log.ts";
import { onFirstSignal } from "../on-signal.ts";

export interface SendOptions {
  readonly topic: string;
  /** Names the log for a person. */
  readonly where: string;
  readonly batch: number;
  readonly say: (message: string) => void;
}

const SIGNALS = ["SIGINT", "SIGTERM"] as const;
/** After a signal, the batch in flight has this long to be confirmed. */
const LAST_BATCH_MS = 2_000;
const BATCH_MS = 30_000;
/** A large batch gets more time, because a quota can slow it down. */
const SLOWEST_BYTES_PER_MS = 50;

export async function send(log: TaskLog, source: AsyncIterable<OutgoingRecord>, options: SendOptions): Promise<number> {
  const { topic, where, batch, say } = options;
  const outbox = new Outbox<Identified>(log.producer());
  let sent = 0;
  let unclear = 0; // a send that fails may have written some of its records
  let waiting: Identified[] = [];
  let inFlight: Promise<void> = Promise.resolve();
  const progress = (): string =>
    `${sent} task(s) were written to ${topic} before this${sent + unclear === 0 ? "" : `, in ${where}`}` +
    (unclear === 0
      ? ""
      : `; any of the next ${unclear} may be written too, and runs twice if it is sent again without an id`);
  let dying: Promise<never> | undefined;
  const dieOf = async (signal: (typeof SIGNALS)[number]): Promise<never> => {
    await endsWithin(Promise.allSettled([inFlight]), LAST_BATCH_MS);
    say(`stopped by ${signal} (${progress()})`);
    process.kill(process.pid, signal); // so that a shell stops its script
    // The first process of a container does not die of it.
    process.exit(128 + constants.signals[signal]);
  };
  using _signals = onFirstSignal(SIGNALS, (signal) => void (dying = dieOf(signal)));
  // Does not return after a signal. The embedded log never waits, so only this turn of the event loop lets one in.
  const checkSignals = async (): Promise<void> => {
    await nextTurn();
    await dying;
  };
  const write = async (): Promise<void> => {
    unclear = waiting.length;
    const bytes = waiting.reduce((sum, record) => sum + bytesOf(record), 0);
    await outbox.send(topic, waiting, BATCH_MS + bytes / SLOWEST_BYTES_PER_MS).catch((error: SendError) => {
      if (!error.mayBeStored) unclear = 0;
      throw error.cause;
    });
    [sent, unclear, waiting] = [sent + waiting.length, 0, []];
  };
  const flush = async (): Promise<void> => {
    await checkSignals();
    await (inFlight = write());
  };
  try {
    for await (const record of source) {
      waiting.push(identified(record));
      if (waiting.length >= batch) await flush();
    }
    if (waiting.length > 0) await flush();
  } catch (error) {
    if (error instanceof VouchError)
      throw new VouchError(error.code, `${error.message} (${progress()})`, { cause: error.cause });
    throw new VouchError("task-log", `cannot write tasks (${progress()})`, { cause: error });
  } finally {
    await checkSignals();
    await outbox.close();
  }
  return sent;
}

/** A record without an id gets none, because the topic's `taskId` or its position names it. So it is not repeated. */
function identified(record: OutgoingRecord): Identified {
  const id = headerListOf(record.headers).find(([name]) => name === ID_HEADER)?.[1];
  return { ...record, id: typeof id === "string" ? id : null, needsKeyPartition: true };
}
