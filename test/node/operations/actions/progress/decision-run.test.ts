/** How many decisions an action keeps in flight. The test writes the journal's results itself. */
import { expect, test } from "bun:test";
import { JournalOutcome } from "../../../../../src/core/protocol/outcomes.ts";
import type { JournalEntry, JournalRows } from "../../../../../src/core/protocol/rows.ts";
import { LATER_FROM, toPartitionId } from "../../../../../src/core/protocol/identity.ts";
import { packAnyOrder } from "../../../../../src/core/protocol/offsets.ts";
import { TailReadPacer } from "../../../../../src/node/journal/tail-read-pacer.ts";
import type { SelectedTask } from "../../../../../src/node/operations/actions/progress/decision-run.ts";
import { DecisionRun, IN_FLIGHT_MIN } from "../../../../../src/node/operations/actions/progress/decision-run.ts";
import { type DecisionRequest, Tally } from "../../../../../src/node/operations/actions/progress/tally.ts";
import { VouchError } from "../../../../../src/util/errors.ts";
import { parseDecisionKey } from "../../../../../src/tasks/records/decision-key.ts";
import { rerunRecord, closeRecord } from "../../../../../src/tasks/records/decision.ts";
import { toHeaderList, type OutgoingRecord } from "../../../../../src/backends/task-log/task-log.ts";
import { CELL } from "../../failed/support.ts";
import { until } from "../../../../support/until.ts";
import { partialFake, type PartsOf } from "../../../../support/typed.ts";
import type { Journal } from "../../../../../src/node/journal/journal.ts";
import type { LocalTopicView } from "../../../../../src/node/operations/actions/lookup/topic-view.ts";
import type { FailureIndex } from "../../../../../src/node/operations/failed/failure-index.ts";
import { tasksOf } from "../../../../support/embedded-cell.ts";

/** A node with the definition `tasks`, and a topic that is not paused and has nothing in its list of unresolved tasks. */
function surroundings(journal: PartsOf<Journal>, laterPartitions: number, tasks = tasksOf()) {
  const parts = { journal, topics: { find: () => ({ laterPartitions }) }, pauses: { has: () => false } };
  return {
    view: partialFake<LocalTopicView>({ topic: "orders", patienceMs: 1, node: { options: { tasks }, parts } }),
    index: partialFake<FailureIndex>({ follow: async () => {}, has: () => false, forget: () => {}, find: () => [] }),
    checkPatienceMs: 1,
    isRepeated: false,
  };
}

function start(count: number, asked: Partial<DecisionRequest> = {}, refusedId = "") {
  const request = { action: "rerun", all: true, topic: "orders", by: "ann", ...asked } as DecisionRequest;
  const tally = new Tally(request);
  const stop = new AbortController();
  const sent: OutgoingRecord[] = [];
  const entries: JournalEntry[] = [];
  let made = 0;
  async function* tasks(): AsyncGenerator<SelectedTask> {
    for (tally.total = count; made < count; made++) {
      const entry = { taskId: `t${made}`, reason: "dead", origin: `orders:0:${made}`, checkedTo: 0 };
      const sender = { ...CELL, topic: "orders", by: "ann", happened: true };
      yield { id: entry.taskId, entry: made, decide: (partition) => closeRecord(entry, { ...sender, partition }) };
    }
  }
  const journal = {
    end: 0,
    pace: new TailReadPacer(),
    scan: {
      async *between(from: number, to: number) {
        yield* entries.slice(from, to);
      },
    },
  };
  const send = async (records: readonly OutgoingRecord[]): Promise<void> => {
    if (records.some(({ headers }) => toHeaderList(headers).some(([, value]) => value === refusedId)))
      throw new VouchError("task-log", "too large");
    sent.push(...records);
  };
  const options = { request, tally, send, ...surroundings(journal, 3) };
  const ended = new DecisionRun({ ...options, listedWithinMs: 1, signal: stop.signal }).run(tasks()).catch(String);
  /** Writes the results of the next `results` decisions into the journal. */
  const answer = (results: number): void => {
    for (const { key } of sent.slice(entries.length, entries.length + results)) {
      const offset = entries.length;
      const rows = {
        partitionId: toPartitionId(0, LATER_FROM + 1),
        offsets: packAnyOrder(Float64Array.of(offset)),
        ends: Uint8Array.of(JournalOutcome.happened),
        decision: parseDecisionKey(Buffer.from(key!), CELL.group)!,
      };
      journal.end = entries.push({ offset, atMs: 0, rows: [rows as JournalRows] });
    }
  };
  return { tally, sent, stop, index: options.index, ended, answer, made: () => made };
}

