import type { NamedTopic } from "../../src/runtime/topics/partition-names.ts";

export function hashedTopics(...topics: readonly string[]): readonly NamedTopic[] {
  return topics.map((topic) => ({ topic, laterTopic: `${topic}.later` }));
}
