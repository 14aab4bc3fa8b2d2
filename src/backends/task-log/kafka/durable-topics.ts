/**
 * Creates Vouch's own topics (the journal, `.later`, `.dead`, `.parked`) with settings that lose no records, as far as
 * the cluster allows, and the task topics of `initialPartitions`. `admin.ts` uses it, and `vouch doctor` as a dry
 * run.
 *
 * The wanted settings are derived from the "source topics" in `DurableTopic.like`, which are the user's task topics.
 * A managed cluster often has a policy that refuses some of them, and its error does not reliably name which. So:
 *
 * 1. The topic is requested with all settings. If there are too few brokers, it is requested with fewer replicas.
 * 2. After any other refusal, `policy-search.ts` finds the nearest settings and partitions that the cluster accepts.
 * 3. The topic is created with those, and the caller gets a warning that lists the differences.
 */
import type { NewTopic } from "kafkajs/src/protocol/requests/createTopics";
import { describeError } from "../../../util/errors.ts";
import type { DurableTopic, TopicDurability } from "../task-log.ts";
import { type Brokers, createTopic } from "./admin-requests.ts";
import { isNonRetriable, isAccessDenied, withCode } from "./client/kafka-errors.ts";
import {
  formatSetting,
  numberIn,
  PARTITIONS,
  type RefusedTopic,
  REPLICAS,
  searchSubstitutes,
  type Setting,
  substituted,
  type Substitutes,
  without,
} from "./policy-search.ts";
import { type DescribedTopic, describeTopics, SETTING } from "./topic-durability.ts";

/** Kafka does not compact the newest segment, so a node must read all of it. Small segments make this quick. */
const SEGMENT_BYTES_COMPACTED = 64 * 1024 * 1024;
/** Room for the headers that Vouch adds when it moves a task's record to a side topic. */
const MORE_HEADERS_BYTES = 65_536;
/** The brokers' default. The source topics can have a lower limit, but the records of the journal are large. */
const RECORD_BYTES_LEAST = 1_048_588;
const REPLICAS_USUAL = 3;
const MIN_IN_SYNC_USUAL = 2;

const isTooManyReplicas = withCode("INVALID_REPLICATION_FACTOR");
const isRefusedSetting = withCode(
  "POLICY_VIOLATION",
  "INVALID_CONFIG",
  "INVALID_PARTITIONS",
  "INVALID_REPLICATION_FACTOR",
);

/** The highest values of the source topics. null: not known. */
interface Sources extends Pick<RefusedTopic, "recordBytesFloor" | "defaults"> {
  readonly replicas: number | null;
  readonly minInSync: number | null;
  readonly recordBytes: number | null;
}

/** Requests one topic with these settings. Returns false if the topic exists already. */
type Create = (settings: readonly Setting[], validateOnly?: boolean) => Promise<boolean>;

export interface AllowedSettings {
  readonly partitions: number;
  readonly settings: readonly Setting[];
  /** How the settings differ from the wanted ones, and why; "" if they do not. */
  readonly changes: string;
}

export interface CreatedTopic {
  /** Names the refused settings; "" if there are none. */
  readonly warning: string;
  /** -1: no limit. null: the cluster's default, which is not known. */
  readonly retentionMs: number | null;
}

type Topic = Pick<NewTopic, "topic" | "numPartitions">;

/** Lowers or leaves out the settings that a cluster refuses, and remembers them for its next topics. */
export class TopicCreator {
  readonly #isDryRun: boolean;
  /**
   * Keyed by the text of the refusal, without the topic's name. A policy can depend on the name, so each topic is first
   * requested with all its settings, and this cache is used only after the same refusal.
   */
  readonly #substitutes = new Map<string, Promise<Substitutes>>();

  /** With `isDryRun`, the cluster only validates the requests. */
  constructor({ isDryRun }: { readonly isDryRun: boolean }) {
    this.#isDryRun = isDryRun;
  }

  async create(cluster: Brokers, topic: Topic, durable: DurableTopic): Promise<CreatedTopic> {
    const sources = summarizeSources([...(await describeTopics(cluster, durable.like)).values()]);
    const { settings, changes } = await this.#create(cluster, topic, durable, sources);
    return {
      warning: changes === "" ? "" : `topic ${topic.topic} ${this.#isDryRun ? "would be" : "was"} created ${changes}`,
      retentionMs: numberIn(settings, SETTING.retentionMs) ?? sources.defaults[SETTING.retentionMs] ?? null,
    };
  }

