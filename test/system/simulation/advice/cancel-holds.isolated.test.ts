/** J16: a cancel keeps its word while the task moves, other cancels clean up, and the check cannot answer. */
import { beforeAll, expect, test } from "bun:test";
import { loadKeyHash } from "../../../../native-ish/key-hash.ts";
import { createClient } from "../../../../src/sdk/client/client.ts";
import { NothingHappened } from "../../../../src/tasks/errors/outcome-errors.ts";
import { firstInGate } from "../../../support/first-in-gate.ts";
import { nodeUrls, runApplication } from "../http.ts";
import { act } from "../one-node.ts";
import { FIRST_TOPIC } from "../partition-numbers.ts";
import { inDefaultCell } from "../receivers/default-cell.ts";
import type { Simulation } from "../simulation.ts";
import { countRuns, DAY_MS, ID, inIncident, throttleForADay, type Trouble } from "./incident.ts";
import { vouch } from "./terminal.ts";
import { findsOnlySuccesses } from "../../../support/checks.ts";

beforeAll(loadKeyHash);

const idsOf = (prefix: string, length: number): string[] => Array.from({ length }, (_, i) => `${prefix}-${i}`);
const TEN = idsOf("pay", 10);
/** As the client does it. */
const cancel = (cell: Simulation, ids: string[]) => act(cell, "a", { action: "cancel", ids }, 0)();

function answer503(): never {
  throw new Error("HTTP 503", { cause: new Response(null, { status: 503 }) });
}

function cancelUnrelated(cell: Simulation, ids: string[]): void {
  vouch(cell, "pause", FIRST_TOPIC, "--why", "a wrong send");
  for (const id of ids) cell.produce(0, id, 0);
  expect(cancel(cell, ids).outcomes).toEqual({ cancelled: ids.length });
  vouch(cell, "resume", FIRST_TOPIC);
  cell.advance(12_000);
}

function countMarked(cell: Simulation): number {
  const markers = cell.nodes.get("a")!.operator!.node.parts.pauses.markersOf(FIRST_TOPIC).all;
  return markers.flatMap(({ places = [] }) => places).length;
}

function cancelTenRetries(cell: Simulation): void {
  for (const [i, id] of TEN.entries()) cell.produce(i % 3, id, i);
  cell.advance(500);
  const promise = expect.stringMatching(/does not start any more|gets no further attempt/);
  expect(cancel(cell, TEN).tasks.map(({ text }) => text)).toEqual(TEN.map(() => promise));
  cell.advance(15_000);
}

function expectCancelled(cell: Simulation, ids: string[]): void {
  cell.advance(60_000);
  expect(cancel(cell, ids).tasks.map(({ was }) => was)).toEqual(ids.map(() => "cancelled"));
}

test("ten cancelled retries move to .later, and stay cancelled after an unrelated cancel", () => {
  inIncident({ work: answer503, check: answer503 }, true, (cell, service) => {
    cancelTenRetries(cell);
    for (const id of idsOf("other", 2)) cancelUnrelated(cell, [id]);
    const marked = countMarked(cell);
    service.isRepaired = true;
    expectCancelled(cell, TEN);
    expect([marked, countRuns(service)]).toEqual([10 + 1, 1]);
  });
});

test("after a restart, a sweep removes 1,000 ended positions, and keeps those of ten moved retries [long]", () => {
  inIncident({ work: answer503, check: answer503 }, true, (cell, service) => {
    cancelTenRetries(cell);
    cancelUnrelated(cell, idsOf("wrong", 1_000));
    cell.drain("a");
    cell.until(() => !cell.isAlive("a"), 60_000);
    cell.start("a");
    cell.advance(20_000);
    cancelUnrelated(cell, ["other"]);
    expect(countMarked(cell)).toBe(10 + 1);
    service.isRepaired = true;
    expectCancelled(cell, TEN);
  });
});

