/**
 * The field `errors` of a journal record: the last errors of unfinished tasks whose partitions a node has lost. The next
 * owner puts them into dead letters. With hashed ids, only the name is the error's, and its message goes to the log.
 */
import type { Operator } from "../../../core/protocol/operator.ts";
import { isCount, isShaped, isText, listOf, orAbsent, tupleOf } from "../../../util/shapes.ts";

export type TaskPosition = readonly [topic: string, partition: number, offset: number];

export interface JournalError {
  readonly name: string;
  readonly message: string;
  readonly cause?: string | undefined;
  readonly stack?: string | undefined;
  readonly abort?: Operator;
  readonly tasks: readonly TaskPosition[];
}

const isError = isShaped<JournalError>({
  name: isText,
  message: isText,
  cause: orAbsent(isText),
  stack: orAbsent(isText),
  abort: orAbsent(isShaped<Operator>({ by: isText, why: orAbsent(isText) })),
  tasks: listOf(tupleOf(isText, isCount, isCount)),
});

/** Leaves out what does not have this shape. */
export function parseErrors(value: unknown): JournalError[] {
  return Array.isArray(value) ? value.filter(isError) : [];
}
