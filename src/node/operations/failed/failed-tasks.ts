/**
 * Answers queries about dead, parked and delayed tasks, for the routes below `/failed`, for a task's story, and for the
 * command line when no node runs. It builds a topic's index on the first request, and drops it when it is idle.
 */
import type { TaskType } from "../../../tasks/definition/task-type.ts";
import { LATER_FROM, toPartitionId } from "../../../core/protocol/identity.ts";
import type { FailedPage, FailedReport, FailedTask, FailureGroup, OpenTask } from "../../../admin/api/failures.ts";
import { describeError, VouchError } from "../../../util/errors.ts";
import { answerWithin, endsWithin } from "../../../util/waiting.ts";
import type { CellScope } from "../../../tasks/records/redrive.ts";
import { hashedTaskId, idMatcher } from "../../../tasks/records/task-id.ts";
import type { GroupOffset, TaskAdmin, TaskLog } from "../../../backends/task-log/task-log.ts";
import type { PartitionNames } from "../../topics/partition-names.ts";
import { LazyFailureIndex, type LocateEntries } from "./lazy-failure-index.ts";
import type { UnresolvedEntry } from "../../unresolved/entry-records.ts";
import type { FailureIndex, LoadedEntry } from "./failure-index.ts";
import type { Listing, ListingLag } from "./listing-lag.ts";
import { plannedAttempts, type RetriedType, shownKey, shownPreview, toFailedTask, toOpenTask } from "./shown-tasks.ts";

export interface FailedTasksOptions extends CellScope {
  readonly taskLog: Pick<TaskLog, "journal" | "admin">;
  readonly names: Pick<PartitionNames, "topics" | "toTopicPartition" | "listDeadLetterTopics">;
  /** Measures how far the list of unresolved tasks is behind the journal. Missing if no node runs. */
  readonly listing?: Listing;
  /** Missing if no node runs. */
  readonly locate?: LocateEntries;
  /** Finds the entries that an operator's decision has just ended. Missing if no node runs. */
  readonly findEnded?: (topic: string, entries: readonly UnresolvedEntry[]) => Promise<ReadonlySet<UnresolvedEntry>>;
  readonly tasks: readonly (Pick<TaskType, "deadTopic" | "parkedTopic" | "check"> & RetriedType)[];
  readonly hashesIds: boolean;
  readonly idleMs?: number;
}

export interface PageRequest {
  readonly topic: string;
  readonly group?: string | undefined;
  /** What the task ids begin with. With it, a page can be short, or empty, and still have a `next`. */
  readonly prefix?: string | undefined;
  readonly from?: number | undefined;
  readonly limit?: number | undefined;
  /** Whether the caller may see keys. */
  readonly withKeys?: boolean;
  /** Counts only together with `withKeys`. */
  readonly withPreviews?: boolean;
  readonly kind?: FailedTask["kind"] | undefined;
}

export interface UnresolvedRequest {
  readonly id: string;
  readonly topic?: string | undefined;
  readonly withRecord: boolean;
  readonly withinMs?: number;
}

/** The unresolved records of one task: dead, parked or delayed. */
export interface OpenTasks extends Pick<FailedReport, "complete" | "troubles"> {
  readonly tasks: readonly OpenTask[];
}

export interface FoundFailures {
  readonly byId: ReadonlyMap<string, readonly FailedTask[]>;
  /** A failure below this journal offset that `byId` lacks has been resolved. */
  readonly listedTo: number;
}

export const PAGE_TASKS_MAX = 1_000;
const PAGE_TASKS = 100;
/** A search by prefix reads at most this many entries for one page. */
const SEARCHED_MAX = 5_000;
const RECORDS_SHOWN_MAX = 20;
const RESPONSE_WITHIN_MS = 1_500;
/** After the wait for an update, the records of the answer still have to be read. */
const READ_WITHIN_MS = 1_000;
/** While failures pour in, an update may outlast the wait of a request. One that ended this recently then counts. */
const FRESH_MS = 2_000;
/**
 * An unused index is dropped after this time. That is much shorter than Kafka keeps the tombstones which an index must
 * read to stay correct.
 */
const IDLE_MS = 600_000;

export class FailedTasks {
  readonly #options: FailedTasksOptions;
  readonly #indexes = new Map<string, LazyFailureIndex>();
  #admin: TaskAdmin | null = null;
  #sweep: ReturnType<typeof setInterval> | undefined;
  #isClosed = false;

