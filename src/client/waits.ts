/** Waits for tasks to end. All waits of a topic share one series of requests. */
import { setTimeout as sleep } from "node:timers/promises";
import { askedId } from "../inspect/task/asked-id.ts";
import type { TaskResult } from "../inspect/task/task-result.ts";
import { VouchError } from "../support/errors.ts";
import { WakeUp } from "../support/waiting.ts";
import { split } from "../task-log/split.ts";
import type { Nodes } from "./nodes.ts";

/** With these, a request stays below a node's limit of 1 MiB. */
const REQUEST_LIMITS = { countMax: 2_000, bytesMax: 900_000 };
const PAUSE_MIN_MS = 25;
const PAUSE_MAX_MS = 1_000;

interface Wait {
  readonly id: string;
  readonly sinceMs: number;
  readonly end: (how: TaskResult | Error) => void;
}

interface TopicWaits {
  /** The oldest first. */
  readonly waits: Set<Wait>;
  readonly wakeUp: WakeUp;
  /** What went wrong with the last request; "" if nothing did. */
  trouble: string;
}

export class Waits {
  readonly #nodes: Nodes;
  readonly #topics = new Map<string, TopicWaits>();

  constructor(nodes: Nodes) {
    this.#nodes = nodes;
  }

  /** @throws VouchError */
  wait(topic: string, id: string, timeoutMs: number): Promise<TaskResult> {
    const known = this.#topics.get(topic);
    const own = known ?? { waits: new Set(), wakeUp: new WakeUp(), trouble: "no answer yet" };
    if (known === undefined) void this.#poll(topic, own);
    return new Promise((resolve, reject) => {
      const end = (how: TaskResult | Error): void => {
        clearTimeout(timer);
        own.waits.delete(wait);
        if (own.waits.size === 0) own.wakeUp.wake();
        if (how instanceof Error) reject(how);
        else resolve(how);
      };
      const timer = setTimeout(() => {
        const why = own.trouble === "" ? "" : ` (the last request: ${own.trouble})`;
        const message = `no end of the task is known after ${timeoutMs} ms, and it may still run${why}`;
        end(new VouchError("unavailable", message));
      }, timeoutMs);
      const wait = { id: askedId(id), sinceMs: performance.now(), end };
      own.waits.add(wait);
      own.wakeUp.wake();
    });
  }

  close(): void {
    const error = new VouchError("closed", "the client was closed before the task had ended");
    for (const { waits } of this.#topics.values()) for (const { end } of waits) end(error);
    this.#nodes.abort();
  }

  /** Never rejects. */
  async #poll(topic: string, own: TopicWaits): Promise<void> {
    this.#topics.set(topic, own);
    for (await sleep(0); own.waits.size > 0; await sleep(PAUSE_MIN_MS)) {
      const waits = [...own.waits];
      for (const some of split(waits, bytesOf, REQUEST_LIMITS))
        if (own.waits.size > 0) own.trouble = await this.#ask(topic, some);
      await own.wakeUp.wait(Math.min(PAUSE_MAX_MS, (performance.now() - waits.at(-1)!.sinceMs) / 10));
    }
    this.#topics.delete(topic);
  }

  /** Returns what went wrong, or "". */
  async #ask(topic: string, waits: readonly Wait[]): Promise<string> {
    try {
      const found = await this.#nodes.askOnce({
        path: "tasks/results",
        body: { topic, ids: waits.map(({ id }) => id) },
        read: ({ results }) =>
          Array.isArray(results) && results.length === waits.length ? (results as (TaskResult | null)[]) : undefined,
      });
      for (const [index, result] of found.entries()) if (result !== null) waits[index]!.end(result);
      return "";
    } catch (thrown) {
      const { code, message, retriable } = thrown as VouchError;
      if (!retriable) for (const { end } of waits) end(new VouchError(code, message));
      return message;
    }
  }
}

function bytesOf({ id }: Wait): number {
  return Buffer.byteLength(JSON.stringify(id));
}
