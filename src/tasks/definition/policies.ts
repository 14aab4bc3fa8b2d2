/** Validates the keys `order` and `limits` of a task definition, for `resolveTasks`. */
import type { Limit, TopicLimits } from "../../core/protocol/settings.ts";
import { isObject, shownField } from "../../util/values.ts";
import { choiceViolations, integerViolations, isBetween, unknownKeyViolations } from "./violations.ts";

type Fields = Readonly<Record<string, unknown>>;

const COUNT_MAX = 1_000_000;
/** One start in about a day. */
const PER_SECOND_MIN = 0.00001;
const PER_SECOND_MAX = 1_000_000;
const LIMIT_KEYS = ["concurrency", "perSecond", "burst"];
const GATHER_MS_MAX = 86_400_000;

export function policyViolations({ order, limits, taskId, coalesce }: Fields): string[] {
  const found = choiceViolations("order", order, ["key"]);
  if (limits !== undefined) found.push(...limitViolations("limits", limits, [...LIMIT_KEYS, "perKey"]));
  const perKey = isObject(limits) ? limits["perKey"] : undefined;
  if (perKey !== undefined) found.push(...limitViolations("limits.perKey", perKey, LIMIT_KEYS));
  found.push(...coalesceViolations(coalesce));
  if (found.length > 0) return found;
  const { concurrency = 1 } = (perKey ?? {}) as Limit;
  if (coalesce && order !== undefined) found.push('coalesce cannot work with order: "key"; leave one of them out');
  if (taskId === "key" && coalesce)
    found.push('coalesce cannot work with taskId: "key": each key would run once, and never again; leave taskId out');
  else if (taskId === "key" && (order !== undefined || perKey !== undefined))
    found.push(
      `${order === undefined ? "limits.perKey" : 'order: "key"'} cannot work with taskId: "key": ` +
        "records with one key would be one task, and only the first would run; take the task id from a header or from the payload",
    );
  if ((coalesce || order !== undefined) && concurrency > 1)
    found.push(
      `limits.perKey.concurrency is ${concurrency}, but ${coalesce ? "coalesce" : 'order: "key"'} runs one task of a key at a time; leave one of them out`,
    );
  return found;
}

/** Returns a copy, so that a later change of the user's object changes nothing. */
export function copyLimits(given: TopicLimits | undefined): TopicLimits | undefined {
  return given === undefined ? undefined : { ...given, perKey: given.perKey && { ...given.perKey } };
}

function coalesceViolations(coalesce: unknown): string[] {
  if (coalesce === undefined || typeof coalesce === "boolean") return [];
  if (!isObject(coalesce)) return [`coalesce: expected true, false or { gatherMs }, got ${shownField(coalesce)}`];
  const unknown = unknownKeyViolations("coalesce: ", coalesce, ["gatherMs"]);
  if (unknown.length > 0) return unknown;
  if (coalesce["gatherMs"] === undefined) return ["coalesce: expected true, false or { gatherMs }, got no gatherMs"];
  return integerViolations("coalesce.gatherMs", coalesce["gatherMs"], 0, GATHER_MS_MAX);
}

function limitViolations(name: string, given: unknown, keys: readonly string[]): string[] {
  const expected = `${name}: expected an object with at least one of ${keys.join(", ")}`;
  if (!isObject(given)) return [`${expected}, got ${shownField(given)}`];
  const found = unknownKeyViolations(`${name}: `, given, keys);
  if (found.length === 0 && keys.every((key) => given[key] === undefined)) return [`${expected}, got none of them`];
  const { concurrency, perSecond, burst } = given;
  for (const [key, count] of Object.entries({ concurrency, burst }))
    found.push(...integerViolations(`${name}.${key}`, count, 1, COUNT_MAX));
  if (burst !== undefined && perSecond === undefined)
    found.push(`${name}.burst: expected perSecond beside it, got none`);
  if (perSecond !== undefined && !isBetween(perSecond, PER_SECOND_MIN, PER_SECOND_MAX))
    found.push(
      `${name}.perSecond: expected a number from ${PER_SECOND_MIN} to ${PER_SECOND_MAX}, got ${shownField(perSecond)}`,
    );
  return found;
}
