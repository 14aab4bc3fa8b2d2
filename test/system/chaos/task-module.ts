/**
 * The nodes' task module, for Bun and Node.js. A task's effect is a line in the record, and the check looks for that
 * line.
 */
import { once } from "node:events";
import { createServer } from "node:http";
import type { AddressInfo } from "node:net";
import { setTimeout as sleep } from "node:timers/promises";
import {
  batched,
  type CheckAnswer,
  defineTasks,
  FailedForGood,
  httpTasks,
  NothingHappened,
  OutcomeUnknown,
  type TaskContext,
  Snooze,
  type Task,
  type TaskFailure,
} from "vouch";
import { createBatchFunction } from "./batches.ts";
import {
  BATCHED_TOPICS,
  BATCHES,
  type ChaosTask,
  failingCallsOf,
  FAILURE_HANDLING,
  HEALTHY_TOPIC,
  POLICIES,
  refundOf,
  SLOW_TOPIC,
  TOPICS,
} from "./features.ts";
import { type HandlerStep, type TaskEvent, TaskRecord } from "./record.ts";
import { behaviourOf, errorMarkOf } from "./remedies.ts";
import { noteTick, SCHEDULES } from "./ticks.ts";

const record = new TaskRecord(process.env["CHAOS_RECORD"]!);
const node = process.env["CHAOS_NODE"]!;
const refusingUrl = process.env["CHAOS_REFUSING_URL"]!;

async function execute({ payload, partition, offset }: Task<ChaosTask>, context: TaskContext): Promise<void> {
  const { signal, attempt } = context;
  const { task, topic, workMs, failures = 0, failsForGood = false, losesAnswer, broken, throttles = 0 } = payload;
  const note = (type: HandlerStep): void => {
    const at = Date.now(); // taken first, so that a pause of the process does not move the event
    signal.throwIfAborted();
    record.add(task, { type, node, place: `${partition}:${offset}`, attempt }, at);
  };
  const { snoozes = 0 } = payload;
  const history =
    snoozes + failures + throttles > 0 || failsForGood || losesAnswer !== undefined ? record.historyOf(task) : [];
  const count = (type: TaskEvent["type"]): number => history.filter((event) => event.type === type).length;

  note("start");
  // Otherwise the backlog would outlast the run by far.
  if (topic !== SLOW_TOPIC || !record.hasLoadEnded) await sleep(workMs);
  const behaviour = payload.remedy && behaviourOf(payload.remedy, record.historyOf(task));
  if (behaviour === "skips") return note("skipped");
  if (behaviour === "refuses") {
    note("failed-for-good");
    throw new FailedForGood(`no such account ${errorMarkOf(task)}`);
  }
  if (behaviour === "unclear") {
    note("answer-lost");
    throw new OutcomeUnknown(`no answer ${errorMarkOf(task)}`);
  }
  if (broken !== undefined) {
    note("failed");
    if (broken === "refused") await fetch(refusingUrl, { method: "POST", signal });
    throw new Error("no such customer");
  }
  if (count("snoozed") < snoozes) {
    note("snoozed");
    throw new Snooze(payload.retryAfterMs!);
  }
  if (count("throttled") < throttles) {
    note("throttled");
    const headers = { "retry-after": String(payload.retryAfterMs! / 1_000) };
    throw new Error("the mail was not sent", { cause: new Response(null, { status: 429, headers }) });
  }
  if (count("sent-back") + count("rerun") === 0 && (failsForGood || count("failed") < failures)) {
    note(failsForGood ? "failed-for-good" : "failed");
    throw failsForGood ? new FailedForGood("no such account") : new NothingHappened("the service is busy");
  }
  const loses = count("answer-lost") === 0 ? losesAnswer : undefined;
  if (loses !== "before-effect") note("effect");
  if (loses !== "before-effect") oweFollowUps(payload);
  if (loses === undefined || loses === "after-follow-ups") await sendFollowUps(payload.followUps ?? [], context);
  if (loses === undefined) return;
  note("answer-lost");
  throw new OutcomeUnknown("no answer");
}

/** From the effect on, a follow-up that never runs is lost, whether or not anybody has sent it. */
function oweFollowUps({ followUps = [] }: ChaosTask): void {
  for (const { task } of followUps) record.add(task, { type: "acknowledged" });
}

async function sendFollowUps(followUps: readonly ChaosTask[], { send }: TaskContext): Promise<void> {
  await Promise.all(followUps.map((each) => send(each.topic, each, { name: String(each.task) })));
}

