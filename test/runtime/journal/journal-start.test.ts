/** Real nodes start beside a long journal (J12), and leave the leadership to those that have read it (R4). */
import { afterAll, beforeAll, describe, expect, test } from "bun:test";
import type { NodeConfig } from "../../../src/config/option-table.ts";
import type { Overview } from "../../../src/http-api/overview.ts";
import { openCoordinator } from "../../../src/node/backends.ts";
import { runtimeOptions } from "../../../src/node/node.ts";
import type { RuntimeOptions } from "../../../src/node/options.ts";
import { type RunningNode, startRuntime } from "../../../src/node/running-node.ts";
import { readiness, readinessNotes } from "../../../src/reports/readiness.ts";
import { openEmbeddedTaskLog } from "../../../src/task-log/embedded/embedded-task-log.ts";
import type { DirectTopic } from "../../../src/task-log/task-log.ts";
import { encodeJournal } from "../../../src/wire/journal-record.ts";
import { ONE_ROW } from "../../core/support.ts";
import { ageJournal, readHead, type StoppedCell } from "../../support/aged-cell/aged-cell.ts";
import { executedTask, type Past } from "../../support/aged-cell/past.ts";
import { writeJournalSnapshot } from "../../support/aged-cell/snapshot.ts";
import { EmbeddedCell, LOCAL, tasksOf } from "../../support/embedded-cell.ts";
import { waitUntil } from "../../support/servers/processes.ts";

const TOPIC = "orders";
const JOURNAL = "vouch.journal";
const PATIENCE_MS = 120_000;
const CHECKPOINT_RECORDS = 16_384;
/** Enough for two checkpoints before the newest 32,768 records, which a node always reads. */
const RECORDS = 66_000;
const MEGABYTE = 1_000_000;
const EMPTY_PAST = { topics: [TOPIC], executed: 0, reminders: 0, openLetters: 0, closedLetters: 0 };

/** What happens to the journal while one node reads it. The embedded log has no retention, so `logStart` hides records. */
class Reads {
  logStart = 0;
  bytes = 0;
  /** How many records the core got one by one. */
  records = 0;
  /** Is awaited before each read by which the node follows the journal. */
  before: (position: number) => unknown = () => undefined;

  through(topic: DirectTopic): DirectTopic {
    return {
      append: (values) => topic.append(values),
      close: () => topic.close(),
      ends: async () => ({ ...(await topic.ends()), logStart: this.logStart }),
      read: async (position, waitMs, ...more) => {
        if (waitMs > 0) await this.before(position);
        const part = { ...(await topic.read(position, waitMs, ...more)), logStart: this.logStart };
        if (position < this.logStart) return { ...part, records: [], next: position };
        for (const { value } of part.records) this.bytes += value!.length;
        return part;
      },
    };
  }
}

class OldCell implements AsyncDisposable {
  readonly past: Past;
  readonly #cell: EmbeddedCell;
  readonly #ran: unknown[] = [];
  readonly #tasks = tasksOf({ topic: TOPIC, execute: ({ payload }) => void this.#ran.push(payload) });

  private constructor(cell: EmbeddedCell, executed: number) {
    this.#cell = cell;
    this.past = { ...EMPTY_PAST, executed, untilMs: Date.now() };
  }

