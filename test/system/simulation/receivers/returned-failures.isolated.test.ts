/** R23b: a task that must be parked is parked under every `onUnknown`, also if its node stops or loses its partition. */
import { beforeAll, expect, test } from "bun:test";
import { loadKeyHash } from "../../../../native-ish/key-hash.ts";
import type { Task, TaskContext } from "../../../../src/tasks/definition/define.ts";
import { FIRST_TOPIC } from "../partition-numbers.ts";
import type { Simulation } from "../simulation.ts";
import { inDefaultCell, type Letter, readLetters } from "./default-cell.ts";
import { findsOnlySuccesses } from "../../../support/checks.ts";

beforeAll(loadKeyHash);

type Handler = (task: Task<number>, context: TaskContext) => unknown;

const declines: Handler = () => ({ error: "declined" });
const sendsItself: Handler = ({ id }, { send }) => send(FIRST_TOPIC, 1, { id });

interface Scene {
  readonly execute?: Handler;
  readonly definition: object;
  readonly nodes?: number;
  /** Begins 0.6 s after the handler has. */
  readonly disturb: (cell: Simulation, owner: string) => void;
}

/** Expects one run, and returns the parked letters. */
function play({ execute = declines, definition, nodes = 1, disturb }: Scene): Letter[] {
  let runs = 0;
  const counted: Handler = (task, context) => (runs++, execute(task, context));
  const definitions = [{ topic: FIRST_TOPIC, onError: "retry", execute: counted, ...definition }];
  return inDefaultCell({ definitions, nodes }, (cell) => {
    cell.produce(0, "pay", 1);
    cell.until(() => runs > 0, 10_000, 10);
    cell.advance(600);
    disturb(cell, cell.owner[0]!);
    cell.advance(90_000);
    expect(runs).toBe(1);
    return readLetters(cell, "parked");
  });
}

function stop(cell: Simulation, name: string): void {
  cell.drain(name);
  expect(cell.until(() => !cell.isAlive(name), 60_000)).toBe(true);
}

function restart(cell: Simulation, name: string): void {
  stop(cell, name);
  cell.start(name);
}

const PARKED = { reason: "unknown", error: expect.stringContaining("declined") };

test.each(["park", "drop", "execute"])(
  "a failure is returned, and SIGTERM comes 0.6 s later, under %p",
  (onUnknown) => {
    const disturb: Scene["disturb"] = (cell, owner) => {
      stop(cell, owner);
      expect(readLetters(cell, "parked")).toEqual([PARKED]);
      cell.start(owner);
    };
    expect(play({ definition: { onUnknown }, disturb })).toEqual([PARKED]);
  },
);

const slowly: Handler = (task, context) => Bun.sleep(8_000).then(() => declines(task, context));
const SLOW = { handlerTimeoutMs: 60_000 };

/** Each node that goes or comes makes the group rebalance. */
const rebalance: Scene["disturb"] = (cell, owner) =>
  restart(
    cell,
    cell.names.find((name) => name !== owner)!,
  );
const stopAll: Scene["disturb"] = (cell) => {
  for (const name of cell.names) cell.drain(name);
  cell.until(() => cell.names.every((name) => !cell.isAlive(name)), 60_000);
  for (const name of cell.names) cell.start(name);
};
const crash: Scene["disturb"] = (cell, owner) => {
  cell.kill(owner);
  cell.start(owner);
};

for (const [onUnknown, size] of [
  ["execute", ""],
  ["drop", " [long]"],
] as const)
  test.each<[string, Omit<Scene, "definition">, object, string]>([
    ["its node hands over", { nodes: 3, disturb: stop }, {}, "unknown"],
    ["all nodes stop", { nodes: 3, disturb: stopAll }, {}, "unknown"],
    ["the group rebalances", { nodes: 3, disturb: rebalance }, {}, "unknown"],
    ["its node is killed", { disturb: crash }, {}, "unknown"],
    ["its node stops while the effect settles for 30 s", { disturb: restart }, { effectSettleMs: 30_000 }, "unknown"],
    ["it ends in the drain", { execute: slowly, disturb: restart }, SLOW, "unknown"],
    ["it ends after a hand-over", { execute: slowly, nodes: 3, disturb: stop }, SLOW, "poison"],
    ["it has sent its own id, and its node stops", { execute: sendsItself, disturb: restart }, {}, "unknown"],
    [
      "it has sent its own id, has a check, and its node stops",
      { execute: sendsItself, disturb: restart },
      { check: findsOnlySuccesses, onError: undefined },
      "unknown",
    ],
  ])(`under "${onUnknown}", a task is parked although %s${size}`, (_, scene, more, reason) => {
    expect(play({ ...scene, definition: { onUnknown, ...more } })).toMatchObject([{ reason }]);
  });
