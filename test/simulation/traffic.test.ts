/** `bun test/simulation/traffic.ts` prints the present counts. Each bound lies about 15 % above its count. */
import { beforeAll, expect, test } from "bun:test";
import { loadKeyHash } from "../../native-ish/key-hash.ts";
import { type Counts, measure, WORKS } from "./traffic.ts";

beforeAll(loadKeyHash);

const COLUMNS = ["frames", "socketWrites", "socketBytes", "fetches", "commits", "produces", "kafkaBytes"] as const;

/** Per 1,000 tasks, in the order of `COLUMNS`. */
const BOUNDS: Record<keyof typeof WORKS, readonly number[]> = {
  "no-op": [150, 130, 50_000, 8, 23, 3, 69_000],
  "5 ms, 3 x 10 slots": [2_500, 2_000, 250_000, 46, 26, 28, 78_000],
  "20 ms, 3 x 100 slots": [1_200, 880, 160_000, 24, 16, 14, 76_000],
  "20 per second": [27_000, 23_000, 1_700_000, 4_900, 1_600, 1_200, 370_000],
  "2,000 per second": [13_000, 11_000, 990_000, 1_300, 1_200, 87, 170_000],
};

test.each(Object.keys(WORKS) as (keyof typeof WORKS)[])("%s: a cell of 3 sends no more than its bounds", (name) => {
  const { counts } = measure(WORKS[name]);
  const isWithin = (column: keyof Counts, i: number): boolean =>
    counts[column] > 0 && counts[column] <= BOUNDS[name][i]!;
  expect(COLUMNS.filter((column, i) => !isWithin(column, i)).map((column) => `${column}: ${counts[column]}`)).toEqual(
    [],
  );
});