  static async open(records: number, more?: (stopped: StoppedCell) => Promise<void>): Promise<OldCell> {
    const cell = await EmbeddedCell.open();
    const old = new OldCell(cell, 2 * records);
    await cell.produce(TOPIC, []);
    const first = await cell.start(old.#tasks);
    await waitUntil("the first round", () => first.status()!.openLetters?.[TOPIC] !== undefined, PATIENCE_MS);
    await first.stop();
    const log = openEmbeddedTaskLog({ directory: cell.path });
    const coordinator = openCoordinator(cell.config(), (warning) => expect.unreachable(warning));
    const stopped = { log, coordinator, journalTopic: JOURNAL, remember: cell.config().remember };
    await ageJournal(stopped, old.past);
    await more?.(stopped);
    await Promise.all([log.close(), coordinator.close()]);
    return old;
  }

  start(reads: Reads, config: Partial<NodeConfig> = {}): Promise<RunningNode> {
    const options = runtimeOptions(this.#cell.config(config), this.#tasks, { logger: this.#cell.logger });
    const open = options.taskLog.journal.bind(options.taskLog);
    options.taskLog.journal = (name, ...more) => (name === JOURNAL ? reads.through(open(name)) : open(name, ...more));
    const core: RuntimeOptions["core"] = (...parameters) => {
      const real = options.core(...parameters);
      const step = real.step.bind(real);
      real.step = (event, ...more) => {
        if (event.type === "journal-read") reads.records += event.entries.length;
        return step(event, ...more);
      };
      return real;
    };
    return startRuntime({ ...options, core });
  }

  /** Sends the old tasks of these journal records again, and then a new one. Returns the ids of those that ran. */
  async sendAgain(nodes: readonly RunningNode[], records: readonly number[], newId: string): Promise<unknown[]> {
    const ids = [...records.map((record) => executedTask(this.past, 2 * record).id), newId];
    const tasks = ids.map((id) => ({ value: JSON.stringify(id), headers: { "task-id": id } }));
    await this.#cell.produce(TOPIC, tasks);
    const dropped = (): number => nodes.reduce((sum, node) => sum + node.status()!.core.counters.dropped, 0);
    await waitUntil("the end of each task", () => this.#ran.length + dropped() >= ids.length, PATIENCE_MS);
    return this.#ran.splice(0);
  }

  [Symbol.asyncDispose](): Promise<void> {
    return this.#cell[Symbol.asyncDispose]();
  }
}

describe("J12: after the journal's snapshot", () => {
  let cell: OldCell;
  beforeAll(async () => {
    cell = await OldCell.open(RECORDS, (stopped) => writeJournalSnapshot(stopped, [TOPIC], 20 * MEGABYTE));
  });
  afterAll(() => cell[Symbol.asyncDispose]());

  test("a starting node still takes the old task ids from the checkpoints", async () => {
    const reads = new Reads();
    await using node = await cell.start(reads);
    expect(await cell.sendAgain([node], [0, 20_000, 40_000, RECORDS - 1], "first")).toEqual(["first"]);
    expect(reads.records).toBeLessThan(RECORDS - 1.9 * CHECKPOINT_RECORDS);
  });

  test.each([
    ["between two checkpoints", CHECKPOINT_RECORDS, 1],
    ["after the checkpoints [long]", 2 * CHECKPOINT_RECORDS + 100, 2],
  ])("no duplicate runs if the retention overtakes a starting node %s", async (name, at, plus) => {
    const reads = new Reads();
    reads.before = (position) => position >= at && (reads.logStart = 45_000);
    await using node = await cell.start(reads);
    const records = [0, 20_000, 44_000, 60_000].map((record) => record + plus);
    expect(await cell.sendAgain([node], records, name)).toEqual([name]);
    expect(reads.logStart).toBe(45_000);
    expect(node.status()!.alarms).toEqual([]);
  });

  test("a node that starts after the retention takes from the snapshot only what no checkpoint has [long]", async () => {
    const reads = new Reads();
    reads.logStart = 10_000;
    await using node = await cell.start(reads);
    expect(await cell.sendAgain([node], [3, 12_000, 20_003, 40_003], "late")).toEqual(["late"]);
    expect(reads.records).toBeLessThan(RECORDS - 0.9 * CHECKPOINT_RECORDS);
  });
});

test("J12: a starting node turns to the snapshot instead of reading on through large records [long]", async () => {
  const largeBytes = 200 * MEGABYTE;
  await using cell = await OldCell.open(RECORDS, async (stopped) => {
    const head = { ...(await readHead(stopped)), named: 2 * RECORDS, atMs: Date.now() };
    const count = 10_000;
    const offsets = { ...ONE_ROW.offsets, count };
    const rows = { ...ONE_ROW, topic: TOPIC, partition: 0, ids: [], offsets, runMs: new Uint32Array(count) };
    const [value] = encodeJournal(head, [rows]) as [Uint8Array];
    const topic = stopped.log.journal(JOURNAL);
    for (let bytes = 0; bytes < largeBytes; bytes += 20 * value.length)
      await topic.append(Array.from({ length: 20 }, () => value));
    await topic.close();
    await writeJournalSnapshot(stopped, [TOPIC], 20 * MEGABYTE);
    // This writes no row. It lets the index of unresolved tasks skip the large records too.
    await ageJournal(stopped, { ...EMPTY_PAST, untilMs: Date.now() });
  });
  const reads = new Reads();
  await using node = await cell.start(reads);
  expect(await cell.sendAgain([node], [0, 20_000, RECORDS - 1], "new")).toEqual(["new"]);
  expect(reads.bytes).toBeLessThan(largeBytes / 2);
});

test("R4: a leader that still reads the journal says so, and yields to a node that has read it", async () => {
  await using cell = await OldCell.open(5_000);
  const config = { singleNode: false, minInSync: 1, httpListen: LOCAL };
  const slow = new Reads();
  const release = Promise.withResolvers<void>();
  slow.before = (position) => position > 0 && release.promise;
  await using a = await cell.start(slow, { ...config, nodeId: "a" });
  using _ = { [Symbol.dispose]: release.resolve };
  const failing = (uptimeMs: number): string[] =>
    readiness({ ...a.status()!, uptimeMs }).flatMap(({ ok, name }) => (ok ? [] : name));
  await waitUntil("a leader that waits only for the journal", () => failing(0).join() === "journal", PATIENCE_MS);
  await waitUntil("some progress", () => a.status()!.journalReadPercent! > 0, PATIENCE_MS);
  const percent = a.status()!.journalReadPercent!;
  expect([failing(29_999), failing(30_000)]).toEqual([["journal"], []]);
  expect(readinessNotes({ ...a.status()!, uptimeMs: 30_000 })).toEqual([
    `reading the task ids in the journal: ${percent} %`,
  ]);
  const problems = async (): Promise<string[]> => {
    const overview = (await (await fetch(`http://${a.httpAddress}/overview`)).json()) as Overview;
    return overview.problems.map(({ text }) => text);
  };
  const text = `Tasks with an id wait: the leader a has read ${percent} % of the journal`;
  await waitUntil("the problem", async () => (await problems()).includes(text), PATIENCE_MS);

  await using b = await cell.start(new Reads(), { ...config, nodeId: "b" });
  expect(await cell.sendAgain([a, b], [0, 4_999], "new")).toEqual(["new"]);
  expect([a, b].map((node) => node.status()!.core.role)).toEqual(["member", "leader"]);
  release.resolve();
  await waitUntil("readiness", () => failing(0).length === 0, PATIENCE_MS);
  expect(a.status()).not.toContainKey("journalReadPercent");
});
