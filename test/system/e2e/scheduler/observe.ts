/** Measurements and expectations that the scheduler's cases share. They use only what a user could observe. */
import type { TaskReport } from "../../../../src/admin/api/task-answer.ts";
import type { CellOptions, LiveCell } from "../harness/cell.ts";
import { expectEachOnce } from "../harness/expectations.ts";
import { logEntries } from "../harness/log-lines.ts";
import type { Load } from "../harness/topics.ts";
import type { World } from "../harness/world.ts";

const POLL_MS = 20;
const WAIT_MAX_MS = 90_000;
const QUESTIONS_MAX = 4;

/** Reasons that several cases expect. */
export const WAITS_FOR_RETRY = /attempt \d+ of \d+, next on|later, after \d+ failed attempt/;
export const TOPIC_FAILS = new RegExp(`the topic is failing|${WAITS_FOR_RETRY.source}`);
export const WAITS_IN_LATER = /\.later, to wait until it is due/;

/** No task has so many attempts. */
export const ALWAYS = 255;

/** The default of the node option `concurrency`. */
export const SLOTS = 100;

let lastTurn: Promise<unknown> = Promise.resolve();

/**
 * Nodes that start take the whole processor. So among cases side by side, node starts and precise measurements run one
 * at a time.
 */
export function inTurn<Result>(work: () => Promise<Result>): Promise<Result> {
  const result = lastTurn.then(work);
  lastTurn = result.catch(() => undefined); // the caller gets the error
  return result;
}

/** Resolves when the nodes have taken up their partitions, so that a later measure does not include their start. */
export async function startCell(world: World, nodes: number, given: CellOptions = {}): Promise<LiveCell> {
  const cell = await world.cell({ ...given, options: { singleNode: nodes === 1, ...given.options } });
  await inTurn(() => cell.start(nodes).then(() => settled(cell)));
  return cell;
}

export async function settled(cell: LiveCell): Promise<void> {
  const hasShare = async (): Promise<boolean> => {
    const owned = (await cell.statuses()).map(({ core }) => core.partitions.length);
    return owned.length === cell.alive().length && Math.min(...owned) > 0 && (await cell.notReady()).length === 0;
  };
  await cell.waitFor("every node to be ready and to own partitions", hasShare, WAIT_MAX_MS);
}

interface NewTasks {
  readonly count: number;
  readonly topic?: string;
  readonly work?: Load;
}

/**
 * Produces tasks. Returns the seconds from Kafka's acknowledgement until all have their effect, or until it gives up.
 */
export async function secondsToRun(cell: LiveCell, { count, topic = cell.topic, work }: NewTasks): Promise<number> {
  const first = cell.producedIn(topic).length;
  await cell.load(count, work, topic);
  const keys = cell.producedIn(topic).slice(first, first + count);
  const began = performance.now();
  const areDone = (): boolean => keys.every((key) => cell.record.effects.has(key));
  while (!areDone() && performance.now() < began + WAIT_MAX_MS) await Bun.sleep(POLL_MS);
  return (performance.now() - began) / 1_000;
}

interface Reason {
  /** A function names the task anew for each question, if tasks may end meanwhile. */
  readonly task: string | (() => string);
  readonly topic?: string;
  readonly reason: RegExp;
}

/** Asks `vouch task`. Asks again if it meets the task on its way: while it is claimed, runs, or moves. */
export async function expectReason(
  world: World,
  cell: LiveCell,
  { task, topic = cell.topic, reason }: Reason,
): Promise<void> {
  const texts: string[] = [];
  const name = typeof task === "string" ? () => task : task;
  do texts.push((JSON.parse(await cell.ask("task", name(), "--topic", topic, "--json")) as TaskReport).text);
  while (!reason.test(texts.at(-1)!) && texts.length < QUESTIONS_MAX);
  world.expectMatch("vouch task says", texts.at(-1)!, reason);
  for (const text of texts) if (text.includes("commit that names")) world.expectEqual("vouch task blames", text, "");
}

export function expectNoStall(world: World, cell: LiveCell): void {
  const stalls = logEntries(cell.logLines()).filter(({ alarm, over }) => alarm === "stalled" && over !== true);
  world.expectEqual("alarms `stalled`", stalls.length, 0);
}

/** Waits for an effect of each task. Expects no second one, and no dead letter. */
export async function expectAllRunOnce(world: World, cell: LiveCell, limitMs = WAIT_MAX_MS): Promise<void> {
  await cell.secondsUntil(() => cell.record.effects.size === cell.allProduced().length, limitMs);
  world.expectEqual("dead", (await expectEachOnce(world, cell)).dead, 0);
  expectNoStall(world, cell);
}
