/** `bun test/system/simulation/traffic.ts` prints the present counts. Each bound is up to about 15 % above its count. */
import { beforeAll, expect, test } from "bun:test";
import { loadKeyHash } from "../../../native-ish/key-hash.ts";
import { type Counts, measure, parkedByKill, WORKS } from "./traffic.ts";

beforeAll(loadKeyHash);

const COLUMNS = [
  "frames",
  "socketWrites",
  "socketBytes",
  "turns",
  "visits",
  "fetches",
  "commits",
  "produces",
  "kafkaBytes",
] as const;

/** Per 1,000 tasks, or per idle second, in the order of `COLUMNS`. */
const BOUNDS: Record<keyof typeof WORKS, readonly number[]> = {
  idle: [9, 12, 640, 42, 0, 3, 1, 0, 0],
  "no-op": [16, 16, 36_000, 1_200, 2_350, 7, 26, 3, 69_000],
  "5 ms, 3 x 10 slots": [19, 18, 39_000, 1_240, 2_400, 10, 10, 10, 75_000],
  "20 ms, 3 x 100 slots": [14, 12, 41_000, 1_200, 2_300, 7, 7, 6, 75_000],
  "20 ms, no check": [300, 270, 85_000, 1_350, 2_400, 7, 7, 11, 73_000],
  "5 ms, 600 partitions": [60, 48, 77_000, 1_260, 3_300, 13, 10, 25, 95_000],
  "20 per second": [7_800, 7_100, 770_000, 10_800, 7_500, 1_800, 530, 450, 210_000],
  "20 per second, no check": [9_900, 9_200, 890_000, 16_300, 9_900, 2_150, 1_600, 1_200, 370_000],
  "20 per second, 600 partitions": [7_800, 7_100, 800_000, 14_000, 12_700, 2_150, 1_700, 1_200, 395_000],
  "2,000 per second": [6_700, 5_900, 670_000, 5_900, 5_700, 1_300, 26, 11, 72_000],
  "delays, 50 ms, 3 x 30 slots": [48, 48, 56_000, 1_410, 2_500, 34, 26, 58, 90_000],
  "delays, 50 ms, no check": [490, 450, 126_000, 1_680, 2_700, 42, 27, 79, 94_000],
  "delays, 20 ms, 3 x 100 slots": [14, 13, 51_000, 1_200, 2_300, 7, 7, 5, 75_000],
  "delays, 20 ms, no check": [305, 270, 102_000, 1_360, 2_400, 7, 7, 12, 74_000],
};

const measured: Partial<Record<keyof typeof WORKS, Counts>> = {};
const countsOf = (name: keyof typeof WORKS): Counts => (measured[name] ??= measure(WORKS[name]).counts);

const SECOND_FORMS = [
  "5 ms, 600 partitions",
  "20 ms, 3 x 100 slots",
  "2,000 per second",
  "delays, 50 ms, 3 x 30 slots",
  "delays, 20 ms, 3 x 100 slots",
  "delays, 20 ms, no check",
];
const titled = (Object.keys(WORKS) as (keyof typeof WORKS)[]).map(
  (name) => [SECOND_FORMS.includes(name) ? `${name} [long]` : name, name] as const,
);

test.each(titled)("%s: a cell of 3 does no more than its bounds", (_, name) => {
  const counts = countsOf(name);
  const isWithin = (column: keyof Counts, i: number): boolean =>
    (counts[column] > 0 || name === "idle") && counts[column] <= BOUNDS[name][i]!;
  expect(COLUMNS.filter((column, i) => !isWithin(column, i)).map((column) => `${column}: ${counts[column]}`)).toEqual(
    [],
  );
});

test.each(["leader", "member"] as const)(
  "without a check, the kill of a busy %s parks at most 100 tasks that never started",
  (victim) => {
    expect(parkedByKill(WORKS["20 ms, no check"], 400, victim)).toBeWithin(1, 101);
  },
);

test.each([
  ["20 per second, 600 partitions", "20 per second"],
  ["5 ms, 600 partitions", "5 ms, 3 x 10 slots"],
] as const)("%s: a task costs at most 1.5 times the visits of 6 partitions", (many, few) => {
  expect(countsOf(many).visits).toBeLessThanOrEqual(1.5 * countsOf(few).visits);
});
