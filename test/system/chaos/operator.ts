/**
 * The operator in a chaos run, who pauses topics, repairs dead and parked tasks, cancels, reschedules, replays and
 * triggers, through the nodes' HTTP ports. Each request is sent twice at the same time, and some are aborted.
 */
import type { Action, ActionProgress } from "../../../src/admin/api/actions.ts";
import type { FailedReport } from "../../../src/admin/api/failures.ts";
import type { Random } from "../simulation/random.ts";
import { type ChaosTask, HEALTHY_TOPIC, TOPICS } from "./features.ts";
import type { PausePeriod } from "./judge.ts";
import type { TaskRecord } from "./record.ts";
import { RemediedTask } from "./remedy-operator.ts";
import { noteTick } from "./ticks.ts";

const ROUND_MS = 1_000;
const REQUEST_MS = 45_000;
const LOOK_MS = 3_000;
const PAUSE_EVERY_MS = 12_000;
const PAUSE_MS = 4_000;
/**
 * A dead letter appears in the list of failed tasks after a few seconds. If it has not after this many responses, the
 * task has ended in another way.
 */
const NOT_OPEN_MAX = 8;
/** The last line of an action names no more tasks. */
const IDS_MAX = 100;
/** The standstills of the healthy topic are reported, so nobody pauses it. */
const PAUSED_TOPICS = TOPICS.flatMap(({ topic }) => (topic === HEALTHY_TOPIC ? [] : [topic]));

interface PendingRepair {
  readonly task: ChaosTask;
  readonly id: string;
  readonly isParked: boolean;
  isAsked: boolean;
  notOpen: number;
}

export class ChaosOperator {
  /** The times in which a pause was confirmed. */
  readonly pauses: PausePeriod[] = [];
  readonly #urls: () => readonly string[];
  readonly #record: TaskRecord;
  readonly #random: Random;
  /** By task. */
  readonly #deadLetters = new Map<number, PendingRepair>();
  #delayed: ChaosTask[] = [];
  /** The tasks whose remedies are under way. */
  readonly #remedies = new Map<RemediedTask, Promise<unknown>>();
  readonly #remediesEnd = new AbortController();
  #people = 0;

  constructor(urls: () => readonly string[], record: TaskRecord, random: Random) {
    this.#urls = urls;
    this.#record = record;
    this.#random = random;
  }

  /** How many tasks wait for their repair or their remedy. */
  get open(): number {
    return this.#deadLetters.size + [...this.#remedies.keys()].filter((task) => task.isInCell).length;
  }

