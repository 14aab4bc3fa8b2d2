import { expect, test } from "bun:test";
import { classifyCommitError, toVouchError } from "../../../../src/backends/task-log/kafka/client/kafka-errors.ts";

const brokerError = (type: string): Error => Object.assign(new Error(`the broker says ${type}`), { type });

/** kafkajs 2.2.4 wraps errors like this: the outer error has no type and no code. */
const wrapped = (type: string): Error =>
  new Error("retries are over", { cause: new Error("x", { cause: brokerError(type) }) });

test("R14: a commit counts as refused if the error says that the group generation has ended, even as the cause of a cause", () => {
  for (const type of ["ILLEGAL_GENERATION", "UNKNOWN_MEMBER_ID", "REBALANCE_IN_PROGRESS", "FENCED_INSTANCE_ID"]) {
    expect(classifyCommitError(brokerError(type))).toMatchObject({ outcome: "refused" });
    expect(classifyCommitError(wrapped(type))).toMatchObject({
      outcome: "refused",
      reason: expect.stringContaining(type),
    });
  }
});

test("an error that a retry cannot avoid is fatal", () => {
  for (const type of ["OFFSET_METADATA_TOO_LARGE", "INVALID_GROUP_ID"]) {
    expect(classifyCommitError(wrapped(type))).toMatchObject({ outcome: "fatal" });
  }
});

test("after any other error the outcome is unknown, since the commit may have been applied", () => {
  const missingAcls = ["GROUP_AUTHORIZATION_FAILED", "TOPIC_AUTHORIZATION_FAILED"]; // the user can grant them later
  const others = ["REQUEST_TIMED_OUT", "NOT_COORDINATOR_FOR_GROUP", "GROUP_LOAD_IN_PROGRESS", "SOMETHING_NEW"];
  for (const type of [...missingAcls, ...others]) {
    expect(classifyCommitError(wrapped(type))).toMatchObject({ outcome: "unknown" });
  }
  const endless = new Error("endless");
  endless.cause = endless;
  for (const thrown of [new Error("ECONNRESET"), endless, "text", null, undefined, 7, {}, { type: 7 }]) {
    expect(classifyCommitError(thrown)).toMatchObject({ outcome: "unknown" });
  }
});

test("an error is retriable if the next leader or a new producer can avoid it, but not if the topic is missing", () => {
  const isRetriable = (type: string): boolean => toVouchError("writing failed", wrapped(type)).retriable;
  for (const type of ["NOT_LEADER_FOR_PARTITION", "OFFSET_NOT_AVAILABLE", "UNKNOWN_PRODUCER_ID", "REQUEST_TIMED_OUT"])
    expect([type, isRetriable(type)]).toEqual([type, true]);
  for (const type of ["UNKNOWN_TOPIC_OR_PARTITION", "MESSAGE_TOO_LARGE", "TOPIC_AUTHORIZATION_FAILED"])
    expect([type, isRetriable(type)]).toEqual([type, false]);
});