async function check({ payload }: Task<ChaosTask>, context: TaskContext): Promise<CheckAnswer> {
  const { task, followUps = [], remedy } = payload;
  if (remedy !== undefined && behaviourOf(remedy, record.historyOf(task)) === "unclear") {
    record.add(task, { type: "check-cannot-tell", node });
    return "unknown";
  }
  const at = Date.now();
  const executed = record.historyOf(task).some(({ type }) => type === "effect");
  record.add(task, { type: "check", node, executed }, at);
  if (executed) await sendFollowUps(followUps.toReversed(), context);
  return executed ? "executed" : "not-executed";
}

async function onFailed(failure: TaskFailure<ChaosTask>, { send }: TaskContext): Promise<"close" | undefined> {
  const { id, outcome, reason } = failure;
  const failed = noteTick(id, record) ?? failure.payload!;
  if (outcome === "dead") {
    const refund = refundOf(failed);
    record.add(refund.task, { type: "sent", ...refund, hasCheck: true, sendAgainAfterMs: 0 });
    await send(refund.topic, refund);
    record.add(refund.task, { type: "acknowledged" });
  }
  const throws =
    record.historyOf(failed.task).filter(({ type }) => type === "on-failed").length < failingCallsOf(failed);
  record.add(failed.task, { type: "on-failed", node, id, outcome, reason: reason ?? "", throws });
  if (throws) throw new Error("the database is read-only");
  return failed.remedy === "closed by onFailed" ? "close" : undefined;
}

/** These end only as done or unknown, so the judge expects the same of them behind a URL. */
const POSTED_FEATURES = new Set(["plain", "slow", "duplicate", "delayed", "answer lost", "cancelled"]);
const calls = new Map<string, () => Promise<void>>();

/** The service runs in the node and respects the attempt's abort signal, so none of its effects happens late. */
const service = createServer({ keepAliveTimeout: 0, requestTimeout: 0 }, (request, response) => {
  Promise.try(() => calls.get(String(request.resume().headers["chaos-call"]))!()).then(
    () => response.writeHead(204).end(),
    (error: unknown) => response.writeHead(500).end(String(error)),
  );
});
await once(service.listen(0, "127.0.0.1"), "listening");
const serviceUrl = `http://127.0.0.1:${(service.unref().address() as AddressInfo).port}/`;

async function post(task: Task<ChaosTask>, context: TaskContext): Promise<void> {
  const call = crypto.randomUUID();
  const headers = { "chaos-call": call };
  const tasks = httpTasks<ChaosTask>({ topic: task.payload.topic, execute: serviceUrl, onUnknown: "park", headers });
  calls.set(call, () => execute(task, context));
  try {
    await tasks.execute(task, context);
  } finally {
    calls.delete(call);
  }
}

/** All ticks have the same payload, but each needs a number in the record. */
function withTick(task: Task<ChaosTask>): Task<ChaosTask> {
  const payload = noteTick(task.id, record);
  return payload === null ? task : Object.create(task, { payload: { value: payload } });
}

function isPosted({ task, feature }: ChaosTask): boolean {
  return task % 4 === 0 && POSTED_FEATURES.has(feature);
}

const executeInBatch = batched(createBatchFunction(record, node), BATCHES);

async function handle(task: Task<ChaosTask>, context: TaskContext): Promise<void> {
  const noteAbort = (): void => record.add(task.payload.task, { type: "interrupted", node });
  context.signal.addEventListener("abort", noteAbort);
  try {
    if (BATCHED_TOPICS.includes(task.topic)) await executeInBatch(task, context);
    else await (isPosted(task.payload) ? post : execute)(task, context);
  } finally {
    context.signal.removeEventListener("abort", noteAbort);
    if (task.payload.key !== undefined) record.add(task.payload.task, { type: "ended", node });
  }
}

const { retry, onFailedTopics } = FAILURE_HANDLING;

export default TOPICS.map(({ topic, hasCheck, concurrency }) =>
  defineTasks<ChaosTask>({
    topic,
    filter: ({ headers }) => headers["type"] === undefined,
    startAt: "earliest",
    onUnknown: "park",
    concurrency,
    retry,
    ...(hasCheck ? {} : { onError: topic === POLICIES.limitedTopic ? "unknown" : "retry" }),
    ...(onFailedTopics.includes(topic) ? { onFailed } : {}),
    execute: (task, context) => handle(withTick(task), context),
    ...(hasCheck ? { check: (task, context) => check(withTick(task), context) } : {}),
    ...(topic === HEALTHY_TOPIC ? { schedules: SCHEDULES } : {}),
    ...(topic === POLICIES.orderedTopic ? { order: "key" } : {}),
    ...(topic === POLICIES.limitedTopic ? { limits: POLICIES.limits } : {}),
  }),
);
