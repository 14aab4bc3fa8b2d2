/**
 * Finds the calls of `onFailed` about one task, for its story. A call is known by the position of its dead letter, and
 * the row of the failed task names at most its batch. So the dead letter is searched, also if the task is resolved by now.
 *
 * Example: a row says that payouts:3:17 has died, and names no batch. `seek-letter.ts` finds its dead letter at
 * payouts.dead:3:88. That position leads to the call's rows and follow-ups.
 */
import { isDeadOrParked, JournalOutcome } from "../../../core/protocol/outcomes.ts";
import type { LetterBatch } from "../../../core/protocol/runs.ts";
import { byTime } from "../../../admin/api/history.ts";
import { isSecondHand, positionText, type TaskEnd } from "../../../admin/api/task-end.ts";
import type { RelatedTask } from "../../../admin/api/task-runs.ts";
import type { FollowUpState, TaskStatus } from "../../../admin/api/task-story.ts";
import type { TaskType } from "../../../tasks/definition/task-type.ts";
import { readFailedRecordFacts, readFailureSource } from "../../../tasks/records/failure-call.ts";
import { candidateTaskIds } from "../../../tasks/records/task-id.ts";
import { type FollowUpFacts, followUpStates } from "../../../admin/task-state/follow-up-states.ts";
import type { NamedLog } from "../../../backends/task-log/partition-reader.ts";
import type { TaskRecord } from "../../../backends/task-log/task-log.ts";
import { describeError } from "../../../util/errors.ts";
import { answerWithin } from "../../../util/waiting.ts";
import { type LetterLog, readRange, seekLetter } from "../failed/seek-letter.ts";

export interface CallSource {
  readonly group: string;
  /** The cell's topics. A dead-letter topic is among them if its records are calls. */
  readonly topics: readonly string[];
  /** The definitions, as far as they are known. */
  readonly tasks?: readonly TaskType[];
  readonly logOf: (topic: string) => NamedLog;
  readonly partitionsOf: (topic: string) => Promise<number>;
  readonly lookUp: (task: RelatedTask) => Promise<FollowUpFacts>;
  readonly batchOf?: (failure: TaskEnd) => Promise<LetterBatch | undefined>;
}

interface FoundLetter extends RelatedTask {
  /** False if the task failed on a node without `onFailed`. Then there may be no call. */
  readonly expectsCall: boolean;
}

/** An id can fail any number of times, and each failure costs a search. */
const FAILURES_MAX = 4;
const SEARCH_MS = 2_000;
/** How many offsets on each side of a dead letter are read for its repeats. */
const NEAR_RECORDS = 16;
const NO_DETAILS = "onFailed may have sent follow-ups that are not shown: the journal has no details of its call";
const SKIPPED: TaskStatus = {
  state: "finished",
  outcome: "passed-by",
  text: "skipped: the id was executed, or was parked already",
};

/** Returns each call directly before its follow-ups, the oldest call first. `ends` are the task's journal rows. */
export async function findFailureCalls(
  ends: readonly TaskEnd[],
  source: CallSource,
): Promise<{ readonly calls: FollowUpState[]; readonly troubles: string[] }> {
  const rows = ends.filter((row) => isDeadOrParked(JournalOutcome[row.end]) && source.topics.includes(row.letterTopic));
  const failures = [...new Map(rows.toSorted(byTime).map((row) => [positionText(row), row])).values()];
  if (failures.length === 0) return { calls: [], troubles: [] };
  // Its topic may only share the dead-letter topic. Then only a dead letter that says so has a call, from an earlier release.
  const lacksOnFailed = source.tasks?.some(({ topic, onFailed }) => topic === failures[0]!.topic && !onFailed) === true;
  const troubles = new Set<string>();
  if (failures.length > FAILURES_MAX) troubles.add(`only the last ${FAILURES_MAX} calls of onFailed are shown`);
  const searches = failures.slice(-FAILURES_MAX).map(async (failure) => {
    const missing = `a call of onFailed may be missing: its dead letter in ${failure.letterTopic}`;
    const over = new AbortController();
    try {
      const found = await answerWithin(findLetters(failure, source, over.signal), SEARCH_MS);
      if (found.length === 0) troubles.add(`${missing} was not found, and may have expired`);
      return found;
    } catch (error) {
      over.abort();
      troubles.add(`${missing} cannot be read: ${describeError(error)}`);
      return [];
    }
  });
  const letters = (await Promise.all(searches)).flat().filter(({ expectsCall }) => expectsCall || !lacksOnFailed);
  if (lacksOnFailed && letters.length === 0) return { calls: [], troubles: [] };
  const filtered = new Set<string>();
  const followUps = letters.map(({ topic, id }) => ({ topic, id }));
  const states = await followUpStates({ topic: "", id: "", followUps }, async (task) => {
    const facts = await source.lookUp(task);
    if (!followUps.includes(task) || facts.status.state !== "finished") return facts;
    if (facts.row?.end === "filtered") filtered.add(task.id);
    if (!facts.row || isSecondHand(facts.row)) troubles.add(NO_DETAILS);
    return facts.row?.handlerSkipped ? { ...facts, status: SKIPPED } : facts;
  });
  const isNoCall = ({ id, state }: FollowUpState): boolean =>
    (state === "unknown" || filtered.has(id)) && letters.some((letter) => letter.id === id && !letter.expectsCall);
  return { calls: states.filter((each) => !isNoCall(each)), troubles: [...troubles] };
}

/** A crash can repeat the write, so one failure can have several dead letters. Those that lie together are found. */
async function findLetters(failure: TaskEnd, source: CallSource, signal: AbortSignal): Promise<FoundLetter[]> {
  const topic = failure.letterTopic;
  const log = source.logOf(topic);
  const length = await source.partitionsOf(topic);
  const ends = await Promise.all(Array.from({ length }, (_, partition) => log.topic.ends(partition)));
  const found = new Map<string, FoundLetter & { readonly partition: number; readonly offset: number }>();
  const take: LetterLog["take"] = (partition, letter) => {
    signal.throwIfAborted();
    if (!isLetterOf(letter, failure, source.group)) return;
    const { offset } = letter;
    const id = positionText({ topic, partition, offset });
    found.set(id, { topic, id, partition, offset, expectsCall: readFailureSource(letter).expectsCall });
  };
  const letters = { log, ends, take };
  const [named = -1, first = 0, count = 0] = (await source.batchOf?.(failure)) ?? [];
  if (ends[named] !== undefined) await readRange(letters, named, first - NEAR_RECORDS, first + count + NEAR_RECORDS);
  if (found.size === 0) {
    const isFound = (): boolean => found.size > 0;
    await seekLetter(letters, {
      position: positionText(failure),
      atMs: Date.parse(failure.at),
      isFound,
      distanceMax: Infinity,
    });
    const [hit] = found.values();
    if (hit !== undefined)
      await readRange(letters, hit.partition, hit.offset - NEAR_RECORDS, hit.offset + NEAR_RECORDS);
  }
  return [...found.values()].sort((a, b) => a.offset - b.offset);
}

/** Cells can share a dead-letter topic. And in a topic that was created again, another task can have the position. */
function isLetterOf(letter: TaskRecord, failure: TaskEnd, group: string): boolean {
  const { position, id } = readFailedRecordFacts(letter);
  if (position !== positionText(failure) || readFailureSource(letter).group !== group) return false;
  return id === "" || failure.taskId === null || [id, ...candidateTaskIds(id)].includes(failure.taskId);
}
