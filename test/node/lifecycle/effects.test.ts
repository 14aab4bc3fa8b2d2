import { expect, test } from "bun:test";
import type { CoreEffect } from "../../../src/core/protocol/effects.ts";
import { type ReportRoutes, routeEffects } from "../../../src/node/lifecycle/effects.ts";
import type { NodeParts } from "../../../src/node/lifecycle/start-up.ts";
import { partialFake } from "../../support/typed.ts";

const none = { offsets: new Float64Array(0), grantNumbers: new Float64Array(0), attempts: new Uint8Array(0) };
const execute = {
  type: "execute",
  partitionId: 0,
  ownership: 1,
  epoch: 1,
  validUntil: Infinity,
  areUntried: false,
  ...none,
} as const;

/** One step starts a handler or a check, and sends a message. Returns which of the two happens first. */
async function orderOf(start: CoreEffect): Promise<string[]> {
  const log: string[] = [];
  const parts = partialFake<NodeParts>({
    peers: { send: () => queueMicrotask(() => log.push("written")) },
    runner: { execute: () => log.push("handler"), check: () => log.push("check") },
  });
  const effects: CoreEffect[] = [
    start,
    { type: "send", connection: 1, to: "a/1", message: { kind: "nudge", epoch: 1, partitionIds: [] } },
  ];
  effects.forEach(routeEffects(parts, partialFake<ReportRoutes>({})));
  while (log.length < 2) await Bun.sleep(1);
  return log;
}

test("R23g: a check, and a handler with `afterSends`, begins after the step's messages; other handlers begin at once", async () => {
  expect(await orderOf({ type: "check", partitionId: 0, offset: 0, epoch: 1, grantNumber: 1 })).toEqual([
    "written",
    "check",
  ]);
  expect(await orderOf({ ...execute, afterSends: true })).toEqual(["written", "handler"]);
  expect(await orderOf({ ...execute, afterSends: false })).toEqual(["handler", "written"]);
});
