/**
 * `bun run bench faults [options]`: gives Vouch, plain kafkajs, kafkajs with a Redis lock, and BullMQ the same faults,
 * and counts their payments at a bank. Each runs as it is, and with a look-up at the bank, which for Vouch is a check.
 * It needs Linux, `unshare`, and `redis-server` 7 or later.
 *
 *     --only NAME,...    plain, lock, bullmq, vouch, plain-look-up, lock-look-up, bullmq-look-up, vouch-check
 *                        bullmq-no-restart: `maxStalledCount: 0`, so a stalled job fails
 *                        bullmq-restart-look-up: a look-up only from a job's second start on
 *     --faults NAME,...  kill: one of three workers gets SIGKILL, and does not come back
 *                        freeze: one gets SIGSTOP, and SIGCONT when the others have finished the backlog
 *                        deploy: each in turn gets SIGTERM, and is replaced when it has exited
 *     --rounds N         (3)
 *     --payments N       in each sample (1200)
 *     --coordinator C    zookeeper (default), or kafka
 *     --json FILE
 *
 * Each contestant has three workers, 30 handlers in all, and its default timeouts, which decide most of the delay. A
 * handler waits for up to 1 s, pays over HTTP, and waits for up to 1 s again. It ignores any abort signal. The fault
 * comes when each worker has begun 40 payments. Each worker has its own pid name space, so no node sees another die,
 * and tasks in doubt wait for the whole quarantine.
 *
 * - kafkajs runs `eachMessage` on 30 partitions, and commits each message. So it keeps 30 handlers when a worker is
 *   lost, while the others go on with 20.
 * - The lock adds a `SET NX` of 30 s for each payment, and a marker after it. It waits for a lock that is held.
 * - BullMQ's Redis has an append-only file, and no eviction. A job that has failed counts as left to an operator.
 * - Vouch parks what is unknown. In the first of three rounds, the fault strikes its leader.
 *
 * A payment is lost if it is neither made nor left to an operator. It is interrupted if its worker had begun it, but not
 * yet paid. Its delay, and the time of the last payment, count from the fault.
 *
 * The contestants mostly wait, so they run side by side. The exit code is 1 if a sample fails, or if Vouch loses a
 * payment or makes one twice.
 */
import { cpus } from "node:os";
import { join } from "node:path";
import { parseArgs } from "node:util";
import { temporaryFolder } from "../../test/support/servers/processes.ts";
import { REDIS_PROGRAM } from "../compare/redis.ts";
import { openServers } from "../failover/servers.ts";
import { chosen, coordinatorOf, UsageError, wholeNumber } from "../harness/options.ts";
import { machine, machineText, say, sum, writeReport } from "../harness/report.ts";
import { buildVouch, ROOT } from "../harness/vouch-process.ts";
import { type Contestant, CONTESTANTS, type Setting } from "./contestants.ts";
import { FAULTS, takeSample } from "./sample.ts";
import { listWhereVouchIsWorse, resultTable, type Row, summaryTable } from "./table.ts";

/** The contestants begin this far apart, so that their processes do not all load their code at once. */
const STAGGER_MS = 5_000;

const { values } = parseArgs({
  options: {
    only: { type: "string", multiple: true },
    faults: { type: "string", multiple: true },
    rounds: { type: "string" },
    payments: { type: "string" },
    coordinator: { type: "string" },
    json: { type: "string" },
  },
});
const contestants = chosen("only", values.only, CONTESTANTS);
const faults = chosen("faults", values.faults, FAULTS);
const rounds = wholeNumber("rounds", values.rounds, 3);
const payments = wholeNumber("payments", values.payments, 1_200, 200);
const coordinator = coordinatorOf(values.coordinator);
if (contestants.some(({ usesRedis }) => usesRedis) && Bun.which(REDIS_PROGRAM) === null)
  throw new UsageError(`${REDIS_PROGRAM} is not in the PATH: install it, or use --only plain,vouch-check`);

const failedSamples: string[] = [];

/** Returns a row for each fault. A sample that fails does not cost the results of the others. */
async function measure(setting: Setting, contestant: Contestant): Promise<Row[]> {
  await Bun.sleep(contestants.indexOf(contestant) * STAGGER_MS);
  const own = faults.map(({ name }): Row => ({ fault: name, contestant, rounds: [] }));
  for (let round = 0; round < rounds; round++) {
    for (const [index, fault] of faults.entries()) {
      const title = `round ${round + 1}, ${fault.name}, ${contestant.title}`;
      try {
        const counts = await takeSample(setting, contestant, fault, round);
        own[index]!.rounds.push(counts);
        say(`${title}: ${counts.lost} lost, ${counts.paidTwice} paid twice, ${counts.parked} parked`);
      } catch (error) {
        failedSamples.push(title);
        say(`${title}: ${String(error)}`);
      }
    }
  }
  return own;
}

function readIdleMs(): number {
  return sum(cpus().map(({ times }) => times.idle));
}

const [beganAtMs, idleBeforeMs] = [performance.now(), readIdleMs()];
await using folder = await temporaryFolder("vouch-bench");
await using servers = await openServers(false, coordinator);
const executable = await buildVouch(ROOT, join(folder.path, "vouch"));
const setting = { servers, admin: servers.log.admin(), executable, payments };
const measured = await Promise.all(contestants.map((each) => measure(setting, each)));
const rows = faults.flatMap((_, index) => measured.map((own) => own[index]!)).filter((row) => row.rounds.length > 0);
const tookMs = performance.now() - beganAtMs;
const busyPercent = Math.round(100 * (1 - (readIdleMs() - idleBeforeMs) / (tookMs * machine.cores)));

const worse = listWhereVouchIsWorse(rows);
console.log(`${machineText}. The run took ${(tookMs / 60_000).toFixed(1)} minutes; the CPU was ${busyPercent} % busy.`);
console.log(`Each sample has ${payments} payments. Counts are by round; times are medians, with their range.\n`);
console.log(resultTable(rows));
console.log(`\nThe sums of all rounds:\n\n${summaryTable(rows)}`);
if (worse.length > 0) console.log(`\nWhere Vouch is worse (counts of all rounds together):\n\n${worse.join("\n")}`);
if (failedSamples.length > 0) console.log(`\nThese samples have failed, and are missing: ${failedSamples.join("; ")}`);
await writeReport(values.json, { machine, coordinator, payments, tookMs, busyPercent, rows, failedSamples });
const ofVouch = rows.filter(({ contestant }) => contestant.isVouch).flatMap((row) => row.rounds);
if (failedSamples.length > 0 || ofVouch.some(({ lost, paidTwice }) => lost + paidTwice > 0)) process.exitCode = 1;
