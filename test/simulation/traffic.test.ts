/** `bun test/simulation/traffic.ts` prints the present counts. Each bound lies about 15 % above its count. */
import { beforeAll, expect, test } from "bun:test";
import { loadKeyHash } from "../../native-ish/key-hash.ts";
import { type Counts, measure, WORKS } from "./traffic.ts";

beforeAll(loadKeyHash);

const COLUMNS = ["frames", "socketWrites", "socketBytes", "fetches", "commits", "produces", "kafkaBytes"] as const;

/** Per 1,000 tasks, in the order of `COLUMNS`. */
const BOUNDS: Record<keyof typeof WORKS, readonly number[]> = {
  "no-op": [86, 58, 46_000, 7, 22, 3, 69_000],
  "5 ms, 3 x 10 slots": [290, 205, 67_000, 13, 10, 25, 75_000],
  "20 ms, 3 x 100 slots": [310, 220, 80_000, 13, 16, 13, 76_000],
  "20 per second": [24_000, 20_000, 1_600_000, 4_900, 1_600, 1_200, 370_000],
  "2,000 per second": [12_000, 8_700, 920_000, 1_300, 1_200, 87, 170_000],
};

test.each(Object.keys(WORKS) as (keyof typeof WORKS)[])("%s: a cell of 3 sends no more than its bounds", (name) => {
  const { counts } = measure(WORKS[name]);
  const isWithin = (column: keyof Counts, i: number): boolean =>
    counts[column] > 0 && counts[column] <= BOUNDS[name][i]!;
  expect(COLUMNS.filter((column, i) => !isWithin(column, i)).map((column) => `${column}: ${counts[column]}`)).toEqual(
    [],
  );
});