test("of 100,000 tasks, few are read and sent before there are results, and none after an abort", async () => {
  const run = start(100_000);
  await until(() => run.made() > IN_FLIGHT_MIN);
  await Bun.sleep(120);
  expect([run.sent.length, run.made() < 2 * IN_FLIGHT_MIN]).toEqual([IN_FLIGHT_MIN, true]);
  run.answer(250);
  await until(() => run.sent.length > IN_FLIGHT_MIN);
  run.stop.abort(new Error("gone"));
  expect(await run.ended).toBe("Error: gone");
  expect(run.tally.failed("gone")).toMatchObject({ sent: 750, outcomes: { closed: 250, pending: 500 } });
  expect(run.tally.failed("gone").tasks).toHaveLength(100);
});

test("reruns leave the last due partition to the other decisions", async () => {
  const runs = [start(9), start(9, { action: "close" })];
  await Promise.all(runs.map(({ ended }) => ended));
  expect(runs.map(({ sent }) => [...new Set(sent.map(({ partition }) => partition))])).toEqual([[1, 2], [3]]);
});

test("a rate spreads the decisions", async () => {
  const beganMs = performance.now();
  await start(40, { rate: 100 }).ended;
  expect(performance.now() - beganMs).toBeGreaterThanOrEqual(299);
});

test("a decision that the log refuses holds up no other, and those without a result are pending", async () => {
  const { tally, ended } = start(5, {}, "t2");
  await ended;
  expect(tally.done().text).toBe(
    "1 refused (first: too large), 4 pending; the pending decisions are stored, and take effect later",
  );
});

test("an action warns if the list of unresolved tasks has not caught up with it", async () => {
  const run = start(IN_FLIGHT_MIN + 1);
  run.index.has = () => true;
  await until(() => run.sent.length === IN_FLIGHT_MIN);
  run.answer(IN_FLIGHT_MIN);
  await run.ended;
  expect(run.tally.done().text).toEndWith("; the tasks may be listed as unresolved a little longer");
});

test("R28: a rerun goes to the co-partition of its original partition, also if the task died in `.later`", async () => {
  const request = { action: "rerun", all: true, topic: "orders", by: "ann" } as DecisionRequest;
  async function* tasks(): AsyncGenerator<SelectedTask> {
    for (const first of [5, 0, 4]) {
      const entry = { taskId: `t${first}`, reason: "dead", origin: "orders.later:1:9", checkedTo: 0 };
      const headers = { "vouch-task-id": Buffer.from(entry.taskId), "vouch-origin": Buffer.from(`orders:${first}:7`) };
      const letter = { offset: 0, key: null, value: null, headers, timestampMs: 1 };
      const sender = { ...CELL, topic: "orders", by: "ann", didNotHappen: false };
      yield {
        id: entry.taskId,
        entry: -1,
        decide: (partition) => rerunRecord(entry, letter, { ...sender, partition }),
      };
    }
  }
  const sent: OutgoingRecord[] = [];
  await new DecisionRun({
    request,
    tally: new Tally(request),
    send: async (records) => void sent.push(...records),
    ...surroundings({ end: 0, pace: new TailReadPacer(), scan: { async *between() {} } }, 7, tasksOf({ order: "key" })),
    signal: new AbortController().signal,
  }).run(tasks());
  expect(sent.map(({ partition }) => partition)).toEqual([6, 1, 5]);
});
