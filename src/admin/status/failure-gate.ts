/**
 * Decides whether a call of `onFailed` is made now, later, or not at all. A dead letter is about one record, but the
 * handler acts on a task id.
 *
 * Example: "order-7" is sent twice. The first record dies, and the second is running when that dead letter is read. A
 * call now would refund an order that is about to be shipped. So the call snoozes, which uses no attempt. If the second
 * record succeeds, the call is skipped. If it dies too, both calls are made.
 *
 * Invariant: a call is skipped only on stored evidence that its id is executed, or that another dead letter stands for
 * the same park. Any other call is made within `WAIT_MS_MAX` of its failure.
 */
import { isUserDefined, type Task, type TaskType } from "../../api/define.ts";
import { Snooze } from "../../api/outcome-errors.ts";
import { positionText } from "../../http-api/task-end.ts";
import { type FailedRecordFacts, readFailedRecordFacts } from "../../records/failure-call.ts";
import { isUnfinished } from "../../reports/task-state/id-state.ts";
import { answerWithin } from "../../util/waiting.ts";
import type { NodeWith } from "../node-handle.ts";
import { type EndSources, findEnds, type FoundEnd } from "./end-search.ts";
import { lookUpInIndex, readsToEnd } from "./indexed-rows.ts";
import { StatusRounds } from "./rounds.ts";

type Sources = EndSources & { readonly node: NodeWith<"cellClock"> };
type Verdict = "call" | "skip" | "wait" | "unsure";

const WAIT_MS_MAX = 3_600_000;
/** How long after a failure the cell may take to find out about its id, as when it first reads a long backlog. */
const UNSURE_MS_MAX = 30_000;
/** A call snoozes for as long as it has waited, within these bounds. */
const SNOOZE_MS = { min: 250, max: 300_000 };
const LOOK_UP_MS_MAX = 5_000;
/** The calls hold their slots meanwhile. A dead letter is written before its row, which this pause lets arrive. */
const ROUND_PAUSE_MS = 20;
const ROUNDS_FOR_ROW = 10;
/** Each node with calls reads this many records of a backlog, and keeps four bytes of each. */
const BACKLOG_MAX = 1_000_000;

/** Returns the type as a node runs it. The gate is created later than the runner. */
export function behindFailureGate(type: TaskType, gate: () => FailureGate): TaskType {
  if (isUserDefined(type)) return type;
  // The look-up takes its time from the handler's.
  const withinMs = Math.min(LOOK_UP_MS_MAX, type.handlerTimeoutMs / 2);
  return {
    ...type,
    async execute(call, context) {
      if (!(await gate().admits(call, withinMs))) return undefined;
      context.signal.throwIfAborted();
      return type.execute(call, context);
    },
  };
}

export class FailureGate {
  readonly #node: Sources["node"];
  readonly #rounds: StatusRounds<FoundEnd>;

  constructor(sources: Sources) {
    const node = (this.#node = sources.node);
    this.#rounds = new StatusRounds(async (topic, ids) => {
      await readsToEnd(node);
      const tasks = ids.map((id) => lookUpInIndex(node, topic, id));
      return findEnds(sources, topic, tasks, BACKLOG_MAX);
    }, ROUND_PAUSE_MS);
  }

  /** Returns false if the call is skipped. @throws Snooze if it waits */
  async admits(call: Task<unknown>, withinMs: number): Promise<boolean> {
    const failed = readFailedRecordFacts(call);
    if (failed.isRefused) return true;
    const verdict = await answerWithin(this.#lookUp(failed), withinMs).catch((): Verdict => "unsure");
    if (verdict === "call") return true;
    if (verdict === "skip") {
      const fields = { task: failed.position, taskId: failed.id };
      this.#node.options.log("info", "onFailed is not called: the id is executed, or was parked already", fields);
      return false;
    }
    // A dead letter without the time of its failure has the producer's timestamp, which can lie in the future.
    const waitedMs = Math.abs(this.#node.cellClock.nowMs() - call.timestampMs);
    const leftMs = (verdict === "wait" ? WAIT_MS_MAX : UNSURE_MS_MAX) - waitedMs;
    if (leftMs <= 0) return true;
    throw new Snooze(Math.min(Math.max(waitedMs, SNOOZE_MS.min), SNOOZE_MS.max, leftMs));
  }

  async #lookUp(failed: FailedRecordFacts): Promise<Verdict> {
    const { topic, id, position } = failed;
    for (let round = 1; ; round++) {
      const found = (await this.#rounds.ask(topic, [id], 0)).get(id)!;
      const awaitsRow = found.gap === "journal" || (found.record?.position === position && !found.record.isEntry);
      if (!awaitsRow || round === ROUNDS_FOR_ROW) return judge(failed, found);
    }
  }
}

function judge({ position, isParkedWithoutRun }: FailedRecordFacts, { state, rows, records, gap }: FoundEnd): Verdict {
  if (state === "executed") return "skip";
  if (isUnfinished(state)) return "wait";
  if (gap !== null) return "unsure";
  if (!isParkedWithoutRun || state !== "parked" || rows.every((row) => positionText(row) === position)) return "call";
  // The entry follows the journal by some seconds. Until then it can be that of a park which was closed since.
  const newest = rows.findLast(({ end }) => end === "parked" || end === "poison");
  const entry = records.find(
    (record) => record.state === "parked" && record.position === (newest && positionText(newest)),
  );
  if (entry === undefined) return "unsure";
  return entry.firstPark === position ? "call" : "skip";
}
