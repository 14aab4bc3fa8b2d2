/** R28: the limits per key. `BusyKeys` also lets V6 allow for the waits that these limits cause. */
import type { FaultKind, HistoryEventOf } from "../history.ts";
import type { Observer, Run, World } from "../observer.ts";
import { describeRun, LOSING_COMMITS, recordKeyOf, shared, startEventOf, Tracker, violated } from "./checker.ts";
import { zombiesOf } from "./zombies.ts";

/** After these faults two nodes can own a partition, or its new owner cannot know what the former one runs. */
const CONFUSING: readonly FaultKind[] = [...LOSING_COMMITS, "coordinator-wipe"];
const FREEZING: readonly string[] = ["stop", "stop-before-handler", "block"];
const DRIFT = 1.02;
/** The interval at which V6 checks. */
const POLL_MS = 500;

/**
 * R28: judged by the real runs, no key has more runs at once than its limit, and no more starts than its rate. A check
 * and the handler after it are one start.
 */
export function keysKeepTheirLimits(world: World): Observer {
  /** By key, and by process and key: when the rate will have caught up with the starts so far. */
  const paidAt = new Map<string, number>();
  const frozen = new Set<string>();
  const checked = new Set<string>();
  const zombies = zombiesOf(world);
  const isConfused = (): boolean => world.past.hadFault(...CONFUSING);

  const pay = (name: string, perSecond: number, most: number): void => {
    const at = Math.max(paidAt.get(name) ?? 0, world.now) + 1_000 / (DRIFT * perSecond);
    paidAt.set(name, at);
    const ahead = ((at - world.now) * perSecond) / 1_000;
    if (ahead > most)
      violated("R28", `key ${name} is ${ahead.toFixed(1)} starts ahead of ${perSecond} per second at ${world.now}`);
  };

  const judgeRate = (
    event: HistoryEventOf<"handler-start" | "batch-join" | "check-start" | "sample-start">,
    name: string,
  ): void => {
    const perSecond = world.settings.perKey!.perSecond;
    if (perSecond === undefined) return;
    const burst = (world.settings.perKey!.burst ?? 1) + perSecond / 10;
    // A process that was frozen makes the starts that it had decided before together with new ones, so it may have two
    // bursts.
    pay(`${name} in process ${event.pid}`, perSecond, (frozen.has(event.node) ? 2 : 1) * burst + 0.1);
    // A former owner that is cut off can still start what it has reserved.
    if (!isConfused()) pay(name, perSecond, 4 * burst);
  };

  /**
   * Whether `other` counts towards the limit for `run`. The task of a handler that hangs has left its partition, so
   * only its own node counts it.
   */
  const countsFor = (other: Run, run: Run): boolean => {
    if (other.pid === run.pid) return true;
    const { process } = world.nodes.get(other.node)!;
    const isFrozen = process.pid !== other.pid || process.state === "stopped" || zombies.has(other.number);
    return (
      !isConfused() &&
      !isFrozen &&
      !zombies.has(run.number) &&
      world.now < other.startedAt + world.settings.timing.handlerTimeoutMs
    );
  };

  const judgeConcurrency = (run: Run, name: string): void => {
    const { concurrency = Infinity } = world.settings.perKey!;
    const running = world.runs.filter(
      (other) =>
        other.endedAt === Infinity &&
        other.startedAt < Infinity &&
        countedAs(world, other) === name &&
        countsFor(other, run),
    );
    if (running.length > concurrency)
      violated("R28", `key ${name} may run ${concurrency} at once, and runs: ${running.map(describeRun).join("; ")}`);
  };

  return {
    onHistory(event) {
      if (world.settings.perKey === null) return;
      if (event.type === "fault" && FREEZING.includes(event.kind)) frozen.add(event.node);
      else if (event.type === "process" && event.what === "stopped") frozen.add(event.node);
      const isSample = event.type === "sample-start";
      if (event.type !== "handler-start" && event.type !== "batch-join" && event.type !== "check-start" && !isSample)
        return;
      const name = countedAs(world, event);
      if (name === null || (event.type === "check-start" && event.isForCancel)) return;
      const task = `${event.pid} ${event.partition}:${event.offset}`;
      if (event.type === "check-start") checked.add(task);
      if ("check" in event || (event.type === startEventOf(world) && !checked.delete(task))) judgeRate(event, name);
      if (event.type === "handler-start") judgeConcurrency(world.runs[event.run - 1]!, name);
    },
  };
}

/** A key that lies in several partitions has its limits in each. */
function countedAs(world: World, place: { partition: number; offset: number }): string | null {
  const name = recordKeyOf(world, place);
  return name === null ? null : `${name} of partition ${place.partition}`;
}

class BusyKeys extends Tracker implements Observer {
  /** By key: until when its rate, a check or a move explains a wait. */
  readonly #until = new Map<string | null, number>();

  onHistory: NonNullable<Observer["onHistory"]> = (event) => {
    const { perKey, timing } = this.world.settings;
    if (perKey === null) return;
    const isCheck = event.type === "check-start" || event.type === "sample-start";
    if (event.type !== "set-aside" && event.type !== "handler-start" && !isCheck) return;
    const until = event.at + (isCheck ? timing.checkTimeoutMs : 0);
    const name = recordKeyOf(this.world, event);
    this.#until.set(name, Math.max(this.#until.get(name) ?? 0, until + 1_000 / (perKey.perSecond ?? Infinity)));
  };

  /** Whether the other tasks of its key explain why this record has not started. */
  isLimited(partition: number, offset: number): boolean {
    const { settings, runs, now } = this.world;
    const name = recordKeyOf(this.world, { partition, offset });
    if (settings.perKey === null || name === null) return false;
    // docs/tasks/retries.md: with limits per key and no order, all tasks of the key wait for a Retry-After.
    const pauseMs = (run: Run): number => (settings.isOrdered ? 0 : DRIFT * (run.retryAfterMs ?? 0));
    return (
      now <= (this.#until.get(name) ?? 0) + POLL_MS ||
      runs.some((run) => run.key === name && run.endedAt + pauseMs(run) + POLL_MS > now)
    );
  }
}

export const busyKeysOf = shared((world) => new BusyKeys(world));
