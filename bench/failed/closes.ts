/** Lets a backlog of tasks die twice a round, each time on new servers: without and with an `onFailed` that closes them. */
import { join } from "node:path";
import { waitUntil } from "../../test/support/servers/processes.ts";
import { NO_DELAYS } from "../harness/network.ts";
import { machineText, median, say, spreadText } from "../harness/report.ts";
import { openStage } from "../harness/stage.ts";
import { BENCH_TOPIC, fillTopic } from "../harness/topic.ts";
import { cpuMs, statusOf, untilReady, VouchProcesses } from "../harness/vouch-process.ts";

interface Cost {
  /** From the moment when the node is ready until all calls have ended, and the list of failures shows that. */
  readonly seconds: number;
  readonly cpuSeconds: number;
  /** To Kafka, by API. */
  readonly requests: Readonly<Record<string, number>>;
}

type Round = Readonly<Record<"open" | "closed", Cost>>;

const TASKS = join(import.meta.dir, "closing-tasks.ts");
const GROUP = "vouch";
const DYING_MS = 600_000;
const POLL_MS = 250;
/** Only the proxy of a delay counts requests. */
const DELAYS = { ...NO_DELAYS, kafka: 1 };

export async function compareCloses(tasks: number, count: number): Promise<{ rounds: Round[]; ratio: number }> {
  say(`${tasks} deaths; ${machineText}`);
  const rounds: Round[] = [];
  while (rounds.length < count) {
    // The two take turns to go first, so that a machine whose speed drifts favours neither.
    const closesFirst = rounds.length % 2 === 1;
    const first = await measure(tasks, closesFirst);
    const second = await measure(tasks, !closesFirst);
    rounds.push(closesFirst ? { open: second, closed: first } : { open: first, closed: second });
  }
  const ratios = rounds.map(({ open, closed }) => closed.seconds / open.seconds);
  say(`with a close, they take ${spreadText(ratios, 2)} times as long (target: 1.5)`);
  return { rounds, ratio: median(ratios) };
}

async function measure(tasks: number, closes: boolean): Promise<Cost> {
  await using stage = await openStage(false, 0, DELAYS);
  await fillTopic(stage.log, tasks, "numbered");
  if (closes) await Bun.write(join(stage.folder, "closes"), "");
  const { flags, url } = await stage.network.nodeListeners();
  const servers = [
    "--kafka-group-id",
    "vouch",
    "--kafka-brokers",
    stage.brokers,
    "--zookeeper",
    stage.zookeeper.address,
  ];
  const options = ["--single-node", "--start-at", "earliest", ...flags, ...servers];
  await using node = new VouchProcesses(stage.folder).start(["run", TASKS, ...options]);
  await untilReady(url);

  const isSettled = async (): Promise<boolean> => {
    const calls = await stage.admin.groupOffsets(GROUP, `${BENCH_TOPIC}.dead`);
    if (calls.reduce((sum, { committed }) => sum + (committed ?? 0), 0) < tasks) return false;
    // Each task gets an entry in the list of failures, and each close a tombstone.
    const [list] = await stage.admin.groupOffsets(GROUP, `${BENCH_TOPIC}.later`);
    if (list!.logEnd < (closes ? 2 * tasks : tasks)) return false;
    return (await statusOf(url))?.openLetters?.[BENCH_TOPIC]?.dead === (closes ? 0 : tasks);
  };
  const [beganMs, cpuBeforeMs] = [performance.now(), cpuMs(node.process.pid)];
  const requests = await stage.network.kafkaRequests.during(() => waitUntil("the calls", isSettled, DYING_MS, POLL_MS));
  const seconds = (performance.now() - beganMs) / 1_000;
  const cpuSeconds = (cpuMs(node.process.pid) - cpuBeforeMs) / 1_000;
  const counts = Object.entries(requests).map(([api, count]) => `${count} ${api}`);
  const times = `${seconds.toFixed(1)} s, ${cpuSeconds.toFixed(1)} s of CPU`;
  say(`${closes ? "with" : "without"} a close: ${times}; requests: ${counts.join(", ")}`);
  return { seconds, cpuSeconds, requests };
}
