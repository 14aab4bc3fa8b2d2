/** J14, J16: what a cancel leaves behind, such as the second record of an id, gets a true answer and can be ended. */
import { beforeAll, expect, test } from "bun:test";
import { loadKeyHash } from "../../../../native-ish/key-hash.ts";
import type { CheckAnswer } from "../../../../src/core/protocol/events.ts";
import { FIRST_TOPIC } from "../partition-numbers.ts";
import { act } from "../one-node.ts";
import type { Simulation } from "../simulation.ts";
import { ORDERED } from "../receivers/default-cell.ts";
import { countRuns, ID, inIncident, throttleForADay } from "./incident.ts";
import { vouch } from "./terminal.ts";

beforeAll(loadKeyHash);

const THROTTLED_KEY = { work: throttleForADay, options: ORDERED };
const cancel = (cell: Simulation) => act(cell, "a", { action: "cancel", ids: [ID] })();

function send(cell: Simulation, ...ids: readonly string[]): void {
  for (const id of ids) {
    cell.produce(1, id, 1, { key: "acme" });
    cell.advance(30);
  }
  cell.advance(10_000);
}

test.each([
  [[ID, "other", ID], 1],
  [["other", ID, ID], 0],
])("an ordered task is cancelled although its duplicate waits behind another task: %j", (ids, runs) => {
  inIncident({ ...THROTTLED_KEY, nodes: 3 }, true, (cell, service) => {
    send(cell, ...ids);
    expect(cancel(cell).outcomes).toEqual({ cancelled: 2 });
    expect(cancel(cell).outcomes).toEqual({ cancelled: 1 });
    service.isRepaired = true;
    vouch(cell, "cancel", FIRST_TOPIC, "other");
    cell.advance(10_000);
    expect([cancel(cell).tasks[0]!.was, countRuns(service)]).toEqual(["cancelled", runs]);
  });
});

test.each(["executed", "unknown"] as const)("neither record is called cancelled if the check says %s", (answer) => {
  inIncident({ ...THROTTLED_KEY, check: () => answer }, true, (cell) => {
    send(cell, ID, "other", ID);
    expect(cancel(cell).outcomes.cancelled).toBeUndefined();
  });
});

test("a task whose check is silent does not hold up the others in a client's request", () => {
  inIncident({ ...THROTTLED_KEY, check: () => new Promise(() => {}) }, true, (cell) => {
    send(cell, ID, "other");
    const beganAt = cell.now;
    const { outcomes } = act(cell, "a", { action: "cancel", ids: [ID, "other"] }, 0)();
    expect(outcomes).toEqual({ cancelled: 1, pending: 1 });
    expect(cell.now - beganAt).toBeLessThan(6_000);
  });
});

test.each([
  ["executed", "not-open", "ended"],
  ["not-executed", "not-open", "cancelled"],
  ["unknown", "refused", "ended"],
] as const)(
  "after --waiting was too late, a reschedule to now ends the task without a run: %s",
  (last, outcome, was) => {
    let answer: CheckAnswer = "unknown";
    inIncident(
      { work: throttleForADay, check: () => answer, options: { onUnknown: "execute" } },
      true,
      (cell, service) => {
        send(cell, ID);
        vouch(cell, "cancel", FIRST_TOPIC, "--waiting");
        cell.advance(60_000);
        answer = last;
        const { tasks } = act(cell, "a", { action: "reschedule", ids: [ID], runAt: "now" })();
        expect(tasks).toMatchObject([{ outcome: "rescheduled", text: expect.stringContaining("no further attempt") }]);
        cell.advance(60_000);
        expect(cancel(cell).tasks).toMatchObject([{ outcome, was }]);
        expect(countRuns(service)).toBe(1);
      },
    );
  },
);

test("a cancel that ends only one of two records says so, and its repeat ends the other", () => {
  let checks = 0;
  inIncident({ work: throttleForADay, check: () => (checks++ === 0 ? "unknown" : "not-executed") }, true, (cell) => {
    send(cell, ID, ID);
    expect(cancel(cell).tasks).toMatchObject([
      { outcome: "too-late", text: expect.stringContaining("another record with this id was cancelled") },
      { outcome: "cancelled" },
    ]);
    expect(cancel(cell).outcomes).toEqual({ cancelled: 1 });
  });
});
