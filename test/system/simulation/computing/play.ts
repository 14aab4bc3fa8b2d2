/** Plays a scene of `bench computing` in virtual time, on nodes that start again a second after their death. */
import {
  computeMsOf,
  drawWaitMs,
  fails,
  PROBE_EVERY_MS,
  RETRY,
  type Scene,
} from "../../../../bench/computing/scenes.ts";
import { defineTasks } from "../../../../src/tasks/definition/define.ts";
import { createClient } from "../../../../src/sdk/client/index.ts";
import { nodeUrls, runApplication } from "../http.ts";
import { BEFORE_NEW, FIRST_TOPIC, NEW_TOPIC } from "../partition-numbers.ts";
import { type CellPlan, inDefaultCell, PARTITIONS, readLetters } from "../receivers/default-cell.ts";
import type { Simulation } from "../simulation.ts";
import { Processor } from "./processor.ts";

export interface Play extends Scene, Pick<CellPlan, "nodes" | "coordinator" | "seed" | "prepare"> {
  readonly seconds: number;
  readonly yields?: boolean;
  readonly hasCheck?: boolean;
  /** The computation has so many parts, each with its own `yieldTurn`. */
  readonly pages?: number;
  /** This fraction of the tasks returns after `hitMs`, as after a hit in a cache. */
  readonly hitRate?: number;
  readonly hitMs?: number;
  /** A second topic with `concurrency: 1` always runs a handler, which only waits for so long. */
  readonly singleSlotMs?: number;
}

export interface Played {
  /** The most of any one node. */
  readonly kills: number;
  readonly parked: number;
  readonly done: number;
  readonly twice: number;
  /** From the arrival of the backlog to the last effect. */
  readonly workedMs: number;
  readonly cancelsMs: readonly number[];
  readonly emptyTasksMs: readonly number[];
}

export function play(scene: Play): Played {
  const { nodes = 3, isMixed = false, hasCheck = isMixed, pages = 1, hitRate = 0, hitMs = 5, singleSlotMs } = scene;
  const effects: number[] = [];
  const emptyTasksMs: number[] = [];
  let lastEffectAt = 0;
  let cell: Simulation;
  const work = async (n: number, yieldTurn: () => Promise<void>): Promise<void> => {
    const processor = Processor.current(cell.time);
    if (Math.random() < hitRate) return Bun.sleep(hitMs);
    if (!scene.yields) return processor.compute(computeMsOf(scene, n), drawWaitMs(scene));
    await Bun.sleep(drawWaitMs(scene));
    for (let page = 0; page < pages; page++) {
      await yieldTurn();
      await processor.compute(computeMsOf(scene, n) / pages);
    }
  };
  const computing = defineTasks<number>({
    topic: FIRST_TOPIC,
    onUnknown: "park",
    onError: "retry",
    effectSettleMs: 2_000,
    ...(isMixed && { retry: RETRY }),
    ...(hasCheck && { check: ({ payload }) => (effects.includes(payload) ? "executed" : "not-executed") }),
    async execute({ payload }, { signal, attempt, yieldTurn }) {
      await work(payload, yieldTurn);
      if (fails(scene, payload, attempt)) throw new Error("the first attempt fails");
      signal.throwIfAborted();
      effects.push(payload);
      lastEffectAt = cell.now;
    },
  });
  const empty = defineTasks<number>({
    topic: NEW_TOPIC,
    onUnknown: "execute",
    execute: ({ payload: sentAt }) => void emptyTasksMs.push(cell.now - sentAt),
  });
  const single = { topic: NEW_TOPIC, onUnknown: "execute", concurrency: 1, execute: () => Bun.sleep(singleSlotMs!) };
  const definitions = [computing, ...(isMixed ? [empty] : singleSlotMs === undefined ? [] : [single])];
  const partitions = definitions.length > 1 ? PARTITIONS : 6;
  return inDefaultCell({ ...scene, definitions, nodes, partitions, hasHttp: isMixed }, (started) => {
    cell = started;
    const beganAt = cell.now;
    const kills = supervise(cell);
    for (let n = 0; n < scene.tasks; n++) cell.produce(n % partitions, `task-${n}`, n);
    const singles = singleSlotMs === undefined ? 0 : (1_000 * scene.seconds) / singleSlotMs;
    for (let n = 0; n < singles; n++) cell.produce(BEFORE_NEW, `single-${n}`, n);
    const cancelsMs = isMixed ? runApplication(cell, () => probe(cell, scene)) : [];
    cell.until(() => effects.length >= scene.tasks, beganAt + 1_000 * scene.seconds - cell.now);
    const done = new Set(effects).size;
    const counts = { kills: Math.max(...kills), parked: readLetters(cell, "parked").length, done };
    return { ...counts, twice: effects.length - done, workedMs: lastEffectAt - beganAt, cancelsMs, emptyTasksMs };
  });
}

/** Returns the deaths of each node, and keeps them up to date. */
function supervise(cell: Simulation): readonly number[] {
  const kills = cell.names.map(() => 0);
  const watch = (name: string, index: number): void =>
    void cell.processOf(name).onDeath.push(() => {
      kills[index]!++;
      cell.time.after(1_000, () => {
        cell.start(name);
        watch(name, index);
      });
    });
  cell.names.forEach(watch);
  return kills;
}

/** Sends empty tasks, and cancels delayed ones. Returns how long each cancel took. */
async function probe(cell: Simulation, { seconds, tasks }: Play): Promise<number[]> {
  const client = createClient({ node: nodeUrls(cell), timeoutMs: 30_000 });
  const timeCancel = async (n: number): Promise<number> => {
    await client.send(NEW_TOPIC, Math.floor(cell.now), { id: `empty-${n}` });
    const { id } = await client.send(FIRST_TOPIC, n, { id: `delayed-${n}`, runAt: new Date(Date.now() + 3_600_000) });
    const beganAt = cell.now;
    return (await client.cancel(FIRST_TOPIC, id)).outcome === "cancelled" ? cell.now - beganAt : Infinity;
  };
  const cancels: Promise<number>[] = [];
  while (cancels.length * PROBE_EVERY_MS < 1_000 * seconds) {
    cancels.push(timeCancel(tasks + cancels.length).catch(() => Infinity));
    await Bun.sleep(PROBE_EVERY_MS);
  }
  return Promise.all(cancels);
}
