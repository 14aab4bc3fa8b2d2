/**
 * The core of `vouch rehearse`: tests whether the user's check tells the truth after a crash, for one sample task.
 *
 * Only the check knows whether an effect has happened, so there is nothing to compare its answer with. It counts as
 * wrong if it contradicts itself, a run that is known to be complete or absent, or the I/O calls that the handler was
 * seen to make. The steps, each with a fresh task id:
 *
 * 1. Ask the check before any run, run the handler to its end, and ask again. This run shows the handler's I/O calls.
 * 2. Ask about tasks that never ran, and ask while the check's own requests fail.
 * 3. Kill the handler before, during and after each call. Each kill is one *trial*: the check is asked when the
 *    effect has settled, and once more later. If the complete run's effect has shown at once, that is after `holdMs`,
 *    to save time. Otherwise it is after `effectSettleMs`, when a node believes the check.
 * 4. Where the check said "not-executed" although an effect had succeeded, run the handler again, and see whether it
 *    repeats that effect.
 *
 * For example, a handler POSTs a payment and then sets a flag, and the check reads the flag. Killed between the two, it
 * gets "not-executed", and step 4 sees the POST repeated. `findings.ts` lists all mistakes that can be found.
 */
import { holdMs } from "../../../core/protocol/settings.ts";
import { chooseKillMoments, momentText } from "./moments.ts";
import { type Finding, type FindingKind, FINDINGS } from "./findings.ts";
import type { Fault, Step, TrialTask } from "./protocol.ts";
import type { Checked, Fresh, Sample, Stage } from "./stage.ts";
import type { Reply } from "./worker-process.ts";

export interface RehearsalOptions {
  readonly kills: number;
  /** How long after its first answer the check is asked a second time. */
  readonly laterMs: number;
  /** A call whose name has one of these texts may be repeated or left out. */
  readonly harmless: readonly string[];
  /** All samples. Those of other topics are tried with this one's task id. */
  readonly samples: readonly Sample[];
  readonly onTrial: (trial: Trial) => void;
}

export interface Trial {
  readonly taskId: string;
  readonly moment: string;
  /** The check's two answers: when the effect has settled, and `laterMs` after that. */
  readonly answers: readonly Checked["answer"][];
}

export interface SampleResult {
  readonly topic: string;
  readonly sample: string;
  readonly verdict: "passed" | "wrong" | "inconclusive";
  /** How often the handler was started. */
  readonly runs: number;
  /** The I/O calls of a complete run. */
  readonly calls: readonly string[];
  readonly trials: readonly Trial[];
  readonly findings: readonly Finding[];
  /** Why the verdict is "inconclusive", and what the trials could not show. */
  readonly notes: readonly string[];
}

/** A finished trial: the run, and both answers of the check. */
interface Played {
  readonly task: TrialTask;
  readonly moment: string;
  readonly run: Reply;
  readonly first: Checked;
  readonly later: Checked;
}

/** A service may refuse a request now and then. */
const COMPLETE_TRIES = 3;
const RERUNS_MAX = 3;
const FAULTS: readonly Fault[] = [503, 500, 429, 403, 401, "no connection"];
const COMPLETE = "ran to its end";

export function runsMax(kills: number): number {
  return COMPLETE_TRIES + kills + RERUNS_MAX;
}

export class Rehearsal {
  readonly #stage: Stage;
  readonly #sample: Sample;
  readonly #options: RehearsalOptions;
  readonly #findings = new Map<FindingKind, Finding>();
  readonly #trials: Trial[] = [];
  readonly #notes: string[] = [];
  /** The calls of the complete run. */
  #steps: readonly Step[] = [];
  /** How long after a run its check is asked. */
  #waitMs: number;
  #runs = 0;
  #kills = 0;

  constructor(stage: Stage, sample: Sample, options: RehearsalOptions) {
    this.#stage = stage;
    this.#sample = sample;
    this.#options = options;
    this.#waitMs = holdMs(sample.topic);
  }

  /** How many trials ended with the death of the handler. */
  get kills(): number {
    return this.#kills;
  }

