/**
 * Runs a release, and saves what it stored: `bun test/system/releases/make-fixtures.ts RELEASE`. The fixtures of a release
 * are made once and never changed, so this makes only those that are missing.
 */
import { existsSync } from "node:fs";
import { dirname, join } from "node:path";
import pg from "pg";
import { isLater, topicIndexOf } from "../../../src/core/protocol/identity.ts";
import type { NodeStatus } from "../../../src/admin/api/node-status.ts";
import { checkOut } from "../../support/check-out.ts";
import { type ClusterServers, NEVER_KILLED, startServers, TICK_MS } from "../../support/cluster-servers.ts";
import { adminOf } from "../../support/foreign-client.ts";
import { temporaryFolder } from "../../support/servers/processes.ts";
import {
  addressOf,
  hasFormat4,
  hasFormat5,
  headersOf,
  namesOf,
  type NewPayment,
  partitionOf,
  PARTITIONS,
  type PaymentCell,
  type Release,
  vouchIn,
} from "./cell.ts";
import {
  ABORTED,
  ABORTED_HANGING,
  AFTER_RECOVERY,
  AFTER_SNAPSHOT,
  BACKLOG,
  BEFORE_RECOVERY,
  CANCELLED,
  CANCELLED_LATE,
  CANCELLED_RETRY,
  CLOSED,
  CLOSED_BY_CALLS,
  COALESCED,
  DECIDED,
  DELAYED,
  ENQUEUED,
  FAILING,
  FAILING_ORDERED,
  FINISHED,
  DEPOSITS,
  DEPOSITS_IN_FLIGHT,
  type Fixture,
  IMPORTED,
  IN_DOUBT,
  IN_FLIGHT,
  IN_SNAPSHOT,
  LARGE,
  LIMITED,
  MARKED,
  MISSPELLED,
  openCellOf,
  OPERATOR_LIMIT,
  ORDERED,
  PAID_BY_HAND,
  pathOf,
  PAUSED,
  PLANNED,
  QUOTES,
  REASONS,
  REFUNDED,
  RELAYED,
  REMINDERS,
  REPEATED,
  REPLAYED,
  REPLAYED_LATER,
  REPLAYS_IN_FLIGHT,
  RERUN,
  RETRIED,
  RETRIED_PARTITIONS,
  save,
  SLOWED,
  SLOWED_BACKLOG,
  STEADY,
  STEADY_BACKLOG,
  STEADY_IN_FLIGHT,
  STRETCHED,
  THROUGH_RECOVERY,
  TRIGGERED,
  URGENT,
  URGENT_DELAYED,
  WAITING,
} from "./stored.ts";

const DELAY_MS = 180_000;
const FAR_OFF = "2100-01-01T00:00:00Z";
/** A short read-ahead makes cancel marks last, and key backlogs move. Rare commits keep the headroom until the kill. */
const FORMAT_4_OPTIONS = { uncommittedSpanMax: 16, claimBatchMax: 16, commitIntervalMs: 2_000 };

/** Today's code must not open the embedded files, so the release writes the tasks, and says how far it is. */
interface OldCell {
  readonly cell: PaymentCell;
  readonly root: string;
}