  /**
   * For a dry run: the settings with which an operator should create the topic. This is `settingsByHand` without what
   * the cluster's policy refuses. Kafka reveals its policy only to a user who may create the topic.
   */
  async findManualSettings(
    cluster: Brokers,
    topic: Topic,
    durable: DurableTopic,
    brokers: number,
  ): Promise<AllowedSettings> {
    const like = [...(await describeTopics(cluster, durable.like)).values()];
    const wanted = { partitions: topic.numPartitions, settings: settingsByHand(durable, like, brokers), changes: "" };
    const seen = summarizeSources(like);
    const replicas = Math.min(REPLICAS_USUAL, brokers);
    const sources =
      seen.replicas === null ? { ...seen, replicas, minInSync: minInSyncFor(replicas, true, null) } : seen;
    try {
      const allowed = await this.#create(cluster, topic, durable, sources);
      return allowed.changes === "" ? wanted : allowed;
    } catch (thrown) {
      if (isAccessDenied(thrown) || isNonRetriable(thrown)) return wanted;
      throw thrown;
    }
  }

  async #create(cluster: Brokers, topic: Topic, durable: DurableTopic, sources: Sources): Promise<AllowedSettings> {
    const { partitionsMin = 1 } = durable;
    const create: Create = (settings, validateOnly) => {
      const request: NewTopic = {
        topic: topic.topic,
        numPartitions: numberIn(settings, PARTITIONS) ?? partitionsMin,
        replicationFactor: numberIn(settings, REPLICAS) ?? -1,
        configEntries: without(settings, PARTITIONS, REPLICAS),
      };
      return createTopic(cluster, request, this.#isDryRun || validateOnly);
    };
    const validate: RefusedTopic["validate"] = (settings) => catchRefusal(create(settings, true));
    const toAllowed = (settings: readonly Setting[], changes: string): AllowedSettings => ({
      partitions: numberIn(settings, PARTITIONS) ?? partitionsMin,
      settings: without(settings, PARTITIONS),
      changes,
    });
    const partitions: readonly Setting[] =
      topic.numPartitions === partitionsMin ? [] : [{ name: PARTITIONS, value: String(topic.numPartitions) }];
    const wanted = replicasFor(durable, sources);
    let tooMany: unknown;
    // Try the counts instead of counting the live brokers: KRaft also assigns replicas to a broker that is down.
    for (const replicas of replicaCountsFor(wanted)) {
      const settings = [...partitions, ...buildSettings(durable, sources, replicas, wanted)];
      const refusal = await catchRefusal(create(settings));
      if (refusal === null) return toAllowed(settings, "");
      if (isTooManyReplicas(refusal)) {
        tooMany ??= refusal;
        continue;
      }
      const refused: RefusedTopic = { ...sources, validate, settings, refusal, partitionsMin };
      const allowed = await this.#findAllowed(topic, refused);
      // Kafka asks its policy before it counts the brokers, so the first refusal can hide this one.
      const lacking = settings.filter((each) => each.name === REPLICAS && !allowed.includes(each));
      const hidden = lacking.length === 0 ? null : await validate([...allowed, ...lacking]);
      if (isTooManyReplicas(hidden)) {
        tooMany ??= hidden;
        continue;
      }
      const isNew = this.#isDryRun || (await create(allowed));
      return toAllowed(allowed, isNew ? describeChanges(refused, allowed) : "");
    }
    throw tooMany;
  }

  async #findAllowed({ topic }: Topic, refused: RefusedTopic): Promise<readonly Setting[]> {
    const key = describeError(refused.refusal).replaceAll(topic, "");
    const known = this.#substitutes.get(key) ?? Promise.resolve<Substitutes>(new Map());
    const searching = known.then((found) => searchSubstitutes(refused, found));
    this.#substitutes.set(
      key,
      searching.catch(() => known),
    );
    return substituted(refused.settings, await searching);
  }
}

function describeChanges({ settings: wanted, refusal }: RefusedTopic, allowed: readonly Setting[]): string {
  const lacking = wanted.filter((each) => !allowed.includes(each)).map(formatSetting);
  const lowered = allowed.filter((each) => !wanted.includes(each)).map(formatSetting);
  const instead = lowered.length === 0 ? "" : `. It has ${lowered.join(", ")} instead`;
  return `without ${lacking.join(", ")}, which the cluster refuses: ${describeError(refusal)}${instead}`;
}

/**
 * Creates a topic with the cluster's defaults. Before Kafka 2.4, a request cannot ask for the default number of
 * replicas, so 3, 2 and 1 are tried next.
 */
