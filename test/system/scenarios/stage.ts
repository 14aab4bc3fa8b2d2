/**
 * Helpers of the scenarios. A stage is a cell whose nodes are named after their roles: "leader" leads, "owner" owns
 * partition 0, and "other" gets this partition next. Spare nodes are only members of the in-sync set.
 */
import { expect } from "bun:test";
import { nodeIdOf } from "../../../src/core/protocol/identity.ts";
import { GrantPhase, ClaimVerdict, type PeerMessage } from "../../../src/core/protocol/messages.ts";
import { parseMetadata } from "../../../src/core/member/partition/metadata.ts";
import { LocalTaskState } from "../../../src/core/member/partition/task-life.ts";
import { covers } from "../../../src/core/collections/ranges.ts";
import { Cell, hashOf, type CellOptions, type Run } from "../../support/cell.ts";

export const LEASE_MS = 3_000;
export const SESSION_MS = 6_000;
/** Longer than the coordinator's session, so that a new leader is elected before a dead node's partitions move. */
export const GROUP_SESSION_MS = 10_000;
export const EFFECT_SETTLE_MS = 2_000;
/** A node that is silent for this time counts as gone (R12). */
export const QUARANTINE_MS = 16_000;

export interface StageOptions extends CellOptions {
  readonly spares?: readonly string[];
}

export function syncedCell(options: CellOptions = {}): Cell {
  const cell = new Cell(options);
  allInSync(cell);
  return cell;
}

export function allInSync(cell: Cell): void {
  cell.until("all nodes are in sync", () => cell.inSync.incarnations.length === cell.nodes.size);
}

/** Returns when all nodes are in the in-sync set and the owners may claim tasks. */
export function stage(options: StageOptions = {}): Cell {
  const nodes = options.nodes ?? ["other", "owner", "leader", ...(options.spares ?? [])];
  const cell = new Cell({ ...options, nodes });
  cell.groupSessionMs = GROUP_SESSION_MS;
  cell.mayLead = (name) => name === "leader";
  allInSync(cell);
  cell.mayLead = () => true;
  expect(cell.activeLeader()!.name).toBe("leader");
  const others = nodes.filter((name) => name !== "owner");
  cell.until("all in the group", () => nodes.every((name) => cell.node(name).inGroup));
  cell.advance(100);
  cell.assignment = cell.assignment.map((_, partition) => (partition === 0 ? "owner" : others[partition - 1]!));
  cell.rebalance(true);
  cell.until("every partition anchored", () => cell.assignment.every((name, p) => anchored(cell, name!, p)));
  cell.advance(200);
  return cell;
}

/** The owner runs offset 0 until the test ends that run. */
export function ownerExecutes(options: StageOptions = {}): Cell {
  const cell = stage(options);
  hangs(cell);
  cell.produce(0);
  untilState(cell, "owner", "executing");
  hangsNoMore(cell);
  return cell;
}

/** Partition 0 has moved to "other", which doubts offset 0 because the former owner still runs it. */
export function otherWaitsForOwner(options: StageOptions = {}): Cell {
  const cell = ownerExecutes(options);
  cell.move(0, "other");
  untilState(cell, "other", "doubtful");
  return cell;
}

/** The owner has died while it ran offset 0, with or without the effect. Partition 0 has moved to "other". */
export function ownerDiesExecuting(options: StageOptions = {}, effect = false): Cell {
  const cell = ownerExecutes(options);
  crashProven(cell, "owner", { effect });
  cell.move(0, "other");
  return cell;
}

/** The owner runs offset 0 in its only slot, and has a grant for offset 1. */
export function ownerExecutesAndHolds(): Cell {
  const cell = stage({ settings: { concurrency: 1 } });
  hangs(cell);
  cell.produceMany(0, 2);
  untilState(cell, "owner", "executing", 0);
  untilState(cell, "owner", "granted", 1);
  hangsNoMore(cell);
  return cell;
}

/** The owner has a record but cannot claim its task, because the owner's first commit is lost (R15). */
export function ownerHoldsUnasked(): Cell {
  const cell = stage();
  cell.commitOutcome = (node) => (node === "owner" ? "lost" : "committed");
  cell.rebalance(true);
  cell.produce(0);
  untilState(cell, "owner", "held");
  return cell;
}

/** Offset 0 is granted but cannot start: the owner's only handler is busy with a task of partition 1. */
export function grantedNotStarted(options: StageOptions = {}): Cell {
  const cell = stage({ ...options, settings: { concurrency: 1, ...options.settings }, partitions: 2 });
  cell.move(1, "owner");
  cell.advance(500);
  hangs(cell);
  cell.produce(1);
  untilState(cell, "owner", "executing", 0, 1);
  cell.produce(0);
  untilState(cell, "owner", "granted");
  hangsNoMore(cell);
  return cell;
}

