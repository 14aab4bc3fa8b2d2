/**
 * The kinds of tasks in a chaos run. Unless a kind specifies otherwise, it is sent to the topics payments and mails,
 * with and without a task id.
 */
import type { Random } from "../simulation/random.ts";
import type { FailureHandling } from "./failures.ts";
import type { Policies } from "./policies.ts";
import { type Remedy, REMEDY_NAMES } from "./remedies.ts";

/** The healthy topic has neither the broken tenant nor a backlog. */
export const HEALTHY_TOPIC = "payments";
const TENANT_TOPIC = "mails";
/** The slow topic gets more tasks than its handlers can run. */
export const SLOW_TOPIC = "reports";

/** No other task has such a number. */
const TICKS_FROM = 2_000_000_000;
const TICK_EVERY_MS = 2_000;

/** The schedule is that of the healthy topic, which nobody pauses. */
export const POLICIES: Policies = {
  orderedTopic: "bookings",
  limitedTopic: "exports",
  limits: { concurrency: 4, perSecond: 10, perKey: { concurrency: 2, perSecond: 4 } },
  nodes: 4,
  tickEveryMs: TICK_EVERY_MS,
  tickAt: (ms) => TICKS_FROM + Math.floor(ms / TICK_EVERY_MS),
};

/** The first has a check. */
export const BATCHED_TOPICS: readonly [string, string] = ["readings", "contacts"];
export const BATCHES = { size: 10, waitMs: 1_000 };
/** What a refused call asks for. It is long enough for a probe. */
export const BATCH_PAUSE_MS = 7_000;

export const TOPICS = [
  { topic: HEALTHY_TOPIC, hasCheck: true, concurrency: 100 },
  { topic: TENANT_TOPIC, hasCheck: false, concurrency: 100 },
  { topic: SLOW_TOPIC, hasCheck: false, concurrency: 2 },
  { topic: POLICIES.orderedTopic, hasCheck: true, concurrency: 100 },
  { topic: POLICIES.limitedTopic, hasCheck: false, concurrency: 100 },
  { topic: BATCHED_TOPICS[0], hasCheck: true, concurrency: 30 },
  { topic: BATCHED_TOPICS[1], hasCheck: false, concurrency: 30 },
] as const;

/** The slow topic begins with so many tasks. */
export const BACKLOG = 4_000;

/** The first wait is in place, the others lead through `<topic>.later`, and the last delay repeats. */
export const RETRY = { attempts: 5, delaysMs: [1_500, 5_500, 2_000] };

/** The handlers have no late effects, and a key with an order would wait for most of the run with the default. */
export const NODE_TIMING = { effectSettleMs: 2_000, retryInPlaceMs: 3_000 };

export const FAILURE_HANDLING: FailureHandling = {
  retry: RETRY,
  batchedTopics: BATCHED_TOPICS,
  onFailedTopics: [HEALTHY_TOPIC, TENANT_TOPIC],
  orderedTopic: POLICIES.orderedTopic,
};

/** The value of a record. It tells the producer how to send the task, and the handler what to do. */
export interface ChaosTask {
  readonly task: number;
  readonly feature: string;
  readonly topic: string;
  readonly partition: number;
  readonly key?: string;
  readonly hasId: boolean;
  readonly workMs: number;
  readonly runAt?: number;
  readonly sendAgainAfterMs?: number;
  readonly transaction?: "commit" | "abort";
  /** So many attempts fail without an effect. */
  readonly failures?: number;
  /** Each attempt fails in this way, without an effect. */
  readonly broken?: "refused" | "error";
  /** So many attempts get the answer 429, which asks for a pause of `retryAfterMs`. */
  readonly throttles?: number;
  /** So many runs snooze for `retryAfterMs`. */
  readonly snoozes?: number;
  readonly retryAfterMs?: number;
  /** The first attempt throws `OutcomeUnknown` at this point. */
  readonly losesAnswer?: "before-effect" | "after-effect" | "after-follow-ups";
  /** What happens to the first batch that has this task. */
  readonly spoilsCall?: "refused" | "half-done" | "slow";
  readonly failsForGood?: boolean;
  /** The task's dead letter is redriven this many times. From then on the handler does not fail. */
  readonly sendBack?: number;
  /**
   * What an operator does with the task's dead letter. After a rerun the handler does not fail. A task with an effect
   * is closed.
   */
  readonly repair?: "rerun" | "close";
  /** The close or replay that the task meets. It also decides what the handler does. */
  readonly remedy?: Remedy;
  /** When an operator cancels the task. */
  readonly cancelAt?: number;
  /** The operator reschedules it to this time instead. */
  readonly newRunAt?: number;
  /** The operator cancels all tasks that wait with its key instead. */
  readonly isImported?: boolean;
  /**
   * A record with the task's id comes first, which the filter must reject. Without the filter, the task would be a
   * conflict.
   */
  readonly hasNamesake?: boolean;
  /** `vouch/client` sends the task this way, and chooses its partition. */
  readonly through?: "kafka" | "node";
  /** After the effect, the handler or the check sends these. */
  readonly followUps?: readonly ChaosTask[];
}

