import { expect, test } from "bun:test";
import type { CoreStatus } from "../../../src/admin/api/core-status.ts";
import { waitsBehindLeader } from "../../../src/node/lifecycle/standby.ts";
import { coreStatus } from "../../admin/api/node-fixture.ts";

const BOTH = ["old/1", "new/1"];
const FAILURES: Record<string, string> = {
  "old/1": "cannot be reached",
  "strict/1": "no link to strict: the other end refused: different parameters: group, journal",
};
const peers = {
  failureOf: (peer: string): string => FAILURES[peer] ?? "",
  hasOtherParameters: (peer: string) => peer === "strict/1",
};

test.each<[string, boolean, Partial<CoreStatus>, string[] | null]>([
  ["cannot reach the leader", true, {}, BOTH],
  ["has not failed to reach the leader", false, { leader: "other/1" }, BOTH],
  ["has other parameters than the leader", false, { leader: "strict/1" }, BOTH],
  ["knows no leader", false, { leader: "" }, BOTH],
  ["drains", false, { role: "draining" }, BOTH],
  ["is not registered", false, {}, ["old/1"]],
  ["has lost the coordinator", false, {}, null],
])("a single node that %s is a standby: %p", (_, isStandby, changes, registered) => {
  const core: CoreStatus = { ...coreStatus(), incarnation: "new/1", role: "observer", leader: "old/1", ...changes };
  expect(waitsBehindLeader(core, { coordination: { registered }, peers })).toBe(isStandby);
});
