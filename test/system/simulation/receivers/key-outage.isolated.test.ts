/** R23d: the outage of one receiver kills none of its tasks, while other receivers succeed. */
import { beforeAll, expect, setDefaultTimeout, test } from "bun:test";
import { loadKeyHash } from "../../../../native-ish/key-hash.ts";
import type { Simulation } from "../simulation.ts";
import { type Outage, playOutage } from "./outage.ts";

beforeAll(loadKeyHash);
setDefaultTimeout(300_000);

const REFUSES: Outage = { topic: "plain", broken: "one key", failure: "refused", hasCheck: false };
const TIME_OUT: Partial<Outage> = { broken: "three keys", failure: "timeout", hasCheck: true };
const PATIENT = { retryBackoffMs: 10_000, retryBackoffMaxMs: 300_000, attemptsMax: 30 };

function restart(cell: Simulation, second: number): void {
  if (second === 15) cell.drain("a");
  else if (!cell.isAlive("a")) cell.start("a");
}

test.each<readonly [string, Partial<Outage>]>([
  ["three keys of 1,000 time out for 165 tasks, with a check [long]", { ...TIME_OUT, tasks: 165, outageMs: 120_000 }],
  ["a key refuses two tasks, which go from node to node", { tasks: 2, nodes: 3 }],
  ["a key refuses two delayed tasks on three nodes [long]", { tasks: 2, nodes: 3, delayMs: 31_000 }],
  ["a key refuses two tasks, and their node restarts [long]", { tasks: 2, meanwhile: restart }],
  ["a key refuses 200 tasks on three nodes [long]", { nodes: 3 }],
  [
    "a key refuses five tasks for ten minutes, with a check [long]",
    { tasks: 5, nodes: 3, hasCheck: true, outageMs: 600_000 },
  ],
  ["a key with a limit refuses 200 tasks [long]", { options: { limits: { perKey: { concurrency: 1 } } } }],
  // After two minutes of an outage, the next stretched wait can end at eight.
  [
    'three keys time out, with "execute" [long]',
    { ...TIME_OUT, hasCheck: false, outageMs: 120_000, recoveryMs: 400_000, options: { onUnknown: "execute" } },
  ],
  ["a lone task has the manual's long back-off [long]", { tasks: 1, options: PATIENT }],
  ["ordered tasks have the manual's long back-off [long]", { topic: "ordered", options: PATIENT }],
])("%s: all tasks run in the end", (_, outage) => {
  expect(playOutage({ ...REFUSES, ...outage })).toMatchObject({ dead: 0, parked: 0, waiting: 0 });
});
