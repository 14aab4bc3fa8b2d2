/**
 * Finds what is wrong with a cell, for the overview and `vouch status`. Problems are sorted by level. Within a level, a
 * cause comes before its consequences, which is why the order of the list in `findProblems` matters.
 *
 * The `Census` sorts the nodes: those that `answered`, the `absent` members, which gave no status, and the `gone` ones,
 * which left without a clean stop. An absent node is "hidden" if it seems to be alive, and otherwise "silent" or
 * "starting".
 */
import {
  type Crash,
  missingTopics,
  type NodeStatus,
  stoppedPartitions,
  waitsForCoordinator,
} from "../api/node-status.ts";
import { nodeIdOf } from "../../core/protocol/identity.ts";
import type { Problem, TopicOverview } from "../api/overview.ts";
import { counted, durationText, listText, numberText } from "../text/words.ts";
import { alarmProblems } from "./alarm-problems.ts";
import type { CellFacts, Census } from "./cell-facts.ts";
import { idsText, problem, type ProblemWithCost } from "./problem.ts";
import { scheduleProblems } from "./schedule-problems.ts";
import { hadSlowMember, slowMemberProblem } from "./slow-members.ts";
import { topicProblems } from "./topic-problems.ts";

const LEVELS: readonly Problem["level"][] = ["error", "warning", "notice"];
/** So many crashes of one node are a problem. A single crash is only a note beside that node, once it is back. */
const CRASHES_MIN = 2;
const USUAL_CELL_SIZE = 3;
/** For this long, the loss of a node explains slow answers of the leader. */
const AFTERMATH_MS = 90_000;
/** A node that has just started needs a few seconds for its link. */
const JOIN_MS = 10_000;
const COORDINATOR_ADVICE =
  "Look at the network, and at the coordinator: Kafka with --coordinator kafka, or else ZooKeeper.";

export function findProblems(
  census: Census,
  topics: readonly TopicOverview[],
): { readonly problems: Problem[]; readonly headline: string | undefined } {
  const slowMember = slowMemberProblem(census);
  const areVerdictsExplained = slowMember !== undefined || hadSlowMember(census);
  const crashes = crashProblem(census);
  const all: ProblemWithCost[] = [
    ...cellTopicProblems(census),
    ...linkProblems(census),
    ...leaderProblems(census),
    ...journalReadProblems(census),
    ...(slowMember === undefined ? [] : [slowMember]),
    ...alarmProblems(census, topics).filter(({ alarm }) => alarm !== "verdicts" || !areVerdictsExplained),
    ...stoppedProblems(census),
    ...absenceProblems(census),
    ...(crashes === undefined ? [] : [crashes]),
    ...memberProblems(census),
    ...missingTopicProblems(census),
    ...topics.flatMap((topic) => topicProblems(topic, census)),
    ...scheduleProblems(topics),
    ...unownedProblems(census),
    ...rowSecurityProblems(census),
    ...hiddenProblems(census),
  ];
  all.sort((a, b) => LEVELS.indexOf(a.level) - LEVELS.indexOf(b.level));
  // A frozen node delays the leader's answers, and their alarm lasts a minute longer. The headline is for the cause.
  const isConsequence = ({ alarm }: ProblemWithCost): boolean =>
    alarm === "verdicts" && (hasJustLostNode(census) || findUnlinked(census).length > 0);
  const [costliest] = all
    .filter((each) => each.level !== "notice" && each !== crashes && !isConsequence(each))
    .filter(({ isAboutEndedTasks }) => !isAboutEndedTasks || census.gone.length === 0)
    .sort((a, b) => costOf(b) - costOf(a));
  // Repeated crashes cause most other problems, so they come first in the headline. The costliest other problem
  // follows, so that crashes cannot hide it.
  // A slow member and a quota are only warnings, but they can be the cause of that problem. So they are always named.
  const quota = all.find(({ alarm }) => alarm === "quota");
  const headlines = [...new Set([crashes, costliest, slowMember, quota])].flatMap((each) => each?.text ?? []);
  return {
    problems: all.map(({ tasks: _cost, isAboutEndedTasks: _rank, alarm: _name, ...shown }) => shown),
    headline: headlines.length === 0 ? undefined : headlines.join(". "),
  };
}

/** How many tasks a problem affects. An error without a count, such as a silent node, can affect all of them. */
function costOf({ level, tasks }: ProblemWithCost): number {
  return tasks ?? (level === "error" ? Number.MAX_SAFE_INTEGER : 0);
}

/** Only an active leader renews leases. So any valid lease proves that there is one, even if it does not respond. */
function hasLeader({ answered }: Census): boolean {
  return answered.some(({ core }) => core.leaseRemainingMs > 0);
}

/** In its first seconds, a frozen node only lets requests time out. */
function hasJustLostNode({ absent, gone }: Census): boolean {
  return gone.some(({ agoMs }) => agoMs < AFTERMATH_MS) || absent.some(({ failure }) => failure === "timeout");
}

