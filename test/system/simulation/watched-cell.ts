/** A cell of real nodes in virtual time, and what its overview says. */
import { topicRows } from "../../../src/node/operations/metrics/topic-metrics.ts";
import type { NodeStatus } from "../../../src/admin/api/node-status.ts";
import type { Problem } from "../../../src/admin/api/overview.ts";
import { buildOverview } from "../../../src/admin/cell-health/cell-overview.ts";
import { SAMPLE_MS, SampleRing, takeReading } from "../../../src/admin/cell-health/samples.ts";
import type { RunPlan } from "./handlers.ts";
import type { SimulationSettings } from "./observer.ts";
import { Random } from "./random.ts";
import { Simulation } from "./simulation.ts";
import { createBehaviour, createSettings } from "./traffic.ts";

export const HOUR_MS = 3_600_000;
export const WORK = { tasks: 100, handlerMs: 10, slots: 10, partitions: 3 };

/** Collects what `CellMonitor` collects over HTTP, which simulated nodes lack. */
export class WatchedCell {
  readonly cell: Simulation;
  /** As of the last headline. */
  problems: readonly Problem[] = [];
  readonly #rings = new Map<string, SampleRing>();

  constructor(cell: Simulation) {
    this.cell = cell;
  }

  statuses(): NodeStatus[] {
    const statuses: NodeStatus[] = [];
    for (const { process, running } of this.cell.nodes.values())
      if (process.state === "running") process.enter(() => void statuses.push(running!.status()!));
    return statuses;
  }

  /** Lets the time pass, and returns the different headlines. "All well" comes without its numbers. */
  headlines(ms: number): string[] {
    const seen = new Set<string>();
    for (let passedMs = 0; passedMs < ms; passedMs += SAMPLE_MS) {
      this.cell.advance(SAMPLE_MS);
      const histories = this.statuses().map((status) => {
        const ring = this.#rings.getOrInsert(status.core.incarnation, new SampleRing(0));
        const reading = takeReading(status, 0);
        ring.add(reading);
        return { ...ring.since(0, reading), status, holdUps: { own: [], leader: [] } };
      });
      const members = histories.map(({ status }) => ({ nodeId: status.nodeId, url: "", status, error: "" }));
      const facts = { leader: null, members, histories, lost: [], cutOff: "" };
      const { sentence, problems } = buildOverview(facts, { cell: "", nodeId: "a", at: "2026-01-01T00:00:00Z" });
      this.problems = problems;
      seen.add(sentence.replace(/^All well.*/, "All well"));
    }
    return [...seen];
  }

  standstillSeconds(): number {
    const rows = this.statuses().flatMap(topicRows);
    return Math.max(...rows.flatMap(({ name, value }) => (name === "vouch_topic_standstill_seconds" ? value : [])));
  }

  /** Each partition has one key. */
  send(count: number, delayMs?: number): void {
    for (let i = 0; i < count; i++) this.cell.produce(i % 3, `task-${i}`, 1, { key: `key-${i % 3}`, delayMs });
  }
}

/** `plan` changes what each handler does. */
export function watch(
  own: Partial<SimulationSettings>,
  plan: Partial<RunPlan>,
  use: (watched: WatchedCell) => void,
): void {
  const random = new Random(1);
  const defaults = createSettings(WORK);
  const settings = {
    ...defaults,
    timing: { ...defaults.timing, handlerTimeoutMs: HOUR_MS },
    ...own,
  };
  const usual = createBehaviour(WORK, random);
  const behaviour: typeof usual = { ...usual, runPlan: (run) => ({ ...usual.runPlan(run, false), ...plan }) };
  const cell = new Simulation({ random, settings, behaviour, observers: [], withNotes: false });
  cell.within(() => {
    for (const name of cell.names) cell.start(name);
    cell.advance(15_000);
    use(new WatchedCell(cell));
  });
}
