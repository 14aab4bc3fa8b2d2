import type { TaskReport } from "../../../../src/admin/api/task-answer.ts";
import type { TaskEnd } from "../../../../src/admin/api/task-end.ts";
import { defineCase } from "../harness/case.ts";
import type { LiveCell } from "../harness/cell.ts";
import { expectAllDone } from "../harness/expectations.ts";
import { logEntries, positionsIn } from "../harness/log-lines.ts";
import type { World } from "../harness/world.ts";

defineCase({
  name: "false-positives",
  title: "new task ids that the filter takes for known ones",
  full: { tasks: 400_000, more: 40_000, secondsMax: 30 },
  small: { tasks: 6_000, more: 600, secondsMax: 15 },
  async run(world, { tasks, more, secondsMax }) {
    const cell = await world.cell({ options: { remember: tasks, filterFalsePositiveRate: 0.49 } });
    await cell.load(tasks);
    await cell.start(2);
    await cell.committed();
    const [status] = await cell.statuses();
    const taken = 100 * status!.core.filterFalsePositiveRate;
    await cell.load(more);
    world.did(`${tasks} tasks fill a tiny filter; then ${more} new ones, without a check`);
    world.speed.expectAtMost("seconds until the new ones are done", await cell.committed(), secondsMax);
    world.expectAtLeast("percent of new ids that the filter takes for known", taken, 10);
    await expectAllDone(world, cell);
  },
});

/** All tasks succeed at once, except the last two: one needs a second attempt, and one dies. */
defineCase({
  name: "duplicates",
  title: "duplicates before and after a restart of all nodes, and questions about them",
  full: { tasks: 20_000 },
  small: { tasks: 300 },
  async run(world, { tasks }) {
    const cell = await world.cell({ tasks: { retry: { attempts: 2, delaysMs: [200] } } });
    await cell.load(tasks);
    await cell.load(1, () => ({ ms: 50, throws: 1 }));
    await cell.load(1, () => ({ throws: 2 }));
    await cell.start(2);
    await cell.committed();
    await cell.loadAgain(tasks);
    await cell.committed();
    expectDropped(world, cell, "");
    const codes = await cell.drainAll();
    world.expectEqual("exit codes", codes.join(" "), "0 0");
    const logged = cell.logLines().length;
    await cell.restartAll();
    await cell.joined();
    await cell.loadAgain(tasks);
    await cell.committed();
    world.did(`${tasks} tasks done, then sent again to other partitions; once more after all nodes were restarted`);
    expectDropped(world, cell, " after the restart", logged);
    await expectAnswers(world, cell);
  },
});

/**
 * Checks that no task ran twice, and that the log lines from `fromLine` on name the right first run of each duplicate.
 */
function expectDropped(world: World, cell: LiveCell, when: string, fromLine = 0): void {
  const again = [...cell.record.effects.values()].filter((times) => times > 1).length;
  world.expectEqual(`executed twice${when}`, again, 0);
  const entries = logEntries(cell.logLines().slice(fromLine)).filter(({ reason }) => reason === "duplicate");
  const told = entries.flatMap(({ tasks, first }) => {
    const firsts = String(first)
      .split(" ")
      .flatMap((range) => {
        const [places = "", at = ""] = range.split("@");
        return positionsIn(places).map((place) => `${place}@${at}`);
      });
    return positionsIn(String(tasks))
      .slice(0, firsts.length)
      .map((place, index) => [place, firsts[index]!] as const);
  });
  const isRight = ([place, first]: readonly [string, string]): boolean => {
    const [name = ""] = cell.taskAt(place)!.split("/").slice(-1);
    return first.startsWith(`${cell.positionOf(name)}@20`);
  };
  world.expectAtLeast(`duplicates whose first run a log line names${when}`, told.filter(isRight).length, 1);
  world.expectEqual(`wrong first runs in log lines${when}`, told.filter((each) => !isRight(each)).length, 0);
}

async function expectAnswers(world: World, cell: LiveCell): Promise<void> {
  const { topic } = cell;
  const retried = `task-${cell.produced - 2}`;
  const dead = `task-${cell.produced - 1}`;
  const endsOf = async (id: string): Promise<(TaskEnd | null)[]> => {
    const { records } = JSON.parse(await cell.ask("task", id, "--json")) as TaskReport;
    return records.map(({ end }) => end);
  };
  const positionOf = (end: Pick<TaskEnd, "partition" | "offset"> | null | undefined): string =>
    `${topic}:${end?.partition}:${end?.offset}`;

  const [end] = await endsOf(retried);
  world.expectEqual("task: place", positionOf(end), cell.positionOf(retried));
  world.expectEqual("task: attempt", end?.attempts ?? 0, 2);
  world.expectAtLeast("task: ms of the last attempt", end?.tookMs ?? 0, 45);
  const text = await cell.ask("task", retried);
  world.expectEqual(
    "task, as text",
    /UTC \(.* ago\): executed by n[12] in \d+ ms,\s+at\s+attempt\s+2/.test(text) ? "right" : text,
    "right",
  );
  const duplicates = (await endsOf("task-0")).filter((each) => each?.outcome === "duplicate");
  const firsts = new Set(duplicates.map((each) => positionOf(each!.first)));
  world.expectEqual("task: duplicates of task-0", duplicates.length, 2);
  world.expectEqual("task: their first record", [...firsts].join(" "), cell.positionOf("task-0"));

  const asked = ["history", topic, "--since", "1h", "--outcome", "dead"];
  const lines = (await cell.ask(...asked)).trim().split("\n");
  world.expectEqual(
    "history: dead tasks",
    lines.filter((line) => line.includes(`(task ${dead})  dead after 2`)).length,
    1,
  );
  world.expectEqual("history: lines", lines.length, 1);
  const { taskId } = JSON.parse(await cell.ask(...asked, "--json")) as TaskEnd;
  world.expectEqual("history --json: task id", String(taskId), dead);
}
