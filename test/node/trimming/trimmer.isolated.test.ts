/** A real node with the default options trims a marked topic, in virtual time. */
import { beforeAll, expect, test } from "bun:test";
import { loadKeyHash } from "../../../native-ish/key-hash.ts";
import { metadataOf } from "../../core/one-member.ts";
import { FIRST_TOPIC, NEW_TOPIC } from "../../system/simulation/partition-numbers.ts";
import { inDefaultCell } from "../../system/simulation/receivers/default-cell.ts";
import type { Simulation } from "../../system/simulation/simulation.ts";
import { WatchedCell } from "../../system/simulation/watched-cell.ts";

const MINUTE_MS = 60_000;
const WEEK_MS = 604_800_000;
/** With a keeping time of a minute, the records have aged after this time, and two rounds have followed. */
const TRIMMED_MS = 2 * MINUTE_MS;
const DEFINITION = { topic: FIRST_TOPIC, onUnknown: "execute", startAt: "earliest", execute() {} };

beforeAll(() => loadKeyHash());

interface Plan {
  readonly keepsMs?: number;
  readonly definition?: object;
  readonly nodes?: number;
}

function inMarkedCell({ keepsMs = MINUTE_MS, definition, nodes }: Plan, use: (cell: Simulation) => void): void {
  const prepare = ({ kafka }: Simulation): void => void kafka.brokers.keepingTimesMs.set(FIRST_TOPIC, keepsMs);
  inDefaultCell({ definitions: [{ ...DEFINITION, ...definition }], partitions: 2, nodes, prepare }, use);
}

function send(cell: Simulation, partition: number, count: number, timestampMs?: number): void {
  for (let i = 0; i < count; i++)
    cell.append(partition, { key: "key", value: "1", ...(timestampMs && { timestampMs }) });
}

function alarmsOf(cell: Simulation): string[] {
  return new WatchedCell(cell)
    .statuses()
    .flatMap(({ raised }) => raised.map(({ alarm, message }) => `${alarm}: ${message}`));
}

function commitAs(cell: Simulation, group: string, partition: number, position: number, isVouch = true): void {
  const metadata = isVouch ? metadataOf({ position }) : "";
  cell.kafka.otherGroup(group).store(null, 0, { topic: FIRST_TOPIC, partition, position, metadata });
}

function growsText(why: string): string {
  return `trimming: topic tasks grows beyond its keeping time of 60 s: ${why}`;
}

test("finished records go within ten minutes after their seven days, up to the first younger one [long]", () => {
  inMarkedCell({ keepsMs: WEEK_MS }, (cell) => {
    const nowMs = cell.kafka.settings.wallMs(cell.now);
    send(cell, 0, 10, nowMs - WEEK_MS);
    send(cell, 0, 1, nowMs - WEEK_MS + 20 * MINUTE_MS);
    send(cell, 0, 10, nowMs - 2 * WEEK_MS);
    send(cell, 1, 10);
    cell.advance(10 * MINUTE_MS + 5_000);
    expect([cell.committed, cell.logStart, alarmsOf(cell)]).toEqual([[21, 10], [10, 0], []]);
  });
});

test("a topic without the mark keeps everything, beside one that is trimmed", () => {
  const definitions = [DEFINITION, { ...DEFINITION, topic: NEW_TOPIC }];
  const prepare = ({ kafka }: Simulation): void => void kafka.brokers.keepingTimesMs.set(NEW_TOPIC, 0);
  inDefaultCell({ definitions, prepare }, (cell) => {
    const marked = cell.kafka.topicPartitions.findIndex(({ topic }) => topic === NEW_TOPIC);
    for (const partition of [0, marked]) send(cell, partition, 5);
    cell.advance(20_000);
    expect([cell.committed[0], cell.logStart[0], cell.logStart[marked]]).toEqual([5, 0, 5]);
  });
});

test("an unfinished task keeps what follows it, with an alarm that ends when it has run", () => {
  let isDown = true;
  const execute = ({ offset }: { offset: number }): void => {
    if (isDown && offset === 3) throw new Error("down");
  };
  const retry = { attempts: 255, delaysMs: [5_000] };
  inMarkedCell({ definition: { execute, order: "key", retry } }, (cell) => {
    send(cell, 0, 40);
    cell.advance(TRIMMED_MS);
    expect(cell.logStart[0]).toBe(3);
    expect(alarmsOf(cell)).toContain(growsText("group vouch has not finished offset 3 of partition 0"));
    isDown = false;
    cell.advance(MINUTE_MS);
    expect([cell.logStart[0], alarmsOf(cell)]).toEqual([40, []]);
  });
});

test("a delayed task runs after its record was deleted", () => {
  const payloads: unknown[] = [];
  inMarkedCell(
    { definition: { execute: ({ payload }: { payload: unknown }) => void payloads.push(payload) } },
    (cell) => {
      cell.produce(0, "later", 7, { delayMs: TRIMMED_MS + 10_000 });
      cell.advance(TRIMMED_MS);
      expect([cell.logStart[0], payloads]).toEqual([1, []]);
      cell.advance(20_000);
      expect(payloads).toEqual([7]);
    },
  );
});

