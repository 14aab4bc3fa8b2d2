/** The part `bulk` of `bench waiting`: many bulk cancels at once, and then many lists, all through one node. */
import type { ActionProgress } from "../../src/admin/api/actions.ts";
import { statusOf } from "../harness/vouch-process.ts";
import type { WaitingCell } from "./waiting-cell.ts";

export const BULK_CALLS = 100;
/** Of the waiting tasks. */
export const BULK_KEYS = 10_000;

export interface Burst {
  readonly answered: number;
  readonly refused: number;
  readonly lastMs: number;
  /** Of any node's event loop. */
  readonly longestStallMs: number;
  /** A node has been suspended, or the cell has elected another leader. */
  readonly hasLostLease: boolean;
}

export function cancelInBulk(cell: WaitingCell, topic: string): Promise<Burst> {
  return measureBurst(cell, async (url, call) => {
    const body = JSON.stringify({ action: "cancel-waiting", topic, by: "bench", delayed: true, key: `key-${call}` });
    const headers = { "content-type": "application/json" };
    const lines = await (await fetch(`${url}/actions`, { method: "POST", headers, body })).text();
    return (JSON.parse(lines.trimEnd().split("\n").at(-1)!) as Partial<ActionProgress>).state === "done";
  });
}

export function listInBulk(cell: WaitingCell, topic: string): Promise<Burst> {
  return measureBurst(cell, async (url) => {
    const response = await fetch(`${url}/list?topic=${topic}&state=delayed`);
    return ((await response.json()) as { readonly troubles?: readonly string[] }).troubles?.length === 0;
  });
}

/** `ask` returns false if the call was refused, or has failed. */
async function measureBurst(cell: WaitingCell, ask: (url: string, call: number) => Promise<boolean>): Promise<Burst> {
  const { urls, crew } = cell;
  // Each scrape reports the longest stall since the one before.
  const takeStallMs = async (url: string): Promise<number> => {
    const text = await (await fetch(`${url}/metrics`)).text();
    return 1_000 * Number(/^vouch_event_loop_delay_max_seconds (.*)$/m.exec(text)![1]);
  };
  const countRoleChanges = (): number => crew.output().match(/"message":"now (suspended|leader)"/g)?.length ?? 0;
  const roles = await Promise.all(urls.map(async (url) => (await statusOf(url))?.core.role));
  await Promise.all(urls.map(takeStallMs));
  const [changesBefore, beganMs] = [countRoleChanges(), performance.now()];
  const leader = urls[roles.indexOf("leader")]!;
  const results = await Promise.all(Array.from({ length: BULK_CALLS }, (_, call) => ask(leader, call)));
  const lastMs = performance.now() - beganMs;
  const answered = results.filter(Boolean).length;
  const longestStallMs = Math.max(...(await Promise.all(urls.map(takeStallMs))));
  return {
    answered,
    refused: BULK_CALLS - answered,
    lastMs,
    longestStallMs,
    hasLostLease: countRoleChanges() > changesBefore,
  };
}
