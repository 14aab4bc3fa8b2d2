import { expect, test } from "bun:test";
import { WaitNotice } from "../../../src/node/lifecycle/wait-notice.ts";

test("a wait is reported once, after one second", () => {
  const notice = new WaitNotice();
  const told = [0, 500, 999, 1_000, 1_500, 90_000].map((now) => notice.poll("another node", now));
  expect(told).toEqual(["", "", "", "another node", "", ""]);
});

test("a short wait is not reported, but a later, longer wait of the same kind is", () => {
  const notice = new WaitNotice();
  const looks: [string, number][] = [
    ["an election", 0],
    ["a link", 900],
    ["", 1_800],
    ["", 9_000],
    ["a link", 9_100],
    ["a link", 10_100],
    ["", 10_200],
    ["a link", 10_300],
    ["a link", 11_300],
  ];
  expect(looks.map(([text, now]) => notice.poll(text, now))).toEqual(["", "", "", "", "", "a link", "", "", "a link"]);
});
