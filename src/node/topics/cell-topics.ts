/**
 * Keeps this node in step with the cell's topic list in the coordinator, which gives each topic the same number on all
 * nodes. The node adds its own topics at its start, polls the list, and writes there which version of it it knows.
 *
 * No node reads a new topic before every registered node knows it. This includes nodes without a handler for it,
 * because any node may lead the cell (R19).
 */
import { isDeepStrictEqual } from "node:util";
import type { CellTopic, TopicList } from "../../backends/coordinator/coordinator.ts";
import { nodeIdOf, type Incarnation } from "../../core/protocol/identity.ts";
import { FAILED_CALLS_SUFFIX } from "../../tasks/loading/on-failed.ts";
import { ConfigurationError, describeError } from "../../util/errors.ts";
import type { RuntimeLog } from "../../util/log.ts";
import { BackgroundPoll } from "../../util/waiting.ts";
import { nameOf } from "../pauses/acks.ts";
import { smallLaterWarning } from "./later-size.ts";
import type { OpenedTopic } from "./opened-topic.ts";
import { type SettleCoordinator, SettleTimes, highestVersion } from "./settle-times.ts";

export interface CellTopicsOptions {
  readonly coordinator: SettleCoordinator;
  readonly incarnation: Incarnation;
  /** The topics for which this node has a handler. */
  readonly own: readonly OpenedTopic[];
  /** Whether a topic that waited when this node started still does. */
  readonly isWaiting: (topic: string) => boolean;
  /** Called with the entries that are new or have changed, by topic number. An error keeps the node from going on. */
  readonly learn: (topics: ReadonlyMap<number, CellTopic>) => void;
  /** Called with all topics that this node may read, whenever their number changes. */
  readonly begin: (topics: readonly OpenedTopic[]) => void;
  /** Called with the list after each poll. */
  readonly onList?: (list: TopicList) => void;
  readonly log: RuntimeLog;
}

export interface TopicHandlers extends CellTopic {
  readonly isHandled: boolean;
  /** It takes the dead letters of another topic, and its tasks are calls of `onFailed`. */
  readonly hasDeadLetters?: boolean;
}

const POLL_MS = 2_000;
/** The list has a row for at most this many nodes. */
const KNOWN_MAX = 256;
/** The list remembers this many earlier dead-letter topics, for each topic and kind. */
const DEAD_LETTER_TOPICS_MAX = 32;

