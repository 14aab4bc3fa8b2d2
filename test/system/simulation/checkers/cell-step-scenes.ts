/** Scenes for the invariants about the steps in the cell's topic. */
import type { CellStep } from "../observer.ts";
import type { Bench, Scene } from "./bench.ts";

function store(bench: Bench, step: Pick<CellStep, "pid" | "number"> & Partial<CellStep>): void {
  bench.cellSteps.push({ at: bench.now, counts: true, expires: null, ...step });
  bench.afterEvent();
}

export const cellStepScenes: Readonly<Record<string, Scene>> = {
  "I40: a step counts after a newer one": (bench, isBad) => {
    store(bench, { pid: 1, number: 2 });
    store(bench, { pid: 1, number: 1, counts: isBad });
  },
  "I41: a session expires early": (bench, isBad) => {
    store(bench, { pid: 1, number: 1 });
    bench.pass(bench.settings.timing.sessionMs * (isBad ? 0.9 : 1));
    store(bench, { pid: 2, number: 1, expires: 1 });
  },
  "I41: a node counts its session from when it read its step": (bench, isBad) => {
    const a = bench.node("a");
    store(bench, { pid: a.process.pid, number: 1 });
    bench.pass(50);
    const at = (isBad ? 50 : 0) + (bench.settings.timing.sessionMs * 2) / 3;
    bench.step(a, { type: "coordinator-deadline", at });
  },
};
