/** The CPU time of idle cells whose partitions have all had a task. They idle at the same time, so that noise hits all. */
import { SLOTS, startCell } from "../harness/cell.ts";
import { assertEachRanOnce } from "../harness/meter.ts";
import { numberText, spreadText, sum, tableText } from "../harness/report.ts";
import type { Team } from "../harness/sample.ts";
import type { Stage } from "../harness/stage.ts";
import { BENCH_TOPIC, recordOf } from "../harness/topic.ts";
import { exactCpuMs } from "../harness/vouch-process.ts";

const NODES = 3;
/** After its last task, a node still compiles code and collects garbage. */
const REST_MS = 30_000;
const READINGS = 5;
const READING_MS = 10_000;

interface Sources {
  readonly name: string;
  /** Default: these sources. */
  readonly root?: string;
}

export interface IdleCell {
  readonly name: string;
  /** Of all its nodes together, for each reading. */
  readonly cpuMsPerSecond: number[];
}

/** `share`: 1 for the whole times, and less for shorter ones. */
export async function measureIdle(
  stage: Stage,
  all: readonly Sources[],
  partitions: number,
  share: number,
): Promise<IdleCell[]> {
  await using stack = new AsyncDisposableStack();
  await stage.admin.createTopic(BENCH_TOPIC, partitions);
  const cells: (IdleCell & { readonly team: Team })[] = [];
  for (const [index, { name, root }] of all.entries()) {
    const job = { name: `idle-${index}`, topic: BENCH_TOPIC, tasks: partitions, slots: SLOTS, handlerMs: 0 };
    const team = stack.use(startCell(stage, { ...job, isPaced: true }, { nodes: NODES, root }));
    await team.begin();
    cells.push({ name, team, cpuMsPerSecond: [] });
  }
  const records = Array.from({ length: partitions }, (_, n) => recordOf(n, "uuid", { partitions }));
  await stack.adopt(stage.log.producer(), (producer) => producer.close()).send(BENCH_TOPIC, records);
  for (const { team } of cells) {
    await team.crew.until("the end of all tasks", () => team.isSettled());
    assertEachRanOnce(team.crew.meters, partitions);
  }
  await Bun.sleep(share * REST_MS);
  const read = (): number[] => cells.map(({ team }) => sum(team.crew.pids.map(exactCpuMs)));
  for (let reading = 0; reading < READINGS; reading++) {
    const before = read();
    await Bun.sleep(share * READING_MS);
    for (const [at, cpuMs] of read().entries())
      cells[at]!.cpuMsPerSecond.push(((cpuMs - before[at]!) * 1_000) / (share * READING_MS));
  }
  return cells.map(({ name, cpuMsPerSecond }) => ({ name, cpuMsPerSecond }));
}

export function idleText(cells: readonly IdleCell[], partitions: number): string {
  const rows = cells.map(({ name, cpuMsPerSecond }) => [name, spreadText(cpuMsPerSecond, 1)]);
  const table = tableText([["cell", "CPU in ms a second: median (least to most)"], ...rows]);
  return `${NODES} idle nodes; each of ${numberText(partitions, 0)} partitions has had a task\n\n${table}`;
}
