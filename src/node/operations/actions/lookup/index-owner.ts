/**
 * Asks the node that owns partition 0 of `<topic>.later` where the entries of some tasks are. It has them in its index
 * of unresolved tasks, and any other node would have to read the whole partition. `entry-lookup.ts` checks the answer.
 *
 * If a node is silent, it may be the owner. The partition's snapshot then gives the answer in its place.
 */
import type { MemberInfo } from "../../../../backends/coordinator/coordinator.ts";
import { getFromMember } from "../../../../admin/requests/node-request.ts";
import { loadSnapshotIndex, type SnapshotIndex } from "../../../delay/snapshot-index.ts";
import { type EntryLocations, findEntries, type WantedEntries } from "../../../unresolved/unresolved-task-index.ts";
import { VouchError } from "../../../../util/errors.ts";
import { escapedJson } from "../../../../util/escape.ts";
import { answerWithin } from "../../../../util/waiting.ts";
import type { LazyFailureIndex } from "../../failed/lazy-failure-index.ts";
import { HttpError, json, type Route } from "../../http/route.ts";
import { type NodeWith, peerRequestOptions } from "../../node-handle.ts";

type Node = NodeWith<"options" | "names", "coordination" | "hasher" | "self" | "unresolvedTasks">;

export interface OwnerAnswer extends EntryLocations {
  readonly bootId: MemberInfo["bootId"];
}

/** So that a URL stays below 8 kB. */
const HASHES_MAX = 250;
const HASHES = /^\d{1,10}-\d{1,10}(\.\d{1,10}-\d{1,10})*$/;
const REQUEST_TIMEOUT_MS = 1_500;
const OWNER_AWAITED_MS = 5_000;
const ASK_EVERY_MS = 100;
const SOON_MS = 300;
/** So many reminders have about 2 MB. */
const FEW_RECORDS = 5_000;
/** Leaves a story the time to read the snapshot. */
const SILENT_MS = 600;
/** Each look-up reads what was written since the snapshot was loaded. After this time, a new load is cheaper. */
const SNAPSHOT_KEPT_MS = 60_000;

/** Only other nodes call this. It is a GET, because without an admin token they may not POST. */
export const entryLocationsRoute: Route<{ readonly node: Node }> = {
  path: "/task/entries",
  access: "read",
  unlimited: true,
  respond({ query }, { node }) {
    const topic = query.get("topic") ?? "";
    const answer = locateHere(node, topic, query.has("failures") ? "failures" : parseHashes(query.get("hashes") ?? ""));
    if (answer === null) throw new HttpError(404, `this node has no index of ${escapedJson(topic)}`);
    return json(answer);
  },
};

function parseHashes(text: string): WantedEntries {
  if (!HASHES.test(text)) throw new HttpError(400, `hashes: expected a list such as 1-2.3-4, got ${escapedJson(text)}`);
  return text.split(".").map((pair) => pair.split("-").map(Number) as [number, number]);
}

/** Returns the parameter of each request. */
function toParameters(wanted: WantedEntries): string[] {
  if (wanted === "failures") return [wanted];
  return Array.from({ length: Math.ceil(wanted.length / HASHES_MAX) || 1 }, (_, i) => {
    const some = wanted.slice(i * HASHES_MAX, (i + 1) * HASHES_MAX);
    return `hashes=${some.map((hash) => hash.join("-")).join(".")}`;
  });
}

function locateHere({ parts }: Node, topic: string, wanted: WantedEntries): OwnerAnswer | null {
  const locations = parts.unresolvedTasks.locate(topic, wanted);
  return locations && { ...locations, bootId: parts.self.bootId };
}

interface View {
  readonly node: Node;
  readonly topic: string;
  /** This node's own index, whose first update reads the whole partition. */
  readonly lazyIndex: Pick<LazyFailureIndex, "updatedAtMs" | "update" | "later" | "index">;
}

interface LocateOptions {
  readonly hasSnapshot: boolean;
  /** To read the partition is better than to wait for a node that does not respond. */
  readonly isSmall?: boolean;
  readonly signal: AbortSignal;
}

