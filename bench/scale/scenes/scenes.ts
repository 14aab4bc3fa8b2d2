/** The scenes of `bench scale --scenes`: loads that are easy for one shared queue, and hard for partitions. */
import { Random } from "../../../test/system/simulation/random.ts";
import { SLOTS } from "../../harness/cell.ts";
import { now } from "../../harness/meter.ts";
import { median, sum } from "../../harness/report.ts";
import type { Layout, TaskQueue } from "../queues/contestants.ts";
import type { SlowPayload } from "../queues/work.ts";
import { workOf } from "../slow/results.ts";
import type { Scene } from "./play.ts";

const BACKLOG = { slots: 5, handlerMs: 1_000, tasksPerNode: 100 };
const UNEVEN = { nodes: 3, load: 0.6, shortMs: 200, longMs: 20_000, longEvery: 20, tasks: 160, seed: 1 };
/** A partition whose commit is held stands after 20,000 tasks, which take 29 s. */
const CRASH = { perSecond: 700, handlerMs: 50, beforeMs: 3_000, graceMs: 5_000, afterMs: 40_000, sendEveryMs: 10 };
const CAMPAIGN = { mails: 50_000, perSecond: 50, urgent: 10, urgentEveryMs: 300, perSend: 5_000 };
/** By the manual, three nodes exceed a rate by at most this many starts, over any period. */
const EXTRA_STARTS = 4 * (1 + CAMPAIGN.perSecond / 5);

export interface Arrival extends SlowPayload {
  /** From the scene's start. */
  readonly atMs: number;
}

function backlog(name: string, layout: Layout, key?: string): Scene {
  return {
    name,
    figures: [{ text: "the whole backlog", target: { timesBullmq: 1.25 } }],
    script(share) {
      const tasks = Math.ceil(share * BACKLOG.tasksPerNode * layout.nodes);
      const run = async (queue: TaskQueue): Promise<number[]> => {
        await queue.send(payloads(0, tasks), key === undefined ? {} : { key });
        await untilRun(queue, tasks);
        return [workOf(queue.crew.meters, 0, tasks).seconds];
      };
      return { ...layout, slots: BACKLOG.slots, handlerMs: BACKLOG.handlerMs, tasks, run };
    },
  };
}

const uneven: Scene = {
  name: "uneven",
  figures: [
    { text: "median wait", target: { seconds: 0.3 } },
    { text: "mean wait", target: { timesBullmq: 1.5 } },
  ],
  script(share) {
    const arrivals = drawUnevenArrivals(Math.ceil(share * UNEVEN.tasks));
    const run = async (queue: TaskQueue): Promise<number[]> => {
      const waits = await sendAndWait(queue, arrivals);
      return [median(waits), sum(waits) / waits.length];
    };
    return { nodes: UNEVEN.nodes, partitions: 6, slots: 1, handlerMs: UNEVEN.shortMs, tasks: arrivals.length, run };
  },
};

/** A Poisson process of which the number of tasks is fixed, so that the load is exact. The same in each run. */
export function drawUnevenArrivals(tasks: number): Arrival[] {
  const { nodes, load, shortMs, longMs, longEvery, seed } = UNEVEN;
  const random = new Random(seed);
  const times = Array.from({ length: tasks }, (_, n) => ((n + 1) % longEvery === 0 ? longMs : shortMs));
  const spanMs = sum(times) / (nodes * load);
  return times.map((ms, n) => ({ n, ms, atMs: random.next() * spanMs })).sort((a, b) => a.atMs - b.atMs);
}

const crash: Scene = {
  name: "crash",
  figures: [{ text: "longest wait, from 5 s after the kill", target: { seconds: 1 } }],
  script(share) {
    const { perSecond, handlerMs, beforeMs, graceMs, afterMs, sendEveryMs } = CRASH;
    const tasks = Math.ceil((share * perSecond * (beforeMs + afterMs)) / 1_000);
    const timeOf = (n: number): number => Math.floor(((n / tasks) * (beforeMs + afterMs)) / sendEveryMs) * sendEveryMs;
    const arrivals = payloads(0, tasks).map(({ n }) => ({ n, atMs: timeOf(n) }));
    const run = async (queue: TaskQueue): Promise<number[]> => {
      const { crew } = queue;
      const killBusiest = async (): Promise<void> => {
        await Bun.sleep(beforeMs);
        const handled = crew.meters.map((meter) => meter.handled);
        crew.kill(handled.indexOf(Math.max(...handled)));
      };
      const [waits] = await Promise.all([sendAndWait(queue, arrivals), killBusiest()]);
      return [Math.max(...waits.filter((_, at) => arrivals[at]!.atMs > beforeMs + graceMs))];
    };
    return { nodes: 3, partitions: 1, slots: SLOTS, handlerMs, hasCheck: true, isContained: true, tasks, run };
  },
};

