/** A topic that may be killing nodes waits while the cell can spare no other (R23g). */
import { expect, test } from "bun:test";
import { whyLaneWaits } from "../../src/core/member/scheduler/reasons.ts";
import { ClaimVerdict, GrantPhase } from "../../src/core/protocol/messages.ts";
import { OneLeader, QUARANTINE_MS, SELF } from "./one-leader.ts";
import { OneMember } from "./one-member.ts";
import { claimOf, deltaOf, outcomeBatchOf, watermarkOf } from "./support.ts";

const [LOST, LEFT, SPARE] = ["lost/1", "left/1", "spare/1"];

interface Scene {
  /** How many crashes came before the leader's process, and how long ago the last. */
  readonly crashes?: number;
  readonly agoMs?: number;
  readonly others?: readonly string[];
  readonly holder?: string;
  /** How the leader's node has learned of a success. */
  readonly success?: "report" | "delta with its commit";
  readonly isLastRelease?: boolean;
}

/** The leader has just taken `LOST` out of the in-sync set. */
function loseNode({
  crashes = 1,
  agoMs = 0,
  others = [LEFT],
  holder = LOST,
  success,
  isLastRelease = false,
}: Scene = {}): OneLeader {
  const leader = new OneLeader({ settings: { minInSync: 2 } });
  leader.step({ type: "earlier-crashes", count: crashes });
  if (success === "delta with its commit")
    leader.core.replica.apply({ ...deltaOf({ 0: GrantPhase.executed }, [watermarkOf(1)]), epoch: 0 });
  leader.activate(LOST, ...others);
  const members = [SELF, LOST, ...others];
  leader.step({ type: "members", members, movingNodes: isLastRelease ? [SELF] : members });
  expect(leader.own(holder).claim(holder, claimOf(1, [1, 2]))).toEqual(["granted", "granted"]);
  if (success === "report") leader.report(holder, { finished: [outcomeBatchOf(GrantPhase.executed, [1])] });
  leader.pass(agoMs);
  leader.detach(LOST);
  leader.pass(3_000);
  expect(leader.leader.state.inSync.members).toEqual([SELF, ...others]);
  return leader;
}

const heldTopics = (leader: OneLeader) => leader.messagesTo(LEFT, "ack").at(-1)!.heldTopics;

test("R23g: after a second crash without a success, the leader holds the topic back for a quarantine", () => {
  const leader = loseNode();
  leader.pass(QUARANTINE_MS - 3_500);
  expect(heldTopics(leader)).toEqual([0]);
  leader.pass(3_500);
  expect(heldTopics(leader)).toBeUndefined();
});

test("R23g: the leader's log names the topic that it holds back", () => {
  const warnings = (leader: OneLeader) => leader.all("log").filter(({ message }) => message.startsWith("crash loop"));
  const leader = loseNode();
  expect(warnings(leader)).toMatchObject([
    { level: "warn", message: expect.stringContaining(`no task of ${leader.core.ctx.topic(0).name} starts`) },
  ]);
  expect(warnings(loseNode({ success: "report" }))).toEqual([]);
});

test("R23g: a topic is held back no longer when the cell can spare a node again", () => {
  const leader = loseNode();
  leader.step({ type: "members", members: [SELF, LEFT, SPARE], movingNodes: [SELF, LEFT, SPARE] });
  leader.attach(SPARE);
  leader.pass(1_500);
  expect(leader.leader.state.inSync.members).toContain(SPARE);
  expect(heldTopics(leader)).toBeUndefined();
});

test.each<[string, Scene]>([
  ["at the first crash", { crashes: 0 }],
  ["two minutes after the crash before", { agoMs: 120_000 }],
  ["that has had a success since the crash before", { success: "report" }],
  ["whose success a former leader has sent together with its commit", { success: "delta with its commit" }],
  ["of which the lost node had no task", { holder: LEFT }],
  ["while the cell can spare another node", { others: [LEFT, SPARE] }],
  ["on a node of 0.11.0", { isLastRelease: true }],
])("R23g: the leader holds back no topic %s", (_, scene) => {
  expect(heldTopics(loseNode(scene))).toBeUndefined();
});

/** Lets more than a heartbeat pass, in which the leader and Kafka respond. */
function pass(node: OneMember): void {
  for (let i = 0; i < 24; i++) {
    node.tick(50);
    if (node.core.member.commits.busy) node.commitDone();
    node.acknowledge();
    if (node.core.member.state.pendingClaims.outstanding.size > 0) node.answerAll();
  }
}

test("R23g: a node starts no task of a topic that is held back, says why, and starts it with the next response", () => {
  const node = new OneMember();
  node.heldTopics = [0];
  node.own();
  pass(node);
  node.fetched(0, [0], 1, { ids: ["a"] });
  pass(node);
  expect(node.all("execute")).toEqual([]);
  expect(whyLaneWaits(node.core.member.state, node.partition, "untried", node.now)).toBe("crash-loop");
  node.heldTopics = undefined;
  pass(node);
  expect(node.all("execute")).toHaveLength(1);
});

test("R23g: no handler follows a check during which its topic was held back, and the check is asked again later", () => {
  const node = new OneMember({ topic: { hasCheck: true } }).own().deliver(0, 1);
  node.answerClaim(ClaimVerdict.doubtful);
  node.tick(5);
  node.answerDoubts(ClaimVerdict.adopted);
  pass(node);
  expect(node.all("check")).toHaveLength(1);
  node.heldTopics = [0];
  pass(node);
  node.answerCheck("not-executed");
  pass(node);
  expect(node.started).toEqual([]);
  node.heldTopics = undefined;
  pass(node);
  expect(node.all("check")).toHaveLength(2);
  node.answerCheck("not-executed");
  expect(node.started).toEqual([0]);
});
