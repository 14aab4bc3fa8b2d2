/** Plays one scene of `bench scale --scenes` on Vouch and on BullMQ at the same time, and makes the table. */
import type { Job } from "../../harness/job.ts";
import { assertEachRanOnce } from "../../harness/meter.ts";
import { numberText, say, tableText } from "../../harness/report.ts";
import { takeSample } from "../../harness/sample.ts";
import type { Stage } from "../../harness/stage.ts";
import { CONTESTANTS, type Layout, type TaskQueue } from "../queues/contestants.ts";

/** The first tasks of new processes wait for connections. These take no time, so they leave no node full. */
const WARM_UP_TASKS = 60;

/** A scene's tasks have the numbers from 0 to `tasks` - 1. */
export interface Script extends Layout, Pick<Job, "tasks" | "slots" | "handlerMs" | "hasCheck" | "isContained"> {
  /** Sends the tasks. Returns one number of seconds for each of the scene's `figures`. */
  readonly run: (queue: TaskQueue) => Promise<readonly number[]>;
}

export interface Scene {
  readonly name: string;
  readonly figures: readonly { readonly text: string; readonly target: Target }[];
  /** `share`: 1 for the whole scene, and less for a smaller form. */
  script(share: number): Script;
}

/** The most that Vouch may take. */
type Target = { readonly seconds: number } | { readonly timesBullmq: number };

export interface Figure {
  readonly scene: string;
  readonly text: string;
  readonly target: Target;
  readonly vouch: number;
  readonly bullmq: number;
}

/** @throws unless each task has done its work once */
export async function play(stage: Stage, scene: Scene, share: number): Promise<Figure[]> {
  await using stack = new AsyncDisposableStack();
  const { run, nodes, partitions, ...work } = scene.script(share);
  const tasks = work.tasks + WARM_UP_TASKS;
  const warmUp = Array.from({ length: WARM_UP_TASKS }, (_, index) => ({ n: work.tasks + index, ms: 0 }));
  const queues: TaskQueue[] = [];
  for (const contestant of CONTESTANTS)
    await takeSample(`${scene.name}-${contestant.name}`, async (name) => {
      const job = { ...work, name, topic: name, tasks, isPaced: true, isTimed: true };
      queues.push(await contestant.start(stage, job, { nodes, partitions }, stack));
    });
  // A start needs much CPU, so nobody is measured until all have started.
  await Promise.all(
    queues.map(async (queue) => {
      await queue.begin();
      await queue.send(warmUp);
      await queue.crew.until("the warm-up", () => queue.crew.handled >= WARM_UP_TASKS);
    }),
  );
  const [vouch, bullmq] = await Promise.all(queues.map(run));
  for (const queue of queues) {
    const { crew } = queue;
    await crew.until("the last commit", async () => crew.handled >= tasks && (await queue.isSettled()));
    assertEachRanOnce(crew.meters, tasks);
    say(`${crew.job.name.padEnd(26)}${crew.meters.map(({ handled }) => handled).join(" + ")} tasks`);
  }
  return scene.figures.map((figure, at) => ({
    scene: scene.name,
    ...figure,
    vouch: vouch![at]!,
    bullmq: bullmq![at]!,
  }));
}

export function figuresTable(figures: readonly Figure[]): string {
  const rows = figures.map(({ scene, text, target, vouch, bullmq }) => {
    const [most, mostText] =
      "seconds" in target
        ? [target.seconds, `${target.seconds} s`]
        : [target.timesBullmq * bullmq, `${target.timesBullmq} × BullMQ`];
    const verdict = `at most ${mostText}: ${vouch <= most ? "met" : "missed"}`;
    return [scene, text, numberText(vouch, 2), numberText(bullmq, 2), verdict];
  });
  return tableText([["scene", "seconds", "Vouch", "BullMQ", "target"], ...rows]);
}
