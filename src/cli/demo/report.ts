/** The result of `vouch demo`, and its text for a terminal. */
import type { DoubtsSettled } from "../../core/counters.ts";
import type { FaultCounts, Judgement } from "./proof.ts";

/** What `vouch demo --json` prints. */
export interface DemoResult
  extends FaultCounts, Pick<Judgement, "tasks" | "executed" | "executedTwice" | "lost" | "starts"> {
  readonly nodes: number;
  readonly doubts: Readonly<DoubtsSettled>;
  readonly seconds: number;
  /** Why the demo has failed. Empty if it has succeeded. */
  readonly complaints: readonly string[];
  /** Remarks that do not make it fail. */
  readonly notes: readonly string[];
}

const DOUBTS: Readonly<Record<keyof DoubtsSettled, string>> = {
  attestedExecuted: "another node had done it",
  waitedForHolder: "another node was doing it",
  checkedExecuted: "the check said: done",
  checkedNotExecuted: "the check said: not done, so it ran",
  falsePositive: "it was new after all, so it ran",
  committed: "it was committed already",
  regranted: "the node had not started it, so it ran",
  byPolicy: "onUnknown decided",
};

/** The verdict comes last, where a reader of a terminal looks for it. */
export function proofText(result: DemoResult, details: boolean): string {
  const { nodes, tasks, executed, executedTwice, nodesAdded, nodesKilled, executingAtKill } = result;
  const added = nodesAdded === 0 ? "" : " One of them joined on the way.";
  const killed = `One node was killed with kill -9 while it worked on ${executingAtKill} tasks.`;
  const verdict = [
    `${nodes} nodes worked on ${tasks} tasks.${added}`,
    ...(nodesKilled === 0 ? [] : [killed]),
    `${executed === tasks ? "Every task was done" : "NOT EVERY TASK WAS DONE"}: ${executed} of ${tasks}.`,
    executedTwice === 0 ? "No task was done twice." : `${executedTwice} TASKS WERE DONE TWICE.`,
  ];
  const complaints = result.complaints.map((complaint) => `  - ${complaint}`);
  const paragraphs = [
    result.notes.map((note) => `Note: ${note}`),
    details ? table(result) : [],
    verdict,
    complaints.length > 0 ? ["THE PROOF FAILS:", ...complaints] : [],
  ];
  return paragraphs
    .filter((lines) => lines.length > 0)
    .map((lines) => `\n${lines.join("\n")}\n`)
    .join("");
}

function table(result: DemoResult): string[] {
  const rows: (readonly [string, number])[] = [
    ["seconds", result.seconds],
    ["handler starts", result.starts],
  ];
  for (const key of Object.keys(DOUBTS) as (keyof DoubtsSettled)[])
    rows.push([`tasks in doubt: ${DOUBTS[key]}`, result.doubts[key]]);
  const width = Math.max(...rows.map(([name]) => name.length));
  const numbers = Math.max(...rows.map(([, value]) => String(value).length));
  return rows.map(([name, value]) => `  ${name.padEnd(width)}  ${String(value).padStart(numbers)}`);
}