async function make(fixture: Fixture, servers: ClusterServers | null, root: string): Promise<void> {
  const { release, end } = fixture;
  await using cell = await openCellOf(fixture, servers);
  if (existsSync(pathOf(cell))) return;
  const old = { cell, root };
  if (cell.hasFormat10) await useFormat10(old);
  await produce(old, FINISHED);
  if (cell.hasFeatures) {
    await produce(old, ORDERED.slice(0, 2), "-ordered");
    await produce(old, LIMITED.slice(0, 1), "-limited");
    await produce(old, [...DECIDED, delayed(CANCELLED)], "-paused");
  }
  if (release !== "5c06555") await produce(old, DELAYED.map(delayed));
  if (hasFormat4(release)) await cell.startDatabase("CREATE TABLE deposits (name text)");
  const options = { startAt: "earliest", ...(hasFormat4(release) ? FORMAT_4_OPTIONS : {}) };
  if (hasFormat4(release)) await produceFormat4(old);
  if (cell.hasFormat5) await produce(old, [{ name: "produced" }], "-outbox");
  if (cell.hasFormat6) {
    await produce(old, [{ name: "not-aborted" }], "-aborted");
    await produce(old, SLOWED, "-slowed");
  }
  if (cell.hasFormat7) {
    await produce(old, REFUNDED, "-refunded");
    await produce(old, STRETCHED, "-stretched");
  }
  if (cell.hasFormat8) await produce(old, [...RETRIED, CANCELLED_RETRY, ...PLANNED.map(delayed)], "-retried");
  if (cell.hasFormat9) await produce(old, [...IN_DOUBT, ...RERUN, CLOSED, ...REMINDERS.map(delayed)], "-stopped");
  if (cell.hasFormat11) await produceFormat11(old);
  if (cell.hasFormat12) await produce(old, URGENT_DELAYED.map(delayed), "-urgent");
  cell.startTwo({ root, stage: "release", options });
  await committed(cell, "", FINISHED.length + (release === "5c06555" ? 0 : DELAYED.length));
  if (cell.hasFormat12) await useFormat12(old);
  if (cell.hasFormat11) await useFormat11(old);
  if (cell.hasFormat9) await useFormat9(old);
  if (cell.hasFormat8) await useFormat8(old);
  if (cell.hasFormat7) await waitForFormat7(cell);
  if (cell.hasFormat6) await useFormat6(old);
  if (cell.hasFeatures) await useFeatures(old);
  if (cell.hasFormat5) await useOutbox(old);
  if (hasFormat4(release)) await useFormat4(old);
  if (cell.hasFormat10 && end === "killed") await replayUntilHanging(old);
  if (cell.hasFormat6 && end === "killed") await abortHangingHandler(old);
  if (hasFormat4(release) && end === "drained") await earnHeadroom(old);
  if (end === "killed") {
    await produce(old, IN_FLIGHT);
    if (cell.hasFeatures) await produce(old, ORDERED.slice(2), "-ordered");
    const hanging = cell.hasFeatures ? [...IN_FLIGHT, ORDERED[2]!] : IN_FLIGHT;
    await waitForHanging(cell, hanging);
    if (hasFormat4(release)) {
      await produce(old, DEPOSITS_IN_FLIGHT, "-postgres");
      await waitForHanging(cell, DEPOSITS_IN_FLIGHT);
      await earnHeadroom(old);
      await produce(old, STEADY_IN_FLIGHT, "-steady");
      await waitForHanging(cell, STEADY_IN_FLIGHT);
    }
  }
  await cell.stop(end === "killed" ? "SIGKILL" : "SIGTERM");
  await produce(old, BACKLOG);
  if (cell.hasFeatures && end === "drained") await produce(old, ORDERED.slice(2), "-ordered");
  if (hasFormat4(release)) await produce(old, STEADY_BACKLOG, "-steady");
  if (cell.hasFormat5) await enqueue(old, [RELAYED[0]!, ...ENQUEUED]);
  if (cell.hasFormat6) await produce(old, SLOWED_BACKLOG, "-slowed");
  await save(cell);
  console.log(
    `saved ${cell.name} ${servers === null ? "embedded" : "on servers"}; paid: ${namesOf(cell.paid()).join(" ")}`,
  );
}

/** For tasks that are sent long before the others. */
function delayedLonger(payment: NewPayment): NewPayment {
  return { ...payment, runAt: Date.now() + 2 * DELAY_MS };
}

function delayed(payment: NewPayment): NewPayment {
  return { ...payment, runAt: Date.now() + DELAY_MS };
}

async function useFeatures(old: OldCell): Promise<void> {
  const { cell, root } = old;
  const topic = `${cell.name}-paused`;
  await committed(cell, "-paused", DECIDED.length + 1);
  await cell.waitForPayments([{ name: "tick" }]);
  await cell.command(["cancel", topic, "cancelled"], root);
  for (const id of ["happened", "did-not-happen"]) await cell.command(["close", topic, id, `--${id}`], root);
  await cell.command(["pause", topic, "--why", "the bank moves"], root);
  console.log(await cell.command(["rerun", topic, "rerun"], root).nothrow().text());
  await produce(old, PAUSED, "-paused");
  await produce(old, LIMITED.slice(1), "-limited");
  // Since format 4, the end of a key's backlog stays in the read-ahead.
  await committed(
    cell,
    "-limited",
    LIMITED.length - (cell.database === null ? 0 : FORMAT_4_OPTIONS.uncommittedSpanMax),
  );
}

