/** The calls that a row may make of a contestant. A row names the peers that have what it needs. */
import type { ClientBase } from "pg";
import type { Crew } from "../harness/crew.ts";
import type { CoordinatorKind } from "../harness/options.ts";
import type { Stage } from "../harness/stage.ts";
import type { Feature, FeatureJob, Payload } from "./work.ts";

export type Kind = "vouch" | "bullmq" | "graphile" | "kafkajs";

export interface NewTask {
  readonly id: string;
  readonly payload: Payload;
  readonly key?: string;
  readonly runAt?: number;
  /** Only Vouch's driver takes it. */
  readonly urgent?: boolean;
}

export type Action = "rerun" | "replay" | "close";
export type View = "overview" | "finished" | "delayed" | "failed" | "task" | "search";

/** The calls after `sendMany` go to the topic "plain". Each throws unless the answer says that it has worked. */
export interface Driver {
  readonly crew: Crew;
  /** The processes that store its tasks. */
  readonly serverPids?: readonly number[];
  /** What `nodejs.cjs` needs to reach this contestant. */
  readonly address?: Readonly<Record<string, unknown>>;
  send(feature: Feature, task: NewTask): Promise<unknown>;
  sendMany(feature: Feature, tasks: readonly NewTask[]): Promise<unknown>;
  /** Resolves when the task has succeeded. */
  sendAndWait?(task: NewTask): Promise<unknown>;
  expectFinished?(id: string): Promise<void>;
  cancel?(id: string): Promise<void>;
  reschedule?(id: string, runAt: number): Promise<void>;
  /** Resolves when an operator can see that the tasks are dead. */
  untilDead?(ids: readonly string[]): Promise<void>;
  act?(action: Action, ids: readonly string[]): Promise<void>;
  /** Fetches what a dashboard shows. `task` has finished, and has a key. */
  view?(view: View, task: NewTask): Promise<void>;
  /** Sends to the topic "outbox", in the caller's transaction. */
  enqueue?(tx: ClientBase, tasks: readonly NewTask[]): Promise<unknown>;
}

export interface Setting {
  readonly stage: Stage;
  readonly job: FeatureJob;
  readonly workers: number;
  readonly partitions: number;
  readonly coordinator: CoordinatorKind;
}

export interface Contestant {
  readonly name: string;
  readonly title: string;
  readonly kind: Kind;
  /** Starts the workers and a client, which end with `stack`. */
  open(setting: Setting, stack: AsyncDisposableStack): Promise<Driver>;
}

export function expectEqual(what: string, got: unknown, expected: unknown): void {
  if (got !== expected) throw new Error(`${what}: expected ${String(expected)}, got ${String(got)}`);
}
