// Generated from src by `npm run generate`; do not edit it here.
/* oxlint-disable */
/// <reference lib="esnext.disposable" />

/** The Buffer of Node.js, if the project has its types. */
type Buffer = typeof globalThis extends { Buffer: { isBuffer(value: unknown): value is infer B } } ? B : Uint8Array;

/** Never change the order: nodes send the index. */
export declare const ACTIONS: readonly ["rerun", "rerun-did-not-happen", "happened", "did-not-happen", "dismiss", "cancel", "reschedule"];

/** Port 0 means any free port. */
export declare interface Address {
    readonly host: string;
    readonly port: number;
}

/** These fields are Markdown, and only the manual has them. */
export declare interface AlarmDescription extends AlarmSummary {
    readonly cause: string;
    /** Each begins with a quoted log line. */
    readonly messages?: readonly string[];
    /** Continues `advice`. */
    readonly moreAdvice?: string;
}

export declare type AlarmName = keyof typeof ALARMS;

/** The most serious alarm is first. */
export declare const ALARMS: Readonly<Record<"calls-lost" | "check-follow-ups" | "check-misses" | "check-outage" | "clock" | "coalesce" | "commit-fatal" | "copies-gone" | "dedup-window" | "event-loop" | "file" | "foreign-commit" | "handler-hangs" | "ids-deleted" | "journal" | "kafka-login" | "later" | "no-handler" | "offsets-lost" | "order" | "out-of-range" | "outbox" | "partition-unavailable" | "position-below-from" | "quota" | "retention" | "rights" | "schedule" | "set-aside-refused" | "stalled" | "start-at" | "stray-errors" | "takeover-refused" | "ticks-skipped" | "too-few-nodes" | "topic-fails" | "topic-settings" | "trimming" | "truncated" | "twins-apart" | "unreadable" | "verdicts", AlarmDescription>>;

export declare interface AlarmSummary {
    readonly level: Problem["level"];
    /** `{nodes}` is replaced by the nodes that have raised the alarm, and `{subjects}` by its subjects. */
    readonly headline: string;
    /** `{errors}` is replaced by advice for the errors of the subjects. */
    readonly advice: string;
}

/** What the types of sending need of a task definition. */
export declare interface AnyDefinition {
    readonly topic: string;
    execute(task: never, context: never): unknown;
}

export declare type AnyTasks = AnyDefinition | readonly AnyDefinition[];

export declare interface AskedEnd extends TaskEnd {
    readonly asked: boolean;
    /** As in `TaskRecordReport`. */
    readonly origin?: string;
}

/**
 * A holder's statement about a task. Besides the final states: it has not started the task ("pending"), runs it, ended
 * its run in doubt ("unknown", "threw", "aborted"), gives it back and will not start it ("refused"), or has nothing to
 * state ("absent").
 */
export declare type Attestation = FinalState | "pending" | "running" | "unknown" | "threw" | "aborted" | "refused" | "absent";

export declare interface BatchContext<App = unknown> {
    /** Aborted with the signal of any of the tasks. */
    readonly signal: AbortSignal;
    readonly app: App;
    /** The context of each task, in their order. */
    readonly contexts: readonly TaskContext<App>[];
    /** Await this right before you compute: see `TaskContext`. One call serves the whole batch. */
    readonly yieldTurn: () => Promise<void>;
}

/**
 * Returns an `execute` that gives `handler` the tasks of a topic in batches. `handler` returns nothing if all are done,
 * or one outcome for each task, or the result of `Promise.allSettled`. If it throws, half the work may be done, so the
 * outcome of each task is unknown. That holds for `NothingHappened`, `Snooze` and `FailedForGood` too.
 *
 * @throws VouchError "task-module" if an argument is not usable
 * @example
 * ```ts
 * import { batched, defineTasks } from "vouch";
 *
 * declare function insertReadings(rows: object[]): Promise<void>;
 *
 * export default defineTasks<{ degrees: number }>({
 *   topic: "readings",
 *   execute: batched(async (tasks) => {
 *     const rows = tasks.map(({ reference, payload }) => ({ reference, degrees: payload.degrees }));
 *     await insertReadings(rows);
 *   }),
 *   onError: "unknown",
 *   onUnknown: "park",
 * });
 * ```
 */
export declare function batched<T = unknown, App = unknown>(handler: BatchHandler<T, App>, options?: BatchOptions): (task: Task<T>, context: TaskContext<App>) => Promise<void>;

export declare type BatchHandler<T, App = unknown> = (tasks: readonly Task<T>[], context: BatchContext<App>) => Returned | PromiseLike<Returned>;

export declare interface BatchOptions {
    /** The most tasks in one batch. Each takes a slot, so `concurrency` limits a batch too. Default: 100. */
    readonly size?: number | undefined;
    /** How long the first task of a batch waits for more. Default: 10, or less while tasks come one by one. */
    readonly waitMs?: number | undefined;
}

/** An error counts as if the task's own handler had thrown it. `undefined` means that the outcome is unknown. */
export declare type BatchOutcome = "executed" | Error | undefined;

export declare interface Cancellation {
    /**
     * - cancelled: the task will not run unless it is sent again, for example by a parent task that runs again.
     * - too-late: it has ended, may have had its effect, or still runs at the end of the call's time. The text says
     *   which. With `force`, it gets no further attempt all the same.
     * - not-found: the cell knows no task with this id.
     */
    readonly outcome: "cancelled" | "too-late" | "not-found";
    /** One sentence that explains the outcome to a reader. */
    readonly text: string;
}

export declare interface CancelOptions {
    /** After the answer, no further attempt of the id or its replays starts, until it is sent again or rerun. */
    readonly force?: boolean | undefined;
    /**
     * Only with `force`: also closes the id's dead letter, so that no rerun runs it. The outcome is then "cancelled". A
     * task that may have had its effect stays open, marked as cancelled: only a rerun by its id runs it.
     */
    readonly closeDead?: boolean | undefined;
    /** The reason, for the journal: at most 1,000 characters. It can be dropped if hundreds of cancels wait in a backlog. */
    readonly why?: string | undefined;
}

/** What the user's check returns for a task in doubt. */
export declare type CheckAnswer = "executed" | "not-executed" | "unknown";

/**
 * "none": the check threw, was too slow, or returned no valid answer. "invalid": the record has no usable id or time.
 */
export declare type CheckResult = CheckAnswer | "none" | "invalid";

/**
 * The leader's answer to a node that asks about one task. It is an instruction, not a state: the leader derives it from
 * the task's `GrantPhase` and from the journal. See docs/internals/protocol.md#the-states-of-a-task.
 */
export declare const ClaimVerdict: {
    readonly granted: 1;
    readonly doubtful: 2;
    readonly adopted: 3;
    readonly committed: 5;
    readonly executed: 6;
    readonly wait: 7;
    readonly poison: 8;
    readonly refused: 9;
    readonly conflict: 10;
    readonly duplicate: 11;
    readonly full: 12;
    readonly failed: 13;
    readonly unclear: 14;
    readonly park: 15;
    readonly announce: 16;
    readonly counts: 17;
    readonly stale: 18;
    readonly tooLate: 19;
};

export declare type ClaimVerdict = (typeof ClaimVerdict)[keyof typeof ClaimVerdict];

/** The functions do not use `this`, so they can be destructured. */
export declare interface Client<Tasks extends AnyTasks = AnyDefinition> extends Questions<Tasks> {
    /**
     * Resolves when the task is stored. The payload is sent as JSON, unless it is bytes.
     * @throws SendError
     */
    readonly send: <Topic extends TopicOf<Tasks>>(topic: Topic, payload: PayloadOf<Tasks, Topic>, options?: SendOptions) => Promise<Sent>;
    /**
     * Resolves when all tasks are stored. It times out only after `timeoutMs` without progress. It is no transaction: an
     * error's `unconfirmed` has the indexes of the tasks that may be missing.
     * @throws SendError
     */
    readonly sendMany: <Topic extends TopicOf<Tasks>>(topic: Topic, tasks: readonly NewTask<PayloadOf<Tasks, Topic>>[]) => Promise<Sent[]>;
    /** Rejects each open `wait`, waits for the other calls that have begun, and disconnects. */
    readonly close: () => Promise<void>;
}

/** `connect` of pg has a second form, with a callback. */
export declare type ClientOf<Pool> = Pool extends {
    connect(): Promise<infer Client>;
    connect(callback: never): void;
} ? Client : PostgresClient;

/** Give `kafkaBrokers`, `node` or both. With both, tasks go to Kafka. Urgent ones and questions go to a node. */
export declare interface ClientOptions extends KafkaOptions {
    /** The HTTP port of a node, such as `http://127.0.0.1:7480`. Of several, the client uses one that answers. */
    readonly node?: string | URL | readonly (string | URL)[] | undefined;
    /** What the nodes' `--admin-token-file` holds. A function is called for each request, so the token can change. */
    readonly adminToken?: string | (() => string) | undefined;
    /** In place of `adminToken`: what `--client-token-file` holds. It allows only what a client needs. */
    readonly clientToken?: string | (() => string) | undefined;
    /** PEM file with the CAs that sign the nodes' certificates. Changes of it are picked up. Default: the system's. */
    readonly httpCaFile?: string | undefined;
    /** A node's certificate may be for this name instead of the host in `node`. */
    readonly httpServerName?: string | undefined;
    /** How long a call keeps trying. Default: 30,000, and 60,000 for a cancel, which may have to wait for late effects. */
    readonly timeoutMs?: number | undefined;
    /** While sends of this size wait, further sends fail at once. Default: 64 MiB. */
    readonly queueBytesMax?: number | undefined;
}

/** Lists every violation of a configuration, not only the first. */
export declare class ConfigurationError extends VouchError {
    readonly violations: readonly string[];
    constructor(violations: readonly string[]);
}

export declare type CoreCounters = NodeCounters & TopicCounters;

export declare interface CoreStatus {
    readonly incarnation: Incarnation;
    readonly role: Role;
    readonly epoch: number;
    /** "" if this node knows no leader */
    readonly leader: Incarnation;
    readonly member: boolean;
    readonly leaseRemainingMs: number;
    readonly leaseNumber: number;
    readonly running: number;
    readonly inFlight: number;
    readonly doubtful: number;
    readonly checksRunning: number;
    readonly checksWaiting: number;
    readonly oldestDoubtMs: number;
    readonly oldestUnfinishedMs: number;
    /** what keeps this node from starting tasks; "" if nothing does */
    readonly waitingFor: string;
    readonly waitCode: NodeWait["code"];
    /** How long the leader's verdicts took: one count per bucket of VERDICT_BOUNDS_MS, and one for longer times. */
    readonly verdicts: HistogramCounts;
    /** the age of the oldest claim that has no verdict yet */
    readonly oldestAskMs: number;
    readonly filterFill: number;
    readonly filterFalsePositiveRate: number;
    readonly partitions: readonly PartitionStatus[];
    readonly topicWaits: readonly TopicWait[];
    /** True while this node's commits wait for a record that the journal lost. */
    readonly lacksRows: boolean;
    /** This node's suspicions of the last ten minutes, the oldest first. */
    readonly suspicions: readonly SuspicionStatus[];
    /** null unless this node leads */
    readonly leaderStatus: LeaderStatus | null;
    readonly counters: Readonly<CoreCounters>;
    readonly doubtsSettled: Readonly<DoubtsSettled>;
    readonly tasksDropped: Readonly<NoRuns>;
}

/** A process that has left the cell without a clean stop. */
export declare interface Crash {
    readonly nodeId: string;
    /** Counts from when a node noticed the crash. If no other node was running, that was at the next start. */
    readonly agoMs: number;
}

/**
 * Makes a client, which connects when it is first used. `Tasks` is the type of a task module's default export.
 * @throws ConfigurationError
 * @example
 * ```ts
 * import { createClient } from "vouch/client";
 * import type payments from "./payments.ts";
 *
 * const client = createClient<typeof payments>({ node: "http://127.0.0.1:7480" });
 * await client.send("payments", { cents: 500 }, { id: "order-1" });
 * console.log(await client.wait("payments", "order-1"));
 * await client.close();
 * ```
 */
export declare function createClient<Tasks extends AnyTasks = AnyDefinition>(options: ClientOptions): Client<Tasks>;

/**
 * Serves task definitions to a node that has `httpTasks` or `--post`. One URL serves all topics and their checks.
 * @throws ConfigurationError; VouchError "task-module" if a definition is not usable, or has a key that only a node
 * can apply, such as `retry` or `onFailed`
 */
export declare function createHandler(tasks: Tasks, options: HandlerOptions): Handler;

/**
 * Builds the context of a first attempt, for a test that calls a handler itself. `given` replaces any of its members.
 * The default `send` throws, so that no follow-up is lost unseen: give your own, or use a test cell.
 * @example
 * ```ts
 * import { createTestContext } from "vouch/test";
 *
 * export const context = createTestContext({ app: { currency: "EUR" }, isLastAttempt: true });
 * ```
 */
export declare function createTestContext<App = unknown>(given?: Partial<TaskContext<App>>): TaskContext<App>;

export declare type DecisionAction = (typeof ACTIONS)[number];

/** How far back a topic recognises duplicates. */
export declare interface DedupWindow {
    readonly topic: string;
    readonly ids: number;
    readonly ageMs: number;
    /** True if the topic has used up its share of `--remember`, so that new task ids push old ones out. */
    readonly isFull: boolean;
}

/**
 * Gives a task definition its types and returns it unchanged. The payload has the type of the schema's output.
 * @example
 * ```ts
 * import { defineTasks } from "vouch";
 * import { z } from "zod";
 *
 * export default defineTasks({
 *   topic: "greetings",
 *   schema: z.object({ name: z.string() }),
 *   execute: (task, { log }) => log.info(`Hello, ${task.payload.name}`),
 *   onUnknown: "execute",
 * });
 * ```
 */
export declare function defineTasks<Schema extends StandardSchema, Topic extends string = string, App = unknown>(definition: WithSchema<TaskDefinition<OutputOf<Schema>, Topic, App>, Schema>): TaskDefinition<OutputOf<Schema>, Topic, App> & {
    readonly schema: Schema;
};

/**
 * Gives a task definition its types and returns it unchanged. TypeScript infers all type arguments or none: for a
 * client that knows the topic, write `defineTasks<Payment, "payments">`, and with `setup`,
 * `defineTasks<Payment, "payments", Pool>`.
 * @example
 * ```ts
 * import { defineTasks } from "vouch";
 *
 * const url = "https://bank.example/payments";
 *
 * export default defineTasks<{ cents: number }>({
 *   topic: "payments",
 *   async execute({ reference, payload }, { signal }) {
 *     const response = await fetch(url, { method: "POST", body: JSON.stringify({ ...payload, reference }), signal });
 *     if (!response.ok) throw new Error(`the bank answered ${response.status}`);
 *   },
 *   async check({ reference }, { signal }) {
 *     const response = await fetch(`${url}?reference=${encodeURIComponent(reference)}`, { signal });
 *     if (!response.ok) throw new Error(`the bank answered ${response.status}`);
 *     const payments = (await response.json()) as { reference: string }[];
 *     return payments.some((payment) => payment.reference === reference) ? "executed" : "not-executed";
 *   },
 *   onUnknown: "park",
 * });
 * ```
 */
export declare function defineTasks<T = unknown, Topic extends string = string, App = unknown>(definition: TaskDefinition<T, Topic, App>): TaskDefinition<T, Topic, App>;

export declare type DefinitionOf<Tasks> = Tasks extends readonly (infer Definition)[] ? Definition : Tasks;

/** The outcomes that an operator sees. If a task has several, the one that comes first in this list is shown. */
export declare const DISPLAY_OUTCOMES: readonly ["executed", "checked", "closed", "cancelled", "parked", "unclear", "dropped", "dead", "duplicate", "later", "passed-by", "decided"];

export declare type DisplayOutcome = (typeof DISPLAY_OUTCOMES)[number];

export declare type DoubtsSettled = ReturnType<typeof newSettled>;

export declare interface DoubtView {
    readonly ageMs: number;
    /** how often the node has asked the leader about the task */
    readonly asks: number;
    /** the leader's last verdict; "" if there is none yet */
    readonly verdict: keyof typeof ClaimVerdict | "";
    readonly verdictAgeMs: number | null;
    /** the leader may have granted the task to this node, but no grant has arrived */
    readonly verdictLost: boolean;
    /** an earlier attempt has ended with an unknown outcome */
    readonly ranUnknown: boolean;
    readonly checks: number;
    /** checks that gave no usable answer */
    readonly uselessChecks: number;
    readonly checkAnswer: CheckResult | "";
    readonly checkRuns: boolean;
}