  noteSent(task: ChaosTask): void {
    if (task.isImported === true) this.#record.add(task.task, { type: "maybe-cancelled" });
    if (task.cancelAt !== undefined) this.#delayed.push(task);
    if (task.remedy === undefined) return;
    const cell = { act: this.#askTwice.bind(this), get: this.#get.bind(this) };
    const remedied = new RemediedTask(task, this.#record, cell, this.#remediesEnd.signal);
    this.#remedies.set(
      remedied,
      remedied.carryOut().then(() => this.#remedies.delete(remedied)),
    );
  }

  recordDeadLetter(task: ChaosTask, id: string, isParked: boolean): void {
    if (task.repair !== undefined) this.#deadLetters.set(task.task, { task, id, isParked, isAsked: false, notOpen: 0 });
  }

  async decide(stop: AbortSignal): Promise<void> {
    const rounds = async (round: (topic: string) => Promise<void>, topic: string): Promise<void> => {
      for (; !stop.aborted; await Bun.sleep(ROUND_MS)) await round(topic);
    };
    const kinds = [this.#repair, this.#cancel, this.#reschedule, this.#cancelImports];
    await Promise.all(TOPICS.flatMap(({ topic }) => kinds.map((round) => rounds(round, topic))));
    this.#remediesEnd.abort();
    await Promise.all(this.#remedies.values());
  }

  /** Resolves when `stop` is aborted. */
  async pause(stop: AbortSignal): Promise<void> {
    for (let at = Date.now() + PAUSE_MS; !stop.aborted; await Bun.sleep(ROUND_MS)) {
      if (Date.now() < at) continue;
      await this.#trigger();
      await this.#pauseOnce(this.#random.pick(PAUSED_TOPICS), stop);
      at = Date.now() + PAUSE_EVERY_MS;
    }
  }

  /** A node that was frozen can store a pause late. Returns the topics for which the resume is not confirmed. */
  async resumeAll(): Promise<string[]> {
    const ends = await Promise.all(PAUSED_TOPICS.map((topic) => this.#ask(topic, { action: "resume" })));
    return PAUSED_TOPICS.filter((_, i) => ends[i]?.state !== "done");
  }

  async #pauseOnce(topic: string, stop: AbortSignal): Promise<void> {
    const pause = { action: "pause", why: `repair ${++this.#people}` } as const;
    const ends = await this.#askTwice(topic, pause);
    const from = Date.now();
    await Bun.sleep(PAUSE_MS);
    const to = Date.now();
    // A node that was frozen can store an earlier resume late. Then this pause is gone, or has another reason.
    const now = await this.#ask(topic, { ...pause, dryRun: true });
    if (ends.some((end) => end?.state === "done") && now?.text.includes(`(${pause.why})`) === true)
      this.pauses.push({ topic, from, to });
    await this.#askTwice(topic, { action: "resume" });
    while (!stop.aborted && (await this.resumeAll()).length > 0) await Bun.sleep(ROUND_MS);
  }

  readonly #repair = async (topic: string): Promise<void> => {
    const deadLetters = [...this.#deadLetters.values()].filter(({ task }) => task.topic === topic).slice(0, IDS_MAX);
    const report = deadLetters.length === 0 ? null : await this.#get<FailedReport>(`/failed?topic=${topic}`);
    if (report === null) return;
    const asOf = Math.max(0, ...report.groups.map((group) => group.asOf));
    // The operator reads the effects after the report, so "happened" and "did not happen" are true for every task in
    // it.
    const groups = Map.groupBy(deadLetters, (deadLetter) => JSON.stringify(this.#decisionAbout(deadLetter)));
    await Promise.all(
      [...groups].map(async ([decision, some]) => {
        const action = { ...JSON.parse(decision), ids: some.map(({ id }) => id), asOf } as Action;
        for (const deadLetter of some) {
          if (action.action === "rerun" && !deadLetter.isAsked)
            this.#record.add(deadLetter.task.task, { type: "rerun" });
          deadLetter.isAsked = true;
        }
        for (const end of await this.#askTwice(topic, action))
          for (const { id, outcome } of end?.tasks ?? [])
            this.#answered(
              some.find((each) => each.id === id)!,
              outcome,
            );
      }),
    );
  };

  #decisionAbout({ task: { task, repair }, isParked }: PendingRepair): Action {
    const happened = this.#record.historyOf(task).some(({ type }) => type === "effect");
    return happened || repair === "close" ? { action: "close", happened } : { action: "rerun", didNotHappen: isParked };
  }

  #answered(deadLetter: PendingRepair, outcome: string): void {
    const { task } = deadLetter.task;
    if (
      outcome === "not-open" ? ++deadLetter.notOpen < NOT_OPEN_MAX : ["pending", "stale", "refused"].includes(outcome)
    )
      return;
    if (outcome !== "not-open") this.#record.add(task, { type: "decided", outcome });
    if (this.#deadLetters.get(task) === deadLetter) this.#deadLetters.delete(task);
  }

  #takeDue(topic: string, isWanted: (task: ChaosTask) => boolean): ChaosTask[] {
    const tasks = this.#delayed
      .filter((task) => task.topic === topic && task.cancelAt! <= Date.now() && isWanted(task))
      .slice(0, IDS_MAX);
    this.#delayed = this.#delayed.filter((task) => !tasks.includes(task));
    return tasks;
  }

  readonly #cancel = async (topic: string): Promise<void> => {
    const tasks = this.#takeDue(topic, ({ newRunAt, isImported }) => newRunAt === undefined && isImported !== true);
    if (tasks.length === 0) return;
    const ends = await this.#askTwice(topic, { action: "cancel", ids: tasks.map(({ task }) => `task-${task}`) });
    for (const { task } of tasks) {
      // For a task that waits in its topic, both responses can be "cancelled".
      const outcomes = ends.map((end) => outcomeIn(end, task));
      if (outcomes.includes("cancelled")) this.#record.add(task, { type: "decided", outcome: "cancelled" });
      else if (outcomes.includes("pending")) this.#record.add(task, { type: "maybe-cancelled" });
    }
  };

  readonly #reschedule = async (topic: string): Promise<void> => {
    const due = this.#takeDue(topic, ({ newRunAt }) => newRunAt !== undefined);
    // One after the other, most requests would come after their tasks have run.
    const asking = [...Map.groupBy(due, ({ newRunAt }) => newRunAt!)].map(async ([until, tasks]) => {
      const ids = tasks.map(({ task }) => `task-${task}`);
      const ends = await this.#askTwice(topic, { action: "reschedule", ids, runAt: new Date(until).toISOString() });
      for (const { task } of tasks)
        if (ends.some((end) => outcomeIn(end, task) === "rescheduled"))
          this.#record.add(task, { type: "barred", until });
    });
    await Promise.all(asking);
  };

  readonly #cancelImports = async (topic: string): Promise<void> => {
    const due = this.#takeDue(topic, ({ isImported }) => isImported === true);
    for (const [key, tasks] of Map.groupBy(due, (task) => task.key!)) {
      const stored = tasks.filter(({ task }) =>
        this.#record.historyOf(task).some(({ type }) => type === "acknowledged"),
      );
      const ends = await this.#askTwice(topic, { action: "cancel-waiting", key });
      if (ends.some((end) => end?.state === "done"))
        for (const { task } of stored) this.#record.add(task, { type: "barred" });
    }
  };

  async #trigger(): Promise<void> {
    const end = await this.#ask(HEALTHY_TOPIC, { action: "trigger", schedule: "manual" }, LOOK_MS);
    for (const { id } of end?.tasks ?? []) this.#record.add(noteTick(id, this.#record)!.task, { type: "acknowledged" });
  }

  async #get<Json>(path: string): Promise<Json | null> {
    try {
      const url = this.#random.pick(this.#urls()) + path;
      const answer = await fetch(url, { signal: AbortSignal.timeout(LOOK_MS) });
      return answer.ok ? ((await answer.json()) as Json) : null;
    } catch {
      return null; // a fault has hit the node
    }
  }

