/**
 * A world is the settings and faults of one run. Worlds fall into two sets: those that the documented guarantees cover,
 * and those beyond them. A seed draws its faults freely, so its world is in one of the sets. To get a world of the
 * other set, `worldIn` takes faults away or adds some.
 */
import { AIMED } from "./aimed-faults.ts";
import type { SimulationSettings } from "./observer.ts";
import { OUTAGES } from "./outages.ts";
import type { Random } from "./random.ts";

/** "promise": docs/concepts/guarantees.md says what may happen, so each violation is a bug. "beyond": all other worlds. */
export type WorldSet = "promise" | "beyond";

/** Kafka loses data, or another program commits. The promise covers each of these only without further faults. */
const LOSSES = ["offsets-lost", "foreign-commit", "journal-loss", "truncation"] as const;

/** A way to break an assumption of docs/concepts/guarantees.md. */
type Breach = (typeof LOSSES)[number] | "coordinator-wipe" | "freeze" | "wrong-check";

/** "retention" is not here, because it deletes only committed records. */
const BREACH_OF_ACT: ReadonlyMap<string, Breach> = new Map<string, Breach>([
  ...LOSSES.map((loss) => [loss, loss] as const),
  ["long-stop", "offsets-lost"],
  ["coordinator-wipe", "coordinator-wipe"],
  ["stop", "freeze"],
  ["stop-before-handler", "freeze"],
]);

/** These acts are part of a cell's normal work, and do not count as further faults. */
const ROUTINE: readonly string[] = ["move", "backlog", "slow-handlers", "failing-handlers", "log-flush"];

/** A world with a loss may have no further faults, and so tests little else. So few worlds keep their loss. */
const LOSS_SHARE = 0.2;

function actsOf(fault: string): readonly string[] {
  const outage = OUTAGES.get(fault);
  const phases = outage === undefined ? AIMED.get(fault) : [outage];
  return phases?.flatMap(({ steps }) => steps.map(({ act }) => act)) ?? [fault];
}

function isLoss(breach: Breach | null): boolean {
  return LOSSES.some((loss) => loss === breach);
}

export function breachesOf({ faults, hasCheck, checkIsTruthful }: SimulationSettings): Breach[] {
  const breaches = new Set(faults.flatMap(actsOf).flatMap((act) => BREACH_OF_ACT.get(act) ?? []));
  if (hasCheck && !checkIsTruthful) breaches.add("wrong-check");
  return [...breaches];
}

/** Whether the promise covers this fault in a world that has only this breach, or none. */
function fits(fault: string, breach: Breach | null): boolean {
  if (isLoss(breach)) return actsOf(fault).every((act) => BREACH_OF_ACT.get(act) === breach || ROUTINE.includes(act));
  return actsOf(fault).every((act) => (BREACH_OF_ACT.get(act) ?? breach) === breach);
}

export function setOf(settings: SimulationSettings): WorldSet {
  const [breach = null, ...more] = breachesOf(settings);
  const hasTroubleOrDeploys = settings.trouble !== null || settings.newPartitions > 0;
  if (more.length > 0 || (isLoss(breach) && hasTroubleOrDeploys)) return "beyond";
  return settings.faults.every((fault) => fits(fault, breach)) ? "promise" : "beyond";
}

function withOnly(breach: Breach | null, settings: SimulationSettings): SimulationSettings {
  const faults = settings.faults.filter((fault) => fits(fault, breach));
  // Only the next owner of a partition notices that its commit has changed.
  if (isLoss(breach) && !faults.includes("move")) faults.push("move");
  if (breach === "offsets-lost") faults.push("long-stop");
  return { ...settings, faults: faults.length > 0 ? faults : ["kill"], checkIsTruthful: breach !== "wrong-check" };
}

export function worldIn(set: WorldSet, drawn: SimulationSettings, random: Random): SimulationSettings {
  if (setOf(drawn) === set) return drawn;
  if (set === "beyond") {
    const loss = random.pick(["offsets-lost", "foreign-commit", "journal-loss"]);
    return { ...drawn, faults: [...new Set([...drawn.faults, loss, random.pick(["kill", "power-loss"])])] };
  }
  const worlds = [null, ...breachesOf(drawn)]
    .map((breach) => withOnly(breach, drawn))
    .filter((world) => setOf(world) === set);
  const losing = worlds.filter((world) => breachesOf(world).some(isLoss));
  if (losing.length > 0 && random.chance(LOSS_SHARE)) return random.pick(losing);
  return random.pick(worlds.filter((world) => !losing.includes(world)));
}
