/** Each module gets one task for each fault. This file also runs in the node, where it wraps the module's handler. */
import { appendFileSync } from "node:fs";
import { FailedForGood } from "../../../../src/tasks/errors/outcome-errors.ts";
import type { Task, TaskContext, TaskDefinition } from "../../../../src/definitions.ts";

/**
 * - sent-twice: two records at once.
 * - dead-at-first: it fails before the handler, and an operator reruns it.
 * - bad-gateway: the receiver takes the first request, and answers 502.
 * - killed-before, killed-after: the node is killed just before the handler, or after it has returned.
 * - killed-during: the node is killed when the receiver has taken the first request, and has not answered.
 */
export const FAULTS = [
  "sent-twice",
  "dead-at-first",
  "bad-gateway",
  "killed-before",
  "killed-after",
  "killed-during",
] as const;
export type Fault = (typeof FAULTS)[number];

/** A line of the file `steps`, which tells the test how far a task is, and which id the module has given it. */
export interface Step {
  readonly topic: string;
  readonly id: string;
  readonly fault: Fault;
  readonly hasReturned: boolean;
  /** What the check says after the handler has returned. A node compares the two as well. */
  readonly answer?: unknown;
}

/** Gives the definition a topic of its own and short delays. The faults strike only in the node's first life. */
export function withFaults(definition: TaskDefinition, topic: string): TaskDefinition {
  const copy = {
    ...definition,
    topic,
    effectSettleMs: 0,
    retry: { attempts: 30, delaysMs: [50] },
  };
  if (process.env["LIFE"] !== "first") return copy;
  async function execute(task: Task<unknown>, context: TaskContext): Promise<unknown> {
    const fault = task.header("fault") as Fault | null;
    if (fault === null) return definition.execute(task, context); // a follow-up
    const note = (hasReturned: boolean, answer?: unknown): void =>
      appendFileSync("steps", `${JSON.stringify({ topic, id: task.id, fault, hasReturned, answer } satisfies Step)}\n`);
    note(false);
    if (fault === "dead-at-first") throw new FailedForGood("not today");
    const returned = fault === "killed-before" ? undefined : await definition.execute(task, context);
    note(true, fault === "sent-twice" ? await definition.check?.(task, context) : undefined);
    return fault.startsWith("killed") ? new Promise(() => undefined) : returned;
  }
  return { ...copy, execute } as TaskDefinition;
}
