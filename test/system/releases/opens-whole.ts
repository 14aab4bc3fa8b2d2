/** What must be true after today's code has worked on a fixture. */
import { expect } from "bun:test";
import { parseMetadata } from "../../../src/core/member/partition/metadata.ts";
import type { ClusterServers } from "../../support/cluster-servers.ts";
import { readTopicOf } from "../../support/read-topic.ts";
import { hasFormat4, namesOf, type PaymentCell, RELEASES } from "./cell.ts";
import { expectFormat10GoesOn } from "./opens-format-10.ts";
import { expectFormat11GoesOn } from "./opens-format-11.ts";
import { expectFormat12GoesOn } from "./opens-format-12.ts";
import {
  ABORTED,
  ABORTED_HANGING,
  BACKLOG,
  CANCELLED_RETRY,
  CLOSED,
  DECIDED,
  DELAYED,
  DEPOSITS,
  DEPOSITS_IN_FLIGHT,
  ENQUEUED,
  FINISHED,
  type Fixture,
  IN_DOUBT,
  IN_FLIGHT,
  LIMITED,
  MISSPELLED,
  OPERATOR_LIMIT,
  ORDERED,
  PAUSED,
  PLANNED,
  REASONS,
  REFUNDED,
  RELAYED,
  REMINDERS,
  RERUN,
  restore,
  RETRIED,
  RETRIED_PARTITIONS,
  SLOWED,
  SLOWED_BACKLOG,
  STEADY,
  STEADY_BACKLOG,
  STEADY_IN_FLIGHT,
  STRETCHED,
  TRIGGERED,
  WAITING,
} from "./stored.ts";

export const FIXTURES: readonly Fixture[] = RELEASES.flatMap((release) => [
  { release, end: "drained" },
  { release, end: "killed" },
]);

export function namesToPay({ release, end }: Fixture): string[] {
  const finished = FINISHED.filter(({ fault }) => fault === undefined);
  const payments = [finished, release === "5c06555" ? [] : DELAYED, end === "killed" ? IN_FLIGHT : [], BACKLOG];
  return payments.flat().map(({ name }) => name);
}

export async function lettersIn(cell: PaymentCell, kind: "dead" | "parked"): Promise<string[]> {
  const letters = await readTopicOf(cell.log, `${cell.name}.${kind}`);
  return letters.map(({ value }) => JSON.parse(Buffer.from(value!).toString()).name as string).toSorted();
}

export function expectPaidOnce(cell: PaymentCell, names: readonly string[]): void {
  expect(
    namesOf(cell.paid())
      .filter((name) => name !== "tick")
      .toSorted(),
  ).toEqual(names.toSorted());
  expect(ticksOf(cell)).toEqual([...new Set(ticksOf(cell))]);
}

function ticksOf(cell: PaymentCell): string[] {
  return cell.paid().flatMap(({ name, id }) => (name === "tick" ? [id] : []));
}

/** Returns the names that the topics of `features.ts` must have paid. */
async function expectFeaturesGoOn(cell: PaymentCell): Promise<string[]> {
  await cell.waitForPayments([...ORDERED, ...LIMITED]);
  expect(namesOf(cell.paid()).filter((name) => name.startsWith("step-"))).toEqual(namesOf(ORDERED));
  // A schedule whose state was lost would count as new, and have missed nothing.
  await cell.waitFor("the newest missed tick", () =>
    ticksOf(cell).some((id) => cell.output().includes(`only ${id} runs`)),
  );

  const topic = `${cell.name}-paused`;
  const toRun = [...PAUSED, ...DECIDED.filter(({ name }) => name !== "happened")];
  expect(namesOf(cell.paid())).not.toContainAnyValues(namesOf(toRun));
  await cell.send(
    ["happened", "did-not-happen"].map((id) => ({ name: id, id })),
    topic,
  );
  await cell.send([DECIDED[0]!], topic);
  await cell.command(["resume", topic]);
  await cell.waitForPayments(toRun);
  await cell.settled([], topic);
  // "happened" has come with another payload, and with its own. Only the first is a conflict.
  const parked = await readTopicOf(cell.log, `${topic}.parked`);
  const conflicts = parked.filter(({ headers }) => headers["vouch-reason"] === "conflict");
  const payloads = conflicts.map(({ value }) => JSON.parse(Buffer.from(value!).toString()));
  expect(payloads).toEqual([{ name: "happened" }]);
  await cell.waitFor("the close of the conflict", async () => {
    return (await cell.command(["close", topic, "happened", "--did-not-happen"]).nothrow()).exitCode === 0;
  });
  return namesOf([...ORDERED, ...LIMITED, ...toRun]);
}

