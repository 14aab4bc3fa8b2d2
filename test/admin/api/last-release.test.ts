import { expect, test } from "bun:test";
import { failureOf, nodeWaitCodeOf, problemCodeOf, waitCodeOf } from "../../../src/admin/api/last-release.ts";
import type { CoreStatus } from "../../../src/admin/api/core-status.ts";

test.each([
  ["a turn: tasks before it are being started", "turn"],
  ["a turn: tasks before it are being started, 2 at a time (concurrency)", "turn-at-concurrency"],
  ["a free handler of its topic: 2 of 2 run (concurrency)", "concurrency"],
  ["the end of another record with the same task id", "duplicate"],
  ["its handler to end", "other"],
] as const)("a task of 0.10.0 that waits for %j gets the code %s", (waitsFor, code) => {
  expect(waitCodeOf({ waitsFor })).toBe(code);
});

test("a code wins over a sentence, which can end with a task's id", () => {
  expect(waitCodeOf({ waitCode: "other", waitsFor: "a, which comes before it (concurrency)" })).toBe("other");
});

test("the node's wait, the notices and the failed requests of 0.10.0 get their codes", () => {
  const waits = ["the coordinator", "a link to the leader n1", "the leader n1, which is suspected", "an election"];
  const codes = waits.map((text) => nodeWaitCodeOf({ waitingFor: `waiting for ${text}` } as CoreStatus));
  expect(codes).toEqual(["coordinator", "leader-link", "leader-link", "other"]);
  const notice = (text: string, advice: string) => problemCodeOf({ level: "notice", text, advice, detail: "" });
  expect(notice("The backlog of mails is uneven", "")).toBe("backlog");
  expect(notice("1 parked task waits", "To see them: vouch failed mails")).toBe("parked");
  const errors = ["answered 503: starting", "answered 401", "no answer within 9 ms", "there is no route to n1"];
  expect(errors.map((error) => failureOf({ error }))).toEqual(["starting", "refused", "timeout", "no-connection"]);
});
