/** What the cases of the scheduler measure and expect, as a user could. */
import type { CaseCell, CellOptions } from "../cell.ts";
import { logEntries } from "../log-lines.ts";
import type { TaskWork } from "../topics.ts";
import type { World } from "../world.ts";

const POLL_MS = 20;
const WAIT_MAX_MS = 90_000;

/** No task has so many attempts. */
export const ALWAYS = 255;

/** The default of the node option `concurrency`. */
export const SLOTS = 100;

/** Resolves when the nodes have taken up their partitions, so that a later measure does not include their start. */
export async function startCell(world: World, nodes: number, given: CellOptions = {}): Promise<CaseCell> {
  const cell = await world.cell({ ...given, options: { singleNode: nodes === 1, ...given.options } });
  await cell.start(nodes);
  await settled(cell);
  return cell;
}

export async function settled(cell: CaseCell): Promise<void> {
  const hasShare = async (): Promise<boolean> => {
    const owned = (await cell.statuses()).map(({ core }) => core.partitions.length);
    return owned.length === cell.alive().length && Math.min(...owned) > 0 && (await cell.notReady()).length === 0;
  };
  await cell.waitFor("every node to be ready and to own partitions", hasShare, WAIT_MAX_MS);
}

interface NewTasks {
  readonly count: number;
  readonly topic?: string;
  readonly work?: TaskWork;
}

/** Produces tasks. Returns the seconds from Kafka's acknowledgement until all have their effect, or until it gives up. */
export async function secondsToRun(
  cell: CaseCell,
  { count, topic = cell.topics[0]!, work }: NewTasks,
): Promise<number> {
  const first = cell.producedIn(topic).length;
  await cell.produce(count, work, topic);
  const keys = cell.producedIn(topic).slice(first, first + count);
  const began = performance.now();
  const areDone = (): boolean => keys.every((key) => cell.record.effects.has(key));
  while (!areDone() && performance.now() < began + WAIT_MAX_MS) await Bun.sleep(POLL_MS);
  return (performance.now() - began) / 1_000;
}

/** Returns what `vouch task` prints, in one line. */
export async function taskText(cell: CaseCell, name: string, topic = cell.topics[0]!): Promise<string> {
  return (await cell.ask("task", name, "--topic", topic)).replaceAll(/\s+/g, " ");
}

export function expectReason(world: World, text: string, reason: RegExp): void {
  world.expectMatch("vouch task says", text, reason);
  if (/commit that names/.test(text)) world.expectEqual("vouch task blames a commit", text, "");
}

export function expectNoStall(world: World, cell: CaseCell): void {
  const stalls = logEntries(cell.logLines()).filter(({ alarm, over }) => alarm === "stalled" && over !== true);
  world.expectEqual("alarms `stalled`", stalls.length, 0);
}

/** Waits for an effect of each task. Expects no second one, and no letter. */
export async function expectAllRunOnce(world: World, cell: CaseCell, limitMs = WAIT_MAX_MS): Promise<void> {
  await cell.secondsUntil(() => cell.record.effects.size === cell.allProduced().length, limitMs);
  const { produced, executed, twice, parked, dead } = await cell.count();
  world.expectEqual("executed", executed, produced);
  world.expectEqual("twice, parked, dead", `${twice}, ${parked}, ${dead}`, "0, 0, 0");
  expectNoStall(world, cell);
}
