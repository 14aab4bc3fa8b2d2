/**
 * What a starting node does about the data of other versions. It refuses data of a newer Vouch before it writes
 * anything, and waits until no node is registered that is too old to share the cell.
 *
 * The first release (early 0.1.0, with commit metadata of version 1) made task ids in another way. Tasks that it may
 * have started must keep those ids. Only its last commits show which tasks these are, so that is stored in the
 * coordinator before this node's commits replace them.
 */
import type { Coordinator, OldIds, TopicList } from "../../backends/coordinator/coordinator.ts";
import { METADATA_VERSION, metadataVersion, parseMetadata } from "../../core/member/partition/metadata.ts";
import { NewerFormatError, VouchError } from "../../util/errors.ts";
import type { TaskType } from "../../tasks/definition/task-type.ts";
import { keptIdReader, type KeptIdReader } from "../../tasks/records/first-release-id.ts";
import { hashedTaskId } from "../../tasks/records/task-id.ts";
import type { PartitionCommit, TaskAdmin } from "../../backends/task-log/task-log.ts";
import { whyTooOld } from "../peers/wire/last-release.ts";
import { refuseOthersGroup } from "./group-owner.ts";
import type { OpenedTopic } from "../topics/opened-topic.ts";

export interface StoredDataOptions {
  readonly coordinator: Coordinator;
  readonly admin: Pick<TaskAdmin, "hasExclusiveGroups" | "groupCommits" | "groupOffsets">;
  readonly groupId: string;
  readonly tasks: readonly TaskType[];
}

/**
 * Returns, by topic, the records that the commits of the first release have reserved. Writes nothing.
 *
 * @throws NewerFormatError; ConfigurationError if the group is another cell's
 * @throws VouchError (retriable) while a server does not respond, or a node from before the last release is registered
 */
export async function inspectStoredData(options: StoredDataOptions): Promise<ReadonlyMap<string, OldIds>> {
  const { coordinator, admin, groupId, tasks } = options;
  // The results are not needed: each read throws if a newer release has written its record.
  await Promise.all([coordinator.readInSync(), coordinator.readWatermarks(), readTopicList(coordinator)]);
  // This comes first, because a running node of the first release would start tasks beyond the commits that are read here.
  const tooOld = whyTooOld((await coordinator.observe()).members);
  if (tooOld !== null) throw new VouchError("unavailable", tooOld);
  const commits = await admin.groupCommits(groupId);
  refuseNewerCommits(commits);
  if (admin.hasExclusiveGroups === true) refuseOthersGroup(commits, groupId, coordinator.clusterUuid());
  const old = new Set(commits.filter(({ metadata }) => metadataVersion(metadata) === 1).map(({ topic }) => topic));
  const found = new Map<string, OldIds>();
  for (const { topic } of tasks) {
    const ids = old.has(topic) ? await findOldIds(topic, options) : null;
    if (ids !== null) found.set(topic, ids);
  }
  return found;
}

/** @throws NewerFormatError */
export function refuseNewerCommits(commits: readonly Omit<PartitionCommit, "position">[]): void {
  for (const { topic, partition, metadata } of commits) {
    const version = metadataVersion(metadata);
    if (version > METADATA_VERSION)
      throw new NewerFormatError(`the commit of ${topic}/${partition}`, version, METADATA_VERSION);
  }
}

async function findOldIds(topic: string, { coordinator, admin, groupId }: StoredDataOptions): Promise<OldIds | null> {
  const below: number[] = [];
  let ids: OldIds | null = null;
  for (const { partition, committed, metadata, logEnd } of await admin.groupOffsets(groupId, topic)) {
    const commit = committed !== null && metadataVersion(metadata) === 1 ? parseMetadata(metadata, committed) : null;
    below[partition] = 0;
    if (commit?.clusterUuid !== coordinator.clusterUuid()) continue;
    // `mayRun` has the bounds of the offset ranges that the commit reserves: the tasks that may have started. It can
    // reserve offsets that have no record yet. Records that come later are new.
    below[partition] = Math.min(commit.mayRun.at(-1) ?? commit.position, logEnd);
    const { epoch, dedupEpoch, topicGeneration: generation } = commit;
    if (ids === null || epoch > ids.epoch) ids = { epoch, dedupEpoch, generation, below };
  }
  return ids;
}

/**
 * Records what `inspectStoredData` found, and returns the readers for this node's topics. The first record stays, so
 * that all nodes give a task the same id. It is replaced only if the old release has led the cell again since.
 *
 * Call this after a write to the topic list, so that the list is up to date.
 */
export async function keepOldIds(
  coordinator: Coordinator,
  found: ReadonlyMap<string, OldIds>,
  own: readonly OpenedTopic[],
  journalIds: "readable" | "hashed",
): Promise<ReadonlyMap<string, KeptIdReader>> {
  const list = await coordinator.changeTopicList((before) => {
    const recorded = new Map(before.oldIds);
    const newer = [...found].filter(([topic, { epoch }]) => epoch > (recorded.get(topic)?.epoch ?? 0));
    return newer.length === 0 ? before : { ...before, oldIds: [...new Map([...recorded, ...newer])] };
  });
  const recorded = new Map(list.oldIds);
  const readers = new Map<string, KeptIdReader>();
  for (const { task, record } of own) {
    const ids = recorded.get(task.topic);
    // In a later dedup epoch or generation, other records can have these offsets.
    if (ids?.dedupEpoch !== record.dedupEpoch || ids.generation !== record.generation) continue;
    const read = keptIdReader(task.topic, task.idRule, ids.below);
    readers.set(task.topic, journalIds === "hashed" ? withHashedRows(read) : read);
  }
  return readers;
}

/**
 * With `--journal-ids hashed`, the journal gets the id's digest (`stored`). The handler still gets the id (`shown`).
 */
function withHashedRows(read: KeptIdReader): KeptIdReader {
  return (record, partition) => {
    const id = read(record, partition);
    return id === null ? null : { shown: id.shown, stored: hashedTaskId(id.stored) };
  };
}

function readTopicList(coordinator: Coordinator): Promise<TopicList> {
  return coordinator.changeTopicList((list) => list);
}
