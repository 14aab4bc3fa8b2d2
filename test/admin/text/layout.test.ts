import { expect, test } from "bun:test";
import { countText, rangesText, wrap } from "../../../src/admin/text/layout.ts";
import { ageText } from "../../../src/admin/text/words.ts";
import { alterCommand } from "../../../src/node/topics/side-topics.ts";

test("lines are wrapped at spaces, and inside a word only if it is longer than a line", () => {
  expect(wrap("one two three four", "  ", 9)).toBe("one two\n  three\n  four");
  expect(wrap("  one two three", "    ", 9)).toBe("  one two\n    three");
  expect(wrap("abcdefghij kl", " ", 5)).toBe("abcde\n fghi\n j kl");
  expect(wrap("", "  ", 5)).toBe("");
  const long = wrap(`n1: ${"x".repeat(300)} and ${"y z ".repeat(60)}`);
  expect(long.split("\n").every((line) => line.length <= 80)).toBe(true);
  expect(long.replace(/\s/g, "")).toBe(`n1:${"x".repeat(300)}and${"yz".repeat(60)}`);
});

test("a command with a quoted word stays on one line", () => {
  const command = "`vouch task 'Smith & `Sons`'\\''s shop'`";
  expect(wrap(`see ${command}, and it's done`, "  ", 16)).toBe(`see\n  ${command},\n  and it's done`);
});

test("the commands that mend a topic can be pasted", () => {
  const [first, second] = ["orders", "orders.later"].map((topic) =>
    alterCommand(topic, "retention.ms=-1", ["k1:9092"]),
  );
  expect(wrap(`otherwise run ${first} && ${second}`)).toBe(`otherwise run\n  ${first} &&\n  ${second}`);
});

test("ages have a readable unit, and long counts are rounded", () => {
  expect([0, 400, 99_900, 150_000, 7_200_000].map(ageText)).toEqual(["0.0 s", "0.4 s", "99.9 s", "3 min", "2 h"]);
  expect([7, 99_999_999, 123_456_789, 4.2e15].map(countText)).toEqual(["7", "99999999", "123.5M", "4200000.0G"]);
});

test("consecutive partitions are written as a range", () => {
  expect(rangesText([0, 1, 2, 7, 9, 10])).toBe("0-2 7 9-10");
  expect(rangesText([5])).toBe("5");
  expect(rangesText([])).toBe("");
});
