/** One id: its application and operator take the steps of its life, and its bank counts the effects. */
import type { Task, TaskContext } from "../../../../src/tasks/definition/define.ts";
import { FailedForGood, NothingHappened, OutcomeUnknown, Snooze } from "../../../../src/tasks/errors/outcome-errors.ts";
import type { createClient } from "../../../../src/sdk/client/client.ts";
import type { Action, ActionProgress } from "../../../../src/admin/api/actions.ts";
import type { OpenTask } from "../../../../src/admin/api/failures.ts";
import { FIRST_TOPIC as TOPIC } from "../partition-numbers.ts";
import { FollowUps } from "./follow-ups.ts";
import type { Fact } from "./oracle.ts";
import { type Life, type Run, type Setting, settleMsOf, type Step } from "./plans.ts";

export const SEND_HEADER = "send";
export const DELAY_MS = 20_000;
/** Lives pause their topic at the same moments. Otherwise one of them would nearly always keep it paused. */
const PAUSES_EVERY_MS = 15_000;
const PROMISES =
  /cancelled:|will not run|does not start any more|gets no further attempt|runs again only if it is rerun/;
const [RIGHT, WRONG] = [100, 999];

/** What the payments of one cell share. */
export interface Shop {
  readonly setting: Setting;
  readonly client: ReturnType<typeof createClient>;
  /** `POST /actions`, for what only an operator can do. */
  readonly act: (action: Action, topic?: string) => Promise<ActionProgress>;
  readonly now: () => number;
  /** Calls `book` outside of the node, which may be dead by then. */
  readonly atBank: (afterMs: number, book: () => void) => void;
  /** Takes a step for the whole topic, unless another life has just done so. */
  readonly forAll: (step: "rerun all" | "period") => Promise<void>;
  isBankDown: boolean;
}

export class Payment {
  readonly id: string;
  readonly facts: Fact[] = [];
  /** The facts, steps and answers with their times, for the reader of a failure. */
  readonly log: string[] = [];
  readonly followUps: FollowUps | null;
  lastCallAtMs = 0;
  readonly #shop: Shop;
  readonly #runs: Run[];
  readonly #accepted: number[] = [];
  #acceptedAtLastStart: number[] = [];
  /** The sends that `cancel --waiting` must stop. It may leave those that were delayed, rescheduled or rerun. */
  #undelayed: number[] = [];
  #sends = 0;
  #check: Step = "check works";

  constructor(id: string, life: Life, shop: Shop) {
    this.id = id;
    this.#runs = [...life.runs];
    this.#shop = shop;
    this.followUps = life.hasFollowUps ? new FollowUps(this, shop) : null;
  }

  note(what: Fact | string): void {
    if (typeof what !== "string") this.facts.push(what);
    const text = typeof what === "string" ? what : `  ${JSON.stringify(what)}`;
    this.log.push(`${(this.#shop.now() / 1_000).toFixed(3)} ${text}`);
  }

