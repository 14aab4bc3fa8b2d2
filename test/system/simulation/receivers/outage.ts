/**
 * Plays one outage of receivers, and counts what it costs. Each key is a receiver. 200 tasks come at once for the
 * broken ones, which recover after 40 s. Healthy receivers get 20 tasks a second, from 2 s before the outage until 5 s
 * after it. If all are broken, those tasks come only before and after it.
 */
import { batched } from "../../../../src/tasks/batches/batched.ts";
import type { Task } from "../../../../src/tasks/definition/define.ts";
import { NothingHappened } from "../../../../src/tasks/errors/outcome-errors.ts";
import { FIRST_TOPIC } from "../partition-numbers.ts";
import { DEFAULT_RETRY, inDefaultCell, PARTITIONS } from "./default-cell.ts";
import { type Cost, Tally } from "./tally.ts";

const RECEIVERS = 1_000;
const BROKEN_RECEIVERS = { "one key": 1, "three keys": 3, "all keys": RECEIVERS } as const;
const TASKS = 200;
const OUTAGE_MS = 40_000;
const REQUEST_MS = 20;
const CLIENT_TIMEOUT_MS = 10_000;
const HEALTHY_EVERY_MS = 50;
/** What has not ended this long after the last task was sent counts as waiting. */
const RECOVERY_MS = 60_000;

export const ERRORS = {
  refused: (): Error => Object.assign(new Error("connect ECONNREFUSED"), { code: "ECONNREFUSED" }),
  "429": (): Error =>
    new Error("busy", { cause: new Response(null, { status: 429, headers: { "retry-after": "3600" } }) }),
  timeout: (): Error => new DOMException("The operation timed out.", "TimeoutError"),
  bug: (): Error => new TypeError("undefined is not an object"),
} as const;

export interface Outage {
  /** "batched" returns an outcome for each task. "bulk" is batched too, but one broken receiver fails its whole call. */
  readonly topic: "plain" | "ordered" | "batched" | "bulk";
  readonly broken: keyof typeof BROKEN_RECEIVERS;
  readonly failure: keyof typeof ERRORS;
  readonly hasCheck: boolean;
  /** The handler has its effect, such as a charge, before the request that fails. */
  readonly actsFirst?: boolean;
  /** Further keys of the task definition. */
  readonly options?: object;
}

/** The other side of the handlers. A task's payload is the number of its receiver. */
class Receivers {
  isDown = false;
  readonly tally = new Tally();
  onRequest: (id: string) => void = () => {};
  readonly #outage: Outage;

  constructor(outage: Outage) {
    this.#outage = outage;
  }

  async request(tasks: readonly Task<number>[]): Promise<void> {
    const { broken, failure, topic, actsFirst = false } = this.#outage;
    for (const { id } of tasks) this.onRequest(id);
    const isTroubled = tasks.some(({ id }) => id.startsWith("broken"));
    if (isTroubled) this.tally.requests++;
    const fails = this.isDown && tasks.some(({ payload }) => payload < BROKEN_RECEIVERS[broken]);
    await Bun.sleep(fails && failure === "timeout" ? CLIENT_TIMEOUT_MS : REQUEST_MS);
    if (!fails || actsFirst) this.tally.addEffects(tasks, { isConfirmed: !fails });
    if (!fails) return;
    const cause = ERRORS[failure]();
    // The manual asks a batched function to say so when it knows that the call had no effect.
    const isRefusedCall = topic === "bulk" && (failure === "refused" || failure === "429");
    throw isRefusedCall ? new NothingHappened("the call was refused", { cause }) : cause;
  }
}

function define({ topic, hasCheck, options }: Outage, receivers: Receivers): object {
  const execute = (task: Task<number>): Promise<void> => receivers.request([task]);
  const { check } = receivers.tally;
  // Without a check, the manual asks a function to return the refusal of a whole call once for each task.
  const executeAll = (tasks: readonly Task<number>[]): Promise<void | Error[]> =>
    receivers.request(tasks).catch((error: unknown) => {
      if (hasCheck || !(error instanceof NothingHappened)) throw error;
      return tasks.map(() => error);
    });
  const handlers = {
    plain: { execute },
    ordered: { execute, order: "key", retry: DEFAULT_RETRY },
    batched: { execute: batched<number>((tasks) => Promise.allSettled(tasks.map(execute))) },
    bulk: { execute: batched<number>(executeAll) },
  };
  return {
    topic: FIRST_TOPIC,
    onUnknown: "park",
    onError: "retry",
    ...handlers[topic],
    ...(hasCheck && { check }),
    ...options,
  };
}

export function playOutage(outage: Outage): Cost {
  const brokenCount = BROKEN_RECEIVERS[outage.broken];
  const receivers = new Receivers(outage);
  return inDefaultCell({ definitions: [define(outage, receivers)] }, (cell) => {
    const healthySentAt = new Map<string, number>();
    const requestedAt = new Map<string, number>();
    receivers.onRequest = (id) => void requestedAt.getOrInsert(id, cell.now);
    const send = (id: string, receiver: number): number =>
      cell.produce(receiver % PARTITIONS, id, receiver, { key: `receiver-${receiver}` });
    const sendHealthy = (ms: number): void => {
      for (let passed = 0; passed < ms; passed += HEALTHY_EVERY_MS) {
        const { size } = healthySentAt;
        send(`healthy-${size}`, RECEIVERS - 1 - (size % (RECEIVERS - BROKEN_RECEIVERS["three keys"])));
        healthySentAt.set(`healthy-${size}`, cell.now);
        cell.advance(HEALTHY_EVERY_MS);
      }
    };

    sendHealthy(2_000);
    cell.until(() => receivers.tally.confirmed.size === healthySentAt.size, RECOVERY_MS);
    receivers.isDown = true;
    for (let i = 0; i < TASKS; i++) send(`broken-${i}`, i % brokenCount);
    if (brokenCount === RECEIVERS) cell.advance(OUTAGE_MS);
    else sendHealthy(OUTAGE_MS);
    receivers.isDown = false;
    const recoveredAt = cell.now;
    sendHealthy(5_000);

    const cost = receivers.tally.finish(cell, TASKS + healthySentAt.size, recoveredAt, RECOVERY_MS);
    if (cost.effects > 1 && outage.actsFirst !== true) throw new Error("a task has had two effects");
    const waits = [...healthySentAt].map(([id, at]) => (requestedAt.get(id) ?? Infinity) - at);
    const healthyWait = Math.round(Math.max(...waits) / 100) / 10;
    return { ...cost, healthyWait };
  });
}
