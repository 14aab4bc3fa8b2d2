/** Reads Kafka's error types and kafkajs's error names from an error of the task log, and from all its causes. */

const CAUSES_MAX = 10;

export function errorCodes(thrown: unknown): readonly string[] {
  const codes: string[] = [];
  let current: unknown = thrown;
  for (let depth = 0; depth < CAUSES_MAX && typeof current === "object" && current !== null; depth++) {
    if ("type" in current && typeof current.type === "string") codes.push(current.type);
    if ("name" in current && typeof current.name === "string") codes.push(current.name);
    current = "cause" in current ? current.cause : null;
  }
  return codes;
}

export function mayLackTopic(thrown: unknown): boolean {
  const codes = errorCodes(thrown);
  return codes.includes("UNKNOWN_TOPIC_OR_PARTITION") || codes.includes("KafkaJSTopicMetadataNotLoaded");
}