const ALWAYS = 1_000;
/** The keys are so few that a task often comes while the one before it is unfinished. */
const ACCOUNTS = 8;
const SMALL_TENANTS = 100;

interface Feature {
  readonly weight: number;
  readonly draw: (random: Random, task: number) => Partial<ChaosTask>;
}

export const FEATURES: Readonly<Record<string, Feature>> = {
  plain: { weight: 344, draw: () => ({}) },
  namesake: { weight: 30, draw: () => ({ hasId: true, hasNamesake: true }) },
  slow: { weight: 10, draw: (random) => ({ workMs: random.between(1_000, 5_000) }) },
  // About half of the drains happen while one of these tasks runs.
  long: { weight: 1, draw: (random) => ({ workMs: random.between(10_000, 20_000) }) },
  backlog: { weight: 50, draw: () => ({ topic: SLOW_TOPIC, workMs: 1_000 }) },
  "broken tenant": {
    weight: 40,
    draw: (random) => ({ topic: TENANT_TOPIC, broken: random.pick(["refused", "error"]) }),
  },
  "receiver down": { weight: 6, draw: () => ({ ...withKey(TENANT_TOPIC, 0), broken: "refused" }) },
  "throttled tenant": {
    weight: 20,
    draw: (random) => ({
      topic: TENANT_TOPIC,
      throttles: random.between(1, RETRY.attempts + 1),
      retryAfterMs: random.pick([1_000, 2_000, 4_000]),
    }),
  },
  snoozed: {
    weight: 20,
    draw: (random) => ({
      snoozes: random.between(1, RETRY.attempts + 1),
      retryAfterMs: random.pick([0, 500, 4_000]),
    }),
  },
  duplicate: {
    weight: 100,
    draw: (random) => ({ hasId: true, sendAgainAfterMs: random.pick([0, random.below(30_000)]) }),
  },
  delayed: { weight: 100, draw: (random) => ({ runAt: Date.now() + random.between(500, 30_000) }) },
  retried: { weight: 50, draw: (random) => ({ failures: random.between(1, RETRY.attempts - 2) }) },
  "answer lost": { weight: 10, draw: (random) => ({ losesAnswer: random.pick(["before-effect", "after-effect"]) }) },
  "always fails": { weight: 10, draw: (random) => random.pick([{ failures: ALWAYS }, { failsForGood: true }]) },
  "sent back": {
    weight: 20,
    draw: (random) => ({
      ...random.pick([{ failures: ALWAYS }, { failsForGood: true }]),
      sendBack: random.between(1, 2),
    }),
  },
  repaired: {
    weight: 25,
    draw: (random) => ({
      ...random.pick<Partial<ChaosTask>>([
        { failures: ALWAYS },
        { failsForGood: true },
        { topic: TENANT_TOPIC, losesAnswer: "before-effect" },
        { topic: TENANT_TOPIC, losesAnswer: "after-effect" },
      ]),
      repair: random.pick(["rerun", "rerun", "close"]),
    }),
  },
  remedied: {
    weight: 16,
    draw: (random) => {
      const remedy = random.pick(REMEDY_NAMES);
      // Only the healthy topic has replays of periods, which would ask for a closed replay again.
      const topic = remedy === "replay closed by closeDead" ? POLICIES.orderedTopic : HEALTHY_TOPIC;
      return { topic, hasId: true, remedy };
    },
  },
  // Half of the cancels come at about the time when the task is due.
  cancelled: {
    weight: 20,
    draw: (random) => {
      const runAt = Date.now() + random.between(6_000, 20_000);
      return { hasId: true, runAt, cancelAt: runAt - random.below(random.pick([1_500, 6_000])) };
    },
  },
  rescheduled: {
    weight: 4,
    draw: (random) => {
      const runAt = Date.now() + random.between(6_000, 15_000);
      const newRunAt = 5_000 * Math.ceil(runAt / 5_000 + 0.5);
      return { hasId: true, runAt, newRunAt, cancelAt: runAt - random.below(random.pick([1_500, 6_000])) };
    },
  },
  "cancelled in its topic": {
    weight: 4,
    draw: (random) => ({ topic: random.pick([SLOW_TOPIC, TENANT_TOPIC]), hasId: true, cancelAt: Date.now() + 300 }),
  },
  imported: {
    weight: 4,
    draw: () => {
      const cancelAt = 10_000 * Math.ceil(Date.now() / 10_000);
      return { topic: SLOW_TOPIC, key: `import-${cancelAt}`, isImported: true, cancelAt };
    },
  },
  client: {
    weight: 100,
    draw: (random) => ({
      through: random.pick(["kafka", "node"] as const),
      ...(random.chance(0.3) ? { runAt: Date.now() + random.between(500, 10_000) } : {}),
    }),
  },
  "follow-ups": {
    weight: 40,
    draw: (random, task) => ({
      ...random.pick<Partial<ChaosTask>>([{}, { through: "kafka" }, { through: "node" }]),
      ...withFollowUps(random, [
        followUp(random, task, 0),
        { ...followUp(random, task, 1), ...withFollowUps(random, [followUp(random, task, 2)]) },
      ]),
    }),
  },
  ordered: {
    weight: 25,
    draw: (random) => ({
      ...withKey(POLICIES.orderedTopic, random.below(ACCOUNTS)),
      workMs: random.below(300),
      ...(random.chance(0.8)
        ? {}
        : random.pick<Partial<ChaosTask>>([
            { failures: random.between(1, RETRY.attempts - 2) },
            { failsForGood: true, repair: "rerun" },
            { losesAnswer: random.pick(["before-effect", "after-effect"]) },
            { hasId: true, sendAgainAfterMs: random.below(3_000) },
          ])),
    }),
  },
  limited: {
    weight: 5,
    draw: (random) => ({
      ...withKey(POLICIES.limitedTopic, random.below(SMALL_TENANTS)),
      ...random.pick<Partial<ChaosTask>>([{}, { failures: 1 }, { failsForGood: true, repair: "rerun" }]),
    }),
  },
  batched: {
    weight: 100,
    draw: (random) => ({
      topic: random.pick(BATCHED_TOPICS),
      retryAfterMs: BATCH_PAUSE_MS,
      ...(random.chance(0.92)
        ? {}
        : random.pick<Partial<ChaosTask>>([
            { spoilsCall: "refused" },
            { spoilsCall: "half-done" },
            { spoilsCall: "slow", workMs: random.between(1_000, 8_000) },
            { failures: random.pick([1, ALWAYS]) },
            { snoozes: 1 },
            { hasId: true, sendAgainAfterMs: random.below(3_000) },
          ])),
    }),
  },
  // It comes at fixed times: see `drawTask`.
  burst: { weight: 0, draw: (_, task) => BURSTS[Math.floor(task / BURST_EVERY) % BURSTS.length]!(task) },
  committed: { weight: 100, draw: () => ({ transaction: "commit" }) },
  aborted: { weight: 50, draw: () => ({ transaction: "abort" }) },
};