export declare type EndName = keyof typeof JournalOutcome;

export declare type EndState = "executed" | "dead" | "parked" | "dropped" | "cancelled" | "closed";

/**
 * Stores a task in the outbox. It is sent if `tx` commits, and never if it is rolled back. With a type argument, topic
 * and payload are checked: `enqueue<typeof tasks>(tx, "mails", …)`.
 * @throws SendError for bad input, before any query; otherwise what `tx.query` throws
 */
export declare function enqueue<Tasks extends AnyTasks = AnyDefinition>(tx: OutboxTransaction, topic: TopicOf<Tasks>, payload: PayloadOf<Tasks>, options?: SendOptions): Promise<Sent>;






/** The task's entry in this node's replica of the grant table. */
export declare interface EntryView {
    readonly phase: PublicName<keyof typeof GrantPhase | FinalState>;
    readonly holder: Incarnation;
    readonly epoch: number;
    /** the grant number */
    readonly stamp: number;
    readonly dirty: boolean;
    readonly unknownRuns: number;
    readonly attempts: number;
}

export declare type ErrorCode = "configuration" | "usage" | "task-module" | "unavailable" | "protocol" | "refused" | "fenced" | "task-log" | "data-dir" | "closed";

export declare interface ErrorOption {
    /** Adds a dead or parked task's `error` to the answer. An error can quote a secret, so show it to no stranger. */
    readonly withError?: boolean | undefined;
}

/**
 * Throw this error when nothing happened and no further attempt can succeed. The record goes to `<topic>.dead` at once.
 */
export declare class FailedForGood extends Error {
    readonly name = "FailedForGood";
    readonly [OUTCOME_MARKER] = "failed-for-good";
}

export declare interface FailedReplay extends RelatedTask {
    readonly state: "dead" | "parked";
}

export declare interface FailedTask extends Pick<FailureGroup, "topic" | "kind" | "reason" | "rerunNeeds"> {
    readonly id: string;
    /** The `key` of the task's group. */
    readonly group: string;
    /** Class and message; "" if there is none. */
    readonly error: string;
    /** Its dead letter has expired or was deleted, so the task can only be closed. */
    readonly deadLetterGone?: true;
    /** Who has cancelled it with `closeDead`, which could not close it. Only a rerun by its id runs it. */
    readonly cancelled?: Operator;
    readonly attempts: number;
    /** The position of the task's original record, as topic:partition:offset. */
    readonly origin: string;
    readonly at: string;
    /** As in `FailureGroup`, for an action on this task alone. */
    readonly asOf: number;
    /** Only for a call of `onFailed`: the task that it is about. */
    readonly failedTask?: RelatedTask;
    /** As in `ListedTask`. */
    readonly key?: ShownBytes | null;
    /** As in `ListedTask`. */
    readonly preview?: ShownBytes | null;
}

/** Unresolved tasks with the same reason, whose errors differ only in numbers and ids. */
export declare interface FailureGroup {
    /** A hash that identifies the group. It is the same on every node. */
    readonly key: string;
    readonly topic: string;
    readonly kind: "dead" | "parked";
    /** As in the header `vouch-reason`. */
    readonly reason: string;
    /** The error with placeholders for numbers and ids; "" if the tasks have no error. */
    readonly error: string;
    readonly count: number;
    /** How many of them are marked as cancelled. Missing if none is. */
    readonly cancelledCount?: number;
    readonly oldestAt: string;
    readonly newestAt: string;
    readonly exampleId: string;
    /**
     * The journal offset of the group's newest row. The report has the topic's failures up to this offset, but may be
     * behind for other topics. An action with this `asOf` leaves out tasks that fail later.
     */
    readonly asOf: number;
    /**
     * What a rerun requires. "did-not-happen": the operator must state this, because the tasks may have run and the topic
     * has no check. "new-id": they cannot be rerun, because they are conflicts or have no valid task id.
     */
    readonly rerunNeeds: "nothing" | "did-not-happen" | "new-id";
}

/**
 * The fencing token of one attempt. Each new grant of a task has a larger token than all earlier grants. So a sink that
 * remembers the largest token per task and refuses smaller ones is safe without any time limits.
 */
export declare class FencingToken {
    readonly epoch: number;
    readonly sequence: number;
    constructor(epoch: number, sequence: number);
    /** Reads what `toString` wrote. Returns null for any other text. */
    static parse(text: string): FencingToken | null;
    /** Negative if this token is older than `other`, 0 if both are equal, positive if this token is newer. */
    compare(other: FencingToken): number;
    /** `<epoch>-<sequence>`, 16 digits each, so that the texts sort like the tokens. */
    toString(): string;
    toJSON(): string;
}

/** A final state has the same name in a node's `PartitionState`, in the grant table and in an attestation. */
export declare type FinalState = Exclude<keyof typeof GrantPhase, "granted" | "executing"> | "delayed";

/** The executed record that has the same task id. */
export declare interface FirstRecord {
    readonly partition: number;
    readonly offset: number;
    readonly at: string | null;
}

/** How long a task waited for its first start, or has waited so far. */
export declare interface FirstWait {
    readonly topic: string;
    readonly since: "sent" | "due";
    readonly ms: number;
    readonly hasStarted: boolean;
}

/** A task that a handler or a check has sent with `context.send`. */
export declare interface FollowUp {
    readonly topic: string;
    readonly id: string;
    readonly payload: unknown;
    /** The option of that name, as a time in ISO 8601. */
    readonly runAt?: string;
    readonly urgent?: true;
}

export declare interface FollowUpOptions extends SendOptions {
    /**
     * Distinguishes the tasks that one run sends to one topic. It must be the same in every run. It cannot be combined
     * with `id`.
     */
    readonly name?: TextOrInteger;
}

export declare interface FollowUpState extends RelatedTask, TaskStatus {
    /** 1 for a follow-up of the story's task, 2 for one of that follow-up, and so on. */
    readonly depth: number;
    /** It has sent follow-ups that are not listed. */
    readonly hasMoreFollowUps: boolean;
}

/**
 * The state of a task's entry in the grant table, which the leader replicates. It is coarser than the node's own
 * `LocalTaskState`, and lives only until the task is committed; the lasting result is the `JournalOutcome`. See
 * docs/internals/protocol.md#the-states-of-a-task.
 */
export declare const GrantPhase: {
    readonly granted: 0;
    /**
     * The holder has reported that it works on the task; with `FREE_FLAG`, it may have run before the cell lost its grant
     * table.
     */
    readonly executing: 1;
    readonly executed: 2;
    readonly alreadyDone: 3;
    readonly dead: 4;
    readonly parked: 5;
    readonly unclear: 6;
    readonly recorded: 7;
};

export declare type GrantPhase = (typeof GrantPhase)[keyof typeof GrantPhase];

export declare interface Handler {
    /** Takes the request and the response of `node:http`, Express or Fastify. A POST runs a task, a GET its check. */
    (request: object, response: object): Promise<void>;
    /** Resolves when each `setup` has run, or rejects with its error. Requests wait for it. */
    readonly ready: Promise<void>;
    /**
     * Refuses new requests, waits for those that have begun and for the nodes to stop sending, and calls each `close`.
     */
    readonly close: () => Promise<void>;
}

export declare interface HandlerOptions {
    /** Callers must send `Authorization: Bearer <secret>`. Required: `undefined` is refused. */
    readonly secret: string | undefined;
    /** Gets the lines of `context.log`, and the errors that answer 500. Default: `console`. */
    readonly logger?: TaskLogger | undefined;
}

export declare type HeaderValues = Readonly<Record<string, string>>;

/** One count per bound, and one for longer times. The counts are not cumulative. */
export declare interface HistogramCounts {
    readonly counts: readonly number[];
    readonly sumMs: number;
}

/** Where a page begins. */
export declare interface HistoryCursor {
    readonly from: number;
    readonly skip: number;
}

export declare interface HistoryPage {
    readonly topics: readonly string[];
    readonly tasks: readonly TaskEnd[];
    /** Missing if there are none, or if the request filters by outcome. */
    readonly pauses?: readonly PauseEntry[];
    readonly next: HistoryCursor | null;
}

export declare interface HistoryQuery {
    readonly topic: string;
    readonly outcomes: readonly DisplayOutcome[];
    readonly sinceMs: number;
    readonly untilMs: number;
    readonly page: HistoryCursor;
    /** If above 0, the pages go backwards from the end of the journal, and a page may end once it has this many tasks. */
    readonly newest?: number;
}

export declare type HttpHeaders<T = unknown> = HeaderValues | ((task: Task<T>, context: TaskContext) => HeaderValues | PromiseLike<HeaderValues>);

export declare interface HttpTaskDefinition<T = unknown, Topic extends string = string, App = unknown> extends Omit<TaskDefinition<T, Topic, App>, "execute" | "check"> {
    /** Gets a POST for each attempt. The body is the record's value. */
    readonly execute: string | URL;
    /** Gets a GET with `?idempotency_key=…`. Answers 200 with `executed`, `not-executed` or `unknown`. */
    readonly check?: string | URL | undefined;
    /** More headers for both requests, such as `Authorization`. A function is called before each request. */
    readonly headers?: HttpHeaders<T> | undefined;
}

/**
 * Defines tasks that a service runs. A record that does not fit the schema is dead, and the service never sees it.
 * @example
 * ```ts
 * import { httpTasks } from "vouch";
 * import { z } from "zod";
 *
 * const schema = z.object({ to: z.email() });
 * export default httpTasks({ topic: "emails", schema, execute: "http://127.0.0.1:8000/send", onUnknown: "drop" });
 * ```
 */
export declare function httpTasks<Schema extends StandardSchema, Topic extends string = string, App = unknown>(definition: WithSchema<HttpTaskDefinition<OutputOf<Schema>, Topic, App>, Schema>): TaskDefinition<OutputOf<Schema>, Topic, App> & {
    readonly schema: Schema;
};

/**
 * Defines tasks that a service runs, in any language. The status of its response says how an attempt ended.
 * @throws VouchError "task-module" if a URL or a header is not usable
 * @example
 * ```ts
 * import { httpTasks } from "vouch";
 *
 * export default httpTasks({
 *   topic: "payments",
 *   execute: "http://127.0.0.1:8000/pay",
 *   check: "http://127.0.0.1:8000/check",
 *   onUnknown: "park",
 * });
 * ```
 */
export declare function httpTasks<T = unknown, Topic extends string = string, App = unknown>(definition: HttpTaskDefinition<T, Topic, App>): TaskDefinition<T, Topic, App>;

/** One life of a node's process, as `nodeId/bootId`. A node gets a new boot id with every start. */
export declare type Incarnation = string;

export declare type InputOf<Definition> = Definition extends {
    readonly schema: {
        readonly "~standard": {
            readonly types?: infer Types;
        };
    };
} ? NonNullable<Types> extends {
    readonly input: infer Input;
} ? Input : unknown : Definition extends {
    execute(task: infer Task, context: never): unknown;
} ? [Task] extends [never] ? unknown : Task extends {
    readonly payload: infer Payload;
} ? Payload : unknown : never;

/** The rows that the journal has about the task. */
export declare interface JournalAnswer {
    readonly ends: readonly AskedEnd[];
    /** Why rows can be missing in `ends`; "" if none is missing. The key is public JSON, so it keeps its name. */
    readonly trouble: string;
}

/**
 * How a task ended, as stored in a row of the journal. This is the lasting and most detailed form: an `AttemptResult`
 * is about one call of the handler, and a `GrantPhase` lives only until the commit. Fields that hold such a value are
 * often called `end`. See docs/internals/protocol.md#the-states-of-a-task. Never reuse a number: old rows stay in the
 * journal.
 */
export declare const JournalOutcome: {
    readonly executed: 1;
    readonly checked: 2;
    readonly duplicate: 3;
    readonly dropped: 4;
    readonly dead: 5;
    readonly deadUnclear: 6;
    readonly parked: 7;
    readonly conflict: 8;
    readonly executedElsewhere: 9;
    readonly failedElsewhere: 10;
    readonly unclearElsewhere: 11;
    readonly invalid: 12;
    readonly failedForGood: 13;
    readonly poison: 14;
    readonly postponed: 15;
    readonly postponedUnclear: 16;
    readonly hanging: 17;
    readonly hangEnded: 18;
    readonly passedBy: 19;
    readonly decided: 20;
    readonly happened: 21;
    readonly notHappened: 22;
    readonly dismissed: 23;
    readonly stale: 24;
    readonly cancelling: 25;
    readonly cancelled: 26;
    readonly tooLate: 27;
    readonly filtered: 28;
    readonly rescheduled: 29;
    readonly doubtKept: 30;
};

export declare type JournalOutcome = (typeof JournalOutcome)[keyof typeof JournalOutcome];

export declare type KafkaConfig = OptionValues<typeof kafkaOptions>;

export declare type KafkaOptions = {
    readonly [Key in keyof Pick<NodeOptions, keyof KafkaConfig>]?: NodeOptions[Key] | undefined;
};

export declare const kafkaOptions: {
    kafkaBrokers: {
        type: OptionType<readonly string[]>;
        default: NoInfer<readonly string[]>;
        unit?: string;
        description: string;
        group: string;
        environment?: string;
        secret?: boolean;
        followsFile?: boolean;
        secretVariable?: string;
        ifEmpty?: string;
        flagOnly?: boolean;
        defaultText: string;
    };
    kafkaTls: Option<boolean>;
    kafkaCaFile: {
        type: OptionType<string>;
        default: string;
        unit?: string;
        description: string;
        group: string;
        environment?: string;
        secret?: boolean;
        followsFile?: boolean;
        secretVariable?: string;
        ifEmpty?: string;
        flagOnly?: boolean;
        defaultText: string;
    };
    kafkaCertFile: Option<string>;
    kafkaKeyFile: {
        type: OptionType<string>;
        default: string;
        unit?: string;
        description: string;
        group: string;
        environment?: string;
        secret?: boolean;
        followsFile?: boolean;
        secretVariable?: string;
        ifEmpty?: string;
        flagOnly?: boolean;
        defaultText: string;
    };
    kafkaKeyPassword: Option<string | {
        readonly file: string;
    }>;
    kafkaSaslMechanism: Option<"none" | "oauthbearer" | "plain" | "scram-sha-256" | "scram-sha-512">;
    kafkaSaslUsername: Option<string>;
    kafkaSaslPassword: Option<string | {
        readonly file: string;
    }>;
    kafkaOauthTokenUrl: Option<string>;
    kafkaOauthClientId: Option<string>;
    kafkaOauthClientSecret: Option<string | {
        readonly file: string;
    }>;
    kafkaOauthScope: Option<string>;
    kafkaOauthAudience: Option<string>;
    kafkaOauthCaFile: {
        type: OptionType<string>;
        default: string;
        unit?: string;
        description: string;
        group: string;
        environment?: string;
        secret?: boolean;
        followsFile?: boolean;
        secretVariable?: string;
        ifEmpty?: string;
        flagOnly?: boolean;
        defaultText: string;
    };
    kafkaOauthTokenFile: Option<string>;
    kafkaOauthProvider: Option<string | KafkaTokenProvider>;
    kafkaOauthExtensions: Option<Readonly<Record<string, string>>>;
};

/** `expiresAt` is a date, or milliseconds since 1970. Without it, a JWT says itself when it expires. */
export declare type KafkaToken = string | {
    readonly token: string;
    readonly expiresAt?: Date | number | undefined;
};

/** Vouch keeps the result, and calls again before it expires. `signal` is aborted when Vouch stops waiting. */
export declare type KafkaTokenProvider = (signal: AbortSignal) => KafkaToken | Promise<KafkaToken>;

export declare interface LeaderStatus {
    readonly epoch: number;
    readonly active: boolean;
    readonly inSync: readonly Incarnation[];
    /** true while a change of the in-sync set is being written */
    readonly changePending: boolean;
    readonly stopped: readonly Incarnation[];
    readonly peers: readonly PeerStatus[];
    readonly tableEntries: number;
    readonly ledger: number;
    /** the sequence number of the newest change of the grant table */
    readonly deltaSeq: number;
    readonly lacksRows: boolean;
}