  constructor(options: FailedTasksOptions) {
    this.#options = options;
  }

  /** The actions share it. */
  get admin(): TaskAdmin {
    if (this.#isClosed) throw new VouchError("closed", "this node stops");
    return (this.#admin ??= this.#options.taskLog.admin());
  }

  /**
   * Returns the groups of dead and parked tasks, of one topic or of all.
   * @throws VouchError "usage" if the cell has no such topic
   */
  async report(topic?: string, withinMs: number = RESPONSE_WITHIN_MS): Promise<FailedReport> {
    const { listing } = this.#options;
    const { indexes, complete, troubles } = await this.#update(topic, withinMs, listing);
    const lags = await Promise.all(
      indexes.map(async ([name, { listedTo }]): Promise<ListingLag> => {
        if (listing === undefined || !complete) return "none";
        return listedTo === null ? "usual" : resultOr("usual", listing.lagFrom(name, listedTo));
      }),
    );
    const groups: FailureGroup[] = [];
    for (const [name, { failures }] of indexes) {
      const own = await failures.groups();
      groups.push(...own);
      if (!this.handles(name) && own.length > 0)
        troubles.push(`this node has no handler for ${name}, so it knows no check: ask a node that has the handler`);
    }
    return {
      groups: groups.sort((a, b) => b.count - a.count || (a.key < b.key ? -1 : 1)),
      complete: complete && !lags.includes("large"),
      ...(lags.some((lag) => lag !== "none") && { counting: true }),
      troubles,
    };
  }

  /** @throws VouchError "usage" if the cell has no such topic; "unavailable" during the topic's first read */
  async page(request: PageRequest): Promise<FailedPage> {
    const { topic, group, kind, from = 0, limit = PAGE_TASKS, prefix = "" } = request;
    if ((await this.#update(topic, RESPONSE_WITHIN_MS)).indexes.length === 0) return { tasks: [], next: null };
    const index = this.indexOf(topic).failures;
    if (!index.isRead) throw new VouchError("unavailable", `the node still reads the failures of ${topic}: ask again`);
    index.requireEntries();
    const most = prefix === "" ? limit : SEARCHED_MAX;
    const listed = index.list(
      from,
      most + 1,
      (its) => (group ?? its.key) === its.key && (kind ?? its.kind) === its.kind,
    );
    const entries = prefix === "" ? listed : await withPrefix(index, listed.slice(0, most), prefix);
    const found = new Map<number, FailedTask>();
    for await (const loaded of index.load(entries.slice(0, limit)))
      found.set(loaded.unresolved.record.offset, toListedFailure(loaded, request));
    return { tasks: entries.flatMap((entry) => found.get(entry) ?? []), next: entries[limit] ?? listed[most] ?? null };
  }

  /** Returns the failures of these ids, or null if they cannot be read in time. */
  findFailures(request: PageRequest, ids: readonly string[]): Promise<FoundFailures | null> {
    const read = async (): Promise<FoundFailures | null> => {
      const { indexes, complete } = await this.#update(request.topic, READ_WITHIN_MS, this.#options.listing);
      if (!complete || indexes.length === 0) return null;
      const { failures: index, listedTo } = indexes[0]![1];
      const byId = new Map(ids.map((id): [string, FailedTask[]] => [id, []]));
      for await (const [id, loaded] of index.loadTasks(ids))
        if (loaded.group !== null) byId.get(id)!.push(toListedFailure(loaded, request));
      return { byId, listedTo: listedTo ?? 0 };
    };
    return answerWithin(read(), RESPONSE_WITHIN_MS).catch(() => null);
  }

  /** Whether one of the topics is known to have failures that are not listed yet. Builds no index. */
  async isCounting(topics: readonly string[]): Promise<boolean> {
    const { listing } = this.#options;
    if (listing === undefined) return false;
    const lags = topics.map(async (topic) => listing.lagFrom(topic, await listing.listedTo(topic)));
    return (await resultOr<ListingLag[]>([], Promise.all(lags))).some((lag) => lag !== "none");
  }

  /** Returns the unresolved records of one task, as far as they are found in time. An unknown topic has none. */
  async open({ id, topic, withRecord, withinMs = RESPONSE_WITHIN_MS }: UnresolvedRequest): Promise<OpenTasks> {
    const { group, names } = this.#options;
    if (topic !== undefined && !names.topics.includes(topic)) return { tasks: [], complete: true, troubles: [] };
    const { indexes, complete } = await this.#updateTask(id, topic, withinMs);
    const troubles = indexes.flatMap(([, index]) => index.troubles);
    const tasks: OpenTask[] = [];
    const read = async ([name, index]: readonly [string, FailureIndex]): Promise<void> => {
      const attemptsMax = plannedAttempts(this.#options.tasks, name);
      try {
        const found = await Array.fromAsync(index.load(index.find(id).slice(-RECORDS_SHOWN_MAX)));
        const entries = found.map(({ unresolved }) => unresolved);
        const ended = await this.#options.findEnded?.(name, entries);
        for (const loaded of found)
          if (index.isTask(loaded.unresolved, id) && !ended?.has(loaded.unresolved))
            tasks.push({ ...toOpenTask(loaded, { topic: name, group, withRecord }), attemptsMax });
      } catch (error) {
        troubles.push(describeError(error));
      }
    };
    const isRead = await endsWithin(Promise.all(indexes.map(read)), READ_WITHIN_MS);
    const sorted = tasks.toSorted((a, b) => Date.parse(a.at) - Date.parse(b.at));
    return { tasks: sorted, complete: complete && isRead, troubles: [...new Set(troubles)] };
  }

  /**
   * Returns the errors in the dead letters of these tasks, by id, as far as they are found in time. `position` is that of
   * the record that has failed last, if it is known: for a moment, the list can still have an earlier failure.
   */
  async findErrors(
    topic: string,
    tasks: readonly { readonly id: string; readonly position: string | null }[],
    withinMs: number,
  ): Promise<ReadonlyMap<string, string>> {
    const errors = new Map<string, string>();
    const read = async (): Promise<void> => {
      const lazyIndex = this.indexOf(topic);
      await lazyIndex.updateFailures();
      const positions = new Map(tasks.map(({ id, position }) => [id, position]));
      for await (const [id, loaded] of lazyIndex.failures.loadTasks([...positions.keys()])) {
        const { kind, reason, origin } = loaded.unresolved;
        if (kind === "later" || reason === "conflict") continue;
        if ((positions.get(id) ?? origin) === origin) errors.set(id, toFailedTask(loaded, topic).error);
      }
    };
    await endsWithin(read(), withinMs);
    return errors;
  }

  /** Whether this node has a handler for the topic. */
  handles(topic: string): boolean {
    return this.#options.tasks.some((task) => task.topic === topic);
  }

  /** @throws VouchError "usage" if the cell has no such topic */
  indexOf(topic: string): LazyFailureIndex {
    const { names, tasks, hashesIds, idleMs = IDLE_MS } = this.#options;
    if (this.#isClosed) throw new VouchError("closed", "this node stops");
    const number = names.topics.indexOf(topic);
    if (number < 0) {
      const known = names.topics.join(", ");
      throw new VouchError("usage", `expected a topic of this cell (${known}), got ${JSON.stringify(topic)}`);
    }
    const lazyIndex =
      this.#indexes.get(topic) ??
      new LazyFailureIndex({
        ...this.#options,
        topic,
        laterTopic: names.toTopicPartition(toPartitionId(number, LATER_FROM)).topic,
        task: tasks.find((task) => task.topic === topic),
        storedId: hashesIds ? hashedTaskId : (id) => id,
        partitionsOf: (name) => this.partitionsOf(name),
      });
    this.#indexes.set(topic, lazyIndex);
    this.#sweep ??= setInterval(() => this.#dropIdle(performance.now() - idleMs), idleMs / 10).unref();
    lazyIndex.usedAtMs = performance.now();
    return lazyIndex;
  }

  /** 0 if there is no such topic. */
  async partitionsOf(name: string): Promise<number> {
    return (await this.admin.describeTopic(name))?.partitions ?? 0;
  }

  /** The end of each partition; none if there is no such topic. */
  async logEndsOf(name: string): Promise<readonly number[]> {
    return (await this.partitionsOf(name)) === 0 ? [] : this.admin.logEnds(name);
  }

  /** The start, the end and the cell's commit of each partition of a task topic; none if it was retired and deleted. */
  async offsetsOf(topic: string): Promise<readonly GroupOffset[]> {
    if (!this.handles(topic) && (await this.partitionsOf(topic)) === 0) return [];
    return this.admin.groupOffsets(this.#options.group, topic);
  }

  async close(): Promise<void> {
    this.#isClosed = true;
    clearInterval(this.#sweep);
    await Promise.allSettled([...this.#indexes.values().map((each) => each.close()), this.#admin?.close()]);
  }

  /** Updates the failures of one topic, or of all topics, and waits at most `withinMs` for that. */
  async #update(
    topic: string | undefined,
    withinMs: number,
    listing?: Listing,
  ): Promise<{ indexes: (readonly [string, LazyFailureIndex])[]; complete: boolean; troubles: string[] }> {
    const askedAtMs = performance.now();
    const topics = topic === undefined ? this.#options.names.topics : [topic];
    const all = topics.map((name) => [name, this.indexOf(name)] as const);
    const retired = new Set<string>();
    const updates = all.map(async ([name, lazyIndex]) => {
      if (await this.#isRetired(name, topic !== undefined)) return void retired.add(name);
      const listedTo = listing === undefined ? null : await resultOr(null, listing.listedTo(name));
      await lazyIndex.updateFailures();
      lazyIndex.listedTo = listedTo ?? lazyIndex.listedTo;
    });
    await endsWithin(Promise.all(updates), withinMs);
    const indexes = all.filter(([name]) => !retired.has(name));
    const complete = indexes.every(([, { failures }]) => failures.updatedAtMs >= askedAtMs - FRESH_MS);
    const troubles = indexes.flatMap(([, { failures }]) => failures.troubles);
    return { indexes, complete, troubles: [...new Set(troubles)] };
  }

  /** Returns an index that has the task's entries, for one topic or for each, and waits at most `withinMs` for them. */
  async #updateTask(
    id: string,
    topic: string | undefined,
    withinMs: number,
  ): Promise<{ indexes: (readonly [string, FailureIndex])[]; complete: boolean }> {
    const askedAtMs = performance.now();
    const topics = topic === undefined ? this.#options.names.topics : [topic];
    // Until a topic has answered, its whole index stands in, which a recent request may have updated.
    const found = new Map(topics.map((name) => [name, this.indexOf(name).index]));
    const over = new AbortController();
    const updates = topics.map(async (name) => {
      if (await this.#isRetired(name, topic !== undefined)) found.delete(name);
      else found.set(name, await this.indexOf(name).updateTask(id, over.signal));
    });
    await endsWithin(Promise.all(updates), withinMs);
    over.abort();
    const complete = found.values().every(({ updatedAtMs }) => updatedAtMs >= askedAtMs - FRESH_MS);
    return { indexes: [...found], complete };
  }

  /**
   * A topic without a handler is left out once it is deleted. But if the request names it, its dead letters are still
   * shown as long as `<topic>.later` exists.
   */
  async #isRetired(topic: string, isNamed: boolean): Promise<boolean> {
    if (this.handles(topic)) return false;
    const names = [this.indexOf(topic).later.name, ...(isNamed ? [] : [topic])];
    return (await resultOr([], Promise.all(names.map((name) => this.partitionsOf(name))))).includes(0);
  }

  #dropIdle(sinceMs: number): void {
    for (const [topic, lazyIndex] of this.#indexes) {
      if (!lazyIndex.isIdleSince(sinceMs)) continue;
      this.#indexes.delete(topic);
      lazyIndex.close().catch(() => undefined);
    }
  }
}

async function withPrefix(index: FailureIndex, entries: readonly number[], prefix: string): Promise<number[]> {
  const matches = idMatcher(prefix);
  const found: number[] = [];
  for await (const { taskId, record } of index.entries(entries)) if (matches(taskId)) found.push(record.offset);
  return found;
}

function toListedFailure(loaded: LoadedEntry, { topic, withKeys, withPreviews }: PageRequest): FailedTask {
  const letter = withKeys ? loaded.deadLetter : null;
  const content = letter && { key: shownKey(letter.key), ...(withPreviews && shownPreview(letter)) };
  return { ...toFailedTask(loaded, topic), ...content };
}

/** Returns `otherwise` after an error or a timeout, so that an unreachable server does not fail the whole response. */
function resultOr<Answer>(otherwise: Answer, asked: Promise<Answer>): Promise<Answer> {
  return answerWithin(asked, READ_WITHIN_MS).catch(() => otherwise);
}
