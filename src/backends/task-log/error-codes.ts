/** Reads Kafka's error types and kafkajs's error names from an error of the task log, and from all its causes. */
import { causeChain } from "../../util/errors.ts";
import { fieldsOf } from "../../util/values.ts";

export function errorCodes(thrown: unknown): readonly string[] {
  return causeChain(thrown)
    .map(fieldsOf)
    .flatMap(({ type, name }) => [type, name].filter((code) => typeof code === "string"));
}

export function mayLackTopic(thrown: unknown): boolean {
  const codes = errorCodes(thrown);
  return codes.includes("UNKNOWN_TOPIC_OR_PARTITION") || codes.includes("KafkaJSTopicMetadataNotLoaded");
}
