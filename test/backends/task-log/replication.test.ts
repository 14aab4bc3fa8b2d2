import { expect, test } from "bun:test";
import { minInSyncFor, replicasRequired, replicasWanted } from "../../../src/backends/task-log/replication.ts";

test.each([
  [[], 3],
  [[1, null], 3],
  [[5, 1], 5],
  [[null, 4], 4],
])("beside the replication factors %j, a topic asks for %d replicas", (others, wanted) => {
  expect(replicasWanted(...others)).toBe(wanted);
});

test.each([
  [1, null, 1],
  [1, 2, 1], // a broker before Kafka 3.7 would refuse every write with 2
  [2, null, 1],
  [2, 2, 1],
  [3, 1, 2],
  [3, 3, 2],
  [5, 1, 2],
  [5, 3, 3],
  [4, 5, 3],
])("with %d replicas and the cluster's minimum %p, min.insync.replicas is %d", (replicas, ofCluster, minInSync) => {
  expect(minInSyncFor(replicas, ofCluster)).toBe(minInSync);
});

test("a topic needs the replicas of the journal, up to three", () => {
  expect([null, 1, 2, 3, 5].map(replicasRequired)).toEqual([1, 1, 2, 3, 3]);
});
