/**
 * The field `errors` of a journal record: the last errors of unfinished tasks whose partitions a node has lost. The next
 * owner puts them into dead letters. With hashed ids, only the name is the error's, and its message goes to the log.
 */
import type { Operator } from "../../../core/protocol/operator.ts";
import { isCount } from "./stored-value.ts";

export type TaskPosition = readonly [topic: string, partition: number, offset: number];

export interface JournalError {
  readonly name: string;
  readonly message: string;
  readonly cause?: string | undefined;
  readonly stack?: string | undefined;
  readonly abort?: Operator;
  readonly tasks: readonly TaskPosition[];
}

/** Leaves out what does not have this shape. */
export function parseErrors(value: unknown): JournalError[] {
  return Array.isArray(value) ? value.filter(isError) : [];
}

function isError(value: unknown): value is JournalError {
  const { name, message, cause = "", stack = "", abort, tasks } = (value ?? {}) as Partial<JournalError>;
  const { by, why = "" }: Operator = abort ?? { by: "" };
  const areTexts = [name, message, cause, stack, by, why].every((text) => typeof text === "string");
  return areTexts && Array.isArray(tasks) && tasks.every(isPosition);
}

function isPosition(value: unknown): boolean {
  return Array.isArray(value) && typeof value[0] === "string" && isCount(value[1]) && isCount(value[2]);
}
