/** R23f, R23g: handlers that ignore their signal, and end after `handlerTimeoutMs`. */
import { beforeAll, expect, test } from "bun:test";
import { loadKeyHash } from "../../../../native-ish/key-hash.ts";
import type { Task } from "../../../../src/tasks/definition/define.ts";
import { FIRST_TOPIC } from "../partition-numbers.ts";
import { inDefaultCell, type Letter, ORDERED, QUICK_RETRY, readLetters } from "./default-cell.ts";
import { findsOnlySuccesses } from "../../../support/checks.ts";

beforeAll(loadKeyHash);

const HANGS = 65_000;
const WITHIN_GRACE = 60_500;
const ERROR = expect.stringContaining("the handler ran longer than 60000 ms (handlerTimeoutMs)");
const CHECKED = { onUnknown: "park", check: findsOnlySuccesses };

interface Late {
  /** How long each run takes. The list repeats. */
  readonly runsMs?: readonly number[];
  readonly options?: object;
  readonly id?: string | null;
  readonly nodes?: number;
  readonly throws?: boolean;
  /** Other tasks succeed meanwhile. */
  readonly isBusy?: boolean;
}

function play(late: Late): { runs: number; dead: Letter[]; parked: Letter[] } {
  const { runsMs = [HANGS], options, id = "late", nodes, throws, isBusy } = late;
  let runs = 0;
  const execute = async ({ payload }: Task<number>): Promise<void> => {
    if (payload === 0) return;
    await Bun.sleep(runsMs[runs++ % runsMs.length]!);
    if (throws) throw new Error("canceled");
  };
  const definitions = [
    { topic: FIRST_TOPIC, onUnknown: "execute", onError: "retry", retry: QUICK_RETRY, execute, ...options },
  ];
  return inDefaultCell({ definitions, nodes }, (cell) => {
    cell.produce(0, id, 1, { key: "slow" });
    while (cell.now < 600_000 && readLetters(cell, "dead").length + readLetters(cell, "parked").length === 0) {
      if (isBusy) cell.produce(1, null, 0);
      cell.advance(5_000);
    }
    return { runs, dead: readLetters(cell, "dead"), parked: readLetters(cell, "parked") };
  });
}

test.each<readonly [string, Late]>([
  ["hangs", {}],
  ["hangs on three nodes, without a task id [long]", { nodes: 3, id: null }],
  ["hangs in a busy topic with a check [long]", { options: CHECKED, isBusy: true }],
])("a handler %s: its task is parked after three runs, and the error names the limit", (_, late) => {
  expect(play(late)).toEqual({ runs: 3, dead: [], parked: [{ reason: "poison", error: ERROR }] });
});

test("a handler hangs in every second run: its task is parked after the third hang", () => {
  const late = { runsMs: [WITHIN_GRACE, HANGS], options: { retry: { ...QUICK_RETRY, attempts: 30 } } };
  expect(play(late)).toEqual({ runs: 6, dead: [], parked: [{ reason: "poison", error: ERROR }] });
});

test.each<readonly [string, Late]>([
  ["returns within abortGraceMs", { runsMs: [WITHIN_GRACE] }],
  ["throws its own error within abortGraceMs", { runsMs: [WITHIN_GRACE], throws: true }],
  ["hangs in an ordered topic", { options: ORDERED }],
  ["hangs in an outage", { options: CHECKED }],
])("a handler %s: its task is no poison, and gets all its attempts [long]", (_, late) => {
  expect(play(late)).toEqual({ runs: 5, dead: [{ reason: "attempts", error: ERROR }], parked: [] });
});