async function produceFormat4(old: OldCell): Promise<void> {
  const [snoozed, noted, sooner, postponed] = WAITING;
  await produce(old, [snoozed!, noted!, { ...sooner!, runAt: Date.parse(FAR_OFF) }, delayed(postponed!)], "-waiting");
  await produce(old, STEADY.slice(0, 1), "-steady");
  await produce(old, DEPOSITS, "-postgres");
}

async function useFormat4(old: OldCell): Promise<void> {
  const { cell, root } = old;
  const [waiting, paused] = [`${cell.name}-waiting`, `${cell.name}-paused`];
  await committed(cell, "-waiting", WAITING.length);
  await committed(cell, "-postgres", DEPOSITS.length);
  await cell.command(["reschedule", waiting, "sooner", "--run-at", String(Date.now() + DELAY_MS)], root);
  await cell.command(["reschedule", waiting, "postponed", "--run-at", FAR_OFF], root);
  await produce(old, IMPORTED, "-paused");
  await cell.command(["cancel", paused, "marked"], root);
  await cell.command(["cancel", paused, "--waiting", "--key", "import"], root);
}

/** Headroom lasts only a few commit intervals, so this comes just before the end. */
async function earnHeadroom(old: OldCell): Promise<void> {
  await produce(old, STEADY.slice(1), "-steady");
  await old.cell.waitForPayments([...STEADY, { name: "follow-up" }]);
}

async function useOutbox(old: OldCell): Promise<void> {
  const { cell } = old;
  await enqueue(old, RELAYED);
  await enqueue(old, [MISSPELLED], "-outbx");
  await committed(cell, "-outbox", 1 + RELAYED.length);
  await cell.waitFor(
    "the refusal",
    async () => (await cell.query("SELECT FROM vouch_outbox WHERE error IS NULL")).length === 0,
  );
}

async function useFormat6(old: OldCell): Promise<void> {
  const { cell, root } = old;
  await committed(cell, "-slowed", SLOWED.length);
  const limit = ["--concurrency", OPERATOR_LIMIT.concurrency, "--per-second", OPERATOR_LIMIT.perSecond].map(String);
  await cell.command(["limit", `${cell.name}-slowed`, ...limit], root);

  // A cell on the embedded log claims no outbox. It logs the statement that does.
  if (cell.servers === null) await cell.query(/INSERT INTO \S+vouch_outbox_owner [^;]+/.exec(cell.output())![0]);

  for (const payment of ABORTED) {
    await produce(old, [payment], "-aborted");
    await waitForHanging(cell, [payment]);
    await cell.command(["abort", `${cell.name}-aborted`, payment.name], root);
  }
}

async function waitForFormat7(cell: PaymentCell): Promise<void> {
  await committed(cell, "-refunded", 2 * REFUNDED.length);
  await committed(cell, "-refunded.dead", REFUNDED.length - 1);
  await committed(cell, "-refunded.parked", 1);
  await cell.waitFor("the refusals", () => cell.output().match(/^is refused: /gm)?.length === STRETCHED.length);
}

async function useFormat8({ cell, root }: OldCell): Promise<void> {
  await committed(cell, "-retried", RETRIED.length + 1 + PLANNED.length);
  await cell.waitFor(
    "the second attempts",
    () => cell.output().match(/^fails again: /gm)?.length === RETRIED.length + 1,
  );
  await cell.command(["cancel", `${cell.name}-retried`, CANCELLED_RETRY.name], root);
}

/** Runs a command, and expects a text in its answer. An action that is too late, or waits for a pause, does not exit with 0. */
type Act = (answer: string, command: string, ...argv: string[]) => Promise<void>;