test.each(["not-executed", "executed"] as const)(
  "a cancel whose check waits for a slot does not hold up ten others, and then follows the answer %s",
  (answer) => {
    const trouble: Trouble = {
      work: (_, { id }) => (id === ID ? throttleForADay() : Bun.sleep(60_000)),
      check: () => answer,
      options: { concurrency: 2, handlerTimeoutMs: 120_000 },
    };
    inIncident(trouble, true, (cell) => {
      const delayed = idsOf("reminder", 10);
      for (const id of delayed) cell.produce(0, id, 0, { delayMs: DAY_MS });
      cell.produce(1, ID, 1);
      cell.advance(5_000);
      for (const id of idsOf("long", 2)) cell.produce(2, id, 0);
      cell.advance(5_000);
      const beganAt = cell.now;
      const { outcomes, tasks } = cancel(cell, [ID, ...delayed]);
      expect(cell.now - beganAt).toBeLessThan(5_000);
      expect(outcomes).toEqual({ cancelled: 10, pending: 1 });
      expect(tasks.at(-1)!.text).toContain('takes effect only if the check answers "not-executed"');
      expect(cancel(cell, [ID]).outcomes).toEqual({ pending: 1 });
      cell.advance(60_000);
      expect(cancel(cell, [ID]).tasks).toMatchObject([
        answer === "executed" ? { outcome: "too-late" } : { was: "cancelled" },
      ]);
    });
  },
);

firstInGate([
  [{ key: "acme" }, "--waiting --key KEY"],
  [{}, "--waiting"],
  [{}, `${ID} --force`],
])("the cancel of a retry %j whose check is down advises --force, and %s holds", (extras, flags) => {
  inIncident({ work: answer503, check: answer503 }, true, (cell, service) => {
    cell.produce(0, ID, 1, extras);
    cell.advance(30_000);
    const text = expect.stringContaining("`vouch cancel --force`");
    expect(cancel(cell, [ID]).tasks).toMatchObject([{ outcome: "too-late", text }]);
    vouch(cell, "cancel", FIRST_TOPIC, ...flags.replace("KEY", "acme").split(" "));
    cell.advance(12_000);
    vouch(cell, "cancel", FIRST_TOPIC, "--waiting", "--key", "another");
    service.isRepaired = true;
    expectCancelled(cell, [ID]);
    expect(countRuns(service)).toBe(1);
  });
});

test("--waiting is not advised for a task that it would spare", () => {
  inIncident({ work: throttleForADay, check: answer503 }, true, (cell) => {
    cell.produce(0, ID, 1, { key: "acme" });
    cell.advance(5_000);
    act(cell, "a", { action: "reschedule", ids: [ID], runAt: "2099-01-01T00:00:00Z" })();
    cell.advance(3_000);
    expect(cancel(cell, [ID]).tasks).toMatchObject([
      { outcome: "too-late", text: expect.not.stringContaining("--waiting") },
    ]);
  });
});

test("a client's cancel right after a 429 waits until the attempt has settled, and succeeds", () => {
  const definition = {
    topic: FIRST_TOPIC,
    onUnknown: "park",
    effectSettleMs: 2_000,
    execute: throttleForADay,
    check: findsOnlySuccesses,
  };
  inDefaultCell({ definitions: [definition], hasHttp: true }, (cell) => {
    cell.produce(0, ID, 1);
    cell.advance(500);
    const answer = runApplication(cell, () => createClient({ node: nodeUrls(cell)[0]! }).cancel(FIRST_TOPIC, ID));
    expect(answer.outcome).toBe("cancelled");
  });
});

test("a cancel that is too late for 150 running attempts leaves each its retry", () => {
  const ids = idsOf("export", 150);
  const runs: string[] = [];
  const work: Trouble["work"] = async ({ attempt }, { id }) => {
    runs.push(id);
    if (attempt === 1) await Bun.sleep(20_000).then(() => Promise.reject(new NothingHappened("busy")));
  };
  inIncident({ work, nodes: 3, options: { concurrency: ids.length } }, false, (cell) => {
    for (const [i, id] of ids.entries()) cell.produce(i % 3, id, i);
    expect(cell.until(() => runs.length === ids.length, 15_000)).toBe(true);
    expect(cancel(cell, ids).outcomes).toEqual({ "too-late": ids.length });
    expect(cell.until(() => runs.length === 2 * ids.length, 120_000)).toBe(true);
  });
});
