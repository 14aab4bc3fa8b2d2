/** Facts for the plans of `vouch recover`, without servers. */
import type { TaskType } from "../../../src/tasks/definition/task-type.ts";
import type { Facts, KeptCellFacts, LostCellFacts, Progress, TopicFacts } from "../../../src/cli/recover/facts.ts";
import { describePlan } from "../../../src/cli/recover/plan-text.ts";
import { planRecovery } from "../../../src/cli/recover/plan.ts";
import type { CellTopic } from "../../../src/backends/coordinator/coordinator.ts";
import { INITIAL_PAUSES } from "../../../src/backends/coordinator/records.ts";
import { emptyCommit, formatMetadata, type FullCommitMetadata } from "../../../src/core/member/partition/metadata.ts";
import type { GroupOffset } from "../../../src/backends/task-log/task-log.ts";
import { tasksOf } from "../../support/embedded-cell.ts";

export const UUID = "a".repeat(32);
export const NOW_MS = Date.UTC(2027, 0, 1);

type Partition = Partial<GroupOffset>;

/** A partition in which this cell has committed. */
export function committed(position: number, logEnd = position, more: Partial<FullCommitMetadata> = {}): Partition {
  const commit = { ...emptyCommit(position, 0), dedupEpoch: 0, topicGeneration: 1, clusterUuid: UUID, epoch: 7 };
  return { committed: position, logEnd, metadata: formatMetadata({ ...commit, ...more }) };
}

export function topic(id: string, ...partitions: Partition[]): TopicFacts {
  const empty = { committed: null, metadata: "", logStart: 0, logEnd: 0 };
  return { id, partitions: partitions.map((each, partition) => ({ partition, ...empty, ...each })) };
}

type Topics = Readonly<Record<string, TopicFacts | undefined>>;

function shared(given: Topics) {
  const all = {
    "shop.journal": topic("j", { logEnd: 50 }),
    orders: topic("o", committed(20)),
    "orders.later": topic("l", { committed: 9, logEnd: 9 }, committed(4)),
    mails: topic("m", committed(5)),
    ...given,
  };
  const topics = new Map(Object.entries(all).filter(([, found]) => found !== undefined));
  const commits = [...topics].flatMap(([name, { partitions }]) =>
    partitions.flatMap(({ partition, committed: position, metadata }) =>
      position === null ? [] : { topic: name, partition, position, metadata },
    ),
  );
  const config = {
    cell: "default",
    coordinator: "kafka",
    zookeeperRoot: "/vouch",
    kafkaGroupId: "shop",
    journalTopic: "",
    dedupEpoch: 0,
    startAt: "wait",
  } as const;
  return { config, operator: "Zoë", nowMs: NOW_MS, commits, topics, pauses: INITIAL_PAUSES };
}

export function entryOf(name: string): CellTopic {
  const sizes = { generation: 1, laterGeneration: 1, partitions: 1, laterPartitions: 1, version: 3 };
  return {
    topic: name,
    laterTopic: `${name}.later`,
    ...sizes,
    startAt: "earliest",
    effectSettleMs: 0,
    onConflict: "park",
  };
}

export function keptCell(topics: Topics = {}, more: Partial<KeptCellFacts> = {}): KeptCellFacts {
  const ids = Object.entries({ "#journal": "j", orders: "o", mails: "m" });
  return {
    kind: "kept",
    ...shared(topics),
    uuid: UUID,
    topicList: { topics: [entryOf("orders"), entryOf("mails")], known: [] },
    records: new Map(
      ids.map(([name, topicId]) => [name, { generation: 1, dedupEpoch: 0, startAt: "earliest", topicId }]),
    ),
    oldestMs: new Map(),
    unresolved: new Map(),
    ...more,
  };
}

/** A partition whose journal has rows for all records below `position`, and none above. */
export function progress(position: number, logEnd: number, more: Partial<Progress> = {}): Progress {
  const inDoubt = logEnd - position;
  return { position, finals: new Uint8Array(), inDoubt, beforeJournal: 0, isSameTopic: true, ...more };
}

export function definitions(orders: Parameters<typeof tasksOf>[0] = {}): readonly TaskType[] {
  return tasksOf(orders, { topic: "mails" });
}

export function lostCell(topics: Topics = {}, more: Partial<LostCellFacts> = {}): LostCellFacts {
  const journal = {
    uuid: UUID,
    topicId: "j",
    dedupEpoch: 0,
    topics: new Set(["orders", "mails"]),
    generations: new Map(),
    recreated: new Set<string>(),
    calls: new Map(),
    ended: new Map(),
    end: { end: 50, atMs: 1 },
  };
  return {
    kind: "lost",
    ...shared(topics),
    progress: new Map(),
    tasks: definitions(),
    journal,
    neighbours: new Map(),
    spareUuid: "b".repeat(32),
    ...more,
  };
}

/** The plan's text, or its refusal. */
export function answerTo(facts: Facts): string {
  try {
    return describePlan(planRecovery(facts), facts).join("\n");
  } catch (error) {
    return String(error);
  }
}
