/** Sends a steady flow of tasks to a default cell, and reads its overview over HTTP. */
import type { Overview } from "../../../../src/admin/api/overview.ts";
import { nodeUrls, runApplication } from "../http.ts";
import type { Simulation } from "../simulation.ts";

export function overviewOf(cell: Simulation, node: string = cell.names[0]!): Overview {
  const url = `${nodeUrls(cell)[cell.names.indexOf(node)]}/overview`;
  return runApplication(cell, async () => JSON.parse(await (await fetch(url, {})).text()) as Overview);
}

/** Calls `send` at this rate from now on, with a rising number. */
export function startFlow(cell: Simulation, perSecond: number, send: (number: number) => void): void {
  const batch = Math.ceil(perSecond / 10);
  let number = 0;
  const sendBatch = (): void => {
    for (let i = 0; i < batch; i++) send(number++);
    cell.time.after((1_000 * batch) / perSecond, sendBatch);
  };
  sendBatch();
}