/** What only the leader knows about the record. */
export declare interface LeaderView {
    readonly owner: Incarnation;
    /** of the node that has the grant; "" if none has */
    readonly holderStanding: "connected" | "silent" | "dead" | "";
    readonly goneInMs: number | null;
    readonly attestation: PublicName<Attestation> | "";
    readonly settlesInMs: number | null;
    readonly suspect: boolean;
    /** members that have not acknowledged the newest change, so verdicts wait for them */
    readonly behind: readonly Incarnation[];
    readonly waiters: readonly Incarnation[];
}

export declare interface Limit {
    /** How many handlers and checks may run at the same time. */
    readonly concurrency?: number | undefined;
    /** How many may start in a second. Fractions are allowed: 0.2 is one start in five seconds. */
    readonly perSecond?: number | undefined;
    /** With `perSecond`: how many starts an idle time saves up, so that they can happen at once. Default: 1. */
    readonly burst?: number | undefined;
}

export declare const LIST_STATES: readonly ["running", "waiting", "delayed", "in-doubt", "finished"];

export declare type ListState = (typeof LIST_STATES)[number];

/** What the nodes report about a task that is not finished. A text is "" and a number is null if it is unknown. */
export declare interface LiveReport {
    readonly owner: string;
    readonly holder: string;
    /** the node on which the handler runs now */
    readonly runsOn: string;
    readonly phase: OwnView["state"] | "";
    readonly epoch: number | null;
    readonly sequence: number | null;
    readonly attempts: number;
    readonly isRetrying?: true;
    readonly unknownRuns: number;
    readonly ageMs: number | null;
    readonly waitsFor: string;
    readonly waitCode?: OwnView["waitCode"];
    readonly withinMs: number | null;
    readonly verdict: string;
    readonly attestation: string;
    readonly checks: {
        readonly asked: number;
        readonly answer: string;
        readonly runs: boolean;
    } | null;
}

export declare const LocalTaskState: {
    readonly absent: 0;
    readonly held: 1;
    readonly asked: 2;
    readonly granted: 3;
    readonly executing: 4;
    readonly adopted: 5;
    readonly doubtful: 6;
    readonly writing: 7;
    readonly executed: 8;
    readonly alreadyDone: 9;
    readonly dead: 10;
    readonly parked: 11;
    readonly unclear: 12;
    readonly recorded: 13;
    readonly delayed: 14;
    readonly hanging: 15;
};

export declare type LocalTaskState = (typeof LocalTaskState)[keyof typeof LocalTaskState];

export declare type LogDetails = unknown;

/** The tasks of one topic that wait for the same cause, and are on the same list. */
export declare interface LongWait {
    readonly topic: string;
    readonly cause: "service-down" | "outage" | "check-unanswered" | "doubt" | "quarantine";
    readonly list: ListState;
    readonly count: number;
    /** For how long the oldest has waited. */
    readonly forMs: number;
    /** How long until the first of them goes on, or until the quarantine ends. 0 if that is not known. */
    readonly withinMs: number;
    /** Only for the quarantine of a known node. */
    readonly nodeId?: string;
}

/** The missed runs that nobody has triggered since. The times are as `vouch trigger --at` takes them. */
export declare interface MissedRuns {
    readonly count: number;
    /** Set if `count` is a lower bound: it has stopped at its limit, or the cell has forgotten the oldest runs. */
    readonly hasMore?: true;
    readonly first: string;
    readonly last: string;
}

/** Why a task has moved to `<topic>.later`. A task that only waits for its `run-at` has no reason. */
export declare const MOVE_REASONS: readonly ["snooze", "failure", "service-down", "outage", "no-check-answer", "crash", "key", "reschedule", "slot"];

export declare type MoveReason = (typeof MOVE_REASONS)[number];

export declare const newCounters: () => {
    delivered: number;
    discardedBatches: number;
    claimed: number;
    granted: number;
    doubts: number;
    verdictsLost: number;
    staleVerdicts: number;
    heldAgain: number;
    checks: number;
    commits: number;
    commitsRefused: number;
    commitsUnknown: number;
    ledgerEntries: number;
    elections: number;
    syncs: number;
    skipped: number;
    unexpectedSeen: number;
    refusedMessages: number;
    limitHits: Record<string, number>;
};

/** How many tasks were committed without running them again, by reason. */
export declare const newNoRuns: () => {
    redelivered: number;
    duplicate: number;
    coalesced: number;
    checked: number;
    unknown: number;
    passedBy: number;
    filtered: number;
    cancelled: number;
};

/** How the doubts of this node ended. A doubt is a task that may have run before. */
export declare const newSettled: () => {
    attestedExecuted: number;
    waitedForHolder: number;
    checkedExecuted: number;
    checkedNotExecuted: number;
    falsePositive: number;
    committed: number;
    regranted: number;
    byPolicy: number;
};

export declare interface NewTask<Payload = unknown> extends SendOptions {
    readonly payload: Payload;
}

/** These are counted for each topic. The node's numbers are their sums. */
export declare const newTopicCounters: () => {
    started: number;
    executed: number;
    failedAttempts: number;
    unknownEnds: number;
    dropped: number;
    dead: number;
    parked: number;
    later: number;
};

export declare type NodeConfig = OptionValues<typeof nodeOptions>;

export declare type NodeCounters = ReturnType<typeof newCounters>;

export declare interface NodeEnd {
    /** True if the node's handlers ended, the node committed, and it left the group. */
    readonly clean: boolean;
    readonly reason: string;
    /** Why the node gave up by itself; null if it was told to stop. */
    readonly error: Error | null;
}

export declare interface NodeOptions {
    /** Name of this node, unique in the cell. Default: the host's name. */
    readonly nodeId?: NodeConfig["nodeId"];
    /** Add a random suffix to the node id, where processes share a host name. Default: false. */
    readonly uniqueNodeId?: NodeConfig["uniqueNodeId"];
    /** The cell that this node belongs to: one leader, its nodes and its topics. Default: default. */
    readonly cell?: NodeConfig["cell"];
    /** Folder of the embedded log and coordinator; with servers, of the node's lock file. Default: none. */
    readonly dataDir?: NodeConfig["dataDir"];
    /** Where other nodes reach this one; port 0 takes a free one. Default: 127.0.0.1:7400. */
    readonly peerListen?: NodeConfig["peerListen"] | string;
    /** File with the secret that the nodes prove to each other, and seal their links with. Default: none. */
    readonly cellSecretFile?: NodeConfig["cellSecretFile"];
    /** Accept peers without a secret on any address; on a node without a secret, also HTTP readers without a token. Default: false. */
    readonly insecure?: NodeConfig["insecure"];
    /** Where the node answers probes, commands and browsers; port 0 takes a free one; beyond loopback it needs a token. Default: 127.0.0.1:7480. */
    readonly httpListen?: NodeConfig["httpListen"] | string;
    /** File with the token that HTTP requests must have, except those for the probes and the metrics. Default: none. */
    readonly adminTokenFile?: NodeConfig["adminTokenFile"];
    /** File with a token that sees keys and payloads, and searches, but cannot act. Default: none. */
    readonly readTokenFile?: NodeConfig["readTokenFile"];
    /** File with a token for applications, which may only send, ask about, wait for, cancel and reschedule single tasks. Default: none. */
    readonly clientTokenFile?: NodeConfig["clientTokenFile"];
    /** PEM file with the certificate of the HTTP port, which then speaks only TLS. Default: none. */
    readonly httpCertFile?: NodeConfig["httpCertFile"];
    /** PEM file with the key of that certificate. Default: the certificate's file. */
    readonly httpKeyFile?: NodeConfig["httpKeyFile"];
    /** PEM file with the CAs that sign the certificates of the nodes' HTTP ports. Default: the system's. */
    readonly httpCaFile?: NodeConfig["httpCaFile"];
    /** A node's certificate may be for this name instead of the host that is asked. Default: the first name in the certificate's file. */
    readonly httpServerName?: NodeConfig["httpServerName"];
    /** Host that other nodes are told to connect to. Default: the listening host, or the machine's only address, or its name. */
    readonly advertiseHost?: NodeConfig["advertiseHost"];
    /** Lowest level of log lines that are written. Default: info. */
    readonly logLevel?: NodeConfig["logLevel"];
    /** Kafka brokers. Default: none: the embedded log. */
    readonly kafkaBrokers?: NodeConfig["kafkaBrokers"] | string;
    /** Speak TLS with the brokers; naming a CA or a certificate does so too. Default: false. */
    readonly kafkaTls?: NodeConfig["kafkaTls"];
    /** PEM file with the CAs that sign the brokers' certificates. Default: the system's CAs. */
    readonly kafkaCaFile?: NodeConfig["kafkaCaFile"];
    /** PEM file with the client certificate for the brokers, and its chain. Default: none. */
    readonly kafkaCertFile?: NodeConfig["kafkaCertFile"];
    /** PEM file with the key of that certificate. Default: the certificate's file. */
    readonly kafkaKeyFile?: NodeConfig["kafkaKeyFile"];
    /** Password of that key, if it is encrypted. Default: none. */
    readonly kafkaKeyPassword?: NodeConfig["kafkaKeyPassword"];
    /** How to authenticate at the brokers. Default: none. */
    readonly kafkaSaslMechanism?: NodeConfig["kafkaSaslMechanism"];
    /** User name at the brokers. Default: none. */
    readonly kafkaSaslUsername?: NodeConfig["kafkaSaslUsername"];
    /** Password at the brokers. Default: none. */
    readonly kafkaSaslPassword?: NodeConfig["kafkaSaslPassword"];
    /** Token service that gives tokens for client credentials. Default: none. */
    readonly kafkaOauthTokenUrl?: NodeConfig["kafkaOauthTokenUrl"];
    /** Client id at the token service. Default: none. */
    readonly kafkaOauthClientId?: NodeConfig["kafkaOauthClientId"];
    /** Client secret at the token service. Default: none. */
    readonly kafkaOauthClientSecret?: NodeConfig["kafkaOauthClientSecret"];
    /** Scopes to ask the token service for, with spaces between. Default: none. */
    readonly kafkaOauthScope?: NodeConfig["kafkaOauthScope"];
    /** Audience to ask the token service for. Default: none. */
    readonly kafkaOauthAudience?: NodeConfig["kafkaOauthAudience"];
    /** PEM file with the CAs that sign the token service's certificate. Default: the system's CAs. */
    readonly kafkaOauthCaFile?: NodeConfig["kafkaOauthCaFile"];
    /** File with a token, which another program renews. Default: none. */
    readonly kafkaOauthTokenFile?: NodeConfig["kafkaOauthTokenFile"];
    /** Module whose default export is a function that returns a token; in code also the function itself. Default: none. */
    readonly kafkaOauthProvider?: NodeConfig["kafkaOauthProvider"];
    /** SASL extensions to send with each token. Default: none. */
    readonly kafkaOauthExtensions?: NodeConfig["kafkaOauthExtensions"];
    /** Consumer group of the cell; a new cell on Kafka must give it, and no cell may change it. Default: vouch. */
    readonly kafkaGroupId?: NodeConfig["kafkaGroupId"];
    /** What elects the leader and keeps the cell's records: ZooKeeper, or the Kafka topic GROUP.cell. Default: kafka for a node and doctor without zookeeper, or else zookeeper. */
    readonly coordinator?: NodeConfig["coordinator"];
    /** ZooKeeper servers; needs kafkaBrokers. Default: none: the embedded coordinator. */
    readonly zookeeper?: NodeConfig["zookeeper"];
    /** Path, below the one of zookeeper, under which the cells keep their records. Default: /vouch. */
    readonly zookeeperRoot?: NodeConfig["zookeeperRoot"];
    /** Digest credentials at ZooKeeper, as user:password; a second line while they are replaced. Default: none. */
    readonly zookeeperAuth?: NodeConfig["zookeeperAuth"];
    /** Speak TLS with ZooKeeper; any of its TLS files implies this. Default: false. */
    readonly zookeeperTls?: NodeConfig["zookeeperTls"];
    /** CAs that sign ZooKeeper's certificates (PEM), instead of the system's. Default: none. */
    readonly zookeeperCaFile?: NodeConfig["zookeeperCaFile"];
    /** Client certificate for ZooKeeper (PEM); its subject owns the cell's records. Default: none. */
    readonly zookeeperCertFile?: NodeConfig["zookeeperCertFile"];
    /** Key of zookeeperCertFile (PEM), unless that file has it. Default: none. */
    readonly zookeeperKeyFile?: NodeConfig["zookeeperKeyFile"];
    /** Password of the key for ZooKeeper, if it is encrypted. Default: none. */
    readonly zookeeperKeyPassword?: NodeConfig["zookeeperKeyPassword"];
    /** A member of the consumer group that is silent this long loses its partitions. Default: 48000 with coordinator kafka, or else 18000 ms. */
    readonly kafkaSessionMs?: NodeConfig["kafkaSessionMs"];
    /** How long a rebalance waits for the members of the group. Default: 60000 ms. */
    readonly kafkaRebalanceMs?: NodeConfig["kafkaRebalanceMs"];
    /** Time between two heartbeats to the consumer group. Default: 2000 ms. */
    readonly kafkaHeartbeatMs?: NodeConfig["kafkaHeartbeatMs"];
    /** How long a fetch waits for records; on Kafka at least 1 s while no partition resumes. Default: 200 ms. */
    readonly fetchWaitMs?: NodeConfig["fetchWaitMs"];
    /** Bytes of one partition in one fetch. Default: 1048576. */
    readonly fetchBytesMax?: NodeConfig["fetchBytesMax"];
    /** Handlers that run at the same time on this node. Default: 100. */
    readonly concurrency?: NodeConfig["concurrency"];
    /** Checks that run at the same time on this node. Default: 10. */
    readonly checkConcurrency?: NodeConfig["checkConcurrency"];
    /** Where to begin in a new topic that already has records, if its definition has no startAt. Default: wait, or earliest on the embedded log. */
    readonly startAt?: NodeConfig["startAt"];
    /** Part of every task's identity; raise it to run a topic again on purpose. Default: 0. */
    readonly dedupEpoch?: NodeConfig["dedupEpoch"];
    /** A task that must wait longer moves to TOPIC.later; so does any retry delay over 5 s. Default: 30000 ms. */
    readonly retryInPlaceMs?: NodeConfig["retryInPlaceMs"];
    /** A handler that runs longer is aborted; its end is then unknown. Default: 60000 ms. */
    readonly handlerTimeoutMs?: NodeConfig["handlerTimeoutMs"];
    /** If an aborted handler still runs after this time, it hangs, and the node goes on without it. Default: 1000 ms. */
    readonly abortGraceMs?: NodeConfig["abortGraceMs"];
    /** If a handler hangs for this long, its node stops, so that it is restarted. Default: 1800000 ms. */
    readonly hangMaxMs?: NodeConfig["hangMaxMs"];
    /** How long after an error or a crash the effect of a run may still land. Default: 2000 without a check, or else 30000 ms. */
    readonly effectSettleMs?: NodeConfig["effectSettleMs"];
    /** A check that takes longer is aborted and asked again. Default: 10000 ms. */
    readonly checkTimeoutMs?: NodeConfig["checkTimeoutMs"];
    /** Checks that may answer "unknown" before onUnknown decides. Default: 3. */
    readonly checkAttemptsMax?: NodeConfig["checkAttemptsMax"];
    /** First wait before a check is asked again; it doubles. Default: 1000 ms. */
    readonly checkBackoffMs?: NodeConfig["checkBackoffMs"];
    /** Runs of one task that hung, crashed or were cut off before it is parked as poison. Default: 3. */
    readonly unknownMax?: NodeConfig["unknownMax"];
    /** Nodes that must have acknowledged a grant; with 1, a cell of two survives the loss of one. Default: 2, or 1 with singleNode. */
    readonly minInSync?: NodeConfig["minInSync"];
    /** This cell has only one node. Default: false. */
    readonly singleNode?: NodeConfig["singleNode"];
    /** Session with the coordinator; a silent node loses its registration after it. Default: 6000 ms. */
    readonly sessionMs?: NodeConfig["sessionMs"];
    /** How late the coordinator may expire a session (ZooKeeper's tickTime). Default: 2000 ms. */
    readonly coordinatorTickMs?: NodeConfig["coordinatorTickMs"];
    /** Time between two reports of an idle node to its leader. Default: 500 ms. */
    readonly heartbeatMs?: NodeConfig["heartbeatMs"];
    /** How long a node may start handlers without an answer from its leader. Default: 3000 ms. */
    readonly leaseMs?: NodeConfig["leaseMs"];
    /** Handlers that still run this long after the lease are aborted. Default: 42000 with coordinator kafka, or else 12000 ms. */
    readonly isolationGraceMs?: NodeConfig["isolationGraceMs"];
    /** Added to lease and grace before a silent node counts as gone. Default: 1800 with coordinator kafka, or else 1500 ms. */
    readonly quarantineMarginMs?: NodeConfig["quarantineMarginMs"];
    /** A member that lags this long is removed from the in-sync set. Default: 3000 ms. */
    readonly inSyncEvictionMs?: NodeConfig["inSyncEvictionMs"];
    /** A leader without enough live members resigns after this time. Default: 6000 ms. */
    readonly checkQuorumMs?: NodeConfig["checkQuorumMs"];
    /** A node without a leader leaves the consumer group after this time. Default: 45000 with coordinator kafka, or else 15000 ms. */
    readonly isolateAfterMs?: NodeConfig["isolateAfterMs"];
    /** A leader that reaches no member of the last in-sync set starts without them after this time. Default: 46800 with coordinator kafka, or else 20000 ms. */
    readonly uncleanStartAfterMs?: NodeConfig["uncleanStartAfterMs"];
    /** How long a new leader waits for members of the last in-sync set. Default: 2000 ms. */
    readonly syncMaxMs?: NodeConfig["syncMaxMs"];
    /** Base of the wait, with jitter, before competing again. Default: 500 ms. */
    readonly electionBackoffMs?: NodeConfig["electionBackoffMs"];
    /** Time between two writes of the watermarks to the coordinator. Default: 10000 ms. */
    readonly watermarkPersistMs?: NodeConfig["watermarkPersistMs"];
    /** How long a stopping node waits for servers and other nodes after its handlers have ended. Default: 30000 ms. */
    readonly drainTimeoutMs?: NodeConfig["drainTimeoutMs"];
    /** Time between two questions about the same doubt. Default: 500 ms. */
    readonly doubtIntervalMs?: NodeConfig["doubtIntervalMs"];
    /** Time between two commits of this node. Default: 100 ms. */
    readonly commitIntervalMs?: NodeConfig["commitIntervalMs"];
    /** How long finished tasks are collected for one record of the journal. Default: 25 ms. */
    readonly rowDelayMs?: NodeConfig["rowDelayMs"];
    /** How long a partly filled report waits while others are in flight. Default: 1 ms. */
    readonly batchDelayMs?: NodeConfig["batchDelayMs"];
    /** Raise an alarm when the event loop stands still for longer. Default: 1000 ms. */
    readonly loopLagAlarmMs?: NodeConfig["loopLagAlarmMs"];
    /** Raise an alarm when one verdict in a hundred takes longer. Default: 1000 ms. */
    readonly verdictAlarmMs?: NodeConfig["verdictAlarmMs"];
    /** Tasks in one claim. Default: 1024. */
    readonly claimBatchMax?: NodeConfig["claimBatchMax"];
    /** Reports sent and not acknowledged (frames). Default: 4. */
    readonly reportsInFlightMax?: NodeConfig["reportsInFlightMax"];
    /** How far a partition is read beyond its commit (offsets). Default: 20000. */
    readonly uncommittedSpanMax?: NodeConfig["uncommittedSpanMax"];
    /** Memory of the records that wait on this node (bytes). Default: 268435456. */
    readonly recordBytesMax?: NodeConfig["recordBytesMax"];
    /** Entries (27 bytes each) at which the grant table stops growing (slots). Default: 2097152. */
    readonly tableSlotsMax?: NodeConfig["tableSlotsMax"];
    /** Doubts held by this node; at the limit the partition pauses (tasks). Default: 20000. */
    readonly doubtfulMax?: NodeConfig["doubtfulMax"];
    /** Doubts in one report. Default: 1024. */
    readonly doubtPageMax?: NodeConfig["doubtPageMax"];
    /** Changes kept for a member that reconnects; else it gets all state (deltas). Default: 10000. */
    readonly deltaLogMax?: NodeConfig["deltaLogMax"];
    /** How many task ids the cell remembers, to recognise duplicates. Default: 4000000. */
    readonly remember?: NodeConfig["remember"];
    /** Topic that says how each task ended; created when it does not exist. Default: the name of the consumer group and .journal. */
    readonly journalTopic?: NodeConfig["journalTopic"];
    /** Hashed: every task id is replaced by its SHA-256, also in logs and dead letters. Default: readable. */
    readonly journalIds?: NodeConfig["journalIds"];
    /** Share of new task ids that the filter takes for known ones; the journal then says that they are new. Default: 0.001. */
    readonly filterFalsePositiveRate?: NodeConfig["filterFalsePositiveRate"];
    /** Seed of the task hash, equal on all nodes. Default: 0. */
    readonly filterSeed?: NodeConfig["filterSeed"];
}

