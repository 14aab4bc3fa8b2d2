import { heapStats } from "bun:jsc";
import { expect } from "bun:test";
import { FailureLog } from "../../../src/node/handlers/failure-log.ts";
import { firstInGate } from "../../support/first-in-gate.ts";

function heapMb(): number {
  Bun.gc(true);
  return heapStats().heapSize / 1e6;
}

firstInGate<[string, (body: string) => Error]>([
  ["is the message", (body) => new Error(body)],
  ["is cut for the message", (body) => new Error(body.slice(0, 300))],
  ["is cut for a cause", (body) => new Error("w".repeat(600), { cause: new Error(body.slice(0, 300)) })],
])("the errors of 200 tasks keep no response of 1 MB that %s", (_, toError) => {
  const failures = new FailureLog(() => {}, Date.now);
  const beforeMb = heapMb();
  for (let offset = 0; offset < 200; offset++)
    failures.remember({ partitionId: 0, offset }, toError(Buffer.alloc(1e6, `body ${offset} `).toString()));
  expect(heapMb() - beforeMb).toBeLessThan(30);
  expect(failures.errorOf(0, 7)!.message).toContain("body 7 ");
});