/** Changes the stored commit, as another program could, and causes a rebalance. */
export function rewritesCommit(cell: Cell, position: number | null, metadata = "", partition = 0): void {
  const before = cell.commitOutcome;
  cell.commitOutcome = () => "lost"; // otherwise the owner's last commit would undo the change
  cell.committed[partition] = position;
  cell.metadata[partition] = metadata;
  cell.rebalance(true);
  cell.until("all have joined again", () =>
    [...cell.nodes.values()].every((node) => !node.inGroup || node.joinedGeneration === cell.groupGeneration),
  );
  cell.commitOutcome = before;
}

/** Whether the stored commit reserves this offset. */
export function isReserved(cell: Cell, offset = 0, partition = 0): boolean {
  const commit = parseMetadata(cell.metadata[partition]!, cell.committed[partition] ?? 0);
  return commit !== null && covers(commit.mayRun, offset);
}

function anchored(cell: Cell, name: string, partition: number): boolean {
  const partitionState = cell.node(name).core.member.state.partitions.get(partition);
  return (
    partitionState !== undefined &&
    partitionState.assignment.anchored &&
    partitionState.generation === cell.groupGeneration
  );
}

/** Returns the state of a task at a node, even if the partition has moved to another node since. */
export function stateAt(cell: Cell, node: string, offset = 0, partition = 0): keyof typeof LocalTaskState {
  const { state } = cell.node(node).core.member;
  const code =
    state.partitions.get(partition)?.stateOf(offset) ||
    state.revoked.get(partition, offset)?.state ||
    LocalTaskState.absent;
  return (Object.keys(LocalTaskState) as (keyof typeof LocalTaskState)[]).find(
    (name) => LocalTaskState[name] === code,
  )!;
}

export function untilState(
  cell: Cell,
  node: string,
  state: keyof typeof LocalTaskState,
  offset = 0,
  partition = 0,
): void {
  cell.until(`${offset} is ${state} at ${node}`, () => stateAt(cell, node, offset, partition) === state);
}

/** Describes a table entry in a node's replica, for example "none", "granted to owner" or "free dirty". */
export function entryAt(cell: Cell, node: string, offset = 0, partition = 0): string {
  const entry = cell.node(node).core.replica.table.partition(partition).read(offset);
  if (entry === null) return "none";
  const dirty = entry.dirty ? " dirty" : "";
  if (entry.phase >= GrantPhase.executed) return Object.keys(GrantPhase)[entry.phase]! + dirty;
  if (entry.holder === "") return `free${dirty}`;
  const holder = nodeIdOf(entry.holder);
  return (entry.phase === GrantPhase.executing ? `executing at ${holder}` : `granted to ${holder}`) + dirty;
}

export function watermarkAt(cell: Cell, node: string, partition = 0): number {
  return cell.node(node).core.replica.table.partition(partition).watermark;
}

type Test = (message: PeerMessage) => boolean;

const MESSAGES = {
  claims: (message) => message.kind === "report" && message.claims.length > 0,
  doubts: (message) => message.kind === "report" && message.doubts.length > 0,
  outcomes: (message) => message.kind === "report" && message.finished.length > 0,
  commits: (message) => message.kind === "report" && message.commits.some(({ position }) => position > 0),
  reports: (message) => message.kind === "report",
  verdicts: (message) => message.kind === "verdicts",
  adoptions: (message) =>
    message.kind === "verdicts" && message.batches.some(({ results }) => results.includes(ClaimVerdict.adopted)),
  deltas: (message) => message.kind === "delta",
  answers: (message) => message.kind === "answer",
  state: (message) => message.kind === "state-chunk",
  watermarks: (message) => message.kind === "watermarks",
} satisfies Record<string, Test>;

export type What = keyof typeof MESSAGES | Test;

interface Between {
  readonly from?: string;
  readonly to?: string;
}

function fits(what: What, between: Between): (from: string, to: string, message: PeerMessage) => boolean {
  const test = typeof what === "string" ? MESSAGES[what] : what;
  return (from, to, message) =>
    (between.from === undefined || between.from === from) &&
    (between.to === undefined || between.to === to) &&
    test(message);
}

/** Drops the selected messages until `losesNothing` is called. */
export function loses(cell: Cell, what: What, between: Between = {}): { count: number } {
  const before = cell.dropMessage;
  const matches = fits(what, between);
  const lost = { count: 0 };
  cell.dropMessage = (from, to, message) => {
    if (!matches(from, to, message)) return before(from, to, message);
    lost.count++;
    return true;
  };
  return lost;
}

/** Counts the selected messages, which still arrive. */
export function counts(cell: Cell, what: What, between: Between = {}): { count: number } {
  const before = cell.dropMessage;
  const matches = fits(what, between);
  const seen = { count: 0 };
  cell.dropMessage = (from, to, message) => {
    if (matches(from, to, message)) seen.count++;
    return before(from, to, message);
  };
  return seen;
}

export function losesNothing(cell: Cell): void {
  cell.dropMessage = () => false;
}

/** Delays the selected messages. They arrive even if their link is closed in the meantime. */
export function slows(cell: Cell, ms: number, what: What, between: Between): { count: number } {
  const before = cell.latencyMs;
  const matches = fits(what, between);
  const sent = { count: 0 };
  cell.closeMs = Math.max(cell.closeMs, 2 * ms);
  cell.latencyMs = (from, to, message) => {
    if (!matches(from, to, message)) return before(from, to, message);
    sent.count++;
    return ms;
  };
  return sent;
}

