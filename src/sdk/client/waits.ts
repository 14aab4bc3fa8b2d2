/**
 * The client's `wait`: polls a node until tasks have ended. Most tasks end soon, so a wait is polled less often as it
 * gets older. The waits of a topic that have about the same age form a group, and share one series of requests. Each
 * group has its own interval. So a new wait does not cause more requests for the old ones, and is not delayed by them.
 */
import { setTimeout as sleep } from "node:timers/promises";
import { idForUrl } from "../../admin/requests/id-for-url.ts";
import type { TaskResult } from "../../admin/api/task-answer.ts";
import { VouchError } from "../../util/errors.ts";
import { shown } from "../../util/values.ts";
import { WakeUp } from "../../util/waiting.ts";
import { split } from "../../backends/task-log/split.ts";
import type { Nodes } from "./nodes.ts";
import { TIMEOUT } from "./options.ts";
import { badInput } from "../../tasks/sending/send-error.ts";
import { asAsked, errorRequest } from "./with-error.ts";

/** With these, a request stays below a node's limit of 1 MiB. */
export const REQUEST_LIMITS: { readonly countMax: number; readonly bytesMax: number } = {
  countMax: 2_000,
  bytesMax: 900_000,
};
/** A wait begins in the first group, and moves to the next when it is older than `ageMaxMs`. */
const PACES = [
  { pauseMs: 25, ageMaxMs: 300 },
  { pauseMs: 75, ageMaxMs: 1_500 },
  { pauseMs: 300, ageMaxMs: 7_500 },
  { pauseMs: 1_000, ageMaxMs: Infinity },
] as const;

interface Wait {
  readonly id: string;
  readonly withError: boolean;
  readonly sinceMs: number;
  readonly untilMs: number;
  readonly end: (how: TaskResult | Error) => void;
  group: Group;
  /** What went wrong with its last request; "" if nothing did. */
  lastError: string;
  /** The answer at the timeout, if the id's last try has ended and another of its records is delayed. */
  knownEnd?: TaskResult | null | undefined;
}

interface ResultsAnswer {
  readonly results: readonly (TaskResult | null)[];
  readonly knownEnds?: readonly (TaskResult | null)[];
  /** For how long each known end will stand, unless someone acts. */
  readonly dueInMs?: readonly number[];
}

interface Group {
  readonly topic: string;
  /** An index of `PACES`. */
  readonly pace: number;
  readonly waits: Set<Wait>;
  /** Ends the pause of a group that has become empty, whose timer would keep the process alive. */
  readonly wakeUp: WakeUp;
}

export class Waits {
  readonly #nodes: Nodes;
  /** The groups that poll, by pace and topic. */
  readonly #groups = new Map<string, Group>();

  constructor(nodes: Nodes) {
    this.#nodes = nodes;
  }

  /** @throws VouchError */
  wait(topic: string, id: string, timeoutMs: number, withError: boolean): Promise<TaskResult> {
    return new Promise((resolve, reject) => {
      const end = (how: TaskResult | Error): void => {
        clearTimeout(timer);
        const { waits, wakeUp } = wait.group;
        if (waits.delete(wait) && waits.size === 0) wakeUp.wake();
        if (how instanceof Error) reject(how);
        else resolve(asAsked(how, withError));
      };
      const timer = setTimeout(() => end(wait.knownEnd ?? timeoutError(timeoutMs, wait.lastError)), timeoutMs);
      const group = this.#groupFor(topic, 0);
      const sinceMs = performance.now();
      const untilMs = sinceMs + timeoutMs;
      const wait: Wait = { id: idForUrl(id), withError, sinceMs, untilMs, end, group, lastError: "no answer yet" };
      group.waits.add(wait);
    });
  }

  close(): void {
    const error = new VouchError("closed", "the client was closed before the task had ended");
    for (const { waits } of this.#groups.values()) for (const { end } of waits) end(error);
    this.#nodes.abort();
  }

  /** The caller must add a wait synchronously. A new group that is still empty at its first poll is deleted. */
  #groupFor(topic: string, pace: number): Group {
    const key = `${pace} ${topic}`;
    const known = this.#groups.get(key);
    if (known !== undefined) return known;
    const group: Group = { topic, pace, waits: new Set(), wakeUp: new WakeUp() };
    this.#groups.set(key, group);
    void this.#poll(key, group);
    return group;
  }

  /** Never rejects. */
  async #poll(key: string, group: Group): Promise<void> {
    const { topic, pace, waits, wakeUp } = group;
    const { pauseMs } = PACES[pace]!;
    // A wait that comes from a faster group has just been asked about.
    await (pace === 0 ? sleep(0) : wakeUp.wait(pauseMs));
    while (waits.size > 0) {
      for (const some of split([...waits], bytesOf, REQUEST_LIMITS)) {
        if (waits.size === 0) break;
        const lastError = await this.#fetchResults(topic, some);
        for (const wait of some) wait.lastError = lastError;
        this.#moveToSlowerGroup(group, some);
      }
      if (waits.size > 0) await wakeUp.wait(pauseMs);
    }
    this.#groups.delete(key);
  }

  #moveToSlowerGroup({ topic, pace, waits }: Group, asked: readonly Wait[]): void {
    const oldBeforeMs = performance.now() - PACES[pace]!.ageMaxMs;
    for (const wait of asked) {
      // A wait that has ended is no longer in its group.
      if (wait.sinceMs >= oldBeforeMs || !waits.delete(wait)) continue;
      wait.group = this.#groupFor(topic, pace + 1);
      wait.group.waits.add(wait);
    }
  }

  /** Returns what went wrong, or "". */
  async #fetchResults(topic: string, waits: readonly Wait[]): Promise<string> {
    try {
      const found = await fetchResults(this.#nodes, topic, waits);
      for (const [index, result] of found.results.entries()) {
        const wait = waits[index]!;
        wait.knownEnd = found.knownEnds?.[index];
        const isDueTooLate = performance.now() + (found.dueInMs?.[index] ?? 0) > wait.untilMs;
        if (result !== null) wait.end(result);
        else if (wait.knownEnd && isDueTooLate) wait.end(wait.knownEnd);
      }
      return "";
    } catch (thrown) {
      const { code, message, retriable } = thrown as VouchError;
      if (!retriable) for (const { end } of waits) end(new VouchError(code, message));
      return message;
    }
  }
}

/** One request. The ids are those of `idForUrl`, and within `REQUEST_LIMITS`. @throws VouchError */
export function fetchResults(
  nodes: Nodes,
  topic: string,
  tasks: readonly Pick<Wait, "id" | "withError">[],
): Promise<ResultsAnswer> {
  return nodes.requestOnce({
    path: "tasks/results?knownEnds",
    body: { topic, ids: tasks.map(({ id }) => id), ...errorRequest(tasks) },
    read: ({ results, knownEnds, dueInMs }) =>
      Array.isArray(results) && results.length === tasks.length
        ? ({ results, knownEnds, dueInMs } as ResultsAnswer)
        : undefined,
  });
}

export function checkedWaitTimeout(given: unknown): number {
  const timeout = TIMEOUT.type.parse(given);
  if (!timeout.ok) throw badInput("timeoutMs", timeout.expected, shown(given));
  return timeout.value;
}

export function timeoutError(timeoutMs: number, lastError: string = ""): VouchError {
  const why = lastError === "" ? "" : ` (the last request: ${lastError})`;
  return new VouchError("unavailable", `no end of the task is known after ${timeoutMs} ms, and it may still run${why}`);
}

export function bytesOf({ id }: Pick<Wait, "id">): number {
  return Buffer.byteLength(JSON.stringify(id));
}