/** The fixture has the headroom and the key's backlog that it was made for. */
async function expectFormat4IsStored(cell: PaymentCell, { end }: Fixture): Promise<void> {
  const moved = await readTopicOf(cell.log, `${cell.name}-limited.later`);
  expect(moved.filter(({ headers }) => "vouch-backlog" in headers).length).toBeGreaterThan(10);
  const reservesBeyondEnd = (await cell.offsets(`${cell.name}-steady`)).map(
    ({ metadata, committed, logEnd }) => (parseMetadata(metadata, committed!)!.mayRun.at(-1) ?? 0) > logEnd,
  );
  expect(reservesBeyondEnd.includes(true)).toBe(end === "killed");
}

/** Returns the names that the topics of `format-4-tasks.ts` must have paid, and the one import that was not cancelled. */
async function expectFormat4GoesOn(cell: PaymentCell, { end }: Fixture): Promise<string[]> {
  const [waiting, postgres] = [`${cell.name}-waiting`, `${cell.name}-postgres`];
  const steady = [...STEADY, ...(end === "killed" ? STEADY_IN_FLIGHT : []), ...STEADY_BACKLOG];
  await cell.waitForPayments([...steady, { name: "snoozed" }, { name: "sooner" }]);
  expect(namesOf(cell.paid())).not.toContain("postponed");
  await cell.command(["reschedule", waiting, "postponed", "--now"]);
  await cell.waitForPayments(WAITING);

  expect(await cell.ask(`/task/story?id=noted&topic=${waiting}`)).toMatchObject({
    runs: expect.arrayContaining([
      expect.objectContaining({ attempt: 1, error: expect.stringContaining("is closed") }),
    ]),
    followUps: [{ topic: `${cell.name}-steady`, id: "follow-up" }],
  });

  await cell.send([{ name: "deposit-new" }], postgres);
  await cell.settled([], postgres);
  const deposits = namesOf([...DEPOSITS, ...(end === "killed" ? DEPOSITS_IN_FLIGHT : []), { name: "deposit-new" }]);
  const rows = await cell.query(`SELECT name FROM deposits ORDER BY name COLLATE "C"`);
  expect(rows.map(({ name }) => name)).toEqual(deposits.toSorted());
  return [...namesOf([...steady, ...WAITING]), "follow-up", "kept"];
}

/** Returns the names that the topic of `format-5-tasks.ts` must have paid. */
async function expectOutboxGoesOn(cell: PaymentCell): Promise<string[]> {
  const topic = `${cell.name}-outbox`;
  await cell.waitForPayments(ENQUEUED);
  const repair = `UPDATE vouch_outbox SET topic = '${topic}', error = NULL WHERE error IS NOT NULL RETURNING 1`;
  expect(await cell.query(repair)).toHaveLength(1);
  await cell.waitFor("an empty outbox", async () => (await cell.query("SELECT FROM vouch_outbox")).length === 0);
  await cell.settled([MISSPELLED.name], topic);
  return ["produced", ...namesOf([...RELAYED, ...ENQUEUED, MISSPELLED])];
}

/** Aborted tasks are parked, as are their duplicates, until a rerun has asked the check. Returns the names to pay. */
async function expectAbortsHold(cell: PaymentCell, { end }: Fixture): Promise<string[]> {
  const topic = `${cell.name}-aborted`;
  const aborted = [...ABORTED, ...(end === "killed" ? [ABORTED_HANGING] : [])];
  const readParked = () => readTopicOf(cell.log, `${topic}.parked`);
  await cell.send(aborted, topic);
  await cell.waitFor("the parked duplicates", async () => (await readParked()).length >= 2 * aborted.length);
  await cell.settled([], topic);
  expect(new Set((await readParked()).map(({ headers }) => headers["vouch-reason"]))).toEqual(new Set(["poison"]));
  expect(namesOf(cell.paid()).filter((name) => name.startsWith("aborted-"))).toEqual(["aborted-sent"]);
  // Until the node has read of the parked duplicates, a rerun names the older letter, and is refused.
  for (const { name } of aborted)
    await cell.waitFor("the rerun", async () => (await cell.command(["rerun", topic, name]).nothrow()).exitCode === 0);
  await cell.waitForPayments(aborted);
  return ["not-aborted", ...namesOf(aborted)];
}

