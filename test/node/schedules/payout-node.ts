/** A node with a nightly payout, on the embedded log. The test sets its wall clock. */
import type { NodeConfig } from "../../../src/config/option-table.ts";
import { FailedForGood, type TaskDefinition } from "../../../src/definitions.ts";
import type { Overview } from "../../../src/admin/api/overview.ts";
import { runtimeOptions } from "../../../src/node/lifecycle/node.ts";
import { startRuntime } from "../../../src/node/lifecycle/running-node.ts";
import { runHere } from "../../cli/run-here.ts";
import { type EmbeddedCell, LOCAL, tasksOf } from "../../support/embedded-cell.ts";
import { waitUntil } from "../../support/servers/processes.ts";

const WAIT_MS = 60_000;

export interface Bank {
  answer: "pays" | "is down" | "declines";
  /** The scheduled time of each payout, without its seconds. */
  readonly paid: string[];
}

/** The payout is due at 03:00 UTC. The clock begins at noon of 1 March 2100. */
export async function startPayouts(
  cell: EmbeddedCell,
  more: Partial<TaskDefinition> = {},
  config: Partial<NodeConfig> = {},
) {
  const bank: Bank = { answer: "pays", paid: [] };
  const tasks = tasksOf({
    topic: "payouts",
    schedules: { nightly: { cron: "0 3 * * *" } },
    onError: "retry",
    retry: { attempts: 100, delaysMs: [3_600_000] },
    execute({ timestampMs }) {
      if (bank.answer === "is down") throw new Error("the bank is down");
      if (bank.answer === "declines") throw new FailedForGood("declined");
      bank.paid.push(new Date(timestampMs).toISOString().slice(0, 16));
    },
    ...more,
  });
  const options = runtimeOptions(cell.config({ httpListen: LOCAL, ...config }), tasks, { logger: cell.logger });
  let aheadMs = Date.parse("2100-03-01T12:00:00Z") - Date.now();
  const node = await startRuntime({ ...options, self: { ...options.self, wallMs: () => Date.now() + aheadMs } });
  await waitUntil("the schedule", () => cell.logged.some((line) => JSON.stringify(line).includes("is new")), WAIT_MS);
  const url = `http://${node.httpAddress}`;
  const overview = async (): Promise<Overview> => (await fetch(`${url}/overview`)).json() as Promise<Overview>;
  let states = "";
  const hasRuns = async (expected: string): Promise<boolean> => {
    const { runs = [] } = (await overview()).topics[0]?.schedules?.[0] ?? {};
    return (states = runs.map(({ state }) => state).join(" ")) === expected;
  };
  return {
    bank,
    url,
    overview,
    /** Moves the clock to this time of March 2100, such as "02T03:00". */
    jumpTo: (time: string): void => void (aheadMs = Date.parse(`2100-03-${time}:00Z`) - Date.now()),
    /** The same for a later month, such as "04-02T09:00". */
    jumpToMonth: (time: string): void => void (aheadMs = Date.parse(`2100-${time}:00Z`) - Date.now()),
    /** Waits until the last runs have these states, with spaces between them. */
    untilRuns: (expected: string): Promise<void> =>
      waitUntil(
        () => `the runs ${expected}, got ${states}`,
        () => hasRuns(expected),
        WAIT_MS,
        100,
      ),
    async vouch(...argv: string[]): Promise<string> {
      const { out, err } = await runHere([...argv, "--node", url, "--timeout-ms", "30000"]);
      return (out + err).replaceAll(/\s+/g, " ");
    },
    [Symbol.asyncDispose]: (): PromiseLike<void> => node[Symbol.asyncDispose](),
  };
}
