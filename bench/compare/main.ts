/**
 * `bun run bench compare`: measures a cell of 3 beside three processes each of plain kafkajs, kafkajs with a Redis lock,
 * and BullMQ. They take turns at the same works. A sample takes about half a minute, and gives a cold and a warm figure.
 * It needs `redis-server` 7 or later.
 *
 *     --work NAMES       no-op, 5ms, 20ms, net-20ms, net-50ms, 20/s, 2000/s; default: all. In the two with "net",
 *                        replies are delayed, and the handlers' times are exponential. Only if named: settled, which is
 *                        net-50ms with a warm figure from after three minutes; a sample takes four
 *     --delays KIND=MS   for these three; default: kafka=10,redis=1,peers=1
 *     --only NAMES       plain, lock, bullmq, vouch-check, vouch (without a check), which run from their sources;
 *                        vouch-check@executable, as in the default image; vouch-check@compiled, as `vouch build`
 *                        makes it; default: all
 *     --targets          of these, only plain kafkajs, the latencies of all peers, and the samples that a target needs
 *     --compiled         of these, only the samples that the compiled node's targets need
 *     --against COMMIT   each chosen cell also runs with the sources of that commit; can be repeated
 *     --rounds N         default: 3
 *     --tasks N          for each work, instead of its own number
 *     --quick            one round with a thirtieth of the tasks: it only shows that the benchmark works
 *     --profile          each process but the executables writes a CPU profile, and is slower
 *     --json FILE        all samples; written after each round
 *     --svg FILE         the picture; default: dist/compare.svg
 *     --from FILE        measures nothing, and prints and draws the samples that `--json` has written
 *
 * All contestants run on Bun, with the settings that a node gives itself, and each sample starts new processes. A steady
 * rate lasts 24 s. Both kafkajs contestants feed a pool of handlers from `eachBatch`, and commit whole batches. The lock
 * remembers an id for a day. Redis appends each write to its file, and flushes it every second.
 */
import { parseArgs } from "node:util";
import { chartOf } from "./chart.ts";
import { type Contestant, PEERS, vouch } from "./contestants.ts";
import { type Phases, PHASES_TEXT, watchPhases } from "./phases.ts";
import { REDIS_PROGRAM } from "./redis.ts";
import { type CompareSample, latencyOf, type Row, type WorkResult } from "./results.ts";
import { sendPaced } from "./sender.ts";
import { resultsText } from "./tables.ts";
import { isNeeded, isNeededForCompiled, judge } from "./targets.ts";
import { PROCESSES, SETTLED, type Work, WORKS } from "./works.ts";
import { type Delays, delaysOf, delaysText, USUAL_DELAYS } from "../harness/network.ts";
import { measure, takeSample } from "../harness/sample.ts";
import { openStage, sourcesOf, type Stage, withoutDelays } from "../harness/stage.ts";
import { chosen, UsageError, wholeNumber } from "../harness/options.ts";
import { machine, machineText, numberText, say, writeReport } from "../harness/report.ts";
import { BENCH_PARTITIONS, fillTopic, VALUE_BYTES } from "../harness/topic.ts";

/** BullMQ gets this share of the no-op tasks. All of them would take it minutes. */
const BULLMQ_NOOP_SHARE = 0.1;

interface Report {
  readonly machineText: string;
  readonly rounds: number;
  readonly isQuick?: boolean;
  readonly delays?: Delays;
  readonly results: readonly WorkResult[];
}

const { values } = parseArgs({
  options: {
    work: { type: "string", multiple: true },
    only: { type: "string", multiple: true },
    delays: { type: "string" },
    targets: { type: "boolean", default: false },
    compiled: { type: "boolean", default: false },
    against: { type: "string", multiple: true, default: [] },
    rounds: { type: "string" },
    tasks: { type: "string" },
    quick: { type: "boolean", default: false },
    profile: { type: "boolean", default: false },
    json: { type: "string" },
    svg: { type: "string", default: "dist/compare.svg" },
    from: { type: "string" },
  },
});

const report = values.from === undefined ? await run() : await readReport(values.from);
const length = report.isQuick === true ? "a quick run, too short to judge" : `rounds: ${report.rounds}`;
const caption = `${report.machineText}; the servers on the same machine; ${length}`;
console.log(caption);
if (report.delays !== undefined) console.log(`network: ${delaysText(report.delays)}; exponential times of handlers`);
console.log(
  `${PROCESSES} processes each; tasks of ${VALUE_BYTES} bytes with UUID ids; ${BENCH_PARTITIONS} partitions; ` +
    `figures: median (least to most)\n${PHASES_TEXT}\n`,
);
console.log(resultsText(report.results));
await Bun.write(values.svg, chartOf(report.results, caption));
say(`the picture is in ${values.svg}`);

