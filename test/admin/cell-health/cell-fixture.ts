/** Fake nodes with a real `SampleRing`, so that a test can let an hour pass at once. */
import { toPartitionId } from "../../../src/core/protocol/identity.ts";
import type { MemberStatus } from "../../../src/admin/requests/cell-status.ts";
import type { CoreStatus } from "../../../src/admin/api/core-status.ts";
import type { NodeStatus } from "../../../src/admin/api/node-status.ts";
import type { CellFacts, NodeHistory } from "../../../src/admin/cell-health/cell-facts.ts";
import { buildOverview } from "../../../src/admin/cell-health/cell-overview.ts";
import type { NodeBlockers } from "../../../src/admin/api/partition-blockers.ts";
import type { Overview } from "../../../src/admin/api/overview.ts";
import { takeReading, SampleRing } from "../../../src/admin/cell-health/samples.ts";
import type { TopicStatus } from "../../../src/admin/api/topic-status.ts";
import { coreStatus, nodeStatus } from "../api/node-fixture.ts";

export const AT = "2026-01-01T12:00:00.000Z";
const NO_TIMES = { counts: [], sumMs: 0 };

export class FakeNode {
  readonly nodeId: string;
  readonly ring = new SampleRing(0);
  partitions: number[];
  backlog = 0;
  running = 1;
  oldestMs = 0;
  holdUps: NodeBlockers = { own: [], leader: [] };
  changes: Partial<NodeStatus> = {};
  core: Partial<CoreStatus> = {};
  topic: Partial<TopicStatus> = {};
  #uptimeMs = 0;
  #executed = 0;
  #failed = 0;

  constructor(nodeId: string, partitions: number[] = [0]) {
    this.nodeId = nodeId;
    this.partitions = partitions;
  }

  /** The rates are per second. */
  run(seconds: number, { executes = 0, fails = 0, arrives = executes }: Record<string, number> = {}): this {
    for (let second = 0; second < seconds; second++) {
      this.#uptimeMs += 1_000;
      this.#executed += executes;
      this.#failed += fails;
      this.backlog += arrives - executes;
      if (this.#uptimeMs % 5_000 === 0) this.ring.add(takeReading(this.status(), this.#uptimeMs / 4));
    }
    return this;
  }

  status(): NodeStatus {
    const { nodeId, backlog, running } = this;
    const topic: TopicStatus = {
      topic: "payments",
      started: 0,
      dropped: 0,
      dead: 0,
      parked: 0,
      redelivered: 0,
      slots: 100,
      currentSlots: 100,
      backlog,
      running,
      executed: this.#executed,
      failedAttempts: this.#failed,
      runnable: backlog,
      oldest: backlog === 0 ? null : { id: `oldest-of-${nodeId}`, ageMs: this.oldestMs },
      waitTimes: NO_TIMES,
      runTimes: NO_TIMES,
      ...this.topic,
    };
    const partitions = this.partitions.map((partition) => {
      return { ...coreStatus().partitions[0]!, pid: toPartitionId(0, partition), position: 0, logEnd: backlog };
    });
    const role = nodeId === "n1" ? {} : { role: "member" as const, leaderStatus: null };
    return nodeStatus(
      { nodeId, uptimeMs: this.#uptimeMs, topicStatus: [topic], openLetters: {}, raised: [], ...this.changes },
      { incarnation: `${nodeId}/boot`, partitions, ...role, ...this.core },
    );
  }

  /** `silentMs`: how long ago the node gave this response. */
  history(silentMs = 0): NodeHistory {
    const status = this.status();
    const { samples } = this.ring.since(0, takeReading(status, this.#uptimeMs / 4));
    return { uptimeMs: this.#uptimeMs + silentMs, samples, status, holdUps: this.holdUps };
  }

  answer(): MemberStatus {
    return { nodeId: this.nodeId, url: `http://${this.nodeId}`, status: this.status(), error: "" };
  }
}

export function silent(
  nodeId: string,
  error = "no answer within 2000 ms",
  failure: MemberStatus["failure"] = "timeout",
): MemberStatus {
  return { nodeId, url: `http://${nodeId}`, status: null, error, failure };
}

/** The members and histories of `more` are added to those of the nodes. */
export function overview(nodes: readonly FakeNode[], more: Partial<CellFacts> = {}): Overview {
  const members = [...nodes.map((node) => node.answer()), ...(more.members ?? [])];
  const histories = [...nodes.map((node) => node.history()), ...(more.histories ?? [])];
  const facts = { leader: null, lost: [], cutOff: "", ...more, members, histories };
  return buildOverview(facts, { cell: "default", nodeId: "n1", at: AT });
}
