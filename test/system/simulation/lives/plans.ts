/** What can happen to one id, and to its cell meanwhile. A plan is plain data, so a failure can be pasted into a test. */
import * as fc from "fast-check";

const STEPS_MAX = 15;

const SENDS = ["send", "send twice", "send another payload"] as const;
const DELAYED_SENDS = ["send for later", "send another payload for later"] as const;
/** The topic is paused, the id is sent, `cancel --waiting` takes it back, and the topic is resumed. */
const MISTAKES = ["send and take back", "send another payload and take back"] as const;
const CHANGES = ["cancel", "force", "cancel waiting", "cancel the whole key", "postpone", "run now"] as const;
const DECISIONS = ["rerun", "rerun and force", "close"] as const;
const CHECKS = ["check is silent", "check cannot tell", "check works"] as const;
const SECOND_ID = ["send a second id", "cancel the second id"] as const;
const WAITS = ["wait a moment", "wait"] as const;
const STEPS = [WAITS, SENDS, DELAYED_SENDS, MISTAKES, CHANGES, DECISIONS, CHECKS, SECOND_ID].flat();
const REPLAYS = ["replay", "replay twice", "replay and take back", "replay again", "replay the period"] as const;
/** What people do beside a replay. "rerun all" and "replay the period" hit all lives of the cell. */
const REMEDIES = [
  "rerun the replay",
  "close the replay",
  "rerun all",
  "pay by hand",
  "force",
  "force and close dead",
  "end the follow-ups",
  "the bank declines",
] as const;
/** The operator says that a dead record had no effect. That is true also if a later send of its id has paid. */
const CLOSE_OLD = "close the old letter";
export type Step = typeof CLOSE_OLD | (typeof STEPS | typeof REPLAYS | typeof REMEDIES)[number];

const RUNS = [
  "pays",
  "pays slowly",
  "pays and loses the answer",
  "loses the request",
  "is refused",
  "gets a 429",
  "snoozes",
  "fails for good",
  "fails slowly for good",
] as const;
/** A bad deploy. It happens at most once in a life. */
const LIE = "returns without paying";
/** The handler throws, and the bank books when a part, or nearly all, of `effectSettleMs` is over. */
const LATE_RUNS = ["is booked soon", "is booked late", "waits slowly, and is booked late"] as const;
export type Run = (typeof RUNS | typeof LATE_RUNS)[number] | typeof LIE;

const INCIDENTS = ["calm", "outage", "pause", "restart", "kill"] as const;
export type Incident = (typeof INCIDENTS)[number];

export interface Life {
  readonly steps: readonly Step[];
  /** What the handler does in the id's first runs. All later ones pay. */
  readonly runs: readonly Run[];
  /** A run that returns sends more follow-ups than the journal lists. */
  readonly hasFollowUps?: boolean;
}

export interface Setting {
  readonly nodes: 1 | 3;
  readonly hasCheck: boolean;
  /** The key of a record is its id. Only with "spread", each send has its own, so an id lies in several partitions. */
  readonly keys: "plain" | "spread" | "ordered" | "limited";
  readonly retries: "quick" | "two attempts" | "slow";
  /** Default: 2 s. */
  readonly effectSettleMs?: number;
  /** They come one after the other, and hit all lives of the cell. The leader is restarted or killed. */
  readonly incidents: readonly Incident[];
  /** How far each node's clock is ahead, also after a restart. */
  readonly clocksMs?: readonly number[];
}

export const settleMsOf = ({ effectSettleMs = 2_000 }: Setting): number => effectSettleMs;

const settings: fc.Arbitrary<Setting> = fc.record({
  nodes: fc.constantFrom(1, 1, 1, 3),
  hasCheck: fc.boolean(),
  keys: fc.constantFrom("plain", "spread", "ordered", "limited"),
  retries: fc.constantFrom("quick", "two attempts", "slow"),
  incidents: fc.array(fc.constantFrom(...INCIDENTS), { maxLength: 4 }),
});

type Steps = fc.Arbitrary<Step[]>;
const one = (steps: readonly Step[]): Steps => fc.tuple(fc.constantFrom(...steps));
const upTo = (maxLength: number, steps: readonly Step[]): Steps => fc.array(fc.constantFrom(...steps), { maxLength });
const inTurn = (...parts: Steps[]): Steps => fc.tuple(...parts).map((steps) => steps.flat());

// Most steps that are drawn alone find nothing to act on. So a life consists of episodes whose steps fit together.
const sending = fc.oneof(
  inTurn(one(SENDS), upTo(1, WAITS), upTo(2, CHANGES)),
  inTurn(one(DELAYED_SENDS), upTo(3, ["postpone"]), upTo(1, ["run now", "cancel", "force"]), upTo(1, WAITS)),
);
const episodes = fc.oneof(
  sending,
  one(MISTAKES),
  inTurn(one(["wait"]), one(DECISIONS), upTo(1, CHANGES)),
  upTo(3, STEPS),
  upTo(3, STEPS),
);

// A life is nearly over when its id is executed, so most runs fail.
const runs = fc.array(fc.constantFrom(...RUNS, "pays and loses the answer"), { maxLength: 8 });

const lives: fc.Arbitrary<Life> = fc.record({
  steps: fc
    .tuple(upTo(1, [...CHECKS, ...SECOND_ID]), sending, fc.array(episodes, { maxLength: 10 }))
    .map((parts) => parts.flat(2).slice(0, STEPS_MAX)),
  runs,
});

