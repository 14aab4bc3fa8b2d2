/**
 * Lets the leader delete the finished records of the cell's marked topics (R34), and says why a topic grows if that does
 * not work. `trim-round.ts` decides what may go.
 *
 * One request a minute reads the settings of all topics. A marked topic has a round every five minutes, which is how
 * often Kafka applies a retention. While it has no old record, that costs three requests for offsets.
 */
import { durationText } from "../../admin/text/words.ts";
import { closing } from "../../util/closing.ts";
import { describeError, VouchError } from "../../util/errors.ts";
import { BackgroundPoll } from "../../util/waiting.ts";
import type { TopicHandlers } from "../topics/cell-topics.ts";
import { OtherCells } from "./other-cells.ts";
import { type RoundOptions, type TrimmedTopic, type TrimResult, TrimRound } from "./trim-round.ts";

type WatchedTopic = TrimmedTopic & Pick<TopicHandlers, "hasDeadLetters">;

interface TopicState {
  /** When its next round is due, on the node's clock. */
  readonly dueAt: number;
  readonly finished: TrimResult["finished"];
  /** Since when all rounds have failed; null if the last one has not. */
  readonly failsSince: number | null;
  /** "" if nothing keeps the topic from being trimmed. */
  readonly problem: string;
}

const SETTINGS_EVERY_MS = 60_000;
const ROUND_EVERY_MS = 300_000;
/** A short keeping time gets more frequent rounds, so that the topic does not hold a multiple of it. */
const ROUNDS_PER_KEEPING_TIME = 4;
/** A broker that is away has alarms of its own, and is usually back sooner. */
const UNAVAILABLE_MS_MAX = 900_000;

const NEW_TOPIC: TopicState = { dueAt: -Infinity, finished: new Map(), failsSince: null, problem: "" };

export class Trimmer {
  readonly #options: RoundOptions;
  readonly #otherCells: OtherCells;
  /** The marked topics. A round that outlasts the leadership writes into a map that has been replaced. */
  #states = new Map<string, TopicState>();
  #topicCount = 0;
  /** If the brokers are unreachable, other alarms report it. */
  readonly #poll = new BackgroundPoll(SETTINGS_EVERY_MS);

  constructor(options: RoundOptions) {
    this.#options = options;
    this.#otherCells = new OtherCells(options.groupId);
  }

  /** By topic: why it grows, or "". */
  get problems(): Iterable<readonly [topic: string, message: string]> {
    return this.#states.entries().map(([topic, { problem }]) => [topic, problem] as const);
  }

  /** Call this regularly. `topics`: those of the cell, or none if this node does not lead. */
  poll(topics: readonly WatchedTopic[], now: number): void {
    if (topics.length === 0 && this.#topicCount > 0) this.#states = new Map();
    if (topics.length !== this.#topicCount) this.#poll.makeDue(now);
    this.#topicCount = topics.length;
    if (topics.length === 0) return;
    // A dead letter is needed until its task is rerun or closed, long after its call of `onFailed` has finished.
    const taskTopics = topics.filter(({ hasDeadLetters }) => hasDeadLetters !== true);
    this.#poll.runIfDue(now, () => this.#trimDue(taskTopics, this.#states, now));
  }

  async #trimDue(topics: readonly WatchedTopic[], states: Map<string, TopicState>, now: number): Promise<void> {
    await using admin = closing(this.#options.taskLog.admin());
    if (admin.trimming === undefined) return;
    const settings = await admin.describeDurability(topics.map(({ topic }) => topic));
    const round = new TrimRound(this.#options, admin, this.#otherCells);
    for (const trimmed of topics) {
      const { topic } = trimmed;
      const { keepsFinishedMs } = settings.get(topic)!;
      if (keepsFinishedMs === undefined) {
        states.delete(topic);
        continue;
      }
      if (states !== this.#states) return;
      const last = states.get(topic) ?? NEW_TOPIC;
      const next = now < last.dueAt ? last : await trimTopic(round, { ...trimmed, keepsFinishedMs }, last, now);
      states.set(topic, next);
      this.#poll.makeDue(next.dueAt);
    }
  }
}

async function trimTopic(
  round: TrimRound,
  trimmed: TrimmedTopic & { readonly keepsFinishedMs: number },
  last: TopicState,
  now: number,
): Promise<TopicState> {
  const { topic, keepsFinishedMs } = trimmed;
  const dueAt = now + Math.min(ROUND_EVERY_MS, keepsFinishedMs / ROUNDS_PER_KEEPING_TIME);
  try {
    const { finished, obstacle } = await round.trim(trimmed, keepsFinishedMs, last.finished);
    const problem = `topic ${topic} grows beyond its keeping time of ${durationText(keepsFinishedMs)}: ${obstacle}`;
    return { dueAt, finished, failsSince: null, problem: obstacle === "" ? "" : problem };
  } catch (error) {
    const failsSince = last.failsSince ?? now;
    const mayPass =
      error instanceof VouchError && error.code === "unavailable" && now - failsSince < UNAVAILABLE_MS_MAX;
    const problem = mayPass ? last.problem : `topic ${topic} grows, while its tasks run: ${describeError(error)}`;
    return { ...last, dueAt, failsSince, problem };
  }
}
