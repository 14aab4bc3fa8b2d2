import { expect, test } from "bun:test";
import { ClaimVerdict } from "../../src/core/protocol/messages.ts";
import { coreStatus } from "../../src/node/inspect/read-core-status.ts";
import { Cell } from "../support/cell.ts";
import { OneMember } from "./one-member.ts";

const IDS = Array.from({ length: 900 }, (_, i) => `pay-${i}`);

test("in one second a node claims about 6,000 tasks that come a second time", () => {
  const member = new OneMember().own({ partitionIds: [0, 1] });
  const { outstanding } = member.core.member.state.pendingClaims;
  member.deliver(0, 400, IDS.slice(0, 400));
  member.answerClaim(ClaimVerdict.doubtful);
  const before = member.claimed.length;
  for (let next = 400; next < 20_400; next += 100) {
    member.deliver(next, 100, IDS.slice(0, 100), { claim: false });
    member.tick(5);
    member.acknowledge();
    if (member.core.member.commits.busy) member.commitDone();
    const questions = [...outstanding]; // a copy, because an answer changes the map
    for (const [number, { ownership, doubts, offsets }] of questions) {
      const results = new Uint8Array(offsets.count).fill(doubts ? ClaimVerdict.executed : ClaimVerdict.doubtful);
      member.decide({ number, ownership, results, grantNumbers: new Float64Array(0) });
    }
  }
  expect(member.claimed.length - before).toBeWithin(5_500, 7_000);
});

test("a duplicate counts as in doubt while its task runs, and then ends without a check", () => {
  const cell = new Cell({ nodes: ["a", "b"], handlerMs: 2_000 });
  const inDoubt = (): number => coreStatus(cell.node(cell.assignment[0]!).core, cell.now).doubtful;
  cell.produce(0, "pay-7");
  cell.until("a start", () => cell.runs.length === 1);
  cell.produce(0, "pay-7");
  cell.advance(1_000);
  expect(inDoubt()).toBe(1);
  cell.until("the commit", () => cell.committed[0] === 2);
  expect([inDoubt(), cell.runs.length, cell.checks.length]).toEqual([0, 1, 0]);
});
