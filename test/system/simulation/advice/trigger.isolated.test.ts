/** R29a: `vouch trigger`, and the nights that a schedule has missed. The cell begins on the evening of 2023-11-14. */
import { beforeAll, expect, test } from "bun:test";
import { loadKeyHash } from "../../../../native-ish/key-hash.ts";
import type { Task } from "../../../../src/tasks/definition/define.ts";
import { FailedForGood, OutcomeUnknown, Snooze } from "../../../../src/tasks/errors/outcome-errors.ts";
import { decodeTopicList } from "../../../../src/backends/coordinator/records.ts";
import { FIRST_TOPIC } from "../partition-numbers.ts";
import { inDefaultCell } from "../receivers/default-cell.ts";
import type { Simulation } from "../simulation.ts";
import { JOURNAL } from "../task-log/kafka.ts";
import { DAY_MS } from "./incident.ts";
import { type Output, vouch } from "./terminal.ts";

beforeAll(loadKeyHash);

const REMEMBER = 50;
const night = (day: number): string => `2023-11-${String(day).padStart(2, "0")}T03:00:00Z`;
const idOf = (day: number): string => `nightly:${night(day)}`;

class Reports {
  cell!: Simulation;
  readonly runs: Task<unknown>[] = [];
  /** What the next runs of ticks do instead of succeeding. */
  readonly next: (() => Promise<unknown>)[] = [];

  /** The day of each run, by its timestamp. */
  get days(): number[] {
    return this.runs.map(({ timestampMs }) => new Date(timestampMs).getUTCDate());
  }

  act(command: string, ...argv: string[]): Output {
    const output = vouch(this.cell, command, FIRST_TOPIC, ...argv);
    this.cell.advance(3_000);
    return { ...output, text: output.text.replace(/\s+/g, " ") };
  }

  trigger(day: number, ...flags: string[]): Output {
    return this.act("trigger", "nightly", "--at", night(day), ...flags);
  }

  skipDays(days: number): void {
    this.cell.skipWallTime(days * DAY_MS);
    this.cell.advance(8_000);
  }

  restart(): void {
    this.cell.drain("a");
    this.cell.until(() => !this.cell.isAlive("a"), 60_000);
    this.cell.start("a");
    this.cell.advance(15_000);
  }

  /** Pushes all older ids out of the dedup window. Cancelled tasks do that also in a pause. */
  flood(): void {
    for (let i = 0; i < 8 * REMEMBER; i++) this.cell.produce(0, `click-${this.cell.now}-${i}`, 1);
    this.cell.advance(3_000);
    this.act("cancel", "--waiting");
  }

  cutJournal(): void {
    this.cell.kafka.brokers.topics.partition(JOURNAL, 0)!.raiseStart(this.cell.journalEnd - 1);
  }

  story(id: string): string {
    return vouch(this.cell, "task", id).text.replace(/\s+/g, " ");
  }
}

/** `use` begins after an outage: the nights of the 15th and the 16th were missed, and that of the 17th has run. */
function afterOutage(use: (reports: Reports) => void, onUnknown = "park"): void {
  const reports = new Reports();
  const execute = async (task: Task<unknown>): Promise<void> => {
    if (task.header("vouch-schedule") === null) return;
    reports.runs.push(task);
    await reports.next.shift()?.();
  };
  const prepare = (cell: Simulation): void => {
    reports.cell = cell;
    cell.configure("a", { remember: REMEMBER });
    cell.schedules.set("a", { nightly: { cron: "0 4 * * *", timeZone: "Europe/Berlin", overlap: "skip" } });
  };
  inDefaultCell(
    { definitions: [{ topic: FIRST_TOPIC, onUnknown, onError: "retry", execute }], partitions: 1, prepare },
    () => {
      reports.skipDays(3);
      expect(reports.days).toEqual([17]);
      use(reports);
    },
  );
}

const snooze = (ms: number) => () => Promise.reject(new Snooze(ms));
const loseAnswer = () => Promise.reject(new OutcomeUnknown("no answer"));

