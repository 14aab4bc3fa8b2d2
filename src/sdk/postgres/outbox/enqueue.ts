/** `enqueue`: validates a task as the client does, and inserts its row in the caller's transaction. Runs in Node.js too. */
import type { AnyDefinition, AnyTasks, PayloadOf, SendOptions, Sent, TopicOf } from "../../../tasks/definition/send.ts";
import { checkedTopic, outgoingTask } from "../../../tasks/sending/outgoing-task.ts";
import { badInput } from "../../../tasks/sending/send-error.ts";
import type { Bytes } from "../../../tasks/sending/task-fields.ts";
import { optionsAsJson } from "../../../tasks/sending/tasks-request.ts";
import { withTrace } from "../../../tasks/sending/trace-headers.ts";
import { shown } from "../../../util/values.ts";
import { describePool } from "../pool.ts";
import { INSERT, type InsertValues } from "./table.ts";

/** A client of pg that is in a transaction, or anything that runs a query with `$1`, `$2`, … in one. */
export interface OutboxTransaction {
  query(text: string, values: (string | null)[]): PromiseLike<unknown>;
}

/**
 * Stores a task in the outbox. It is sent if `tx` commits, and never if it is rolled back. With a type argument, topic
 * and payload are checked: `enqueue<typeof tasks>(tx, "mails", …)`.
 * @throws SendError for bad input, before any query; otherwise what `tx.query` throws
 */
export async function enqueue<Tasks extends AnyTasks = AnyDefinition>(
  tx: OutboxTransaction,
  topic: TopicOf<Tasks>,
  payload: PayloadOf<Tasks>,
  options?: SendOptions,
): Promise<Sent> {
  checkTransaction(tx);
  const task = withTrace(outgoingTask(payload, options, "", checkedTopic(topic)));
  const { id, key } = task;
  if (id.includes("\0")) throw badInput("id", "no zero character, which PostgreSQL cannot store", shown(id));
  const { runAt, headers } = optionsAsJson(task);
  await tx.query(INSERT, [
    topic,
    toBase64(task.value),
    id,
    String(!task.isIdGenerated),
    key === null ? null : toBase64(key),
    runAt ?? null,
    headers === undefined ? null : JSON.stringify(headers),
  ] satisfies InsertValues);
  return { id };
}

/** A pool runs each query on any of its connections. So the row would be committed at once, whatever the caller does. */
function checkTransaction(tx: unknown): void {
  const given: object = Object(tx);
  const isConnection = "release" in given || "connectionParameters" in given;
  if (!isConnection && ("connect" in given || "createQueryRunner" in given))
    throw badInput("tx", "a client in a transaction", "a pool, which has none; take a client with pool.connect()");
  if (!("query" in given) || typeof given.query !== "function")
    throw badInput("tx", "a client of pg", `${describePool(tx)}; for an ORM, see docs/tasks/postgres.md#orms`);
}

function toBase64(bytes: Bytes): string {
  return Buffer.from(bytes).toString("base64");
}
