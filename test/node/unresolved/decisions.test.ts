/**
 * An operator's decisions on a whole node (J14): they are made from what the log has, sent, and read back from the
 * journal.
 */
import { expect, test } from "bun:test";
import type { TaskDefinition } from "../../../src/tasks/definition/define.ts";
import type { NodeConfig } from "../../../src/config/option-table.ts";
import { LATER_FROM } from "../../../src/core/protocol/identity.ts";
import { FailedForGood, NothingHappened, OutcomeUnknown } from "../../../src/definitions.ts";
import { openEmbeddedTaskLog } from "../../../src/backends/task-log/embedded/embedded-task-log.ts";
import { FIRST_PAGE } from "../../../src/admin/api/history.ts";
import { endText } from "../../../src/admin/text/task-end-text.ts";
import { parseEntry, type UnresolvedEntry } from "../../../src/node/unresolved/entry-records.ts";
import type { RunningNode } from "../../../src/node/lifecycle/node.ts";
import type { TaskRecord } from "../../../src/backends/task-log/task-log.ts";
import { cancelRecord, closeRecord, type DecisionRecord, rerunRecord } from "../../../src/tasks/records/decision.ts";
import { DecisionResults } from "../../../src/tasks/records/decision-results.ts";
import { readHeaderText } from "../../../src/tasks/records/headers.ts";
import { DueRecord, deletedOffset, toDueRecord } from "../../../src/tasks/records/later.ts";
import { decodeJournal } from "../../../src/node/journal/format/journal-record.ts";
import { EmbeddedCell, tasksOf } from "../../support/embedded-cell.ts";
import { until } from "../../support/until.ts";
import { buildRequeuedRecord } from "./support.ts";

const SENDER = { topic: "orders", group: "vouch", dedupEpoch: 0, by: "ada", partition: 1 };
const NEXT_WEEK = String(Date.now() + 7 * 86_400_000);
const QUICK = { effectSettleMs: 0, retry: { attempts: 5, delaysMs: [1] } };

const task = (id: string, headers = {}) => ({ value: JSON.stringify(id), headers: { "task-id": id, ...headers } });

/** An operator of a cell. */
class Desk {
  readonly cell: EmbeddedCell;
  node!: RunningNode;
  dedupEpoch = 0;

  constructor(cell: EmbeddedCell) {
    this.cell = cell;
  }

  async start(definition: Partial<TaskDefinition>, config: Partial<NodeConfig> = {}): Promise<void> {
    this.dedupEpoch = config.dedupEpoch ?? 0;
    this.node = await this.cell.start(tasksOf({ ...QUICK, ...definition }), { doubtIntervalMs: 50, ...config });
  }

  async read(topic: string): Promise<TaskRecord[]> {
    const log = openEmbeddedTaskLog({ directory: this.cell.path });
    const records: TaskRecord[] = [];
    const reader = log.journal(topic);
    for (let [next, end] = [0, 1]; next < end;) {
      const part = await reader.read(next, 0);
      records.push(...part.records);
      [next, end] = [part.next, part.logEnd];
    }
    await reader.close();
    await log.close();
    return records;
  }

  /** Waits until this many tasks are unresolved. */
  async open(count: number): Promise<UnresolvedEntry[]> {
    for (; ; await Bun.sleep(50)) {
      const records = await this.read("orders.later");
      const ended = new Set(records.map(deletedOffset));
      const newest = new Map(records.map((record) => [String(Buffer.from(record.key!)), record]));
      const kept = [...newest.values()].filter(({ offset }) => !ended.has(offset));
      const copies = kept.flatMap(
        (record) => parseEntry(record, { group: "vouch", dedupEpoch: this.dedupEpoch }) ?? [],
      );
      if (copies.length === count) return copies;
    }
  }