/** Only a node knows that the topic has existed. A command that finds no node may have been given a wrong name. */
function cellTopicProblems({ missingTopic, members }: CellFacts): Problem[] {
  if (missingTopic === undefined) return [];
  const text = `No task starts: the cell's topic ${missingTopic} is gone${members.length === 0 ? ", or was never created" : ""}`;
  const advice = `Stop all nodes, and run vouch recover. See "The cell's topic is lost or cut" in docs/operate/data-loss.md.`;
  return [problem("error", text, advice)];
}

/** The nodes that do not hear their leader, although both run. The moment after an ordinary election does not count. */
function findUnlinked({ answered }: Census): NodeStatus[] {
  const leaders = answered.flatMap(({ core }) => (core.leaderStatus === null ? [] : core.incarnation));
  const suspicions = answered.flatMap(({ core }) => core.suspicions).filter(({ agoMs }) => agoMs < AFTERMATH_MS);
  return answered.filter(({ nodeId, core, uptimeMs }) => {
    const hasLasted = core.leaseRemainingMs <= 0 || suspicions.some((each) => each.nodeId === nodeId);
    return hasLasted && uptimeMs >= JOIN_MS && leaders.includes(core.leader) && core.waitCode === "leader-link";
  });
}

function linkProblems(census: Census): Problem[] {
  const unlinked = findUnlinked(census);
  if (unlinked.length === 0) return [];
  const { nodeId, core } = unlinked[0]!;
  const text = `The link from ${idsText(unlinked)} to the leader ${nodeIdOf(core.leader)} is down`;
  const advice = "Both ends run. Look at the network between their peer ports, and at their certificates.";
  // Until the leader can do without these nodes, no task starts anywhere.
  const { active, inSync } = census.answered.find((node) => node.core.incarnation === core.leader)!.core.leaderStatus!;
  const stopsAll = !active || unlinked.some((node) => inSync.includes(node.core.incarnation));
  return [problem(stopsAll ? "error" : "warning", text, advice, `${nodeId}: ${core.waitingFor}`)];
}

function leaderProblems(census: Census): Problem[] {
  const { answered } = census;
  if (answered.length === 0)
    return [problem("error", "No node answers", "Look whether the nodes run, and at their logs.")];
  if (hasLeader(census) || answered.some(({ raised }) => raised.some(({ alarm }) => alarm === "too-few-nodes")))
    return [];
  if (answered.every(waitsForCoordinator))
    return [problem("error", "No task starts: the coordinator cannot be reached", COORDINATOR_ADVICE)];
  const leading = answered.find(({ core }) => core.leaderStatus !== null);
  const { nodeId, core } = leading ?? answered[0]!;
  const detail = core.waitingFor === "" ? "" : `${nodeId}: ${core.waitingFor}`;
  const why = leading === undefined ? "the cell has no leader" : `the leader ${nodeId} cannot decide yet`;
  const advice = "An election takes seconds. If this lasts, look at the coordinator and at the nodes' logs.";
  return [problem("error", `No task starts: ${why}`, advice, detail)];
}

/** A leader that reads resigns for a node that has read (R4). So this lasts only while all nodes read. */
function journalReadProblems({ answered }: Census): Problem[] {
  const leader = answered.find(({ core }) => core.leaderStatus?.active === true);
  if (leader?.journalReadPercent === undefined) return [];
  // A read that fails does not end by itself, and its alarm says what to do.
  if (leader.raised.some(({ alarm }) => alarm === "journal")) return [];
  const text = `Tasks with an id wait: the leader ${leader.nodeId} has read ${leader.journalReadPercent} % of the journal`;
  return [problem("warning", text, "This ends by itself. In a deploy, wait for each node's /readyz.")];
}

/** Reports the stopped partitions that have no alarm yet. */
function stoppedProblems({ answered }: Census): Problem[] {
  const stopped = answered.flatMap((node) =>
    stoppedPartitions(node).filter(({ name }) => !node.raised.some(({ subject }) => subject === name)),
  );
  if (stopped.length === 0) return [];
  const text = `${listText(stopped.map(({ name }) => name))} stopped`;
  return [problem("error", text, "See the node's log, and docs/operate/troubleshooting.md.", stopped[0]!.why)];
}

function absenceProblems({ absent, gone, away }: Census): Problem[] {
  const silent = absent.filter(({ kind }) => kind === "silent");
  const problems: Problem[] = [];
  const advice = "Look at the process and its log. The other nodes take over its tasks.";
  if (silent.length > 0) {
    const text = `${idsText(silent)} ${silent.length === 1 ? "does" : "do"} not answer`;
    problems.push(problem("error", text, advice, `${silent[0]!.nodeId}: ${silent[0]!.error}`));
  }
  if (gone.length > 0) {
    const text = `${idsText(gone)} left without a clean stop, ${durationText(gone[0]!.agoMs)} ago`;
    problems.push(problem("warning", text, `It was killed, has crashed, or is cut off. ${advice}`));
  }
  if (away.length > 0) {
    const text = `${idsText(away)} left without a clean stop, ${durationText(away[0]!.agoMs)} ago`;
    problems.push(
      problem("notice", text, "Start it again, unless another node has replaced it. This shows for a day."),
    );
  }
  return problems;
}

