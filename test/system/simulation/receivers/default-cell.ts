/** Real nodes with the default options and a test's own task definitions, in virtual time and without faults. */
import { nodeConfig } from "../../../../src/config/node-config.ts";
import { DeadLetterHeader } from "../../../../src/tasks/records/dead-letter.ts";
import { readHeaderText } from "../../../../src/tasks/records/headers.ts";
import type { CoordinatorKind } from "../coordinator.ts";
import { simulateHttp } from "../http.ts";
import type { SimulationSettings } from "../observer.ts";
import { BEFORE_NEW, FIRST_TOPIC } from "../partition-numbers.ts";
import { Random } from "../random.ts";
import { Simulation } from "../simulation.ts";
import { DELAYS_MS, type TimingSettings, withCoordinator } from "../swarm.ts";
import { createBehaviour, createSettings } from "../traffic.ts";

export const PARTITIONS: number = BEFORE_NEW;

/** The default, for a definition that must state it. */
export const DEFAULT_RETRY = { attempts: 30, delaysMs: [1_000, 10_000, 60_000, 300_000] } as const;
/** A task that always fails is dead within seconds. */
export const QUICK_RETRY = { attempts: 5, delaysMs: DELAYS_MS } as const;
/** An order requires a `retry`. */
export const ORDERED = { order: "key", retry: QUICK_RETRY } as const;

export interface CellPlan {
  /** One for `FIRST_TOPIC`, and perhaps a second for `NEW_TOPIC`. */
  readonly definitions: readonly object[];
  readonly nodes?: number | undefined;
  /** How far each node's wall clock is ahead. */
  readonly clocksMs?: readonly number[] | undefined;
  /** Only for a single definition. */
  readonly partitions?: number;
  /** Gives the nodes the services through which a test can act. */
  readonly hasOperator?: boolean;
  /** Gives the nodes their HTTP ports, for `runApplication`. */
  readonly hasHttp?: boolean;
  /** Puts the nodes' log lines into the history. */
  readonly withNotes?: boolean;
  readonly coordinator?: CoordinatorKind;
  readonly laterSnapshots?: SimulationSettings["laterSnapshots"];
  /** Replaces settings of the simulated world. */
  readonly world?: Partial<Pick<SimulationSettings, "spanMax" | "oneHost" | "remember">>;
  /** Decides the moments of the world's events. */
  readonly seed?: number | undefined;
  /** Called before the nodes start. */
  readonly prepare?: (cell: Simulation) => void;
}

/** Calls `use` when every node has its partitions. */
export function inDefaultCell<T>(
  {
    definitions,
    nodes = 1,
    clocksMs = [],
    partitions = PARTITIONS,
    hasOperator = false,
    hasHttp = false,
    withNotes = false,
    coordinator = "zookeeper",
    laterSnapshots,
    world,
    seed = 1,
    prepare,
  }: CellPlan,
  use: (cell: Simulation) => T,
): T {
  const config = nodeConfig({ zookeeper: "simulated:2181", kafkaBrokers: ["simulated:9092"] });
  const work = { tasks: 0, handlerMs: 0, slots: config.concurrency, partitions };
  const base = { ...createSettings(work), ...world };
  // The simulation shortens some times of its own accord.
  const timing = { ...base.timing };
  for (const name of Object.keys(timing) as (keyof TimingSettings)[]) timing[name] = config[name];
  const topics = { newPartitions: definitions.length > 1 ? PARTITIONS : 0, startsWithNew: true };
  const operator = hasOperator ? (["limit"] as const) : [];
  const machines = { nodes, minInSync: Math.min(2, nodes) };
  const settings = withCoordinator(coordinator, { ...base, operator, ...topics, timing, ...machines, laterSnapshots });
  const random = new Random(seed);
  const behaviour = createBehaviour(work, random);
  const cell = new Simulation({ random, settings, behaviour, definitions, observers: [], withNotes });
  using _ = hasHttp ? simulateHttp(cell) : null;
  for (const [index, ms] of clocksMs.entries()) cell.wallOffsetsMs.set(cell.names[index]!, ms);
  prepare?.(cell);
  return cell.within(() => {
    for (const name of cell.names) {
      cell.configure(name, { hangMaxMs: config.hangMaxMs });
      cell.start(name);
    }
    if (!cell.until(() => cell.inSync.length === nodes && cell.groupMembers.length === nodes, 60_000))
      throw new Error("the cell has not formed");
    cell.advance(3_000);
    return use(cell);
  });
}

export interface Letter {
  readonly reason: string;
  readonly error: string;
}

export function readLetters(cell: Simulation, kind: "dead" | "parked", topic: string = FIRST_TOPIC): Letter[] {
  const records = cell.kafka.brokers.topics.partitions(`${topic}.${kind}`).flatMap((log) => log.records);
  return records.map(({ headers }) => ({
    reason: readHeaderText(headers, DeadLetterHeader.reason),
    error: readHeaderText(headers, DeadLetterHeader.error),
  }));
}