/** The operator's limit binds, and a clean stop leaves no doubt although the offsets are gone. Returns the names to pay. */
async function expectSlowedTopicGoesOn(cell: PaymentCell, { end }: Fixture): Promise<string[]> {
  await cell.waitForPayments(SLOWED_BACKLOG);
  expect(await cell.ask("/status")).toMatchObject({
    operatorLimits: { [`${cell.name}-slowed`]: { ...OPERATOR_LIMIT, by: "operator" } },
  });
  expect(cell.output().match(/^overlaps: .*/gm)).toBeNull();
  if (end === "drained") expect(cell.output().match(/^in doubt: .*/gm)).toBeNull();
  return namesOf([...SLOWED, ...SLOWED_BACKLOG]);
}

/** Waiting calls of `onFailed` run, a failed one can be rerun, and none repeats its refund. Returns the names to pay. */
async function expectCallsGoOn(cell: PaymentCell): Promise<string[]> {
  const topic = `${cell.name}-refunded`;
  const notices = REFUNDED.map(({ name, fault }) => ({ name: `${name} is ${fault === "dies" ? "dead" : "parked"}` }));
  await cell.waitForPayments(notices.filter(({ name }) => name !== "call-fails is dead"));
  expect(namesOf(cell.paid())).not.toContain("call-fails is dead");
  await cell.command(["rerun", `${topic}.dead`, "--all"]);
  await cell.settled(namesOf(notices), topic);
  return [...namesOf(notices), ...REFUNDED.map(({ name }) => `refund of ${name}`)];
}

/** A stretched wait ends, and its task has kept its count of attempts. Returns the names to pay. */
async function expectStretchedWaitsEnd(cell: PaymentCell): Promise<string[]> {
  const payments = STRETCHED.map(({ name }) => ({ name: `${name} in attempt 2` }));
  await cell.waitForPayments(payments);
  return namesOf(payments);
}

/** Waiting retries keep their count of attempts, their doubt and their cancel. Returns the names to pay. */
async function expectRetriesGoOn(cell: PaymentCell): Promise<string[]> {
  const topic = `${cell.name}-retried`;
  const payments = [
    ...RETRIED.map(({ name }) => ({ name: `${name} in attempt ${name.startsWith("lost-answer") ? 2 : 3}` })),
    ...PLANNED.map(({ name }) => ({ name: `${name} in attempt 1` })),
  ];
  await cell.waitForPayments(payments);
  await cell.waitForState(topic, "lost-answer-4", "checked");
  expect(await cell.stateOf(topic, CANCELLED_RETRY.name)).toBe("cancelled");
  expect(await cell.offsets(`${topic}.later`)).toHaveLength(RETRIED_PARTITIONS + 2);
  return namesOf(payments);
}

/** Forced cancels hold, reasons can be read, and each triggered tick runs once. Returns the names to pay. */
async function expectOperatorsActionsHold(cell: PaymentCell): Promise<string[]> {
  const topic = `${cell.name}-stopped`;
  const [stoppedUnsent, stoppedSent, notStopped] = namesOf(IN_DOUBT);
  const [takenBack, notTakenBack] = namesOf(RERUN);
  const [left, stayed] = namesOf(REMINDERS);
  const ticks = TRIGGERED.map((time) => `leap:${time}`);
  const paidTicks = () => cell.paid().flatMap(({ name, id }) => (name === "interest" ? [id] : []));
  expect(paidTicks()).toEqual(ticks.slice(0, 1));
  await cell.command(["resume", topic]);
  const names = [stoppedSent!, notStopped!, notTakenBack!, stayed!, "interest", "interest"];
  await cell.settled(names, topic);
  await cell.waitForState(topic, stoppedUnsent!, "cancelled");
  await cell.waitForState(topic, stoppedSent!, "checked");
  await cell.waitForState(topic, left!, "cancelled");
  await cell.waitForState(topic, takenBack!, "dead");
  await cell.waitForState(topic, ticks[1]!, "executed");
  expect(await cell.command(["trigger", topic, "leap", "--at", TRIGGERED[0]]).nothrow().text()).toContain(
    "done already",
  );
  expect(paidTicks()).toEqual(ticks);

  const reasons = [
    ...[stoppedUnsent!, left!].map((id) => [id, REASONS.cancel]),
    [CLOSED.name, REASONS.close],
    ...ticks.map((id) => [id, REASONS.trigger]),
  ];
  for (const [id, reason] of reasons)
    expect(JSON.stringify(await cell.ask(`/task/story?id=${id}&topic=${topic}`))).toContain(reason!);
  return names;
}

