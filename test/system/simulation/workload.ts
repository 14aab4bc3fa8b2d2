/**
 * Produces the tasks of a run, and plans what each handler and check does. The random draws depend only on the seed,
 * not on the state of the cell. Faults make handlers and checks worse through the public fields.
 */
import { quarantineMs } from "../../../src/core/protocol/settings.ts";
import type { CallPlan } from "./batches.ts";
import { EqualTasks } from "./coalescing.ts";
import { OUTAGES } from "./outages.ts";
import type { Behaviour, CheckPlan, RunPlan } from "./handlers.ts";
import { KILLER_PAYLOAD } from "./killers.ts";
import { drawLateRun, LATEST_SHARE } from "./late-effects.ts";
import type { Run, SimulationSettings, Trouble } from "./observer.ts";
import { NODE_NAMES } from "./partition-numbers.ts";
import type { Random } from "./random.ts";
import type { RecordExtras, Simulation } from "./simulation.ts";
import type { AppendedRecord } from "./task-log/topic-store.ts";
import { isTroubled as hasTroubledKey, TROUBLED_KEY } from "./troubles.ts";

/** A duplicate repeats one of this many recent task ids. */
const RECENT_IDS = 40;
const BACKLOG_SHARE = 0.8;
const REDRIVES_MAX = 60;
/** No run lasts this long. */
const FAR_MS = 9 * 86_400_000;

export class Workload implements Behaviour {
  /** Set when no more faults come. From then on healthy tasks succeed quickly, and every check answers. */
  calm = false;
  /** These three are above 0 only while a fault lasts: checks fail to answer, handlers are slow, handlers fail. */
  checkTrouble = 0;
  slowness = 0;
  failing = 0;
  /** While the handlers' provider is down, every attempt fails at once. */
  isDown = false;
  readonly #settings: SimulationSettings;
  readonly #records: Random;
  readonly #handlers: Random;
  readonly #checks: Random;
  readonly #errorKinds: Random;
  readonly #redrives: Random;
  readonly #newTopic: Random;
  readonly #delays: Random;
  readonly #cancellable: Random;
  readonly #troubles: Random;
  readonly #snoozes: Random;
  readonly #calls: Random;
  readonly #lateEffects: Random;
  readonly #promotions: Random;
  readonly #equalTasks: EqualTasks;
  readonly #badCallRate: number;
  /** How attempts fail while the provider is down. */
  readonly #downKind: Trouble["kind"];
  readonly #total: number;
  readonly #backlog: number;
  readonly #failureRate: number;
  readonly #hangRate: number;
  readonly #conflictRate: number;
  readonly #gapRate: number;
  readonly #slowRate: number;
  readonly #lostRate: number;
  readonly #redriveRate: number;
  #redrivesLeft: number;
  #otherIds = 0;
  readonly #ids: string[] = [];
  readonly #payloads: number[] = [];

  constructor(random: Random, settings: SimulationSettings) {
    this.#settings = settings;
    this.#records = random.split("records");
    this.#handlers = random.split("handlers");
    this.#checks = random.split("checks");
    this.#errorKinds = random.split("words");
    this.#redrives = random.split("letters");
    this.#newTopic = random.split("new topic");
    this.#delays = random.split("delays");
    this.#cancellable = random.split("cancellable");
    this.#troubles = random.split("troubles");
    this.#snoozes = random.split("snoozes");
    this.#calls = random.split("calls");
    this.#lateEffects = random.split("late effects");
    this.#promotions = random.split("promotions");
    this.#equalTasks = new EqualTasks(random.split("equal tasks"), settings);
    this.#badCallRate = this.#calls.pick([0.03, 0.1, 0.3]);
    this.#downKind = this.#troubles.pick(["error", "refused", "throttled"] as const);
    this.#redrivesLeft = Math.min(REDRIVES_MAX, settings.trouble?.tasks ?? Infinity);
    const shape = random.split("shape");
    const drawn = shape.pick([60, 80, 120, 120, 160, 320]);
    this.#total = settings.tasks || drawn;
    const outages = settings.faults.filter((name) => OUTAGES.has(name)).length;
    this.#backlog = outages === 0 ? 0 : Math.floor((BACKLOG_SHARE * this.#total) / outages);
    this.#failureRate = shape.pick([0, 0.02, 0.1, 0.3]);
    this.#hangRate = shape.pick([0, 0, 0.004, 0.02]);
    this.#conflictRate = shape.pick([0, 0, 0.1]);
    this.#gapRate = shape.pick([0, 0, 0.1]);
    this.#slowRate = shape.pick([0.02, 0.1, 0.3]);
    this.#lostRate = this.#errorKinds.pick([0, 0, 0.02, 0.1]);
    this.#redriveRate = this.#redrives.pick([0, 0.5, 1]);
  }