export function slowsNothing(cell: Cell): void {
  cell.latencyMs = () => 1;
  cell.closeMs = 1;
}

export function refusals(cell: Cell, node: string): number {
  return cell.node(node).core.ctx.counters.refusedMessages;
}

/**
 * Cuts the leader off from the coordinator, and removes the deadline at which the leader would resign. Then only the
 * epoch and the in-sync set can stop the leader (R1, R3).
 */
export function zombie(cell: Cell, ...others: readonly string[]): void {
  for (const name of ["leader", ...others]) cell.cutCoordinator(name);
  ignoresDeadline(cell);
}

export function ignoresDeadline(cell: Cell): void {
  cell.tell("leader", { type: "coordinator-deadline", at: Infinity });
}

export function anotherLeads(cell: Cell): string {
  const led = () => [...cell.nodes.values()].find((node) => node.name !== "leader" && isActive(cell, node.name));
  cell.until("another leads", () => led() !== undefined);
  return led()!.name;
}

export function isActive(cell: Cell, name: string): boolean {
  const { alive, paused, core } = cell.node(name);
  return alive && !paused && core.leader?.state.active === true;
}

export function isInSync(cell: Cell, name: string): boolean {
  return cell.inSync.incarnations.includes(cell.node(name).incarnation);
}

export function untilInSync(cell: Cell, name: string): void {
  cell.until(`${name} is in sync`, () => isInSync(cell, name));
}

/** From now on, the handlers of these offsets run until the test ends them. Without offsets, all handlers do. */
export function hangs(cell: Cell, ...offsets: number[]): void {
  cell.handler = (run) =>
    offsets.length === 0 || offsets.includes(run.offset) ? { ms: 0, outcome: "hang" } : { ms: 5, outcome: "success" };
}

export function hangsNoMore(cell: Cell): void {
  cell.handler = () => ({ ms: 5, outcome: "success" });
}

/**
 * Sets the outcome of the owner's commits after the first task has started. Earlier commits must succeed, because a
 * task starts only when a commit reserves it (rule C1).
 */
export function ownerCommits(cell: Cell, outcome: ReturnType<Cell["commitOutcome"]>): void {
  cell.commitOutcome = (node) => (node === "owner" && cell.runs.length > 0 ? outcome : "committed");
}

/** Adds a task that has never run to the filters of these nodes. */
export function falsePositive(cell: Cell, offset: number, names: Iterable<string> = cell.nodes.keys()): void {
  const id = cell.log[0]![offset]!.id;
  const [hi, lo] = hashOf((id === null ? "k:" : "t:") + cell.taskIdOf(0, offset));
  for (const name of names) cell.node(name).core.replica.ids.testAndAddGrant(hi, lo);
}

/**
 * Produces tasks with these ids in partition 0. They are parked, because neither the handler nor the check knows
 * whether they ran.
 */
export function parks(cell: Cell, ...ids: readonly string[]): void {
  const { check, handler } = cell;
  cell.check = () => "unknown";
  cell.handler = () => ({ ms: 5, outcome: "unknown" });
  const before = cell.sideTopicWrites.length;
  for (const id of ids) cell.produce(0, id);
  cell.drain();
  expect(cell.sideTopicWrites.slice(before).filter(({ kind }) => kind === "parked")).toHaveLength(ids.length);
  Object.assign(cell, { check, handler });
  cell.checks.length = 0;
}

/** Crashes a node whose death is proven. So the cell waits only `effectSettleMs` instead of a quarantine (R12). */
export function crashProven(cell: Cell, name: string, options: { effect?: boolean } = {}): void {
  cell.crash(name, options);
  cell.proveDeath(name);
}

export function onlyRun(cell: Cell, offset = 0, partition = 0): Run {
  const runs = cell.runsOf(partition, offset);
  expect(runs).toHaveLength(1);
  return runs[0]!;
}

/** Lets the cell finish its work. Then expects that every task ran once, and the given numbers of checks and runs. */
export function ended(cell: Cell, expected: { readonly runs?: number; readonly checks: number }): void {
  cell.drain();
  cell.verifyOnce();
  tokensRise(cell);
  expect(cell.checks).toHaveLength(expected.checks);
  if (expected.runs !== undefined) expect(cell.runs).toHaveLength(expected.runs);
}

/** G1: the token of a task rises with each new grant. */
export function tokensRise(cell: Cell): void {
  const last = new Map<string, Run>();
  for (const run of cell.runs) {
    const key = `${run.partition}:${run.offset}`;
    const before = last.get(key);
    last.set(key, run);
    if (before === undefined) continue;
    const rise = run.token[0] - before.token[0] || run.token[1] - before.token[1];
    if (rise === 0 && run.node === before.node && run.attempt > before.attempt) continue;
    expect({ key, rise: rise > 0 }).toEqual({ key, rise: true });
  }
}
