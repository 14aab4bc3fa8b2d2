import { expect, test } from "bun:test";
import { laterPartitionsFor, smallLaterWarning } from "../../../src/node/topics/later-size.ts";
import { tasksOf } from "../../support/embedded-cell.ts";

const [plain, calls] = tasksOf({ onFailed: () => undefined });
const [perKey] = tasksOf({ limits: { perKey: { concurrency: 5 } } });

test("a new .later follows its topic, up to a cap that co-partitions do not have", () => {
  const sizes = (task) => [0, 1, 2, 3, 12, 60, 500].map((partitions) => laterPartitionsFor(task, partitions));
  expect(sizes(plain)).toEqual([4, 4, 4, 5, 14, 62, 62]);
  expect(sizes(perKey)).toEqual([4, 4, 4, 5, 14, 62, 502]);
  expect(sizes(calls)).toEqual([4, 4, 4, 4, 4, 4, 4]);
});

test("a new .later has a due partition for each node, unless its tasks stay on their nodes", () => {
  const sizes = (task, partitions) => [1, 3, 4, 6, 70].map((nodes) => laterPartitionsFor(task, partitions, nodes));
  expect(sizes(plain, 1)).toEqual([4, 4, 6, 8, 72]);
  expect(sizes(plain, 12)).toEqual([14, 14, 14, 14, 72]);
  expect([...sizes(perKey, 1), ...sizes(calls, 1)]).toEqual(Array(10).fill(4));
});

test("a topic whose partitions share co-partitions gets a warning that says how to use more nodes", () => {
  expect(smallLaterWarning({ task: perKey, partitions: 6, laterPartitions: 3 }, 0)).toMatch(
    /^at most 3 nodes .* orders.later --partitions 8,/,
  );
});

test("other topics get it only if a node has no due partition, and its command ends it", () => {
  const warning = (partitions, later, nodes, task = plain) =>
    smallLaterWarning({ task, partitions, laterPartitions: later - 1 }, nodes);
  expect([warning(12, 4, 3), warning(1, 4, 3), warning(500, 62, 60), warning(12, 4, 6, calls)].join("")).toBe("");
  expect(warning(12, 4, 4)).toMatch(/at most 3 of the 4 nodes .* --topic orders.later --partitions 14,/);
  expect(warning(1, 4, 6)).toContain("--partitions 8,");
  expect(warning(1, 8, 6)).toBe("");
  expect(warning(500, 62, 70)).toContain("--partitions 72,");
  expect(warning(500, 72, 70)).toBe("");
});