function actIn({ cell, root }: OldCell, suffix: string): Act {
  return async (answer, command, ...argv) => {
    const { stdout, stderr } = await cell.command([command, cell.name + suffix, ...argv], root).nothrow();
    const text = `${stdout.toString()}${stderr.toString()}`.replaceAll(/\s+/g, " ");
    if (!text.includes(answer)) throw new Error(`${command} ${argv.join(" ")}: expected "${answer}", got: ${text}`);
  };
}

async function useFormat9(old: OldCell): Promise<void> {
  const { cell, root } = old;
  const topic = `${cell.name}-stopped`;
  const act = actIn(old, "-stopped");
  await committed(cell, "-stopped", IN_DOUBT.length + RERUN.length + 1 + REMINDERS.length);
  await act("1 closed", "close", CLOSED.name, "--happened", "--why", REASONS.close);
  await act("1 triggered", "trigger", "leap", "--at", TRIGGERED[0], "--why", REASONS.trigger);
  await cell.waitForPayments([{ name: "interest" }]);
  await act("2 too late", "cancel", ...namesOf(IN_DOUBT.slice(0, 2)), "--force", "--why", REASONS.cancel);
  await act("", "cancel", "--waiting", "--delayed", "--key", REMINDERS[0]!.key!, "--why", REASONS.cancel);
  await cell.command(["pause", topic, "--why", "an outage"], root);
  await act("", "rerun", ...namesOf(RERUN));
  await act("dead again", "cancel", RERUN[0]!.name, "--force", "--why", REASONS.cancel);
  await act("1 triggered", "trigger", "leap", "--at", TRIGGERED[1], "--why", REASONS.trigger);
}

const FORMAT_10_MODULE = join(import.meta.dir, "format-10-tasks.ts");

/** The nodes run only this module here, and are stopped afterwards. So the delays of the other modules begin later. */
async function useFormat10(old: OldCell): Promise<void> {
  const { cell, root } = old;
  const setting = { root, stage: "release", module: FORMAT_10_MODULE, options: { startAt: "earliest" } } as const;
  const replayed = [...REPLAYED, ...REPLAYS_IN_FLIGHT, REPEATED];
  await produce(old, [...replayed, PAID_BY_HAND], "-replayed");
  await produce(old, REPLAYED_LATER, "-replayed-later");
  await produce(old, CLOSED_BY_CALLS, "-closed");
  await produce(old, IN_SNAPSHOT.map(delayedLonger), "-snapshot");
  await produce(old, [...BEFORE_RECOVERY, ...THROUGH_RECOVERY.map(delayedLonger)], "-recovered");
  cell.startTwo({ ...setting, variables: { BAD_DEPLOY: "1" } });
  await committed(cell, "-replayed", 2 * replayed.length + 1 + REPLAYED_LATER.length);
  await committed(cell, "-replayed-later", REPLAYED_LATER.length);
  await committed(cell, "-closed.dead", CLOSED_BY_CALLS.length);
  await committed(cell, "-snapshot", IN_SNAPSHOT.length);
  await committed(cell, "-recovered", BEFORE_RECOVERY.length + THROUGH_RECOVERY.length);
  await cell.stop("SIGTERM");

  if (cell.servers !== null) await recreateAndRecover(old, cell.servers);
  await produce(old, AFTER_RECOVERY, "-recovered");
  cell.startTwo(setting);
  await cell.waitForPayments(AFTER_RECOVERY);
  await replay(old);
  await actIn(old, "-closed")("closed", "cancel", CLOSED_BY_CALLS[2]!.name, "--force", "--close-dead");
  if (cell.servers === null) await earnSnapshot(old);
  await produce(old, [delayedLonger(AFTER_SNAPSHOT)], "-snapshot");
  await actIn(old, "-snapshot")("1 cancelled", "cancel", IN_SNAPSHOT[0]!.name);
  await cell.stop("SIGTERM");
}

