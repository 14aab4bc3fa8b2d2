/**
 * Finds out what became of a task's follow-ups, and of theirs in turn, for its story. A chain can be endless, and can
 * lead back to its start. So each task is looked up once, the nearest first, up to a number of tasks and a time.
 */
import type { TaskEnd } from "../api/task-end.ts";
import type { RelatedTask, TaskDetails } from "../api/task-runs.ts";
import type { FollowUpState, TaskStatus } from "../api/task-story.ts";
import { describeError } from "../../util/errors.ts";
import { endsWithin } from "../../util/waiting.ts";

type Sent = Pick<TaskDetails, "followUps" | "hasMoreFollowUps">;

/** What became of a task, and what it has sent. */
export interface FollowUpFacts extends Partial<Sent> {
  readonly status: TaskStatus;
  /** The journal row that the status comes from, if any. */
  readonly row?: TaskEnd | null;
}

interface Branch {
  readonly task: RelatedTask;
  facts: FollowUpFacts;
  readonly children: Branch[];
  isCut: boolean;
}

export const FOLLOW_UPS_MAX = 60;
const LOOK_UPS_AT_ONCE = 5;
const WITHIN_MS = 2_500;
const LATE: FollowUpFacts = { status: { state: "unknown", text: "unknown: it was not looked up in time" } };

/** Returns the follow-ups, each directly before its own. All of `story.followUps` are among them. */
export async function followUpStates(
  story: Pick<Sent, "followUps"> & RelatedTask,
  lookUp: (task: RelatedTask) => Promise<FollowUpFacts>,
): Promise<FollowUpState[]> {
  const nameOf = ({ topic, id }: RelatedTask): string => `${topic} ${id}`;
  const toBranch = (task: RelatedTask): Branch => ({ task, facts: LATE, children: [], isCut: false });
  const roots = story.followUps.map(toBranch);
  const queue = [...roots];
  const seen = new Set([story, ...story.followUps].map(nameOf));
  const endsAt = performance.now() + WITHIN_MS;
  for (let done = 0; done < queue.length && performance.now() < endsAt;) {
    const some = queue.slice(done, done + LOOK_UPS_AT_ONCE);
    done += some.length;
    const lookUps = some.map(async (branch) => {
      branch.facts = await lookUp(branch.task).catch((error: unknown) => ({
        status: { state: "unknown" as const, text: `unknown: ${describeError(error)}` },
      }));
    });
    await endsWithin(Promise.all(lookUps), endsAt - performance.now());
    for (const branch of some) {
      const unseen = (branch.facts.followUps ?? []).filter((task) => !seen.has(nameOf(task)));
      branch.children.push(...unseen.slice(0, Math.max(0, FOLLOW_UPS_MAX - queue.length)).map(toBranch));
      branch.isCut = branch.facts.hasMoreFollowUps === true || branch.children.length < unseen.length;
      for (const { task } of branch.children) seen.add(nameOf(task));
      queue.push(...branch.children);
    }
  }
  return flatten(roots, 1);
}

function flatten(branches: readonly Branch[], depth: number): FollowUpState[] {
  return branches.flatMap(({ task, facts, children, isCut }) => [
    { ...task, depth, ...facts.status, hasMoreFollowUps: isCut },
    ...flatten(children, depth + 1),
  ]);
}

/** A handler can send to any topic, but the cell knows only the tasks of its own. */
export function foreignFollowUp(topic: string): FollowUpFacts {
  return { status: { state: "unknown", text: `unknown: this cell does not run ${topic}` } };
}
