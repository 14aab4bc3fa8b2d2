/** The rows of how tasks run: the time from a send to a start, with each feature of a definition. */
import { now } from "../harness/meter.ts";
import { sum } from "../harness/report.ts";
import { cpuMs } from "../harness/vouch-process.ts";
import { expectEqual, type Kind, type NewTask } from "./driver.ts";
import { ALL_PEERS, type Row, row } from "./row.ts";
import { CLOCK_SLACK_MS, type Figure, quantiles, randomText, type Trial } from "./trial.ts";
import type { Feature } from "./work.ts";

const DELAY_MS = 3_000;
const ROUND_GAP_MS = 500;
const KEYS = 100;
const LARGE_TEXT = randomText(100_000);

/** The peers need other settings for these. */
const APART: Partial<Record<Feature, string>> = { delayed: "delayed", order: "keys", "per-key": "keys" };

const withKeys = (index: number) => ({ key: `key-${index % KEYS}`, ms: 5 });

export const TASK_ROWS: readonly Row[] = [
  row("run.1", "from a send to the start", ALL_PEERS, one("plain")),
  {
    ...row("run.undelayed", "the same in a topic that has had no delayed task", ALL_PEERS, one("plain")),
    setting: { apart: "undelayed" },
    isOutsideMean: true,
  },
  {
    ...row("run.unchecked", "the same without a check", ALL_PEERS, one("unchecked")),
    feature: "unchecked",
    setting: { apart: "undelayed" },
    isOutsideMean: true,
  },
  row("run.10000", "from the first send to the start of the last of 10,000", ALL_PEERS, (trial) =>
    trial.backlog("plain", 10_000),
  ),
  {
    ...row("cpu.workers", "CPU of the workers for one of 50,000 tasks, in µs", ALL_PEERS, (trial) =>
      cpu(trial, "workers"),
    ),
    setting: { apart: "cpu" },
  },
  {
    ...row("cpu.all", "the same with that of Kafka and ZooKeeper, or of Redis", ["bullmq"], (trial) =>
      cpu(trial, "all"),
    ),
    setting: { apart: "cpu" },
  },
  row("large.1", "one task of 100 kB", ALL_PEERS, (trial) =>
    trial.series({ calls: 20 }, () => trial.sendToStart("plain", { text: LARGE_TEXT })),
  ),
  row("large.200", "200 of these", ALL_PEERS, (trial) => trial.backlog("plain", 200, () => ({ text: LARGE_TEXT }))),
  row("chain.10", "ten tasks, each a follow-up of the last", ALL_PEERS, (trial) =>
    trial.series({ calls: 20 }, () => trial.sendToStart("plain", { chain: trial.scaled(10) - 1 })),
  ),
  row("fan.1000", "a task with 1,000 follow-ups", ALL_PEERS, (trial) =>
    trial.series({ calls: 4 }, () => trial.sendToStart("plain", { fan: trial.scaled(1_000) })),
  ),
  ...rowsOf("delayed", ["bullmq", "graphile"], {
    50: ["how late 50 delayed tasks start", (trial) => lateness(trial, 50, 700)],
    5000: ["the same for 5,000 that are due at once", (trial) => lateness(trial, 5_000, 0)],
  }),
  ...rowsOf("retry", ["bullmq"], {
    1: ["a task that is retried after 100 ms", retryOne],
    2000: [
      "2,000 tasks, of which a tenth is retried",
      (trial) => trial.backlog("retry", 2_000, (index) => ({ failsOnce: index % 10 === 0 })),
    ],
  }),
  ...rowsOf("order", ["graphile", "kafkajs"], {
    "1key": ["200 tasks of one key, in order", (trial) => trial.backlog("order", 200, () => ({ key: "one" }))],
    "100keys": ["500 of 5 ms with 100 keys", (trial) => trial.backlog("order", 500, withKeys)],
  }),
  ...rowsOf("per-key", ["graphile", "kafkajs"], {
    500: ["the same, with a limit of 1 per key", (trial) => trial.backlog("per-key", 500, withKeys)],
  }),
  ...rowsOf("concurrency", ["bullmq"], {
    1: ["one task under a limit of 10 at once", one("concurrency")],
    500: ["500 of 10 ms under it", (trial) => trial.backlog("concurrency", 500, () => ({ ms: 10 }))],
  }),
  ...rowsOf("rate", ["bullmq"], {
    1: ["one task under a limit of 1,000 a second", one("rate")],
    500: ["500 under it", (trial) => trial.backlog("rate", 500)],
  }),
  ...rowsOf("batch", ["kafkajs"], {
    1: ["one task for a handler of batches", one("batch")],
    10000: ["10,000 in batches of 100", (trial) => trial.backlog("batch", 10_000)],
  }),
  ...rowsOf("coalesce", ["bullmq", "graphile"], { 1000: ["100 keys, each sent 10 times", coalescing] }),
  ...rowsOf("http", ALL_PEERS, {
    1: ["one task for an HTTP service", one("http")],
    2000: ["2,000 of these", (trial) => trial.backlog("http", 2_000)],
  }),
  ...rowsOf("postgres", ALL_PEERS, {
    1: ["one task that writes a row once", one("postgres")],
    1000: ["1,000 of these", (trial) => trial.backlog("postgres", 1_000)],
  }),
  ...rowsOf("outbox", ["graphile"], {
    1: ["from a commit to the start", commitOne],
    1000: ["the same for a commit of 1,000", async (trial) => ({ value: await commit(trial, trial.scaled(1_000)) })],
  }),
];

