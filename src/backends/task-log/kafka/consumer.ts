/**
 * `TaskConsumer` on Kafka. It runs one `GroupSession` after the other: when a session fails, it revokes the partitions,
 * backs off, and opens a new session with new connections. Only a failed handler or a non-retriable error ends it.
 */
import { ConfigurationError, describeError, toError, VouchError } from "../../../util/errors.ts";
import { endsWithin } from "../../../util/waiting.ts";
import type {
  Assignment,
  CommitOutcome,
  ConsumerHandlers,
  ConsumerOptions,
  KnownLog,
  PartitionCommit,
  PartitionPosition,
  TaskConsumer,
} from "../task-log.ts";
import type { KafkaConnection } from "./client/client.ts";
import {
  GroupSession,
  HandlerFailure,
  MissingTopics,
  type PreviousMembership,
  type SessionHandlers,
  SubscriptionChanged,
} from "./group/group-session.ts";
import { isBusy, isNonRetriable, isGroupUsedByOthers, isAccessDenied, withCode } from "./client/kafka-errors.ts";
import { NO_OWNERSHIP } from "./group/sticky-assigner.ts";
import { sessionAdvice } from "./session-advice.ts";
import { OTHER_GROUP_WARNING } from "../group-warning.ts";
import { shellWord } from "../../../util/shell.ts";

const BACKOFF_MIN_MS = 100;
const BACKOFF_MAX_MS = 2_000;
/** Errors that usually pass soon, such as a loading group coordinator, are not logged for this many tries. */
const BUSY_TRIES_NOT_LOGGED = 3;
const OTHER_PROTOCOL =
  "a broker returns this error if another program uses the group with group.protocol=consumer: then give this " +
  `cell a group of its own (--kafka-group-id). ${OTHER_GROUP_WARNING}`;

const isUnexplained = withCode("UNKNOWN");

export class KafkaConsumer implements TaskConsumer {
  missingTopics: ReadonlySet<string> = new Set();
  readonly #connection: KafkaConnection;
  readonly #name: string;
  #options: ConsumerOptions;
  readonly #onEnded: () => void;
  readonly #stopRequested = Promise.withResolvers<void>();
  #handlers: ConsumerHandlers | null = null;
  #session: GroupSession | null = null;
  #running: Promise<void> | null = null;
  #stopping: Promise<void> | null = null;
  /**
   * True until the first join, and again after the group was found in use by others. In both cases another cell may
   * have committed in this group and left, so `checkOwner` must pass before the next join.
   */
  #mustCheckOwner = true;
  /** The call of `onRevoke` since the last `onAssign`, unless it has failed. So it is not called twice in a row. */
  #revoking: Promise<void> | null = null;
  #assigning: Promise<unknown> | null = null;

  constructor(connection: KafkaConnection, options: ConsumerOptions, onEnded: () => void) {
    this.#connection = connection;
    this.#name = `Kafka ${connection.brokers.join(",")}`;
    this.#options = options;
    this.#onEnded = onEnded;
  }

