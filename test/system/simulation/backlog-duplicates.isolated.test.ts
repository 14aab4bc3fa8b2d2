/** R28: a task comes back from `.later`, and its duplicate has the grant and waits for a key's backlog. */
import { beforeAll, expect, test } from "bun:test";
import { loadKeyHash } from "../../../native-ish/key-hash.ts";
import type { Task } from "../../../src/tasks/definition/define.ts";
import { FIRST_TOPIC } from "./partition-numbers.ts";
import { inDefaultCell } from "./receivers/default-cell.ts";

beforeAll(loadKeyHash);

const PER_SECOND = 10;
/** Far less than a flood, so that most of a key's tasks move to its backlog. */
const READ_AHEAD = 64;

interface Flood {
  readonly key: string;
  readonly partition: number;
  readonly tasks: number;
}

/** Sends the floods, and later one duplicate of each of `repeated`. Returns the times of all starts, by task id. */
function play(nodes: number, floods: readonly Flood[], repeated: readonly string[], to: Flood): Map<string, number[]> {
  const starts = new Map<string, number[]>();
  const execute = ({ id }: Task<number>): void => void starts.getOrInsert(id, []).push(performance.now());
  const definition = {
    topic: FIRST_TOPIC,
    onUnknown: "park",
    onError: "retry",
    limits: { perKey: { perSecond: PER_SECOND } },
    execute,
  };
  inDefaultCell({ definitions: [definition], nodes, partitions: 2, world: { spanMax: READ_AHEAD } }, (cell) => {
    for (const { key, partition, tasks } of floods)
      for (let i = 0; i < tasks; i++) cell.produce(partition, `${key}-${i}`, i, { key });
    cell.advance(10_000);
    for (const id of repeated) cell.produce(to.partition, id, Number(id.split("-")[1]), { key: to.key });
    const all = floods.reduce((sum, { tasks }) => sum + tasks, 0);
    expect(cell.until(() => starts.size === all, 200_000)).toBe(true);
    cell.advance(3_000);
  });
  return starts;
}

const SMALL: Flood = { key: "small", partition: 0, tasks: 300 };
const LARGE: Flood = { key: "large", partition: 1, tasks: 600 };

test.each<readonly [string, number, readonly string[], Flood]>([
  ["another key on another node [long]", 2, ["small-150"], LARGE],
  ["another key on the same node [long]", 1, ["small-150"], LARGE],
  ["another key, twice [long]", 2, ["small-150", "small-150"], LARGE],
  ["its own key", 1, ["small-150", "small-151", "small-200"], SMALL],
])("a key keeps its rate although a duplicate waits for the backlog of %s", (_, nodes, repeated, to) => {
  const starts = play(nodes, [SMALL, LARGE], repeated, to);
  expect([...starts].filter(([, times]) => times.length > 1)).toEqual([]);
  const ofSmall = [...starts].flatMap(([id, times]) => (id.startsWith("small") ? times : []));
  const seconds = (Math.max(...ofSmall) - Math.min(...ofSmall)) / 1_000;
  expect(seconds).toBeLessThan(SMALL.tasks / PER_SECOND + 3);
});
