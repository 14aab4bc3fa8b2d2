/**
 * Validates what `decode` has returned with the definition's `schema`, and turns the schema's issues into one error.
 */
import type { SchemaIssue, SchemaResult, StandardSchema } from "../definition/standard-schema.ts";
import { isThenable } from "../../util/settled.ts";
import type { TaskRecord } from "../../backends/task-log/task-log.ts";

/** These limits keep the text within the 500 characters that a dead letter has for its error. */
const PATH_LENGTH_MAX = 120;
const MESSAGE_LENGTH_MAX = 200;
const ISSUES_LENGTH_MAX = 400;
const PATH_KEYS_MAX = 64;
const PLAIN_KEY = /^[\p{L}_$][\p{L}\p{N}_$]*$/u;

export const SCHEMA_MISMATCH = "SchemaMismatch";

class SchemaMismatch extends Error {
  override readonly name = SCHEMA_MISMATCH;
}

type Decode = (record: TaskRecord) => unknown;

export function isStandardSchema(given: unknown): given is StandardSchema {
  const standard = (given as Partial<StandardSchema> | null | undefined)?.["~standard"];
  return standard?.version === 1 && typeof standard.validate === "function";
}

/** The result is a promise only if `decode` or the schema returns one. */
export function withSchema(decode: Decode, schema: StandardSchema): Decode {
  const standard = schema["~standard"];
  const validate = (value: unknown): unknown => {
    const result = standard.validate(value);
    return isThenable(result) ? Promise.resolve(result).then(unwrapResult) : unwrapResult(result);
  };
  return (record) => {
    const value = decode(record);
    return isThenable(value) ? Promise.resolve(value).then(validate) : validate(value);
  };
}

function unwrapResult(result: SchemaResult<unknown>): unknown {
  if (result?.issues) throw new SchemaMismatch(describeIssues(result.issues));
  if (typeof result === "object" && result !== null && "value" in result) return result.value;
  throw new TypeError("the schema's validate returned neither { value } nor { issues }");
}

function describeIssues(issues: readonly SchemaIssue[]): string {
  if (issues.length === 0) return "it names no issue";
  let text = issueText(issues[0]!);
  for (let i = 1; i < issues.length; i++) {
    const longer = `${text}; ${issueText(issues[i]!)}`;
    if (longer.length > ISSUES_LENGTH_MAX) return `${text}; and ${issues.length - i} more`;
    text = longer;
  }
  return text;
}

function issueText({ path, message }: SchemaIssue): string {
  let fieldPath = "payload";
  for (let i = 0; i < Math.min(path?.length ?? 0, PATH_KEYS_MAX); i++) fieldPath += stepText(path![i]!);
  return `${cut(fieldPath, PATH_LENGTH_MAX)}: ${cut(String(message), MESSAGE_LENGTH_MAX)}`;
}

function stepText(step: NonNullable<SchemaIssue["path"]>[number]): string {
  const key = typeof step === "object" ? step.key : step;
  if (typeof key !== "string") return `[${String(key)}]`;
  const name = key.slice(0, PATH_LENGTH_MAX);
  return PLAIN_KEY.test(name) ? `.${name}` : `[${JSON.stringify(name)}]`;
}

function cut(text: string, lengthMax: number): string {
  return text.length <= lengthMax ? text : `${text.slice(0, lengthMax - 3).replace(/[\ud800-\udbff]$/, "")}...`;
}
