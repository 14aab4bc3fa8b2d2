/** The faults of the benchmark. Each begins with a whole cell, and may leave nodes down. */
import { now } from "../harness/meter.ts";
import type { LoadedCell } from "./cell.ts";

const RESTART_AFTER_MS = 1_000;
const TRIES_MAX = 5;

export interface Row {
  readonly name: string;
  /** Completes "seconds until". */
  readonly text: string;
}

export interface Fault {
  readonly rows: readonly Row[];
  /** Returns the milliseconds of each row. */
  run(cell: LoadedCell): Promise<readonly number[]>;
}

type Role = "member" | "leader";
const ROLES: readonly Role[] = ["member", "leader"];
const WHO = { member: "a member", leader: "the leader" };

/** Only tasks that are sent after the signal count: earlier ones can be in doubt. */
function loss(how: "kill" | "freeze", role: Role): Fault {
  const event = how === "kill" ? "kill -9" : "a freeze";
  return {
    rows: [{ name: `${how}-${role}`, text: `every new task starts, after ${event} of ${WHO[role]}` }],
    async run(cell) {
      (await cell.pick(role)).signal(how === "kill" ? "SIGKILL" : "SIGSTOP");
      return [await cell.longestWaitMs(cell.sent)];
    },
  };
}

async function stop(cell: LoadedCell, role: Role): Promise<number> {
  const node = await cell.pick(role);
  node.signal("SIGTERM");
  return cell.longestWaitMs(cell.finished, () => node.hasEnded);
}

/** The member that has stopped must come back anyway, so one fault serves both rows. */
const deploy: Fault = {
  rows: [
    { name: "stop-member", text: "every task starts, while a member stops" },
    { name: "join", text: "every task starts, while a member joins" },
  ],
  async run(cell) {
    const stopMs = await stop(cell, "member");
    const first = cell.finished;
    await cell.nodes.find(({ isUp }) => !isUp)!.start();
    return [stopMs, await cell.longestWaitMs(first)];
  },
};

const handOver: Fault = {
  rows: [{ name: "stop-leader", text: "every task starts, while the leader stops" }],
  run: async (cell) => [await stop(cell, "leader")],
};

function restart(role: Role): Fault {
  return {
    rows: [{ name: `restart-${role}`, text: `doubts are checked, if ${WHO[role]} is killed and starts after 1 s` }],
    async run(cell) {
      for (let tries = 0; tries < TRIES_MAX; tries++) {
        const node = await cell.pick(role);
        // A node that has just joined has its partitions before it starts a task, and its death leaves no doubts.
        await cell.until("a handler on that node", async () => ((await node.status())?.core.running ?? 0) > 0);
        const killedAt = now();
        node.signal("SIGKILL");
        await Bun.sleep(RESTART_AFTER_MS);
        await cell.heal();
        const lastAt = cell.ledger.checkedAt.subarray(0, cell.sent).reduce((last, at) => Math.max(last, at), 0);
        // Otherwise the node ran nothing at that moment.
        if (lastAt > killedAt) return [lastAt - killedAt];
      }
      throw new Error(`no check was asked after ${TRIES_MAX} kills`);
    },
  };
}

function coldStart(how: "stop" | "kill"): Fault {
  const event = how === "stop" ? "stopped" : "killed";
  return {
    rows: [{ name: `${how}-all`, text: `the first task starts, after all nodes were ${event} and start at once` }],
    async run(cell) {
      for (const node of cell.nodes) node.signal(how === "stop" ? "SIGTERM" : "SIGKILL");
      await cell.until("the end of all nodes", () => cell.nodes.every(({ hasEnded }) => hasEnded), 5);
      const beganAt = now();
      await cell.heal();
      const starts = cell.ledger.startedAt.subarray(0, cell.sent).filter((at) => at > beganAt);
      return [starts.reduce((first, at) => Math.min(first, at), Infinity) - beganAt];
    },
  };
}

export const FAULTS: readonly Fault[] = [
  ...ROLES.map((role) => loss("kill", role)),
  ...ROLES.map((role) => loss("freeze", role)),
  deploy,
  handOver,
  ...ROLES.map(restart),
  coldStart("stop"),
  coldStart("kill"),
];

export const ROWS: readonly Row[] = FAULTS.flatMap(({ rows }) => rows);
