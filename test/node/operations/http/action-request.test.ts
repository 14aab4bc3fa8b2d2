import { expect, test } from "bun:test";
import { readActionRequest } from "../../../../src/node/operations/http/action-request.ts";

const BASE = { topic: "payments", by: "ann@desk" };
const RERUN = { ...BASE, action: "rerun", all: true };

function read(body: unknown): unknown {
  return readActionRequest(Buffer.from(typeof body === "string" ? body : JSON.stringify(body)));
}

test.each([
  { action: "rerun", all: true, error: "timeout", group: "g", asOf: -1, didNotHappen: true, rate: 0.5, dryRun: true },
  { action: "rerun", ids: ["-1", " ", "<script>"], all: false },
  { action: "close", ids: ["a"], happened: false },
  { action: "cancel", ids: ["a"] },
  { action: "pause", why: "the bank is down" },
  { action: "resume" },
  { action: "resume", pausedAt: "2027-01-31T03:00:00.123Z" },
  { action: "rerun", ids: ["a"], only: [{ origin: "payments:0:17", asOf: 5, isCancelled: true }] },
])("a valid request is read: %j", (action) => {
  expect(read({ ...BASE, ...action })).toEqual({ ...BASE, ...action });
});

test.each<readonly [string, unknown]>([
  ["the body: expected a JSON object, got something else", "topic=payments"],
  ["the body: expected a JSON object, got null", "null"],
  [
    'action: expected one of rerun, replay, close, cancel, reschedule, cancel-waiting, abort, trigger, pause, resume, limit, got "constructor"',
    { action: "constructor" },
  ],
  ["expected either ids or all: true, got neither", { ...RERUN, all: undefined, error: "timeout" }],
  ["expected either ids or all: true, got both", { ...RERUN, ids: ["a"] }],
  ['dryRun: expected true or false, got "false"', { ...RERUN, dryRun: "false" }],
  ['didNotHappen, rate), got "dry_run"', { ...RERUN, dry_run: true }],
  ['error: expected a text of 1 to 1000 characters, not only spaces, got ""', { ...RERUN, error: "" }],
  ["rate: expected tasks per second, more than 0 and at most 1000000, got 0", { ...RERUN, rate: 0 }],
  ["asOf: expected the asOf of a group or task, an integer, got null", { ...RERUN, asOf: null }],
  ["not only spaces, got a text of 201 characters", { ...RERUN, by: "a".repeat(201) }],
  ["happened: expected true or false, got nothing", { ...BASE, action: "close", ids: ["a"] }],
  ["got a list of 0", { ...BASE, action: "cancel", ids: [] }],
  ["got a list of 10001", { ...BASE, action: "cancel", ids: Array(10_001).fill("a") }],
  ["got a list of 2, with 7 at index 1", { ...BASE, action: "cancel", ids: ["a", 7] }],
  ['with "\\ud800" at index 0', { ...BASE, action: "cancel", ids: ["\ud800"] }],
  ["with a list at index 0", `{"action":"cancel","ids":${"[".repeat(2_000)}${"]".repeat(2_000)}}`],
  [
    '(topic, by, dryRun, why, ids, force, closeDead, whys, only), got "all"',
    { ...BASE, action: "cancel", ids: ["a"], all: true },
  ],
  ["only: expected a list of 1 to", { ...BASE, action: "cancel", ids: ["a"], only: [] }],
  ["at index 0", { ...BASE, action: "cancel", ids: ["a"], only: [{ origin: "payments:0:17", as_of: 5 }] }],
  ["expected either only or all: true", { ...RERUN, only: [{ origin: "payments:0:17" }] }],
  ["closeDead only with force", { ...BASE, action: "cancel", ids: ["a"], closeDead: true }],
  ["as many reasons as ids (2), got 1", { ...BASE, action: "cancel", ids: ["a", "b"], whys: ["left"] }],
  ['with " " at index 1', { ...BASE, action: "cancel", ids: ["a", "b"], whys: ["left", " "] }],
  ["either why or whys", { ...BASE, action: "cancel", ids: ["a"], why: "left", whys: ["left"] }],
  ["got nothing; why: expected", { action: "pause", topic: "payments" }],
])("a wrong request is refused: %s", (message, body) => {
  expect(() => read(body)).toThrow(message);
});

test("bytes that are not UTF-8 are not replaced", () => {
  const body = Buffer.from(JSON.stringify({ ...BASE, action: "cancel", ids: ["Müller"] }), "latin1");
  expect(() => readActionRequest(body)).toThrow("the body: expected UTF-8, got other bytes");
});
