/** Measures what it costs all nodes together when pages poll their tasks. Each poller asks about one task of its own. */
import { createClient } from "../../src/sdk/client/index.ts";
import { cpuMs, cpuPercents } from "../harness/vouch-process.ts";
import { polled } from "./tasks.ts";

export interface PollCost {
  readonly call: string;
  readonly pollsPerSecond: number;
  readonly cpuMsPerPoll: number;
  /** The last answers, counted by state. */
  readonly states: Readonly<Record<string, number>>;
}

interface Options {
  readonly node: string;
  readonly pids: readonly number[];
  readonly pollers: number;
  readonly seconds: number;
}

type Poll = (id: number) => Promise<{ readonly state: string }>;

/** Below a node's rate limit, so that no refusal counts as a cost of `client.task`. */
const STORIES_PER_SECOND = 45;
const HOUR_MS = 3_600_000;

const sum = (values: readonly number[]): number => values.reduce((a, b) => a + b, 0);

export async function measurePolls(options: Options): Promise<PollCost[]> {
  const { node, pollers } = options;
  const { topic } = polled;
  const client = createClient({ node });
  // A tenth each has succeeded, is dead, and is delayed. The others run, or wait for a slot.
  const kinds = [{ payload: 0 }, { payload: "fails" }, { payload: 0, runAt: Date.now() + HOUR_MS }];
  const tasks = Array.from({ length: pollers }, (_, id) => ({ id, ...(kinds[id % 10] ?? { payload: 3_000 }) }));
  const short = tasks.filter(({ id }) => id % 10 < 2);
  await client.sendMany(topic, short);
  await Promise.all(short.map(({ id }) => client.wait(topic, id)));
  await client.sendMany(
    topic,
    tasks.filter((task) => !short.includes(task)),
  );

  const own = tasks.map(() => createClient({ node }));
  const calls: [string, number, Poll][] = [
    ["client.status, one client", pollers, (id) => client.status(topic, id)],
    ["client.status, a client each", pollers, (id) => own[id]!.status(topic, id)],
    ["client.task", Math.min(pollers, STORIES_PER_SECOND), (id) => client.task(id, { topic })],
  ];
  const costs: PollCost[] = [];
  for (const [call, perSecond, poll] of calls) {
    await pollFor(options, perSecond, poll); // to warm up
    const before = sum(await cpuPercents(options.pids, options.seconds));
    const { polls, wallMs, usedMs, states } = await pollFor(options, perSecond, poll);
    const after = sum(await cpuPercents(options.pids, options.seconds));
    const withoutMs = (wallMs * (before + after)) / 2 / 100;
    costs.push({ call, pollsPerSecond: (1_000 * polls) / wallMs, cpuMsPerPoll: (usedMs - withoutMs) / polls, states });
  }
  return costs;
}

/** The pollers take turns, evenly spread over time. */
async function pollFor({ pids, pollers, seconds }: Options, perSecond: number, poll: Poll) {
  const cpuOfAll = (): number => sum(pids.map((pid) => cpuMs(pid)));
  const [beganMs, cpuBefore] = [performance.now(), cpuOfAll()];
  const polls = Math.ceil(perSecond * seconds);
  const answers = await Promise.all(
    Array.from({ length: polls }, (_, i) => Bun.sleep((1_000 * i) / perSecond).then(() => poll(i % pollers))),
  );
  const states: Record<string, number> = {};
  for (const { state } of answers.slice(-pollers)) states[state] = (states[state] ?? 0) + 1;
  return { polls, wallMs: performance.now() - beganMs, usedMs: cpuOfAll() - cpuBefore, states };
}
