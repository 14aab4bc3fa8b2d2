/** R29: each tick runs once and not early, and a schedule that has begun goes on to its last tick. */
import { Cron } from "../../../../src/tasks/definition/schedules/cron.ts";
import { tickId } from "../../../../src/tasks/records/tick.ts";
import type { HistoryEvent } from "../history.ts";
import type { Observer, Run, World } from "../observer.ts";
import { BEGINS_AT_MS, LASTING, SKIPPING, tickIn } from "../schedules.ts";
import { describeRun, shared, Tracker, violated } from "./checker.ts";
import { doublesOf } from "./doubles.ts";
import { zombiesOf } from "./zombies.ts";

/** After the last fault, a run waits this long for a tick. */
const AWAITED_MS = 120_000;
const CRONS = Object.entries(LASTING).map(([name, text]) => [name, new Cron(text, "UTC")] as const);

class Ticks extends Tracker implements Observer {
  readonly #doubles = doublesOf(this.world);
  readonly #zombies = zombiesOf(this.world);
  /** By schedule: the times of the ticks that Kafka has. */
  readonly #sent = new Map<string, Set<number>>();
  #skipping: Run | null = null;
  #mayMiss = false;
  #quietAt = Infinity;

  onHistory(event: HistoryEvent): void {
    if (event.type === "quiet") this.#quietAt = event.at;
    else if (event.type === "pause" || event.type === "fault" || (event.type === "process" && event.at > 0))
      this.#mayMiss = true;
    else if (event.type === "produced") {
      const tick = tickIn(event.taskId);
      if (tick !== null) this.#sent.getOrInsert(tick.name, new Set()).add(tick.at);
    } else if (event.type === "handler-start") this.#started(this.world.runs[event.run - 1]!);
  }

  /** A clock has jumped, or the coordinator has lost its records. Then a schedule need not reach its last tick. */
  get #mayEndEarly(): boolean {
    return this.world.past.hadFault("clock-jump", "coordinator-wipe");
  }

  #started(run: Run): void {
    const tick = tickIn(run.taskId);
    if (tick === null) return;
    if (tick.at % 1_000 === 0 && run.startedAt + this.world.past.setForwardMs < tick.at)
      violated("R29", `${run.taskId} starts early: ${describeRun(run)}`);
    if (tick.name === SKIPPING && !this.#mayEndEarly) this.#startsAlone(run);
    const mayForget = this.world.past.recordsOf(run.taskId).length > 1;
    const done = this.world.runsByTask.get(run.taskId)!.findLast(({ outcome }) => outcome === "success");
    if (
      done !== undefined &&
      !this.#zombies.has(run.number) && // I2 judges its effect
      this.#doubles.reasonForSecondRun(done, run, mayForget) === null &&
      !this.world.settings.sinkChecksTokens
    )
      violated("R29", `${run.taskId} starts again: ${describeRun(done)}; ${describeRun(run)}`);
  }

  /** A second record of a tick, or a rerun, can come at any time. */
  #startsAlone(run: Run): void {
    const before = this.#skipping;
    this.#skipping = run;
    if (
      before === null ||
      before.taskId === run.taskId ||
      this.#mayMiss ||
      this.world.settings.operator.includes("rerun")
    )
      return;
    if ([before, run].some(({ taskId }) => this.world.past.recordsOf(taskId).length > 1)) return;
    const hangs = run.startedAt > before.startedAt + this.world.settings.timing.handlerTimeoutMs;
    if (before.taskId > run.taskId || (before.endedAt > run.startedAt && !hangs))
      violated("R29", `ticks overlap: ${describeRun(before)}; ${describeRun(run)}`);
  }

  /**
   * The ticks that should have been sent and were not. After any fault only the last tick is owed. Each tick that was
   * sent must end, like every task (I5).
   */
  #owed(): string[] {
    if (this.#mayEndEarly) return [];
    return CRONS.flatMap(([name, cron]) => {
      const sent = this.#sent.get(name);
      if (sent === undefined) return [];
      const owed: number[] = [];
      for (let ms = BEGINS_AT_MS + Math.min(...sent); ms <= BEGINS_AT_MS + this.world.now; ms = cron.after(ms))
        owed.push(ms);
      const missing = owed.slice(this.#mayMiss ? -1 : 0).filter((ms) => !sent.has(ms - BEGINS_AT_MS));
      return missing.map((ms) => tickId(name, ms));
    });
  }

  get areAwaited(): boolean {
    return this.world.now < this.#quietAt + AWAITED_MS && this.#owed().length > 0;
  }

  atRest(): void {
    const owed = this.#owed();
    if (owed.length > 0) violated("R29", `at rest, and these ticks were never sent: ${owed.join(", ")}`);
  }
}

export const ticksOf = shared((world) => new Ticks(world));

export function ticksRunOnce(world: World): Observer {
  ticksOf(world);
  return {};
}