  async start(handlers: ConsumerHandlers): Promise<void> {
    if (this.#running !== null || this.#stopping !== null)
      throw new VouchError("closed", "a consumer starts only once");
    this.#handlers = handlers;
    const underWay = Promise.withResolvers<void>();
    this.#running = this.#run(handlers, () => underWay.resolve());
    await Promise.race([underWay.promise, this.#running]);
  }

  async commit(generation: number, commits: readonly PartitionCommit[]): Promise<CommitOutcome> {
    const session = this.#session;
    if (session === null) return { outcome: "refused", reason: "this consumer is in no group" };
    return session.commit(generation, commits);
  }

  subscribe(topics: readonly string[]): void {
    this.#options = { ...this.#options, topics };
    this.#session?.endWith(new SubscriptionChanged("other topics are read from now on"));
  }

  pause(topic: string, partition: number): void {
    this.#session?.positions.setPaused(topic, partition, true);
  }

  resume(topic: string, partition: number): void {
    this.#session?.resume(topic, partition);
  }

  seek(topic: string, partition: number, position: number, known?: KnownLog): void {
    this.#session?.positions.seek(topic, partition, position, known);
  }

  expectRebalance(): void {
    this.#session?.expectRebalance();
  }

  stop(): Promise<void> {
    this.#stopping ??= this.#stop();
    return this.#stopping;
  }

  async #stop(): Promise<void> {
    const session = this.#session;
    session?.suspend();
    this.#stopRequested.resolve();
    if (this.#handlers !== null) {
      // Let a running `onAssign` end before `onRevoke` begins.
      await Promise.allSettled([this.#assigning]);
      await Promise.allSettled([this.#revoke(this.#handlers)]);
    }
    await session?.close({ leave: true });
    await this.#running;
    this.#onEnded();
  }

  /** @param underWay lets `start` resolve: a session has opened, only topics are missing, or the loop has ended */
  async #run(handlers: ConsumerHandlers, underWay: () => void): Promise<void> {
    let hasWorked = false;
    let previous: PreviousMembership = { memberId: null, ownership: NO_OWNERSHIP };
    for (let failures = 0; this.#stopping === null; failures++) {
      const session = this.#newSession(handlers, previous);
      const error = await this.#runSession(session, underWay);
      if (error === null) break;
      if (session.assignments > 0) {
        failures = 0;
        hasWorked = true;
      }
      this.#mustCheckOwner = isGroupUsedByOthers(error) || (this.#mustCheckOwner && session.assignments === 0);
      // Revoke before reconnecting: the group may already have given the partitions to other members.
      session.suspend();
      const [revoked] = await Promise.allSettled([this.#revoke(handlers)]);
      const failed = revoked.status === "rejected" ? new HandlerFailure(describeError(revoked.reason)) : error;
      // An ACL that was there before can come back. If the consumer has never worked, the configuration is wrong.
      const isRetriable = !isNonRetriable(failed) || (hasWorked && isAccessDenied(failed));
      const nonRetriable = failed instanceof HandlerFailure || !isRetriable;
      await session.close({ leave: nonRetriable });
      previous = session.previousMembership;
      this.#session = null;
      if (this.#stopping !== null) break;
      if (nonRetriable) {
        this.#fail(handlers, failed);
        break;
      }
      this.#report(handlers, failed, failures);
      const backoffMs = Math.min(BACKOFF_MAX_MS, BACKOFF_MIN_MS * 2 ** failures) * (0.8 + Math.random() * 0.4);
      await endsWithin(this.#stopRequested.promise, backoffMs);
    }
    underWay();
  }

  #newSession(handlers: ConsumerHandlers, previous: PreviousMembership): GroupSession {
    const sessionHandlers: SessionHandlers = {
      onMembershipLost: () => handlers.onMembershipLost?.(),
      onRevoke: () => this.#revoke(handlers),
      onAssign: (assignment) => this.#assign(handlers, assignment),
      onMissing: (topics) => this.#reportMissing(handlers, topics),
      onBatch: (batch) => handlers.onBatch(batch),
      roomOf: (topic, partition) => handlers.roomOf?.(topic, partition) ?? Infinity,
      onProblem: (...problem) => handlers.onProblem(...problem),
      onReadError: (topic, partition, what) => handlers.onReadError(topic, partition, what),
      onWarning: (message) => {
        if (this.#stopping === null) handlers.onWarning(message);
      },
    };
    this.#session = new GroupSession(this.#connection, this.#options, sessionHandlers, previous);
    return this.#session;
  }

  /** Opens the session and waits for its end. Returns the error that ended it, or null if `stop` was called. */
  async #runSession(session: GroupSession, underWay: () => void): Promise<Error | null> {
    const stopped = this.#stopRequested.promise.then(() => null);
    const opened = session.open(this.#mustCheckOwner ? this.#checkOwner() : undefined).then(() => null, toError);
    const failedToOpen = await Promise.race([opened, stopped]);
    if (this.#stopping !== null) return null;
    if (failedToOpen === null || failedToOpen instanceof MissingTopics) underWay();
    if (failedToOpen !== null) return failedToOpen;
    return Promise.race([session.ended, stopped]);
  }

  async #checkOwner(): Promise<void> {
    try {
      await this.#options.checkOwner?.();
    } catch (error) {
      throw error instanceof ConfigurationError
        ? new HandlerFailure(error.violations.join("; "), { cause: error })
        : error;
    }
  }

  #revoke(handlers: ConsumerHandlers): Promise<void> {
    this.#revoking ??= handlers.onRevoke().catch((error: unknown) => {
      this.#revoking = null;
      throw error;
    });
    return this.#revoking;
  }

  async #assign(handlers: ConsumerHandlers, assignment: Assignment): Promise<readonly PartitionPosition[]> {
    this.#revoking = null;
    return await (this.#assigning = handlers.onAssign(assignment));
  }

  #report(handlers: ConsumerHandlers, error: Error, failures: number): void {
    if (error instanceof SubscriptionChanged) return;
    if (error instanceof MissingTopics && error.topics.length > 0) this.#reportMissing(handlers, error.topics);
    if (isBusy(error) && failures < BUSY_TRIES_NOT_LOGGED) return;
    if (isGroupUsedByOthers(error))
      return handlers.onWarning(`${this.#name}: ${groupInUseText(this.#options.groupId)}`);
    const cause = isUnexplained(error) ? `; ${OTHER_PROTOCOL}` : "";
    handlers.onWarning(
      `${this.#name}: group ${this.#options.groupId} cannot be read: ` +
        `${describeError(error)}${cause} (try ${failures + 1}; trying again)`,
    );
  }

  /** Remembers which topics are missing, and reports those that were not missing before. */
  #reportMissing(handlers: ConsumerHandlers, topics: readonly string[]): void {
    const known = this.missingTopics;
    this.missingTopics = new Set(topics);
    for (const topic of topics) {
      if (known.has(topic)) continue;
      handlers.onProblem(topic, -1, "missing-topic");
      handlers.onWarning(`${this.#name}: topic ${topic} does not exist`);
    }
  }

  #fail(handlers: ConsumerHandlers, error: Error): void {
    const cause = error instanceof HandlerFailure && error.cause !== undefined ? error.cause : error;
    const { groupId, sessionTimeoutMs } = this.#options;
    const advice = withCode("INVALID_SESSION_TIMEOUT")(error) ? `. ${sessionAdvice(sessionTimeoutMs)}` : "";
    const message = `the consumer of group ${groupId} ended: ${describeError(error)}${advice}`;
    handlers.onFatal(new VouchError("task-log", message, { cause }));
  }
}

export function groupInUseText(groupId: string): string {
  return (
    `group ${groupId} is in use by another cell or another program, and ` +
    `two cells in one group would take each other's tasks: give this cell a group of its own (--kafka-group-id), or ` +
    `stop the other (kafka-consumer-groups.sh --describe --group ${shellWord(groupId)} --members shows who it is). ` +
    OTHER_GROUP_WARNING
  );
}
