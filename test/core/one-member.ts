/** Runs one node as a member. The test sends the messages of the leader. */
import type { CoreEffect } from "../../src/core/protocol/effects.ts";
import {
  type AssignedEvent,
  type CheckResult,
  type Distrust,
  type DeliveredBatch,
  AttemptResult,
  type PositionInTopic,
} from "../../src/core/protocol/events.ts";
import type {
  ClaimBatch,
  OutcomeBatch,
  PartitionInfo,
  PartitionReport,
  PeerMessage,
  ReportMessage,
  StateChunkMessage,
  VerdictBatch,
} from "../../src/core/protocol/messages.ts";
import type { WantedTopic } from "../../src/core/protocol/moves.ts";
import { NO_ROWS } from "../../src/core/protocol/rows.ts";
import { givesTask, ClaimVerdict } from "../../src/core/protocol/messages.ts";
import { type FullCommitMetadata, formatMetadata, parseMetadata } from "../../src/core/member/partition/metadata.ts";
import type { PartitionState } from "../../src/core/member/partition/partition-state.ts";
import { hashesOf, listOf, OneCore, type Overrides, watermarkOf } from "./support.ts";

export const LEADER = "leader/1";

export class OneMember extends OneCore {
  connection = 1;
  epoch = 1;
  group = 0;
  /** What the leader's responses say about moves (R35). */
  wanted: readonly WantedTopic[] | undefined;
  /** Likewise about a crash loop (R23g). */
  heldTopics: readonly number[] | undefined;
  #acknowledged = 0;
  #grantNumber = 0;

  constructor(overrides?: Overrides) {
    super("node", overrides);
    this.step({ type: "session", state: "connected" });
    this.step({ type: "members", members: [LEADER, this.core.incarnation] });
    this.step({ type: "watchdog", healthyUntil: Infinity });
    this.connect();
  }

  get incarnation(): string {
    return this.core.incarnation;
  }

  connect(): void {
    this.step({ type: "leader", leader: { incarnation: LEADER, epoch: this.epoch } });
    this.step({ type: "connected", connection: this.connection, peer: LEADER, outgoing: true });
    this.say({ kind: "welcome", epoch: this.epoch, active: true, resumeSeq: 0, member: true });
    this.acknowledge();
  }

  say(message: PeerMessage, to = this.incarnation): void {
    this.step({ type: "message", connection: this.connection, to, message });
  }

  get reports(): ReportMessage[] {
    return this.sent("report");
  }

  get report(): ReportMessage {
    const found = this.reports.at(-1);
    if (found === undefined) throw new Error("no report yet");
    return found;
  }

  get claims(): ClaimBatch[] {
    return this.reports.flatMap((report) => report.claims);
  }

  get claimed(): number[] {
    return this.claims.flatMap(({ offsets }) => listOf(offsets));
  }

  get finished(): OutcomeBatch[] {
    return this.reports.flatMap((report) => report.finished);
  }

  get partitionReports(): PartitionReport[] {
    return this.reports.flatMap((report) => report.partitions);
  }

