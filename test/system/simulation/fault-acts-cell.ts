/** The faults that concern the whole cell: power loss, restarts, deploys, a wiped coordinator, and a replay. */
import type { Acts } from "./fault-acts.ts";
import { quarantineMs } from "../../../src/core/protocol/settings.ts";
import type { FaultContext } from "./faults.ts";

const POLL_MS = 100;
const POLLS_MAX = 300;
/** Longer than any node takes to stop. */
const HELD_DOWN_MS = 60_000;

/** Calls `run` once `condition` is true. Gives up silently after 30 s. */
function when(field: FaultContext, condition: () => boolean, run: () => void, polls = 0): void {
  if (condition()) run();
  else if (polls < POLLS_MAX) field.later(POLL_MS, () => when(field, condition, run, polls + 1));
}

function powerLoss({ simulation, random, ms, recordFault, keepDown }: FaultContext): void {
  recordFault("power-loss", "");
  for (const each of simulation.names) {
    if (simulation.isAlive(each)) simulation.kill(each, "power loss");
    keepDown(each, random.below(ms) + 10);
  }
}

function othersDie({ simulation, random, name, ms, recordFault, keepDown }: FaultContext): void {
  for (const each of simulation.names) {
    if (each === name || !simulation.isAlive(each)) continue;
    recordFault("kill", each);
    simulation.kill(each);
    keepDown(each, ms + random.below(200));
  }
}

/** `prepare` is called for each node before it stops. */
function rollingRestart(field: FaultContext, what: string, prepare: (name: string) => void = () => undefined): void {
  const { simulation, recordFault, keepDown } = field;
  const isAdmitted = (name: string): boolean =>
    simulation.isAlive(name) && simulation.nodes.get(name)?.core?.member.state.admitted === true;
  const next = (index: number): void => {
    const name = simulation.names[index];
    if (name === undefined) return;
    if (!simulation.isAlive(name)) return next(index + 1);
    const { pid } = simulation.processOf(name);
    recordFault("drain", name, what);
    prepare(name);
    simulation.drain(name);
    keepDown(name, 0);
    const isNew = (): boolean => simulation.processOf(name).pid !== pid && simulation.names.every(isAdmitted);
    when(field, isNew, () => next(index + 1));
  };
  when(
    field,
    () => simulation.names.every(isAdmitted),
    () => next(0),
  );
}

/** Restarts the nodes one by one, with or without the new topic. */
function deploy(field: FaultContext): void {
  const { simulation, random } = field;
  const hasNew = random.chance(0.7);
  rollingRestart(field, `deploy ${hasNew ? "with" : "without"} the new topic`, (name) =>
    simulation.deploy(name, hasNew),
  );
}

function fullRestart({ simulation, recordFault, keepDown }: FaultContext): void {
  for (const name of simulation.names) {
    if (!simulation.isAlive(name)) continue;
    recordFault("drain", name, "full restart");
    simulation.drain(name);
    keepDown(name, 0);
  }
}

function fullStop(field: FaultContext, whileDown: () => void = () => undefined): void {
  const { simulation, random, ms, recordFault, keepDown } = field;
  const { names } = simulation;
  for (const name of names) {
    if (simulation.isAlive(name)) recordFault("drain", name, "full stop");
    simulation.drain(name);
    keepDown(name, HELD_DOWN_MS);
  }
  when(
    field,
    () => names.every((name) => !simulation.isAlive(name)),
    () => {
      whileDown();
      for (const name of names) keepDown(name, random.below(ms));
    },
  );
}

/** All nodes are stopped for so long that the group's offsets expire (R15f). */
function longStop(field: FaultContext): void {
  fullStop(field, () => {
    field.recordFault("offsets-lost", "", "they have expired");
    field.simulation.kafka.loseOffsets();
  });
}

function parameterMismatch({ simulation, random, name, ms, recordFault, undoAfter, keepDown }: FaultContext): void {
  const { remember, filterFalsePositiveRate, timing } = simulation.settings;
  // Two nodes with the other parameters could form a cell of their own. This fault is about a node that the cell
  // refuses.
  if (simulation.names.length < 2 || simulation.lastingFaults.includes("parameter-mismatch")) return;
  const other = random.chance(0.5) ? { filterFalsePositiveRate: filterFalsePositiveRate / 2 } : { filterSeed: 1 };
  if (simulation.isAlive(name)) simulation.kill(name, "for another parameter");
  keepDown(name, 0);
  recordFault("parameter-mismatch", name, JSON.stringify(other));
  simulation.configure(name, other);
  // Long enough for the node to start, to ask to join the cell, and to be refused.
  undoAfter("parameter-mismatch", name, ms + 5 * timing.leaseMs, () => {
    // The node returns with a larger `remember`, which the cell must accept (J12).
    simulation.configure(name, { remember: 2 * remember, filterFalsePositiveRate, filterSeed: 0 });
    if (simulation.isAlive(name)) simulation.kill(name, "for the cell's parameters");
    keepDown(name, 0);
  });
}

export const OF_CELLS: Acts<
  | "power-loss"
  | "others-die"
  | "rolling-restart"
  | "deploy"
  | "full-restart"
  | "full-stop"
  | "long-stop"
  | "parameter-mismatch"
  | "coordinator-wipe"
  | "replay"
> = {
  "power-loss": powerLoss,
  "others-die": othersDie,
  "rolling-restart": (field) => rollingRestart(field, "rolling restart"),
  deploy,
  "full-restart": fullRestart,
  "full-stop": (field) => fullStop(field),
  "long-stop": longStop,
  "parameter-mismatch": parameterMismatch,
  "coordinator-wipe": wipe,
  replay,
};

/** The simulations that have had a wipe or a replay. A run has at most one of the two. */
const renewed = new WeakSet<FaultContext["simulation"]>();

/**
 * The coordinator loses all its data, and the nodes must notice and stop. The run goes on for three quarantines, so that the
 * checkers see any node that still works.
 */
function wipe({ simulation, recordFault, end }: FaultContext): void {
  const { coordinator, settings, names } = simulation;
  const isRegistered = (name: string): boolean => simulation.isAlive(name) && simulation.nodes.get(name)!.core !== null;
  if (renewed.has(simulation) || !names.every(isRegistered)) return;
  renewed.add(simulation);
  recordFault("coordinator-wipe", "");
  coordinator.wipe();
  end(3 * quarantineMs(settings.timing));
}

/** Stops all nodes, moves the group's offsets to the start of the log, and starts the nodes with a new dedup epoch. */
function replay(field: FaultContext): void {
  const { simulation, recordFault, keepDown } = field;
  const { kafka, names } = simulation;
  if (renewed.has(simulation)) return;
  const hold = (): void => names.forEach((name) => keepDown(name, HELD_DOWN_MS));
  renewed.add(simulation);
  for (const name of names) simulation.drain(name);
  hold();
  when(
    field,
    () => names.every((name) => !simulation.isAlive(name)),
    () => {
      recordFault("replay", "", "dedup epoch 1");
      for (const name of names) simulation.configure(name, { dedupEpoch: 1 });
      simulation.highestCommit.length = 0;
      for (let partition = 0; partition < kafka.log.length; partition++)
        kafka.foreignCommit(partition, kafka.logStart[partition] ?? 0);
      for (const name of names) keepDown(name, 0);
    },
  );
}
