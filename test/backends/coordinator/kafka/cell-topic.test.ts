import { expect, test } from "bun:test";
import { describeTopicError } from "../../../../src/backends/coordinator/kafka/cell-topic.ts";
import { toWriteError } from "../../../../src/backends/task-log/kafka/client/kafka-errors.ts";

const RESTORE =
  "if the topic was deleted, stop all nodes, and run vouch recover with their arguments, or restore it as docs/operate/data-loss.md tells";

test.each([
  [{ type: "UNKNOWN_TOPIC_OR_PARTITION" }, RESTORE],
  [{ name: "KafkaJSTopicMetadataNotLoaded" }, RESTORE],
  [{ type: "MESSAGE_TOO_LARGE" }, "raise max.message.bytes of pay.cell"],
])("a write to the cell's topic that fails with %j gets the advice %p", (code, advice) => {
  const error = toWriteError("pay.cell", Object.assign(new Error("refused"), code));
  expect(describeTopicError(error)).toBe(`writing to pay.cell failed: refused; to do: ${advice}`);
});
