/** The unit costs of cells of different shapes, and the limits that follow from them. */
import { nodeConfig } from "../../src/config/node-config.ts";
import { SLOTS, startCell, type Traffic } from "../harness/cell.ts";
import { measure, type ProcessCost, type Sample, takeSample } from "../harness/sample.ts";
import type { Stage } from "../harness/stage.ts";
import { numberText, say, sum, tableText } from "../harness/report.ts";
import { fillTopic } from "../harness/topic.ts";
import { GOAL_PER_SECOND, type Limits, limitsOf, type PartitionSpeed } from "./limits.ts";
import { partitionSpeed } from "./partition-speed.ts";

const REMEMBER = nodeConfig({ dataDir: "unused" }).remember;

export interface Shape {
  readonly name: string;
  readonly nodes: number;
  readonly partitions: number;
  readonly remember: number;
}

function shape(nodes: number, partitions: number): Shape {
  return { name: `${nodes}x${partitions}`, nodes, partitions, remember: REMEMBER };
}

export const SHAPES: readonly Shape[] = [
  ...[6, 60, 600].map((partitions) => shape(3, partitions)),
  ...[1, 5, 7].map((nodes) => shape(nodes, 60)), // 6 partitions would leave a node without work
  { ...shape(3, 6), name: "window", remember: 10 * REMEMBER },
];

interface Row {
  readonly shape: Shape;
  readonly sample: Sample;
  readonly traffic: Traffic;
  readonly limits: Limits;
}

export interface Growth {
  readonly tasks: number;
  readonly speed: PartitionSpeed;
  readonly rows: readonly Row[];
}

export async function measureGrowth(stage: Stage, shapes: readonly Shape[], tasks: number): Promise<Growth> {
  const topicOf = (partitions: number): string => `partitions-${partitions}`;
  for (const partitions of new Set(shapes.map((each) => each.partitions)))
    await fillTopic(stage.log, tasks, "uuid", { topic: topicOf(partitions), partitions });
  const speed = await partitionSpeed(stage);
  const rows: Row[] = [];
  for (const each of shapes) {
    const { nodes, partitions, remember } = each;
    await takeSample(each.name, async (name) => {
      const job = { name, topic: topicOf(partitions), tasks, slots: SLOTS, handlerMs: 0 };
      await using cell = startCell(stage, job, { nodes, flags: ["--remember", String(remember)] });
      const sample = await measure(cell);
      const traffic = await cell.traffic();
      const limits = limitsOf(sample, traffic, speed);
      rows.push({ shape: each, sample, traffic, limits });
      say(`${name.padEnd(12)}${numberText(sample.tasksPerSecond)}/s`);
    });
  }
  return { tasks, speed, rows };
}

type Column = readonly [heading: string, cell: (row: Row) => number | string];

/** The leader's figure, and the mean of the other nodes. */
function byRole(what: string, figure: (cost: ProcessCost, tasks: number) => number): Column[] {
  const figures = ({ sample }: Row): number[] => sample.processes.map((cost) => figure(cost, sample.tasks));
  return [
    [`leader: ${what}`, (row) => figures(row)[row.traffic.leader]!],
    [`member: ${what}`, (row) => sum(figures(row).toSpliced(row.traffic.leader, 1)) / (row.shape.nodes - 1)],
  ];
}

const SHAPE: readonly Column[] = [
  ["nodes", (row) => String(row.shape.nodes)],
  ["partitions", (row) => String(row.shape.partitions)],
  ["window", (row) => `${row.shape.remember / 1e6} M`],
];

const CPU: readonly Column[] = [
  ["tasks per second", ({ sample }) => sample.tasksPerSecond],
  ["all nodes", ({ sample }) => sample.cpuUs],
  ...byRole("all threads", ({ cpuUs }) => cpuUs),
  ...byRole("main thread", ({ mainThreadUs }) => mainThreadUs),
  ["servers", ({ sample }) => sum(Object.values(sample.serverUs))],
];

const MEMORY: readonly Column[] = [
  ...byRole("MB at the start", ({ startMegabytes }) => startMegabytes),
  ...byRole("MB at the peak", ({ peakMegabytes }) => peakMegabytes),
  ...byRole("bytes per task", (cost, tasks) => ((cost.peakMegabytes - cost.startMegabytes) * 2 ** 20) / tasks),
];

const TRAFFIC: readonly Column[] = [
  ["journal bytes per task", ({ sample, traffic }) => traffic.journalBytes / sample.tasks],
  ["journal records per 1,000", ({ sample, traffic }) => (traffic.journalRecords * 1_000) / sample.tasks],
  ["commits per second", ({ sample, traffic }) => (traffic.commits * sample.tasksPerSecond) / sample.tasks],
  ["commits per 1,000", ({ sample, traffic }) => (traffic.commits * 1_000) / sample.tasks],
  ["wire bytes per task", ({ sample, traffic }) => traffic.wireBytes / sample.tasks],
];

const limit = (heading: string, of: Limits["first"]): Column => [
  heading,
  ({ limits }) => Number(limits.of[of].toPrecision(2)),
];

const LIMITS: readonly Column[] = [
  limit("leader", "leader"),
  limit("busiest member", "member"),
  limit("journal", "journal"),
  limit("commits", "commits"),
  ["ends first", ({ limits }) => limits.first],
  ["cells", ({ limits }) => String(limits.cells)],
  ["cores", ({ limits }) => String(limits.cores)],
];

export function growthText({ tasks, speed, rows }: Growth): string {
  const cellText = (value: number | string): string =>
    typeof value === "string" ? value : Number.isFinite(value) ? numberText(value) : "";
  const section = (title: string, own: readonly Column[]): string => {
    const columns = [...SHAPE, ...own];
    const lines = rows.map((row) => columns.map(([, cell]) => cellText(cell(row))));
    return `${title}:\n\n${tableText([columns.map(([heading]) => heading), ...lines])}`;
  };
  return [
    `${numberText(tasks, 0)} no-op tasks with UUID ids for each cell, one sample each`,
    section("Measured: CPU in µs per task of the whole cell", CPU),
    section("Measured: resident memory, and its growth per task of the whole cell", MEMORY),
    section("Measured: traffic", TRAFFIC),
    `Measured: one partition without replicas takes ${numberText(speed.bytesPerSecond / 1e6)} MB per second from one ` +
      `writer, and a small write takes ${numberText(speed.writeMs)} ms.`,
    section(
      "Computed: the most tasks per second that each part allows, if each node has cores of its own; " +
        `the cells and cores for ${numberText(GOAL_PER_SECOND)} per second`,
      LIMITS,
    ),
  ].join("\n\n");
}