  #askTwice(topic: string, action: Action): Promise<(ActionProgress | null)[]> {
    const leavesAfterMs = this.#random.chance(0.2) ? this.#random.below(300) : REQUEST_MS;
    return Promise.all([this.#ask(topic, action), this.#ask(topic, action, leavesAfterMs)]);
  }

  /** Returns the last line of the response, or null if the response was cut off. */
  async #ask(topic: string, action: Action & { dryRun?: true }, withinMs = REQUEST_MS): Promise<ActionProgress | null> {
    try {
      const answer = await fetch(`${this.#random.pick(this.#urls())}/actions`, {
        method: "POST",
        headers: { "content-type": "application/json" },
        body: JSON.stringify({ ...action, topic, by: `person${++this.#people}` }),
        signal: AbortSignal.timeout(withinMs),
      });
      const last = JSON.parse((await answer.text()).trimEnd().split("\n").at(-1)!) as ActionProgress;
      return answer.ok && last.state !== "running" ? last : null;
    } catch {
      return null; // a fault has hit the node, or the operator has left
    }
  }
}

/** A repeated send gives a task two records. A response lists first the records for which the action failed. */
function outcomeIn(end: ActionProgress | null, task: number): string {
  const result = end?.tasks.find(({ id }) => id === `task-${task}`);
  return result?.was === "cancelled" ? "cancelled" : (result?.outcome ?? "pending");
}