/** Unlike `lives`, this can shrink a life that it has not drawn itself. */
export const anyLife: fc.Arbitrary<Life> = fc.record({
  steps: upTo(2 * STEPS_MAX, [...STEPS, ...REPLAYS, ...REMEDIES, CLOSE_OLD]),
  runs: fc.array(fc.constantFrom<Run>(...RUNS, ...LATE_RUNS, LIE), { maxLength: 9 }),
  hasFollowUps: fc.boolean(),
});

/** After one of these, the next replay or send of an unpaid id is parked or dead. */
const OBSTACLES: readonly Step[] = ["check cannot tell", "the bank declines"];
const DECISIONS_ABOUT_FAILURES: readonly Step[] = ["close the replay", "pay by hand", "force and close dead"];

const remedies = fc.oneof(
  inTurn(upTo(1, WAITS), one(REPLAYS)),
  inTurn(upTo(1, WAITS), one(REMEDIES)),
  inTurn(
    one(OBSTACLES),
    one(["replay", "replay", "send"]),
    one(["wait"]),
    one(["check works"]),
    one([...DECISIONS_ABOUT_FAILURES, ...DECISIONS_ABOUT_FAILURES, ...REMEDIES, ...REPLAYS]),
  ),
  one([...CHECKS, ...STEPS]),
);

/** Half of the lives get remedies, in any order. They come after the step `at`. The handler lies in its run `liesAt`. */
const replays = fc.option(
  fc.record({
    steps: inTurn(one(["wait"]), ...Array<Steps>(6).fill(remedies)),
    at: fc.nat(STEPS_MAX),
    liesAt: fc.constantFrom(0, 0, 1, 2, null),
    hasFollowUps: fc.constantFrom(true, false, false),
  }),
  { freq: 2 },
);

/** In half of the lives, one of the first runs has a late effect. */
const lateRuns = fc.option(fc.record({ run: fc.constantFrom(...LATE_RUNS), at: fc.constantFrom(0, 0, 0, 1, 2) }), {
  freq: 2,
});

/** A tenth of the lives begin with a dead letter, a second send whose answer is lost, a decision, and a third send. */
const oldLetters: fc.Arbitrary<Life> = fc.record({
  steps: inTurn(
    one(["send"]),
    one(["wait"]),
    one(["send"]),
    upTo(2, WAITS),
    one([CLOSE_OLD, CLOSE_OLD, "rerun"]),
    upTo(6, ["wait"]),
    one(SENDS),
  ),
  runs: fc.tuple(fc.constant<Run>("fails for good"), fc.constantFrom<Run>("pays and loses the answer", ...LATE_RUNS)),
});
const LIVES_PER_OLD_LETTER = 10;

/** While a long time settles, most steps of a life find its task in doubt. So some cells have a short one. */
const SETTLE_MS = [30_000, 10_000, 2_000] as const;

export const LIVES_PER_CELL = 50;

export interface DrawnCell {
  readonly setting: Setting;
  readonly lives: readonly Life[];
}

function sample<T>(arbitrary: fc.Arbitrary<T>, seed: number, numRuns: number): Promise<T[]> {
  return fc.sample(arbitrary, { seed, numRuns, plugins: [fc.unbiased()] });
}

export async function drawCell(seed: number): Promise<DrawnCell> {
  const many = fc.array(lives, { minLength: LIVES_PER_CELL, maxLength: LIVES_PER_CELL });
  const cell = (await sample(fc.record({ lives: many, setting: settings }), seed, 1))[0]!;
  const drawn = await sample(replays, seed, LIVES_PER_CELL);
  const withReplays = ({ steps, runs: own }: Life, index: number): Life => {
    const { steps: added = [], at = 0, liesAt = null, hasFollowUps = false } = drawn[index] ?? {};
    // A command for the whole topic overrules promises to all lives, so every other cell has none.
    const kept = added.filter((step) => seed % 2 === 1 || (step !== "rerun all" && step !== "replay the period"));
    const withLie = liesAt === null ? own : own.toSpliced(liesAt, 0, LIE);
    return { steps: steps.toSpliced(at + 1, 0, ...kept), runs: withLie, hasFollowUps };
  };
  const lateDrawn = (await sample(lateRuns, seed, LIVES_PER_CELL)).toReversed();
  const withLateRun = (life: Life, index: number): Life => {
    const late = lateDrawn[index];
    return late ? { ...life, runs: life.runs.toSpliced(late.at, 0, late.run) } : life;
  };
  const openings = await sample(oldLetters, seed, LIVES_PER_CELL / LIVES_PER_OLD_LETTER);
  const withOldLetter = (life: Life, index: number): Life => {
    const opening = openings[index / LIVES_PER_OLD_LETTER];
    return opening
      ? { ...life, steps: [...opening.steps, ...life.steps], runs: [...opening.runs, ...life.runs] }
      : life;
  };
  const effectSettleMs = SETTLE_MS[Math.floor(seed / 4) % SETTLE_MS.length]!;
  return {
    setting: { ...cell.setting, effectSettleMs },
    lives: cell.lives.map(withReplays).map(withLateRun).map(withOldLetter),
  };
}

// The cell's time ignores a difference of up to 3 s, and outvotes one clock that is further off.
const slightlyWrong = fc.constantFrom(0, 300, -300, 2_000, -2_000);
const wrong = fc.constantFrom(2_000, -2_000, 60_000, -60_000, 3_600_000, -3_600_000);
const clocks = fc.tuple(wrong, slightlyWrong).chain((two) => fc.shuffledSubarray([...two, 0], { minLength: 3 }));

export async function drawCellWithWrongClocks(seed: number): Promise<DrawnCell> {
  const drawn = await drawCell(seed);
  const clocksMs = (await sample(clocks, seed, 1))[0]!;
  return { ...drawn, setting: { ...drawn.setting, nodes: 3, clocksMs } };
}
