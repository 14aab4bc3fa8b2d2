/** The cases in which `vouch recover` does not rebuild a lost cell, because its plan could lose or repeat a task. */
import { isUserDefined } from "../../tasks/definition/task-type.ts";
import { cellLocationOf, journalTopicOf } from "../../config/node-config.ts";
import { parseMetadata } from "../../core/member/partition/metadata.ts";
import { EPOCH_MAX } from "../../core/protocol/identity.ts";
import { listCellCommits } from "../../node/start-guards/group-owner.ts";
import { timeText } from "../../admin/text/words.ts";
import { ConfigurationError } from "../../util/errors.ts";
import { listDuePartitions, parseCommit } from "./commits.ts";
import type { LostCellFacts } from "./facts.ts";
import { otherJournalRefusal, refusal, Runbook } from "./refusal.ts";
import { shellWord } from "../../util/shell.ts";

const EPOCH_ZERO_MS = Date.UTC(2026, 0, 1);
/** Leaves room for a million elections. */
const RECOVERED_EPOCH_MAX = EPOCH_MAX - 1_000_000;
const CLOCK_SKEW_MAX_MS = 60_000;

/**
 * An epoch above all that the cell can have had: the seconds since 2026. A cell has far fewer elections than seconds,
 * so this also holds after an earlier recovery. It fits into an epoch's 31 bits until 2094.
 */
export function epochAt(nowMs: number): number {
  return Math.floor((nowMs - EPOCH_ZERO_MS) / 1_000);
}

/** @throws VouchError "refused"; ConfigurationError if the options cannot be those of the cell */
export function refuseUnclearLoss(facts: LostCellFacts): void {
  refuseWrongOptions(facts);
  refuseOtherJournal(facts);
  refuseForgottenTopics(facts);
  refuseForeignCommits(facts);
  refuseStaleCommits(facts);
  refuseWrongClock(facts);
}

function journalEndOf({ config, topics }: LostCellFacts): number | undefined {
  return topics.get(journalTopicOf(config))?.partitions[0]?.logEnd;
}

function refuseWrongOptions(facts: LostCellFacts): void {
  const { config, commits, journal, neighbours } = facts;
  const group = config.kafkaGroupId;
  const uuids = [...new Set(listCellCommits(commits).map(({ uuid }) => uuid))];
  if (uuids.length === 0 && (journalEndOf(facts) ?? 0) === 0)
    throw new ConfigurationError([
      `no cell has run in group ${group}: it has no commit of Vouch, and no journal. Expected the --kafka-brokers, ` +
        `--kafka-group-id and --journal-topic of the cell's nodes. A new cell needs no recovery`,
    ]);
  if (uuids.length > 1)
    throw refusal(`group ${group} has the commits of several cells (${uuids.join(", ")}). See ${Runbook.byHand}`);
  // Two folders with one UUID could elect two leaders.
  const [folder] = [...neighbours].find(([, uuid]) => uuid === (uuids[0] ?? journal.uuid)) ?? [];
  if (folder !== undefined)
    throw new ConfigurationError([
      `the cell of group ${group} is not lost: ZooKeeper has it in ${folder}. Expected its --cell, got "${config.cell}"`,
    ]);
  const location = cellLocationOf(config);
  if (journal.location !== undefined && journal.location !== location)
    throw new ConfigurationError([
      `the cell of group ${group} has run last in ${journal.location}, not in ${location}: expected the --coordinator, ` +
        `--zookeeper-root and --cell of its nodes. If it was moved since, see ${Runbook.byHand}`,
    ]);
  const committed = commits.map(({ metadata, position }) => parseMetadata(metadata, position)?.dedupEpoch ?? -1);
  const dedupEpoch = Math.max(journal.dedupEpoch ?? -1, ...committed);
  if (dedupEpoch >= 0 && dedupEpoch !== config.dedupEpoch)
    throw new ConfigurationError([
      `dedup-epoch: expected ${dedupEpoch}, with which the cell has run last, got ${config.dedupEpoch}`,
    ]);
}