  async rerun(entry: UnresolvedEntry, didNotHappen = false): Promise<DecisionRecord> {
    const deadLetters = await this.read(`orders.${entry.kind}`);
    const letter = deadLetters.findLast(({ headers }) => readHeaderText(headers, "vouch-task-id") === entry.taskId)!;
    return rerunRecord(entry, letter, { ...SENDER, dedupEpoch: this.dedupEpoch, didNotHappen });
  }

  async decide(...made: readonly DecisionRecord[]): Promise<string[]> {
    const records = made.map(({ record }) => record);
    await this.cell.produce("orders.later", records);
    for (; ; await Bun.sleep(20)) {
      const results = new DecisionResults();
      for (const { decision } of made) results.expect(decision.id);
      const rows = (await this.read("vouch.journal")).flatMap(({ value }) => decodeJournal(value)!.rows);
      const found = rows.flatMap((some) => results.applyRows({ ...some, ids: some.ids, partitionId: some.partition }));
      if (results.size === 0) return made.map(({ decision }) => found.find(({ id }) => id === decision.id)!.outcome);
    }
  }

  async history(): Promise<string[]> {
    const question = { topic: "", outcomes: [], sinceMs: 0, untilMs: Date.now() + 60_000, page: FIRST_PAGE };
    return (await this.node.history(question))!.tasks.map(endText);
  }
}

test.concurrent(
  "a dead task without an id runs again once, with new attempts, whoever repeats the decision [long]",
  async () => {
    await using cell = await EmbeddedCell.open();
    await cell.produce("orders", [{ key: "k", value: "7", headers: { traceparent: "t" } }]);
    const seen: unknown[] = [];
    const execute: TaskDefinition["execute"] = ({ id, key, payload, headers, offset }) => {
      seen.push([id, String(key), payload, Object.keys(headers), offset]);
      throw new NothingHappened("the bank is closed");
    };
    const desk = new Desk(cell);
    await desk.start({ execute, retry: { attempts: 2, delaysMs: [1] } }, { remember: 1 });
    const [entry] = await desk.open(1);
    const [first, second] = [await desk.rerun(entry!), await desk.rerun(entry!)];
    expect(await desk.decide(first, second, first)).toEqual(["failed", "stale", "failed"]);
    await cell.produce("orders", [task("a", { "run-at": NEXT_WEEK }), task("b", { "run-at": NEXT_WEEK })]);
    await desk.node.stop();
    await desk.start({ execute, retry: { attempts: 2, delaysMs: [1] } }, { remember: 1 });
    expect(await desk.decide(await desk.rerun(entry!), closeRecord(entry!, { ...SENDER, happened: true }))).toEqual([
      "stale",
      "stale",
    ]);
    expect(seen).toEqual(Array(4).fill([entry!.taskId, "k", 7, ["traceparent"], 0]));
    expect(await desk.history()).toContain("decided: ada asks to run it again");
  },
);

test.concurrent(
  "a parked task runs only with did-not-happen, and a closed id is dropped or free, with hashed ids",
  async () => {
    await using cell = await EmbeddedCell.open();
    const ids = ["plain", "denied", "happened", "free"];
    await cell.produce("orders", [...ids.map((id) => task(id)), { value: "1", headers: { "task-id": "null" } }]);
    const ran: unknown[] = [];
    const execute: TaskDefinition["execute"] = ({ payload }) => {
      if (ran.push(payload) <= ids.length) throw new OutcomeUnknown("no answer");
    };
    const desk = new Desk(cell);
    await desk.start({ execute }, { journalIds: "hashed" });
    const open = (await desk.open(5)).toSorted((a, b) => a.origin.localeCompare(b.origin));
    const closes = [true, false, false].map((happened, i) => closeRecord(open[2 + i]!, { ...SENDER, happened }));
    const outcomes = await desk.decide(await desk.rerun(open[0]!), await desk.rerun(open[1]!, true), ...closes);
    expect(outcomes).toEqual(["failed", "executed", "closed", "closed", "closed"]);
    await cell.produce("orders", [task("happened"), task("free")]);
    await until(() => ran.length === 6 && desk.node.status()!.core.tasksDropped.duplicate === 1);
    expect(ran.slice(4)).toEqual(["denied", "free"]);
    expect(await desk.open(1)).toMatchObject([{ kind: "parked", taskId: open[0]!.taskId }]);
    expect(await desk.history()).toContain("closed by ada: it did not happen, so its task id can be sent again");
  },
);

