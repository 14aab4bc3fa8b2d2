import { expect, test } from "bun:test";
import type { TopicList } from "../../../src/backends/coordinator/coordinator.ts";
import { decodeTopicList, encodeRecord, INITIAL_TOPIC_LIST } from "../../../src/backends/coordinator/records.ts";
import { CRASH_SHOWN_MS } from "../../../src/admin/api/node-status.ts";
import { CrashLog } from "../../../src/node/membership/crash-log.ts";

class Cell {
  list: TopicList = INITIAL_TOPIC_LIST;
  registered: string[] = [];
  nowMs = 1_000_000;
  writes = 0;
  logged: string[] = [];

  async start(incarnation: string, others: readonly string[] = []): Promise<CrashLog> {
    this.registered = [...others, incarnation];
    const log = new CrashLog({
      coordinator: {
        changeTopicList: async (change) => {
          const changed = change(this.list);
          if (changed !== this.list) this.writes++;
          return (this.list = decodeTopicList(encodeRecord(changed))!);
        },
      },
      incarnation,
      registered: () => this.registered,
      cellMs: () => this.nowMs,
      log: (_level, message) => void this.logged.push(message),
    });
    await log.start();
    return log;
  }

  async poll(log: CrashLog): Promise<string[]> {
    log.take(this.list);
    await Bun.sleep(0);
    return log.recent.map(({ nodeId }) => nodeId);
  }
}

test("crashes that no node has seen are counted for ten minutes, and clean stops are not", async () => {
  const cell = new Cell();
  for (let life = 0; life < 55; life++, cell.nowMs += 10_000) await cell.start(`a/${life}`);
  await (await cell.start("a/clean")).stop();
  const last = await cell.start("a/last");
  expect(last.recent).toHaveLength(55);
  expect([last.recent[0], last.recent[54]!.agoMs]).toEqual([{ nodeId: "a", agoMs: 0 }, 540_000]);
  cell.nowMs += CRASH_SHOWN_MS;
  expect(last.recent).toEqual([]);
  await last.stop();
  expect(cell.list.processes).toEqual([]);
});

test("a crashed node that stays away is known for a day, also to a new process, which does not follow it", async () => {
  const cell = new Cell();
  await cell.start("b/1");
  await (await cell.start("a/1")).stop();
  cell.nowMs += 23 * 3_600_000;
  const a = await cell.start("a/2");
  expect([a.withoutReturn, a.recent, a.predecessors]).toEqual([[{ nodeId: "b", agoMs: 23 * 3_600_000 }], [], []]);
  cell.nowMs += 3_600_000;
  expect(a.withoutReturn).toEqual([]);
  await a.stop();
  expect(cell.list.processes).toEqual([]);
});

test("a crashed node that returns after an hour leaves no trace, and starts as after a clean stop", async () => {
  const cell = new Cell();
  await cell.start("b/1");
  await cell.start("a/1");
  cell.nowMs += 3_600_000;
  const b = await cell.start("b/2", ["a/1"]);
  expect([b.withoutReturn, b.predecessors]).toEqual([[], []]);
});

test("a node that has only lost its session is no crash once it is back, and a calm cell writes nothing", async () => {
  const cell = new Cell();
  const a = await cell.start("a/1");
  await cell.start("b/1", ["a/1"]);
  cell.registered = [];
  expect([await cell.poll(a), cell.writes]).toEqual([[], 2]);
  cell.registered = ["a/1"];
  expect(await cell.poll(a)).toEqual(["b"]);
  cell.registered = ["a/1", "b/1"];
  expect(await cell.poll(a)).toEqual([]);
  expect([await cell.poll(a), cell.writes]).toEqual([[], 4]);
});

test("a process has its own node's crashes as predecessors, and not those of a node that is back", async () => {
  const cell = new Cell();
  await cell.start("a/1");
  await cell.start("a/2");
  expect((await cell.start("a/3")).predecessors).toEqual(["a/1", "a/2"]);
  expect((await cell.start("b/1", ["a/3"])).predecessors).toEqual([]);
});

test.each([
  ["stay", "a/2", "a/3", "b/2"],
  ["change", "c/1", "d/1", "e/1"],
])("a deploy after a crash has no predecessors, if node ids %s", async (_, restarted, newA, newB) => {
  const cell = new Cell();
  await cell.start("a/1");
  const b = await cell.start("b/1", ["a/1"]);
  const a = await cell.start(restarted, ["b/1"]);
  expect(a.predecessors).toEqual(["a/1"]);
  await b.stop();
  expect((await cell.start(newB, [restarted])).predecessors).toEqual([]);
  await a.stop();
  const last = await cell.start(newA, [newB]);
  expect([last.predecessors, last.recent.length]).toEqual([[], 1]);
});

test("nodes that crash together, and return under new ids, each follow one row of crashes", async () => {
  const cell = new Cell();
  await cell.start("a/1");
  await cell.start("b/1", ["a/1"]);
  await cell.start("c/1");
  await cell.start("d/1", ["c/1"]);
  expect((await cell.start("e/1")).predecessors).toEqual(["a/1", "d/1"]);
  expect((await cell.start("f/1", ["e/1"])).predecessors).toEqual(["b/1", "c/1"]);
});

test("a node follows its own crash, also if another node has started meanwhile", async () => {
  const cell = new Cell();
  await cell.start("a/1");
  await cell.start("b/1");
  expect((await cell.start("a/2", ["b/1"])).predecessors).toEqual(["a/1"]);
});

test.each(["a", "renamed"])("after a kill of a, its successor %s points to the causes of exit code 137", async (id) => {
  const cell = new Cell();
  await (await cell.start("a/clean")).stop();
  await cell.start("a/killed");
  await cell.start("b/1", ["a/killed"]);
  expect(cell.logged).toEqual([]);
  await cell.start(`${id}/next`, ["b/1"]);
  expect(cell.logged).toEqual([expect.stringMatching(/^an earlier process of a left .* 137 .*paused host.*memory/)]);
});