export async function expectOpensWhole(
  fixture: Fixture,
  servers: ClusterServers | null,
  vouch?: readonly string[],
): Promise<void> {
  await using cell = await restore(fixture, servers);
  cell.vouch = vouch ?? cell.vouch;
  if (hasFormat4(fixture.release)) await expectFormat4IsStored(cell, fixture);
  const readOwners = () => cell.query("SELECT * FROM vouch_outbox_owner");
  const owners = cell.hasFormat6 ? await readOwners() : [];
  // Only a release with a journal remembers its task ids beyond a full stop.
  if (fixture.release !== "5c06555") await cell.send([{ name: "paid-3", id: "invoice-3" }]);
  await cell.send([{ name: "new" }]);
  if (fixture.end === "killed") cell.startTwo();
  else cell.startAlone();
  const names = [...namesToPay(fixture), "new"];
  await cell.settled(names);
  if (cell.hasFeatures) names.push(...(await expectFeaturesGoOn(cell)));
  if (hasFormat4(fixture.release)) names.push(...(await expectFormat4GoesOn(cell, fixture)));
  if (cell.hasFormat5) names.push(...(await expectOutboxGoesOn(cell)));
  if (cell.hasFormat6) {
    names.push(...(await expectSlowedTopicGoesOn(cell, fixture)), ...(await expectAbortsHold(cell, fixture)));
    expect(owners).toMatchObject([{ group_id: cell.name }]);
    expect(await readOwners()).toEqual(owners);
    expect(cell.output()).toContain("this cell owns public.vouch_outbox");
  }
  if (cell.hasFormat7) names.push(...(await expectCallsGoOn(cell)), ...(await expectStretchedWaitsEnd(cell)));
  if (cell.hasFormat8) names.push(...(await expectRetriesGoOn(cell)));
  if (cell.hasFormat9) names.push(...(await expectOperatorsActionsHold(cell)));
  const ofNewest = await Promise.all([
    cell.hasFormat10 ? expectFormat10GoesOn(cell, fixture) : [],
    cell.hasFormat11 ? expectFormat11GoesOn(cell) : [],
    cell.hasFormat12 ? expectFormat12GoesOn(cell) : [],
  ]);
  names.push(...ofNewest.flat());
  // The set of open copies is built from the journal.
  if (fixture.release !== "5c06555")
    await cell.waitFor("two dead and two parked tasks are open", async () => {
      return (
        (await cell.metrics("vouch_letters_open"))
          .filter((line) => !/-(refunded|stopped|marked)"/.test(line))
          .map((line) => line.split(" ")[1])
          .filter((count) => count !== "0")
          .join() === "2,2"
      );
    });
  // A busy machine raises these two alarms. The fixture's outbox has a refused row, and rows that have waited for long.
  const alarms = cell.output().match(/.*"alarm":"(?!event-loop|verdicts).*/g) ?? [];
  const expected = /"alarm":"(outbox".*(refused|has waited for|is over)|offsets-lost".*drained(-alone)?-slowed)/;
  expect(alarms.filter((line) => !expected.test(line))).toEqual([]);
  expect(new Set(await cell.stop("SIGTERM"))).toEqual(new Set([0]));
  expectPaidOnce(cell, names);
  expect(await lettersIn(cell, "dead")).toEqual(["dead-1", "dead-2"]);
  expect(await lettersIn(cell, "parked")).toEqual(["parked-1", "parked-2"]);
}
