/** What the benchmark tells a measured process, and the handler that all contestants run. */
import { Meter, now } from "./meter.ts";

export const JOB_VARIABLE = "BENCH_JOB";

export interface Job {
  /** Of this sample alone. It is also the name of its consumer group, its cell or its queue. */
  readonly name: string;
  readonly topic: string;
  readonly tasks: number;
  /** Handlers that run at the same time in one process. */
  readonly slots: number;
  readonly handlerMs: number;
  /** The times of the handlers are exponential, with `handlerMs` as their mean. */
  readonly isUneven?: boolean;
  /** The tasks are sent during the sample. Otherwise they wait when it begins. */
  readonly isPaced?: boolean;
  /** The meter keeps the start and the end of each task. */
  readonly isTimed?: boolean;
  /** The handler returns no promise. Only for `handlerMs` 0. */
  readonly isSync?: boolean;
  readonly hasCheck?: boolean;
  /** Each process runs as in a container, so that no other can see it die. Its CPU time and memory are not known. */
  readonly isContained?: boolean;
  readonly brokers?: string;
  readonly redisPort?: number;
  readonly postgresUrl?: string;
  readonly batchSize?: number;
}

export interface Payload {
  readonly n: number;
}

export type Handler = (payload: Payload) => void | Promise<void>;

/** For a measured process. */
export function ownJob(): { readonly job: Job; readonly meter: Meter; readonly handler: Handler } {
  const { job, meterFile } = JSON.parse(process.env[JOB_VARIABLE]!) as { job: Job; meterFile: string };
  const meter = new Meter(meterFile);
  return { job, meter, handler: handlerOf(job, meter) };
}

/** Rounded, because a timer would cut the fraction off, and so lower the mean. */
function exponentialMs(meanMs: number): number {
  return Math.round(-meanMs * Math.log1p(-Math.random()));
}

function handlerOf({ handlerMs, isUneven = false, isSync = false }: Job, meter: Meter): Handler {
  const noop = ({ n }: Payload): void => {
    const at = now();
    meter.record(n, at, at);
  };
  if (handlerMs === 0) return isSync ? noop : async (payload) => noop(payload);
  return async ({ n }) => {
    const startedAt = now();
    await Bun.sleep(isUneven ? exponentialMs(handlerMs) : handlerMs);
    meter.record(n, startedAt, now());
  };
}
