/** How to bring the task `ID` to each wait and each end. A new `WaitReason` or `JournalOutcome` needs an entry here. */
import type { TaskContext } from "../../../src/api/define.ts";
import { FailedForGood, NothingHappened, OutcomeUnknown, Snooze } from "../../../src/api/outcome-errors.ts";
import type { JournalOutcome } from "../../../src/core/protocol/outcomes.ts";
import type { WaitReason } from "../../../src/inspect/wait-reasons.ts";
import { rejectOnAbort } from "../../../src/util/waiting.ts";
import { FIRST_TOPIC } from "../partition-numbers.ts";
import type { Simulation } from "../simulation.ts";
import { DAY_MS, hitBug, ID, refuseConnection, throttleForADay, type Trouble } from "./incident.ts";
import { vouch } from "./terminal.ts";

export interface Scene extends Trouble {
  /** By default, it sends the task. */
  readonly begin?: (cell: Simulation) => void;
  /** Set if the wait or the end exists only with a check, or only without one. */
  readonly hasCheck?: boolean;
}

/** The scenes, or why there is none. */
export type Staging = Scene | readonly Scene[] | string;

const BRIEF = "it is over before a command could be typed";
const OF_THE_CELL = "it is about the node or its servers, and no command about a task ends it";
const UNTRIED = 'the commands treat it like "topic-slots"';
const RETRY = 'the commands treat it like "back-off" or "back-off-in-doubt"';
const NO_END = "the row is a step, and another one says what has become of the task";

export const send = (cell: Simulation): void => void cell.produce(0, ID, 1, { key: "acme" });
const behind =
  (count: number, key?: string) =>
  (cell: Simulation): void => {
    for (let i = 0; i < count; i++) cell.produce(0, `t${i}`, i, { key: key ?? `k${i}` });
    send(cell);
  };
const delayed =
  (delayMs: number) =>
  (cell: Simulation): void =>
    void cell.produce(0, ID, 1, { delayMs });
const command =
  (name: string, ...words: string[]) =>
  (cell: Simulation): void =>
    void vouch(cell, name, FIRST_TOPIC, ...words);
const inTurn =
  (...steps: ((cell: Simulation) => void)[]) =>
  (cell: Simulation): void => {
    for (const step of steps) {
      step(cell);
      cell.advance(5_000);
    }
  };
const restart = (cell: Simulation): void => {
  cell.drain("a");
  cell.until(() => !cell.isAlive("a"), 60_000);
  cell.start("a");
};
const sendAnother = (cell: Simulation): void => void cell.produce(1, ID, 2);

const failCleanly = () => Promise.reject(new NothingHappened("not sent"));
const loseAnswer = () => Promise.reject(new OutcomeUnknown("no answer"));
const snooze = () => Promise.reject(new Snooze(DAY_MS));
const askForPause = () =>
  Promise.try(throttleForADay).catch((cause: unknown) => Promise.reject(new NothingHappened("429", { cause })));
const busy = (options: object = {}): Scene => ({
  work: ({ signal }: TaskContext) => rejectOnAbort(signal),
  options: { handlerTimeoutMs: 3_600_000, ...options },
});

const ORDER = { order: "key" };
const SLOW_RETRY = { retryBackoffMs: 3_600_000, retryBackoffMaxMs: 3_600_000 };
const UNDECIDED: Scene = { work: loseAnswer, check: () => "unknown" };
const HOPELESS: Scene = { work: () => Promise.reject(new FailedForGood("no such account")) };