/** Of so many tasks, the first few are a burst. */
const BURST_EVERY = 3_000;
const BURST_SIZE = 40;

/** Each of these reaches another limit: the rate and the concurrency of the cell, then those of a key. */
const BURSTS: readonly ((task: number) => Partial<ChaosTask>)[] = [
  (task) => withKey(POLICIES.limitedTopic, task % SMALL_TENANTS),
  (task) => ({ ...withKey(POLICIES.limitedTopic, task % SMALL_TENANTS), workMs: 1_000 }),
  () => withKey(POLICIES.limitedTopic, SMALL_TENANTS),
  () => ({ ...withKey(POLICIES.limitedTopic, SMALL_TENANTS + 1), workMs: 800 }),
];

function withKey(topic: string, key: number): Partial<ChaosTask> {
  return { topic, key: `key-${key}`, partition: key % PARTITIONS };
}

/** No other task has such a number. */
const FOLLOW_UPS_FROM = 1_000_000_000;
const FOLLOW_UPS_PER_TASK = 3;

function followUp(random: Random, first: number, index: number): ChaosTask {
  const task = FOLLOW_UPS_FROM + first * FOLLOW_UPS_PER_TASK + index;
  const topic = random.pick([HEALTHY_TOPIC, TENANT_TOPIC]);
  return { task, feature: "follow-up", topic, partition: 0, hasId: true, workMs: random.below(50) };
}

/** After a lost answer, the check must send the follow-ups: for the first time, or again. */
function withFollowUps(random: Random, followUps: readonly ChaosTask[]): Partial<ChaosTask> {
  const end = random.pick<Partial<ChaosTask>>([
    {},
    { losesAnswer: "after-effect" },
    { losesAnswer: "after-follow-ups" },
  ]);
  return { topic: HEALTHY_TOPIC, followUps, ...end };
}

/** No other task has such a number. */
const REFUNDS_FROM = 500_000_000;

/** The follow-up that `onFailed` sends for a dead task. */
export function refundOf({ task }: ChaosTask): ChaosTask {
  return { task: REFUNDS_FROM + task, feature: "refund", topic: HEALTHY_TOPIC, partition: 0, hasId: true, workMs: 0 };
}

/** So many calls of `onFailed` throw for this task, after they have sent its refund. */
export function failingCallsOf({ task }: ChaosTask): number {
  return [0, 0, 0, 1, 2][task % 5]!;
}

export const PARTITIONS = 4;
const BY_WEIGHT = Object.entries(FEATURES).flatMap(([name, { weight }]) => Array<string>(weight).fill(name));

export function drawTask(task: number, random: Random): ChaosTask {
  const feature = task < BACKLOG ? "backlog" : task % BURST_EVERY < BURST_SIZE ? "burst" : random.pick(BY_WEIGHT);
  return {
    task,
    feature,
    topic: random.pick([HEALTHY_TOPIC, TENANT_TOPIC]),
    partition: random.below(PARTITIONS),
    hasId: random.chance(0.5),
    workMs: random.below(50),
    ...FEATURES[feature]!.draw(random, task),
  };
}