  #has(wanted: Fact["type"]): boolean {
    return this.facts.some(({ type }) => type === wanted);
  }

  get #isPaid(): boolean {
    return this.#has("effect");
  }

  #isPaidUnder(wanted: string | undefined): boolean {
    return this.facts.some((fact) => fact.type === "effect" && fact.reference === wanted);
  }

  /** Whether the run or the check that came last to the bank would find its effect. */
  get #isLastPaid(): boolean {
    return this.#isPaidUnder(this.facts.findLast((fact) => fact.type === "asked")?.reference);
  }

  #noteAsked({ reference }: Task<number>): void {
    if (this.facts.findLast((fact) => fact.type === "asked")?.reference !== reference)
      this.note({ type: "asked", reference });
  }

  /** A command for the whole topic can run this id, and `cancel --waiting` does not stop such a run. */
  noteCommandForAll(type: "rerun all" | "period" | "command ended"): void {
    this.#undelayed = [];
    this.note({ type });
  }

  async execute(task: Task<number>, context: TaskContext): Promise<void> {
    const { reference, payload } = task;
    const send = Number(task.header(SEND_HEADER));
    this.#noteAsked(task);
    this.lastCallAtMs = this.#shop.now();
    this.#acceptedAtLastStart = [...this.#accepted];
    this.note({ type: "start", send });
    if (this.#shop.isBankDown) throw httpError(503);
    const drawn = this.#runs.shift() ?? "pays";
    const run = drawn === "returns without paying" && this.#has("lie") ? "pays" : drawn;
    this.note(`  the handler ${run}`);
    const book = (): void => this.note({ type: "effect", send, payload, reference });
    if (run.includes("is booked"))
      this.#shop.atBank((run.endsWith("late") ? 0.95 : 0.3) * settleMsOf(this.#shop.setting), book);
    await Bun.sleep(run.includes("slowly") ? 4_000 : 20);
    if (run.includes("is booked")) throw new OutcomeUnknown("the gateway has answered 504");
    if (run.startsWith("pays")) book();
    if (run === "returns without paying") this.note({ type: "lie", payload });
    if (run.includes("loses")) throw new OutcomeUnknown("no answer");
    if (run === "is refused") throw new NothingHappened("the bank is busy");
    if (run === "gets a 429") throw httpError(429, { "Retry-After": "10" });
    if (run === "snoozes") throw new Snooze(10_000);
    if (run.endsWith("for good")) throw new FailedForGood("no such account");
    await this.followUps?.send(task, context, { omitsSome: run === "returns without paying" });
    // This timer dies with the node. A kill just after a success leaves the task in doubt, and rightly so.
    setTimeout(() => this.note({ type: "success" }), 500);
  }

  check(task: Task<number>): "executed" | "not-executed" | "unknown" {
    this.#noteAsked(task);
    this.lastCallAtMs = this.#shop.now();
    if (this.#shop.isBankDown || this.#check === "check is silent") throw httpError(503);
    return this.#check === "check cannot tell" ? "unknown" : this.#isLastPaid ? "executed" : "not-executed";
  }

  onFailed(outcome: string): void {
    this.note({ type: "onFailed", outcome });
    // An application refunds a dead order. A send that came after the last run can have crossed this call.
    if (outcome === "dead") this.note({ type: "promise", sends: this.#acceptedAtLastStart });
  }

  /** A call may throw, as in a restart. Even its error can promise something. */
  async take(step: Step): Promise<void> {
    const sends = [...this.#accepted];
    this.note(step);
    const answer = await this.#steps[step]().catch(String);
    if (typeof answer !== "string") return;
    this.note(`  ${answer}`);
    // An answer that speaks of several records must promise it of each.
    if (answer.split("; another record").every((part) => PROMISES.test(part)) && !answer.includes("its replay may run"))
      this.note({ type: "promise", sends });
  }

  readonly #steps: Readonly<Record<Step, () => Promise<unknown>>> = {
    "wait a moment": () => Bun.sleep(500),
    wait: () => Bun.sleep(6_000),
    send: () => this.#send(RIGHT),
    "send twice": () => Promise.all([this.#send(RIGHT), this.#send(RIGHT)]),
    "send another payload": () => this.#send(WRONG),
    "send for later": () => this.#send(RIGHT, DELAY_MS),
    "send another payload for later": () => this.#send(WRONG, DELAY_MS),
    "send and take back": () => this.#sendAndTakeBack(RIGHT),
    "send another payload and take back": () => this.#sendAndTakeBack(WRONG),
    cancel: () => this.#cancel(),
    "cancel waiting": () => this.#cancelWaiting(),
    force: () => this.#force(),
    "cancel the whole key": () => this.#cancelWaiting({ delayed: true, reruns: "also" }),
    "rerun and force": () => this.#inPause(() => this.#decide("rerun").then(() => this.#force())),
    postpone: () => this.#reschedule(DELAY_MS),
    "run now": () => this.#reschedule(0),
    rerun: () => this.#decide("rerun"),
    close: () => this.#decide("close"),
    "close the old letter": () => this.#closeOldLetter(),
    replay: () => this.#replay(),
    "replay twice": () => Promise.all([this.#replay(), this.#replay()]),
    "replay and take back": () => this.#inPause(() => this.#replay().then(() => this.#force())),
    "replay again": () => this.#replayAgain(),
    "replay the period": () => this.#shop.forAll("period"),
    "rerun the replay": () => this.#decideReplay("rerun"),
    "close the replay": () => this.#decideReplay("close"),
    "rerun all": () => this.#shop.forAll("rerun all"),
    "pay by hand": () => this.#payByHand(),
    "force and close dead": () => this.#force({ closeDead: true }),
    "the bank declines": async () => void this.#runs.unshift("fails for good"),
    "end the follow-ups": async () => this.followUps?.end(),
    "check is silent": async () => void (this.#check = "check is silent"),
    "check cannot tell": async () => void (this.#check = "check cannot tell"),
    "check works": async () => void (this.#check = "check works"),
    "send a second id": () => this.#shop.client.send(TOPIC, RIGHT, { id: `beside-${this.id}`, key: this.id }),
    "cancel the second id": () => Promise.allSettled([this.#shop.client.cancel(TOPIC, `beside-${this.id}`)]),
  };

  #keyOf(send: number): string {
    return this.#shop.setting.keys === "spread" ? `${this.id}/${send}` : this.id;
  }

  async #send(payload: number, delayMs = 0): Promise<void> {
    const { client, setting } = this.#shop;
    const send = ++this.#sends;
    const isDelayed = delayMs > 0 && setting.keys !== "ordered"; // an ordered task cannot be delayed
    const options = { id: this.id, key: this.#keyOf(send), headers: { [SEND_HEADER]: String(send) } };
    await client.send(TOPIC, payload, { ...options, ...(isDelayed && { runAt: Date.now() + delayMs }) });
    this.#accepted.push(send);
    if (!isDelayed) this.#undelayed.push(send);
    this.note({ type: "accepted", send, payload });
  }

  #sendAndTakeBack(payload: number): Promise<void> {
    return this.#inPause(() => this.#send(payload).then(() => this.#cancelWaiting()));
  }

  async #inPause(work: () => Promise<void>): Promise<void> {
    await Bun.sleep(PAUSES_EVERY_MS - (performance.now() % PAUSES_EVERY_MS));
    await this.#shop.act({ action: "pause", why: "a mistake" });
    await work();
    await this.#shop.act({ action: "resume" });
  }

  async #force({ closeDead = false } = {}): Promise<void> {
    const sends = [...this.#accepted];
    this.note({ type: "cancel" });
    const { outcome, text } = await this.#shop.client.cancel(TOPIC, this.id, { force: true, closeDead });
    this.note({ type: "forced", sends, outcome, closeDead });
    this.note(`  ${text}`);
  }

  async #cancel(): Promise<string> {
    this.note({ type: "cancel" });
    const { outcome, text } = await this.#shop.client.cancel(TOPIC, this.id);
    if (outcome === "cancelled") this.note({ type: "cancelled" });
    return `${outcome}: ${text}`;
  }

  async #cancelWaiting(all?: { readonly delayed: true; readonly reruns: "also" }): Promise<void> {
    const key = this.#keyOf(this.#sends);
    const sends = (all ? this.#accepted : this.#undelayed).filter((send) => this.#keyOf(send) === key);
    this.note({ type: "cancel" });
    const { state, text } = await this.#shop.act({ action: "cancel-waiting", key, ...all });
    this.note(`  ${text}`);
    // A command for the whole topic can have come during the call.
    const covered = all ? sends : sends.filter((send) => this.#undelayed.includes(send));
    if (state === "done") this.note({ type: "promise", sends: covered });
  }

  async #reschedule(delayMs: number): Promise<string> {
    this.#undelayed = [];
    const { outcome, text } = await this.#shop.client.reschedule(TOPIC, this.id, Date.now() + delayMs);
    return `${outcome}: ${text}`;
  }

  /** The operator looks at the failure, then at the bank, and tells the truth. */
  async #decide(action: "rerun" | "close"): Promise<void> {
    const { open } = await this.#shop.client.task(this.id, { topic: TOPIC });
    const failure = open.find(
      ({ kind, reason }) => kind !== "delayed" && (action === "close" || reason !== "conflict"),
    );
    if (failure === undefined) return;
    const which = { ids: [this.id], group: failure.group, asOf: failure.asOf };
    const didNotHappen = failure.rerunNeeds === "did-not-happen" && !this.#isPaid;
    if (action === "rerun") this.#undelayed = [];
    this.note({ type: action });
    if (action === "close" && this.#isPaid && failure.reason !== "conflict")
      this.note({ type: "declared", payload: Number(failure.record?.value?.text), wasDead: failure.kind === "dead" });
    const decision = action === "rerun" ? { action, didNotHappen } : { action, happened: this.#isPaid };
    this.note(`  ${failure.reason}: ${(await this.#shop.act({ ...which, ...decision })).text}`);
  }

  async #closeOldLetter(): Promise<void> {
    const { open } = await this.#shop.client.task(this.id, { topic: TOPIC });
    const failure = open.find(({ kind }) => kind === "dead");
    if (failure === undefined) return;
    const { group, asOf } = failure;
    this.note({ type: "close" });
    this.note(`  ${(await this.#shop.act({ action: "close", ids: [this.id], group, asOf, happened: false })).text}`);
  }

  /** With a check, the operator replays blindly. Without one, only a task that has ended and was not paid. */
  async #replay(): Promise<void> {
    const { client, setting, act } = this.#shop;
    if (!setting.hasCheck && ((await client.status(TOPIC, this.id)).state !== "executed" || this.#isPaid)) return;
    this.#undelayed = [];
    this.note({ type: "replay" });
    const { outcomes, text } = await act({ action: "replay", ids: [this.id], didNotHappen: !setting.hasCheck });
    this.note(`  ${text}`);
    if (outcomes.executed ?? outcomes.checked) this.note({ type: "replayed" });
  }

  async #replayAgain(): Promise<void> {
    this.#undelayed = [];
    this.note({ type: "again" });
    this.note(`  ${(await this.#shop.act({ action: "replay", ids: [this.id], again: true })).text}`);
  }

  /** Returns the failure to which the story of the id leads an operator: that of its replay, or else its own. */
  async #findFailure(): Promise<(OpenTask & { readonly isReplay: boolean }) | undefined> {
    const { client } = this.#shop;
    const story = await client.task(this.id, { topic: TOPIC });
    const replay = story.failedReplays?.at(-1);
    const { state, open } = replay ? await client.task(replay.id, { topic: TOPIC }) : story;
    const failure = open.find(({ kind, reason }) => kind === state && reason !== "conflict");
    return failure && { ...failure, isReplay: replay !== undefined };
  }

  async #decideReplay(action: "rerun" | "close"): Promise<void> {
    const failure = await this.#findFailure();
    if (failure?.isReplay !== true) return;
    const which = { ids: [failure.id], asOf: failure.asOf };
    const isPaid = this.#isLastPaid;
    const didNotHappen = failure.rerunNeeds === "did-not-happen" && !isPaid;
    if (action === "rerun") this.note({ type: "rerun" });
    const decision = action === "rerun" ? { action, didNotHappen } : { action, happened: isPaid };
    const { outcomes, text } = await this.#shop.act({ ...which, ...decision });
    this.note(`  ${text}`);
    // After the close of an `--again`, a period can still make up for the first effect.
    if (outcomes.closed && !this.#has("again")) this.note({ type: "given up" });
  }

  /** Support closes the failure as happened, as the manual says, and pays where the check does not look. */
  async #payByHand(): Promise<void> {
    const failure = await this.#findFailure();
    if (failure === undefined || this.#isPaid) return;
    const { id, group, asOf, kind, record } = failure;
    this.note({ type: "close" });
    this.note({ type: "declared", payload: Number(record?.value?.text), wasDead: kind === "dead" });
    const { outcomes, text } = await this.#shop.act({ action: "close", ids: [id], group, asOf, happened: true });
    this.note(`  ${text}`);
    if (outcomes.closed) this.note({ type: "paid by hand" });
  }

  async askAtRest(): Promise<void> {
    const { client } = this.#shop;
    const { state: status } = await client.status(TOPIC, this.id);
    const result = await client.wait(TOPIC, this.id, { timeoutMs: 3_000 }).catch(() => null);
    const { state, records, open } = await client.task(this.id, { topic: TOPIC });
    // `task` has finer words for a success.
    const isExecuted = state === "checked" || (state === "closed" && records[0]?.end?.end === "happened");
    const task = isExecuted ? "executed" : state;
    this.note({ type: "rest", status, wait: result?.outcome ?? "unknown", task, listed: open.map(({ kind }) => kind) });
  }
}

function httpError(status: number, headers: Record<string, string> = {}): Error {
  return new Error(`HTTP ${status}`, { cause: new Response(null, { status, headers }) });
}
