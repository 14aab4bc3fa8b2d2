import { expect, test } from "bun:test";
import { once } from "node:events";
import { classifyThrown, findServiceFailure } from "../../../src/tasks/errors/outcome-errors.ts";
import { explainFetchTimeout } from "../../../src/node/handlers/fetch-timeout.ts";
import { describeError } from "../../../src/util/errors.ts";

test.each([
  [360_000, true],
  [10_000, false],
])("a timeout after %d ms keeps its outcome, and gets the remedy for fetch: %p", async (ranMs, hasRemedy) => {
  const signal = AbortSignal.timeout(1);
  await once(signal, "abort");
  const error = new Error("the export failed", { cause: signal.reason });
  const outcome = () => [classifyThrown(error, false), findServiceFailure(error)];
  const before = outcome();
  explainFetchTimeout(error, ranMs);
  expect([describeError(error).includes("{ timeout: false }"), outcome()]).toEqual([hasRemedy, before]);
});
