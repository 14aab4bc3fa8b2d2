/** A rerun that is parked again without a run keeps the error of its task. */
import { beforeAll, expect, test } from "bun:test";
import { loadKeyHash } from "../../../../native-ish/key-hash.ts";
import type { TaskFailure } from "../../../../src/tasks/definition/define.ts";
import { OutcomeUnknown } from "../../../../src/tasks/errors/outcome-errors.ts";
import type { FailedTask } from "../../../../src/admin/api/failures.ts";
import { FIRST_TOPIC as TOPIC } from "../partition-numbers.ts";
import { readLetters } from "../receivers/default-cell.ts";
import type { Simulation } from "../simulation.ts";
import { type Bank, fail, idsOf, restartWithHashedIds, say, send, withBank } from "./bank.ts";
import { vouch } from "./terminal.ts";

beforeAll(loadKeyHash);

const IDS = idsOf("pay", 20);
const ERROR = "OutcomeUnknown: no answer: socket hang up";
const CANNOT_TELL = { check: () => "unknown" };

function awaitParks(cell: Simulation, count: number): void {
  expect(cell.until(() => readLetters(cell, "parked").length === count, 3_600_000)).toBe(true);
  cell.advance(10_000);
}

function park(cell: Simulation, bank: Bank): void {
  bank.error = new OutcomeUnknown("no answer", { cause: new RangeError("socket hang up") });
  send(cell, IDS);
  awaitParks(cell, IDS.length);
}

function rerunByError(cell: Simulation, text: string): void {
  const parksBefore = readLetters(cell, "parked").length;
  vouch(cell, "rerun", TOPIC, "--error", text);
  awaitParks(cell, parksBefore + IDS.length);
}

function listFailed(cell: Simulation): Pick<FailedTask, "group" | "error" | "attempts">[] {
  const ask = (...flags: string[]): string => vouch(cell, "failed", TOPIC, "--json", ...flags).text;
  const groups: { key: string }[] = JSON.parse(ask()).groups;
  const tasks = groups.flatMap(({ key }) => Bun.JSONL.parse(ask("--group", key)) as FailedTask[]);
  return tasks.map(({ group, error, attempts }) => ({ group, error, attempts }));
}

test("twenty parked tasks keep their error through two reruns, in failed, its group, --error and onFailed", () => {
  const errors: TaskFailure["error"][] = [];
  withBank({ ...CANNOT_TELL, onFailed: ({ error }: TaskFailure) => void errors.push(error) }, (cell, bank) => {
    park(cell, bank);
    const before = listFailed(cell);
    expect(before).toEqual(IDS.map(() => ({ group: before[0]!.group, error: ERROR, attempts: 1 })));
    for (const text of ["no answer", "RangeError"]) {
      rerunByError(cell, text);
      expect(listFailed(cell)).toEqual(before);
    }
    expect(say(cell, "failed")).not.toContain("no error is stored");
    expect(bank.starts).toHaveLength(IDS.length);
    const shown = errors.map(({ name, message, cause, stack }) => ({ name, message, cause, stack }));
    expect(shown).toEqual(Array.from({ length: 3 * IDS.length }, () => shown[0]!));
  });
});

test("so do tasks whose ids were sent again before the rerun, with hashed ids", () =>
  withBank(CANNOT_TELL, (cell, bank) => {
    restartWithHashedIds(cell);
    park(cell, bank);
    send(cell, IDS);
    awaitParks(cell, 2 * IDS.length);
    const before = listFailed(cell);
    expect(before.map(({ error }) => error)).toEqual(IDS.map(() => ERROR));
    rerunByError(cell, "no answer");
    expect(listFailed(cell)).toEqual(before);
  }));

test("a rerun that has waited in .later for a check that is down keeps the error too [long]", () => {
  let isDown = false;
  const check = (): string => {
    if (isDown) throw new Error("HTTP 503");
    return "unknown";
  };
  withBank({ check }, (cell, bank) => {
    park(cell, bank);
    const before = listFailed(cell);
    isDown = true;
    vouch(cell, "rerun", TOPIC, "--all");
    cell.advance(300_000);
    expect(say(cell, "history", "--outcome", "later")).toContain("pay-0");
    isDown = false;
    awaitParks(cell, 2 * IDS.length);
    expect(listFailed(cell)).toEqual(before);
  });
});

test("a dead task whose rerun is parked by a crash does not show the old refusal, because it may have been paid", () =>
  withBank(CANNOT_TELL, (cell, bank) => {
    fail(cell, bank, ["pay"]);
    bank.callMs = 25_000;
    vouch(cell, "pause", TOPIC, "--why", "a deploy");
    vouch(cell, "rerun", TOPIC, "pay");
    vouch(cell, "resume", TOPIC);
    expect(cell.until(() => bank.starts.length === 2, 60_000)).toBe(true);
    cell.kill("a");
    cell.start("a");
    awaitParks(cell, 1);
    expect(listFailed(cell)).toMatchObject([{ error: "" }]);
  }));
