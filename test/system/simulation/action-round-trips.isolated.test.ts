/** How many round trips to Kafka an action makes in a row, in virtual time. A timer on its way would count as several. */
import { beforeAll, expect, test } from "bun:test";
import { loadKeyHash } from "../../../native-ish/key-hash.ts";
import type { FailedReport } from "../../../src/admin/api/failures.ts";
import { FailedForGood } from "../../../src/tasks/errors/outcome-errors.ts";
import { nodeUrls } from "./http.ts";
import { FIRST_TOPIC as TOPIC } from "./partition-numbers.ts";
import { idsOf, inShop, type Shop } from "./replays/shop.ts";

beforeAll(loadKeyHash);

const ROUND_TRIP_MS = 10;
const CALLS = 6;

/** Each task whose id begins with "dead" has died once, and each with "later" waits for an hour. */
function inPreparedShop(play: (shop: Shop) => Promise<void>): void {
  const definition = () => ({ check: undefined, onFailed: undefined, effectSettleMs: 0 });
  inShop({ nodes: 3, definition }, async (shop) => {
    const latencyMs = [ROUND_TRIP_MS / 2, ROUND_TRIP_MS / 2] as const;
    Object.assign(shop.cell.kafka.brokers.link.settings, { latencyMs, prefetchChance: 0, batchRecords: [200, 200] });
    shop.cell.network.settings.latencyMs = [0.1, 0.1];
    shop.before = ({ id }) => id.startsWith("dead") && Promise.reject(new FailedForGood("declined"));
    await Promise.all([
      shop.send([...idsOf("dead", 2 * CALLS), ...idsOf("paid", CALLS)]),
      shop.send(idsOf("later", 2 * CALLS), { delayMs: 3_600_000 }),
    ]);
    expect(await countDead(shop)).toEqual([12, 12, 12]);
    shop.before = () => {};
    await play(shop);
  });
}

function countDead({ cell }: Shop): Promise<number[]> {
  return Promise.all(
    nodeUrls(cell).map(async (url) => {
      const { groups } = (await (await fetch(`${url}/failed`, {})).json()) as FailedReport;
      return groups.reduce((sum, { count }) => sum + count, 0);
    }),
  );
}

/** Returns the round trips of each call until its answer, the fewest first. */
async function measure(call: (index: number) => Promise<unknown>, after = () => Bun.sleep(150)): Promise<number[]> {
  const counts: number[] = [];
  for (let index = 0; index < CALLS; index++) {
    const beganMs = performance.now();
    await call(index);
    counts.push(Math.floor((performance.now() - beganMs) / ROUND_TRIP_MS));
    await after();
  }
  return counts.sort((a, b) => a - b);
}

test("an action waits only for its round trips, and the lists of all nodes show it at once", () =>
  inPreparedShop(async (shop) => {
    const { client } = shop;
    const listed: number[][] = [];
    const list = async (): Promise<void> => void listed.push(await countDead(shop));
    const cancel = await measure((i) => client.cancel(TOPIC, `later-${i}`));
    const reschedule = await measure((i) => client.reschedule(TOPIC, `later-${CALLS + i}`, Date.now() + 7_200_000));
    const close = await measure((i) => shop.act({ action: "close", happened: false, ids: [`dead-${i}`] }), list);
    const rerun = await measure((i) => shop.act({ action: "rerun", ids: [`dead-${CALLS + i}`] }), list);
    const replay = await measure((i) => shop.replay({ didNotHappen: true, ids: [`paid-${i}`] }));
    expect(listed).toEqual(Array.from({ length: 12 }, (_, i) => Array<number>(3).fill(11 - i)));
    expect(shop.paid).toHaveLength(3 * CALLS);
    // The median, because a call can meet the cell's periodic work.
    expect(cancel[CALLS / 2]).toBeLessThanOrEqual(6);
    expect(reschedule[CALLS / 2]).toBeLessThanOrEqual(8);
    expect(close[CALLS / 2]).toBeLessThanOrEqual(7);
    expect(rerun[CALLS / 2]).toBeLessThanOrEqual(10);
    expect(replay[CALLS / 2]).toBeLessThanOrEqual(13);
  }));

test("under steady traffic, a rerun does not wait for the leader's pause between two reads of the journal [long]", () =>
  inPreparedShop(async (shop) => {
    let sent = 0;
    const traffic = setInterval(() => shop.cell.produce(sent % 4, `steady-${sent++}`, 1), 20);
    const { time } = shop.cell;
    const roundTrips: number[] = [];
    for (const id of idsOf("dead", CALLS)) {
      const beganMs = time.now;
      shop.before = (task) => task.id === id && roundTrips.push(Math.floor((time.now - beganMs) / ROUND_TRIP_MS));
      await shop.act({ action: "rerun", ids: [id] });
      await Bun.sleep(1_310);
    }
    clearInterval(traffic);
    expect([roundTrips.length, roundTrips.filter((count) => count > 12)]).toEqual([CALLS, []]);
  }));
