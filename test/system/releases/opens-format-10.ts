/** What must be true after today's code has worked on the topics of `format-10-tasks.ts`. */
import { expect } from "bun:test";
import type { NodeStatus } from "../../../src/admin/api/node-status.ts";
import type { TaskEnd } from "../../../src/admin/api/task-end.ts";
import { readTopicOf } from "../../support/read-topic.ts";
import { addressOf, namesOf, type PaymentCell } from "./cell.ts";
import {
  AFTER_RECOVERY,
  AFTER_SNAPSHOT,
  BEFORE_RECOVERY,
  CLOSED_BY_CALLS,
  type Fixture,
  IN_SNAPSHOT,
  LARGE,
  PAID_BY_HAND,
  REPEATED,
  REPLAYED,
  REPLAYED_LATER,
  REPLAYS_IN_FLIGHT,
  THROUGH_RECOVERY,
} from "./stored.ts";

/** Returns the names that these topics must have paid. */
export async function expectFormat10GoesOn(cell: PaymentCell, fixture: Fixture): Promise<string[]> {
  const names = await Promise.all([
    expectReplaysGoOn(cell, fixture),
    expectClosesHold(cell),
    expectSnapshotIsUsed(cell),
    expectRecoveredTopicGoesOn(cell),
  ]);
  return names.flat();
}

/** Failed and waiting replays run once, and repeat no receipt. */
async function expectReplaysGoOn(cell: PaymentCell, { end }: Fixture): Promise<string[]> {
  const [topic, paused] = [`${cell.name}-replayed`, `${cell.name}-replayed-later`];
  const [succeeded, ...failed] = namesOf(REPLAYED);
  const [takenBack, waits, paid, paidTwice] = namesOf(REPLAYED_LATER);
  expect(namesOf(cell.paid())).not.toContainAnyValues([...failed, waits!]);
  await cell.command(["resume", paused]);
  await cell.command(["rerun", topic, ...failed.map((id) => `${id}~vouch-replay-1`)]);
  // A command that the release has carried out counts once.
  await cell.command(["replay", topic, succeeded!]);
  await cell.command(["replay", topic, REPEATED.name, "--again"]);
  if (end === "drained") await cell.command(["replay", topic, ...namesOf(REPLAYS_IN_FLIGHT)]);
  const ends = [
    [takenBack, "replay", "cancelled"],
    [waits, "replay", "executed"],
    [paid, "replay", "checked"],
    [paidTwice, "again", "executed"],
  ] as const;
  for (const [id, kind, state] of ends) await cell.waitForState(paused, `${id}~vouch-${kind}-1`, state);
  await expectPeriodSparesPaymentByHand(cell, topic);

  const repeated = [REPEATED.name, paidTwice!];
  const runs = [...namesOf([...REPLAYED, ...REPLAYS_IN_FLIGHT, REPEATED, ...REPLAYED_LATER]), ...repeated];
  const receipts = runs.map((name) => `receipt of ${name}`);
  const names = [...runs.filter((name) => name !== takenBack), ...receipts];
  await cell.settled(names, topic);
  // Deduplication would hide a second send of a receipt.
  const sent = (await readTopicOf(cell.log, topic)).map(({ value }) => JSON.parse(Buffer.from(value!).toString()));
  expect(namesOf(sent.filter(({ name }) => name.startsWith("receipt"))).toSorted()).toEqual(receipts.toSorted());
  return names;
}

/** The check cannot see that payment, so a replay would repeat it. */
async function expectPeriodSparesPaymentByHand(cell: PaymentCell, topic: string): Promise<void> {
  const history = await cell.command(["history", topic, "--since", "2027-01-01", "--outcome", "closed", "--json"]);
  const closes = Bun.JSONL.parse(history.text()) as TaskEnd[];
  expect(closes).toMatchObject([{ taskId: PAID_BY_HAND.name, end: "happened" }]);
  const answer = await cell.command(["replay", topic, "--since", closes[0]!.at, "--until", closes[0]!.at]).text();
  expect(answer).toContain("by hand");
}

/** A waiting call of `onFailed` closes its task, and no rerun runs a closed one. */
async function expectClosesHold(cell: PaymentCell): Promise<string[]> {
  const topic = `${cell.name}-closed`;
  const notices = CLOSED_BY_CALLS.map(({ name }) => ({ name: `notice of ${name}` }));
  await cell.waitForPayments(notices);
  await cell.waitFor("the closes", async () => {
    const { groups } = await cell.command(["failed", topic, "--json"]).nothrow().json();
    return groups.length === 1 && groups[0].count === 1;
  });
  await cell.command(["rerun", topic, "--all"]);
  return [...namesOf(notices), CLOSED_BY_CALLS.at(-1)!.name];
}

/** The tasks in the snapshot and after it are counted, come due, and can be found by their ids. */
async function expectSnapshotIsUsed(cell: PaymentCell): Promise<string[]> {
  const topic = `${cell.name}-snapshot`;
  const due = [...IN_SNAPSHOT.slice(1), AFTER_SNAPSHOT];
  await cell.waitForPayments(due);
  await cell.waitForState(topic, IN_SNAPSHOT[0]!.name, "cancelled");
  if (cell.servers !== null) return namesOf(due);
  await cell.command(["reschedule", topic, LARGE[0]!.name, "--now"]);
  await cell.waitForPayments(LARGE.slice(0, 1));
  await cell.waitFor("the exact count", async () => {
    const answers = await Promise.all(cell.nodes.map((node) => fetch(`http://${addressOf(node)}/status`)));
    const statuses = (await Promise.all(answers.map((answer) => answer.json()))) as NodeStatus[];
    return statuses.some(({ delayedTasks }) => delayedTasks?.[topic] === LARGE.length - 1);
  });
  const wholeReads = await cell.metrics(`vouch_later_whole_reads_total{topic="${topic}"}`);
  expect(wholeReads.map((line) => line.split(" ")[1])).toEqual(cell.nodes.map(() => "0"));
  return namesOf([...due, LARGE[0]!]);
}

/** The ids, the delayed tasks and the dead tasks of the old topic are kept apart from the new topic's offsets. */
async function expectRecoveredTopicGoesOn(cell: PaymentCell): Promise<string[]> {
  const topic = `${cell.name}-recovered`;
  const fresh = [1, 2, 3, 4, 5, 6].map((number) => ({ name: `fresh-${number}` }));
  await cell.send([BEFORE_RECOVERY[0]!, ...fresh], topic);
  await cell.command(["rerun", topic, "--all"]);
  const names = namesOf([...BEFORE_RECOVERY, ...THROUGH_RECOVERY, ...AFTER_RECOVERY, ...fresh]);
  await cell.settled(names, topic);
  return names;
}
