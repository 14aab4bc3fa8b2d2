/** Scenes for R34. checkers.isolated.test.ts plays them. */
import type { HistoryEventOf } from "../history.ts";
import type { Bench, Scene } from "./bench.ts";

const KEEPS_MS = 1_000;

interface Changes extends Partial<Pick<HistoryEventOf<"trimmed">, "topic" | "watermark" | "otherCommit">> {
  readonly ageMs?: number;
  readonly hasRun?: boolean;
}

/** Without changes, the deletion of the only record is allowed. */
function deletes(bench: Bench, { ageMs = KEEPS_MS, hasRun = true, ...changes }: Changes): void {
  bench.configure({ trimming: { keepsMs: KEEPS_MS, marked: ["tasks"], hasOtherCell: true } });
  const a = bench.node("a");
  bench.produce("t");
  if (hasRun) bench.land(bench.run(a, 0));
  bench.pass(ageMs);
  const place = { topic: "tasks", partition: 0, from: 0, to: 1 };
  bench.emit({ type: "trimmed", node: "a", pid: a.process.pid, ...place, watermark: 1, otherCommit: 1, ...changes });
}

function sceneWith(bad: Changes): Scene {
  return (bench, isBad) => deletes(bench, isBad ? bad : {});
}

export const trimScenes: Readonly<Record<string, Scene>> = {
  "R34: a record whose task has not run is deleted": sceneWith({ hasRun: false }),
  "R34: a record is deleted before its keeping time is over": sceneWith({ ageMs: KEEPS_MS - 1 }),
  "R34: a record of another cell's backlog is deleted": sceneWith({ otherCommit: 0 }),
  "R34: a record above the stored watermark is deleted": sceneWith({ watermark: 0 }),
  "R34: a record of a topic without the mark is deleted": sceneWith({ topic: "events" }),
};