export const WAITS: Readonly<Record<WaitReason, Staging>> = {
  paused: { begin: inTurn(command("pause", "--why", "repairs"), send) },
  "cell-slots": { ...busy(), begin: inTurn(command("limit", "--concurrency", "1"), behind(1)) },
  "cell-rate": { begin: inTurn(command("limit", "--per-second", "1"), behind(100)) },
  "topic-slots": { ...busy({ concurrency: 1 }), begin: behind(1) },
  "node-slots": { ...busy(), begin: behind(1_100) },
  "circuit-breaker": {
    work: loseAnswer,
    options: { concurrency: 2 },
    begin(cell) {
      behind(130)(cell);
      for (let i = 0; i < 70; i++) cell.produce(0, `after${i}`, i, { key: `after${i}` });
    },
    hasCheck: false,
  },
  failing: { work: refuseConnection, options: { concurrency: 2 }, begin: behind(300) },
  handler: busy(),
  check: { work: hitBug, check: () => Bun.sleep(5_000).then(() => "not-executed"), hasCheck: true },
  settling: { work: loseAnswer },
  "settling-before-move": { work: throttleForADay, hasCheck: true },
  "run-at": { begin: delayed(25_000) },
  snooze: { work: snooze, options: ORDER },
  "inherited-time": { work: snooze, options: ORDER, begin: inTurn(send, restart) },
  "back-off": { work: failCleanly, options: { ...ORDER, ...SLOW_RETRY } },
  "back-off-in-doubt": { work: loseAnswer, options: { ...ORDER, ...SLOW_RETRY } },
  "service-down": { work: askForPause, options: ORDER },
  "check-undecided": { ...UNDECIDED, hasCheck: true },
  "check-unanswered": { work: loseAnswer, check: refuseConnection, hasCheck: true },
  "key-rate": { options: { limits: { perKey: { perSecond: 0.05 } } }, begin: behind(1, "acme") },
  "key-concurrency": { ...busy({ limits: { perKey: { concurrency: 1 } } }), begin: behind(1, "acme") },
  "key-predecessor": { work: throttleForADay, options: ORDER, begin: behind(1, "acme") },
  duplicate: { ...busy(), begin: inTurn(send, send) },

  "read-ahead": UNTRIED,
  key: UNTRIED,
  "call-refused": UNTRIED,
  "key-breaker": UNTRIED,
  "key-rival": UNTRIED,
  "key-backlog": UNTRIED,
  outage: RETRY,
  "retry-slots": RETRY,
  "check-slots": RETRY,
  "poison-guard": RETRY,
  "next-question": RETRY,
  "slow-start": BRIEF,
  "over-reserved": BRIEF,
  repeats: BRIEF,
  turn: BRIEF,
  "turn-under-rate": BRIEF,
  "turn-under-slots": BRIEF,
  verdict: BRIEF,
  "side-write": BRIEF,
  commit: BRIEF,
  "key-round": BRIEF,
  "key-commit": BRIEF,
  "key-unread": BRIEF,
  "first-commit": BRIEF,
  "leader-answer": BRIEF,
  draining: OF_THE_CELL,
  rebalance: OF_THE_CELL,
  "not-admitted": OF_THE_CELL,
  "no-lease": OF_THE_CELL,
  watchdog: OF_THE_CELL,
  "pauses-unknown": OF_THE_CELL,
  stopped: OF_THE_CELL,
  "partition-unknown": OF_THE_CELL,
  "limits-unknown": OF_THE_CELL,
  "commits-unanswered": OF_THE_CELL,
  "leader-silent": OF_THE_CELL,
  "table-full": OF_THE_CELL,
  "cell-slots-withheld": OF_THE_CELL,
  "side-write-failed": OF_THE_CELL,
  "key-former-owner": OF_THE_CELL,
};

export const ENDS: Readonly<Record<keyof typeof JournalOutcome, Staging>> = {
  executed: {},
  checked: { work: loseAnswer, check: () => "executed", hasCheck: true },
  duplicate: { begin: inTurn(send, send) },
  dropped: { ...UNDECIDED, options: { onUnknown: "drop" } },
  dead: { work: hitBug, options: { attemptsMax: 1 } },
  deadUnclear: {
    ...UNDECIDED,
    work: ({ attempt }) => (attempt === 1 ? loseAnswer() : failCleanly()),
    options: { onUnknown: "execute", attemptsMax: 2 },
  },
  parked: UNDECIDED,
  conflict: { begin: inTurn(send, sendAnother) },
  invalid: { refusesPayloads: true },
  failedForGood: HOPELESS,
  poison: { ...busy(), begin: inTurn(send, command("abort", ID)) },
  postponed: [
    { begin: delayed(DAY_MS) },
    { work: snooze },
    { work: askForPause, begin: inTurn(send, (cell) => cell.advance(150_000)) },
    { work: failCleanly, options: SLOW_RETRY },
  ],
  postponedUnclear: [
    { work: throttleForADay, hasCheck: true },
    { work: throttleForADay, hasCheck: true, begin: inTurn(send, command("pause", "--why", "repairs")) },
    { ...UNDECIDED, options: SLOW_RETRY },
    { ...UNDECIDED, options: { ...SLOW_RETRY, onUnknown: "execute" } },
  ],
  hanging: { work: () => Bun.sleep(DAY_MS), options: { handlerTimeoutMs: 1_000 } },
  happened: { ...HOPELESS, begin: inTurn(send, command("close", ID, "--happened")) },
  notHappened: { ...HOPELESS, begin: inTurn(send, command("close", ID, "--did-not-happen")) },
  dismissed: { begin: inTurn(send, sendAnother, command("close", ID, "--did-not-happen")) },
  cancelled: { begin: inTurn(delayed(DAY_MS), command("cancel", ID)) },
  rescheduled: {
    work: throttleForADay,
    begin: inTurn(send, command("reschedule", ID, "--run-at", "2024-01-01T00:00:00Z")),
  },
  tooLate: { ...UNDECIDED, options: SLOW_RETRY, begin: inTurn(send, command("cancel", ID)) },

  passedBy: "the record is no task of this cell",
  filtered: "the record is no task",
  executedElsewhere: NO_END,
  failedElsewhere: NO_END,
  unclearElsewhere: NO_END,
  hangEnded: NO_END,
  decided: NO_END,
  stale: NO_END,
  cancelling: NO_END,
};
