/**
 * `bun run bench waiting`: measures what tasks cost that wait in `<topic>.later`. It has these parts:
 *
 *     round-trips   how many it takes in a row to move 1,000 reminders
 *     reminders     in a cell of 3, they are due at once; each was sent among tasks for other hours
 *     takeover      while `--tasks` wait: the CPU time to delay a task, and the latest due task and the slowest cancel
 *                   during rolling deploys, and then during a kill of their owner. Each time a snapshot is nearly due
 *     bulk          while `--tasks` wait: 100 calls of `cancel --waiting --key` at once through the leader, then 100 lists
 *     kill          the reminders again, and their owner is killed in the middle
 *     memory        a node on the embedded log while `--tasks` wait, beside one that has none
 *     reads         without delays: a node joins while `--tasks` wait, and `--due` more become due in scattered order
 *
 * A run fails if a reminder is lost, runs twice or starts early.
 *
 *     --only PARTS       default: all
 *     --tasks N          default: 1000000
 *     --delayed N        for `takeover`: so many of `--tasks` are sent through the topic; default: 15 %
 *     --rounds N        for `takeover`: so many deploys; default: 3
 *     --reminders N      default: 100000
 *     --among N          the tasks for other hours that are sent with each reminder; default: 4
 *     --bytes N          of a payload, except in the last two parts; default: 100
 *     --lead SECONDS     from the first send until the reminders are due; default: 60. If storing them takes longer,
 *                        they are held back until all are stored
 *     --delays KIND=MS   default: kafka=10,peers=1
 *     --coordinator KIND zookeeper or kafka; default: zookeeper
 *     --against COMMIT   the cells of 3 run the sources of that commit instead
 *     --profile          each of their nodes writes a CPU profile, and is slower
 *     --due N            default: 20000
 *     --rest-ms MS       before the memory is read; default: 40000
 *     --json FILE
 */
import { parseArgs } from "node:util";
import { openKafkaTaskLog } from "../../src/backends/task-log/kafka/index.ts";
import { delaysOf, delaysText, USUAL_DELAYS } from "../harness/network.ts";
import { chosen, coordinatorOf, wholeNumber } from "../harness/options.ts";
import { machineText, say, writeReport } from "../harness/report.ts";
import { openStage, sourcesOf } from "../harness/stage.ts";
import { VALUE_BYTES } from "../harness/topic.ts";
import { BULK_CALLS, BULK_KEYS, type Burst, cancelInBulk, listInBulk } from "./bulk.ts";
import { megabytesWith } from "./memory.ts";
import { measureReads } from "./reads.ts";
import type { Lateness, Reminders } from "./reminders.ts";
import { countRoundTrips } from "./round-trips.ts";
import { type Delays, Probes, PROBES_MAX } from "./takeover.ts";
import { WaitingCell } from "./waiting-cell.ts";

const PARTS_WITH_DELAYS = ["round-trips", "reminders", "takeover", "bulk", "kill"] as const;
const PARTS = [...PARTS_WITH_DELAYS, "memory", "reads"] as const;
const COUNTED_REMINDERS = 1_000;

const { values } = parseArgs({
  options: {
    tasks: { type: "string", default: "1000000" },
    due: { type: "string", default: "20000" },
    "rest-ms": { type: "string", default: "40000" },
    delayed: { type: "string" },
    rounds: { type: "string" },
    coordinator: { type: "string" },
    reminders: { type: "string" },
    among: { type: "string" },
    bytes: { type: "string" },
    lead: { type: "string" },
    delays: { type: "string" },
    against: { type: "string" },
    profile: { type: "boolean", default: false },
    only: { type: "string", multiple: true },
    json: { type: "string" },
  },
});
const parts = chosen(
  "only",
  values.only,
  PARTS.map((name) => ({ name })),
);
const isChosen = (part: (typeof PARTS)[number]): boolean => parts.some(({ name }) => name === part);
const reminders: Reminders = {
  count: wholeNumber("reminders", values.reminders, 100_000),
  among: wholeNumber("among", values.among, 4, -1),
  valueBytes: wholeNumber("bytes", values.bytes, VALUE_BYTES),
  leadMs: 1_000 * wholeNumber("lead", values.lead, 60),
};
const tasks = Number(values.tasks);
const delayed = wholeNumber("delayed", values.delayed, Math.ceil(0.15 * tasks));
const rounds = wholeNumber("rounds", values.rounds, 3);
const coordinator = coordinatorOf(values.coordinator);
const due = Number(values.due);
const restMs = Number(values["rest-ms"]);
const result = { tasks };
if (PARTS_WITH_DELAYS.some(isChosen)) await measureWithDelays();
if (isChosen("memory")) {
  const without = await megabytesWith(0, restMs);
  const waiting = await megabytesWith(tasks, restMs);
  const more = waiting.atRest - without.atRest;
  const moreAtPeak = waiting.peak - without.peak;
  Object.assign(result, { megabytes: waiting.atRest, megabytesWithout: without.atRest, more, moreAtPeak });
  say(`${tasks} waiting tasks: ${more.toFixed(0)} MB more than the ${without.atRest.toFixed(0)} MB with none`);
  say(`at the peak, while a new owner reads them: ${moreAtPeak.toFixed(0)} MB more`);
}
if (isChosen("reads")) {
  const reads = await measureReads(tasks, due);
  const { recordsReadAgain, bytesPerDueTask, taskBytes } = reads;
  Object.assign(result, { due, ...reads });
  say(`a rebalance that leaves their partition in place: ${recordsReadAgain} records read again`);
  const times = `${(bytesPerDueTask / taskBytes).toFixed(1)} times its ${taskBytes.toFixed(0)} bytes`;
  say(`${due} tasks due in scattered order: ${bytesPerDueTask.toFixed(0)} bytes read for each, ${times}`);
}
await writeReport(values.json, [result]);
process.stdout.write(`${JSON.stringify({ waiting: result })}\n`);