async function run(): Promise<Report> {
  const rounds = wholeNumber("rounds", values.rounds, values.quick ? 1 : 3);
  const works = chosen("work", values.work, values.work === undefined ? WORKS : [...WORKS, SETTLED]).map((work) => ({
    ...work,
    tasks: wholeNumber("tasks", values.tasks, values.quick ? work.tasks / 30 : work.tasks, 1),
  }));
  const isQuick = values.quick;
  const delays = delaysOf(values.delays, USUAL_DELAYS);
  const contestants = await chosenContestants();
  const results = works
    .map((work) => ({
      work,
      rows: contestants
        .filter(({ name }) => !values.targets || isNeeded(work.name, name))
        .filter(({ name }) => !values.compiled || isNeededForCompiled(work.name, name))
        .map(({ name, title, isVouch }): Row => ({ name, title, isVouch, samples: [] })),
    }))
    .filter(({ rows }) => rows.length > 0);

  await using stage = await openStage(values.profile, undefined, delays);
  // Each sample reads its work's backlog with a new consumer group.
  for (const { work } of contestants.some(({ usesKafka }) => usesKafka) ? results : []) {
    if (work.pace === undefined) await fillTopic(stage.log, work.tasks, "uuid", { topic: work.name });
  }
  for (let round = 1; round <= rounds; round++) {
    for (const { work, rows } of results) {
      // Every other round runs in reverse order. Otherwise each contestant would always run after the same one.
      for (const row of round % 2 === 1 ? rows : rows.toReversed()) {
        const contestant = contestants.find(({ name }) => name === row.name)!;
        row.samples.push(await take(work.hasNetwork === true ? stage : withoutDelays(stage), work, contestant));
      }
    }
    await writeReport(values.json, {
      machine,
      machineText,
      rounds: round,
      isQuick,
      delays,
      results,
      verdicts: judge(results),
    });
  }
  return { machineText, rounds, isQuick, delays, results };
}

async function chosenContestants(): Promise<readonly Contestant[]> {
  const unchecked = vouch(false);
  const checked = vouch(true);
  const built = (["executable", "compiled"] as const).map((form) => vouch(true, { name: form, form }));
  const own = chosen("only", values.only, [...PEERS, unchecked, checked, ...built]);
  if (own.some(({ usesRedis }) => usesRedis) && Bun.which(REDIS_PROGRAM) === null)
    throw new UsageError(`${REDIS_PROGRAM} is not in the PATH: install it, or use --only plain,vouch-check`);
  const cells = own.filter((each) => each === unchecked || each === checked);
  if (values.against.length > 0 && cells.length === 0)
    throw new UsageError("--against needs vouch or vouch-check in --only");
  const others = await Promise.all(values.against.map(async (name) => ({ name, root: await sourcesOf(name) })));
  return [...own, ...others.flatMap((other) => cells.map((cell) => vouch(cell === checked, other)))];
}

function take(stage: Stage, work: Work, contestant: Contestant): Promise<CompareSample> {
  const { slots, handlerMs, pace, hasNetwork: isUneven = false } = work;
  const isPaced = pace !== undefined;
  const tasks = Math.ceil(work.tasks * (contestant.name === "bullmq" && work.name === "no-op" ? BULLMQ_NOOP_SHARE : 1));
  return takeSample(`${work.name}-${contestant.name}`, async (name) => {
    await using stack = new AsyncDisposableStack();
    const topic = isPaced ? name : work.name;
    const job = { name, topic, tasks, slots, handlerMs, isUneven, isPaced, isTimed: isPaced };
    const { team, send, traffic } = await contestant.start(stage, job, stack);
    let sentAt: Float64Array = new Float64Array();
    let phases!: Phases;
    const sample = await measure(team, async () => {
      [phases, sentAt] = await Promise.all([
        watchPhases(team, work.warmFrom),
        isPaced ? sendPaced(tasks, pace.perSecond, send) : sentAt,
      ]);
    });
    const latency = isPaced ? latencyOf(sentAt, team.crew.times("starts")) : undefined;
    const speed =
      latency === undefined
        ? `${numberText(phases.warm.tasksPerSecond)}/s`
        : `p50 ${numberText(latency.p50Ms)} ms, p99 ${numberText(latency.p99Ms)} ms`;
    say(
      `${`${Math.round(performance.now() / 1_000)} s`.padStart(6)}  ${name.padEnd(35)} ${speed}, ${numberText(phases.warm.cpuUs)} µs`,
    );
    return { ...sample, ...phases, ...(latency && { latency }), ...(traffic && { traffic: await traffic() }) };
  });
}

async function readReport(path: string): Promise<Report> {
  const refusal = (got: string): Error =>
    new UsageError(`--from: expected a file that --json wrote; ${JSON.stringify(path)} ${got}`);
  const found = (await Bun.file(path)
    .json()
    .catch((error: Error) => Promise.reject(refusal(`cannot be read as JSON: ${error.message}`)))) as Report | null;
  if (!Array.isArray(found?.results)) throw refusal('has no list "results"');
  const results: readonly WorkResult[] = found.results;
  if (results.some(({ rows }) => rows.some(({ samples }) => samples.some(({ warm }) => warm === undefined))))
    throw refusal("has no warm figures");
  return found;
}