function crashProblem({ lost, members, answered }: Census): Problem | undefined {
  // Each source can lack crashes: `lost` has only what this node has seen, and `crashes` only what is stored already.
  // So for each node, the source with the most crashes is used.
  const byNode = new Map<string, readonly Crash[]>();
  for (const source of [lost, ...answered.map(({ crashes }) => crashes)])
    for (const [nodeId, own] of Map.groupBy<string, Crash>(source, (each) => each.nodeId))
      if (own.length > (byNode.get(nodeId)?.length ?? 0)) byNode.set(nodeId, own);
  const all = [...byNode.values()].flat();
  const isRepeated = byNode.values().some((own) => own.length >= CRASHES_MIN);
  // Nodes can come back under new names, so many single crashes count as repeated too. But one crash of the whole cell
  // does not, even while its nodes return one by one.
  if (!isRepeated && all.length <= Math.max(members.length, USUAL_CELL_SIZE)) return undefined;
  const who = byNode.size === 1 ? `${all[0]!.nodeId} has died` : "The nodes have crashed";
  const durationMs = Math.max(1_000, ...all.map(({ agoMs }) => agoMs));
  const text = `${who} ${numberText(all.length)} times in the last ${durationText(durationMs)}`;
  const advice = `Look at the end of the log of ${listText([...byNode.keys()].sort())}, and at the memory limit. A task may kill its process.`;
  return problem("warning", text, advice);
}

/** `cutOff` is the id of the node that collected the facts, if it cannot reach the coordinator; otherwise "". */
function memberProblems(census: Census): Problem[] {
  const { cutOff } = census;
  const problems: Problem[] = [];
  if (cutOff !== "") {
    const advice = `${COORDINATOR_ADVICE} Meanwhile the list of nodes may be old.`;
    problems.push(problem("error", `${cutOff} cannot reach the coordinator`, advice));
  }
  const working = census.answered.filter(({ core }) => core.role !== "draining");
  const outside = working.filter(({ groupJoined, groupTrouble }) => !groupJoined && groupTrouble !== "");
  if (outside.length > 0) {
    const text = `${idsText(outside)} cannot join the consumer group`;
    problems.push(problem("error", text, "Look at the brokers and the ACLs.", outside[0]!.groupTrouble));
  }
  const unlinked = findUnlinked(census);
  const idle = hasLeader(census)
    ? working.filter((node) => node.core.leaseRemainingMs <= 0 && !unlinked.includes(node))
    : [];
  if (idle.length > 0) {
    const advice = "A node that joins needs a few seconds. If this lasts, look at its log.";
    const text = `No task starts on ${idsText(idle)}: not in touch with the leader`;
    problems.push(problem("warning", text, advice, idle[0]!.core.waitingFor));
  }
  return problems;
}

function missingTopicProblems({ answered }: Census): Problem[] {
  const missing = missingTopics(answered);
  if (missing.length === 0) return [];
  const names = listText(missing);
  const text = missing.length === 1 ? `The topic ${names} does not exist` : `The topics ${names} do not exist`;
  return [problem("warning", text, "Create what is missing, or correct the name in the task module.")];
}

function unownedProblems({ unowned }: Census): Problem[] {
  const count = [...unowned.values()].reduce((sum, partitions) => sum + partitions.length, 0);
  if (count === 0) return [];
  const text = `${counted(count, "partition")} of ${listText([...unowned.keys()])} ${count === 1 ? "has" : "have"} no owner`;
  const advice =
    "A rebalance takes seconds. If the leader cannot remove a lost node, Kafka first waits for --kafka-session-ms.";
  return [problem("warning", text, advice)];
}

function rowSecurityProblems({ answered }: Census): Problem[] {
  const relays = answered.filter(({ outbox }) => outbox?.rowSecurity === true);
  if (relays.length === 0) return [];
  const text = `Row-level security can hide rows of the outbox from ${idsText(relays)}`;
  const advice = "Make sure that the policies show every row to the relay's database user, or give it BYPASSRLS.";
  return [problem("warning", text, advice)];
}

function hiddenProblems({ absent }: Census): Problem[] {
  const hidden = absent.filter(({ kind }) => kind === "hidden");
  if (hidden.length === 0) return [];
  const text = `${idsText(hidden)} cannot be asked, so the numbers are incomplete`;
  const advice = "If this lasts, give all nodes the same admin token, and an --http-listen that the others can reach.";
  return [problem("warning", text, advice, `${hidden[0]!.nodeId}: ${hidden[0]!.error}`)];
}