export declare const nodeOptions: {
    kafkaBrokers: {
        type: OptionType<readonly string[]>;
        default: NoInfer<readonly string[]>;
        unit?: string;
        description: string;
        group: string;
        environment?: string;
        secret?: boolean;
        followsFile?: boolean;
        secretVariable?: string;
        ifEmpty?: string;
        flagOnly?: boolean;
        defaultText: string;
    };
    kafkaTls: Option<boolean>;
    kafkaCaFile: {
        type: OptionType<string>;
        default: string;
        unit?: string;
        description: string;
        group: string;
        environment?: string;
        secret?: boolean;
        followsFile?: boolean;
        secretVariable?: string;
        ifEmpty?: string;
        flagOnly?: boolean;
        defaultText: string;
    };
    kafkaCertFile: Option<string>;
    kafkaKeyFile: {
        type: OptionType<string>;
        default: string;
        unit?: string;
        description: string;
        group: string;
        environment?: string;
        secret?: boolean;
        followsFile?: boolean;
        secretVariable?: string;
        ifEmpty?: string;
        flagOnly?: boolean;
        defaultText: string;
    };
    kafkaKeyPassword: Option<string | {
        readonly file: string;
    }>;
    kafkaSaslMechanism: Option<"none" | "oauthbearer" | "plain" | "scram-sha-256" | "scram-sha-512">;
    kafkaSaslUsername: Option<string>;
    kafkaSaslPassword: Option<string | {
        readonly file: string;
    }>;
    kafkaOauthTokenUrl: Option<string>;
    kafkaOauthClientId: Option<string>;
    kafkaOauthClientSecret: Option<string | {
        readonly file: string;
    }>;
    kafkaOauthScope: Option<string>;
    kafkaOauthAudience: Option<string>;
    kafkaOauthCaFile: {
        type: OptionType<string>;
        default: string;
        unit?: string;
        description: string;
        group: string;
        environment?: string;
        secret?: boolean;
        followsFile?: boolean;
        secretVariable?: string;
        ifEmpty?: string;
        flagOnly?: boolean;
        defaultText: string;
    };
    kafkaOauthTokenFile: Option<string>;
    kafkaOauthProvider: Option<string | KafkaTokenProvider>;
    kafkaOauthExtensions: Option<Readonly<Record<string, string>>>;
    zookeeper: {
        type: OptionType<string>;
        default: string;
        unit?: string;
        description: string;
        group: string;
        environment?: string;
        secret?: boolean;
        followsFile?: boolean;
        secretVariable?: string;
        ifEmpty?: string;
        flagOnly?: boolean;
        defaultText: string;
    };
    zookeeperRoot: Option<string>;
    zookeeperAuth: Option<string>;
    zookeeperTls: Option<boolean>;
    zookeeperCaFile: Option<string>;
    zookeeperCertFile: Option<string>;
    zookeeperKeyFile: Option<string>;
    zookeeperKeyPassword: {
        type: OptionType<string>;
        default: string;
        defaultText?: string;
        unit?: string;
        description: string;
        group: string;
        environment?: string;
        followsFile?: boolean;
        secretVariable?: string;
        ifEmpty?: string;
        flagOnly?: boolean;
        secret: boolean;
    };
    nodeId: Option<string>;
    uniqueNodeId: Option<boolean>;
    cell: Option<string>;
    dataDir: Option<string>;
    peerListen: Option<Address>;
    cellSecretFile: Option<string>;
    insecure: Option<boolean>;
    httpListen: Option<Address | null>;
    adminTokenFile: Option<string>;
    readTokenFile: Option<string>;
    clientTokenFile: Option<string>;
    httpCertFile: Option<string>;
    httpKeyFile: {
        type: OptionType<string>;
        default: string;
        unit?: string;
        description: string;
        group: string;
        environment?: string;
        secret?: boolean;
        followsFile?: boolean;
        secretVariable?: string;
        ifEmpty?: string;
        flagOnly?: boolean;
        defaultText: string;
    };
    httpCaFile: {
        type: OptionType<string>;
        default: string;
        unit?: string;
        description: string;
        group: string;
        environment?: string;
        secret?: boolean;
        followsFile?: boolean;
        secretVariable?: string;
        ifEmpty?: string;
        flagOnly?: boolean;
        defaultText: string;
    };
    httpServerName: {
        type: OptionType<string>;
        default: string;
        unit?: string;
        description: string;
        group: string;
        environment?: string;
        secret?: boolean;
        followsFile?: boolean;
        secretVariable?: string;
        ifEmpty?: string;
        flagOnly?: boolean;
        defaultText: string;
    };
    advertiseHost: {
        type: OptionType<string>;
        default: string;
        unit?: string;
        description: string;
        group: string;
        environment?: string;
        secret?: boolean;
        followsFile?: boolean;
        secretVariable?: string;
        ifEmpty?: string;
        flagOnly?: boolean;
        defaultText: string;
    };
    logLevel: Option<"debug" | "error" | "info" | "warn">;
    kafkaGroupId: Option<string>;
    coordinator: Option<"kafka" | "zookeeper">;
    kafkaSessionMs: Option<number>;
    kafkaRebalanceMs: Option<number>;
    kafkaHeartbeatMs: Option<number>;
    fetchWaitMs: Option<number>;
    fetchBytesMax: Option<number>;
    concurrency: Option<number>;
    checkConcurrency: Option<number>;
    startAt: Option<"committed" | "earliest" | "latest" | "wait">;
    dedupEpoch: Option<number>;
    retryInPlaceMs: Option<number>;
    handlerTimeoutMs: Option<number>;
    abortGraceMs: Option<number>;
    hangMaxMs: Option<number>;
    effectSettleMs: Option<number | null>;
    checkTimeoutMs: Option<number>;
    checkAttemptsMax: Option<number>;
    checkBackoffMs: Option<number>;
    unknownMax: Option<number>;
    minInSync: Option<number>;
    singleNode: Option<boolean>;
    sessionMs: Option<number>;
    coordinatorTickMs: Option<number>;
    heartbeatMs: Option<number>;
    leaseMs: Option<number>;
    isolationGraceMs: Option<number>;
    quarantineMarginMs: Option<number>;
    inSyncEvictionMs: Option<number>;
    checkQuorumMs: Option<number>;
    isolateAfterMs: Option<number>;
    uncleanStartAfterMs: Option<number>;
    syncMaxMs: Option<number>;
    electionBackoffMs: Option<number>;
    watermarkPersistMs: Option<number>;
    drainTimeoutMs: Option<number>;
    doubtIntervalMs: Option<number>;
    commitIntervalMs: Option<number>;
    rowDelayMs: Option<number>;
    batchDelayMs: Option<number>;
    loopLagAlarmMs: Option<number>;
    verdictAlarmMs: Option<number>;
    claimBatchMax: Option<number>;
    reportsInFlightMax: Option<number>;
    uncommittedSpanMax: Option<number>;
    recordBytesMax: Option<number>;
    tableSlotsMax: Option<number>;
    doubtfulMax: Option<number>;
    doubtPageMax: Option<number>;
    deltaLogMax: Option<number>;
    remember: Option<number>;
    journalTopic: Option<string>;
    journalIds: Option<"hashed" | "readable">;
    filterFalsePositiveRate: Option<number>;
    filterSeed: Option<number>;
};

export declare interface NodeRecord extends Omit<RecordView, "partitionId"> {
    readonly topic: string;
    readonly partition: number;
}

export declare type NodeSettings = Partial<Pick<NodeConfig, "checkAttemptsMax" | "checkBackoffMs" | "unknownMax">>;

export declare interface NodeStatus {
    readonly nodeId: string;
    readonly cell: string;
    readonly version: string;
    readonly pid: number;
    readonly peerAddress: string;
    readonly httpAddress: string;
    readonly uptimeMs: number;
    /** A `--single-node` that cannot link to the leader, and takes over when that node stops. */
    readonly standby?: true;
    /** Only while the node reads what the journal had at its start: how far it is. If it leads, tasks with an id wait. */
    readonly journalReadPercent?: number;
    readonly groupJoined: boolean;
    /**
     * Why the node is not in the consumer group; "" if no reason is known. The key is public JSON, so it keeps its name.
     */
    readonly groupTrouble: string;
    /**
     * Why writes to `.dead`, `.parked` or `.later` fail; "" if they do not. The key is public JSON, so it keeps its name.
     */
    readonly setAsideTrouble: string;
    readonly hanging: readonly string[];
    /** `delayedTasks` by the name of `<topic>.later`. `vouch status` of 0.11.0 fails without this field. */
    readonly waitingTasks: Readonly<Record<string, number>>;
    /**
     * By topic: how many dead and parked tasks are unresolved. Only the owner of partition 0 of `<topic>.later` reports
     * it. The key is public JSON, so it keeps its name.
     */
    readonly openLetters: Readonly<Record<string, {
        readonly dead: number;
        readonly parked: number;
    }>>;
    /** By topic: how many tasks wait in `<topic>.later`. Only that same owner reports it. */
    readonly delayedTasks: Readonly<Record<string, number>>;
    /** The part of `delayedTasks` that is due, and waits only for the limit of its key. */
    readonly keyBacklogs: Readonly<Record<string, number>>;
    /** Missing if there are none. */
    readonly longWaits?: readonly LongWait[];
    /** The part of `core.doubtful` that only waits for another record with the same task id. Missing if it is 0. */
    readonly waitingDuplicates?: number;
    readonly retrying: readonly RetryingShare[];
    /** For the topics of `openLetters`: the age of the oldest unresolved task of each kind. */
    readonly oldestOpenMs: Readonly<Record<string, OpenAges>>;
    /** The topics of the cell. A partition id refers to its topic by the index in this list. */
    readonly topics: readonly string[];
    readonly partitionCounts: readonly number[];
    /** One for each topic that has a handler on this node. */
    readonly topicStatus: readonly TopicStatus[];
    readonly core: CoreStatus;
    /** `bytes`: the memory of the fetched records. `heldBack`: how many partitions fetch nothing until memory is free. */
    readonly records: {
        readonly bytes: number;
        readonly heldBack: number;
    };
    /** Counters from outside the core: peer connections, discarded fetches and handler timeouts. */
    readonly edges: Readonly<Record<string, number>>;
    /** Why partitions cannot be read at the moment. */
    readonly unreadable: readonly string[];
    /** The alarms that are raised now. */
    readonly raised: readonly RaisedAlarm[];
    /** The topics of the cell for which no node has a handler. */
    readonly unhandledTopics: readonly string[];
    /** The topics that this node would read, but that do not exist. */
    readonly missingTopics: readonly string[];
    /** One for each topic that has task ids. */
    readonly dedupWindows: readonly DedupWindow[];
    /** The topics that an operator has paused. Every node reports all of them. */
    readonly pauses: Readonly<Record<string, Pause>>;
    /** The topics that an operator has limited. */
    readonly operatorLimits: Readonly<Record<string, OperatorLimit>>;
    /** The crashes of all nodes of the cell within `CRASH_SHOWN_MS`, the newest first. */
    readonly crashes: readonly Crash[];
    /**
     * The rows of `vouch_outbox`, and the age of the oldest that waits. Each node with a relay reports all of them, unless
     * it cannot read the table.
     */
    readonly outbox?: {
        readonly waiting: number;
        readonly refused: number;
        readonly oldestMs: number;
        /** Row-level security applies to the relay, so there may be rows that it neither counts nor sends. */
        readonly rowSecurity?: true;
    };
}