test("another cell keeps its backlog, also where it has no commit yet, and a plain consumer does not", () => {
  inMarkedCell({}, (cell) => {
    for (const partition of [0, 1]) send(cell, partition, 40);
    commitAs(cell, "second", 0, 10);
    commitAs(cell, "plain", 0, 2, false);
    cell.advance(TRIMMED_MS);
    expect(cell.logStart).toEqual([10, 0]);
    expect(alarmsOf(cell)).toEqual([growsText("group second has not finished offset 10 of partition 0")]);

    // An operator's reset leaves no metadata in any commit of that cell.
    commitAs(cell, "second", 0, 20, false);
    commitAs(cell, "second", 1, 5, false);
    cell.advance(MINUTE_MS);
    expect(cell.logStart).toEqual([20, 5]);

    cell.kafka.brokers.coordinator.groups.delete("second");
    cell.advance(MINUTE_MS);
    expect([cell.logStart, alarmsOf(cell)]).toEqual([[40, 40], []]);
  });
});

test("a cell that the list of groups lacks for a while keeps its backlog", () => {
  inMarkedCell({}, (cell) => {
    send(cell, 0, 40);
    commitAs(cell, "second", 0, 10);
    cell.advance(TRIMMED_MS);
    const { groups } = cell.kafka.brokers.coordinator;
    groups.keys = () => ["vouch"].values();
    cell.advance(MINUTE_MS);
    expect(cell.logStart[0]).toBe(10);
  });
});

test("while a partition has no leader nothing is deleted, and after 15 minutes an alarm says so", () => {
  inMarkedCell({ keepsMs: WEEK_MS }, (cell) => {
    send(cell, 0, 10, 1);
    cell.advance(15_000);
    cell.kafka.setLeaderless(1, true);
    const trimming = (): string[] => alarmsOf(cell).filter((each) => each.startsWith("trimming"));
    cell.advance(15 * MINUTE_MS);
    expect(trimming()).toEqual([]);
    cell.advance(6 * MINUTE_MS);
    expect(trimming()).toEqual([
      "trimming: topic tasks grows, while its tasks run: a partition of tasks has no leader",
    ]);
    expect(cell.logStart[0]).toBe(0);
  });
});

test("after all nodes have died and Kafka has lost the commits, the cell goes on without a gap", () => {
  inMarkedCell({ keepsMs: 0 }, (cell) => {
    for (let i = 0; i < 25; i++) {
      send(cell, 0, 4);
      cell.advance(1_000);
    }
    cell.kill("a");
    cell.kafka.loseOffsets();
    expect(cell.logStart[0]).toBeGreaterThan(0);
    cell.start("a");
    expect(cell.until(() => cell.committed[0] === 100, 3 * MINUTE_MS)).toBe(true);
    expect(cell.history.events.filter((each) => each.type === "alarm" && each.code === "out-of-range")).toEqual([]);
  });
});

test("the next leader goes on trimming", () => {
  inMarkedCell({ keepsMs: 10_000, nodes: 3 }, (cell) => {
    send(cell, 0, 10);
    cell.kill(cell.leader!.incarnation.split("/")[0]!);
    expect(cell.until(() => cell.logStart[0] === 10, 2 * MINUTE_MS)).toBe(true);
  });
});

test("new tasks at offsets that the log has lost, and that the cell had committed, stay", () => {
  inMarkedCell({}, (cell) => {
    send(cell, 0, 40);
    cell.advance(15_000);
    cell.kafka.brokers.topics.partition(FIRST_TOPIC, 0)!.loseNewest(25);
    cell.advance(5_000);
    send(cell, 0, 40);
    cell.advance(TRIMMED_MS);
    expect([cell.committed[0], cell.logStart[0]]).toEqual([40, 15]);
    expect(alarmsOf(cell)).toContain(growsText("partition 0 has other records than a cell has read there"));
  });
});

test("records without a timestamp stay, with an alarm", () => {
  inMarkedCell({}, (cell) => {
    send(cell, 0, 10, -1);
    cell.advance(MINUTE_MS);
    expect([cell.committed[0], cell.logStart[0]]).toEqual([10, 0]);
    expect(alarmsOf(cell)).toEqual([growsText("the timestamps in partition 0 do not show how old its records are")]);
  });
});

test("the records before a start at the end go too, although no task follows them", () => {
  const prepare = (cell: Simulation): void => {
    cell.kafka.brokers.keepingTimesMs.set(FIRST_TOPIC, MINUTE_MS);
    send(cell, 0, 10);
  };
  inDefaultCell({ definitions: [{ ...DEFINITION, startAt: "latest" }], partitions: 2, prepare }, (cell) => {
    cell.advance(TRIMMED_MS);
    expect([cell.logStart[0], alarmsOf(cell)]).toEqual([10, []]);
  });
});
