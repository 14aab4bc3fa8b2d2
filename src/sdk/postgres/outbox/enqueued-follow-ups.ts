/**
 * Makes the tasks that a handler of `postgresTasks` enqueues on its `tx` its follow-ups: each row names the parent, and
 * the parent's story lists the rows that were committed. Each transaction has one instance.
 *
 * `enqueue` takes no part in this. It may come from another copy of the package, and an ORM may stand between it and
 * `tx`. So its INSERT is recognized by its text when it reaches `tx`.
 *
 * A handler can roll back to a savepoint, and then commit. To tell which rows are left, each INSERT also appends its
 * number to a setting of the transaction, which PostgreSQL rolls back with the row. If the second of three is rolled
 * back, the setting is " 0 2". Reading the table instead would need the privilege SELECT, and a scan of the backlog.
 */
import { labelAt, taskWithValue } from "../../../tasks/sending/outgoing-task.ts";
import type { LinkFollowUp } from "../../../node/handlers/attempt.ts";
import type { QueryConfig } from "../savepoint.ts";
import type { PostgresClient, QueryArguments, TransactionHooks } from "../transaction.ts";
import { INSERT, type InsertValues } from "./table.ts";

/** Far more than a story lists. Further rows only name their parent. */
const NUMBERED_MAX = 1_000;
const NUMBERS = "current_setting('vouch.enqueued', true)";

export class EnqueuedFollowUps implements TransactionHooks {
  readonly #link: LinkFollowUp | undefined;
  /** By the number of the INSERT: the function that adds its task to the parent's story. */
  readonly #recorders: (() => void)[] = [];
  #kept: readonly number[] = [];

  /** `link` is missing where no node calls the handler directly, as behind HTTP. Then no query is changed. */
  constructor(link: LinkFollowUp | undefined) {
    this.#link = link;
  }

  /** Changes only the INSERT of `enqueue`. */
  translate(statement: string | QueryConfig, rest: readonly unknown[]): QueryArguments {
    const isText = typeof statement === "string";
    const [values, ...more] = rest;
    if (this.#link === undefined || (isText ? statement : statement?.text) !== INSERT || !Array.isArray(values))
      return [statement, ...rest];
    const [topic, payload, id, hasOwnId, key, runAt, headersJson] = values as InsertValues;
    const headers = JSON.parse(headersJson ?? "{}") as object;
    const fields = { id, key: key === null ? null : { base64: key }, runAt, headers };
    const task = taskWithValue(Buffer.from(payload, "base64"), fields, labelAt(""));
    const { addedHeaders, record } = this.#link(topic, { ...task, isIdGenerated: hasOwnId === "false" });
    const linked = values.with(-1, JSON.stringify({ ...headers, ...addedHeaders }));
    if (this.#recorders.length === NUMBERED_MAX) return [statement, linked, ...more];
    const number = this.#recorders.push(record) - 1;
    const text = `${INSERT} RETURNING set_config('vouch.enqueued', concat(${NUMBERS}, ' ${number}'), true)`;
    // The name of a prepared statement stands for its old text.
    return [isText ? text : Object.assign({ ...statement }, { text, name: undefined }), linked, ...more];
  }

  /** Asks which rows are left. */
  async beforeCommit(client: PostgresClient): Promise<void> {
    if (this.#recorders.length === 0) return;
    const { rows } = await client.query<{ readonly numbers: string | null }>(`SELECT ${NUMBERS} AS numbers`);
    this.#kept = (rows[0]?.numbers?.match(/\d+/g) ?? []).map(Number);
  }

  /** If this were done earlier, a failed COMMIT would leave tasks in the story that were never sent. */
  afterCommit(): void {
    for (const number of this.#kept) this.#recorders[number]?.();
  }
}
