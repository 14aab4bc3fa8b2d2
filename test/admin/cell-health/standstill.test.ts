/** How the findings of the nodes combine. test/system/simulation/health.isolated.test.ts has real nodes. */
import { expect, test } from "bun:test";
import { FakeNode, overview, silent } from "./cell-fixture.ts";

const SENTENCE = "payments has stood still for 70 s: its oldest task, p-1, waits for the leader's verdict";

/** n1 stands still. n2 has just worked, and reports no standstill. */
function cell(): [FakeNode, FakeNode] {
  const topic = { standstill: { forMs: 70_000, id: "p-1", waitsFor: "the leader's verdict" } };
  return [
    Object.assign(new FakeNode("n1", [0]), { running: 0, backlog: 5, topic }).run(70),
    Object.assign(new FakeNode("n2", [1]), { running: 0 }).run(70, { executes: 1 }),
  ];
}

test("a topic stands still only when no other node has worked on it for a minute", () => {
  const [n1, n2] = cell();
  expect(overview([n1, n2.run(55)]).sentence).toStartWith("All well");
  expect(overview([n1, n2.run(5)]).problems).toMatchObject([{ level: "error", text: SENTENCE }]);
  n2.running = 1;
  expect(overview([n1, n2]).sentence).toStartWith("All well");
});

test("a node whose work is not known may be at work", () => {
  const [n1, n2] = cell();
  for (const member of [n2.answer(), silent("n2", "answered 401: no token", "refused")])
    expect(overview([n1], { members: [member] }).sentence).not.toContain("stood still");
});

test("an alarm that gives the cause stays the headline", () => {
  const [n1] = cell();
  n1.changes = { raised: [{ alarm: "truncated", subject: "payments/0", message: "" }] };
  const { sentence, problems } = overview([n1]);
  expect([sentence, problems[1]!.text]).toEqual([expect.stringContaining("payments/0 stopped"), SENTENCE]);
});
