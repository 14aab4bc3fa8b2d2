/** The rows of urgent tasks: 100,000 others wait under a limit of 50 starts a second, for the topic or for their key. */
import { now } from "../harness/meter.ts";
import { expectEqual, type NewTask } from "./driver.ts";
import { type Row, row } from "./row.ts";
import type { Figure, Trial } from "./trial.ts";
import { QUOTA, topicOf } from "./work.ts";

const BACKLOG = 100_000;
const FLOOD = 8 * QUOTA;
/** By the manual, three nodes exceed the rate by at most this many starts, over any period. */
const EXTRA_STARTS = 4 * (1 + QUOTA / 5);
/** The nodes have read all that they can once the number of moved tasks has stayed for this long. */
const SETTLED_MS = 3_000;

type Quota = "quota" | "key-quota";

export const URGENT_ROWS: readonly Row[] = (["quota", "key-quota"] as const).flatMap((feature) => {
  const [name, limit] = feature === "quota" ? ["rate", "`limits.perSecond`"] : ["key", "one key's limit"];
  return [
    row(`urgent.${name}.1`, `an urgent task, while 100,000 wait under ${limit}`, [], (trial) => urgent(trial, feature)),
    row(`urgent.${name}.promoted`, "one of those, sent again as urgent", [], (trial) => promoted(trial, feature)),
    row(`urgent.${name}.flood`, "% of the starts that 400 urgent tasks take", [], (trial) => flood(trial, feature)),
  ].map((each): Row => ({ ...each, feature, setting: { apart: feature }, leavesBacklog: true }));
});

function keyIn(feature: Quota): { readonly key?: string } {
  return feature === "quota" ? {} : { key: "provider" };
}

function backlogOf(trial: Trial, feature: Quota): Promise<NewTask[]> {
  return trial.keep("backlog", async () => {
    const tasks = trial.tasks(trial.scaled(BACKLOG), () => keyIn(feature));
    for (let at = 0; at < tasks.length; at += 10_000)
      await trial.driver.sendMany(feature, tasks.slice(at, at + 10_000));
    for (
      let before = Infinity, waiting = await unmoved(trial, feature);
      before - waiting > 2 * QUOTA * (SETTLED_MS / 1_000);
    ) {
      await Bun.sleep(SETTLED_MS);
      [before, waiting] = [waiting, await unmoved(trial, feature)];
    }
    return tasks;
  });
}

/** How many records of the topic are not committed. */
async function unmoved({ parts: { stage, job } }: Trial, feature: Quota): Promise<number> {
  const offsets = await stage.admin.groupOffsets(job.name, topicOf(job, feature));
  return offsets.reduce((sum, { committed, logEnd }) => sum + logEnd - (committed ?? 0), 0);
}

/** A waiting task can get its turn just before it is promoted. */
async function sendAsUrgent(trial: Trial, feature: Quota, task: NewTask): Promise<number> {
  const sentAt = now();
  await trial.driver.send(feature, { ...task, urgent: true });
  return Math.max(0, (await trial.lastStart([task])) - sentAt);
}

async function urgent(trial: Trial, feature: Quota): Promise<Figure> {
  await backlogOf(trial, feature);
  return trial.series({ calls: 20, gapMs: 200 }, () => sendAsUrgent(trial, feature, trial.task(keyIn(feature))));
}

/** The tasks come from all parts of the backlog: some have their grants, some have moved, and some are unclaimed. */
async function promoted(trial: Trial, feature: Quota): Promise<Figure> {
  const backlog = await backlogOf(trial, feature);
  return trial.series({ calls: 20, gapMs: 200 }, () => {
    const waiting = backlog.filter(({ payload }) => trial.timeOf("starts", payload.n) === 0);
    return sendAsUrgent(trial, feature, waiting[Math.floor(waiting.length * Math.random() ** 3)]!);
  });
}

/** Fails if any period has more starts than the limit allows. */
async function flood(trial: Trial, feature: Quota): Promise<Figure> {
  const backlog = await backlogOf(trial, feature);
  const tasks = trial.tasks(FLOOD, () => keyIn(feature)).map((task) => ({ ...task, urgent: true }));
  const startsOf = (some: readonly NewTask[]): number[] => some.map(({ payload }) => trial.timeOf("starts", payload.n));
  await trial.driver.sendMany(feature, tasks);
  const lastAt = await trial.lastStart(tasks);
  const firstAt = Math.min(...startsOf(tasks));
  const starts = startsOf([...tasks, ...backlog]).filter((at) => at >= firstAt && at <= lastAt);
  starts.sort((a, b) => a - b);
  const isOverLimit = (from: number, first: number): boolean =>
    starts.slice(first).some((at, before) => before + 1 > (QUOTA * (at - from)) / 1_000 + EXTRA_STARTS);
  expectEqual("periods with too many starts", starts.filter(isOverLimit).length, 0);
  return { value: (100 * tasks.length) / starts.length };
}
