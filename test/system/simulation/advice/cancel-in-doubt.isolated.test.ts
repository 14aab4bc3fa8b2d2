/** J14, J16: with a check, even a 429 puts a task in doubt. It can still be cancelled and rescheduled. */
import { beforeAll, expect, test } from "bun:test";
import { loadKeyHash } from "../../../../native-ish/key-hash.ts";
import { FIRST_TOPIC } from "../partition-numbers.ts";
import { act } from "../one-node.ts";
import type { Simulation } from "../simulation.ts";
import { ORDERED } from "../receivers/default-cell.ts";
import { countRuns, hitBug, ID, inIncident, refuseConnection, throttleForADay, type Trouble } from "./incident.ts";
import { vouch } from "./terminal.ts";

beforeAll(loadKeyHash);

const cancel = (cell: Simulation) => act(cell, "a", { action: "cancel", ids: [ID] })().outcomes;
const delayOf = (cell: Simulation) => /retrying in .*next on \S+ \S+/.exec(vouch(cell, "task", ID).text)?.[0];

function sendAndWait(cell: Simulation, ms: number): void {
  cell.produce(1, ID, 1, { key: "acme" });
  cell.advance(ms);
}

test.each<readonly [string, number, Trouble]>([
  ["a day's 429", 10_000, { work: throttleForADay, nodes: 3 }],
  ["a day's 429", 500, { work: throttleForADay }],
  ["a day's 429 with an order", 10_000, { work: throttleForADay, options: ORDERED }],
  [
    "a day's 429 with limits per key",
    10_000,
    { work: throttleForADay, options: { limits: { perKey: { concurrency: 1 } } } },
  ],
  ...[500, 4_000, 9_000, 60_000].map((ms) => ["a refused connection", ms, { work: refuseConnection }] as const),
])("after %s and %d ms, a cancel asks the check, ends the task, and frees its id", (_, ms, trouble) => {
  inIncident(trouble, true, (cell, service) => {
    sendAndWait(cell, ms);
    expect(cancel(cell)).toEqual({ cancelled: 1 });
    const { kind, task } = service.calls.at(-1)!;
    expect([kind, task.payload, task.partition, task.offset, task.key]).toEqual([
      "check",
      1,
      1,
      0,
      service.calls[0]!.task.key,
    ]);
    const runs = countRuns(service);
    service.isRepaired = true;
    cell.advance(5_000);
    expect([countRuns(service), delayOf(cell)]).toEqual([runs, undefined]);
    expect(act(cell, "a", { action: "cancel", ids: [ID] })().tasks[0]!.was).toBe("cancelled");
    cell.produce(1, ID, 2, { key: "other" });
    expect(cell.until(() => countRuns(service) === runs + 1, 10_000)).toBe(true);
  });
});

test.each<readonly [string, NonNullable<Trouble["check"]>]>([
  ["finds the effect", () => "executed"],
  ["cannot tell", () => "unknown"],
  ["throws", refuseConnection],
])("a cancel whose check %s is too late, and changes nothing", (_, check) => {
  inIncident({ work: throttleForADay, check }, true, (cell, service) => {
    sendAndWait(cell, 10_000);
    const before = delayOf(cell);
    expect(cancel(cell)).toEqual({ "too-late": 1 });
    cell.advance(5_000);
    expect([delayOf(cell), countRuns(service)]).toEqual([before ?? "delayed", 1]);
    service.isRepaired = true;
    expect(cancel(cell)).toEqual({ cancelled: 1 });
    cell.advance(5_000);
    expect(delayOf(cell)).toBeUndefined();
  });
});

test.each([
  ["by id", throttleForADay],
  ["by id", refuseConnection],
  ["with --waiting", throttleForADay],
])("all 30 tasks of a topic are cancelled %s: %p", (how, work) => {
  inIncident({ work }, true, (cell) => {
    const ids = Array.from({ length: 30 }, (_, i) => `t${i}`);
    for (const [i, id] of ids.entries()) cell.produce(i % 3, id, i, { key: `k${i % 5}` });
    cell.advance(30_000);
    const output = vouch(cell, "cancel", FIRST_TOPIC, ...(how === "by id" ? ids : ["--waiting"]));
    expect(output).toEqual({ code: 0, text: expect.stringContaining("30 cancelled") });
  });
});

test.each([
  [500, throttleForADay],
  [10_000, throttleForADay],
  [60_000, refuseConnection],
])("after %d ms of %p, a reschedule works, and the check comes before the run", (ms, work) => {
  inIncident({ work }, true, (cell, service) => {
    sendAndWait(cell, ms);
    service.isRepaired = true;
    service.calls.length = 0;
    expect(vouch(cell, "reschedule", FIRST_TOPIC, ID, "--now")).toMatchObject({ code: 0 });
    cell.advance(5_000);
    expect(service.calls.map(({ kind }) => kind)).toEqual(["check", "run"]);
  });
});

test.each([
  [1, "cancelled", 2],
  [2, "ended", 1],
])("a task with payload 1 is parked, and a record with its id and payload %d is cancelled", (payload, was, runs) => {
  inIncident({ work: hitBug, check: () => "unknown" }, true, (cell, service) => {
    sendAndWait(cell, 60_000);
    service.isRepaired = true;
    vouch(cell, "pause", FIRST_TOPIC, "--why", "a wrong send");
    cell.produce(1, ID, payload, { key: "acme" });
    cell.advance(2_000);
    vouch(cell, "cancel", FIRST_TOPIC, "--waiting");
    vouch(cell, "resume", FIRST_TOPIC);
    cell.advance(10_000);
    const [answer] = act(cell, "a", { action: "cancel", ids: [ID] })().tasks;
    // Only the same payload was checked. Otherwise the doubt remains, so a third payload is a conflict.
    cell.produce(1, ID, 3);
    cell.advance(10_000);
    expect([answer!.was, countRuns(service)]).toEqual([was, runs]);
  });
});

test("a task whose effect --waiting came too late for is not called cancelled, and gets no later time", () => {
  inIncident({ work: throttleForADay, check: () => "executed" }, true, (cell) => {
    sendAndWait(cell, 10_000);
    vouch(cell, "cancel", FIRST_TOPIC, "--waiting");
    for (const request of [{ action: "reschedule", runAt: "2099-01-01T00:00:00Z" }, { action: "cancel" }] as const) {
      const { tasks } = act(cell, "a", { ...request, ids: [ID] })();
      expect(tasks).toMatchObject([{ outcome: "too-late", text: expect.stringContaining("gets no further attempt") }]);
    }
  });
});
