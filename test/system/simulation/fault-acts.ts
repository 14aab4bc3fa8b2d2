/**
 * What each kind of fault does to the simulation. faults.ts calls these acts. This file has those that hit one node or
 * its links. An act that is not possible now does nothing, and is not counted.
 */
import type { Act } from "./fault-plan.ts";
import type { FaultContext } from "./faults.ts";
import type { FaultKind } from "./history.ts";
import { OF_CELLS } from "./fault-acts-cell.ts";
import { OF_PAIRS } from "./fault-acts-partners.ts";
import { lastingFault, OF_SERVICES } from "./fault-acts-services.ts";
import { startClone } from "./clone.ts";

export type Acts<Names extends string> = Record<Names, (field: FaultContext) => void>;

function stop({ simulation, name, ms, recordFault, undoAfter }: FaultContext): void {
  if (!simulation.isAlive(name) || simulation.processOf(name).state !== "running") return;
  recordFault("stop", name, `${ms} ms`);
  simulation.stop(name);
  undoAfter("stop", name, ms, () => simulation.continue(name));
}

/** If two faults cut the same link, the link is healed as soon as one of them ends. */
function cut(
  field: FaultContext,
  kind: FaultKind,
  pairs: readonly (readonly [string, string])[],
  detail: string,
): void {
  const { simulation, random, name, ms, recordFault, undoAfter } = field;
  if (pairs.length === 0) return;
  const { network } = simulation;
  const node = kind === "split" ? "" : name;
  recordFault(kind, node, detail);
  for (const [a, b] of pairs) {
    if (kind !== "cut-peers-one-way") network.cut(a, b);
    else if (random.chance(0.5)) network.cutOneWay(a, b);
    else network.cutOneWay(b, a);
  }
  undoAfter(kind, node, ms, () => pairs.forEach(([a, b]) => network.heal(a, b)));
}

function cutFromPeers(field: FaultContext, kind: "cut-peers" | "cut-peers-one-way"): void {
  const { simulation, random, name } = field;
  const { names } = simulation;
  const others = names.filter((each) => each !== name && (names.length < 4 || random.chance(0.8)));
  cut(
    field,
    kind,
    others.map((each) => [name, each] as const),
    others.join(","),
  );
}

function split(field: FaultContext): void {
  const { names } = field.simulation;
  const left = names.filter(() => field.random.chance(0.5));
  const right = names.filter((each) => !left.includes(each));
  const pairs = left.flatMap((a) => right.map((b) => [a, b] as const));
  cut(field, "split", pairs, `${left.join(",")} | ${right.join(",")}`);
}

function cutAll({ simulation, name }: FaultContext, isOn: boolean): void {
  const { network, names } = simulation;
  for (const each of names) {
    if (each === name) continue;
    if (isOn) network.cut(name, each);
    else network.heal(name, each);
  }
  simulation.setReach(name, "coordinator", !isOn);
  simulation.setReach(name, "log", !isOn);
}

function slowLink({ simulation, random, name, second, ms, recordFault, undoAfter }: FaultContext): void {
  if (second === "") return;
  const slowMs = random.between(5, simulation.settings.timing.leaseMs);
  recordFault("slow-link", name, `to ${second}: ${slowMs} ms more`);
  simulation.network.slow(name, second, slowMs);
  undoAfter("slow-link", name, ms, () => simulation.network.slow(name, second, 0));
}

function jumpClock({ simulation, random, name, recordFault }: FaultContext): void {
  const jumpMs = random.pick([-3_600_000, 3_600_000, 400, -5_000]);
  const hit = random.chance(0.4) ? simulation.names : [name];
  recordFault("clock-jump", hit.length > 1 ? "" : name, `${jumpMs} ms`);
  for (const each of hit) if (simulation.isAlive(each)) simulation.processOf(each).wallOffsetMs += jumpMs;
}

const OF_NODES: Acts<
  | "kill"
  | "stop"
  | "drain"
  | "half-open"
  | "clock-jump"
  | "cut-peers"
  | "cut-peers-one-way"
  | "cut-from"
  | "split"
  | "cut-coordinator"
  | "cut-log"
  | "cut-all"
  | "drop-links"
  | "slow-link"
  | "corrupt-link"
> = {
  kill: ({ simulation, random, name, ms, recordFault, keepDown }) => {
    if (!simulation.isAlive(name)) return;
    recordFault("kill", name);
    simulation.kill(name);
    keepDown(name, random.chance(0.3) ? random.below(200) : ms);
  },
  stop,
  drain: ({ simulation, name, recordFault, keepDown }) => {
    if (!simulation.isAlive(name)) return;
    recordFault("drain", name);
    simulation.drain(name);
    keepDown(name, 200);
  },
  "half-open": ({ simulation, name, ms, recordFault, keepDown }) => {
    if (!simulation.isAlive(name)) return;
    recordFault("half-open", name);
    simulation.network.halfOpen(name);
    simulation.kill(name, "power cut of its machine");
    keepDown(name, ms);
  },
  "clock-jump": jumpClock,
  "cut-peers": (field) => cutFromPeers(field, "cut-peers"),
  "cut-peers-one-way": (field) => cutFromPeers(field, "cut-peers-one-way"),
  "cut-from": (field) => {
    if (field.second !== "") cut(field, "cut-peers", [[field.name, field.second]], field.second);
  },
  split,
  "cut-coordinator": lastingFault(
    "cut-coordinator",
    (field, isOn) => field.simulation.setReach(field.name, "coordinator", !isOn),
    "one node",
  ),
  "cut-log": lastingFault("cut-log", (field, isOn) => field.simulation.setReach(field.name, "log", !isOn), "one node"),
  "cut-all": (field) => {
    lastingFault("cut-all", cutAll, "one node")(field);
    const { simulation, name, random } = field;
    if (simulation.settings.hasDataDir === true) startClone(simulation, name, random.pick(["file", "disk"]), random);
  },
  "drop-links": ({ simulation, name, recordFault }) => {
    recordFault("drop-links", name);
    simulation.network.dropConnections(name);
  },
  "slow-link": slowLink,
  "corrupt-link": ({ simulation, name, second, recordFault }) => {
    if (second === "") return;
    recordFault("corrupt-link", name, `to ${second}`);
    simulation.network.corruptNext(name, second);
  },
};

export const ACTS: Acts<Act> = { ...OF_NODES, ...OF_PAIRS, ...OF_CELLS, ...OF_SERVICES };