export declare interface NodeTaskAnswer extends TaskQuestion {
    readonly nodeId: string;
    readonly incarnation: string;
    readonly cell: string;
    readonly at: string;
    readonly role: string;
    readonly epoch: number;
    readonly leader: string;
    readonly leads: boolean;
    readonly member: boolean;
    readonly topics: readonly string[];
    readonly seen: boolean;
    readonly records: readonly NodeRecord[];
    readonly journal: JournalAnswer;
    readonly idsRemembered: number;
    /** The alarms about a lack of nodes or handlers, which keeps tasks from starting. */
    readonly shortages?: readonly RaisedAlarm[];
    /** Only if the id in the request is the name of a schedule, or the id of one of its ticks. */
    readonly schedules?: readonly TopicSchedule[];
    /** Only if the task has failed, was checked, or has sent follow-ups. */
    readonly details?: TaskDetails;
}

/** What keeps a node from working. `text` continues "waiting for …", and is "" if nothing does. */
export declare interface NodeWait {
    readonly code: "coordinator" | "leader-link" | "other";
    readonly text: string;
}

export declare type NoRuns = ReturnType<typeof newNoRuns>;

/** Throw this error when you know that the effect did not happen. The next attempt then needs no check. */
export declare class NothingHappened extends Error {
    readonly name = "NothingHappened";
    readonly [OUTCOME_MARKER] = "failed";
    readonly retryAfterMs: number | undefined;
    /**
     * `retryAfterMs`: the service is busy, and asks for this pause (at most a day). The task waits at least that long.
     * A response as the `cause` does the same with
     * its `Retry-After`.
     */
    constructor(message?: string, options?: {
        readonly cause?: unknown;
        readonly retryAfterMs?: number | undefined;
    });
}

/**
 * What to do with a task that may have run, if no check can find out whether it did. `"park"` leaves it to an operator,
 * `"execute"` risks a second effect, and `"drop"` risks a missing one.
 */
export declare type OnUnknown = "execute" | "drop" | "park";

/**
 * The age of the oldest unresolved task of each kind, in milliseconds; 0 if there is none. A delayed task is as old as
 * its record, and a dead or parked one as old as its journal row.
 */
export declare type OpenAges = Readonly<Record<"delayed" | "dead" | "parked", number>>;

/** A dead, parked or delayed task, with the details from its dead letter or its requeued record. */
export declare interface OpenTask extends Omit<FailedTask, "kind" | "key" | "preview"> {
    readonly kind: "dead" | "parked" | "delayed";
    /** "" if there is none. */
    readonly stack: string;
    /** The task runs when the limit of its key allows it, and not at `dueAt`. */
    readonly waitsForKey?: true;
    /** The task is on its way from a full node to an idle one, since `dueAt`. It waits for no time. */
    readonly isMoving?: true;
    /** How many attempts the task gets in all. Only if the asked node has its definition. */
    readonly attemptsMax?: number | undefined;
    /** Only for a delayed task that an operator has triggered. */
    readonly trigger?: Trigger;
    /** Only in a story, while a late effect of the task's last run may come: until then, nothing can be decided. */
    readonly settlesAt?: string;
    /** null unless the task is delayed. */
    readonly dueAt: string | null;
    /** null if the caller may not see payloads, or the dead letter is gone. */
    readonly record: {
        readonly key: ShownBytes | null;
        readonly value: ShownBytes | null;
        readonly headers: readonly (readonly [name: string, value: ShownBytes | null])[];
    } | null;
}

/** Who has ordered an action, and why. Both are the operator's own words: they are only stored and shown. */
export declare interface Operator {
    readonly by: string;
    readonly why?: string;
}

/** An operator has limited the topic in the whole cell. At least one of the two values is set. */
export declare interface OperatorLimit {
    readonly concurrency?: number | undefined;
    readonly perSecond?: number | undefined;
    /** The values of the topic's definition that are lower, and so hold instead. */
    readonly defined?: {
        readonly concurrency?: number | undefined;
        readonly perSecond?: number | undefined;
    };
    readonly by: string;
    /** ISO 8601. */
    readonly at: string;
}

export declare interface Option<T> {
    readonly type: OptionType<T>;
    readonly default: NoInfer<T>;
    /** The help shows this text instead of the default. */
    readonly defaultText?: string;
    readonly unit?: string;
    readonly description: string;
    readonly group: string;
    /** Default: `VOUCH_` and the key in capitals, such as `VOUCH_LEASE_MS`. */
    readonly environment?: string;
    /** Secrets come from an environment variable or a file, never from the command line. They are never shown. */
    readonly secret?: boolean;
    /** If this secret is given as a file, the option's value is `{ file }`, so that the file can be read again later. */
    readonly followsFile?: boolean;
    /** This option names a secret's file, and this environment variable can hold the secret in its place. */
    readonly secretVariable?: string;
    /** What follows if the file of this secret is empty. With this text, such a file gets a warning. */
    readonly ifEmpty?: string;
    /** Neither the environment nor the file can set it. */
    readonly flagOnly?: boolean;
}

export declare interface OptionType<T> {
    /** For the help, such as `N` or `HOST:PORT`. "" marks a switch, which takes no value. */
    readonly placeholder: string;
    /** The placeholder of a value that a switch may take after `=`, as in `--inspect[=ADDRESS]`. */
    readonly optionalValue?: string;
    /** The accepted numbers, for the reference. */
    readonly range?: string;
    parse(raw: unknown): Parsed<T>;
    /** Writes a default for the help, where `String` would not do. */
    format?(value: T): string;
}

export declare type OptionValues<Table> = {
    readonly [Key in keyof Table]: Table[Key] extends {
        readonly type: OptionType<infer Value>;
    } ? Value : never;
};

/**
 * Lets a bound `cancel` or `status` be given to `ids.map`, which passes an index as the options. TypeScript takes a number for an
 * object of optional members only if both have a member in common. A union with `number` could not be spread.
 */
export declare type OrIndex = Partial<Pick<number, "toFixed">>;

/**
 * Creates an outbox without an owner, unless the `search_path` has an outbox: then it changes nothing. Several
 * processes may run it at once.
 */
export declare const OUTBOX_SQL: string;

/** It has the type of a definition without a topic, so that it fits into each list of definitions. It has no handler. */
export declare type OutboxRelay = TaskDefinition<unknown, never>;

/**
 * Put it into a module's list of definitions. The nodes then move the rows of `enqueue` to Kafka.
 * @throws VouchError "task-module" if the options are not usable
 */
export declare function outboxRelay<App = unknown>(options: OutboxRelayOptions<App>): OutboxRelay;

export declare interface OutboxRelayOptions<App = unknown> {
    /** As in a task definition. Definitions with the same function share one call. */
    setup?(): App | PromiseLike<App>;
    close?(app: App): unknown;
    /** A `Pool` of pg, or a function that finds it in the result of `setup`. The relay takes one connection at a time. */
    readonly pool: PostgresPool | ((app: App) => PostgresPool);
}

/** A client of pg that is in a transaction, or anything that runs a query with `$1`, `$2`, … in one. */
export declare interface OutboxTransaction {
    query(text: string, values: (string | null)[]): PromiseLike<unknown>;
}

export declare const OUTCOME_MARKER: unique symbol;

/**
 * Throw this error when you cannot tell whether the effect happened. The check decides, or `onUnknown` if there is no
 * check.
 */
export declare class OutcomeUnknown extends Error {
    readonly name = "OutcomeUnknown";
    readonly [OUTCOME_MARKER] = "unknown";
}

export declare type OutputOf<Schema extends StandardSchema> = NonNullable<Schema["~standard"]["types"]>["output"];

export declare interface OwnRecord {
    readonly offset: number;
    readonly key: Buffer | null;
    readonly value: Buffer | null;
    readonly headers: Readonly<Record<string, Buffer>>;
    readonly timestampMs: number;
}

export declare type OwnState = PublicName<Exclude<keyof typeof LocalTaskState, "absent">>;

/** The task's state on this node. */
export declare interface OwnView {
    /** Only if the task gets no further attempt: who has cancelled it. */
    readonly stopped?: {
        readonly by: string;
        readonly why?: string;
    };
    readonly state: OwnState;
    readonly owned: boolean;
    readonly attempts: number;
    readonly stamp: number;
    readonly ageMs: number | null;
    readonly waitsFor: string;
    readonly waitCode?: WaitCode;
    readonly withinMs: number | null;
    /** the task waits for a verdict, so the leader may know why that is late */
    readonly awaitsLeader?: boolean;
    /** a confirmed cancel marker covers this record, which waits for its key and certainly has not started */
    readonly isUnstartedInQueue?: true;
    /** the task has failed or is in doubt, and goes on by itself */
    readonly isRetrying?: true;
    readonly doubt: DoubtView | null;
    /** why the task is being moved to a side topic; "" if it is not */
    readonly reason: string;
}

export declare type Parsed<T> = {
    readonly ok: true;
    readonly value: T;
} | {
    readonly ok: false;
    readonly expected: string;
};

/**
 * Reads JSON as a definition without `decode` does. An integer beyond ±(2^53 - 1) becomes a bigint, and
 * `JSON.stringify` writes the object or array that has it with the same digits.
 *
 * @throws SyntaxError if `json` is not JSON in UTF-8, TypeError if it is null
 */
export declare function parseJson<T = unknown>(json: Uint8Array | string | null): T;

/** How the core identifies topics, partitions, records, nodes and grants. */
/**
 * A topic and a partition in one number: `topicIndex * 65_536 + partition`. It is the same on all nodes, because the
 * coordinator keeps one list of topics.
 */
export declare type PartitionId = number;

/** A partition that this node owns. */
export declare interface PartitionStatus {
    /** The partition's id, which combines the index of its topic and its number. */
    readonly pid: PartitionId;
    readonly ownership: number;
    readonly generation: number;
    readonly position: number;
    readonly fetchPosition: number;
    readonly logEnd: number;
    /** the cell has committed every offset below it */
    readonly watermark: number;
    readonly ceiling: number;
    /** true while this node does not fetch the partition, because a limit is reached */
    readonly paused: boolean;
    readonly stopped: string;
}

/** The state of the record's partition on this node. */
export declare interface PartitionView {
    readonly from: number;
    readonly watermark: number;
    readonly owned: boolean;
    readonly generation: number;
    readonly position: number;
    readonly fetchPosition: number;
    readonly logEnd: number;
    readonly stopped: string;
}

/** An operator has paused the topic. */
export declare interface Pause {
    readonly by: string;
    readonly why: string;
    /** ISO 8601. */
    readonly at: string;
}

/** An operator has paused or resumed a topic. */
export declare interface PauseEntry extends Pause {
    readonly topic: string;
    readonly action: "pause" | "resume";
    /** The sequence number of this change among all pauses and resumes of the cell. */
    readonly number: number;
}

/** What can be sent to `Topic`: the input of its schema, or else its handler's payload. Bytes are sent as they are. */
export declare type PayloadOf<Tasks extends AnyTasks, Topic extends string = TopicOf<Tasks>> = InputOf<WithTopic<DefinitionOf<Tasks>, Topic>> | Uint8Array;

/** How far a node has come in one partition, as it last reported to the leader. */
export declare type PeerProgress = Omit<ProgressRow, "partitionId"> & {
    readonly pid: PartitionId;
};

export declare interface PeerStatus {
    readonly incarnation: Incarnation;
    readonly connected: boolean;
    readonly standing: "learner" | "member" | "draining";
    readonly lag: number;
    readonly progress: readonly PeerProgress[];
}

export declare interface PolledStatus {
    /** "unknown": the id was never sent, or the cell has forgotten it. */
    readonly state: "waiting" | "delayed" | "running" | "retrying" | TaskResult["outcome"] | "unknown";
    /** Null unless the task runs and has called `context.progress`. Its text is "" for who may not see payloads. */
    readonly progress: TaskProgress | null;
    /** Only with `withError`, for a dead or parked task: class and message of its last error, if that is known. */
    readonly error?: string;
    /** Only if the state may be out of date: why, such as a node that gave no answer. */
    readonly troubles?: readonly string[];
}

/** The part of pg's `PoolClient` that Vouch needs. */
export declare interface PostgresClient {
    query<Row extends object = Record<string, unknown>>(text: string, values?: unknown[]): Promise<{
        command: string;
        rowCount: number | null;
        rows: Row[];
    }>;
    release(destroy?: boolean): void;
    on(event: "error", listener: (error: Error) => void): unknown;
    off(event: "error", listener: (error: Error) => void): unknown;
}

/** The part of pg's `Pool` that Vouch needs. */
export declare interface PostgresPool {
    readonly idleCount?: number;
    readonly waitingCount?: number;
    connect(): Promise<PostgresClient>;
    connect(callback: (error: unknown, client?: PostgresClient) => void): void;
}

export declare interface PostgresTaskDefinition<T = unknown, Topic extends string = string, Pool = PostgresPool, App = unknown> extends Omit<TaskDefinition<T, Topic, App>, "execute" | "check" | "onUnknown"> {
    /** A `Pool` of pg, or a function that finds it in the result of `setup`. */
    readonly pool: Pool | ((app: App) => Pool);
    /** Tells apart services that run the same task in one database. Default: the cell's consumer group. */
    readonly service?: string | undefined;
    /** The isolation level of each run's transaction. Default: that of the connection. */
    readonly isolation?: "read committed" | "repeatable read" | "serializable" | undefined;
    /** What it writes through `tx` is committed when it returns, and rolled back when it throws. */
    execute(task: Task<T>, tx: ClientOf<Pool>, context: TaskContext<App>): unknown;
    /** Default: `"execute"`, because a second run finds the row. */
    readonly onUnknown?: OnUnknown;
}

/**
 * Defines tasks whose effect is a transaction. The payload has the type of the schema's output.
 * @example
 * ```ts
 * import { Pool } from "pg";
 * import { postgresTasks } from "vouch/postgres";
 * import { z } from "zod";
 *
 * export default postgresTasks({
 *   topic: "deposits",
 *   schema: z.object({ account: z.string(), cents: z.int() }),
 *   pool: new Pool({ connectionTimeoutMillis: 10_000 }).on("error", console.error),
 *   async execute({ payload }, tx) {
 *     await tx.query("update accounts set cents = cents + $1 where name = $2", [payload.cents, payload.account]);
 *   },
 * });
 * ```
 */
export declare function postgresTasks<Schema extends StandardSchema, Topic extends string, Pool extends PostgresPool, App = unknown>(definition: WithSchema<PostgresTaskDefinition<OutputOf<Schema>, Topic, Pool, App>, Schema>): TaskDefinition<OutputOf<Schema>, Topic, App> & {
    readonly schema: Schema;
};

/**
 * Defines tasks whose effect is a transaction. Until the task's row is pruned, at most one of them commits.
 * @throws VouchError "task-module" if the definition is not usable
 * @example
 * ```ts
 * import { Pool } from "pg";
 * import type { Task } from "vouch";
 * import { postgresTasks } from "vouch/postgres";
 *
 * export default postgresTasks({
 *   topic: "deposits",
 *   pool: new Pool({ connectionTimeoutMillis: 10_000 }).on("error", console.error),
 *   async execute({ payload }: Task<{ account: string; cents: number }>, tx) {
 *     await tx.query("update accounts set cents = cents + $1 where name = $2", [payload.cents, payload.account]);
 *   },
 * });
 * ```
 */
export declare function postgresTasks<T = unknown, Topic extends string = string, Pool extends PostgresPool = PostgresPool, App = unknown>(definition: PostgresTaskDefinition<T, Topic, Pool, App>): TaskDefinition<T, Topic, App>;

export declare interface Problem {
    /** A cell that has only notices counts as well. */
    readonly level: "error" | "warning" | "notice";
    readonly text: string;
    /** The original message of a node, such as that of an alarm; "" if there is none. */
    readonly detail: string;
    /** What to do; "" if `text` says it. */
    readonly advice: string;
    /** Only for the notices that a view leaves out, or shows in a place of their own. */
    readonly code?: "backlog" | "parked" | undefined;
    /** Only if the problem is that tasks fail: their topics. */
    readonly failing?: readonly string[];
    /** Only if several topics fail: the same problem for each of them alone. */
    readonly parts?: readonly Problem[];
    /** Only if the problem is one task that is retrying: its topic. */
    readonly retryingIn?: string | undefined;
}

/** How far a node has come in one partition. It serves only for `status`. */
export declare interface ProgressRow {
    readonly partitionId: PartitionId;
    readonly generation: number;
    readonly delivered: number;
    readonly claimed: number;
    readonly executed: number;
    readonly committed: number;
}

