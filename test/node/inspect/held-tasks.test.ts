import { expect, test } from "bun:test";
import { heldTasks } from "../../../src/node/inspect/held-tasks.ts";
import { OneMember } from "../../core/one-member.ts";

test("a record that the cell will skip, such as the placeholder of an urgent task, is not listed as waiting", () => {
  const member = new OneMember();
  member.own();
  member.fetched(0, [0, 1, 2], 3, { ids: ["a", null, "c"], passedBy: [1] });
  const waiting = heldTasks(member.core.member.state, "waiting", member.now).flatMap(({ tasks }) => [...tasks]);
  expect(waiting.map(({ offset }) => offset)).toEqual([0, 2]);
});
