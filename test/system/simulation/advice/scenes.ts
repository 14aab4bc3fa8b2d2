/** How to bring the task `ID` to each wait and each end. A new `WaitReason` or `JournalOutcome` needs an entry here. */
import type { TaskContext } from "../../../../src/tasks/definition/define.ts";
import {
  FailedForGood,
  flagAsUncounted,
  NothingHappened,
  OutcomeUnknown,
  Snooze,
} from "../../../../src/tasks/errors/outcome-errors.ts";
import type { NodeConfig } from "../../../../src/config/option-table.ts";
import type { JournalOutcome } from "../../../../src/core/protocol/outcomes.ts";
import type { WaitReason } from "../../../../src/node/inspect/wait-reasons.ts";
import { rejectOnAbort } from "../../../../src/util/waiting.ts";
import { FIRST_TOPIC } from "../partition-numbers.ts";
import { ORDERED } from "../receivers/default-cell.ts";
import type { Simulation } from "../simulation.ts";
import { DAY_MS, hitBug, ID, refuseConnection, respondBusyForADay, throttleForADay, type Trouble } from "./incident.ts";
import { vouch } from "./terminal.ts";

type Step = (cell: Simulation) => void;

export interface Scene extends Trouble {
  /** By default, it sends the task. */
  readonly begin?: Step;
  /** Set if the wait or the end exists only with a check, or only without one. */
  readonly hasCheck?: boolean;
  /** The wait lasts only for one round trip, so the test must look for it often. */
  readonly isBrief?: true;
  /** The task is about to be dead or parked, so advice that excepts such a task does not apply. */
  readonly isAboutToEnd?: true;
  /** Ends a fault that keeps the node from storing a result. Until then, a command may answer "pending". */
  readonly repairCell?: Step;
}

/** The scenes, or why there is none. */
export type Staging = Scene | readonly Scene[] | string;

/** `follow.isolated.test.ts` checks this claim. */
export const NO_ADVICE = "no text about this reason suggests a command";
const NO_END = "the row is a step, and another one says what has become of the task";

export const send = (cell: Simulation): void => void cell.produce(0, ID, 1, { key: "acme" });
const others =
  (count: number, key?: string) =>
  (cell: Simulation): void => {
    for (let i = 0; i < count; i++) cell.produce(0, `t${i}`, i, { key: key ?? `k${i}` });
  };
const behind =
  (count: number, key?: string) =>
  (cell: Simulation): void => {
    others(count, key)(cell);
    send(cell);
  };
