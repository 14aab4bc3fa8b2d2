/** What `bench aged` does to its cell. Each function returns what it has cost. */
import { join } from "node:path";
import { oldTasksByKind, type Past } from "../../test/support/aged-cell/past.ts";
import { RECENT_TASKS } from "../../test/support/aged-cell/recent-tasks.ts";
import { ROOT } from "../harness/vouch-process.ts";
import { ALL, type Nodes, type Version } from "./nodes.ts";
import type { Probes } from "./probes.ts";

/** The cell is quiet if it stays below these for a second. The CPU time is for each node. */
const QUIET = { bytes: 500_000, cpuMs: 250 };
/** A command, and the work that it leaves behind in the nodes, is watched for at most this long. */
const COMMAND_MS = 20_000;

export interface Cost {
  readonly megabytes: number;
  readonly cpuSeconds: number;
  /** The longest wait of a task, or the time of the command. */
  readonly waitSeconds: number;
  readonly delayedWaitSeconds?: number;
  readonly peakMegabytes?: number;
  /** The command or the nodes were still busy when the watching ended. */
  readonly isCut?: boolean;
  readonly exitCode?: number;
}

export interface Scene {
  readonly nodes: Nodes;
  readonly probes: Probes;
  /** What Kafka has sent to all nodes so far. */
  readonly fetchedBytes: () => number;
}

/** Returns false if the cell is not quiet by `untilMs`. */
export async function untilQuiet({ nodes, fetchedBytes }: Scene, untilMs: number = Infinity): Promise<boolean> {
  do {
    const [bytes, cpuMs] = [fetchedBytes(), nodes.cpuMs];
    await Bun.sleep(1_000);
    if (fetchedBytes() - bytes < QUIET.bytes && nodes.cpuMs - cpuMs < QUIET.cpuMs * nodes.count) return true;
  } while (performance.now() < untilMs);
  return false;
}

/** Returns a function that says what the nodes have used since this call. */
function beginCount({ nodes, fetchedBytes }: Scene): () => Pick<Cost, "megabytes" | "cpuSeconds"> {
  const [bytes, cpuMs] = [fetchedBytes(), nodes.cpuMs];
  return () => ({ megabytes: (fetchedBytes() - bytes) / 1e6, cpuSeconds: (nodes.cpuMs - cpuMs) / 1_000 });
}

/** One node starts alone in the stopped cell, and runs until it has started a task with an id. */
export async function start(scene: Scene, version: Version): Promise<Cost> {
  const { nodes, probes } = scene;
  const used = beginCount(scene);
  nodes.start(0, version, ["--single-node"]);
  const waitMs = await probes.one();
  const cost = { ...used(), waitSeconds: waitMs / 1_000, peakMegabytes: nodes.peakMegabytes };
  await nodes.stopAll();
  return cost;
}

async function disturb(scene: Scene, event: () => Promise<void>): Promise<Cost> {
  const used = beginCount(scene);
  const { waitMs, delayedWaitMs } = await scene.probes.during(async () => {
    await event();
    await scene.nodes.untilOwned();
  });
  await untilQuiet(scene);
  const waits = { waitSeconds: waitMs / 1_000, delayedWaitSeconds: delayedWaitMs / 1_000 };
  return { ...used(), ...waits, peakMegabytes: scene.nodes.peakMegabytes };
}

/**
 * Restarts a member, the leader, and the other member. With "/livez" the leader stops while the first still starts.
 * The last node always waits until both are ready, because it is the only one left that has read the journal.
 */
export async function deploy(scene: Scene, version: Version, waitsFor: "/readyz" | "/livez"): Promise<Cost> {
  const { nodes } = scene;
  const leader = await nodes.findLeader();
  const [first, last] = ALL.filter((node) => node !== leader) as number[] as [number, number];
  const restart = async (node: number): Promise<void> => {
    await nodes.stop(node);
    nodes.start(node, version);
    await nodes.untilAnswers(node, waitsFor);
  };
  const untilReady = (some: readonly number[]): Promise<unknown> =>
    Promise.all(some.map((node) => nodes.untilAnswers(node, "/readyz")));
  return disturb(scene, async () => {
    await restart(first);
    await restart(leader);
    await untilReady([first, leader]);
    await restart(last);
    await untilReady(ALL);
  });
}

/** Kills the leader. As under a supervisor, it starts again at once. */
export async function kill(scene: Scene, version: Version): Promise<Cost> {
  const { nodes } = scene;
  const leader = await nodes.findLeader();
  return disturb(scene, async () => {
    await nodes.stop(leader, "SIGKILL");
    nodes.start(leader, version);
    await nodes.untilAnswers(leader, "/readyz");
  });
}

/** The CPU time includes that of the command's own process. */
export async function command(scene: Scene, { root }: Version, args: readonly string[]): Promise<Cost> {
  const used = beginCount(scene);
  const beganMs = performance.now();
  const child = Bun.spawn([process.execPath, join(root, "node.ts"), ...args, "--node", scene.nodes.urlOf(0)], {
    stdio: ["ignore", "ignore", "ignore"],
    timeout: COMMAND_MS,
    killSignal: "SIGKILL",
  });
  const exitCode = await child.exited;
  const waitSeconds = (performance.now() - beganMs) / 1_000;
  const isCut = !(await untilQuiet(scene, beganMs + COMMAND_MS)) || child.signalCode !== null;
  const { megabytes, cpuSeconds } = used();
  const ownSeconds = Number(child.resourceUsage()!.cpuTime.total) / 1e6;
  return { megabytes, cpuSeconds: cpuSeconds + ownSeconds, waitSeconds, isCut, exitCode };
}

/** Runs a command of these sources, and returns its output. */
export function vouch({ nodes }: Scene, args: readonly string[]): Promise<string> {
  const command = [process.execPath, join(ROOT, "node.ts"), ...args, "--node", nodes.urlOf(0)];
  return Bun.spawn(command, { stdio: ["ignore", "pipe", "inherit"] }).stdout.text();
}

/** By the name of their row. `task` comes last, because in older releases it keeps the nodes busy for minutes. */
export function readsOf(past: Past): Readonly<Record<string, readonly string[]>> {
  const [topic] = past.topics as [string];
  return {
    status: ["status"],
    list: ["list", topic],
    "list --count --since 1h": ["list", topic, "--count", "--since", "1h"],
    "history --limit 10": ["history", "--limit", "10"],
    "history --since 1d --json": ["history", "--since", "1d", "--json"],
    ...Object.fromEntries(Object.entries(oldTasksByKind(past)).map(([kind, [id]]) => [`task, ${kind}`, ["task", id]])),
    ...Object.fromEntries(Object.keys(RECENT_TASKS).map((id) => [`task, recent: ${id}`, ["task", id]])),
  };
}