async function recreateAndRecover({ cell, root }: OldCell, servers: ClusterServers): Promise<void> {
  const topic = `${cell.name}-recovered`;
  await using admin = await adminOf(servers);
  await admin.deleteTopics({ topics: [topic] });
  await cell.waitFor("the deletion", async () => {
    const withCommits = (await cell.admin.groupCommits(cell.name)).map((commit) => commit.topic);
    return ![...(await admin.listTopics()), ...withCommits].includes(topic);
  });
  await cell.admin.createTopic(topic, PARTITIONS);
  const argv = ["recover", "--yes", "--config", join(cell.folder, "n1.json")];
  const answer = await Bun.$`${vouchIn(root)} ${argv}`.cwd(root).text();
  if (!answer.includes("Done.")) throw new Error(`recover: expected "Done.", got: ${answer}`);
}

async function replay(old: OldCell): Promise<void> {
  const act = actIn(old, "-replayed");
  await act("1 closed", "close", PAID_BY_HAND.name, "--happened");
  const [succeeds, dies, unclear] = namesOf(REPLAYED);
  await act('"executed"', "replay", succeeds!, "--json");
  await act('"failed"', "replay", dies!, "--json");
  await act('"failed"', "replay", unclear!, "--json");
  await act('"executed"', "replay", REPEATED.name, "--again", "--json");

  const actInPause = actIn(old, "-replayed-later");
  const [takenBack, waits, paid, paidTwice] = namesOf(REPLAYED_LATER);
  await actInPause("", "pause", "--why", "an outage");
  await actInPause('"pending"', "replay", takenBack!, "--json");
  await actInPause("1 taken back", "cancel", "--reruns");
  await actInPause('"pending"', "replay", waits!, paid!, "--json");
  await actInPause('"pending"', "replay", paidTwice!, "--again", "--json");
}

async function earnSnapshot(old: OldCell): Promise<void> {
  const { cell } = old;
  const padding = " ".repeat(800_000);
  const large = LARGE.map((payment) => ({ ...payment, padding, runAt: Date.parse(FAR_OFF) }));
  await produce(old, large, "-snapshot");
  await committed(cell, "-snapshot", IN_SNAPSHOT.length + LARGE.length);
  // Nothing reports a snapshot, but the coordinator's file gets a pointer with this field.
  const hasPointer = async () => (await Bun.$`grep -rq beginAt ${cell.dataDir}`.nothrow()).exitCode === 0;
  await cell.waitFor("the snapshot", hasPointer);
}

async function replayUntilHanging({ cell, root }: OldCell): Promise<void> {
  // The answer would wait for the handlers.
  void cell
    .command(["replay", `${cell.name}-replayed`, ...namesOf(REPLAYS_IN_FLIGHT)], root)
    .nothrow()
    .text();
  await waitForHanging(cell, REPLAYS_IN_FLIGHT);
}

async function produceFormat11(old: OldCell): Promise<void> {
  await produce(old, [{ name: "not-coalesced" }], "-coalesced");
  await produce(old, [...MARKED, ...CANCELLED_LATE], "-marked");
  await produce(old, FAILING, "-failing");
  await produce(old, FAILING_ORDERED, "-failing-ordered");
}

async function useFormat11(old: OldCell): Promise<void> {
  const { cell, root } = old;
  await committed(cell, "-failing", FAILING.length);
  await cell.waitFor("the ordered failure", () => cell.output().includes(`is unwell: ${FAILING_ORDERED[0]!.name}`));

  await committed(cell, "-marked", MARKED.length + CANCELLED_LATE.length);
  await actIn(old, "-marked")("marked", "cancel", MARKED[0]!.name, "--force", "--close-dead");
  await actIn(old, "-marked")("leaves it out", "cancel", CANCELLED_LATE[0]!.name, "--force");

  const act = actIn(old, "-coalesced");
  const { createClient } = await import(Bun.resolveSync("vouch/client", root));
  const client = createClient({ node: `http://${addressOf(cell.nodes[0]!)}` });
  const tasks = Array.from({ length: 3 }, () => ({ payload: { name: COALESCED.name }, key: COALESCED.key }));
  await act("", "pause", "--why", "to gather");
  await client.sendMany(`${cell.name}-coalesced`, tasks);
  await act("", "resume");
  await committed(cell, "-coalesced", 1 + tasks.length);
  await act("", "pause", "--why", "to gather");
  await client.sendMany(`${cell.name}-coalesced`, tasks);
  await client.close();
}

