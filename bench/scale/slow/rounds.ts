/**
 * Measures whether twice the nodes work off slow tasks in half the time. The handlers sleep, so their slots set the pace
 * and not the CPU. That lets both contestants run in both sizes at the same time.
 */
import { join } from "node:path";
import type { Payload } from "../../harness/job.ts";
import { assertEachRanOnce } from "../../harness/meter.ts";
import { numberText, say, sum } from "../../harness/report.ts";
import { takeSample } from "../../harness/sample.ts";
import type { Stage } from "../../harness/stage.ts";
import { type Contestant, CONTESTANTS, type TaskQueue } from "../queues/contestants.ts";
import { NODES, type SlowSample, workOf } from "./results.ts";

export const PARTITIONS = 12;
export const SLOW_HANDLERS = { slots: 5, handlerMs: 1_000 } as const;
/** All delayed tasks must reach `<topic>.later`. One that its node reads less than 2 s before its time waits in place. */
const DELAY_MS = 10_000;
const COUNT_EVERY_MS = 500;

interface Kind {
  readonly name: string;
  /** Its number of tasks, as a share of `--tasks`. */
  readonly share: number;
  submit(queue: TaskQueue, payloads: readonly Payload[], folder: string): Promise<void>;
}

/** Not reported. The first tasks of new processes wait for connections and for the compiler. */
const WARM_UP: Kind = { name: "warm-up", share: 0.2, submit: (queue, payloads) => queue.send(payloads) };

const KINDS: readonly Kind[] = [
  WARM_UP,
  { name: "fresh", share: 1, submit: (queue, payloads) => queue.send(payloads) },
  { name: "delayed", share: 1, submit: (queue, payloads) => queue.send(payloads, { runAt: Date.now() + DELAY_MS }) },
  { name: "rerun", share: 1, submit: failAndRerun },
];

async function failAndRerun(queue: TaskQueue, payloads: readonly Payload[], folder: string): Promise<void> {
  const needsFile = join(folder, `${queue.crew.job.name}.repaired`);
  await queue.send(payloads.map((payload) => ({ ...payload, needsFile })));
  await queue.crew.until("the failure of all tasks", async () => {
    await Bun.sleep(COUNT_EVERY_MS);
    return (await queue.countFailed()) === payloads.length;
  });
  await Bun.write(needsFile, "");
  await queue.rerunAll();
}

/** @throws unless each task has done its work once */
export async function measureRound(stage: Stage, tasks: number): Promise<SlowSample[]> {
  await using stack = new AsyncDisposableStack();
  const counts = KINDS.map(({ share }) => Math.ceil(share * tasks));
  const start = (contestant: Contestant, nodes: number) =>
    takeSample(`${contestant.name}-${nodes}`, async (name) => {
      const job = { ...SLOW_HANDLERS, name, topic: name, tasks: sum(counts), isPaced: true, isTimed: true };
      return {
        contestant: contestant.name,
        nodes,
        queue: await contestant.start(stage, job, { nodes, partitions: PARTITIONS }, stack),
      };
    });
  const entries = await Promise.all(
    CONTESTANTS.flatMap((contestant) => NODES.map((nodes) => start(contestant, nodes))),
  );
  // A start needs much CPU, so nobody is measured until all have started.
  await Promise.all(entries.map(({ queue }) => queue.begin()));

  const results = entries.map(async ({ contestant, nodes, queue }) => {
    const { crew } = queue;
    const samples: SlowSample[] = [];
    for (const [index, kind] of KINDS.entries()) {
      const first = sum(counts.slice(0, index));
      const payloads = Array.from({ length: counts[index]! }, (_, offset) => ({ n: first + offset }));
      const end = first + payloads.length;
      await kind.submit(queue, payloads, stage.folder);
      await crew.until(`the end of the tasks (${kind.name})`, () => crew.handled >= end);
      const work = workOf(crew.meters, first, end);
      if (kind !== WARM_UP) samples.push({ kind: kind.name, contestant, nodes, ...work });
      say(
        `${crew.job.name.padEnd(14)}${kind.name.padEnd(14)}${numberText(work.seconds)} s; ${work.tasksByNode.join(" + ")} tasks`,
      );
    }
    await crew.until("the last commit", () => queue.isSettled());
    return samples;
  });
  const samples = (await Promise.all(results)).flat();
  for (const { queue } of entries) assertEachRanOnce(queue.crew.meters, sum(counts));
  return samples;
}