function expectRefusal({ code, text }: Output, why: string): void {
  expect(text).toContain(why);
  expect(text).not.toMatch(/\bsend\b|produce/);
  expect(code).not.toBe(0);
}

test("a missed night runs once, with its own id and timestamp, and the schedule keeps its position", () =>
  afterOutage((reports) => {
    const [before] = decodeTopicList(reports.cell.coordinator.read("topic-list"))!.schedules!;
    expect(reports.act("trigger", "nightly", "--at", "2023-11-15T04:00:00+01:00").text).toContain(idOf(15));
    expect(reports.runs[1]).toMatchObject({ id: idOf(15), timestampMs: Date.parse(night(15)) });
    expect(reports.runs[1]!.header("vouch-trigger")).toBeNull();
    for (const day of [15, 17])
      expect(reports.trigger(day)).toEqual({ code: 0, text: expect.stringContaining("1 done already") });
    // The night that was made up no longer counts as missed.
    const missed = { spans: [{ fromMs: Date.parse(night(16)), toMs: Date.parse(night(16)) }] };
    const after = { ...before!, missedMs: before!.missedMs!.slice(1), missed };
    expect(decodeTopicList(reports.cell.coordinator.read("topic-list"))!.schedules).toMatchObject([after]);

    const at = (time: string): Output => reports.act("trigger", "nightly", "--at", time);
    expectRefusal(at("2023-11-16T04:00:00Z"), `such as ${night(16)} or ${night(17)}, got 2023-11-16T04:00:00Z`);
    expectRefusal(at("2023-11-16T03:00:00.001Z"), "expected a time of the schedule");
    expectRefusal(at("2023-11-16T04:00:00"), "got 2023-11-16T04:00:00Z");
    expectRefusal(at("2023-11-16 03:00 CST"), "--at: expected");
    expectRefusal(at("1969-11-16T03:00:00Z"), "expected a time after 1970");
    expectRefusal(at(""), "--at: expected");
    expectRefusal(at(night(18)), "has passed");
    reports.act("pause", "--why", "a deploy");
    reports.skipDays(1);
    expectRefusal(at(night(18)), "it stands still in a pause");
    reports.act("resume");
    expect(reports.days).toEqual([17, 15, 18]);
  }));

test("a dry run and the answer give the age of a night of last year, and only the answer runs it", () =>
  afterOutage((reports) => {
    const lastYear = ["nightly", "--at", "2022-11-17T03:00:00Z"];
    const preview = reports.act("trigger", ...lastYear, "--dry-run");
    expect(preview).toEqual({
      code: 0,
      text: expect.stringMatching(/1 would be triggered; its time was 366 days ago/),
    });
    expect(reports.trigger(17, "--dry-run").text).toContain("1 done already");
    expect(reports.act("trigger", "nightly", "--dry-run").text).toContain("1 would be triggered");
    expect(reports.days).toEqual([17]);
    expect(reports.act("trigger", ...lastYear).text).toContain("1 triggered; its time was 366 days ago");
  }));

test("after cron has moved, the refusal and a dry run say that the earlier runs have other ids", () =>
  afterOutage((reports) => {
    reports.cell.schedules.set("a", { nightly: { cron: "0 5 * * *", timeZone: "Europe/Berlin" } });
    reports.restart();
    reports.skipDays(1);
    const warning = "runs under an earlier cron or time zone have other ids";
    expectRefusal(reports.trigger(17), warning);
    expect(reports.act("trigger", "nightly", "--at", "2023-11-17T04:00:00Z", "--dry-run").text).toContain(warning);
  }));

test("a night that has succeeded or is parked does not run, although the cell forgets it during a pause", () =>
  afterOutage((reports) => {
    reports.next.push(loseAnswer);
    reports.trigger(16);
    reports.cell.advance(30_000);
    reports.act("pause", "--why", "a deploy");
    expect(reports.trigger(16).text).toContain("an earlier run may have had its effect");
    for (const day of [17, 15, 15]) expect(reports.trigger(day).code).toBe(0);
    reports.flood();
    expectRefusal(reports.trigger(17), "has left the deduplication window");
    reports.restart();
    reports.act("resume");
    reports.cell.advance(30_000);
    expect(reports.days).toEqual([17, 16, 15]);
  }));

