/**
 * `bun run bench scale`: measures what a no-op task with a UUID id costs in cells of different shapes, and computes from
 * that what one cell can do on larger machines. Each of `--memory`, `--slow`, `--scenes` and `--idle` measures something
 * else instead.
 *
 *     --only NAMES    nodes x partitions: 3x6, 3x60, 3x600, 1x60, 5x60, 7x60; window: 3x6 with ten times `--remember`
 *     --memory        follows the resident memory of one cell along 10 million tasks; default: --only 3x6
 *     --slow          times slow handlers on 3 and on 6 nodes, beside BullMQ: fresh, delayed and rerun tasks
 *     --scenes        plays these beside BullMQ, in under five minutes. `--only` chooses among them:
 *                       hot-key        600 tasks of a second have one key; six nodes of 5 slots, 12 partitions
 *                       one-partition  300 tasks of a second; three nodes of 5 slots
 *                       uneven         tasks of 0.2 s, and 5 % of 20 s, arrive at random for 60 % load; three nodes of 1 slot
 *                       crash          700 tasks a second in one partition, with a check. The busiest of three nodes is
 *                                      killed and stays away, and no other can see it die. It needs `unshare`
 *                       urgent         a node sends ten urgent tasks, behind 50,000 at 50 a second in one partition
 *     --idle          measures the CPU of three idle nodes, after each of 1,000 partitions has had a task
 *     --against COMMIT  with `--idle`: a cell of that commit idles at the same time
 *     --rounds N      of `--slow`; default: 3, or 1 with `--quick`
 *     --tasks N       for each cell; default: 900,000. With `--slow`, of each kind; default: 300
 *     --quick         a twentieth of the tasks: it only shows that the benchmark works
 *     --profile       each node writes a CPU profile, and is slower
 *     --json FILE
 *
 * `--slow` and `--scenes` need `redis-server` 7 or later. All their contestants run at the same time, so leave them the
 * whole machine. They fail if a task is lost or repeated. The time of a backlog is from the start of its first handler
 * to the end of the last, and a wait is from a task's send to its start.
 */
import { parseArgs } from "node:util";
import { SLOTS, startCell } from "../harness/cell.ts";
import { measure, takeSample } from "../harness/sample.ts";
import { openStage, sourcesOf, type Stage } from "../harness/stage.ts";
import { chosen, UsageError, wholeNumber } from "../harness/options.ts";
import { machine, machineText, numberText, say, writeReport } from "../harness/report.ts";
import { growthText, measureGrowth, type Shape, SHAPES } from "./growth.ts";
import { judgeMemory, type MemoryRun, memoryText, type Reading } from "./memory.ts";
import { idleText, measureIdle } from "./idle.ts";
import { type Figure, figuresTable, play } from "./scenes/play.ts";
import { SCENES } from "./scenes/scenes.ts";
import { type SlowSample, slowTable } from "./slow/results.ts";
import { measureRound, PARTITIONS, SLOW_HANDLERS } from "./slow/rounds.ts";
import { REDIS_PROGRAM } from "../compare/redis.ts";
import { BENCH_TOPIC, fillTopic } from "../harness/topic.ts";
import { megabytesOf } from "../harness/vouch-process.ts";

/** Seven nodes that start on few cores reach their group far apart. */
const JOIN_MS = 1_500;
const READINGS = 1_000;
const IDLE_PARTITIONS = 1_000;

const { values } = parseArgs({
  options: {
    only: { type: "string", multiple: true },
    memory: { type: "boolean", default: false },
    slow: { type: "boolean", default: false },
    scenes: { type: "boolean", default: false },
    idle: { type: "boolean", default: false },
    against: { type: "string" },
    rounds: { type: "string" },
    tasks: { type: "string" },
    quick: { type: "boolean", default: false },
    profile: { type: "boolean", default: false },
    json: { type: "string" },
  },
});
const [mode, otherMode] = (["slow", "scenes", "idle", "memory"] as const).filter((name) => values[name]);
if (otherMode !== undefined || ((values.slow || values.idle) && values.only !== undefined))
  throw new UsageError(`--${mode} has its own cells, and does not go with --${otherMode ?? "only"}`);