async function useFormat12(old: OldCell): Promise<void> {
  await committed(old.cell, "-urgent", URGENT_DELAYED.length);
  await actIn(old, "-urgent")("", "pause", "--why", "the provider is down");
  await produce(old, [...QUOTES, ...URGENT], "-urgent");
}

/** Do this shortly before the kill: a node with a hanging handler stops by itself when another one waits for it. */
async function abortHangingHandler(old: OldCell): Promise<void> {
  const { cell, root } = old;
  await produce(old, [ABORTED_HANGING], "-aborted");
  await waitForHanging(cell, [ABORTED_HANGING]);
  // The answer would take 30 s.
  void cell
    .command(["abort", `${cell.name}-aborted`, ABORTED_HANGING.name], root)
    .nothrow()
    .text();
  await committed(cell, "-aborted", ABORTED.length + 2);
}

async function enqueue({ cell, root }: OldCell, payments: readonly NewPayment[], suffix = "-outbox"): Promise<void> {
  const postgres = await import(Bun.resolveSync("vouch/postgres", root));
  const tx = new pg.Client({ connectionString: cell.database! });
  await tx.connect();
  await tx.query("BEGIN");
  for (const { name, ...options } of payments) await postgres.enqueue(tx, cell.name + suffix, { name }, options);
  await tx.query("COMMIT");
  await tx.end();
}

function waitForHanging(cell: PaymentCell, payments: readonly NewPayment[]): Promise<void> {
  return cell.waitFor("the handlers", () => payments.every(({ name }) => cell.output().includes(`hangs: ${name}`)));
}

async function produce({ cell, root }: OldCell, payments: readonly NewPayment[], suffix = ""): Promise<void> {
  const lines = payments.map((payment, index) => {
    const { name, fault, key, padding } = payment;
    const record = {
      key,
      value: { name, fault, padding },
      headers: headersOf(payment),
      partition: partitionOf(payment, index),
    };
    return `${JSON.stringify(record)}\n`;
  });
  const place = cell.servers === null ? ["--data-dir", cell.dataDir] : ["--kafka-brokers", cell.servers.kafka.brokers];
  const partitions = suffix === "-retried" ? RETRIED_PARTITIONS : PARTITIONS;
  const argv = ["produce", cell.name + suffix, "--partitions", partitions, ...place];
  await Bun.$`${vouchIn(root)} ${argv} < ${Buffer.from(lines.join(""))}`.cwd(root).quiet();
}

/** Waits until the nodes are past this many records of a topic. */
function committed(cell: PaymentCell, suffix: string, count: number): Promise<void> {
  return cell.waitFor(`${count} records of ${cell.name}${suffix}`, async () => {
    const addresses = [...cell.output().matchAll(/"httpAddress":"([^"]+)"/g)].map((match) => match[1]);
    const answers = await Promise.all(
      addresses.map(async (address) => (await fetch(`http://${address}/status`)).json()),
    );
    const own = (answers as Partial<NodeStatus>[]).flatMap(({ core, topics }) =>
      (core?.partitions ?? []).filter(({ pid }) => !isLater(pid) && topics?.[topicIndexOf(pid)] === cell.name + suffix),
    );
    return own.reduce((sum, { position }) => sum + position, 0) >= count;
  });
}

const release = process.argv[2] as Release;
await using folder = await temporaryFolder("vouch-release");
const sources = dirname(await checkOut(release, join(folder.path, release)));
await Bun.$`${process.execPath} run scripts/build.ts ${join(sources, "vouch")}`.cwd(sources).quiet();
// A restored topic has the leader epoch 0, so the broker must keep its partitions.
const servers = await startServers(TICK_MS, NEVER_KILLED);
await using _kafka = servers.kafka;
await using _zookeeper = servers.zookeeper;
for (const end of ["drained", "killed"] as const) {
  for (const place of [null, servers]) await make({ release, end }, place, sources);
  if (hasFormat5(release)) await make({ release, end, isKafkaAlone: true }, servers, sources);
}
