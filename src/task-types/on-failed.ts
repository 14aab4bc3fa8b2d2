/**
 * Defines the tasks that call `onFailed`. If the definition of `orders` has one, then `orders.dead` and `orders.parked`
 * become task topics of the cell, and each dead letter is one call. The core treats them like any other topic.
 * `records/failure-call.ts` has the format of their records.
 */
import type { Task, TaskContext, TaskDefinition, TaskType } from "../api/define.ts";
import { isTemporaryFailure, NothingHappened } from "../api/outcome-errors.ts";
import { readFailedRecord, readFailure, readFailureSource } from "../records/failure-call.ts";
import { taskIdReader } from "../records/task-id.ts";
import type { TaskRecord } from "../task-log/task-log.ts";

/** A call that ends dead or parked goes to the topic with this suffix, which no handler reads. */
export const FAILED_CALLS_SUFFIX = ".failed";

/** Returns one type for each dead-letter topic of the types with `onFailed`. `build` fills in the defaults. */
export function buildFailureTypes(
  types: readonly TaskType[],
  build: (definition: TaskDefinition) => TaskType,
): readonly TaskType[] {
  const handled = types.filter(({ onFailed }) => onFailed !== undefined);
  const letterTopics = new Set(handled.flatMap(({ deadTopic, parkedTopic }) => [deadTopic, parkedTopic]));
  return [...letterTopics].map((topic) => {
    const sources = handled.filter(({ deadTopic, parkedTopic }) => deadTopic === topic || parkedTopic === topic);
    const type = build({
      topic,
      deadTopic: topic + FAILED_CALLS_SUFFIX,
      parkedTopic: topic + FAILED_CALLS_SUFFIX,
      startAt: "latest",
      onUnknown: "execute",
      effectSettleMs: 0,
      decode: () => undefined,
      execute: (call, context) => callOnFailed(sources, call, context),
    });
    const failuresOf = sources.map((source) => source.topic);
    const filter = (record: TaskRecord): boolean => isCall(record, type.group, failuresOf);
    return { ...type, failuresOf, filter, taskId: taskIdReader(() => null, topic) };
  });
}

/**
 * Topics can share a dead-letter topic, and this node may lack the `onFailed` of one of them, as in a rolling deploy.
 * It must not skip a dead letter that another node would handle, or has begun with: the call's retries find that node.
 */
function isCall(record: TaskRecord, ownGroup: string | undefined, failuresOf: readonly string[]): boolean {
  const { topic, group, expectsCall } = readFailureSource(record);
  if (ownGroup !== undefined && group !== ownGroup) return false;
  return expectsCall || failuresOf.includes(topic) || record.laterHeaders !== undefined;
}

async function callOnFailed(sources: readonly TaskType[], call: Task<unknown>, context: TaskContext): Promise<unknown> {
  const { topic } = readFailureSource(call);
  const source = sources.find((each) => each.topic === topic);
  if (source?.onFailed === undefined)
    throw new NothingHappened(`expected an onFailed for topic ${topic}, but this node has none`, { retryAfterMs: 0 });
  const payload = await readPayload(source, call, context);
  const app = source.app?.value;
  const withApp = new Proxy(context, { get: (_, name) => (name === "app" ? app : Reflect.get(context, name)) });
  return source.onFailed({ ...readFailure(call), payload }, withApp);
}

/** While a server that `decode` needs is down, the call is retried. Its last attempt does without the payload. */
async function readPayload(source: TaskType, call: Task<unknown>, context: TaskContext): Promise<unknown> {
  try {
    return await source.decode(readFailedRecord(call));
  } catch (cause) {
    if (context.isLastAttempt || !isTemporaryFailure(cause)) return undefined;
    throw new NothingHappened("the payload of the failed task cannot be decoded yet", { cause });
  }
}