  acknowledge(leaseMs = 3_000): void {
    for (const report of this.reports.filter(({ number }) => number > this.#acknowledged)) {
      this.#acknowledged = Math.max(this.#acknowledged, report.number);
      const { epoch, wanted, heldTopics } = this;
      this.say({ kind: "ack", epoch, number: report.number, leaseMs, wanted, heldTopics });
    }
  }

  assign(partition: Assigned = {}, partitionIds: readonly number[] = [0]): void {
    const given = { committed: null, metadata: "", logStart: 0, logEnd: 1_000, ...partition };
    this.step({
      type: "assigned",
      generation: ++this.group,
      partitions: partitionIds.map((partitionId) => ({ partitionId, ...given })),
    });
  }

  own({ info = {}, anchor = true, partitionIds = [0], ...partition }: OwnOptions = {}): this {
    this.assign(partition, partitionIds);
    this.tick();
    this.acknowledge();
    this.inform(info, partitionIds);
    if (anchor) this.commitDone();
    return this;
  }

  /** A rebalance begins, and the node's last commits succeed. */
  barrier(): void {
    this.step({ type: "revoked" });
    while (this.core.member.commits.busy) this.commitDone();
  }

  lose(): void {
    this.step({ type: "revoked" });
    this.step({ type: "assigned", generation: ++this.group, partitions: [] });
  }

  followNext(): void {
    this.say({ kind: "admitted", epoch: ++this.epoch });
  }

  inform(info: Partial<PartitionInfo> = {}, partitionIds: readonly number[] = [0]): void {
    const { ownership } = this.core.member.state.group;
    const partitions = partitionIds.map((partitionId) => ({
      partitionId,
      ownership,
      from: 0,
      watermark: 0,
      stop: "",
      ...info,
    }));
    this.say({ kind: "partitions", epoch: this.epoch, partitions });
  }

  get lastCommit(): FullCommitMetadata {
    const { position, metadata } = this.last("commit").commits.find(({ partitionId }) => partitionId === 0)!;
    return parseMetadata(metadata, position)!;
  }

  commitDone(outcome: "committed" | "refused" | "unknown" | "fatal" = "committed"): void {
    const { number } = this.last("commit");
    this.step({ type: "commit-result", number, outcome, reason: outcome });
  }

  deliver(
    begin: number,
    count: number,
    ids: readonly (string | null)[] = [],
    { claim = true, logEpoch = 0 } = {},
  ): this {
    const offsets = Array.from({ length: count }, (_, i) => begin + i);
    this.fetched(begin, offsets, begin + count, { ids, logEpoch });
    if (claim) this.claim();
    return this;
  }

  fetched(
    fetchedFrom: number,
    offsets: readonly number[],
    nextPosition: number,
    {
      partitionId = 0,
      ids = [] as readonly (string | null)[],
      keys = null as readonly number[] | null,
      findCover = undefined as DeliveredBatch["findCover"],
      logEpoch = 0,
      ownership = this.core.member.state.group.ownership,
      decisions = new Map<number, PositionInTopic>() as ReadonlyMap<number, PositionInTopic>,
      dueRecords = new Map() as NonNullable<DeliveredBatch["dueRecords"]>,
      passedBy = [] as readonly number[],
      filtered = new Map<number, boolean>(),
      waits = new Map<number, { readonly attempts: number; readonly ms: number }>() as NonNullable<
        DeliveredBatch["waits"]
      >,
    } = {},
  ): void {
    this.step({
      type: "delivered",
      batch: {
        partitionId,
        ownership,
        fetchedFrom,
        nextPosition,
        findCover,
        offsets: Float64Array.from(offsets),
        hashes: hashesOf(offsets, ids),
        ids: ids.length === 0 ? null : offsets.map((_, i) => ids[i] ?? null),
        payloads: null,
        keys: keys === null ? null : Uint32Array.from(keys),
        decisions,
        dueRecords,
        passedBy: new Map(passedBy.map((offset) => [offset, true])),
        filtered,
        waits,
        logEpoch,
        logEnd: Math.max(1_000, nextPosition),
      },
    });
  }

  claim(): void {
    for (let i = 0; i < 3; i++) {
      this.tick(2);
      if (this.core.member.commits.busy) this.commitDone();
      this.acknowledge();
    }
  }

  /** Acknowledges commits until all granted tasks may start (rule C1). */
  commitAll(): void {
    for (let i = 0; i < 4; i++) {
      this.tick(2);
      if (this.core.member.commits.busy) this.commitDone();
    }
  }

  answerClaim(verdict: ClaimVerdict = ClaimVerdict.granted, attempts = 0): number {
    const claim = this.claims.at(-1)!;
    return this.#answer(claim.number, claim.ownership, claim.offsets.count, verdict, attempts);
  }

  answerDoubts(verdict: ClaimVerdict, attempts = 0): number {
    const page = this.reports.flatMap((report) => report.doubts).at(-1)!;
    return this.#answer(page.number, page.ownership, page.offsets.count, verdict, attempts);
  }

  answerAll(): void {
    const asked = [...this.core.member.state.pendingClaims.outstanding]; // a copy, because an answer can change the map
    for (const [number, { ownership, offsets, doubts }] of asked)
      this.#answer(number, ownership, offsets.count, doubts ? ClaimVerdict.adopted : ClaimVerdict.granted, 0);
  }

  answerCheck(answer: CheckResult, distrust?: Distrust): readonly CoreEffect[] {
    const { offset, grantNumber } = this.last("check");
    return this.step({
      type: "check-result",
      partitionId: 0,
      offset,
      epoch: this.epoch,
      grantNumber,
      answer,
      distrust,
    });
  }

  #answer(number: number, ownership: number, count: number, verdict: ClaimVerdict, attempts: number): number {
    const given = givesTask(verdict) ? count : 0;
    const first = this.#grantNumber + 1;
    this.#grantNumber += given;
    this.decide({
      number,
      partitionId: this.core.member.state.pendingClaims.outstanding.get(number)?.partitionId ?? 0,
      ownership,
      results: new Uint8Array(count).fill(verdict),
      grantNumbers: Float64Array.from({ length: given }, (_, i) => first + i),
      attempts: attempts === 0 ? new Uint8Array(0) : new Uint8Array(count).fill(attempts),
    });
    return first;
  }

