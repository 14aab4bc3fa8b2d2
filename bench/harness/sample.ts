/** Measures one contestant on one job. */
import { PLACEHOLDER_CLIENT_ID } from "../../src/backends/task-log/kafka/group/remove-members.ts";
import { say, sum } from "./report.ts";
import { cpuMs, megabytesOf } from "./vouch-process.ts";
import type { Crew } from "./crew.ts";
import { assertEachRanOnce } from "./meter.ts";
import type { Stage } from "./stage.ts";

const TRIES = 3;

export interface Team extends AsyncDisposable {
  readonly crew: Crew;
  /** The process id of each server that the crew uses, by name. */
  readonly servers: Readonly<Record<string, number>>;
  /** Resolves when the processes have started up, and have done nothing for any task yet. */
  begin(): Promise<void>;
  /** True if the servers know that all tasks have ended. */
  isSettled(): Promise<boolean>;
}

/** CPU times are in microseconds per task of the whole sample. */
export interface ProcessCost {
  readonly cpuUs: number;
  /** The rest of `cpuUs` is mostly the compiler's and the garbage collector's. */
  readonly mainThreadUs: number;
  readonly startMegabytes: number;
  readonly peakMegabytes: number;
}

export interface Sample {
  readonly tasks: number;
  /** From the start of the first handler to the end of the last one. */
  readonly tasksPerSecond: number;
  /** Of all processes together. */
  readonly cpuUs: number;
  readonly serverUs: Readonly<Record<string, number>>;
  readonly processes: readonly ProcessCost[];
}

/** CPU time counts from `begin` until the team has settled. `meanwhile` runs in that time. */
export async function measure(team: Team, meanwhile?: () => Promise<void>): Promise<Sample> {
  const { crew, servers } = team;
  const { tasks } = crew.job;
  const stopwatch = (pid: number, thread?: number): (() => number) => {
    const before = cpuMs(pid, thread);
    return () => ((cpuMs(pid, thread) - before) * 1_000) / tasks;
  };
  await team.begin();
  const ofServers = Object.entries(servers).map(([name, pid]) => ({ name, used: stopwatch(pid) }));
  const ofCrew = crew.pids.map((pid) => ({
    pid,
    all: stopwatch(pid),
    main: stopwatch(pid, pid),
    at: megabytesOf(pid),
  }));
  await meanwhile?.();
  await crew.until("the end of all tasks", async () => crew.handled >= tasks && (await team.isSettled()));
  const serverUs = Object.fromEntries(ofServers.map(({ name, used }) => [name, used()]));
  const processes = ofCrew.map(({ pid, all, main, at }) => ({
    cpuUs: all(),
    mainThreadUs: main(),
    startMegabytes: at,
    peakMegabytes: megabytesOf(pid, "VmHWM"),
  }));
  assertEachRanOnce(crew.meters, tasks);
  const firstAt = Math.min(...crew.meters.map((meter) => meter.firstAt));
  const lastAt = Math.max(...crew.meters.map((meter) => meter.lastAt));
  const cpuUs = sum(processes.map((each) => each.cpuUs));
  return { tasks, tasksPerSecond: (tasks * 1_000) / (lastAt - firstAt), cpuUs, serverUs, processes };
}

class LateJoin extends Error {}

/** A crew that reads the job's topic as one consumer group. */
export function consumerTeam({ groups, admin }: Stage, crew: Crew, servers: Team["servers"]): Team {
  const { name, topic, tasks, isPaced = false } = crew.job;
  const isComplete = async (): Promise<boolean> => {
    const { members, state } = (await groups.describeGroups([name])).groups[0]!;
    const joined = members.filter(({ clientId }) => clientId !== PLACEHOLDER_CLIENT_ID).length;
    if (joined < crew.pids.length && crew.handled === 0) return false;
    if (isPaced) return state === "Stable";
    if (crew.handled > 0) throw new LateJoin(`${name}: tasks ran before all processes had joined the group`);
    return true;
  };
  return {
    crew,
    servers,
    async begin() {
      await crew.release();
      await crew.until("the consumer group", isComplete);
    },
    async isSettled() {
      const commits = (await admin.groupCommits(name)).filter((commit) => commit.topic === topic);
      return sum(commits.map(({ position }) => position)) === tasks;
    },
    [Symbol.asyncDispose]: () => crew[Symbol.asyncDispose](),
  };
}

let sampled = 0;

/** Gives `take` a name that no other sample has. Takes the sample again if its processes did not begin together. */
export async function takeSample<Result>(label: string, take: (name: string) => Promise<Result>): Promise<Result> {
  for (let tries = 1; ; tries++) {
    try {
      return await take(`${label.replace(/\W+/g, "-")}-${++sampled}`);
    } catch (error) {
      if (!(error instanceof LateJoin) || tries === TRIES) throw error;
      say(`${error.message}; trying again`);
    }
  }
}
