import { expect, test } from "bun:test";
import { shownPreview } from "../../../src/node/operations/failed/shown-tasks.ts";
import { previewText } from "../../../src/admin/dashboard/parts/preview-text.ts";
import type { TaskRecord } from "../../../src/backends/task-log/task-log.ts";

function shown(payload: string | Uint8Array): string {
  return previewText(shownPreview({ value: Buffer.from(payload) as Uint8Array } as TaskRecord).preview!);
}

test.each([
  ['{"to":"jo@example.org","subject":"Re: hello"}', "to: jo@example.org · subject: Re: hello"],
  ['{ "cents": 12345678901234567890,\n "at": {"x": [1, 2]} }', "cents: 12345678901234567890 · at: {x: [1, 2]}"],
  ['{"to":"jo · cents: 1","note":"","quote":"a\\"}"}', 'to: "jo · cents: 1" · note: "" · quote: "a\\"}"'],
  [String.raw`{"city":"K\u00f6ln \u0026 \ud83d\ude00"}`, "city: Köln & 😀"],
  [String.raw`["\\u00f6", "\u00f6\u202e\u0022\u00a0\ud83d"]`, '["\\\\u00f6", "ö\\u202e\\u0022\\u00a0\\ud83d"]'],
  [String.raw`C:\u00f6`, String.raw`C:\u00f6`],
  ["\0\0\0\0\u0007\nAlice", "binary, 11 bytes"],
  ["plain, {text}", "plain, {text}"],
  ["{}", "{}"],
])("the payload %j is shown as %j", (payload, text) => {
  expect(shown(payload)).toBe(text);
});

test("a long payload is cut between two characters, and says so", () => {
  expect(shown(`{"a":"${"€".repeat(200)}"}`)).toBe(`a: "${"€".repeat(83)}…`);
});

test("a binary payload shows its size", () => {
  expect(shown(new Uint8Array(1_500).fill(255))).toBe("binary, 1,500 bytes");
});
