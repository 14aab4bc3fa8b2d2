/** Sends tasks at a given rate while a contestant of `bench compare` runs. */
import { Random } from "../../test/system/simulation/random.ts";
import { now } from "../harness/meter.ts";
import type { Send } from "./contestants.ts";

/** Tasks that arrive within this time are sent together. */
const TICK_MS = 5;

/**
 * Sends tasks at random times, which are the same in every sample. Regular times could fall in step with a contestant's
 * timers. A slow server does not slow the arrivals: tasks that arrive during a request wait for the next one, and that
 * wait counts.
 * @returns when each task was handed to the sender
 */
export async function sendPaced(tasks: number, perSecond: number, send: Send): Promise<Float64Array> {
  const random = new Random(1);
  const arrivals = new Uint32Array(Math.ceil((tasks * 1_000) / perSecond / TICK_MS));
  for (let task = 0; task < tasks; task++) arrivals[random.below(arrivals.length)]!++;

  const sentAt = new Float64Array(tasks);
  let arrived = 0;
  let sent = 0;
  const flush = async (): Promise<void> => {
    const first = sent;
    sent = arrived;
    if (sent > first) await send(first, sent);
  };
  let flushing = Promise.resolve();
  const beganAt = now();
  for (const [tick, count] of arrivals.entries()) {
    if (count === 0) continue;
    const waitMs = beganAt + tick * TICK_MS - now();
    if (waitMs > 0) await Bun.sleep(waitMs);
    sentAt.fill(now(), arrived, arrived + count);
    arrived += count;
    flushing = flushing.then(flush);
  }
  await flushing;
  return sentAt;
}