export declare interface PruneOptions {
    readonly olderThanMs: number;
    /** Default: all services. */
    readonly service?: string | undefined;
}

/** Deletes old rows, in short transactions, and returns their number. Their tasks can then have their effect again. */
export declare function pruneTasks(pool: Pick<PostgresClient, "query">, options: PruneOptions): Promise<number>;

/** JSON says "dropped" for the core's state "alreadyDone". */
export declare type PublicName<Name extends string> = Name extends "alreadyDone" ? "dropped" : Name;

export declare interface Questions<Tasks extends AnyTasks> {
    /** What the cell knows of a task. Needs `node`. */
    readonly task: (id: TextOrInteger, options?: {
        readonly topic?: TopicOf<Tasks>;
    }) => Promise<TaskStory>;
    /** The task's state and progress, for a page that polls. Needs `node`. */
    readonly status: (topic: TopicOf<Tasks>, id: TextOrInteger, options?: ErrorOption & OrIndex) => Promise<PolledStatus>;
    /** Gives a delayed task another time, in one step. Needs `node`. */
    readonly reschedule: (topic: TopicOf<Tasks>, id: TextOrInteger, runAt: NonNullable<SendOptions["runAt"]>) => Promise<Rescheduling>;
    /** Cancels a task that has had no effect. With `force`, no further attempt starts in any case. Needs `node`. */
    readonly cancel: (topic: TopicOf<Tasks>, id: TextOrInteger, options?: CancelOptions & OrIndex) => Promise<Cancellation>;
    /**
     * Resolves with how the task ended, also if it failed. If its id was sent twice, it waits for both records, and at
     * `timeoutMs` resolves with the death of one if the other is still delayed. Needs `node`.
     * @throws VouchError "unavailable" if no end is known after `timeoutMs`, by default the client's
     */
    readonly wait: (topic: TopicOf<Tasks>, id: TextOrInteger, options?: ErrorOption & {
        readonly timeoutMs?: number | undefined;
    }) => Promise<TaskResult>;
}

export declare interface RaisedAlarm {
    readonly alarm: AlarmName;
    /** The topic, partition or node that the alarm is about; "" for an alarm that has no subjects. */
    readonly subject: string;
    readonly message: string;
}

/** The record's key and value are getters, so `{ ...task }` has neither field. */
export declare abstract class RecordBytes {
    get key(): Buffer | null;
    get value(): Buffer | null;
}

export declare interface RecordView {
    readonly partitionId: PartitionId;
    readonly offset: number;
    /** "" if the record has no id of its own; null if this node does not know the id */
    readonly taskId: string | null;
    readonly asked: boolean;
    /** The state of the record's partition on this node. The key is public JSON, so it keeps its name. */
    readonly place: PartitionView;
    readonly own: OwnView | null;
    readonly entry: EntryView | null;
    readonly leader: LeaderView | null;
}

export declare interface RelatedTask {
    readonly topic: string;
    readonly id: string;
}

export declare interface Rescheduling {
    /**
     * - rescheduled: the task waits for the new time. A later send of its id has its own.
     * - too-late: the task is no longer delayed: it has begun, has ended, or is cancelled.
     * - not-found: the cell knows no task with this id.
     */
    readonly outcome: "rescheduled" | "too-late" | "not-found";
    /** One sentence that explains the outcome to a reader. */
    readonly text: string;
}

/** The retrying tasks of one topic on one node, as JSON in `NodeStatus`. */
export declare interface RetryingShare {
    readonly topic: string;
    /** True for those that wait for their time in `<topic>.later`. The others are a part of the backlog, or of a key's. */
    readonly isDelayed: boolean;
    /** null while the node is still reading them. */
    readonly count: number | null;
    /** Since the first failure of the oldest. */
    readonly oldestMs: number;
}

/** When a failing task runs again, and how often. */
export declare interface RetryPolicy {
    /**
     * The wait after the first failure, after the second, and so on. The last one repeats. Each can be up to 30 days, but
     * with `order` all waits together at most a day. Jitter adds up to a quarter, and at most a minute. A longer
     * `Retry-After` wins.
     */
    readonly delaysMs: readonly number[];
    /** How many attempts the task gets before it is dead, up to 255. Default: one more than there are delays. */
    readonly attempts?: number | undefined;
}

export declare type Returned = void | readonly BatchOutcome[] | readonly PromiseSettledResult<unknown>[];

/** Where a node stands in its cell, for logs and `status`. */
export declare type Role = "observer" | "candidate" | "activating" | "leader" | "learner" | "member" | "suspended" | "isolated" | "draining" | "stopped";

export declare class RunningNode implements AsyncDisposable {
    #private;
    readonly incarnation: Incarnation;
    /** Resolves when nothing of this node runs or is open any more. Never rejects. */
    get ended(): Promise<NodeEnd>;
    /** `host:port` where other nodes reach this node. */
    get peerAddress(): string;
    /** `host:port`, or "" without an HTTP port. */
    get httpAddress(): string;
    /** The user code that runs now, for example "the handler of payments:0:17 and 3 more"; "" for none. */
    busyWith(): string;
    /**
     * Call this in the listener of `uncaughtException`. Returns true if a handler or a check threw the error. Then that
     * run ends unknown, and the node goes on.
     */
    blame(thrown: unknown): boolean;
    /** null while the node is starting. */
    status(): NodeStatus | null;
    /** What this node and the journal know of a task; null while the node is starting. */
    task(question: TaskQuestion): Promise<NodeTaskAnswer | null>;
    /** Returns finished tasks from the journal, or null while the node is starting. */
    history(question: HistoryQuery): Promise<HistoryPage | null>;
    /**
     * Finishes what runs, commits, leaves the group and closes everything. Inside a handler or a check, `stop` resolves
     * at once, with `clean` false, because the node waits for that handler or check to end.
     */
    stop(): Promise<NodeEnd & void>;
    [Symbol.asyncDispose](): Promise<void>;
}

/**
 * Counts for a task that did not succeed at once. They move with the task through `<topic>.later`, and end up in its
 * journal row. What a former owner of the partition has counted is missing.
 */
export declare interface Runs {
    /** How often the handler was called, whether the call used an attempt or not. */
    readonly count: number;
    /** How often the check answered "not-executed". */
    readonly checkedNotExecuted: number;
    /** How often it answered "unknown", or nothing. */
    readonly checkedUnknown: number;
    /**
     * The runs that count towards poison, up to the task's last hanging handler. The leader counts by record, and
     * each hang ends a record. The journal does not get this number.
     */
    readonly aborted?: number;
    /**
     * The runs that `onUnknown` has started although an earlier one may have had its effect. The journal gets only
     * whether there was one: see `JournalRows.reranAfterUnknown`.
     */
    readonly afterUnknown?: number;
    /** 1 while the task waits in `<topic>.later` after a crash that it may have caused. The journal does not get it. */
    readonly suspicious?: number;
    /** With `coalesce`: how often a snooze has moved the task from `<topic>.later` back into it. Not in the journal. */
    readonly requeues?: number;
}

/**
 * Makes this process a worker, on Node.js 26 or newer, or on Bun. It does what `vouch run` does: it loads the `.env`
 * files, takes missing options from the variables, drains on a signal, and handles uncaught errors.
 *
 * Never rejects. It resolves when the node has stopped or could not start. The process then ends within a second, with
 * the exit code of `vouch run`.
 *
 * @param tasks a function that imports the task module, so that the module sees the variables of `.env`
 * @example
 * ```js
 * await runWorker(() => import("./payments.ts"));
 * ```
 */
export declare function runWorker(tasks: WorkerTasks, options?: StartNodeOptions): Promise<void>;

export declare interface ScheduleDefinition {
    /**
     * Minute, hour, day of the month, month and day of the week, such as "0 3 * * *". A sixth field in front is the
     * second.
     */
    readonly cron: string;
    /** A name like "Europe/Berlin". Default: "UTC". */
    readonly timeZone?: string | undefined;
    /** The value of each tick's record: bytes as they are, anything else as JSON. Default: null. */
    readonly payload?: unknown;
    /** The key of each tick's record. With `order: "key"`, a tick then waits until the one before it has ended. */
    readonly key?: string | undefined;
    /** "skip" leaves out a tick while the one before it waits or runs. Default: "allow". */
    readonly overlap?: "allow" | "skip" | undefined;
}

export declare interface ScheduleRun {
    readonly id: string;
    /** The scheduled time, in ISO 8601. */
    readonly at: string;
    /**
     * As in `client.status`, or "missed" or "skipped". "unknown": the cell has forgotten the run, or has no note of it.
     */
    readonly state: UnfinishedState | EndState | "missed" | "skipped" | "unknown";
    /** Set if an operator has triggered it without a time. */
    readonly isExtra?: true;
}

/** The state of a schedule (a recurring task) as JSON, in a node's status, the overview and the report about a task. */
export declare interface ScheduleStatus {
    readonly name: string;
    readonly cron: string;
    readonly timeZone: string;
    /** The tick that is sent next. `at`: ISO 8601. `inMs`: by the cell's time; negative if the tick is late. */
    readonly next: {
        readonly id: string;
        readonly at: string;
        readonly inMs: number;
    };
    /** The id of the last tick; null before the first one. */
    readonly last: string | null;
    /** False during a deploy, while the schedule follows another node's cron text or time zone. */
    readonly isCurrent: boolean;
    /** Only while ticks are skipped. `by`: the id of the unfinished tick. `skipped`: how many in a row. */
    readonly blocked?: {
        readonly by: string;
        readonly skipped: number;
    };
    /** How many ticks this node has skipped since its start. Not in the overview. */
    readonly skippedTotal?: number;
    /** Only in the overview: up to five regular runs and five triggered ones, the newest last. Missing while unknown. */
    readonly runs?: readonly ScheduleRun[];
    /** Only in the overview. */
    readonly missed?: MissedRuns;
}

export declare interface SchemaIssue {
    readonly message: string;
    readonly path?: readonly (PropertyKey | {
        readonly key: PropertyKey;
    })[] | undefined;
}

export declare type SchemaResult<Output> = {
    readonly value: Output;
    readonly issues?: undefined;
} | {
    readonly issues: readonly SchemaIssue[];
};

/** A send has failed. Sending the same tasks with the same ids again is always safe. */
export declare class SendError extends VouchError {
    /**
     * The ids of all tasks of the call, in their order, also the generated ones. Empty if the client refused the input.
     */
    readonly ids: readonly string[];
    /** The first of `ids`. */
    readonly id: string | undefined;
    /** False: no task of the call is stored. True: any of them may be stored, now or a little later, and then runs. */
    readonly mayBeStored: boolean;
    /** The indexes of the call's tasks that are not known to be stored, in rising order. All others are stored. */
    readonly unconfirmed: readonly number[];
    constructor(code: ErrorCode, message: string, facts?: SendFacts);
}

export declare interface SendFacts {
    readonly ids?: readonly string[];
    readonly mayBeStored?: boolean;
    readonly unconfirmed?: readonly number[];
    readonly cause?: unknown;
}

/** With a type argument, topic and payload are checked: `send<typeof receipts>("receipts", …)`. */
export declare type SendFollowUp = <Tasks extends AnyTasks = AnyDefinition>(topic: TopicOf<Tasks>, payload: PayloadOf<Tasks>, options?: FollowUpOptions) => Promise<Sent>;

export declare interface SendOptions {
    /**
     * Two tasks of a topic with the same id are one task, so an id runs once. Take an id that your application already
     * has. For a job that must run again, such as a sync, give only a `key`.
     */
    readonly id?: TextOrInteger;
    /** The key of the record. It chooses the partition. */
    readonly key?: TextOrInteger | Uint8Array | null | undefined;
    /** When the task may run: a date, milliseconds since 1970, or a time in ISO 8601 with a zone. */
    readonly runAt?: Date | number | string | null | undefined;
    /** The task starts before the waiting tasks of its topic and key, within the same limits. */
    readonly urgent?: boolean | null | undefined;
    /** A header whose value is null or undefined is left out. */
    readonly headers?: Readonly<Record<string, TextOrInteger | Uint8Array | null | undefined>> | undefined;
}

export declare interface Sent {
    readonly id: string;
}

export declare interface SentRecord {
    readonly topic: string;
    /** The record's position, as topic:partition:offset. The key is public JSON, so it keeps its name. */
    readonly place: string;
    /** For an urgent task that has bypassed a backlog, whose `place` is made up: where the topic has its record. */
    readonly placeholder?: string;
    /** The record's timestamp, in ISO 8601; null if it has none. */
    readonly at: string | null;
    /** Only if the record has the header `run-at`: that time, in ISO 8601. */
    readonly runAt?: string;
    /** Only if the record has the header `run-first`. */
    readonly isUrgent?: true;
    /** The record waits in the topic's backlog, and no node has read it yet. */
    readonly isUnread: boolean;
    /** The task that sent it as a follow-up. */
    readonly parent: RelatedTask | null;
    /** Only if `parent` is a call of `onFailed`: the task that the call is about. */
    readonly parentFailedTask?: RelatedTask;
    /** Only for a call of `onFailed`: the task that it is about. */
    readonly failedTask?: RelatedTask;
    /** null if the caller may not see payloads. */
    readonly record: OpenTask["record"];
}

export declare interface ShownBytes {
    /** The first 64 KiB at most; of a key or a preview in a list, the first 256 bytes. */
    readonly text: string;
    readonly encoding: "utf8" | "base64";
    /** The size of the whole value, also if `text` is cut. */
    readonly bytes: number;
}

export declare const SNOOZE: unique symbol;

/**
 * Throw this error when the task is not ready yet, and nothing happened. It runs again after `ms` milliseconds. That
 * uses no attempt and is no failure, however often it happens.
 */
export declare class Snooze extends Error {
    readonly name = "Snooze";
    readonly [OUTCOME_MARKER] = "failed";
    readonly [SNOOZE] = true;
    readonly ms: number;
    /** A negative time counts as 0. */
    constructor(ms: number);
}

/** The part of Standard Schema, version 1, that Vouch uses. The schemas of zod, valibot and arktype have it. */
export declare interface StandardSchema<Output = unknown> {
    readonly "~standard": {
        readonly version: 1;
        readonly validate: (value: unknown) => SchemaResult<Output> | PromiseLike<SchemaResult<Output>>;
        /** Exists only for the type checker. */
        readonly types?: {
            readonly input: unknown;
            readonly output: Output;
        } | undefined;
    };
}

/**
 * Starts a node in this process, on Node.js 26 or newer, or on Bun. Resolves when the node is registered at its
 * coordinator. While a server does not answer, the node waits. Stop the node with `stop()`, `await using` or the signal.
 *
 * For a process that only runs tasks, use `runWorker`, which does the last three of these for you.
 *
 * - **The node can end your process.** It gets SIGKILL if a handler blocks the event loop beyond its time limit, or
 *   runs on while the node is cut off. Any other handler that hangs only keeps its slot, until the node stops.
 * - **You handle the signals.** On SIGTERM, call `stop()` and wait for it before you end the process.
 * - **You handle the uncaught errors.** Call `node.blame(error)` in `process.on("uncaughtException")`. It returns true
 *   if a handler threw the error. Then the node has dealt with the error.
 * - **You guard the console.** A full disk leaves the tasks that print in doubt. On Bun, a pipe that nobody reads
 *   freezes the node. See docs/reference/api.md.
 *
 * @throws ConfigurationError with every violation; VouchError "task-module" if only definitions are not usable,
 * "closed" if the signal is aborted before the node has started
 */
export declare function startNode(options: StartNodeOptions, tasks: Tasks): Promise<RunningNode>;

/** The options of the command line in camel case, for example `kafkaBrokers`, and some that only a program can give. */
export declare interface StartNodeOptions extends NodeOptions {
    /** An abort stops the node, as `stop()` does. A node that is still starting gives up. */
    readonly signal?: AbortSignal;
    /** Receives the node's log lines, for example `console`. Default: standard error, as JSON or for a terminal. */
    readonly logger?: TaskLogger;
    /**
     * The variables for missing options: `KAFKA_BROKERS`, `VOUCH_CELL` and so on. Default: `process.env` for `runWorker`,
     * and none for `startNode`.
     */
    readonly environment?: Readonly<Record<string, string | undefined>>;
}

