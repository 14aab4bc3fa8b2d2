import { expect, test } from "bun:test";
import { decodeJson } from "../../../src/tasks/decoding/decode-json.ts";
import { classifyThrown } from "../../../src/tasks/errors/outcome-errors.ts";
import { TaskMaker } from "../../../src/tasks/decoding/task-maker.ts";
import { toReadableText } from "../../../src/util/utf8.ts";
import { tasksOf } from "../../support/embedded-cell.ts";
import { record } from "./support.ts";

const maker = new TaskMaker(tasksOf()[0]!, 0, "one");

test("a value that is not UTF-8 is not decoded as JSON, whether or not its log offers a text", () => {
  const value = Buffer.from('"Bär"', "latin1");
  for (const more of [{ value }, { value, valueText: () => value.toString() }])
    expect(() => decodeJson(record(1, "", more))).toThrow("expected UTF-8, got 0xE4 as byte 3");
  expect(decodeJson(record(1, '\ufeff"a\ufffd"', { valueText: () => '"a\ufffd"' }))).toBe("a\ufffd");
});

test("a header that is not UTF-8 is not read as a text, and its bytes stay", async () => {
  const name = Buffer.from("Bär", "latin1");
  const task = await maker.make(record(1, "1", { headers: { name } }));
  expect(() => task.header("name")).toThrow("the header name: expected UTF-8");
  expect(task.headers["name"]).toEqual(name);
});

test("a handler that reads such a header may have had its effect, so its run is not taken for failed", async () => {
  const task = await maker.make(record(1, "1", { headers: { name: Buffer.from("Bär", "latin1") } }));
  const thrown = await Promise.try(task.header, "name").catch((error: unknown) => error);
  expect([classifyThrown(thrown, true), classifyThrown(thrown, false)]).toEqual(["threw", "threw"]);
});

test("a record whose run-at does not exist or is not UTF-8 is invalid", () => {
  const timed = (time: string) => () =>
    maker.make(record(1, "1", { headers: { "run-at": Buffer.from(time, "latin1") } }));
  expect(timed("2027-02-30T06:00:00Z")).toThrow('the header run-at is "2027-02-30T06:00:00Z"');
  expect(timed("März")).toThrow("xE4rz");
});

test("a message shows each byte that is not UTF-8 by its number", () => {
  expect(toReadableText(Buffer.concat([Buffer.from("é😀"), Uint8Array.of(0xe4, 0x72, 0xc3)]))).toBe("é😀\\xE4r\\xC3");
});
