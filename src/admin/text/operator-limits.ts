/** Names the limit that binds. An operator's limit cannot raise that of the topic's definition. */
import type { Limit, TopicSettings } from "../../core/protocol/settings.ts";
import type { OperatorLimit } from "../api/topic-status.ts";
import { limitText } from "./words.ts";

export type DefinedLimits = readonly Pick<TopicSettings, "name" | "limits">[];

/** Returns the values of the topic's definition that are below the operator's, if there are any. */
export function findLowerLimit(topic: string, limit: Limit, topics: DefinedLimits): Pick<OperatorLimit, "defined"> {
  const defined = topics.find(({ name }) => name === topic)?.limits ?? {};
  const lower = (["perSecond", "concurrency"] as const).filter((key) => (defined[key] ?? Infinity) < (limit[key] ?? 0));
  return lower.length === 0 ? {} : { defined: Object.fromEntries(lower.map((key) => [key, defined[key]])) };
}

export function withDefinedLimits(
  limits: Readonly<Record<string, OperatorLimit>>,
  topics: DefinedLimits,
): Record<string, OperatorLimit> {
  return Object.fromEntries(
    Object.entries(limits).map(([topic, limit]) => [topic, { ...limit, ...findLowerLimit(topic, limit, topics) }]),
  );
}

/** "limited to 10 per second". The operator's name can follow, after "by". */
export function limitedText(limit: Omit<OperatorLimit, "by" | "at">): string {
  const { defined } = limit;
  if (defined === undefined) return `limited to ${limitText(limit)}`;
  const binding = limitText({ ...limit, ...defined });
  return `limited to ${binding}, as its definition allows less than the ${limitText(limit)} asked for`;
}