test("a night that succeeds while its trigger waits does not run again when the cell has forgotten that", () =>
  afterOutage((reports) => {
    reports.next.push(() => Bun.sleep(12_000));
    reports.trigger(16);
    reports.act("pause", "--why", "a deploy");
    expect(reports.trigger(16).text).toContain("1 triggered");
    reports.cell.advance(10_000);
    reports.flood();
    reports.act("resume");
    reports.cell.advance(10_000);
    expect(reports.days).toEqual([17, 16]);
  }, "execute"));

test("a night before the dedup window runs only while the journal shows that it has not", () =>
  afterOutage((reports) => {
    reports.flood();
    expectRefusal(reports.trigger(17), "may have forgotten");
    reports.trigger(16);
    reports.cutJournal();
    for (const day of [15, 17]) expectRefusal(reports.trigger(day), "reaches back so far");
    reports.skipDays(2);
    reports.trigger(18);
    expect(reports.days).toEqual([17, 16, 19, 18]);
  }));

test("a raised dedup epoch refuses the nights before it, and no later one", () =>
  afterOutage((reports) => {
    reports.cell.configure("a", { dedupEpoch: 1 });
    reports.restart();
    reports.skipDays(2);
    reports.restart();
    for (const day of [16, 17]) expectRefusal(reports.trigger(day), "before dedup epoch 1 began");
    reports.trigger(18);
    expect(reports.days).toEqual([17, 19, 18]);
  }));

test('overlap "skip" sees the first of 14 triggered nights', () =>
  afterOutage((reports) => {
    reports.next.push(snooze(1.5 * DAY_MS));
    for (let day = 1; day <= 14; day++) reports.trigger(day);
    reports.skipDays(1);
    expect(reports.days.slice(15)).toEqual([]);
    reports.act("reschedule", idOf(1), "--now");
    reports.skipDays(1);
    expect(reports.days.slice(15)).toEqual([1, 19]);
  }));

test.each([[[]], [["--force"]]])("a night runs after each cancel %j, after its death and after a close", (flags) =>
  afterOutage((reports) => {
    reports.next.push(snooze(DAY_MS), snooze(DAY_MS), () => Promise.reject(new FailedForGood("no data")), loseAnswer);
    reports.skipDays(1);
    for (const runs of [3, 4]) {
      expect(reports.act("cancel", idOf(18), ...flags).text).toContain("1 cancelled");
      reports.trigger(18);
      expect(reports.runs).toHaveLength(runs);
    }
    reports.trigger(18);
    reports.cell.advance(30_000);
    expect(reports.act("close", idOf(18), "--did-not-happen").code).toBe(0);
    reports.trigger(18);
    expect(reports.days).toEqual([17, 18, 18, 18, 18, 18]);
    expect(reports.story(idOf(18))).toStartWith(`${idOf(18)}: executed`);
  }),
);

test("the story names who has triggered a tick: while it waits, while it runs, and after a restart", () =>
  afterOutage((reports) => {
    const words = 'triggered by anna ("the bank asks")';
    const trigger = (): string =>
      JSON.parse(reports.act("trigger", "nightly", "--by", "anna", "--why", "the bank asks", "--json").text).tasks[0]
        .id;
    const expectOnce = (id: string): void => expect(reports.story(id).split(words)).toHaveLength(2);
    reports.act("pause", "--why", "a deploy");
    const [id, cancelled] = [trigger(), trigger()];
    reports.act("cancel", cancelled);
    reports.restart();
    expectOnce(id);
    reports.next.push(() => Bun.sleep(8_000).then(snooze(DAY_MS)));
    reports.act("resume");
    expect(reports.story(id)).toContain("running on");
    expectOnce(id);
    reports.cell.advance(10_000);
    reports.act("reschedule", id, "--now");
    reports.restart();
    for (const each of [id, cancelled]) expectOnce(each);
    expect(vouch(reports.cell, "history", "--outcome", "executed").text).toContain(words);
    expect(reports.story(idOf(17))).not.toContain("triggered");
  }));