  schedule(simulation: Simulation): void {
    simulation.onDeadLetter = (partition, deadLetter) => this.#redrive(simulation, partition, deadLetter);
    const random = this.#records;
    let left = this.#backlog === 0 ? this.#total : Math.ceil((1 - BACKLOG_SHARE) * this.#total);
    const burst = (at: number, count: number): void => {
      left -= count;
      for (let i = 0; i < count; i++) simulation.time.after(at + random.below(20), () => this.#produce(simulation));
    };
    const { newPartitions, trouble } = this.#settings;
    this.#scheduleKillers(simulation);
    if (newPartitions > 0) this.#scheduleNew(simulation);
    if (trouble !== null && trouble.scope !== "node") this.#scheduleTroubled(simulation, trouble);
    if (trouble?.scope === "topic") return;
    burst(0, Math.min(left, random.between(1, 40)));
    while (left > 0) burst(random.below(this.#settings.faultMs * 0.97), Math.min(left, random.pick([1, 1, 3, 10, 40])));
  }

  /** The new topic has records before any node has a handler for it. */
  #scheduleNew(simulation: Simulation): void {
    const { faultMs, headerIds, newPartitions, partitions } = this.#settings;
    const random = this.#newTopic;
    for (let number = random.between(20, 80); number > 0; number--) {
      const id = random.chance(headerIds) ? `new${random.below(40)}` : null;
      const at = random.chance(0.2) ? 0 : random.below(faultMs * 0.97);
      const partition = partitions + random.below(newPartitions);
      simulation.time.after(at, () => simulation.produce(partition, id, 1));
    }
  }

  /** The killers come at the same time and to different partitions, so that they can take all nodes down at once. */
  #scheduleKillers(simulation: Simulation): void {
    const { killers, faultMs, headerIds, partitions, isOrdered } = this.#settings;
    const random = simulation.random.split("killers");
    const duplicates = simulation.random.split("duplicates of killers");
    const at = random.pick([0, random.below(faultMs / 2)]);
    const extras = !isOrdered && random.chance(0.25) ? { delayMs: 3_000 } : {};
    for (let number = 0; number < (killers?.tasks ?? 0); number++) {
      const id = random.chance(headerIds) ? `killer${number}` : null;
      simulation.time.after(at, () => simulation.produce(number % partitions, id, KILLER_PAYLOAD, extras));
      // A killer gets duplicates only with a large dedup window. A small one may forget the original record.
      if (id === null || this.#settings.remember < 40_000) continue;
      for (let left = duplicates.pick([0, 1, 2]); left > 0; left--) {
        const partition = duplicates.below(partitions);
        const afterMs = "delayMs" in extras ? 0 : duplicates.pick([0, duplicates.below(faultMs / 2)]);
        simulation.time.after(at + afterMs, () => simulation.produce(partition, id, KILLER_PAYLOAD, extras));
      }
    }
  }

  /** The troubled tasks come early, so that healthy ones follow them. */
  #scheduleTroubled(simulation: Simulation, { scope, tasks, hasOneKey }: Trouble): void {
    const { faultMs, headerIds, partitions } = this.#settings;
    const random = this.#troubles;
    const bursts = Array.from({ length: scope === "tasks" ? tasks : random.pick([1, 1, 2]) }, () =>
      random.below(faultMs * 0.6),
    );
    const ofKey = random.below(partitions);
    for (let number = 0; number < tasks; number++) {
      const id = random.chance(headerIds) ? `troubled${number}` : null;
      const partition = scope === "key" ? ofKey : random.below(partitions);
      // The tasks of such a key wait for each other, and more than two of them would outlast the run.
      const key =
        this.#settings.isOrdered || this.#settings.perKey !== null
          ? TROUBLED_KEY + (number >> 1)
          : TROUBLED_KEY + (hasOneKey ? "" : number);
      simulation.time.after(random.pick(bursts), () => simulation.produce(partition, id, 1, { key }));
    }
  }

  backlog(simulation: Simulation): void {
    for (let i = 0; i < this.#backlog; i++) this.#produce(simulation);
  }

  /** An operator redrives a dead letter to its topic, sometimes twice. */
  #redrive(simulation: Simulation, partition: number, { key = null, value, headers = {} }: AppendedRecord): void {
    const random = this.#redrives;
    if (!random.chance(this.#redriveRate)) return;
    for (let left = random.pick([1, 1, 2]); left > 0 && this.#redrivesLeft > 0; left--) {
      this.#redrivesLeft--;
      simulation.time.after(random.below(random.pick([100, 10_000])), () => {
        if (!this.calm) simulation.append(partition, { key, value, headers });
      });
    }
  }

  #produce(simulation: Simulation): void {
    if (this.#equalTasks.produce(simulation, () => this.#delay(simulation))) return;
    const random = this.#records;
    const partition = random.below(this.#settings.partitions);
    if (random.chance(this.#gapRate)) simulation.kafka.gap(partition, random.between(1, this.#settings.gapMax));
    if (this.#delays.chance(this.#settings.delayed)) {
      const id = this.#delays.chance(this.#settings.headerIds) ? `delayed${this.#otherIds++}` : null;
      simulation.produce(partition, id, 1, this.#delay(simulation));
      return;
    }
    if (!random.chance(this.#settings.headerIds)) {
      simulation.produce(partition, null, 1);
      return;
    }
    const known = this.#ids.length;
    if (known > 0 && random.chance(this.#settings.duplicateIds)) {
      const index = Math.max(0, known - 1 - random.below(RECENT_IDS));
      const payload = random.chance(this.#conflictRate) ? this.#payloads[index]! + 1 : this.#payloads[index]!;
      simulation.produce(partition, this.#ids[index]!, payload);
      return;
    }
    const id = `id${known}`;
    this.#ids.push(id);
    this.#payloads.push(1);
    this.#promote(simulation, id, partition, simulation.produce(partition, id, 1));
    if (random.chance(this.#settings.duplicateIds / 2))
      simulation.time.after(random.below(100), () =>
        simulation.produce(random.below(this.#settings.partitions), id, 1),
      );
  }

  /** Sends some tasks again as urgent (R32). A record with a key goes to that key's partition, and any other anywhere. */
  #promote(simulation: Simulation, id: string, partition: number, offset: number): void {
    const random = this.#promotions;
    if (!random.chance(this.#settings.urgent ?? 0)) return;
    const { key = null } = simulation.log[partition]![offset]!;
    const to = key === null ? random.below(this.#settings.partitions) : partition;
    const extras = { isUrgent: true, ...(key !== null && { key: Buffer.from(key).toString() }) };
    simulation.time.after(random.below(random.pick([100, 1_500])), () => simulation.produce(to, id, 1, extras));
  }

  /** The delay is short, or a little too long to wait in place, or far beyond the end of the run. */
  #delay({ now }: Simulation): RecordExtras {
    const { faultMs, retryInPlaceMs } = this.#settings;
    const random = this.#delays;
    const longMs = retryInPlaceMs + 1 + random.below(5_000);
    const delayMs = random.pick([random.below(random.pick([2_000, 10_000])), longMs, FAR_MS]);
    return {
      delayMs: delayMs === longMs && now + longMs > faultMs + 10_000 ? FAR_MS : delayMs,
      isCancellable: this.#cancellable.chance(this.#settings.cancellable),
    };
  }

  #troubleOf({ node }: Run, isTroubled: boolean): Trouble | null {
    const { nodes, trouble } = this.#settings;
    const isHit = trouble?.scope === "node" ? node === NODE_NAMES[nodes - 1] : isTroubled;
    return isHit ? trouble : null;
  }

  runPlan(run: Run, isTroubled: boolean): RunPlan {
    const random = this.#handlers;
    const { effectSettleMs, timing } = this.#settings;
    const plan: RunPlan = {
      beforeMs: random.below(20),
      afterMs: random.below(5),
      landMs: random.chance(0.1) ? random.next() * (Math.min(effectSettleMs, timing.leaseMs) - 2) : 0,
      outcome: "success",
      throwsExplicitError: false,
      stoppedMs: 0,
      blockMs: 0,
    };
    const trouble = this.#troubleOf(run, isTroubled);
    if (trouble !== null) {
      const { kind, ms } = trouble;
      return { ...plan, beforeMs: ms, trouble: kind, outcome: kind === "slow" ? "success" : "failure" };
    }
    if (this.calm) return plan;
    const late = drawLateRun(this.#lateEffects, this.#settings);
    if (late !== null) return { ...plan, ...late };
    if (this.#settings.faults.length === 0) return plan;
    if (this.isDown) return { ...plan, outcome: "failure", trouble: this.#downKind };
    const slow = this.slowness > 0 ? 0.5 : this.#slowRate;
    const beforeMs = random.chance(slow)
      ? random.below(random.chance(0.8) ? timing.leaseMs : timing.handlerTimeoutMs * 0.9)
      : plan.beforeMs;
    if (this.#snoozes.chance(this.#settings.snoozes ?? 0))
      return { ...plan, beforeMs, snoozeMs: this.#snoozes.pick([0, 300, 2_000, 6_000]) };
    if (random.chance(this.#hangRate)) return { ...plan, beforeMs, outcome: random.chance(0.7) ? "hang" : "deaf" };
    if (random.chance(Math.max(this.#failureRate, this.failing))) {
      const throwsExplicitError = this.#errorKinds.chance(0.3);
      return {
        ...plan,
        beforeMs,
        throwsExplicitError,
        outcome: this.#errorKinds.chance(0.1) ? "failed-for-good" : "failure",
      };
    }
    if (this.#errorKinds.chance(this.#lostRate)) {
      const landMs = this.#errorKinds.chance(0.5)
        ? this.#errorKinds.next() * LATEST_SHARE * effectSettleMs
        : plan.landMs;
      return { ...plan, beforeMs, landMs, throwsExplicitError: this.#errorKinds.chance(0.3), outcome: "lost" };
    }
    const afterMs = random.chance(slow / 3) ? random.below(timing.leaseMs) : plan.afterMs;
    return { ...plan, beforeMs, afterMs, ...this.#surprise() };
  }

  #surprise(): Pick<RunPlan, "stoppedMs" | "blockMs"> {
    const random = this.#handlers;
    const { faults, timing } = this.#settings;
    const takeover = quarantineMs(timing) + timing.kafkaSessionMs;
    const stops = faults.includes("stop-before-handler") && random.chance(0.005);
    const blocks = faults.includes("block") && random.chance(0.003);
    return {
      stoppedMs: stops ? random.below(random.chance(0.5) ? timing.leaseMs : 2 * takeover) + 1 : 0,
      blockMs: blocks ? random.below(random.chance(0.6) ? timing.leaseMs : timing.sessionMs * 1.5) + 1 : 0,
    };
  }

  /** Troubled tasks keep their own outcomes, so that V8 knows how they must end. */
  callPlan(runs: readonly Run[]): CallPlan {
    const random = this.#calls;
    const { leaseMs, handlerTimeoutMs } = this.#settings.timing;
    if (this.calm || runs.some((run) => this.#troubleOf(run, hasTroubledKey(run.key)) !== null))
      return { end: "outcomes" };
    if (!random.chance(this.#badCallRate)) return { end: random.pick(["outcomes", "first-error"]) };
    return random.pick<CallPlan>([
      { end: "refused", retryAfterMs: random.pick([0, 1_000, 8_000, 30_000]) },
      { end: "rolled-back" },
      { end: "outcomes", extraMs: random.below(random.chance(0.8) ? leaseMs : 1.3 * handlerTimeoutMs) },
    ]);
  }

  checkPlan(_taskId: string): CheckPlan {
    const random = this.#checks;
    const ms = random.below(20);
    if (this.calm || !random.chance(this.checkTrouble))
      return { ms, answer: this.#settings.checkIsTruthful || random.chance(0.8) ? "truth" : "lie" };
    return { ms, answer: random.pick(["unknown", "throw", "hang"] as const) };
  }

  samplePlan(taskId: string): CheckPlan {
    return this.checkPlan(taskId);
  }
}
