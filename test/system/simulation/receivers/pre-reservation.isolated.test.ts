/** Rule C3 with whole nodes: what the offset that a quiet partition has pre-reserved costs after a crash. */
import { beforeAll, expect, test } from "bun:test";
import { loadKeyHash } from "../../../../native-ish/key-hash.ts";
import { firstInGate } from "../../../support/first-in-gate.ts";
import { act } from "../one-node.ts";
import { FIRST_TOPIC } from "../partition-numbers.ts";
import type { Simulation } from "../simulation.ts";
import { inDefaultCell, readLetters } from "./default-cell.ts";

beforeAll(loadKeyHash);

interface Plan {
  readonly onUnknown: "park" | "execute";
  readonly hasCheck: boolean;
  readonly nodes?: number;
}

interface Seen {
  readonly runs: string[];
  readonly checks: string[];
}

/** Calls `use` when partition 0 has had a task, has become quiet, and all nodes have died. */
function afterCrash({ onUnknown, hasCheck, nodes }: Plan, use: (cell: Simulation, seen: Seen) => void): void {
  const seen: Seen = { runs: [], checks: [] };
  const check = ({ id }: { readonly id: string }): string => {
    if (id === "first" || seen.runs.includes(id)) return "executed";
    seen.checks.push(id);
    return "not-executed";
  };
  const definition = {
    topic: FIRST_TOPIC,
    onUnknown,
    onError: "unknown",
    retry: { attempts: 1, delaysMs: [1_000] },
    execute({ id }: { readonly id: string }): void {
      if (id !== "first") seen.runs.push(id);
    },
    ...(hasCheck && { check }),
  };
  inDefaultCell({ definitions: [definition], nodes, partitions: 3, hasOperator: true }, (cell) => {
    cell.produce(0, "first", 0);
    cell.advance(1_000);
    for (const name of cell.names) cell.kill(name);
    use(cell, seen);
    expect([...readLetters(cell, "parked"), ...readLetters(cell, "dead")]).toEqual([]);
  });
}

/** Each node causes a rebalance. */
function restart(cell: Simulation): void {
  for (const name of cell.names) {
    cell.start(name);
    cell.advance(3_000);
  }
  cell.until(() => cell.nodes.values().every(({ core }) => (core?.member.state.partitions.size ?? 0) > 0), 60_000);
  cell.advance(1_000);
}

test("of the tasks that are sent during the outage, one is checked, and all run although they have one attempt", () => {
  afterCrash({ onUnknown: "park", hasCheck: true }, (cell, { runs, checks }) => {
    for (const id of ["a", "b", "c"]) cell.produce(0, id, 0);
    restart(cell);
    cell.until(() => runs.length === 3, 90_000);
    expect([runs, checks]).toEqual([["b", "c", "a"], ["a"]]);
  });
});

firstInGate<[Plan, number, number]>([
  // The cancel comes in the quarantine, and the task is due before that ends.
  [{ onUnknown: "execute", hasCheck: false }, 25_000, 0],
  [{ onUnknown: "park", hasCheck: true }, 50_000, 0],
  [{ onUnknown: "execute", hasCheck: false, nodes: 3 }, 70_000, 30_000],
  [{ onUnknown: "execute", hasCheck: true }, 3_600_000, 60_000],
])(
  "%j: a task that is sent during the outage, with a delay of %d ms, is cancelled after %d ms",
  (plan, delayMs, ms) => {
    afterCrash(plan, (cell, { runs }) => {
      cell.produce(0, "reminder", 0, { delayMs });
      restart(cell);
      cell.advance(ms);
      const { outcomes } = act(cell, "a", { action: "cancel", ids: ["reminder"] })();
      cell.advance(Math.min(delayMs, 60_000));
      expect([outcomes, runs]).toEqual([{ cancelled: 1 }, []]);
    });
  },
);