/**
 * Starts a cell of one node on an embedded log of its own. `tasks` is a task module's default export; its functions
 * run in this process.
 * @example
 * ```ts
 * import { expect, test } from "bun:test";
 * import { startTestCell } from "vouch/test";
 * import payments from "./payments.ts";
 *
 * test("a payment is made", async () => {
 *   await using cell = await startTestCell(payments);
 *   const outcome = await cell.run("payments", { cents: 500 }, { id: "order-1" });
 *   expect(outcome.result).toBe("executed");
 * });
 * ```
 */
export declare function startTestCell<const Tasks extends AnyTasks>(tasks: Tasks, options?: TestCellOptions): Promise<TestCell<Tasks>>;

/** An error that a handler or a check has left uncaught, such as the rejection of a promise that it did not await. */
export declare type StrayError = Pick<TaskRun, "topic" | "attempt" | "node" | "at" | "error">;

/** This node has suspected another node of having failed. `action` says what it did about that. */
export declare interface SuspicionStatus {
    readonly nodeId: string;
    readonly reason: string;
    readonly action: string;
    readonly agoMs: number;
}

/** Creates the table, unless it exists. Several processes may run it at once. */
export declare const TABLE_SQL: string;

/** One task, as a handler or a check sees it. */
export declare interface Task<T> extends RecordBytes {
    readonly topic: string;
    readonly partition: number;
    readonly offset: number;
    readonly headers: Readonly<Record<string, Buffer>>;
    readonly timestampMs: number;
    /** The task id, or the record's position if the record has no id. Unique in the topic and equal in every attempt. */
    readonly id: string;
    /** `<topic>/<id>`: unique in the cell. Store it with the effect, so that the check can find the effect later. */
    readonly reference: string;
    /** What `decode`, and then `schema`, made of this record. */
    readonly payload: T;
    /** Returns a header as UTF-8 text, or null. Upper and lower case of the name do not matter. */
    readonly header: (name: string) => string | null;
}

/** If several records have the task id, the report shows the state that comes first in this list. */
export declare const TASK_STATES: readonly ["in-flight", "adopted", "doubtful", "finished", "executed", "checked", "closed", "cancelled", "parked", "unclear", "dropped", "dead", "duplicate", "later", "passed-by", "decided", "unknown"];

export declare interface TaskActivity {
    readonly topic: string;
    readonly node: string;
    readonly progress: TaskProgress | null;
    /** The last lines, the oldest first. */
    readonly log: readonly TaskLogLine[];
    /** How many lines came before those. */
    readonly earlierLines: number;
}

/** What a handler, a check and `onFailed` get beside their task. `createTestContext` of "vouch/test" builds one. */
export declare interface TaskContext<App = unknown> {
    /**
     * Aborted when `handlerTimeoutMs` has passed, or when another node may run the task. Call `throwIfAborted()` right
     * before the effect. With the default options, the effect must happen within 3.3 s of that call.
     *
     * A handler that has not ended `abortGraceMs` after its time limit hangs: it keeps its slot, and no node runs its
     * task. If the node is cut off or its event loop is blocked, the process is killed instead. However the handler ends
     * after the abort, its run counts as "unknown", and the check decides.
     */
    readonly signal: AbortSignal;
    /** Send the token with each write. A sink that refuses older tokens cannot be changed by an older run of the task. */
    readonly token: FencingToken;
    /** 1 for the first attempt, 0 in a check. A run that uses no attempt, as a snooze does, repeats its number. */
    readonly attempt: number;
    /** True if a failure now makes the task a dead letter, unless that failure uses no attempt. False in a check. */
    readonly isLastAttempt: boolean;
    readonly log: TaskLogger;
    /** What the definition's `setup` returned. */
    readonly app: App;
    /**
     * Sends a follow-up task. Its id comes from this task and `name`, so it succeeds at most once. If it is dead or
     * cancelled when this task runs and sends it again, it starts anew. The run is done only when its follow-ups are stored.
     *
     * A process can die between the effect and the send. So a check must send the same follow-ups before it answers
     * "executed".
     */
    readonly send: SendFollowUp;
    /**
     * Says how far this attempt has come, from 0 to 1. The task's story and the list of running tasks show it until the
     * attempt ends. It does no I/O, never throws, and does not extend `handlerTimeoutMs`.
     */
    readonly progress: (fraction: number, text?: string) => void;
    /**
     * Await this right before you compute, as for a PDF or an image. Handlers then compute one after another, and the node
     * does its own work in between. The wait counts towards `handlerTimeoutMs`. It rejects if `signal` is aborted.
     */
    readonly yieldTurn: () => Promise<void>;
}

/** The definition of one topic's tasks. A number that is left out comes from the node's options. */
export declare interface TaskDefinition<T = unknown, Topic extends string = string, App = unknown> {
    readonly topic: Topic;
    /**
     * Opens what the handler and the check need, such as a pool. They get its result as `context.app`. It runs before
     * the node joins its cell; if it fails, the node does not start. Definitions with the same function share one call.
     */
    setup?(): App | PromiseLike<App>;
    /** Gets the result of `setup` when the node has stopped, and no handler or check runs any more. */
    close?(app: App): unknown;
    /**
     * Is this record a task? If not, it is skipped: it does not run, and its id is not read. The answer must depend on
     * the record alone. If `filter` throws, or returns neither true nor false, the record goes to `<topic>.dead`.
     */
    filter?(record: OwnRecord): boolean;
    /** Default: the header `task-id` if the record has one, otherwise the record's position. */
    readonly taskId?: TaskIdRule;
    /**
     * Turns the record into `task.payload`. Default: the value as JSON, with a bigint for an integer beyond 2^53.
     *
     * If `decode` throws, the record goes to `<topic>.dead`. If the error's `code`, `name` or `status` says that a server
     * is down or too slow, or if the error is a `NothingHappened`, `decode` is called again instead.
     */
    decode?(record: OwnRecord): T | Promise<T>;
    /**
     * A Standard Schema, for example of zod, valibot or arktype. It gets what `decode` returned, and its output is
     * `task.payload`. A record that does not fit goes to `<topic>.dead`, with the path and the message of its issues.
     */
    readonly schema?: StandardSchema<T>;
    /**
     * Does the task. Return nothing after a success, and throw after a failure. After an error, the check is asked before
     * the next attempt. Without a check, `onError` says what an error means. If you know more, throw `NothingHappened`,
     * `OutcomeUnknown` or `FailedForGood`.
     *
     * A returned failure, such as `{ error }` or `{ ok: false }`, is no success. The check decides, and without one the
     * task is parked.
     */
    execute(task: Task<T>, context: TaskContext<App>): unknown;
    /**
     * Was this task done? Vouch asks before it runs a task that may have run before. It also tests the check on the
     * first tasks that succeed, so answer "executed" if a task had nothing to do, and send the handler's follow-ups.
     *
     * A check that throws or is too slow is asked again for as long as `retry` lasts, and in an outage for up to a day.
     * After that, or after `checkAttemptsMax` answers "unknown", `onUnknown` decides.
     */
    check?(task: Task<T>, context: TaskContext<App>): CheckAnswer | PromiseLike<CheckAnswer>;
    /**
     * Is called at least once for each task that ends dead or parked, and again if a rerun fails. The call is a task of
     * its own, in `<topic>.dead` or `<topic>.parked`, and is retried for about an hour if it throws. A follow-up
     * that it sends succeeds at most once for the task and its outcome, however many calls there are.
     *
     * If it returns `"close"`, the dead task is resolved, and no rerun runs it. So return that only for a failure that no
     * rerun should mend. A task that may have had its effect stays unresolved, with a warning.
     */
    onFailed?(failure: TaskFailure<T>, context: TaskContext<App>): unknown;
    /**
     * What happens to a task that may have run, as after a crash, if there is no check or the check cannot tell.
     *
     * - `"park"`: it waits in `<topic>.parked` until an operator reruns or closes it. Choose this for payments.
     * - `"execute"`: it runs again, so its effect can happen twice.
     * - `"drop"`: it does not run again, so its effect can be missing.
     */
    readonly onUnknown: OnUnknown;
    /**
     * What an error of `execute` means if there is no check. `NothingHappened` and `FailedForGood` keep their meaning.
     * Required without a check, unless `onUnknown` is `"execute"`. Then the default is `"retry"`.
     *
     * - `"retry"`: Vouch assumes that nothing happened, unless the error shows that a response was lost,
     *   as a time-out does. If the handler throws after its effect, the retry repeats the effect.
     * - `"unknown"`: every error counts as `OutcomeUnknown`, so `onUnknown` decides.
     */
    readonly onError?: "retry" | "unknown";
    /**
     * What happens to a record that has the id of a task that was executed or is in doubt, but another payload.
     * Default: `"park"`. Choose `"drop"` if your producer writes the same task with small differences, such as a new
     * timestamp.
     */
    readonly onConflict?: "park" | "drop";
    /**
     * For how long a duplicate must be recognised. If `--remember` is too small for that, an alarm says so. It does not
     * change what the cell remembers. Default: 0, no alarm.
     */
    readonly dedupWindowMs?: number;
    /**
     * Lets a node create the topic with this many partitions, if it is missing and the cell has never read it. An existing
     * topic is never altered. Default: you create the topic.
     */
    readonly initialPartitions?: number;
    /**
     * Accepts a compacted topic, in which Kafka deletes a task that has not run when a later record has its key.
     * Default: false. A compacted topic then waits if it is new to the cell, and raises an alarm otherwise.
     */
    readonly allowCompaction?: boolean;
    /**
     * Accepts a retention of the topic or of `laterTopic`, with which Kafka deletes tasks that have not run. Default:
     * false. Such a topic then waits if it is new to the cell, and raises an alarm otherwise.
     */
    readonly allowExpiry?: boolean;
    /** Where the records of dead tasks go. Default: `<topic>.dead`. Several topics can share one. */
    readonly deadTopic?: string;
    /** Where the records of parked tasks go. Default: `<topic>.parked`. Several topics can share one. */
    readonly parkedTopic?: string;
    /**
     * Where records wait for their next attempt, or for the time in their header `run-at`, if they must wait longer than
     * `--retry-in-place-ms`. Default: `<topic>.later`. Each topic needs its own.
     */
    readonly laterTopic?: string;
    /**
     * Where to begin if the topic already has records when this cell first sees it: at the first record, after the last
     * record, or at the committed offsets of the consumer group. The cell records this when it begins with the topic.
     * Default: the node's `--start-at`, which is `"earliest"` on the embedded log, and not set on Kafka. Then no node
     * reads the topic, and an alarm says so, because another program may have done these tasks.
     */
    readonly startAt?: "earliest" | "latest" | "committed";
    /**
     * `"key"`: tasks with the same Kafka key run one after another, in the order of the log. A task that waits for its
     * next attempt holds up its key; a dead or parked one does not. Records without a key have no order.
     */
    readonly order?: "key";
    /**
     * Lets one run stand for several tasks with the same Kafka key, payload and headers. A task ends without a run only
     * if such a run began after it was sent, and succeeded. A task whose sender has chosen its id always runs.
     *
     * With `gatherMs`, a key's first task waits that long, so that more sends share its run. A key runs one task at a time.
     */
    readonly coalesce?: boolean | {
        readonly gatherMs: number;
    };
    /** Limits for the topic in the whole cell, however many nodes it has, and for each Kafka key. */
    readonly limits?: TopicLimits;
    /**
     * Recurring tasks, by name. Each tick is a task with an id like `nightly:2027-01-31T03:00:00Z`, and with its time in
     * `task.timestampMs`. After a time without nodes, only the newest missed tick runs.
     */
    readonly schedules?: Readonly<Record<string, ScheduleDefinition>>;
    /**
     * How many handlers and checks of this topic may run at the same time on one node.
     * Default: 100, or the node's `--concurrency`.
     */
    readonly concurrency?: number;
    /**
     * When a failing task runs again. Each failure uses one attempt, also a refusal or a timeout; `Snooze` uses none.
     * After a failure that may have had an effect, the check or `onUnknown` decides first.
     *
     * - `{ attempts: 30, delaysMs: [1_000, 10_000, 60_000, 300_000] }`, the default, tries for over two hours.
     * - `{ delaysMs: [DAY, 3 * DAY, 7 * DAY] }` tries on days 0, 1, 4 and 11.
     *
     * With `order` it is required, because a task that waits holds up its key, and in the end its partition.
     */
    readonly retry?: RetryPolicy;
    /**
     * A handler that runs longer is aborted, and its outcome is unknown.
     * Default: 60,000, or the node's `--handler-timeout-ms`.
     */
    readonly handlerTimeoutMs?: number;
    /** A handler that still runs this long after its abort hangs. Default: 1,000, or the node's `--abort-grace-ms`. */
    readonly abortGraceMs?: number;
    /** A check that takes longer is aborted and asked again. Default: 10,000, or the node's `--check-timeout-ms`. */
    readonly checkTimeoutMs?: number;
    /**
     * How long the effect may still happen after a run has failed or its process has died. Until then, the check is
     * believed only if it says "executed". Default: 30,000 with a check and 2,000 without, or the node's
     * `--effect-settle-ms`.
     */
    readonly effectSettleMs?: number;
}

export declare interface TaskDetails {
    /** The oldest first. */
    readonly runs: readonly TaskRun[];
    readonly followUps: readonly RelatedTask[];
    readonly hasMoreFollowUps: boolean;
    /** Only for a scheduled task that operators have triggered. */
    readonly triggers?: readonly (Trigger & {
        readonly topic: string;
    })[];
    /** At most one for each run. Missing if there are none. */
    readonly strayErrors?: readonly StrayError[];
}

export declare interface TaskEnd {
    readonly topic: string;
    readonly partition: number;
    readonly offset: number;
    /** The `--dedup-epoch` under which the task ended. Missing if it was 0. */
    readonly dedupEpoch?: number;
    /** Rises with each move to another Kafka cluster, where offsets begin anew. Missing if it was 1. */
    readonly topicGeneration?: number;
    readonly taskId: string | null;
    /** Only for a replay: the id of the task that it repeats, and the id in its reference, which `--again` changes. */
    readonly replay?: {
        readonly of: string;
        readonly effectId: string;
    };
    readonly outcome: DisplayOutcome;
    readonly end: EndName;
    readonly node: string;
    readonly at: string;
    readonly attempts: number;
    /** Only if a run did not succeed or began in doubt, or the check answered something else than "executed". */
    readonly runs?: Runs;
    /** Only if `onUnknown: "execute"` ran the task although an earlier run may have had its effect. */
    readonly reranAfterUnknown?: true;
    /** Only if the run did not call the handler: `postgresTasks` found the task's row, or `onFailed` was skipped. */
    readonly handlerSkipped?: true;
    /** Only if the task is parked although its check has answered "executed" (alarm `check-follow-ups`). */
    readonly checkFound?: true;
    /** Only for a duplicate by `coalesce`: `first` is a task with another id, whose run stands for this one. */
    readonly coalesced?: true;
    readonly tookMs: number | null;
    readonly first: FirstRecord | null;
    /**
     * The side topic that has the record of a dead, parked or delayed task; "" for other tasks. The key is public JSON,
     * so it keeps its name.
     */
    readonly letterTopic: string;
    /** Only in the rows of an operator's decision: who made it (`by`), the reason if one was given, and what it asks for. */
    readonly by?: string;
    readonly why?: string;
    readonly action?: DecisionAction;
    /** Only in the row of a forced cancel that came when the task had begun or ended. It holds for the task's replays. */
    readonly forced?: true;
    /** Only if an operator has aborted the record's last run: who that was, and the reason if one was given. */
    readonly abortedBy?: string;
    readonly abortedWhy?: string;
    /** Only if the task is dead or parked again because an operator has taken its rerun back. */
    readonly takenBack?: Operator;
    /** Only if an operator has cancelled the task, and it is dead or parked all the same, as when it may have run. */
    readonly stopped?: Operator;
    /** Only for a scheduled task that an operator has triggered. */
    readonly trigger?: Trigger;
    /**
     * Why the task moved to `<topic>.later`. Missing for a plain delay, and in rows of older releases. `dueAt` is null if
     * the reason is "key".
     */
    readonly moved?: {
        readonly reason: MoveReason;
        readonly dueAt: string | null;
    };
    /** Only in the report about one task: it moved to `<topic>.later`, and that topic has lost its record. */
    readonly isGone?: true;
    /** Only in the report about one task: another record of its id has ended since, and this one waits or is parked. */
    readonly isOpen?: true;
}

export declare interface TaskEvent {
    /** ISO 8601. It is in the future for a due time, and null if the time was not recorded. */
    readonly at: string | null;
    readonly topic: string;
    readonly kind: "done" | "failed" | "waiting" | "running" | "decision" | "skipped";
    readonly text: string;
}