const share = values.quick ? 1 / 20 : 1;
const usualTasks = values.slow ? 300 : values.memory ? 10_000_000 : 900_000;
const tasks = wholeNumber("tasks", values.tasks, usualTasks * share);
const rounds = wholeNumber("rounds", values.rounds, values.quick ? 1 : 3);
const scenes = values.scenes ? chosen("only", values.only, SCENES) : [];
const shapes = values.scenes ? [] : chosen("only", values.only ?? (values.memory ? ["3x6"] : undefined), SHAPES);
if (values.memory && shapes.length > 1)
  throw new UsageError(`--memory: expected one name in --only, got ${shapes.length}`);
if ((values.scenes || values.idle) && values.tasks !== undefined)
  throw new UsageError(`--${mode} has its own tasks, and does not go with --tasks`);
if (!values.idle && values.against !== undefined) throw new UsageError("--against needs --idle");
if (!values.slow && values.rounds !== undefined) throw new UsageError("--rounds needs --slow");
if ((values.slow || values.scenes) && Bun.which(REDIS_PROGRAM) === null)
  throw new UsageError(`--${mode} needs ${REDIS_PROGRAM}, which is not in the PATH`);
const other = values.against === undefined ? [] : [{ name: values.against, root: await sourcesOf(values.against) }];

{
  await using stage = await openStage(values.profile, JOIN_MS);
  console.log(`${machineText}; the servers on the same machine`);
  if (values.slow) {
    const samples: SlowSample[] = [];
    for (let round = 0; round < rounds; round++) samples.push(...(await measureRound(stage, tasks)));
    console.log(
      `handlers of ${SLOW_HANDLERS.handlerMs} ms, ${SLOW_HANDLERS.slots} at a time on each node; ${PARTITIONS} partitions; ` +
        `rounds: ${rounds}; seconds: median (least to most)\n\n${slowTable(samples)}\n\n` +
        "Each task did its work once. Vouch's target for the last column is at most 0.65.",
    );
    await writeReport(values.json, { machine, ...SLOW_HANDLERS, partitions: PARTITIONS, samples });
  } else if (values.scenes) {
    const figures: Figure[] = [];
    for (const scene of scenes) figures.push(...(await play(stage, scene, share)));
    console.log(`\n${figuresTable(figures)}\n\nEach task did its work once.`);
    await writeReport(values.json, { machine, figures });
  } else if (values.idle) {
    const partitions = IDLE_PARTITIONS * share;
    const cells = await measureIdle(stage, [{ name: "these sources" }, ...other], partitions, share);
    console.log(idleText(cells, partitions));
    await writeReport(values.json, { machine, partitions, cells });
  } else if (values.memory) {
    const shape = shapes[0]!;
    const run = await followMemory(stage, shape);
    console.log(
      `${numberText(tasks, 0)} no-op tasks with UUID ids and a check; nodes: ${shape.nodes}; ${shape.partitions} partitions; ` +
        `a window of ${numberText(shape.remember)} ids\n\n${memoryText(run)}`,
    );
    await writeReport(values.json, { machine, shape, ...run, verdict: judgeMemory(run) });
  } else {
    const growth = await measureGrowth(stage, shapes, tasks);
    console.log(growthText(growth));
    await writeReport(values.json, { machine, ...growth });
  }
}

async function followMemory(stage: Stage, { nodes, partitions, remember }: Shape): Promise<MemoryRun> {
  await fillTopic(stage.log, tasks, "uuid", { partitions });
  say(`the backlog is written after ${Math.round(performance.now() / 1_000)} s`);
  return takeSample("memory", async (name) => {
    const job = { name, topic: BENCH_TOPIC, tasks, slots: SLOTS, handlerMs: 0, hasCheck: true };
    await using cell = startCell(stage, job, { nodes, flags: ["--remember", String(remember)] });
    const { crew } = cell;
    const readings: Reading[] = [];
    const read = (): boolean => {
      const { handled } = crew;
      const isDue = handled >= Math.min(tasks, (readings.at(-1)?.handled ?? -Infinity) + tasks / READINGS);
      if (isDue) readings.push({ handled, megabytes: crew.pids.map((pid) => megabytesOf(pid)) });
      return handled >= tasks;
    };
    const { tasksPerSecond } = await measure(cell, () => crew.until("the last handler", read));
    say(`${numberText(tasksPerSecond)}/s`);
    const peaks = crew.pids.map((pid) => megabytesOf(pid, "VmHWM"));
    return { tasks, leader: (await cell.traffic()).leader, readings, peaks };
  });
}
