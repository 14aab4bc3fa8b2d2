/**
 * `bun run bench idle`: measures how long a cell takes to start, and its CPU time when it is idle. Three starts are
 * timed: the first, which creates the side topics; all nodes after a clean stop; and one node beside the others.
 *
 *     --only NAMES          embedded, servers; default: both
 *     --topics N,N          a cell for each number, with 6 partitions in each topic; default: 1
 *     --nodes N             default: 3
 *     --coordinator KIND    with servers: zookeeper (default) or kafka
 *     --delays KIND=MS,...  added to each reply of kafka or of the peers; default: none
 *     --join-ms N           Kafka's group.initial.rebalance.delay.ms; default: 0. Kafka's own default is 3000
 *     --against COMMIT      the cell of another commit takes part too; can be repeated
 *     --rest N              seconds between a start and the next measurement; default: 10
 *     --seconds N           for how long the CPU time is measured; default: 60. With 0, only the starts are
 *     --rounds N            default: 1
 *     --json FILE           all samples
 */
import { parseArgs } from "node:util";
import { openEmbeddedTaskLog } from "../../src/backends/task-log/embedded/embedded-task-log.ts";
import { temporaryFolder } from "../../test/support/servers/processes.ts";
import { serverFlags } from "../harness/cell.ts";
import { delaysOf, delaysText, Network, NO_DELAYS } from "../harness/network.ts";
import { openStage, sourcesOf } from "../harness/stage.ts";
import { type IdleCell, type IdleSample, measureIdleCell } from "./cell.ts";
import { chosen, coordinatorOf, wholeNumber } from "../harness/options.ts";
import { machineText, median, numberText, say, spreadText, tableText, writeReport } from "../harness/report.ts";
import { ROOT } from "../harness/vouch-process.ts";

type Backends = Pick<IdleCell, "log" | "network" | "flags">;

interface Row extends Pick<IdleCell, "root" | "topics"> {
  readonly on: string;
  readonly samples: IdleSample[];
}

const { values } = parseArgs({
  options: {
    only: { type: "string", multiple: true },
    topics: { type: "string", default: "1" },
    nodes: { type: "string" },
    coordinator: { type: "string" },
    delays: { type: "string" },
    "join-ms": { type: "string" },
    against: { type: "string", multiple: true, default: [] },
    rest: { type: "string" },
    seconds: { type: "string" },
    rounds: { type: "string" },
    json: { type: "string" },
  },
});
const places = chosen("only", values.only, [
  { name: "embedded", open: openEmbedded },
  { name: "servers", open: openServers },
]);
const topicCounts = values.topics.split(",").map((text) => wholeNumber("topics", text, 1));
const coordinator = coordinatorOf(values.coordinator);
const delays = delaysOf(values.delays, NO_DELAYS);
const joinMs = wholeNumber("join-ms", values["join-ms"], 0, -1);
const rounds = wholeNumber("rounds", values.rounds, 1);
const shape = {
  nodes: wholeNumber("nodes", values.nodes, 3),
  restSeconds: wholeNumber("rest", values.rest, 10, -1),
  idleSeconds: wholeNumber("seconds", values.seconds, 60, -1),
};
const others = values.against.map(async (commit) => ({ at: `@${commit}`, root: await sourcesOf(commit) }));
const sources = [{ at: "", root: ROOT }, ...(await Promise.all(others))];

const results: Row[] = [];
for (const place of places) {
  const rows = sources.flatMap(({ at, root }) =>
    topicCounts.map((topics): Row => ({ on: place.name + at, root, topics, samples: [] })),
  );
  for (let round = 1; round <= rounds; round++)
    for (const { on, root, topics, samples } of rows) {
      // Each sample gets new servers, because the topics of earlier samples would slow it down.
      await using stack = new AsyncDisposableStack();
      const sample = await measureIdleCell({ ...(await place.open(stack)), ...shape, root, topics });
      say(`${on}, topics: ${topics}, round ${round}: all are ready after ${numberText(sample.allNodesSeconds)} s`);
      samples.push(sample);
    }
  results.push(...rows);
}
await writeReport(values.json, results);
console.log(`${machineText}; nodes: ${shape.nodes}; rounds: ${rounds}; figures: median (least to most)`);
console.log(`${delaysText(delays)}; a new group waits for ${joinMs} ms\n`);
const headings = ["on", "topics", "first start, s", "all after a stop, s", "one node, s", "idle node, % of a core"];
console.log(tableText([headings, ...results.map(lineOf)]));

async function openEmbedded(stack: AsyncDisposableStack): Promise<Backends> {
  const dataDir = stack.use(await temporaryFolder("vouch-idle")).path;
  const log = stack.adopt(openEmbeddedTaskLog({ directory: dataDir }), (opened) => opened.close());
  return { log, network: stack.use(new Network(delays)), flags: ["--data-dir", dataDir] };
}

async function openServers(stack: AsyncDisposableStack): Promise<Backends> {
  const stage = stack.use(await openStage(false, joinMs, delays));
  return { log: stage.log, network: stage.network, flags: serverFlags(stage, coordinator) };
}

/** Each time is also given as a multiple of that with the first number of `--topics`. */
function lineOf(row: Row): readonly string[] {
  const first = results.find(({ on }) => on === row.on)!;
  const times = (["firstStartSeconds", "allNodesSeconds", "oneNodeSeconds"] as const).map((start) => {
    const secondsOf = ({ samples }: Row): number[] => samples.map((sample) => sample[start]);
    const ratio = median(secondsOf(row)) / median(secondsOf(first));
    return spreadText(secondsOf(row)) + (row === first ? "" : `, ${numberText(ratio, 2)} x`);
  });
  const percents = row.samples.flatMap(({ percent }) => percent);
  return [row.on, String(row.topics), ...times, percents.length === 0 ? "" : spreadText(percents, 2)];
}