  decide(batch: Pick<VerdictBatch, "number" | "ownership" | "results" | "grantNumbers"> & Partial<VerdictBatch>): void {
    const none = { partitionId: 0, attempts: new Uint8Array(0), firsts: new Float64Array(0) };
    this.say({ kind: "verdicts", epoch: this.epoch, batches: [{ ...none, ...batch }] });
  }

  end(offset: number, outcome: keyof typeof AttemptResult, partitionId = 0): void {
    this.step({
      type: "results",
      partitionId,
      offsets: Float64Array.of(offset),
      outcomes: Uint8Array.of(AttemptResult[outcome]),
      runMs: Uint32Array.of(0),
      handlerMs: 0,
    });
  }

  /** Returns one offset per started attempt, in order. */
  get started(): number[] {
    return this.all("execute").flatMap((effect) => [...effect.offsets]);
  }

  ask(offset: number, grantNumber: number, revoke: boolean): string {
    this.say({
      kind: "question",
      epoch: this.epoch,
      number: 1,
      items: [{ partitionId: 0, offset, grantNumber, revoke }],
    });
    return this.sent("answer").at(-1)!.items[0]!.status;
  }

  raise(watermark: number): void {
    this.say({ kind: "watermarks", epoch: this.epoch, rows: [watermarkOf(watermark)] });
  }

  get partition(): PartitionState {
    return this.core.member.state.partitions.get(0)!;
  }

  stateOf(offset: number): number {
    return this.partition.stateOf(offset);
  }
}

type Assigned = Omit<Partial<AssignedEvent>, "partitionId">;

interface OwnOptions extends Assigned {
  readonly info?: Partial<PartitionInfo>;
  readonly anchor?: boolean;
  readonly partitionIds?: readonly number[];
}

export function granted(count: number, overrides?: Overrides, partition?: OwnOptions): OneMember {
  const member = new OneMember(overrides).own(partition).deliver(0, count);
  member.answerAll();
  return member;
}

export function syncChunk(epoch: number, replace: boolean): StateChunkMessage {
  return {
    kind: "state-chunk",
    epoch,
    purpose: "sync",
    first: true,
    last: true,
    replace,
    seq: 0,
    watermarks: [watermarkOf(0, { logEpoch: -1 })],
    rows: [],
  };
}

export function metadataOf(more: { position: number } & Partial<FullCommitMetadata>): string {
  return formatMetadata({
    dedupEpoch: 1,
    topicGeneration: 1,
    clusterUuid: "cell",
    epoch: 1,
    from: 0,
    readTo: more.position,
    logEpoch: 0,
    journal: NO_ROWS,
    mayRun: [],
    attempts: [],
    finals: new Uint8Array(0),
    ...more,
  });
}
