/** Scenes for the invariant about schedules. */
import { tickId } from "../../../../src/tasks/records/tick.ts";
import { BEGINS_AT_MS } from "../schedules.ts";
import type { Scene } from "./bench.ts";

const early = (second: number): string => tickId("early", BEGINS_AT_MS + 1_000 * second);

export const tickScenes: Record<string, Scene> = {
  "R29: a tick starts before its time": (bench, isBad) => {
    bench.produce(early(1));
    bench.pass(isBad ? 999 : 1_000);
    bench.run(bench.node("a"), 0);
  },
  "R29: a tick that was done starts again": (bench, isBad) => {
    const a = bench.node("a");
    bench.pass(1_000);
    bench.produce(early(1));
    bench.finish(bench.run(a, 0), isBad ? "success" : "failure");
    bench.run(a, 0);
  },
  "R29: a tick is left out without a fault": (bench, isBad) => {
    bench.pass(7_000);
    bench.produce(early(1), ...(isBad ? [] : [early(4)]), early(7));
    bench.rest();
  },
};