  async play(): Promise<SampleResult> {
    const whyInconclusive = await this.#play();
    const findings = [...this.#findings.values()];
    return {
      topic: this.#sample.topic.topic,
      sample: this.#sample.where,
      verdict: findings.length > 0 ? "wrong" : whyInconclusive === "" ? "passed" : "inconclusive",
      runs: this.#runs,
      calls: this.#steps.map(({ name }) => name),
      trials: this.#trials,
      findings,
      notes: whyInconclusive === "" ? this.#notes : [whyInconclusive, ...this.#notes],
    };
  }

  /** Returns what prevented a verdict, or "". The effects are real, so it stops as soon as the verdict is certain. */
  async #play(): Promise<string> {
    const stage = this.#stage;
    const sample = this.#sample;
    let error = "";
    for (let tries = 0; tries < COMPLETE_TRIES; tries++) {
      const fresh = stage.fresh();
      const task = stage.taskOf(sample, fresh);
      // The same task is asked about before and after its run, because a cache would keep the first answer.
      const before = await this.#check(task);
      if (before.answer === "executed")
        this.#addFinding("executed-before-run", task, 'Before any run, the check said "executed".');
      if (this.#findings.size > 0) return "";
      if (before.answer === "none") return `The check gave no answer for a task that has not run: ${before.why}`;
      const run = await this.#run(task, null);
      if (run.end === "done") return this.#playAfter(task, fresh, run);
      error = run.error;
    }
    return `The handler failed ${COMPLETE_TRIES} times, so there is no complete run: ${error}`;
  }

  async #playAfter(task: TrialTask, fresh: Fresh, run: Reply): Promise<string> {
    this.#steps = run.steps;
    const unawaited = this.#changesIn(run.steps).find(({ end }) => end === undefined);
    if (unawaited !== undefined) {
      this.#addFinding("not-awaited", task, `The handler returned while ${unawaited.name} was under way.`);
      return "";
    }
    let first = await this.#checkSettled(task, run);
    if (first.answer === "not-executed" && this.#waitMs < this.#sample.topic.effectSettleMs) {
      this.#waitMs = this.#sample.topic.effectSettleMs;
      first = await this.#checkSettled(task, run);
    }
    const completing = this.#checkLater({ task, moment: COMPLETE, run, first });
    await Promise.all([this.#askAboutOthers(task, fresh), first.answer === "not-executed" || this.#askInOutages(task)]);
    const isWrong = first.answer === "not-executed" || this.#findings.has("another-task");
    const killed = isWrong ? [] : await this.#kill(run);
    const complete = await completing;
    if (first.answer !== "executed") await this.#askAboutOthers(task, fresh);
    await this.#runAgain(killed);
    this.#addNotes(killed);
    if (killed.length > 0 && killed.every(({ later }) => later.answer === "none"))
      return "The check gave no answer after any kill.";
    if (this.#findings.size > 0) return "";
    if ([first, complete.later].some(({ answer }) => answer === "executed")) return this.#unseenEffect();
    const { answer, why } = complete.later;
    return `After a complete run, the check ${answer === "none" ? `gave no answer: ${why}` : 'said only "unknown".'}`;
  }

  /** Tests that the check does not mistake another task for `done`: one with the same payload, or the same id. */
  async #askAboutOthers(done: TrialTask, fresh: Fresh): Promise<void> {
    const samePayload = this.#stage.taskOf(this.#sample);
    const seen = `After ${done.id} had run, the check said "executed" for a task that had not:`;
    if ((await this.#check(samePayload)).answer === "executed")
      this.#addFinding("another-task", samePayload, `${seen} one with the same payload and another id.`);
    for (const other of this.#options.samples) {
      if (other.topic === this.#sample.topic) continue;
      const ask = async (ids: Fresh): Promise<boolean> =>
        (await this.#stage.check(other, this.#stage.taskOf(other, ids))).answer === "executed";
      if ((await ask(fresh)) && !(await ask(this.#stage.fresh())))
        this.#addFinding("another-task", done, `${seen} one with the same id in the topic ${other.topic.topic}.`);
    }
  }

  /** Tests that the check does not take a failure of its own requests for an answer. */
  async #askInOutages(done: TrialTask): Promise<void> {
    const absent = this.#stage.taskOf(this.#sample);
    const ask = (task: TrialTask, fault: Fault | null): Promise<Checked> =>
      this.#stage.check(this.#sample, task, fault);
    const isKnownAbsent = (await ask(absent, null)).answer !== "executed";
    const answers = await Promise.all(FAULTS.map((fault) => Promise.all([ask(done, fault), ask(absent, fault)])));
    for (const [i, [ofDone, checkAbsentTopic]] of answers.entries()) {
      const seen = `When its requests got ${FAULTS[i]}, the check said`;
      if (ofDone.answer === "not-executed")
        this.#addFinding("error-as-not-executed", done, `${seen} "not-executed" for a task that had run.`);
      if (checkAbsentTopic.answer === "executed" && isKnownAbsent)
        this.#addFinding("error-as-executed", absent, `${seen} "executed" for a task that had not run.`);
    }
  }

  /** One handler runs at a time, while the checks of earlier trials wait for their times. */
  async #kill(complete: Reply): Promise<readonly Played[]> {
    const playing: Promise<Played>[] = [];
    for (const kill of chooseKillMoments(complete.steps, complete.value as number, this.#options.kills)) {
      const task = this.#stage.taskOf(this.#sample);
      const run = await this.#run(task, kill);
      if (run.end === "died") this.#kills++;
      const ends = { died: momentText(kill, complete.steps), done: COMPLETE, failed: "failed by itself" };
      const moment = ends[run.end];
      playing.push(this.#checkSettled(task, run).then((first) => this.#checkLater({ task, moment, run, first })));
    }
    return Promise.all(playing);
  }

  async #checkSettled(task: TrialTask, { atMs }: Reply): Promise<Checked> {
    await Bun.sleep(Math.max(0, atMs + this.#waitMs - performance.now()));
    return this.#check(task);
  }

  async #checkLater(trial: Omit<Played, "later">): Promise<Played> {
    await Bun.sleep(this.#options.laterMs);
    const later = await this.#check(trial.task);
    // A node would not have believed a "not-executed" from before `effectSettleMs`.
    const wasTooSoon = this.#waitMs < this.#sample.topic.effectSettleMs && trial.first.answer === "not-executed";
    const played = { ...trial, first: wasTooSoon && later.answer === "executed" ? later : trial.first, later };
    this.#judge(played);
    this.#judgeFollowUps(played);
    this.#trials.push({
      taskId: trial.task.id,
      moment: trial.moment,
      answers: [trial.first.answer, played.later.answer],
    });
    this.#options.onTrial(this.#trials.at(-1)!);
    return played;
  }

  #judge({ task, moment, run, first, later }: Played): void {
    const said = `${subject(moment, run)}. ${this.#waitMs} ms later${this.#waitMs < this.#sample.topic.effectSettleMs ? "" : " (effectSettleMs)"} the check said "${first.answer}"`;
    const changed = `${said}, and ${this.#options.laterMs} ms after that "${later.answer}".`;
    if (first.answer === "not-executed" && later.answer === "executed") this.#addFinding("late-effect", task, changed);
    else if (first.answer === "executed" && later.answer === "not-executed")
      this.#addFinding("answer-withdrawn", task, changed);
    else if (run.end === "done") {
      if ([first, later].some(({ answer }) => answer === "not-executed"))
        this.#addFinding("effect-not-found", task, changed);
    } else if (first.answer === "executed" || later.answer === "executed") {
      const made = [...run.steps, ...(first.answer === "executed" ? first : later).steps];
      const wanted = this.#changesIn(this.#steps).filter(({ end }) => end?.isOk === true);
      const skipped = wanted.find(({ name }) => countOf(name, made) < countOf(name, wanted));
      if (skipped === undefined) return;
      const kind = skipped.kind === "follow-up" ? "follow-up-lost" : "effect-skipped";
      this.#addFinding(
        kind,
        task,
        `${subject(moment, run)}. The check said "executed", although ${skipped.name} was never called.`,
      );
    }
  }

  /**
   * Follow-ups with one id are one task, so a run and its checks together must send no more ids than a complete run.
   */
  #judgeFollowUps({ task, moment, run, first, later }: Played): void {
    const made = [...run.steps, ...first.steps, ...later.steps];
    const twice = this.#changesIn(this.#steps).find(({ name }) => idCountOf(name, made) > idCountOf(name, this.#steps));
    if (twice === undefined) return;
    this.#addFinding(
      "follow-up-repeated",
      task,
      `${subject(moment, run)}. The check repeated ${twice.name} with another task id.`,
    );
  }

  /** Does what a node does after "not-executed", if the killed run had got through an effect. */
  async #runAgain(killed: readonly Played[]): Promise<void> {
    const effectsOf = (steps: readonly Step[]): Step[] =>
      this.#changesIn(steps).filter(({ kind, end }) => kind === "effect" && end?.isOk === true);
    const suspects = killed.filter(
      ({ run, first, later }) =>
        run.end === "died" &&
        effectsOf(run.steps).length > 0 &&
        [first, later].every(({ answer }) => answer === "not-executed"),
    );
    const byProgress = Map.groupBy(suspects, ({ run }) => effectsOf(run.steps).length);
    for (const progress of [...byProgress.keys()].sort((a, b) => b - a).slice(0, RERUNS_MAX)) {
      const { task, moment, run } = byProgress.get(progress)![0]!;
      const both = [...effectsOf(run.steps), ...effectsOf((await this.#run(task, null)).steps)];
      const once = effectsOf(this.#steps);
      const twice = effectsOf(run.steps).find(({ name }) => countOf(name, both) > Math.max(1, countOf(name, once)));
      if (twice === undefined) continue;
      const seen = `The check said "not-executed", and the next run repeated ${twice.name}, which had succeeded.`;
      this.#addFinding("effect-repeated", task, `${subject(moment, run)}. ${seen}`);
    }
  }

  /**
   * If the rehearsal may not have seen the real effect, returns a text that says so, and otherwise "". The check might
   * then read a flag that is set apart from the effect, and no trial would show it.
   */
  #unseenEffect(): string {
    const unfound = "so a check that reads a flag beside the effect cannot be told from a right one.";
    const effects = this.#changesIn(this.#steps).filter(({ kind }) => kind !== "follow-up");
    if (effects.length === 0) return `No call of the handler was recognised as its effect, ${unfound}`;
    // A row or a file can be the flag. A request that a service has answered is taken for the effect.
    if (effects.some(({ end }) => end?.status !== undefined)) return "";
    const opaque = this.#steps.find((step) => step.isOpaque === true && !this.#isHarmless(step));
    if (opaque === undefined) return "";
    return `The effect may be ${opaque.name}, ${unfound} If that call does no harm, name it in --harmless.`;
  }

  #addNotes(killed: readonly Played[]): void {
    if (killed.length === 0) return;
    const accepted = this.#steps.find(({ end }) => end?.status === 202);
    if (accepted !== undefined)
      this.#notes.push(`${accepted.name} answers 202. Rehearse also with a sample that it accepts and later refuses.`);
    const silent = killed.filter(({ later }) => later.answer === "none");
    if (silent.length > 0)
      this.#notes.push(`In ${silent.length} trials the check gave no answer: ${silent[0]!.later.why}`);
  }

  #changesIn(steps: readonly Step[]): readonly Step[] {
    return steps.filter((step) => step.kind !== "other" && !this.#isHarmless(step));
  }

  #isHarmless({ name }: Step): boolean {
    return this.#options.harmless.some((text) => name.includes(text));
  }

  #run(task: TrialTask, kill: Parameters<Stage["run"]>[2]): Promise<Reply> {
    this.#runs++;
    return this.#stage.run(this.#sample, task, kill);
  }

  async #check(task: TrialTask): Promise<Checked> {
    const checked = await this.#stage.check(this.#sample, task);
    if (checked.answer === "invalid") this.#addFinding("invalid-answer", task, `The check returned ${checked.why}.`);
    return checked;
  }

  #addFinding(kind: FindingKind, { id }: TrialTask, seen: string): void {
    this.#findings.getOrInsert(kind, { kind, ...FINDINGS[kind], seen, taskId: id, count: 0 }).count++;
  }
}

function subject(moment: string, run: Reply): string {
  return `The handler ${run.end === "died" ? "was " : ""}${moment}`;
}

function countOf(wanted: string, steps: readonly Step[]): number {
  return steps.filter(({ name }) => name === wanted).length;
}

function idCountOf(wanted: string, steps: readonly Step[]): number {
  return new Set(steps.filter(({ name }) => name === wanted).map(({ id }) => id)).size;
}
