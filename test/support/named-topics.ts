/** Pairs each topic with the default name of its `.later` topic. */
import type { NamedTopic } from "../../src/node/topics/partition-names.ts";

export function hashedTopics(...topics: readonly string[]): readonly NamedTopic[] {
  return topics.map((topic) => ({ topic, laterTopic: `${topic}.later` }));
}