export class CellTopics {
  readonly #options: CellTopicsOptions;
  /** Maintains each topic's `effectSettleMs`: how long an effect can still arrive after its handler has stopped. */
  readonly #settleTimes: SettleTimes;
  /** The version of the list that this node knows. */
  #version = 0;
  #list: TopicList = { topics: [], known: [] };
  readonly #rounds = new BackgroundPoll(POLL_MS, (error) =>
    this.#options.log("warn", `the list of the cell's topics: ${describeError(error)}; it will be tried again`, {}),
  );
  #begun: readonly string[] = [];
  /** The last messages about topics that wait for other nodes, so that they are logged only once. */
  #loggedWaits = "";
  /** The topics whose small `<topic>.later` has been logged. */
  readonly #loggedSmall = new Set<string>();

  constructor(options: CellTopicsOptions) {
    this.#options = options;
    this.#settleTimes = new SettleTimes(options.coordinator, options.own);
  }

  /** The topics that this node reads. */
  get begun(): readonly string[] {
    return this.#begun;
  }

  find(topic: string): CellTopic | undefined {
    return this.#list.topics.find((each) => each.topic === topic);
  }

  /** Whether one of these nodes has a handler, for each topic. */
  handlers(nodes: readonly Incarnation[]): readonly TopicHandlers[] {
    const { topics, letterTopics = [] } = this.#list;
    const takesLetters = (topic: string): boolean => letterTopics.some(({ name }) => name === topic);
    return topics.map((topic, at) => ({
      ...topic,
      isHandled: this.#countHandlers(at, nodes) > 0,
      ...(takesLetters(topic.topic) && takesLetters(topic.topic + FAILED_CALLS_SUFFIX) && { hasDeadLetters: true }),
    }));
  }

  /** Logs, once for each of this node's topics, that its `<topic>.later` is too small for these nodes. */
  warnOfSmallLater(nodes: readonly Incarnation[]): void {
    for (const [at, { topic }] of this.#list.topics.entries()) {
      const own = this.#options.own.find(({ task }) => task.topic === topic);
      if (own === undefined || this.#loggedSmall.has(topic)) continue;
      const text = smallLaterWarning(own, this.#countHandlers(at, nodes));
      if (text === "") continue;
      this.#loggedSmall.add(topic);
      this.#options.log("warn", text, {});
    }
  }

  /** How many of these nodes have a handler for the topic with this number. */
  #countHandlers(at: number, nodes: readonly Incarnation[]): number {
    return this.#list.known.filter(([node, , , handled]) => nodes.includes(node) && handled?.includes(at)).length;
  }

  /**
   * Adds this node's topics to the list, and returns the whole list.
   * @throws ConfigurationError if a topic has another `laterTopic` than on the other nodes
   */
  async open(): Promise<TopicList> {
    const { coordinator, own } = this.#options;
    const opened = await coordinator.changeTopicList((list) =>
      this.#withSelf(this.#settleTimes.raise(withDeadLetterTopics(withTopics(list, own), own))),
    );
    this.#version = highestVersion(opened.topics);
    return opened;
  }

  /** Call this regularly. */
  poll(now: number): void {
    this.#rounds.runIfDue(now, async () => this.#settleTimes.lower(await this.#poll(), now));
  }

  /**
   * Reads the list, and passes new or changed topics on. A node also calls this before it may lead: while it was cut
   * off from the coordinator, topics may have begun without it.
   */
  async learn(): Promise<TopicList> {
    const list = await this.#options.coordinator.changeTopicList((now) => this.#settleTimes.raise(now));
    const changed = [...list.topics.entries()].filter(([, { version }]) => version > this.#version);
    if (changed.length > 0) this.#options.learn(new Map(changed));
    this.#version = highestVersion(list.topics);
    return list;
  }

  async #poll(): Promise<TopicList> {
    // Learn first: as soon as the list says that this node knows a new topic, other nodes may read it.
    const learnt = await this.learn();
    const acknowledge = (now: TopicList): TopicList => this.#withSelf(now, this.#version);
    const list = acknowledge(learnt) === learnt ? learnt : await this.#options.coordinator.changeTopicList(acknowledge);
    this.#list = list;
    await this.#beginKnownTopics(list);
    this.#options.onList?.(list);
    return list;
  }

  /**
   * Adds or updates this node's row in `known`: the list's version that it knows, its settle times, and the topics that
   * it has handlers for.
   */
  #withSelf(list: TopicList, version: number = highestVersion(list.topics)): TopicList {
    const { incarnation, own } = this.#options;
    const handled = list.topics.flatMap(({ topic }, at) => (own.some(({ task }) => task.topic === topic) ? [at] : []));
    const row = [incarnation, version, this.#settleTimes.needs(list), handled] as const;
    if (list.known.some((other) => isDeepStrictEqual(other, row))) return list;
    // The node's earlier process has ended, so its row is removed too.
    const others = list.known.filter(([name]) => nodeIdOf(name) !== nodeIdOf(incarnation));
    return { ...list, known: [...others, row].slice(-KNOWN_MAX) };
  }

  async #beginKnownTopics(list: TopicList): Promise<void> {
    const { begin, coordinator, own, isWaiting } = this.#options;
    const wanted = own.filter(({ task, waiting }) => waiting === "" || !isWaiting(task.topic));
    if (wanted.length === this.#begun.length) return;
    const { members } = await coordinator.observe();
    const present = new Set(members.map(nameOf));
    const lacking = (name: string): string[] => {
      const { version = 0 } = list.topics.find(({ topic }) => topic === name) ?? {};
      return list.known.filter(([node, known]) => present.has(node) && known < version).map(([node]) => nodeIdOf(node));
    };
    const ready = wanted.filter(({ task }) => lacking(task.topic).length === 0);
    const waits = wanted.flatMap(({ task: { topic } }) => {
      const nodes = lacking(topic).join(", ");
      return nodes === "" ? [] : `topic ${topic} is new or has changed, and waits until these nodes know it: ${nodes}`;
    });
    if (waits.join() !== this.#loggedWaits) for (const line of waits) this.#options.log("info", line, {});
    this.#loggedWaits = waits.join();
    if (ready.length === this.#begun.length) return;
    this.#begun = ready.map(({ task }) => task.topic);
    begin(ready);
  }
}

/**
 * Adds this node's topics. One that is already in the list keeps its index, and is updated if this node has other
 * values.
 */
function withTopics(list: TopicList, own: readonly OpenedTopic[]): TopicList {
  const topics = [...list.topics];
  const version = highestVersion(topics) + 1;
  const violations: string[] = [];
  for (const each of own) {
    const { topic, laterTopic, onConflict } = each.task;
    const { generation, partitions, laterPartitions, startAt } = each;
    const at = topics.findIndex((known) => known.topic === topic);
    const before = topics[at];
    if (before !== undefined && before.laterTopic !== laterTopic)
      violations.push(
        `topic ${topic}: laterTopic: expected "${before.laterTopic}", as this cell uses it, got "${laterTopic}"`,
      );
    // A `<topic>.later` that was created again gets a new generation. But at the first start, several nodes can think
    // that they have created it. Then the topic has no recorded id, because nobody has worked on it yet.
    const isAgain = each.laterIsNew && each.record.topicId !== undefined;
    const laterGeneration = before === undefined ? 1 : before.laterGeneration + Number(isAgain);
    const shared = { topic, laterTopic, generation, laterGeneration, startAt, partitions, laterPartitions };
    const { effectSettleMs } = before ?? each.task; // only `SettleTimes` changes it
    const entry: CellTopic = { ...shared, effectSettleMs, onConflict, version: before?.version ?? version };
    if (before === undefined) topics.push(entry);
    else if (!isDeepStrictEqual(before, entry)) topics[at] = { ...entry, version };
  }
  if (violations.length > 0) throw new ConfigurationError(violations);
  return { ...list, topics };
}

/**
 * Records the names of the dead-letter topics, so that old dead letters can be found after a deploy has changed them.
 */
function withDeadLetterTopics(list: TopicList, own: readonly OpenedTopic[]): TopicList {
  const letterTopics = [...(list.letterTopics ?? [])];
  for (const { task } of own)
    for (const kind of ["dead", "parked"] as const) {
      const { topic } = task;
      const name = task[`${kind}Topic`];
      const before = letterTopics.filter((each) => each.topic === topic && each.kind === kind);
      if (before.at(-1)?.name === name) continue;
      if (before.length >= DEAD_LETTER_TOPICS_MAX) letterTopics.splice(letterTopics.indexOf(before[0]!), 1);
      letterTopics.push({ topic, kind, name, sinceMs: Math.floor(Date.now()) });
    }
  return { ...list, letterTopics };
}