/** The node gets its part of a limit, but no task starts before a commit has reserved it. */
const behindCommit =
  (count: number) =>
  (cell: Simulation): void => {
    cell.kafka.setGroupAway(true);
    behind(count)(cell);
    cell.advance(700);
    cell.kafka.setGroupAway(false);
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
  (...steps: Step[]) =>
  (cell: Simulation): void => {
    for (const step of steps) {
      step(cell);
      cell.advance(5_000);
    }
  };
/** Unlike `inTurn`, it lets no time pass after the last step. */
const after =
  (first: Step, last: Step): Step =>
  (cell) => {
    inTurn(first)(cell);
    last(cell);
  };
const awaitHandler = (cell: Simulation): void =>
  void cell.until(() => (cell.nodes.get("a")!.core?.member.state.slots.topics[0]?.running ?? 0) > 0, 120_000);
const restart = (cell: Simulation): void => {
  cell.drain("a");
  cell.until(() => !cell.isAlive("a"), 60_000);
  cell.start("a");
};
const restartWith =
  (config: Partial<NodeConfig>) =>
  (cell: Simulation): void => {
    cell.configure("a", config);
    restart(cell);
  };
const crash = (cell: Simulation): void => {
  cell.kill("a");
  cell.start("a");
};
const moveTo =
  (node: string) =>
  (cell: Simulation): void =>
    cell.kafka.move(0, node);
const refuseCommits = (cell: Simulation): void => void (cell.kafka.brokers.commitTrouble.fatal = 1);
const loseCommits = (cell: Simulation): void => void (cell.kafka.brokers.commitTrouble.unknownLost = 1);
const repairKafka = ({ kafka: { brokers } }: Simulation): void => {
  Object.assign(brokers.commitTrouble, { fatal: 0, unknownLost: 0 });
};
const failWrites = (cell: Simulation): void => void (cell.kafka.brokers.sendTrouble.failed = 1);
const sendHealthy = (cell: Simulation): void => void cell.produce(0, "healthy", 1, { key: "other" });
const sendWithoutId = (cell: Simulation): void => void cell.produce(0, null, 1, { key: "acme" });
const sendAnother = (cell: Simulation): void => void cell.produce(1, ID, 2);

const takes = (ms: number) => () => Bun.sleep(ms);
const failCleanly = () => Promise.reject(new NothingHappened("not sent"));
const failForGood = () => Promise.reject(new FailedForGood("no such account"));
const loseAnswer = () => Promise.reject(new OutcomeUnknown("no answer"));
const failWithItsBatch = () => Promise.reject(flagAsUncounted(new Error("HTTP 429", { cause: respondBusyForADay() })));
const snooze = () => Promise.reject(new Snooze(DAY_MS));
const askForPause = () =>
  Promise.try(throttleForADay).catch((cause: unknown) => Promise.reject(new NothingHappened("429", { cause })));
const busy = (options: object = {}): Scene => ({
  work: ({ signal }: TaskContext) => rejectOnAbort(signal),
  options: { handlerTimeoutMs: 3_600_000, ...options },
});

const SLOW_RETRY = { retry: { attempts: 5, delaysMs: [3_600_000] } };
const UNDECIDED: Scene = { work: loseAnswer, check: () => "unknown" };
const HOPELESS: Scene = { work: failForGood };
const SLOW_CHECK: Scene = { work: hitBug, check: () => Bun.sleep(5_000).then(() => "not-executed"), hasCheck: true };
const SHORT_READ_AHEAD = { uncommittedSpanMax: 16, claimBatchMax: 16 };

export const WAITS: Readonly<Record<WaitReason, Scene | typeof NO_ADVICE>> = {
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
  check: SLOW_CHECK,
  settling: { work: loseAnswer },
  "settling-before-move": { work: throttleForADay, hasCheck: true },
  "run-at": { begin: delayed(25_000) },
  snooze: { work: snooze, options: ORDERED },
  "inherited-time": { work: snooze, options: ORDERED, begin: inTurn(send, restart) },
  "retry-delay": { work: failCleanly, options: { ...ORDERED, onError: "unknown", retry: { delaysMs: [3_600_000] } } },
  "back-off-in-doubt": { work: failWithItsBatch, options: ORDERED, hasCheck: true },
  "service-down": { work: askForPause, options: ORDERED },
  "check-undecided": { ...UNDECIDED, hasCheck: true },
  "check-unanswered": { work: loseAnswer, check: refuseConnection, options: ORDERED, hasCheck: true },
  "key-rate": { options: { limits: { perKey: { perSecond: 0.05 } } }, begin: behind(1, "acme") },
  "key-concurrency": { ...busy({ limits: { perKey: { concurrency: 1 } } }), begin: behind(1, "acme") },
  "key-predecessor": { work: throttleForADay, options: ORDERED, begin: behind(1, "acme") },
  duplicate: { ...busy(), begin: inTurn(send, send) },
  "read-ahead": { work: takes(10_000), begin: inTurn(restartWith(SHORT_READ_AHEAD), behind(16)) },
  key: { ...busy(ORDERED), begin: behind(1, "acme") },
  "call-refused": { work: askForPause, isBatched: true, begin: after(others(3), send) },
  "key-breaker": {
    work: (_, { key }) => String(key) === "acme" && refuseConnection(),
    options: { concurrency: 2 },
    begin: inTurn(others(100, "acme"), sendHealthy, send),
  },
  "key-delay": {
    work: failCleanly,
    options: { coalesce: true, ...SLOW_RETRY },
    begin: inTurn(sendWithoutId, sendWithoutId, send),
  },
  "key-rival": {
    ...busy(ORDERED),
    work: ({ signal }, _, callsBefore) => (callsBefore === 0 ? failForGood() : rejectOnAbort(signal)),
    begin: inTurn(others(1, "acme"), command("rerun", "t0"), send),
  },
  "key-backlog": {
    work: takes(6_000),
    options: { limits: { perKey: { concurrency: 4 } } },
    begin: after(inTurn(restartWith(SHORT_READ_AHEAD), others(40, "acme")), send),
    isBrief: true,
  },
  "retry-slots": {
    ...busy({ concurrency: 10 }),
    work: ({ attempt, signal }) => (attempt === 1 ? failCleanly() : rejectOnAbort(signal)),
    begin: inTurn(others(9), send),
  },
  "check-slots": { ...SLOW_CHECK, begin: inTurn(restartWith({ checkConcurrency: 1 }), others(3), send) },
  "poison-guard": {
    work: takes(15_000),
    options: { onUnknown: "execute" },
    begin: inTurn(restartWith({ unknownMax: 2 }), behind(1), crash, awaitHandler, crash),
  },
  "next-question": { ...busy(), begin: after(send, crash) },
  "leader-answer": { work: loseAnswer, nodes: 3, begin: after(inTurn(restart, moveTo("a")), send), isBrief: true },
  "first-commit": {
    work: loseAnswer,
    options: { effectSettleMs: 4_000 },
    begin(cell) {
      send(cell);
      cell.advance(1_000);
      loseCommits(cell);
      cell.kafka.rebalance();
    },
    repairCell: repairKafka,
  },
  "side-write": { ...HOPELESS, isBrief: true, isAboutToEnd: true },
  "side-write-failed": { ...HOPELESS, begin: inTurn(failWrites, send), isAboutToEnd: true },
  "turn-under-rate": { begin: after(command("limit", "--per-second", "5"), behindCommit(100)), isBrief: true },
  "turn-under-slots": {
    ...busy(),
    begin: after(command("limit", "--concurrency", "1"), behindCommit(5)),
    isBrief: true,
  },
  "cell-slots-withheld": {
    ...busy(),
    nodes: 3,
    begin: inTurn(moveTo("c"), command("limit", "--concurrency", "1"), behind(5), (cell) => cell.stop("c")),
  },
  stopped: {
    work: takes(1_000),
    options: { concurrency: 1 },
    begin: inTurn(behind(30), refuseCommits),
    repairCell: inTurn(repairKafka, restart),
  },

  "slow-start": NO_ADVICE,
  "crash-loop": NO_ADVICE,
  "back-off": NO_ADVICE,
  "over-reserved": NO_ADVICE,
  repeats: NO_ADVICE,
  turn: NO_ADVICE,
  verdict: NO_ADVICE,
  commit: NO_ADVICE,
  "key-round": NO_ADVICE,
  "key-commit": NO_ADVICE,
  "key-unread": NO_ADVICE,
  draining: NO_ADVICE,
  rebalance: NO_ADVICE,
  "not-admitted": NO_ADVICE,
  "no-lease": NO_ADVICE,
  watchdog: NO_ADVICE,
  "pauses-unknown": NO_ADVICE,
  "partition-unknown": NO_ADVICE,
  "limits-unknown": NO_ADVICE,
  "commits-unanswered": NO_ADVICE,
  "leader-silent": NO_ADVICE,
  "table-full": NO_ADVICE,
  "key-former-owner": NO_ADVICE,
};

export const ENDS: Readonly<Record<keyof typeof JournalOutcome, Staging>> = {
  executed: {},
  checked: { work: loseAnswer, check: () => "executed", hasCheck: true },
  duplicate: { begin: inTurn(send, send) },
  dropped: { ...UNDECIDED, options: { onUnknown: "drop" } },
  dead: { work: hitBug, options: { retry: { delaysMs: [] } } },
  deadUnclear: {
    ...UNDECIDED,
    work: ({ attempt }) => (attempt === 1 ? loseAnswer() : failCleanly()),
    options: { onUnknown: "execute", retry: { delaysMs: [200] } },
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
    { ...UNDECIDED, options: SLOW_RETRY, hasCheck: true },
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
  tooLate: {
    ...UNDECIDED,
    options: { ...SLOW_RETRY, onUnknown: "execute" },
    begin: inTurn(send, command("cancel", ID)),
  },

  passedBy: "the record is no task of this cell",
  filtered: "the record is no task",
  executedElsewhere: NO_END,
  failedElsewhere: NO_END,
  unclearElsewhere: NO_END,
  hangEnded: NO_END,
  decided: NO_END,
  stale: NO_END,
  cancelling: NO_END,
  doubtKept: NO_END,
};