/** The questions of one `locate`. */
interface Inquiry extends LocateOptions {
  readonly wanted: WantedEntries;
  /**
   * By boot id: the questions without a response. They are not repeated: a dead machine's takes long, and must not hold
   * up the others.
   */
  readonly open: Map<string, Promise<OwnerAnswer>>;
  /** By boot id and `performance.now`: when a node was asked that has given no response since. */
  readonly unansweredSinceMs: Map<string, number>;
  /** A node that may be the owner is not worth waiting for. */
  isInVain: boolean;
}

function hasSilentNode({ unansweredSinceMs }: Inquiry): boolean {
  return unansweredSinceMs.values().some((sinceMs) => performance.now() >= sinceMs + SILENT_MS);
}

export class IndexOwner {
  readonly #node: Node;
  readonly #topic: string;
  readonly #ownIndex: View["lazyIndex"];
  /**
   * By `performance.now`: since when no owner has answered. It outlasts a call, because a look-up that gives up after 2 s
   * would otherwise never begin the own read.
   */
  #unansweredSinceMs: number | null = null;
  /** All look-ups share it, until an owner answers again. `atMs` is by `performance.now`. */
  #snapshot: { readonly index: Promise<SnapshotIndex | null>; readonly atMs: number } | null = null;

  constructor({ node, topic, lazyIndex }: View) {
    this.#node = node;
    this.#topic = topic;
    this.#ownIndex = lazyIndex;
  }

