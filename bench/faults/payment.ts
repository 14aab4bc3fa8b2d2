/** What the benchmark tells a worker, and the handler that all contestants run. It ignores any abort signal. */
import { JOB_VARIABLE, type Payload } from "../harness/job.ts";

/** The handler waits for up to this long before it pays, and again after it. */
export const WAIT_MAX_MS = 1_000;
export const WORKERS = 3;
export const SLOTS = 10;
/** kafkajs runs one handler for each partition, so this gives it as many as the others have. */
export const PARTITIONS = WORKERS * SLOTS;

/**
 * When a worker asks the bank whether a payment was made. "in-doubt" is the check of Vouch. "restarted" is for BullMQ,
 * which tells a handler whether its job has been started before.
 */
export type LookUp = "never" | "in-doubt" | "restarted" | "always";

export interface WorkerJob {
  /** Of the sample's topic, consumer group, cell or queue. */
  readonly name: string;
  readonly worker: string;
  readonly bankUrl: string;
  readonly lookUp: LookUp;
  /** Whether BullMQ fails a stalled job instead of starting it again. */
  readonly failsStalled: boolean;
  readonly brokers: string;
  readonly redisPort: number | null;
}

export type BankAccess = Pick<WorkerJob, "worker" | "bankUrl" | "lookUp">;

export function readWorkerJob(): WorkerJob {
  return JSON.parse(process.env[JOB_VARIABLE]!) as WorkerJob;
}

/** Nothing waits between the look-up and the payment, so a freeze has the least chance to come between them. */
export async function makePayment(access: BankAccess, payload: Payload, isRestarted: boolean = false): Promise<void> {
  const looksUp = access.lookUp === "always" || (access.lookUp === "restarted" && isRestarted);
  await callBank(access, "begin", payload);
  await Bun.sleep(waitMs("before", payload));
  if (looksUp && (await isPaid(access, payload))) return;
  await callBank(access, "pay", payload);
  await Bun.sleep(waitMs("after", payload));
}

export async function isPaid(access: BankAccess, payload: Payload): Promise<boolean> {
  return (await callBank(access, "look-up", payload)) === "paid";
}

/** Spread evenly, so that a fault meets handlers at all stages. A payment has the same waits for each contestant. */
function waitMs(side: "before" | "after", { n }: Payload): number {
  return Bun.hash.xxHash32(`${side} ${n}`) % WAIT_MAX_MS;
}

async function callBank({ bankUrl, worker }: BankAccess, action: string, { n }: Payload): Promise<string> {
  const response = await fetch(`${bankUrl}/${action}/${n}/${worker}`, { method: "POST" });
  if (!response.ok) throw new Error(`${action} of payment ${n}: expected the status 200, got ${response.status}`);
  return response.text();
}
