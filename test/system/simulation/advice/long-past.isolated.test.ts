/** J4, J14: an id with a long past keeps its doubt, and can still be cancelled and rescheduled. */
import { beforeAll, expect, test } from "bun:test";
import { loadKeyHash } from "../../../../native-ish/key-hash.ts";
import { FailedForGood, OutcomeUnknown, Snooze } from "../../../../src/tasks/errors/outcome-errors.ts";
import { firstInGate } from "../../../support/first-in-gate.ts";
import { act } from "../one-node.ts";
import { FIRST_TOPIC } from "../partition-numbers.ts";
import type { Simulation } from "../simulation.ts";
import { countRuns, DAY_MS, ID, inIncident, throttleForADay, type Trouble } from "./incident.ts";
import { vouch } from "./terminal.ts";

beforeAll(loadKeyHash);

const die = () => Promise.reject(new FailedForGood("declined"));
const loseAnswer = () => Promise.reject(new OutcomeUnknown("no answer"));
const snooze = () => Promise.reject(new Snooze(DAY_MS));
const cancel = (cell: Simulation) => act(cell, "a", { action: "cancel", ids: [ID] })();

/** The last time is "now". */
function reschedule(cell: Simulation, times: number, ids: string[] = [ID]): void {
  for (let left = times - 1; left >= 0; left--) {
    const runAt = left === 0 ? "now" : `${2100 + left}-01-01T00:00:00Z`;
    expect(act(cell, "a", { action: "reschedule", ids, runAt })().outcomes).toEqual({ rescheduled: ids.length });
    cell.advance(1_000);
  }
}

test.each([2, 9])("five payments stay parked after %d reschedules and the cancel of a wrong payload", (times) => {
  const paid: string[] = [];
  inIncident({ work: (_, { id }) => (paid.push(id), loseAnswer()) }, false, (cell) => {
    const ids = ["p1", "p2", "p3", "p4", "p5"];
    const send = (payload: number, extras = {}): void => {
      for (const id of ids) cell.produce(0, id, payload, extras);
      cell.advance(10_000);
    };
    send(1, { delayMs: DAY_MS });
    reschedule(cell, times, ids);
    cell.advance(30_000);
    vouch(cell, "pause", FIRST_TOPIC, "--why", "a wrong send");
    send(2);
    vouch(cell, "cancel", FIRST_TOPIC, "--waiting");
    vouch(cell, "resume", FIRST_TOPIC);
    cell.advance(10_000);
    send(1);
    expect(paid.toSorted()).toEqual(ids);
    expect(vouch(cell, "task", "p1").text).toStartWith("p1: parked");
  });
});

type Step = (cell: Simulation) => unknown;
const send: Step = (cell) => cell.produce(0, ID, 1);
const sendDelayed: Step = (cell) => cell.produce(0, ID, 1, { delayMs: DAY_MS });
const makeDue: Step = (cell) => reschedule(cell, 1);
const rescheduleTwice: Step = (cell) => reschedule(cell, 2);
const rerun: Step = (cell) => vouch(cell, "rerun", FIRST_TOPIC, ID);
const overrule: Step = (cell) => vouch(cell, "rerun", FIRST_TOPIC, ID, "--did-not-happen");

/** Each step comes with what the handler then does, if it runs. After `loseAnswer`, the check cannot tell. */
const PASTS: Readonly<Record<string, readonly (readonly [Step, (() => unknown)?])[]>> = {
  "two reschedules and a 429": [[sendDelayed], [rescheduleTwice, throttleForADay]],
  "a rerun, a 429 and a snooze": [
    [send, die],
    [rerun, throttleForADay],
    [makeDue, snooze],
  ],
  "a rerun with --did-not-happen, a 429 and a snooze": [
    [send, loseAnswer],
    [overrule, throttleForADay],
    [makeDue, snooze],
  ],
  "the rerun of a parked task, and a snooze": [[sendDelayed], [makeDue, loseAnswer], [rerun, snooze]],
  "a 429, a death and a delayed send": [[send, throttleForADay], [makeDue, die], [sendDelayed]],
  "a 429, a cancel and a delayed send": [[send, throttleForADay], [cancel], [sendDelayed]],
};

for (const [name, past] of Object.entries(PASTS))
  firstInGate(["cancel", "reschedule"])(`after ${name}, a %s works, and the check is asked`, (action) => {
    let work: (() => unknown) | undefined;
    const trouble: Trouble = { work: () => work!(), check: () => (work === loseAnswer ? "unknown" : "not-executed") };
    inIncident(trouble, true, (cell, service) => {
      for (const [step, nextWork] of past) {
        work = nextWork;
        step(cell);
        cell.advance(work === loseAnswer ? 40_000 : 6_000);
      }
      expect(countRuns(service)).toBe(past.filter((step) => step.length === 2).length);
      service.isRepaired = true;
      service.calls.length = 0;
      if (action === "cancel") expect(cancel(cell).outcomes).toEqual({ cancelled: 1 });
      else reschedule(cell, 4);
      cell.advance(6_000);
      expect(service.calls.map(({ kind }) => kind)).toEqual(["check", action === "cancel" ? "check" : "run"]);
    });
  });

test.each([300, 20_000])(
  "a cancel %d ms after a second send names the open dead letter, and so does a dry rerun",
  (ms) => {
    inIncident({ work: die }, false, (cell) => {
      cell.produce(1, "only-dead", 1);
      for (const step of [send, sendDelayed]) {
        step(cell);
        cell.advance(ms);
      }
      const text = expect.stringContaining("dead letter of this id is still open");
      expect(cancel(cell).tasks).toMatchObject([{ outcome: "cancelled", text }]);
      cell.advance(5_000);
      expect(cancel(cell).tasks).toMatchObject([{ was: "cancelled", text }]);
      const preview = vouch(cell, "rerun", FIRST_TOPIC, "--all", "--dry-run").text.replaceAll(/\s+/g, " ");
      expect(preview).toContain("2 would run again");
      expect(preview.match(/a later send of this id was cancelled/g)).toHaveLength(1);

      vouch(cell, "close", FIRST_TOPIC, ID, "--did-not-happen");
      sendDelayed(cell);
      cell.advance(ms);
      expect(cancel(cell).tasks).toEqual([
        {
          id: ID,
          outcome: "cancelled",
          text: "it will not run unless it is sent again, for example by a parent task that runs again",
        },
      ]);
    });
  },
);
