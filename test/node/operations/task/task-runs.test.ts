import { expect, test } from "bun:test";
import type { CheckAnswer } from "../../../../src/core/protocol/events.ts";
import { runHere } from "../../../cli/run-here.ts";
import { EmbeddedCell, LOCAL, tasksOf } from "../../../support/embedded-cell.ts";

test("`task` counts the runs and the check's answers, also across moves to .later", async () => {
  await using cell = await EmbeddedCell.open();
  const topics = ["slow", "refused", "unsure", "healthy"];
  for (const topic of topics) await cell.produce(topic, [{ value: "{}", headers: { "task-id": topic } }]);
  const timingOut = (topic: string, ...answers: CheckAnswer[]): Parameters<typeof tasksOf>[1] => ({
    topic,
    handlerTimeoutMs: 30,
    effectSettleMs: 0,
    retry: { attempts: 5, delaysMs: [1] },
    // On a slow machine, the signal can be aborted before a listener is added.
    async execute(_, { signal }) {
      while (!signal.aborted) await Bun.sleep(5);
    },
    check: () => answers.shift()!,
  });
  const seen: string[][] = [];
  const tasks = tasksOf(
    timingOut("slow", "not-executed", "not-executed", "executed"),
    timingOut("unsure", "unknown", "executed"),
    {
      topic: "refused",
      retry: { attempts: 5, delaysMs: [1] },
      execute({ headers }) {
        if (seen.push(Object.keys(headers)) < 4) throw Object.assign(new Error("refused"), { code: "ECONNREFUSED" });
      },
    },
    { topic: "healthy" },
  );
  const node = await cell.start(tasks, { httpListen: LOCAL, checkBackoffMs: 10 });
  const ended = async (id: string) => {
    for (; ; await Bun.sleep(50)) {
      const report = JSON.parse((await runHere(["task", id, "--json", "--node", `http://${node.httpAddress}`])).out);
      if (["checked", "executed"].includes(report.state)) return report.records[0];
    }
  };

  const slow = await ended("slow");
  expect(slow.text).toEndWith('3 runs are known; its check answered "not-executed" 2 times, then "executed"');
  expect(slow).toMatchObject({ end: { attempts: 3, runs: { count: 3, checkedNotExecuted: 2, checkedUnknown: 0 } } });
  expect((await ended("unsure")).text).toEndWith(
    '1 run is known; its check answered "unknown" or nothing 1 time, then "executed"',
  );
  expect((await ended("refused")).text).toMatch(/executed by a.*, at attempt 4$/);
  expect(seen.at(-1)).toEqual(["task-id"]);
  expect((await ended("healthy")).end).not.toHaveProperty("runs");
});
