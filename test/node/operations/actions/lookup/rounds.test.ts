import { expect, test } from "bun:test";
import { StatusRounds } from "../../../../../src/node/operations/actions/lookup/rounds.ts";

test.each([
  ["one id", 1, 30, 2_000],
  ["1,000 ids", 1_000, 10_000, 10],
  ["one very long id", 1, 256_000, 10],
])("requests with %s share rounds, and are refused while too many are open", async (_, ids, bytes, most) => {
  const sizes: number[] = [];
  const rounds = new StatusRounds(async (__, asked) => (sizes.push(asked.length), new Map()));
  const answers = Array.from({ length: most }, (__, request) => {
    rounds.requireRoom();
    return rounds.ask(
      "orders",
      Array.from({ length: ids }, (___, i) => `${request}-${i}`),
      bytes,
    );
  });
  expect(() => rounds.requireRoom()).toThrow("expected at most 2000 requests or 10000 task ids at once");
  await Promise.all(answers);
  rounds.requireRoom();
  expect(sizes.length).toBeLessThanOrEqual(11);
  expect(Math.max(...sizes)).toBeLessThanOrEqual(1_000);
});

test("a search that fails or hangs concerns only its own round, or its own topic", async () => {
  const rounds = new StatusRounds(async (topic, [id]) => {
    if (id === "fails") throw new Error("no journal");
    return topic === "hangs" ? new Promise(() => {}) : new Map();
  });
  void rounds.ask("hangs", ["a"], 1);
  const ends = await Promise.allSettled(["fails", "a"].map((id) => rounds.ask("orders", [id], 1)));
  expect(ends.map(({ status }) => status)).toEqual(["rejected", "fulfilled"]);
});