async function measureWithDelays(): Promise<void> {
  const delays = delaysOf(values.delays, USUAL_DELAYS);
  const shape = { coordinator, root: values.against === undefined ? undefined : await sourcesOf(values.against) };
  await using stage = await openStage(values.profile, undefined, delays);
  say(`${machineText}; ${delaysText(delays)}`);
  if (isChosen("round-trips")) {
    const log = openKafkaTaskLog({ brokers: [stage.brokers], clientId: "owner", isPaced: true, onWarning: say });
    await using _ = { [Symbol.asyncDispose]: () => log.close() };
    const roundTrips = await countRoundTrips(log, { ...reminders, count: COUNTED_REMINDERS });
    report({ roundTrips }, `${COUNTED_REMINDERS} reminders move in ${roundTrips} round trips in a row`);
  }
  if (isChosen("reminders")) {
    await using cell = await WaitingCell.start(stage, "reminders", reminders, shape);
    reportLateness("reminders", await cell.remind());
    const peakMegabytes = cell.peakMegabytes();
    report({ peakMegabytes }, `the highest peak of a node's resident memory: ${peakMegabytes.toFixed(0)} MB`);
  }
  if (isChosen("takeover")) {
    await using cell = await WaitingCell.start(stage, "takeover", { ...reminders, count: PROBES_MAX }, shape);
    await measureTakeover(cell);
  }
  if (isChosen("bulk")) {
    await using cell = await WaitingCell.start(stage, "bulk", { ...reminders, count: 1 }, shape);
    await cell.fillTo(tasks, BULK_KEYS);
    await cell.fillOrigins();
    reportBurst("bulkCancels", "bulk cancels", await cancelInBulk(cell, "bulk"));
    reportBurst("lists", "lists", await listInBulk(cell, "bulk"));
  }
  if (isChosen("kill")) {
    await using cell = await WaitingCell.start(stage, "kill", reminders, shape);
    reportLateness("kill", await cell.remind({ killsOwner: true }));
  }
}

async function measureTakeover(cell: WaitingCell): Promise<void> {
  const text = ({ dueTaskMs, cancelMs }: Delays): string =>
    `the latest due task starts after ${seconds(dueTaskMs)}, and the slowest cancel takes ${seconds(cancelMs)}`;
  await cell.fillTo(tasks - delayed);
  const delayCpuUs = await cell.delay(delayed);
  report({ delayCpuUs }, `delaying a task takes the nodes ${delayCpuUs.toFixed(0)} µs of CPU time`);
  const probes = new Probes(cell);
  const undisturbed = await probes.undisturbed();
  const usual = `a due task starts after ${seconds(undisturbed.dueTaskMs)}, and a cancel takes ${seconds(undisturbed.cancelMs)}`;
  report({ undisturbed }, `undisturbed, in the median: ${usual}`);
  const deploys: Delays[] = [];
  while (deploys.length < rounds) {
    await cell.lengthenTail();
    deploys.push(await probes.during(() => cell.deploy()));
    report({ deploys }, `a rolling deploy with ${cell.waiting} tasks: ${text(deploys.at(-1)!)}`);
  }
  await cell.lengthenTail();
  let hasLed = false;
  const ownerKill = await probes.during(async () => void (hasLed = await cell.killOwner()));
  report(
    { ownerKill, hasLed },
    `a kill of their owner, which ${hasLed ? "leads" : "does not lead"}: ${text(ownerKill)}`,
  );
  await cell.confirmCount();
  const wholeReads = await cell.wholeReads();
  if (wholeReads !== null)
    report({ wholeReads }, `whole reads by the surviving nodes since the last deploy: ${wholeReads}`);
  const [peakMegabytes, newPeakMegabytes] = [cell.peakMegabytes(), cell.livePeakMegabytes()];
  const peaks = `${peakMegabytes.toFixed(0)} MB, and ${newPeakMegabytes.toFixed(0)} MB since the last deploy`;
  report({ peakMegabytes, newPeakMegabytes }, `the highest peak of a node's resident memory: ${peaks}`);
}

function reportBurst(name: string, what: string, burst: Burst): void {
  const { answered, refused, lastMs, longestStallMs, hasLostLease } = burst;
  const ends = `${answered} are answered and ${refused} are not, within ${seconds(lastMs)}`;
  const stall = `the longest stall takes ${seconds(longestStallMs)}, and ${hasLostLease ? "a" : "no"} lease is lost`;
  report({ [name]: burst }, `of ${BULK_CALLS} ${what} at once, ${ends}; ${stall}`);
}

function reportLateness(part: string, lateness: Lateness): void {
  const starts = `the first starts after ${seconds(lateness.firstMs)}, the last after ${seconds(lateness.lastMs)}`;
  report({ [part]: lateness }, `${part}: of ${reminders.count} that are due at once, ${starts}`);
}

function report(figures: object, text: string): void {
  Object.assign(result, figures);
  say(text);
}

function seconds(ms: number): string {
  return `${(ms / 1_000).toFixed(1)} s`;
}
