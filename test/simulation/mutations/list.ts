/**
 * Seeded bugs that the simulation must find. A row without `find` and `replace` takes both from the mutation with the
 * same id in `test/mutations/list.ts`.
 */
import { mutations as unitMutations } from "../../mutations/list.ts";
import { LEAVES_A_COPY } from "../aimed-faults.ts";
import type { SeedOptions } from "../seed-result.ts";
import { SHORT } from "../swarm.ts";

interface Row {
  readonly id: string;
  readonly bug: string;
  /** Occurs exactly once in `src` and `native-ish`. */
  readonly find?: string;
  readonly replace?: string;
  readonly overrides?: SeedOptions["overrides"];
}

export type SeededBug = Row & Required<Pick<Row, "find" | "replace">>;

/** One node without faults: nothing but the bug can explain a wait. */
const CALM = {
  faults: [],
  nodes: 1,
  minInSync: 1,
  partitions: 1,
  newPartitions: 0,
  startsWithNew: true,
  concurrency: 20,
  topicConcurrency: 100_000,
  checkConcurrency: 10,
  recordBytes: 0,
  outageMaxMs: 0,
  faultMs: 30_000,
} as const;

const rows: readonly Row[] = [
  { id: "j2-commit-first", bug: "a commit passes a finished task whose row is not in the journal yet" },
  { id: "j2-done-elsewhere", bug: "no row is written for a task that another node finished" },
  {
    id: "j2-word-of-another",
    bug: "a dead task counts as executed when its partition has moved",
    overrides: { faults: ["move", "commit-trouble"], headerIds: 1, attemptsMax: 1 },
  },
  { id: "j2-always-executed", bug: "each row says that its task was executed, however it ended" },
  {
    id: "j3-last-row",
    bug: "the last row of a task decides, not the strongest",
    overrides: { headerIds: 1, duplicateIds: 0.6 },
  },
  {
    id: "j4-unread",
    bug: "the watermark passes tasks before the leader's index has their rows",
    overrides: { faults: ["journal-trouble"], headerIds: 1 },
  },
  {
    id: "j4-too-early",
    bug: "a new leader answers for task ids before it has read to the end of the journal",
    overrides: {
      faults: ["the next leader is behind in the journal"],
      nodes: 3,
      minInSync: 2,
      headerIds: 1,
      duplicateIds: 0.6,
    },
  },
  {
    id: "j12-share",
    bug: "a topic with new task ids pushes out those of another topic",
    overrides: { newPartitions: 2, partitions: 4, headerIds: 1, remember: 50 },
  },
  {
    id: "j13-window-only",
    bug: "a due copy runs if the window has forgotten that its task was executed",
    overrides: {
      faults: [LEAVES_A_COPY],
      timing: { ...SHORT, retryBackoffMs: 10_000, retryBackoffMaxMs: 10_000 },
      effectSettleMs: 400,
      trouble: null,
      tasks: 400,
      remember: 2,
      retryInPlaceMs: 100,
      attemptsMax: 5,
      hasCheck: true,
      checkIsTruthful: true,
      delayed: 0,
      duplicateIds: 0,
      headerIds: 1,
    },
  },
  {
    id: "j5-set-aside-unclear",
    bug: "a task runs unchecked although another record of it was parked",
    overrides: { headerIds: 1, duplicateIds: 0.6, hasCheck: false, onUnknown: "park" },
  },
  {
    id: "j5-dead-counts",
    bug: "a dead letter that is sent back counts as a task that may have run",
    overrides: { headerIds: 1, attemptsMax: 1, hasCheck: false, onUnknown: "park" },
  },
  {
    id: "r23-later-unsettled",
    bug: "a task in the topic for later tasks is checked before its effect settled",
    overrides: { retryInPlaceMs: 100, headerIds: 1, duplicateIds: 0.6 },
  },
  {
    id: "r23-later-unclear",
    bug: "a new owner runs a task unchecked, although its last attempt may have had an effect",
    overrides: { retryInPlaceMs: 100, faults: ["move"] },
  },
  {
    id: "j5-hangs",
    bug: "another record of a task runs while its handler hangs",
    overrides: { headerIds: 1, duplicateIds: 0.6 },
  },
  {
    id: "j10-not-repaired",
    bug: "when the journal loses records, no node writes them again",
    find: "if (lost.length === 0) return;",
    replace: "return;",
    overrides: { faults: ["journal-loss"], headerIds: 1 },
  },
  { id: "r1-candidate", bug: "a candidate does not say which epochs it has heard of" },
  { id: "r3-lowest", bug: "a grant goes out before the in-sync set has it" },
  { id: "r3-watermark-waits", bug: "a watermark is told before the in-sync set has it" },
  {
    id: "r3-lost-acknowledgement",
    bug: "an acknowledgement that goes one further than the last is lost",
    find: "if (seq > this.applied) {",
    replace: "if (seq > this.applied + 1) {",
  },
  {
    id: "r3-acknowledged-ahead",
    bug: "a member acknowledges one delta more than it applied",
    find: "    this.#appliedSeq = seq;\n",
    replace: "    this.#appliedSeq = seq + 1;\n",
  },
  { id: "r3-missing-member", bug: "a member without a link holds up no release" },
  { id: "r3-union", bug: "no union of the old and the new set while a change is under way" },
  { id: "r3-one-at-a-time", bug: "a second change of the set is sent before the first one's outcome is known" },
  { id: "r4-push-first", bug: "the set is written before its members have the merged state" },
  {
    id: "r5-own-state",
    bug: "a winner outside the last set takes its own table and bits for the cell's",
    overrides: { faults: ["M4 the last set dies, another lives"], nodes: 3, minInSync: 2 },
  },
  { id: "r6-own-dirty", bug: "an adopted entry is given again without a check" },
  { id: "r6-claim-adopts", bug: "a claim is granted what only an adoption may have" },
  { id: "r6-own-settles", bug: "the asker's run that ended unknown is checked before its effect settled" },
  { id: "r6-id-bit", bug: "a task id that the filter knows is granted at once" },
  {
    id: "r6-waits",
    bug: "a duplicate does not wait for the record of its id that is held",
    find: 'if (isHeld && waitsFor(question, entry, partitionId, hasMoved)) return "wait";',
    replace: "",
  },
  { id: "r6-final", bug: "a final entry is given again" },
  { id: "r6-exclusive", bug: "a doubt is given to two askers" },
  { id: "r6-keeps-dirty", bug: "a release forgets that a run may exist" },
  {
    id: "r6-release-deletes",
    bug: "a release deletes the entry",
    find: "    if (entry === null || isFinalPhase(entry.phase)) return;\n    const dirty",
    replace:
      "    if (entry === null || isFinalPhase(entry.phase)) return;\n    table.meta[table.slot(offset)] = 0;\n    table.entries--;\n    if (table.entries >= 0) return;\n    const dirty",
  },
  {
    id: "r6-gone-is-clean",
    bug: "what a lost node held is granted, not adopted",
    find: "leader.grants.free(partitionId, table, offset, {\n      dirty: true,\n      unknownRun: table.phaseOf(offset) === Phase.executing,\n    });",
    replace: "leader.grants.free(partitionId, table, offset, { dirty: false, unknownRun: false });",
  },
  { id: "r7-lost-offset", bug: "a position that is not ours begins the partition again below the watermark" },
  {
    id: "r7-watermark-one-more",
    bug: "the watermark is raised one beyond the acknowledged commit",
    find: "leader.raiseWatermark(note.partitionId, note.position, note.journal);",
    replace: "leader.raiseWatermark(note.partitionId, note.position + 1, note.journal);",
  },
  {
    id: "r7-drops-one-more",
    bug: "the entry at the watermark leaves the table with those below it",
    find: "const end = Math.min(watermark, this.top);",
    replace: "const end = Math.min(watermark + 1, this.top);",
  },
  { id: "r8-joins", bug: "a redelivery of what runs here is asked for beside it" },
  { id: "r9-lease", bug: "the lease is not looked at before a start" },
  {
    id: "r9-watchdog",
    bug: "a node without a watchdog starts handlers",
    overrides: { faults: ["block", "stop"] },
  },
  {
    id: "r9-barrier",
    bug: "handlers start while the group rebalances",
    overrides: { faults: ["move", "rebalance-storm"] },
  },
  { id: "r9-number", bug: "a renewed lease keeps its number, whatever passed meanwhile" },
  { id: "r9-new-lease", bug: "old grants are startable under a new lease" },
  {
    id: "r10-held",
    bug: "a grant of a former epoch or lease stays granted",
    overrides: { faults: ["session-expiry", "cut-coordinator"], nodes: 3, minInSync: 2 },
  },
  {
    id: "r11-release-from-running",
    bug: '"running" is taken for a release',
    find: '      case "refused":\n        // The',
    replace: '      case "refused":\n      case "running":\n        // The',
  },
  {
    id: "r12-at-once",
    bug: "an unreachable holder counts as gone at once",
    find: "return heard + quarantineMs(leader.ctx.settings) + settleMs;",
    replace: "return heard;",
  },
  {
    id: "r11-release-from-unknown",
    bug: '"unknown" is taken for a release',
    find: 'if (!grants.hasSettled(partitionId, offset)) return;\n        grants.free(partitionId, table, offset, { dirty: true, unknownRun: status === "unknown", attempts });',
    replace: "grants.free(partitionId, table, offset, { dirty: false, unknownRun: false });",
  },
  {
    id: "r12-proof-settles",
    bug: "a proven death is believed before its effects settled",
    overrides: {
      faults: ["move", "kill", "rebalance-storm"],
      nodes: 3,
      minInSync: 2,
      partitions: 1,
      oneHost: true,
      effectSettleMs: 2_000,
    },
  },
  {
    id: "r12-member-node",
    bug: "a member node that is gone proves a death",
    overrides: { faults: ["cut-all", "move"], nodes: 4, minInSync: 2, partitions: 6, tasks: 160 },
  },
  {
    id: "r12-activation",
    bug: "the quarantine does not count from the activation",
    overrides: {
      faults: ["F12 holder cut off, its partition moved", "session-expiry", "kill"],
      nodes: 3,
      minInSync: 2,
      partitions: 3,
    },
  },
  {
    id: "r12-signal-by-timer",
    bug: "a signal reads as aborted only when a timer has fired",
    find: "if (!this.aborted) this.#host.judge(this);",
    replace: "",
  },
  { id: "r13-kept", bug: "an executed task is forgotten before the watermark has passed it" },
  {
    id: "r14-positioned",
    bug: "after a join a partition is read from one beyond what the group has committed",
    find: "      ownership,\n      position,\n      paused,\n",
    replace: "      ownership,\n      position: position + 1,\n      paused,\n",
  },
  {
    id: "r14-one-more",
    bug: "the committable position goes one beyond the last final task",
    find: "    this.committable = at;\n  }",
    replace: "    this.committable = Math.min(at + 1, this.fetchPosition);\n  }",
  },
  {
    id: "r14-forgets-one-more",
    bug: "one record at the acknowledged watermark is forgotten with those below it",
    find: "const end = Math.min(this.watermark, this.committed, this.committable);",
    replace: "const end = Math.min(this.watermark, this.committed, this.committable) + 1;",
  },
  { id: "r14-told-after", bug: "the watermark is told before the commit is acknowledged" },
  {
    id: "r14-unknown",
    bug: "a commit without an answer counts as made",
    overrides: { faults: ["commit-trouble", "kill"] },
  },
  {
    id: "c1-unnamed",
    bug: "a handler starts before any commit names its task",
    find: "return covers(this.#startable, offset);",
    replace: "return offset >= 0;",
  },
  {
    id: "c1-acknowledged-only",
    bug: "a start looks only at the last acknowledged commit",
    find: "if (this.#sent !== null) startable = intersect(startable, this.#sent);",
    replace: "",
  },
  {
    id: "c1-sent-only",
    bug: "a commit counts as acknowledged when it is sent",
    find: "    this.#sent = reserved;\n    this.#update();",
    replace: "    this.#sent = reserved;\n    this.#acknowledged = reserved;\n    this.#update();",
  },
  {
    id: "c1-retry",
    bug: "a retry is not named again",
    find: "  if (!window.mayRun.mayStart(offset)) return false;\n",
    replace: "  if (window.attemptsOf(offset) === 0 && !window.mayRun.mayStart(offset)) return false;\n",
  },
  {
    id: "c2-forgets-read",
    bug: "a new owner does not carry on the names that it read",
    find: "(offset) !== State.absent) window.recall(offset, { mayHaveRun: true });",
    replace: "(offset) !== State.absent) continue;",
  },
  {
    id: "c2-forgets-unfetched",
    bug: "a new owner forgets what it read of records that it has not fetched",
    find: "  keepRead(state, window, { position, finals, mayRun, attempts });\n",
    replace: "",
  },
  {
    id: "c2-forgets-unknown",
    bug: "a run that ended unknown is not named any more",
    find: "if (isUnstarted(outcome) || isFailure(outcome)) window.didNotRun(offset);",
    replace: "if (outcome !== Outcome.success) window.didNotRun(offset);",
  },
  {
    id: "c4-no-suspects",
    bug: "after the loss of all tables nothing is in doubt",
    find: "this.#isUnclean = true;\n    this.#hashed.delete(topicIndexOf(partitionId));",
    replace: "  return;\n",
  },
  {
    id: "c4-forgets-finals",
    bug: "commits do not say what is final above the position",
    find: "      setBit(finals, at - position);\n      continue;",
    replace: "      continue;",
  },
  {
    id: "c5-named-too",
    bug: "a silent node's task is free at once although a commit names it",
    find: "return this.#isCommitRead(partitionId, holder) && !covers(this.#leader.owners.of(partitionId).mayRun, offset);",
    replace: "return this.#isCommitRead(partitionId, holder);",
  },
  {
    id: "r15-named",
    bug: "task ids are answered for before the ids of the suspects are known",
    overrides: { faults: ["all die"], partitions: 4, headerIds: 1, duplicateIds: 0.7, onUnknown: "drop" },
  },
  {
    id: "r16-joins-again",
    bug: "an isolated node never joins the group again",
    overrides: { faults: ["cut-all", "split", "cut-peers"], nodes: 3, minInSync: 2 },
  },
  { id: "r16-pauses", bug: "fetching goes on without a lease" },
  { id: "r17-from-sending", bug: "a lease runs from when its acknowledgement arrives" },
  { id: "r17-no-acks", bug: "heartbeats are answered past the coordinator's deadline" },
  { id: "r17-remaining", bug: "a leader gives longer leases than it has itself" },
  {
    id: "r19-compared",
    bug: "a peer with other parameters is let in",
    find: "const differing = differingParameters(self.parameters, hello.parameters, names);",
    replace: "const differing = new Map<string, string>();",
  },
  {
    id: "r19-new-topic",
    bug: "a new topic gets the number of an old one",
    find: "topics.push(entry)",
    replace: "topics.unshift(entry)",
    overrides: { newPartitions: 2, partitions: 4, headerIds: 1 },
  },
  { id: "r20-answers", bug: '"not executed" drops the task' },
  {
    id: "r20-checked-first",
    bug: "an adoption starts unchecked",
    find: "      ask(state, window, doubt);\n",
    replace: "      if (startAdopted(state, window, doubt)) state.endDoubt(window, offset);\n",
  },
  {
    id: "r21-concurrency",
    bug: "more handlers run than may",
    find: "this.most = Math.min(settings.concurrency, concurrency);",
    replace: "this.most = concurrency + 1;",
    overrides: { topicConcurrency: 2, concurrency: 20 },
  },
  {
    id: "r21-shares",
    bug: "one topic can take all slots of a node",
    find: "return slots.keptFor(idle);",
    replace: "return 0;",
    overrides: { newPartitions: 2, partitions: 4, topicConcurrency: 100_000, concurrency: 4 },
  },
  {
    id: "r21-most",
    bug: "a node ignores the limit of a topic",
    find: "limit: topic.slowStart.limit,",
    replace: "limit: Infinity,",
    overrides: { topicConcurrency: 1, concurrency: 20 },
  },
  {
    id: "r21-claim-room",
    bug: "the room for claims is counted over all topics",
    find: "    return window.nextHeld() < this.#endOf(window, Math.ceil(ahead / 2));",
    replace:
      "    const granted = this.#state.windows.values().reduce((sum, each) => sum + each.granted, 0);\n    return granted <= ahead / 2 && window.nextHeld() < this.#endOf(window, Math.ceil(ahead / 2));",
    overrides: {
      ...CALM,
      trouble: { scope: "topic", kind: "slow", ms: 1_000, tasks: 60 },
      partitions: 4,
      newPartitions: 1,
      concurrency: 4,
      claimBatchMax: 2,
    },
  },
  {
    id: "r21-retries-first",
    bug: "retries start before untried tasks",
    find: "Math.min(left, shareOf(seat, lane, slots))",
    replace: "left",
    overrides: { ...CALM, trouble: { scope: "key", kind: "error", ms: 1_500, tasks: 150 }, attemptsMax: 5 },
  },
  {
    id: "c3-by-offset",
    bug: "a commit reserves the unstarted tasks with the lowest offsets, also those that cannot start",
    find: "let { at } = chosen;\n    for (; at < end && count < most; at++) {\n      const state = states[window.slot(at)];\n      if (state === State.absent) continue;\n      const isNext = lanes.isUntried(at) &&",
    replace:
      "let at = chosen.count === 0 ? window.committable : chosen.at;\n    for (; at < end && count < most; at++) {\n      const state = states[window.slot(at)];\n      if (state === State.absent) continue;\n      const isNext = state < State.executing &&",
    overrides: { ...CALM, trouble: null, delayed: 0.4, retryInPlaceMs: 30_000, concurrency: 4 },
  },
  {
    id: "c3-many",
    bug: "a commit reserves many tasks although handlers are slow",
    find: "if (isSlow || this.#ended === 0) return 0;",
    replace: "if (isSlow || this.#ended === 0) return 50;",
  },
  {
    id: "r22-claims-nothing",
    bug: "a draining node goes on starting",
    overrides: { faults: ["drain"], concurrency: 1 },
  },
  {
    id: "r23-outage-unseen",
    bug: "a node does not notice that all tasks fail",
    find: "if (this.#failures.length < FAILURES_MIN) return;",
    replace: "if (this.#failures.length > 0) return;",
    overrides: { ...CALM, trouble: { scope: "key", kind: "error", ms: 2, tasks: 150 } },
  },
  {
    id: "r23-outage-pace",
    bug: "a node starts attempts as fast as before although all fail",
    find: "this.#attemptTokens.take(count, now);",
    replace: "",
    overrides: { ...CALM, trouble: { scope: "key", kind: "error", ms: 2, tasks: 150 } },
  },
  {
    id: "r23-never-excused",
    bug: "a refused connection uses an attempt",
    find: "return isAlone && (trouble !== undefined || isOutage);",
    replace: "return isAlone && isOutage;",
    overrides: { ...CALM, trouble: { scope: "key", kind: "refused", ms: 2, tasks: 5 }, outageMaxMs: 25_000 },
  },
  {
    id: "r23-always-excused",
    bug: "failures are excused for longer than `outageMaxMs`",
    find: "if (endsTask || now - (excuses?.since ?? now) >= outageMaxMs) return false;",
    replace: "if (endsTask) return false;",
    overrides: { ...CALM, trouble: { scope: "key", kind: "throttled", ms: 2, tasks: 5 }, outageMaxMs: 3_000 },
  },
  {
    id: "r23-adoption-early",
    bug: "an adopted task is checked and started before its `run-at`",
    find: "    if (at > 0) {\n      this.lanes.delay(offset, at);",
    replace: "    if (at > 0 && this.stateOf(offset) !== State.adopted) {\n      this.lanes.delay(offset, at);",
    overrides: { faults: ["kill", "offsets-lost", "power-loss"], delayed: 0.4, retryInPlaceMs: 30_000, hasCheck: true },
  },
  { id: "r23-unknown", bug: "a run that ended unknown counts as a failure" },
  {
    id: "r23-acknowledged",
    bug: "a task is dead although its record could not be written",
    overrides: { faults: ["set-aside-trouble"], attemptsMax: 1 },
  },
  {
    id: "zk-epoch-number",
    bug: "the next epoch is one above the lower of what is recorded and what is known",
    find: "const epoch = Math.max(recorded, highestKnownEpoch) + 1;",
    replace: "const epoch = Math.min(recorded, highestKnownEpoch) + 1;",
  },
  {
    id: "zk-watch-forgotten",
    bug: "a watch's call is not followed by a read",
    find: "    this.#stale[what] = true;\n",
    replace: "",
  },
  {
    id: "zk-deadline",
    bug: "a session is relied upon for longer than the server keeps it",
    find: "(session.ticket.timeoutMs * 2) / 3;",
    replace: "session.ticket.timeoutMs * 4;",
  },
  {
    id: "filter-false-negative",
    bug: "the last bit of a key is never set: the filter knows nothing",
    find: "      words[index] = word | (1 << (h >>> 23));",
    replace: "      if (probe < k - 1) words[index] = word | (1 << (h >>> 23));",
  },
  {
    id: "shell-sense",
    bug: "the coordinator's deadline is looked at once and never again",
    find: "if (Math.abs(at - this.#deadline) <= DEADLINE_RESOLUTION_MS) return null;",
    replace:
      "if (Number.isFinite(this.#deadline) && this.#deadline > 0) return null;\n    if (at > 0) this.#deadline = Infinity;",
  },
  {
    id: "shell-unknown-is-failure",
    bug: "a handler that threw after its time counts as failed",
    find: "attempt.poll() ? ABORTED : ",
    replace: "",
  },
  {
    id: "shell-return-is-success",
    bug: "a handler that returned because it was aborted counts as one that did its task",
    find: "if (attempt.aborted) {",
    replace: "if (false) {",
  },
  {
    id: "shell-throw-is-failure",
    bug: "after an ordinary error the check is not asked",
    find: "return hasCheck || holdsForAny(found, isLost)",
    replace: "return holdsForAny(found, isLost)",
  },
  {
    id: "shell-death-unseen",
    bug: "a process counts as dead as soon as its member node is gone",
    find: "const alive = state !== null && state.startTime === watched.startTime && !state.zombie;",
    replace: "const alive = state !== null && watched.unlistedSince === Number.POSITIVE_INFINITY;",
  },
  {
    id: "shell-memory",
    bug: "a node whose memory is full does not fetch the tasks that others wait for",
    find: " || this.#fetching.mustFetch(partitionId);",
    replace: ";",
    overrides: { faults: ["all die"], recordBytes: 100_000, headerIds: 1, duplicateIds: 0.5, partitions: 6 },
  },
  {
    id: "limits-frame",
    bug: "what one turn changes goes into one delta, however large",
    find: "    if (this.#room.use(bytes)) return;\n    this.#cut();",
    replace: "    if (this.#room.use(bytes) || bytes > 0) return;\n    this.#cut();",
  },
  {
    id: "limits-pace",
    bug: "a state is sent without asking whether the receiver takes it",
    find: "return this.#bytes < this.#bytesMax;",
    replace: "return true;",
    overrides: {
      faults: ["one pauses again and again"],
      nodes: 3,
      minInSync: 2,
      partitions: 16,
      tasks: 800,
      spanMax: 102,
      limits: { frameBytesMax: 2_048, inflightBytesMax: 8_192, slotsMax: 256, unsentBytesMax: 65_536 },
    },
  },
  {
    id: "limits-half-a-state",
    bug: "a node counts as synchronised after the first chunk of a state",
    find: 'if (chunk.purpose === "merge" || !chunk.last) return "";',
    replace: 'if (chunk.purpose === "merge") return "";',
  },
  {
    id: "limits-gap",
    bug: "a window does not begin behind a gap that it cannot hold",
    find: "  if (window.isEmpty) window.skipTo(batch.offsets[0] ?? batch.nextPosition);\n",
    replace: "",
  },
];

function bugOf(row: Row): SeededBug {
  const { id, find, replace } = row;
  if (find !== undefined && replace !== undefined) return { ...row, find, replace };
  const unit = unitMutations.find((mutation) => mutation.id === id);
  if (unit === undefined) throw new Error(`test/mutations/list.ts has no ${id}`);
  return { ...row, find: unit.find, replace: unit.replace };
}

export const seededBugs: readonly SeededBug[] = rows.map(bugOf);
