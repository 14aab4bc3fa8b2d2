/**
 * Records a node's throughput and times over the last hour, for the overview. Other nodes fetch the samples with
 * `GET /samples`. A sample has differences, not totals, and its times count from the node's start. So neither a restart
 * nor a wrong clock can spoil a sum over several nodes.
 */
import { topicIndexOf } from "../../core/protocol/identity.ts";
import { ownEntry, type NodeStatus, slowMemberAlarms } from "../api/node-status.ts";

export const SAMPLE_MS = 5_000;
export const MINUTE_MS = 60_000;
export const KEPT_MS = 3_600_000;

export interface TopicSample {
  readonly topic: string;
  /** The records that have left the backlog, with duplicates. Redelivered ones were counted before, and are not. */
  readonly ended: number;
  readonly executed: number;
  readonly dead: number;
  readonly parked: number;
  /** Failed attempts, not tasks. */
  readonly failed: number;
  /**
   * By how much the backlog fell; negative if it rose. 0 after a rebalance, which only moves a backlog between nodes.
   */
  readonly fall: number;
  /** What the histograms of waits and of runs have gained. */
  readonly waits: BucketCounts;
  readonly runs: BucketCounts;
}

/** The buckets of a histogram that are not empty. */
export type BucketCounts = readonly (readonly [bucket: number, count: number])[];

export interface Sample {
  readonly fromMs: number;
  readonly toMs: number;
  readonly cpuMs: number;
  /** The longest standstill of the event loop. */
  readonly stallMs: number;
  /** At the end of the sample, this node led, and named a slow member. */
  readonly hadSlowMember?: true;
  /** Without the topics in which nothing happened. */
  readonly topics: readonly TopicSample[];
}

export interface History {
  /** The node's uptime now, which gives each sample its age. */
  readonly uptimeMs: number;
  /** The oldest first. */
  readonly samples: readonly Sample[];
}

/** The node's totals at one moment. A sample is the difference of two readings. */
export interface Reading {
  readonly atMs: number;
  readonly cpuMs: number;
  readonly hasSlowMember: boolean;
  readonly topics: ReadonlyMap<string, TopicReading>;
}

interface TopicReading extends Omit<TopicSample, "topic" | "fall" | "waits" | "runs"> {
  /** The counts of the histograms. */
  readonly waits: readonly number[];
  readonly runs: readonly number[];
  /** The backlog plus all redelivered records so far. So dropping a redelivered record does not count as progress. */
  readonly backlog: number;
  /** The node's partitions of the topic, as a text. It is only compared, to notice a rebalance. */
  readonly share: string;
}

export function takeReading(
  { uptimeMs, topics, topicStatus, keyBacklogs, core, raised }: NodeStatus,
  cpuMs: number,
): Reading {
  const owned = Map.groupBy(core.partitions, ({ pid: partitionId }) => topics[topicIndexOf(partitionId)]);
  const readings = topicStatus.map((status) => {
    const { topic, executed, dropped, redelivered, dead, parked, failedAttempts } = status;
    const share = (owned.get(topic) ?? []).map(({ pid: partitionId }) => partitionId).sort((a, b) => a - b);
    const ended = executed + dropped - redelivered + dead + parked;
    // The tasks that wait in `<topic>.later` for the limits of their keys. The node that reports them can change, and
    // that counts as a rebalance too.
    const moved = ownEntry(keyBacklogs, topic);
    const backlog = status.backlog + (moved ?? 0) + redelivered;
    const due = { backlog, share: `${share.join()}${moved === undefined ? "" : " later"}` };
    const times = { waits: status.waitTimes.counts, runs: status.runTimes.counts };
    return [topic, { ended, executed, dead, parked, failed: failedAttempts, ...due, ...times }] as const;
  });
  const hasSlowMember = slowMemberAlarms({ raised }).length > 0;
  return { atMs: Math.round(uptimeMs), cpuMs, hasSlowMember, topics: new Map(readings) };
}

function gained(counts: readonly number[], before: readonly number[] = []): BucketCounts {
  return counts
    .map((count, bucket) => [bucket, count - (before[bucket] ?? 0)] as const)
    .filter(([, count]) => count > 0);
}

export class SampleRing {
  readonly #samples: Sample[] = [];
  #last: Reading;
  #stallMs = 0;

  /** `cpuMs`: what the process had used when the node started. */
  constructor(cpuMs: number) {
    this.#last = { atMs: 0, cpuMs, hasSlowMember: false, topics: new Map() };
  }

  recordStall(lagMs: number): void {
    this.#stallMs = Math.max(this.#stallMs, lagMs);
  }

  /** Call this every `SAMPLE_MS`. */
  add(reading: Reading): void {
    this.#samples.push(this.#sampleUpTo(reading));
    this.#last = reading;
    this.#stallMs = 0;
    while (this.#samples[0]!.toMs <= reading.atMs - KEPT_MS) this.#samples.shift();
  }

  /** Returns the samples that begin at `fromMs` or later. The last one is unfinished: it reaches up to `now`. */
  since(fromMs: number, now: Reading): History {
    const finished = this.#samples.filter((sample) => sample.fromMs >= fromMs);
    return { uptimeMs: now.atMs, samples: [...finished, this.#sampleUpTo(now)] };
  }

  #sampleUpTo({ atMs, cpuMs, hasSlowMember, topics }: Reading): Sample {
    const last = this.#last;
    const changes = [...topics].map(([topic, now]): Required<TopicSample> => {
      const before = last.topics.get(topic);
      return {
        topic,
        ended: now.ended - (before?.ended ?? 0),
        executed: now.executed - (before?.executed ?? 0),
        dead: now.dead - (before?.dead ?? 0),
        parked: now.parked - (before?.parked ?? 0),
        failed: now.failed - (before?.failed ?? 0),
        fall: now.share === before?.share ? before.backlog - now.backlog : 0,
        waits: gained(now.waits, before?.waits),
        runs: gained(now.runs, before?.runs),
      };
    });
    return {
      fromMs: last.atMs,
      toMs: atMs,
      cpuMs: Math.round(cpuMs - last.cpuMs),
      stallMs: Math.round(this.#stallMs),
      ...(hasSlowMember && { hadSlowMember: true }),
      topics: changes.filter(
        ({ ended, failed, fall, waits, runs }) => ended + failed + waits.length + runs.length > 0 || fall !== 0,
      ),
    };
  }
}

/** The topic's part of the samples that reach into the last `ms`. */
export function recentSamples({ uptimeMs, samples }: History, topic: string, ms: number): TopicSample[] {
  const recent = samples.filter(({ toMs }) => toMs > uptimeMs - ms);
  return recent.flatMap(({ topics }) => topics.filter((each) => each.topic === topic));
}

/** Returns the `from` of the next request to a node, so that only its unfinished sample is sent a second time. */
export function resumeAt(known: History | undefined): number {
  return known?.samples.at(-1)?.fromMs ?? 0;
}

/** Appends the response to a request from `resumeAt(known)`. It replaces the unfinished last sample of `known`. */
export function appendSamples(known: History | undefined, { uptimeMs, samples }: History): History {
  const older = known?.samples.slice(0, -1).filter(({ toMs }) => toMs > uptimeMs - KEPT_MS) ?? [];
  return { uptimeMs, samples: [...older, ...samples] };
}