function rowsOf(
  feature: Feature,
  peers: readonly Kind[],
  sizes: Readonly<Record<string, readonly [text: string, measure: Row["measure"]]>>,
): Row[] {
  return Object.entries(sizes).map(([size, [text, measure]]) => ({
    ...row(`${feature}.${size}`, text, peers, measure),
    feature,
    setting: { apart: APART[feature] ?? "features" },
  }));
}

/** From the first send until the workers have stored the last outcome. */
/** Both rows measure the same backlogs, so their difference is what the servers use. */
async function cpu(trial: Trial, whose: "workers" | "all"): Promise<Figure> {
  const { crew, serverPids = [] } = trial.driver;
  const count = trial.scaled(50_000);
  const read = (pids: readonly number[]): number => sum(pids.map((pid) => cpuMs(pid)));
  const usedMs = await trial.keep(`cpu ${trial.round}`, async () => {
    if (trial.isFirstRound) await trial.finished(count);
    const before = { workers: read(crew.pids), servers: read(serverPids) };
    await trial.finished(count);
    const workers = read(crew.pids) - before.workers;
    return { workers, all: workers + read(serverPids) - before.servers };
  });
  return { value: (1_000 * usedMs[whose]) / count };
}

function one(feature: Feature): Row["measure"] {
  return (trial) => trial.series({ calls: 50 }, () => trial.sendToStart(feature));
}

/** Tasks succeed between the failures, as they do in a healthy topic. */
function retryOne(trial: Trial): Promise<Figure> {
  return trial.series({ calls: 4 }, async () => {
    for (let count = 0; count < 5; count++) await trial.sendToStart("retry");
    return trial.sendToStart("retry", { failsOnce: true });
  });
}

async function lateness(trial: Trial, unscaled: number, spreadMs: number): Promise<Figure> {
  const count = trial.scaled(unscaled);
  const tasks = await trial.stock(count, async (all) => {
    // A larger backlog needs longer to be stored, and to run.
    const firstAt = Date.now() + Math.max(DELAY_MS, all / 4);
    const roundMs = spreadMs + Math.max(ROUND_GAP_MS, count / 5);
    const runAtOf = (index: number): number =>
      Math.round(firstAt + Math.floor(index / count) * roundMs + ((index % count) * spreadMs) / count);
    const made = trial.tasks(all, (index) => ({ runAt: runAtOf(index) }));
    await trial.driver.sendMany("delayed", made);
    return made;
  });
  await Bun.sleep(tasks.at(-1)!.runAt! - Date.now());
  await trial.lastStart(tasks);
  const lateMs = tasks.map(({ payload, runAt }) => trial.timeOf("starts", payload.n) - runAt!);
  expectEqual("early tasks", lateMs.filter((ms) => ms < -CLOCK_SLACK_MS).length, 0);
  return quantiles(lateMs);
}

/** Ends when each key has had a run that began after its last send did. */
async function coalescing(trial: Trial): Promise<Figure> {
  const sendOften = async (task: NewTask): Promise<number> => {
    let sentAt = 0;
    for (let count = 0; count < 10; count++) {
      sentAt = now();
      await trial.driver.send("coalesce", { ...task, id: `${task.id}-${count}`, key: task.id });
    }
    return trial.lastStart([task], sentAt);
  };
  const beganAt = now();
  const starts = await Promise.all(trial.tasks(trial.scaled(KEYS), () => ({ ms: 20 })).map(sendOften));
  await Bun.sleep(500);
  await trial.acceptRuns();
  return { value: Math.max(...starts) - beganAt };
}

/** The commits are 300 ms apart on average. */
async function commitOne(trial: Trial): Promise<Figure> {
  if (trial.isFirstRound) await trial.series({ calls: 50 }, () => commit(trial, 1));
  return trial.series({ calls: 10, gapMs: 300 }, () => commit(trial, 1));
}

async function commit(trial: Trial, count: number): Promise<number> {
  const tasks = trial.tasks(count);
  const tx = await trial.parts.pool.connect();
  try {
    await tx.query("BEGIN");
    await trial.driver.enqueue!(tx, tasks);
    return await trial.msToStart(tasks, () => tx.query("COMMIT"));
  } finally {
    tx.release();
  }
}