test.concurrent("every requeued record of a cancelled task is dropped, and its id can be used again", async () => {
  await using cell = await EmbeddedCell.open();
  await cell.produce("orders", [task("mail", { "run-at": NEXT_WEEK })]);
  const ran: number[] = [];
  const desk = new Desk(cell);
  await desk.start({ execute: ({ offset }) => void ran.push(offset) }, { remember: 1 });
  const [copy] = await desk.open(1);
  expect(await desk.decide(cancelRecord(copy!, SENDER))).toEqual(["cancelled"]);
  await cell.produce("orders", [task("a"), task("b"), task("c")]);
  await until(() => ran.length === 3);
  await cell.produce("orders.later", [
    toDueRecord(copy!.record, 1),
    { ...buildRequeuedRecord("mail", 900, Date.now(), 0), partition: 1 },
  ]);
  await until(() => ran.length === 4 && desk.node.status()!.core.counters.dropped === 1);
  expect(ran).toEqual([1, 2, 3, 900]);
  expect(await desk.decide(cancelRecord(copy!, SENDER))).toEqual(["stale"]);
  await desk.open(0);
});

test.concurrent(
  "a dead letter of an earlier dedup epoch runs once, and a close of that epoch does nothing [long]",
  async () => {
    await using cell = await EmbeddedCell.open();
    await cell.produce("orders", [task("one"), task("two")]);
    const ran: string[] = [];
    const execute = ({ id }: { readonly id: string }): void => {
      if (ran.push(id) <= 2) throw new FailedForGood("no such account");
    };
    const desk = new Desk(cell);
    await desk.start({ execute });
    const [old] = await desk.open(2);
    await desk.node.stop();
    await cell.produce("orders.later", [closeRecord(old!, { ...SENDER, happened: true }).record]);
    await desk.start({ execute }, { dedupEpoch: 1 });
    const [one, two] = await desk.open(2);
    const reruns = [await desk.rerun(one!), await desk.rerun(two!, true), await desk.rerun(one!)];
    expect(await desk.decide(...reruns)).toEqual(["executed", "executed", "stale"]);
    expect(ran.toSorted()).toEqual(["one", "one", "two", "two"]);
  },
);

test("close and cancel are no tasks, and no header of a task makes a decision", () => {
  const entry = { taskId: "mail", reason: "dead", origin: "orders.later:2:5", checkedTo: 3 };
  const { decision, record } = closeRecord(entry, { ...SENDER, happened: true });
  expect(decision.answers).toEqual([LATER_FROM + 2, 5]);
  const stored = ({ key, headers }: typeof record): TaskRecord => ({
    offset: 0,
    timestampMs: 0,
    key: Buffer.from(key!),
    value: Buffer.from(""),
    headers: Object.fromEntries((headers as [string, string][]).map(([name, value]) => [name, Buffer.from(value)])),
  });
  const waiting = stored(buildRequeuedRecord("mail", 0, Date.now(), 0));
  const cancel = cancelRecord(parseEntry(waiting, SENDER)!, SENDER).record;
  expect([record, cancel].map((each) => readHeaderText(stored(each).headers, "vouch-due"))).toEqual(["", ""]);
  expect(DueRecord.of(stored(record), "orders", "vouch")?.decision).toEqual(decision);
  expect(DueRecord.of(stored(record), "orders", "other")).toBeNull();
  const forged = {
    ...waiting,
    key: waiting.key,
    value: waiting.value,
    headers: { ...stored(record).headers, ...waiting.headers, "vouch-key": Buffer.from(record.key!) },
  };
  expect(DueRecord.of(forged, "orders", "vouch")?.decision).toBeNull();
});
