/** R22, R27: a node stops cleanly while a check runs in a topic with `limits.concurrency`. */
import { beforeAll, expect, test } from "bun:test";
import { loadKeyHash } from "../../../native-ish/key-hash.ts";
import type { Task } from "../../../src/tasks/definition/define.ts";
import { OutcomeUnknown } from "../../../src/tasks/errors/outcome-errors.ts";
import { FIRST_TOPIC } from "./partition-numbers.ts";
import { inDefaultCell, PARTITIONS } from "./receivers/default-cell.ts";

beforeAll(loadKeyHash);

const LIMIT = 3;
const CHECK_TIMEOUT_MS = 10_000;
const HANGS_MS = 3_600_000;

test.each<readonly [string, number, number, number]>([
  ["the only node stops during a slow check", 1, 4_000, 0],
  ["the only node stops during a check that hangs", 1, HANGS_MS, 0],
  ["the only node stops after a check's time limit", 1, HANGS_MS, CHECK_TIMEOUT_MS + 500],
  ["one of three nodes stops during a slow check", 3, 4_000, 0],
  ["one of three nodes stops after a check's time limit", 3, HANGS_MS, CHECK_TIMEOUT_MS + 500],
])("%s: the limit holds, and all of it is used after the restart", (_, nodes, checkMs, stopsAfterMs) => {
  let now: () => { readonly ms: number; readonly node: string };
  let firstCheck: ReturnType<typeof now> | undefined;
  /** Until when the first check counts for the limit. */
  let checksUntilMs = 0;
  let running = 0;
  let mostAtOnce = 0;
  const execute = async ({ id }: Task<number>): Promise<void> => {
    if (id === "in-doubt") throw new OutcomeUnknown("no response");
    mostAtOnce = Math.max(mostAtOnce, ++running + Number(now().ms < checksUntilMs));
    await Bun.sleep(200);
    running--;
  };
  const check = async (): Promise<"executed"> => {
    if (firstCheck !== undefined) return "executed";
    firstCheck = now();
    checksUntilMs = firstCheck.ms + Math.min(checkMs, CHECK_TIMEOUT_MS);
    await Bun.sleep(checkMs);
    return "executed";
  };
  const definition = {
    topic: FIRST_TOPIC,
    onUnknown: "park",
    effectSettleMs: 2_000,
    limits: { concurrency: LIMIT },
    execute,
    check,
  };
  // On one host, the other nodes would see that the process has ended.
  inDefaultCell({ definitions: [definition], nodes, world: { oneHost: false } }, (cell) => {
    now = () => ({ ms: cell.now, node: cell.time.current!.name });
    cell.produce(0, "in-doubt", 0);
    expect(cell.until(() => firstCheck !== undefined, 30_000)).toBe(true);
    cell.advance(stopsAfterMs);
    for (let i = 0; i < 600; i++) cell.produce(i % PARTITIONS, `task-${i}`, i);
    const { node } = firstCheck!;
    cell.drain(node);
    expect(cell.until(() => !cell.isAlive(node), CHECK_TIMEOUT_MS + 3_000)).toBe(true);
    expect(mostAtOnce).toBeLessThanOrEqual(LIMIT);

    checksUntilMs = mostAtOnce = 0;
    cell.start(node);
    cell.advance(5_000);
    expect(mostAtOnce).toBe(LIMIT);
  });
});
