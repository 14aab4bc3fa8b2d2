/** `audit.ts [journal]` prints how each task ended, and then a count per kind of end. See docs/reference/journal-format.md. */
import { decode } from "@msgpack/msgpack";
import { Kafka, logLevel } from "kafkajs";

/** What the numbers 1, 2, 3 … in the column `ends` mean. If a record has several rows, the highest weight counts. */
const NAMES = `
  executed:6 checked:6 duplicate:6 dropped:4 dead:2 deadUnclear:4 parked:4 conflict:2 executedElsewhere:5
  failedElsewhere:1 unclearElsewhere:3 invalid:2 failedForGood:2 poison:4 postponed:2 postponedUnclear:4
  hanging:4 hangEnded:4 passedBy:2 decided:2 happened:6 notHappened:4 dismissed:2 stale:2 cancelling:4
  cancelled:4 tooLate:2 filtered:2 rescheduled:4 doubtKept:4`;
const ENDS = [...NAMES.matchAll(/(\w+):(\d)/g)].map(([, end, weight]) => [end!, Number(weight)] as const);

type Operator = { by: string; why?: string | undefined };
type Operators = { [action in "trigger" | "takenBack" | "stopped"]?: Operator };
type Note = Operators & { rows: [first: number, last: number][]; abortedBy?: string; abortedWhy?: string };
type Column = "plus" | "ends" | "attempts" | "runMs" | "agoMs" | "ids" | "notes" | "reranAfterUnknown";
type Place = { topic: string; topicGeneration?: number; partition: number; first: number; count: number };
type Rows = Place & { [name in Column]?: Uint8Array } & { decision?: Operator };
type JournalRecord = { vouch: number; group: string; dedupEpoch: number; node: string; at: number; tasks: Rows[] };

const found = new Map<string, { weight: number; end: string; line: string; id: string | undefined }>();

function take({ vouch, group, dedupEpoch, node, at, tasks }: JournalRecord): void {
  if (vouch !== 1) throw new Error(`this program does not know version ${vouch} of the journal`);
  for (const { topic, partition, first, count, plus, ends, attempts, runMs, agoMs, decision, ...rows } of tasks) {
    const reran = new Set(new Uint32Array(new Uint8Array(rows.reranAfterUnknown ?? []).buffer));
    const names = new TextDecoder().decode(rows.ids).split("\0");
    const notes = (new TextDecoder().decode(rows.notes).match(/[^\n]+/g) ?? []).map((line) => JSON.parse(line) as Note);
    for (let i = 0; i < count; i++) {
      const [end, weight] = ENDS[(ends?.[i] ?? 1) - 1] ?? ["unknown", 4];
      const offset = first + (plus === undefined ? i : numberAt(plus, i));
      const time = new Date(at - numberAt(agoMs, i)).toISOString();
      const task = [topic, partition, offset, names[i] || "-"];
      const run = [end, node, numberAt(runMs, i), `${attempts?.[i] ?? 1}${reran.has(i) ? "+" : ""}`];
      const operator = decision ?? operatorOf(notes.find((note) => note.rows.some(([a, b]) => a <= i && i <= b)));
      // As JSON, a name or a reason cannot begin another column or line.
      const words = operator === undefined ? [] : [operator.by, operator.why ?? ""].map((text) => JSON.stringify(text));
      const line = [time, ...task, ...run, ...words].join("\t");
      // Each row of a person's decision gets its own line.
      let key = [group, dedupEpoch, topic, rows.topicGeneration, partition, offset, decision && end].join(" ");
      // Before 0.9.0, only another id shows that a move has given the offset to another task.
      if (names[i] && found.get(key)?.id && found.get(key)?.id !== names[i]) key += ` ${names[i]}`;
      const best = found.get(key)?.weight ?? 0;
      if (weight > best || (weight === best && reran.has(i))) found.set(key, { weight, end, line, id: names[i] });
    }
  }
}

/** Who has aborted or stopped the task, taken its rerun back, or triggered it. */
function operatorOf({ abortedBy, abortedWhy, takenBack, stopped, trigger }: Partial<Note> = {}): Operator | undefined {
  return abortedBy === undefined ? (takenBack ?? stopped ?? trigger) : { by: abortedBy, why: abortedWhy };
}

function numberAt(column: Uint8Array | undefined, i: number): number {
  return column === undefined ? 0 : new DataView(column.buffer, column.byteOffset).getUint32(4 * i, true);
}

const [journal = "vouch.journal"] = process.argv.slice(2);
const brokers = (process.env["KAFKA_BROKERS"] ?? "localhost:9092").split(",");
const kafka = new Kafka({ brokers, logLevel: logLevel.NOTHING });
const admin = kafka.admin();
await admin.connect();
const [range] = await admin.fetchTopicOffsets(journal);
await admin.disconnect();

const consumer = kafka.consumer({ groupId: `audit-${Date.now()}`, readUncommitted: true });
await consumer.connect();
await consumer.subscribe({ topic: journal, fromBeginning: true });
await new Promise<void>((resolve, reject) => {
  if (range!.low === range!.high) resolve();
  consumer.on(consumer.events.CRASH, ({ payload }) => reject(payload.error));
  void consumer.run({
    autoCommit: false,
    eachMessage: async ({ message: { offset, value } }) => {
      try {
        take(decode(value!) as JournalRecord);
        if (Number(offset) + 1 >= Number(range!.high)) resolve();
      } catch (error) {
        reject(error as Error);
      }
    },
  });
});
await consumer.disconnect();

for (const { line } of found.values()) console.log(line);
for (const [end, { length }] of Map.groupBy(found.values(), (row) => row.end))
  console.log(`${end.padEnd(34)}${String(length).padStart(10)}`);