function refuseOtherJournal(facts: LostCellFacts): void {
  const { config, commits, journal, topics } = facts;
  const name = journalTopicOf(config);
  const [id, end] = [topics.get(name)?.id, journalEndOf(facts)];
  if (end === undefined) throw otherJournalRefusal(name, "it does not exist");
  if (id !== undefined && journal.topicId !== undefined && journal.topicId !== id)
    throw otherJournalRefusal(name, `its id was ${journal.topicId}, is ${id}`);
  for (const { topic, metadata, position } of commits) {
    const commit = parseMetadata(metadata, position);
    if (commit?.dedupEpoch === config.dedupEpoch && commit.journal.end > end)
      throw otherJournalRefusal(name, `it ends at offset ${end}, and a commit in ${topic} knows ${commit.journal.end}`);
  }
}

/** A topic that the plan leaves out would look new to the next node that has its module. */
function refuseForgottenTopics({ config, tasks, commits, journal, topics }: LostCellFacts): void {
  // The dead-letter topics of a known definition have been read for an `onFailed` that it no longer has.
  const letterTopics = tasks.flatMap(({ deadTopic, parkedTopic }) => [deadTopic, parkedTopic]);
  const known = new Set([
    ...tasks.flatMap(({ topic, laterTopic }) => [topic, laterTopic]),
    ...letterTopics.flatMap((topic) => [topic, `${topic}.later`]),
  ]);
  const used = new Set([
    ...listCellCommits(commits).map(({ topic }) => topic),
    ...journal.topics.values().filter((topic) => topics.has(topic)),
  ]);
  const laterTopics = new Set(used.values().map((topic) => `${topic}.later`));
  const forgotten = [...used.difference(known).difference(laterTopics)];
  if (tasks.length > 0 && forgotten.length === 0) return;
  const what = forgotten.length === 0 ? "none" : `no definition of ${forgotten.toSorted().join(", ")}`;
  throw new ConfigurationError([
    `there is no cell in ${cellLocationOf(config)}. To restore it there: expected all task modules of the cell, got ${what}. The finished tasks of a topic ` +
      `that is left out could run again. For a topic that is out of use, give this command any definition of it`,
  ]);
}

/** A mirror translates offsets, and they can be too low or too high. Only a person knows who has set them, and why. */
function refuseForeignCommits({ config, tasks, topics }: LostCellFacts): void {
  for (const { topic, laterTopic } of tasks) {
    const partitions = [...(topics.get(topic)?.partitions ?? []), ...listDuePartitions(topics.get(laterTopic))];
    if (partitions.some((offset) => offset.committed !== null && parseCommit(offset) === null))
      throw refusal(
        `another program has set the offsets of group ${config.kafkaGroupId} in ${topic}, so they do not say what has ` +
          `run. For a mirrored cluster, see ${Runbook.otherCluster}. Otherwise, delete these offsets and repeat the ` +
          `command, which puts the topic's tasks in doubt, or see ${Runbook.byHand}`,
      );
  }
}

/** A node can commit its position in a deleted topic into the new one (`plan-topics.ts`), which would skip tasks. */
function refuseStaleCommits({ config, tasks, topics, journal }: LostCellFacts): void {
  for (const { topic } of tasks.filter(isUserDefined)) {
    if (!journal.recreated.has(topic)) continue;
    const generations = topics.get(topic)!.partitions.flatMap((offset) => parseCommit(offset)?.topicGeneration ?? []);
    if (generations.some((generation) => generation <= (journal.generations.get(topic) ?? 1)))
      throw refusal(
        `topic ${topic} was created again, and group ${config.kafkaGroupId} has offsets of the earlier topic in it. ` +
          `Delete them (kafka-consumer-groups.sh --delete-offsets --group ${shellWord(config.kafkaGroupId)} --topic ${topic}) ` +
          `and repeat the command, which puts the topic's tasks in doubt`,
      );
  }
}

function refuseWrongClock({ nowMs, journal }: LostCellFacts): void {
  const newestMs = journal.end?.atMs ?? 0;
  const epoch = epochAt(nowMs);
  const isBehind = nowMs + CLOCK_SKEW_MAX_MS < newestMs;
  if (!isBehind && epoch > 0 && epoch <= RECOVERED_EPOCH_MAX) return;
  const sign = isBehind ? `the journal has a record of ${timeText(newestMs)}` : "expected a year from 2026 to 2093";
  throw refusal(
    `this machine's clock says ${timeText(nowMs)}, but ${sign}. Fencing tokens go on from the clock, so correct it, ` +
      `or see ${Runbook.byHand}`,
  );
}
