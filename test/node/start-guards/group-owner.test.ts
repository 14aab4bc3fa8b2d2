import { expect, test } from "bun:test";
import { refuseOthersGroup } from "../../../src/node/start-guards/group-owner.ts";
import { refuseOtherCell } from "../../../src/backends/coordinator/kafka/cell-topic.ts";
import { groupInUseText } from "../../../src/backends/task-log/kafka/consumer.ts";

const commit = (topic: string, metadata: string) => ({ topic, partition: 0, position: 4, metadata });
const by = (uuid: string, epoch = 1): string => `v1|0|1|${uuid}|${epoch}|0|9|0|`;

test("a group in which only another cell has committed is refused, with that cell's UUID and last epoch", () => {
  const commits = [commit("a", by("production", 3)), commit("b", by("production", 7)), commit("c", "")];
  expect(() => refuseOthersGroup(commits, "vouch", "staging")).toThrow(
    "group vouch belongs to another cell, which has committed in topic b (UUID production, epoch 7)",
  );
});

test.each([
  ["no commits", []],
  ["only another program's commits", [commit("a", ""), commit("b", "v1|of another program")]],
  ["commits of this cell and of another", [commit("a", by("staging", 9)), commit("b", by("production"))]],
])("a group with %s is not refused", (_, commits) => {
  expect(() => refuseOthersGroup(commits, "vouch", "production")).not.toThrow();
});

test("a staging cell is told that another group runs every task again, and that it needs other topics", () => {
  const warning = /another group runs every task again.*another environment.*needs other topics/;
  expect(() => refuseOthersGroup([commit("a", by("production"))], "vouch", "staging")).toThrow(warning);
  expect(() => refuseOtherCell({ topic: "vouch.cell", cell: "staging" }, "production")).toThrow(warning);
  expect(groupInUseText("vouch")).toMatch(warning);
});