/** A task that has ended dead or parked, as `onFailed` sees it. */
export declare interface TaskFailure<T = unknown> {
    /** The task's `id`. If its record had no usable id: the record's position, as `topic:partition:offset`. */
    readonly id: string;
    readonly key: Buffer | null;
    /** What `decode` and `schema` make of the record; undefined if one of them refuses it, or has killed a process. */
    readonly payload: T | undefined;
    /** A parked task may have had its effect. */
    readonly outcome: "dead" | "parked";
    /**
     * A plain `Error` with the name, message, stack and innermost cause of the task's last error. If there was none, as
     * after a crash, it says why the task has ended.
     */
    readonly error: Error;
    /**
     * Why the task has ended. With "invalid" and "conflict", only this record was refused, and another with the same id
     * may have run.
     */
    readonly reason: "attempts" | "failed-for-good" | "invalid" | "unknown" | "poison" | "conflict";
    readonly headers: Readonly<Record<string, Buffer>>;
}

/**
 * Where the task id comes from: a header, the record's key, or a function. A record without an id goes to
 * `<topic>.dead`, because nothing would keep the task from running twice. So does a record whose id was made from a
 * missing or a rounded value. A function returns null, not undefined, for a record that needs no id.
 */
export declare type TaskIdRule = "key" | {
    readonly header: string;
} | ((record: OwnRecord) => string | number | bigint | Uint8Array | null | undefined);

/**
 * Writes to the node's log and adds the task's name to each line. `details`: more fields, or an error. While an attempt
 * runs, the task's story shows its last lines.
 */
export declare interface TaskLogger {
    info(message: string, details?: LogDetails): void;
    warn(message: string, details?: LogDetails): void;
    error(message: string, details?: LogDetails): void;
}

export declare interface TaskLogLine {
    /** ISO 8601, by the clock of the node that runs the task. */
    readonly at: string;
    readonly level: "info" | "warn" | "error";
    /** The message, followed by its details. */
    readonly text: string;
}

export declare interface TaskMemberAnswer {
    readonly nodeId: string;
    readonly url: string;
    readonly error: string;
    readonly answer: NodeTaskAnswer | null;
}

/** What became of one task. */
export declare interface TaskOutcome<Topic extends string = string> {
    readonly topic: Topic;
    readonly id: string;
    /** As in `vouch history`. "checked": the check answered "executed". */
    readonly result: TaskResult_2;
    /** Why a task is dead or parked, as in the header `vouch-reason` of its dead letter. */
    readonly reason: string | undefined;
    /** Only if the task is dead, and its `onFailed` has closed it by returning `"close"`. */
    readonly closed?: true;
    /** Only for a "duplicate" by `coalesce`: the run of another task stands for this one. */
    readonly coalesced?: true;
    /** How often `execute` was called. */
    readonly attempts: number;
    /** What the check answered, in order. "none": it threw, or returned something else. */
    readonly checks: readonly (CheckAnswer | "none")[];
    /** The last thing that `execute` or `check` threw, or why the record is invalid. */
    readonly error: unknown;
    readonly followUps: readonly FollowUp[];
    /** From the send to the end, with the time that was skipped. */
    readonly elapsedMs: number;
}

/** What a running handler has reported through `context.progress` and `context.log`. It is as private as a payload. */
export declare interface TaskProgress {
    /** From 0 to 1. */
    readonly fraction: number;
    /** "" if the handler gave none. */
    readonly text: string;
}

export declare interface TaskQuestion {
    readonly id: string;
    readonly topic: string;
}

export declare interface TaskRecordReport {
    /** Only in a story, for a task in `<topic>.later` that gets no further attempt: who has cancelled it. */
    readonly stopped?: {
        readonly by: string;
        readonly why?: string;
    };
    readonly topic: string;
    readonly partition: number;
    readonly offset: number;
    /** Only for a record of `<topic>.later`: the position of the record that was sent. */
    readonly origin?: string;
    readonly taskId: string | null;
    readonly asked: boolean;
    readonly state: TaskState;
    readonly text: string;
    readonly end: TaskEnd | null;
    readonly live: LiveReport | null;
}

/** What `task <id> --json` prints. */
export declare interface TaskReport extends TaskQuestion {
    readonly state: TaskState;
    readonly text: string;
    readonly seen: boolean | null;
    readonly complete: boolean;
    readonly leader: {
        readonly nodeId: string;
        readonly epoch: number;
    } | null;
    readonly records: readonly TaskRecordReport[];
    readonly nodes: readonly TaskMemberAnswer[];
    /** Only if no node runs, and the report was read from this data folder. */
    readonly folder?: string;
}

export declare interface TaskResult {
    /** "executed" also if the check or an operator said so. "closed": an operator said that it did not happen. */
    readonly outcome: "executed" | "dead" | "parked" | "dropped" | "cancelled" | "closed";
    /** One sentence for an operator. */
    readonly text: string;
    /** Only with `withError`, for a dead or parked task: class and message of its last error, if that is known. */
    readonly error?: string;
}

export declare type TaskResult_2 = "executed" | "checked" | "duplicate" | "dead" | "parked" | "dropped" | "cancelled" | "passed-by";

export declare interface TaskRun {
    readonly topic: string;
    readonly kind: "run" | "check";
    /** The value of `context.attempt`, so an uncounted retry repeats the number. 0 for a check. */
    readonly attempt: number;
    readonly node: string;
    /** When it began, in ISO 8601, by the clock of the node. */
    readonly at: string;
    readonly tookMs: number;
    /** For a run: "executed", "failed", "unknown" or "snoozed". For a check: its answer, "none" or "invalid". */
    readonly result: string;
    /** Class and message; "" if there is none. */
    readonly error: string;
}

/** The default export of a task module. */
export declare type Tasks = TaskDefinition | readonly TaskDefinition[];

export declare type TaskState = (typeof TASK_STATES)[number];

/** What became of a task, in one line. */
export declare interface TaskStatus {
    readonly state: ListState | "unknown";
    /** As in `ListedTask`. */
    readonly isRetrying?: true;
    /** Only in doubt: whether the record has never run, and only waits for another with its id. */
    readonly isDuplicate?: boolean;
    /** Only for a finished task that has a row. */
    readonly outcome?: DisplayOutcome;
    readonly text: string;
}

export declare interface TaskStory extends TaskReport, Partial<TaskDetails> {
    /** The task's original records in its topic, as far as Kafka still has them. The oldest first. */
    readonly sent?: readonly SentRecord[];
    /** The oldest first. */
    readonly timeline: readonly TaskEvent[];
    /** The task's unresolved records: dead, parked or delayed. */
    readonly open: readonly OpenTask[];
    /** Why `open` may lack tasks, or `state` may be outdated. The key is public JSON, so it keeps its name. */
    readonly troubles?: readonly string[];
    /** What became of the follow-ups. Each comes directly before its own follow-ups. */
    readonly followUpStates?: readonly FollowUpState[];
    /** The calls of `onFailed` about this task, at depth 1, each before its follow-ups. Missing if there are none. */
    readonly onFailed?: readonly FollowUpState[];
    /** The task's replays that are dead or parked. Its own `state` does not show them. Missing if there are none. */
    readonly failedReplays?: readonly FailedReplay[];
    /** At most one for each topic. */
    readonly waits?: readonly FirstWait[];
    /** One for each running attempt that has reported something. Missing if the caller may not see payloads. */
    readonly activity?: readonly TaskActivity[];
}

/**
 * The functions do not use `this`, so they can be destructured. The cell has all functions of a client, so it can stand
 * in for one.
 */
export declare interface TestCell<Tasks extends AnyTasks = AnyDefinition> extends AsyncDisposable {
    /** Sends a task, and waits for its end. If it fails, this also waits for its `onFailed`. */
    readonly run: <Topic extends TopicOf<Tasks>>(topic: Topic, payload: PayloadOf<Tasks, Topic>, options?: TestSendOptions) => Promise<TaskOutcome<Topic>>;
    readonly send: <Topic extends TopicOf<Tasks>>(topic: Topic, payload: PayloadOf<Tasks, Topic>, options?: TestSendOptions) => Promise<Sent>;
    readonly sendMany: <Topic extends TopicOf<Tasks>>(topic: Topic, tasks: readonly (TestSendOptions & {
        readonly payload: PayloadOf<Tasks, Topic>;
    })[]) => Promise<Sent[]>;
    /** Cancels a task that has had no effect. Its outcome has the result "cancelled". */
    readonly cancel: Client<Tasks>["cancel"];
    /** Gives a delayed task or a retry another time. */
    readonly reschedule: Client<Tasks>["reschedule"];
    /** The task's state and progress now. It lets no time pass: call `skip` first. */
    readonly status: Client<Tasks>["status"];
    /** What the cell knows of a task now. */
    readonly task: Client<Tasks>["task"];
    /**
     * Waits for the end of an id, and skips time as `run` does. Its `timeoutMs` counts the skipped time too. Without that
     * option, any time may be skipped.
     */
    readonly wait: Client<Tasks>["wait"];
    /**
     * Runs a tick of a schedule as `vouch trigger` does, and waits for its end as `run` does. `at` is a time of the
     * schedule that the cell's clock has passed; a tick that has succeeded before is a "duplicate". Without `at`, it is an
     * extra tick with the present time.
     */
    readonly trigger: <Topic extends TopicOf<Tasks>>(topic: Topic, schedule: string, at?: Date | number | string) => Promise<TaskOutcome<Topic>>;
    /** Waits until all tasks have ended, follow-ups included. Returns all outcomes so far, in the order of their ends. */
    readonly settle: () => Promise<TaskOutcome<TopicOf<Tasks>>[]>;
    /** Lets this much time pass, and runs what becomes due. Returns all outcomes so far. */
    readonly skip: (ms: number) => Promise<TaskOutcome<TopicOf<Tasks>>[]>;
    /** Aborts the handlers that still run, ends the node, removes its files, and calls `close` of the definitions. */
    readonly close: () => Promise<void>;
}

export declare interface TestCellOptions extends NodeSettings {
    /**
     * How long a call of the cell waits, in real time, before it fails. Default: 4000, which starts anew whenever a task
     * begins an attempt, reports progress or ends, as long as the tasks get fewer each minute.
     */
    readonly timeoutMs?: number;
    /** false: `run` and `settle` wait for delays, back-offs and `effectSettleMs` in real time. Default: true. */
    readonly skipWaits?: boolean;
    /**
     * The cell's clock skips time, and the test's does not. So the cell adds the skipped time to each `runAt`, and
     * `Date.now() + HOUR` stays an hour away. false: it takes each `runAt` as it is, as a fixed date needs. Default: true.
     */
    readonly shiftRunAt?: boolean;
    /** Gets the lines of `context.log`, and the node's warnings and errors; for example `console`. Default: nobody. */
    readonly logger?: TaskLogger;
}

export declare interface TestSendOptions extends SendOptions {
    /**
     * Makes one attempt end unknown, so that the check or `onUnknown` decides.
     * - "answer": the handler runs until it returns or calls `context.send`, and the cell does not learn of its success.
     * - "request": the handler is not called.
     */
    readonly lose?: "answer" | "request" | undefined;
}

/** The types of sending a task, for the client and for handlers. */
/** A whole number is sent as its digits: 17 and "17" are the same. */
export declare type TextOrInteger = string | number | bigint;

export declare type TopicCounters = ReturnType<typeof newTopicCounters>;

/** `concurrency` and `perSecond` hold for the topic in the whole cell. */
export declare interface TopicLimits extends Limit {
    /** Holds for the tasks of each Kafka key. Records without a key have no such limit. */
    readonly perKey?: Limit | undefined;
}

/** The topics of a definition, or of a list of them. */
export declare type TopicOf<Tasks extends AnyTasks> = (DefinitionOf<Tasks> & AnyDefinition)["topic"];

export declare interface TopicSchedule extends ScheduleStatus {
    readonly topic: string;
}

/** The counters count from the start of the node. */
export declare interface TopicStatus {
    readonly topic: string;
    /** Only if the tasks of this topic are calls of `onFailed`: the topics whose dead letters it has. */
    readonly failuresOf?: readonly string[];
    /** How many attempts have started. */
    readonly started: number;
    /** Attempts that failed, or ended with an unknown outcome. */
    readonly failedAttempts: number;
    readonly executed: number;
    readonly dropped: number;
    /** The part of `dropped` that had ended before, and that Kafka has delivered again. */
    readonly redelivered: number;
    readonly dead: number;
    readonly parked: number;
    readonly running: number;
    /** How many handlers of the topic may run on this node. */
    readonly slots: number;
    /** How many of them slow start allows at present. */
    readonly currentSlots: number;
    /** How many may run in the whole cell. Only with `limits.concurrency`, or an operator's limit of it. */
    readonly cellSlots?: number;
    /** Unfinished records in this node's partitions, fetched or not. Delayed tasks count once they are due. */
    readonly backlog: number;
    /** The part of `backlog` that more nodes would finish sooner. */
    readonly runnable: number;
    /** `id`: the task id, or else topic:partition:offset. `ageMs`: since the record's time, or since it was due. */
    readonly oldest: {
        readonly id: string;
        readonly ageMs: number;
    } | null;
    /**
     * Only while a due task waits for something that the user has not asked for, and no task of the topic runs or ends on
     * this node. `id` is "" if it is not known.
     */
    readonly standstill?: {
        readonly forMs: number;
        readonly id: string;
        readonly waitsFor: string;
    };
    /**
     * Only if handlers run, and none has succeeded for 10 s. A batch is one of the `calls`. `agesMs` has the three oldest,
     * after the oldest quarter, which may be long jobs.
     */
    readonly longRuns?: {
        readonly calls: number;
        readonly agesMs: readonly number[];
        readonly sinceSuccessMs: number;
        readonly timeoutMs: number;
    };
    /** Only while the topic is new, and waits (alarm `start-at`): the records that it would run. Each node counts all. */
    readonly unread?: number;
    /** Set if few tasks end, and each in `backlog` runs, or waits for one of the topic's `limits` or for a snooze. */
    readonly waitsAsPlanned?: true;
    /** The time from a record's timestamp, or its due time, to its first start, in the buckets of `WAIT_BOUNDS_MS`. */
    readonly waitTimes: HistogramCounts;
    /** The duration of each attempt, in the buckets of `RUN_BOUNDS_MS`. */
    readonly runTimes: HistogramCounts;
    /** Only if this node's definition has schedules. */
    readonly schedules?: readonly ScheduleStatus[];
}

export declare interface TopicWait {
    /** The index in the node's `topics`. */
    readonly topic: number;
    readonly running: number;
    /** Delivered tasks that wait for a slot, for their time or for their key. */
    readonly waiting: number;
    /** Why the next of them does not start; "" if none waits. */
    readonly waitsFor: string;
    readonly waitCode: WaitCode;
}

/** An operator has triggered a schedule. */
export declare interface Trigger extends Operator {
    /** When that was, in ISO 8601, by the clock of the node. */
    readonly at: string;
}

export declare type UnfinishedState = "waiting" | "delayed" | "running" | "retrying";

/** The error for everything that goes wrong outside of Vouch. `retriable`: the same call may succeed later. */
export declare class VouchError extends Error {
    readonly code: ErrorCode;
    readonly retriable: boolean;
    constructor(code: ErrorCode, message: string, options?: {
        retriable?: boolean;
        cause?: unknown;
    });
}

/**
 * The waits that a program tells apart. "turn": only for the tasks before it. "concurrency": for a slot of its topic.
 * "turn-at-concurrency": for both.
 * "duplicate": for another record with its id. "decision": a repeated cancel waits for the result of the first.
 */
export declare type WaitCode = "turn" | "concurrency" | "turn-at-concurrency" | "duplicate" | "decision" | "other";

/** With a schema, `decode` may return anything. */
export declare type WithSchema<Definition, Schema> = Omit<Definition, "decode" | "schema"> & {
    decode?(record: OwnRecord): unknown;
    readonly schema: Schema;
};

export declare type WithTopic<Definition, Topic> = Definition extends AnyDefinition ? Topic extends Definition["topic"] ? Definition : never : never;

/** A function that imports a task module or returns its definitions, or else the definitions. */
export declare type WorkerTasks = Tasks | (() => Tasks | Promise<Tasks | {
    readonly default: unknown;
}>);

export { }