/** In the end the limit is lifted, so that a second record of an urgent task would run too. */
const urgent: Scene = {
  name: "urgent",
  figures: [{ text: "longest wait of an urgent task", target: { seconds: 1 } }],
  script(share) {
    const { perSecond, urgentEveryMs, perSend } = CAMPAIGN;
    const mails = Math.ceil(share * CAMPAIGN.mails);
    const tasks = mails + CAMPAIGN.urgent;
    const run = async (queue: TaskQueue): Promise<number[]> => {
      const { crew } = queue;
      const before = crew.handled;
      await queue.limit(perSecond);
      for (let first = 0; first < mails; first += perSend)
        await queue.send(payloads(first, Math.min(mails, first + perSend)));
      // The other contestant may still be sending, and the nodes must have seen the end of their backlog.
      const sent = crew.handled - before;
      await crew.until("the first mails", () => crew.handled - before >= sent + 4 * perSecond);
      const sentAt: number[] = [];
      for (const payload of payloads(mails, tasks)) {
        sentAt.push(now());
        await queue.sendUrgent(payload);
        await Bun.sleep(urgentEveryMs);
      }
      // One that has not started by then has missed the target, and its wait counts as infinite.
      await Bun.sleep(2_000);
      const starts = [...crew.times("starts").subarray(0, tasks)];
      assertWithinRate(starts.filter((at) => at > 0));
      await queue.limit(null);
      const waits = sentAt.map((at, index) => (starts[mails + index] || Infinity) - at);
      return [Math.max(...waits) / 1_000];
    };
    return { nodes: 3, partitions: 1, slots: SLOTS, handlerMs: 0, tasks, run };
  },
};

export function assertWithinRate(starts: readonly number[]): void {
  const sorted = starts.toSorted((a, b) => a - b);
  for (const [first, from] of sorted.entries())
    for (const [before, at] of sorted.slice(first).entries())
      if (before + 1 > (CAMPAIGN.perSecond * (at - from)) / 1_000 + EXTRA_STARTS)
        throw new Error(
          `expected ${CAMPAIGN.perSecond} starts a second, got ${before + 1} in ${Math.round(at - from)} ms`,
        );
}

export const SCENES: readonly Scene[] = [
  backlog("hot-key", { nodes: 6, partitions: 12 }, "hot"),
  backlog("one-partition", { nodes: 3, partitions: 1 }),
  uneven,
  crash,
  urgent,
];

function payloads(first: number, end: number): SlowPayload[] {
  return Array.from({ length: end - first }, (_, index) => ({ n: first + index }));
}

/** Waits for the tasks with the numbers below `end`. */
function untilRun({ crew }: TaskQueue, end: number): Promise<void> {
  let next = 0;
  return crew.until("the end of the tasks", () => {
    while (next < end && crew.meters.some((meter) => meter.has(next))) next++;
    return next === end;
  });
}

/** Sends each task at its time, whatever has become of the earlier ones. Returns the waits in seconds, in that order. */
async function sendAndWait(queue: TaskQueue, arrivals: readonly Arrival[]): Promise<number[]> {
  const beganAt = now();
  const sends: Promise<void>[] = [];
  for (const [atMs, together] of Map.groupBy(arrivals, (arrival) => arrival.atMs)) {
    await Bun.sleep(Math.max(0, beganAt + atMs - now()));
    sends.push(queue.send(together));
  }
  await Promise.all(sends);
  await untilRun(queue, arrivals.length);
  const starts = queue.crew.times("starts");
  return arrivals.map(({ n, atMs }) => Math.max(0, starts[n]! - beganAt - atMs) / 1_000);
}
