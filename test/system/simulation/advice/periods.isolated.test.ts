/** The times that commands print and read. */
import { beforeAll, expect, test } from "bun:test";
import { loadKeyHash } from "../../../../native-ish/key-hash.ts";
import { firstInGate } from "../../../support/first-in-gate.ts";
import { FIRST_TOPIC as TOPIC } from "../partition-numbers.ts";
import type { Simulation } from "../simulation.ts";
import { type Bank, idsOf, NO_CHECK, say, withBank } from "./bank.ts";
import { vouch } from "./terminal.ts";

beforeAll(loadKeyHash);

const MINUTE_MS = 60_000;
const PRINTED_TIME = /\d{4}-\d\d-\d\d [\d:.]+ UTC(?= {2})/g;

const nowMs = (cell: Simulation): number => cell.nodes.get("a")!.process.wallMs();

/** The tasks succeed within two seconds, and the bank has none of their payments. */
function skipPayments(cell: Simulation, bank: Bank, ids: readonly string[]): void {
  bank.error = null;
  cell.advance(5_300);
  for (const [i, id] of ids.entries()) {
    cell.produce(i % 3, id, 1);
    cell.advance(3);
  }
  cell.advance(5_000);
  expect(bank.paid.size).toBe(ids.length);
  bank.paid.clear();
}

function printedPeriod(cell: Simulation, ...argv: string[]): string[] {
  const times = vouch(cell, ...argv)
    .text.match(PRINTED_TIME)!
    .toSorted();
  return ["--since", times[0]!, "--until", times.at(-1)!];
}

test.each([
  [501, ["history"], {}, []],
  [1, ["history"], {}, []],
  [40, ["list", "--state", "finished", "--limit", "40"], NO_CHECK, ["--did-not-happen"]],
])("the first and the last time of %d tasks in %p select them all", (count, command, options, flags) =>
  withBank(options, (cell, bank) => {
    skipPayments(cell, bank, idsOf("pay", count));
    const period = printedPeriod(cell, ...command);
    expect(vouch(cell, "history", ...period).text.match(PRINTED_TIME)).toHaveLength(count);
    expect(vouch(cell, "replay", TOPIC, ...period, ...flags).code).toBe(0);
    expect(bank.paid.size).toBe(count);
  }),
);

test("the times that `vouch task` prints for the ends of the first and the last task select all 40", () =>
  withBank({}, (cell, bank) => {
    skipPayments(cell, bank, idsOf("pay", 40));
    const ended = vouch(cell, "history").text.match(/pay-\d+/g)!;
    const endOf = (id: string): string => {
      const times = say(cell, "task", id).matchAll(/(\S+ \S+ UTC)(?: \([^)]* ago\):)? executed/g);
      const [time, ...others] = new Set(times.map(([, each]) => each!));
      expect(others).toEqual([]);
      return time!;
    };
    expect(vouch(cell, "replay", TOPIC, "--since", endOf(ended[0]), "--until", endOf(ended.at(-1)!)).code).toBe(0);
    expect(bank.paid.size).toBe(40);
  }));

firstInGate<[string, (ms: number) => string]>([
  ["a span", () => "15m"],
  ["a span with ago", () => "15 min ago"],
  ["a time without a zone", (ms) => new Date(ms).toISOString().slice(0, 16)],
  ["a time with an offset", (ms) => `${new Date(ms + 60 * MINUTE_MS).toISOString().slice(0, 19)}+01:00`],
  ["milliseconds", String],
])("history and replay select the same tasks from %s until now", (_, spell) =>
  withBank({}, (cell, bank) => {
    skipPayments(cell, bank, ["early"]);
    cell.advance(17 * MINUTE_MS);
    skipPayments(cell, bank, ["late"]);
    const period = ["--since", spell(nowMs(cell) - 15 * MINUTE_MS), "--until", "now"];
    expect(say(cell, "history", ...period).match(/early|late\b/g)).toEqual(["late"]);
    expect(vouch(cell, "replay", TOPIC, ...period).code).toBe(0);
    expect([...bank.paid]).toEqual(["late"]);
  }),
);

test("a time without milliseconds is the start of its second", () =>
  withBank({}, (cell, bank) => {
    skipPayments(cell, bank, ["pay"]);
    const [, at = ""] = printedPeriod(cell, "history");
    expect(at).not.toContain(".000");
    const second = `${at.slice(0, 19)}Z`;
    vouch(cell, "replay", TOPIC, "--since", second, "--until", second);
    expect(bank.paid.size).toBe(0);
    vouch(cell, "replay", TOPIC, "--since", second, "--until", "now");
    expect(bank.paid.size).toBe(1);
  }));

test.each(["--again", "--did-not-happen"])(
  "%s refuses a period that moves, and takes the times that it offers",
  (flag) =>
    withBank({}, (cell, bank) => {
      skipPayments(cell, bank, ["pay"]);
      const fixed = printedPeriod(cell, "history");
      for (const period of [fixed.with(1, "8s"), fixed.with(3, "now"), [...fixed.with(3, "1s"), "--dry-run"]])
        expect(vouch(cell, "replay", TOPIC, ...period, flag)).toEqual({
          code: 2,
          text: expect.stringContaining("expected a fixed time"),
        });
      const refusal = say(cell, "replay", TOPIC, "--since", "8s", "--until", "now", flag);
      expect(bank.paid.size).toBe(0);
      const [since = "", until = ""] = refusal.match(/(?<=such as )\S+Z/g)!;
      expect(vouch(cell, "replay", TOPIC, "--since", since, "--until", until, flag).code).toBe(0);
      expect(bank.paid.size).toBe(1);
    }),
);

test("reschedule takes now, a span from now, and a time without a zone as UTC", () =>
  withBank({}, (cell, bank) => {
    bank.error = null;
    for (const id of ["now", "span", "time"]) cell.produce(0, id, 1, { delayMs: 600 * MINUTE_MS });
    cell.advance(6_000);
    const time = new Date(nowMs(cell) + 4 * MINUTE_MS).toISOString().slice(0, 19);
    for (const [id, runAt] of Object.entries({ now: "now", span: "2m", time }))
      expect(vouch(cell, "reschedule", TOPIC, id, "--run-at", runAt).code).toBe(0);
    for (const expected of [["now"], ["now", "span"], ["now", "span", "time"]]) {
      cell.advance(1.5 * MINUTE_MS);
      expect(bank.starts).toEqual(expected);
    }
  }));
