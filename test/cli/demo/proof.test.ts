import { describe, expect, test } from "bun:test";
import * as fc from "fast-check";
import type { DoubtsSettled } from "../../../src/core/counters.ts";
import { formatLine, parseLine, type EffectLine } from "../../../src/cli/demo/effect-record.ts";
import {
  listViolations,
  type FaultCounts,
  listMissingFaults,
  type Judgement,
  judge,
  RunningTasks,
} from "../../../src/cli/demo/proof.ts";

/** "s a 1 5" means: task a starts in process 1 with token 5. "e a 1 5" is the effect of that run. */
function lines(...texts: string[]): EffectLine[] {
  return texts.map((text) => {
    const [kind, taskId = "", pid, token = "0"] = text.split(" ");
    return { kind: kind === "s" ? "start" : "effect", taskId, node: `n${pid}`, pid: Number(pid), token };
  });
}

function judged(produced: string[], ...texts: string[]): Judgement {
  return judge(lines(...texts), produced);
}

describe("the judge", () => {
  test("accepts a record in which each task has one effect", () => {
    const judgement = judged(["a", "b"], "s a 1 1", "s b 2 2", "e b 2 2", "e a 1 1");
    expect(judgement).toMatchObject({ tasks: 2, executed: 2, executedTwice: 0, lost: 0, starts: 2 });
    expect(listViolations(judgement, 0)).toEqual([]);
  });

  test("counts a task with two effects as executed twice", () => {
    const judgement = judged(["a", "b"], "s a 1 1", "e a 1 1", "s a 2 2", "e a 2 2", "s b 1 1", "e b 1 1", "e b 1 1");
    expect(judgement).toMatchObject({ executed: 2, executedTwice: 2, lost: 0 });
    expect(judgement.ids.executedTwice).toEqual(["a", "b"]);
    expect(listViolations(judgement, 0)).toEqual(["2 task(s) executed twice: a b"]);
  });

  test("counts a task without an effect as lost", () => {
    const judgement = judged(["a", "b"], "s a 1 1", "s b 1 2", "e b 1 2");
    expect(judgement).toMatchObject({ executed: 1, lost: 1 });
    expect(listViolations(judgement, 0)).toEqual(["1 produced task(s) without an effect (lost): a"]);
  });

  test("accepts a second start if there is one effect", () => {
    expect(listViolations(judged(["a"], "s a 1 1", "s a 2 2", "e a 2 2"), 0)).toEqual([]);
  });

  test("reports the effect of a task that was not produced", () => {
    const judgement = judged(["a"], "s x 1 1", "e x 1 1");
    expect(judgement).toMatchObject({ tasks: 1, executed: 0, lost: 1, foreign: 1 });
    expect(listViolations(judgement, 0)).toHaveLength(2);
  });

  test("reports an effect without a start in the same process", () => {
    expect(judged(["a"], "e a 1 1").withoutStart).toBe(1);
    expect(judged(["a"], "s a 1 1", "e a 2 1").withoutStart).toBe(1);
  });

  test("reports a token that is lower than the one before, but not an equal one", () => {
    expect(judged(["a"], "s a 1 2", "s a 2 1", "e a 1 2")).toMatchObject({ tokensFell: 1, executedTwice: 0 });
    expect(judged(["a"], "s a 1 2", "s a 1 2", "e a 1 2").tokensFell).toBe(0);
  });

  test("counts all tasks of an empty record as lost, and complains if no task was produced", () => {
    expect(judged(["a", "b"])).toMatchObject({ executed: 0, lost: 2 });
    expect(listViolations(judged([]), 0)).toEqual(["1 no task was produced"]);
  });

  test("reports damaged lines", () => {
    expect(listViolations(judged(["a"], "s a 1 1", "e a 1 1"), 3)).toEqual(["3 damaged line(s) in the record"]);
  });

  test("names at most ten examples", () => {
    const produced = Array.from({ length: 25 }, (_, index) => `t${index}`);
    const judgement = judged(produced);
    expect(judgement.lost).toBe(25);
    expect(listViolations(judgement, 0)[0]).toEndWith("t9 …");
  });

  test("gives the same numbers as a simple count, for any record", async () => {
    const run = fc.record({ task: fc.integer({ min: 0, max: 12 }), effects: fc.integer({ min: 0, max: 3 }) });
    await fc.assert(
      fc.property(fc.array(run, { maxLength: 30 }), (runs) => {
        const produced = Array.from({ length: 10 }, (_, index) => `t${index}`);
        const record = runs.flatMap(({ task, effects }) => [
          `s t${task} 1 1`,
          ...Array.from({ length: effects }, () => `e t${task} 1 1`),
        ]);
        const sums = produced.map((id) =>
          runs.filter(({ task }) => `t${task}` === id).reduce((sum, { effects }) => sum + effects, 0),
        );
        const judgement = judged(produced, ...record);
        expect(judgement.executed).toBe(sums.filter((sum) => sum > 0).length);
        expect(judgement.executedTwice).toBe(sums.filter((sum) => sum > 1).length);
        expect(judgement.lost).toBe(sums.filter((sum) => sum === 0).length);
      }),
      { numRuns: 200 },
    );
  });
});

describe("notes about faults", () => {
  const faults: FaultCounts = { nodesAdded: 1, nodesKilled: 1, executingAtKill: 3 };
  const doubts: DoubtsSettled = {
    attestedExecuted: 1,
    waitedForHolder: 0,
    checkedExecuted: 0,
    checkedNotExecuted: 1,
    falsePositive: 5,
    committed: 5,
    regranted: 5,
    byPolicy: 5,
  };

  test("name each fault that did not happen", () => {
    expect(listMissingFaults(faults, doubts)).toEqual([]);
    expect(listMissingFaults({ ...faults, nodesAdded: 0 }, doubts)).toEqual(["no node was added"]);
    expect(listMissingFaults({ ...faults, nodesKilled: 0 }, doubts)).toEqual(["no node was killed"]);
    expect(listMissingFaults({ ...faults, executingAtKill: 0 }, doubts)).toEqual([
      "the killed node was executing nothing",
    ]);
    expect(listMissingFaults(faults, { ...doubts, attestedExecuted: 0 })[0]).toContain("attestation");
    expect(listMissingFaults(faults, { ...doubts, checkedNotExecuted: 0 })[0]).toContain("check");
  });

  test("do not depend on the kind of attestation or on the check's answer", () => {
    const other = { ...doubts, attestedExecuted: 0, waitedForHolder: 1, checkedNotExecuted: 0, checkedExecuted: 1 };
    expect(listMissingFaults(faults, other)).toEqual([]);
  });
});

test("starts without an effect are counted per process", () => {
  const open = new RunningTasks();
  open.take(lines("s a 1", "s b 1", "s c 2", "e a 1"));
  expect([...open.of(1)]).toEqual(["b"]);
  open.take(lines("e b 1", "s d 1"));
  expect([...open.of(1)]).toEqual(["d"]);
  expect(open.of(2).size).toBe(1);
  expect(open.of(3).size).toBe(0);
});

test("a line is read as it was written, and other texts are refused", () => {
  const line: EffectLine = { kind: "effect", taskId: "task-7", node: "n1", pid: 42, token: "0001-0002" };
  expect(parseLine(formatLine(line).trimEnd())).toEqual(line);
  const wrong = ["", "effect a n1 x t", "effect a n1 1", "effect a n1 1 t t", "begin a n1 1 t", "xeffect a n1 1 t"];
  for (const text of wrong) expect(parseLine(text)).toBeNull();
});