export async function createPlainTopic(cluster: Brokers, topic: Topic): Promise<void> {
  let firstRefusal: unknown;
  for (const replicas of replicaCountsFor(null)) {
    try {
      await createTopic(cluster, { ...topic, replicationFactor: replicas ?? -1 });
      return;
    } catch (thrown) {
      if (!isTooManyReplicas(thrown)) throw thrown;
      firstRefusal ??= thrown;
    }
  }
  throw firstRefusal;
}

/**
 * The settings that a node would try first in a cluster of this size. If the replicas of the source topics are unknown,
 * the number of replicas is left out, for the operator to choose.
 */
export function settingsByHand(
  durable: DurableTopic,
  like: readonly DescribedTopic[],
  brokers: number,
): readonly Setting[] {
  const sources = summarizeSources(like);
  const wanted = sources.replicas === null ? null : replicasFor(durable, sources);
  const replicas = wanted === null ? null : Math.min(wanted, Math.max(brokers, sources.replicas ?? 1));
  return buildSettings(durable, sources, replicas, wanted);
}

function replicasFor({ replicasMin = 1 }: DurableTopic, { replicas }: Sources): number | null {
  return replicas === null && replicasMin === 1 ? null : Math.max(replicas ?? 1, replicasMin);
}

/** The replica counts to try, the best first. null means the cluster's default. */
function replicaCountsFor(wanted: number | null): readonly (number | null)[] {
  const most = wanted ?? REPLICAS_USUAL;
  const falling = Array.from({ length: most }, (_, index) => most - index);
  return wanted === null ? [null, ...falling] : [...falling, null];
}

function summarizeSources(topics: readonly DescribedTopic[]): Sources {
  const highest = (of: (source: TopicDurability) => number | null): number | null => {
    const known = topics.flatMap(({ durability }) => of(durability) ?? []);
    return known.length === 0 ? null : Math.max(...known);
  };
  const recordBytes = highest(({ recordBytesMax }) => recordBytesMax);
  const defaults = Object.fromEntries(topics.flatMap(({ inherited }) => inherited));
  return {
    replicas: highest(({ replicas }) => replicas),
    minInSync: highest(({ minInSyncReplicas }) => minInSyncReplicas),
    recordBytes,
    recordBytesFloor:
      defaults[SETTING.recordBytesMax] ?? Math.min(recordBytes ?? RECORD_BYTES_LEAST, RECORD_BYTES_LEAST),
    defaults: { [SETTING.retentionBytes]: -1, ...defaults },
  };
}

function buildSettings(
  { isCompacted = false, partitionBytesMax = -1, segmentBytes, inheritsLimits = false }: DurableTopic,
  { minInSync, recordBytes }: Sources,
  replicas: number | null,
  wantedReplicas: number | null,
): readonly Setting[] {
  const values: readonly (readonly [name: string, value: number | string | null])[] = [
    [REPLICAS, replicas],
    [SETTING.minInSync, replicas === null ? null : minInSyncFor(replicas, replicas !== wantedReplicas, minInSync)],
    [SETTING.uncleanElection, "false"],
    [SETTING.retentionMs, inheritsLimits ? null : -1],
    [SETTING.retentionBytes, inheritsLimits ? null : partitionBytesMax],
    [SETTING.cleanupPolicy, isCompacted ? "compact" : "delete"],
    ["segment.bytes", segmentBytes ?? (isCompacted ? SEGMENT_BYTES_COMPACTED : null)],
    ["message.timestamp.type", "CreateTime"],
    [
      SETTING.recordBytesMax,
      recordBytes === null || inheritsLimits ? null : Math.max(recordBytes + MORE_HEADERS_BYTES, RECORD_BYTES_LEAST),
    ],
  ];
  return values.flatMap(([name, value]) => (value === null ? [] : [{ name, value: String(value) }]));
}

/**
 * Chooses `min.insync.replicas`. It equals `replicas` only if the source topics demand that many too, or if there is
 * one replica. Returns null if the cluster's default is safe to inherit.
 * @param isLowered true if the topic gets fewer replicas than were wanted
 */
function minInSyncFor(replicas: number, isLowered: boolean, ofSources: number | null): number | null {
  if (!isLowered && ofSources !== null) return Math.min(ofSources, replicas);
  if (!isLowered && replicas >= REPLICAS_USUAL) return null;
  return Math.max(1, Math.min(ofSources ?? MIN_IN_SYNC_USUAL, replicas - 1));
}

/** Returns the error if the cluster refuses the settings, and null if it accepts them. */
async function catchRefusal(creation: Promise<boolean>): Promise<unknown> {
  try {
    await creation;
    return null;
  } catch (thrown) {
    if (!isRefusedSetting(thrown)) throw thrown;
    return thrown;
  }
}
