import { expect, test } from "bun:test";
import { findCommonErrors } from "../../../../src/node/operations/overview/common-errors.ts";
import { toPartitionId } from "../../../../src/core/protocol/identity.ts";
import { FailureLog } from "../../../../src/node/handlers/failure-log.ts";

test.each([
  Object.assign(new Error("try again tomorrow"), { statusCode: 429 }),
  new Error("not sent", { cause: new Response(null, { status: 429 }) }),
])("the commonest error names a 429 that its message leaves out (%#)", (thrown) => {
  const failures = new FailureLog(
    () => undefined,
    () => 0,
  );
  failures.remember({ partitionId: toPartitionId(0, 0), offset: 0 }, thrown);
  expect(findCommonErrors("mails", failures.recentErrors(0))[0]!.error).toContain("429");
});

test("the errors of the last minute with a failure stay until the next failure", () => {
  let now = 0;
  const failures = new FailureLog(
    () => undefined,
    () => now,
  );
  const messages = (): string[] => failures.recentErrors(0).map(({ message }) => message);
  failures.remember({ partitionId: toPartitionId(0, 0), offset: 0 }, new Error("first"));
  now = 300_000;
  expect(messages()).toEqual(["first"]);
  failures.remember({ partitionId: toPartitionId(0, 0), offset: 0 }, new Error("second"));
  expect(messages()).toEqual(["second"]);
});
