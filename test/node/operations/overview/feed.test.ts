import { expect, test } from "bun:test";
import { OverviewFeed } from "../../../../src/node/operations/overview/overview-feed.ts";

const STAYS = new AbortController().signal;

function feedOf(intervalMs: number) {
  const state = { computed: 0, closed: new AbortController() };
  const compute = async (): Promise<string> => String(++state.computed);
  return { state, feed: new OverviewFeed({ compute, intervalMs, closed: state.closed.signal }) };
}

test("ten readers share each computation", async () => {
  const { feed, state } = feedOf(3_600_000);
  const firsts = await Promise.all(Array.from({ length: 10 }, () => feed.events(STAYS).next()));
  expect(firsts.map(({ value }) => value)).toEqual(Array(10).fill("1"));
  expect(state.computed).toBe(1);
});

test("a reader that does not read causes no computation, and then gets the newest event", async () => {
  const { feed, state } = feedOf(1);
  const slow = feed.events(STAYS);
  const quick = feed.events(STAYS);
  await slow.next();
  await Bun.sleep(20);
  expect(state.computed).toBe(1);
  for (let event = 0; event < 5; event++) await quick.next();
  expect(Number((await slow.next()).value)).toBeGreaterThanOrEqual(6);
});

test("a waiting stream ends when its reader leaves, and when the node stops", async () => {
  const { feed, state } = feedOf(3_600_000);
  const left = new AbortController();
  const leaving = feed.events(left.signal);
  const staying = feed.events(STAYS);
  await Promise.all([leaving.next(), staying.next()]);
  const waits = [leaving.next(), staying.next()] as const;
  left.abort();
  expect((await waits[0]).done).toBe(true);
  state.closed.abort();
  expect((await waits[1]).done).toBe(true);
});