  /**
   * Returns null if the caller must use this node's own index.
   *
   * A partition with a snapshot can be large, and its next owner is ready long before this node could read all of it. So
   * the question is repeated. But no owner may ever answer, so the own read begins after a while, and the first result
   * counts.
   */
  async locate(storedIds: ReadonlySet<string> | "failures", options: LocateOptions): Promise<OwnerAnswer | null> {
    const { hasSnapshot, signal } = options;
    const isRead = (): boolean => this.#ownIndex.updatedAtMs > -Infinity;
    if (isRead()) return null;
    const { names, parts } = this.#node;
    const topicIndex = names.topics.indexOf(this.#topic);
    const wanted =
      storedIds === "failures" ? storedIds : [...storedIds].map((id) => parts.hasher.taskIdPair(topicIndex, id));
    const awaitedMs = this.#expectsOwner ? OWNER_AWAITED_MS : 0;
    const inquiry: Inquiry = { ...options, wanted, open: new Map(), unansweredSinceMs: new Map(), isInVain: false };
    const askOnce = (): Promise<OwnerAnswer | null> => {
      const answer = Promise.any(this.#askOthers(inquiry)).catch(() => null);
      const pause = hasSnapshot ? Bun.sleep(ASK_EVERY_MS).then(() => null) : answer;
      return Promise.race([answer.then((each) => each ?? pause), pause]);
    };
    let ownRead: Promise<void> | undefined;
    let hasTriedSnapshot = false;
    do {
      let found = locateHere(this.#node, this.#topic, wanted) ?? (await askOnce());
      if (found === null && hasSnapshot && !hasTriedSnapshot && hasSilentNode(inquiry)) {
        hasTriedSnapshot = true;
        found = await this.#locateInSnapshot(wanted);
      }
      signal.throwIfAborted();
      if (found !== null || !hasSnapshot) {
        this.#unansweredSinceMs = null;
        if (!hasTriedSnapshot) this.#snapshot = null;
        return found;
      }
      this.#unansweredSinceMs ??= performance.now();
      if (inquiry.isInVain || performance.now() >= this.#unansweredSinceMs + awaitedMs)
        ownRead ??= this.#ownIndex.update();
    } while (!isRead());
    return null;
  }

  /**
   * `locate` for a request that only shows tasks, and cannot wait long. This node rather reads a small partition than
   * waits for a silent owner.
   */
  async locateSoon(storedIds: ReadonlySet<string> | "failures", signal: AbortSignal): Promise<OwnerAnswer | null> {
    if (this.#ownIndex.updatedAtMs > -Infinity) return null;
    const stored = this.#node.parts.unresolvedTasks.stored(this.#topic);
    const progress = await answerWithin(stored, SOON_MS).catch(() => null);
    const hasSnapshot = progress === null || progress.snapshot !== undefined; // in doubt, the partition is large
    const isSmall = progress !== null && progress.end - progress.first <= FEW_RECORDS;
    const answer = this.locate(storedIds, { hasSnapshot, isSmall, signal });
    return hasSnapshot ? answer : answerWithin(answer, SOON_MS).catch(() => null);
  }

  async #locateInSnapshot(wanted: WantedEntries): Promise<OwnerAnswer | null> {
    if (this.#snapshot === null || performance.now() >= this.#snapshot.atMs + SNAPSHOT_KEPT_MS)
      this.#snapshot = { index: this.#loadSnapshot().catch(() => null), atMs: performance.now() };
    const { index, atMs } = this.#snapshot;
    const loaded = await index;
    if (loaded === null) return null;
    // Each load has a version of its own, which no owner's index has.
    const { bootId } = this.#node.parts.self;
    return { offsets: findEntries(loaded.table, wanted), lastRead: loaded.lastRead, bootId, version: -atMs };
  }

  async #loadSnapshot(): Promise<SnapshotIndex | null> {
    const { names, options, parts } = this.#node;
    const { later, index } = this.#ownIndex;
    const topicIndex = names.topics.indexOf(this.#topic);
    return loadSnapshotIndex({
      later,
      group: options.consumer.groupId,
      dedupEpoch: options.dedupEpoch,
      pointer: (await parts.unresolvedTasks.stored(this.#topic)).snapshot,
      storedId: (id) => index.storedId(id),
      hashOf: (id) => parts.hasher.taskIdPair(topicIndex, id),
      hashKey: (key) => parts.hasher.hashKey(key),
    });
  }

  /** Whether the topic will have an owner that this node can ask. Without the topic's handler, it cannot know that. */
  get #expectsOwner(): boolean {
    const { options, parts } = this.#node;
    return (
      options.tasks.some(({ topic }) => topic === this.#topic) &&
      parts.coordination.lastView.members.every(
        ({ nodeId, httpAddress }) => nodeId === options.nodeId || httpAddress !== "",
      )
    );
  }

  /** A question fails if the node is not the owner, is still reading, or is unreachable. */
  #askOthers(inquiry: Inquiry): Promise<OwnerAnswer>[] {
    const { coordination, self } = this.#node.parts;
    return coordination.lastView.members
      .filter(({ nodeId }) => nodeId !== self.nodeId)
      .map((member) => inquiry.open.getOrInsertComputed(member.bootId, () => this.#ask(member, inquiry)));
  }

  /** If it takes several requests, the answer is as old as the first. */
  async #ask(member: MemberInfo, inquiry: Inquiry): Promise<OwnerAnswer> {
    const { wanted, isSmall = false, signal } = inquiry;
    const options = peerRequestOptions(this.#node.options, signal);
    const answers: OwnerAnswer[] = [];
    for (const parameter of toParameters(wanted)) {
      const path = `${entryLocationsRoute.path}?topic=${this.#topic}&${parameter}`;
      inquiry.unansweredSinceMs.getOrInsert(member.bootId, performance.now());
      const { body, refusal } = await getFromMember(member, path, isSmall ? SOON_MS : REQUEST_TIMEOUT_MS, options);
      const answer = body as OwnerAnswer | null;
      const isSilent = answer === null && refusal === undefined;
      if (!isSilent) inquiry.unansweredSinceMs.delete(member.bootId);
      if (answer?.bootId !== member.bootId || answer.version !== (answers[0] ?? answer).version) {
        inquiry.isInVain ||= isSmall && isSilent;
        inquiry.open.delete(member.bootId);
        throw new VouchError("unavailable", `node ${member.nodeId} has no index of ${this.#topic}`);
      }
      answers.push(answer);
    }
    return { ...answers[0]!, offsets: answers.flatMap(({ offsets }) => offsets) };
  }
}
