/** What an operator reads while tasks wait for the delays of `retry`. */
import { beforeAll, expect, test } from "bun:test";
import { loadKeyHash } from "../../../../native-ish/key-hash.ts";
import { nodeUrls, runApplication } from "../http.ts";
import { FIRST_TOPIC as TOPIC } from "../partition-numbers.ts";
import { inDefaultCell } from "../receivers/default-cell.ts";
import type { Simulation } from "../simulation.ts";
import { hitBug, throttleForADay } from "./incident.ts";
import { findsOnlySuccesses } from "../../../support/checks.ts";

beforeAll(loadKeyHash);

const HOUR_MS = 3_600_000;
const FAILING = {
  topic: TOPIC,
  onUnknown: "park",
  effectSettleMs: 2_000,
  execute: hitBug,
  check: findsOnlySuccesses,
  retry: { delaysMs: [HOUR_MS, 3 * HOUR_MS, 7 * HOUR_MS] },
};

function inCell(own: object, tasks: number, use: (cell: Simulation) => void): void {
  inDefaultCell({ definitions: [{ ...FAILING, ...own }], nodes: 1, hasHttp: true }, (cell) => {
    for (let i = 0; i < tasks; i++) cell.produce(0, `pay-${i}`, 1, { key: "ann" });
    use(cell);
  });
}

const get = (cell: Simulation, path: string) =>
  runApplication(cell, async () => JSON.parse(await (await fetch(nodeUrls(cell)[0] + path, {})).text()));

test.each([
  ["in .later", {}, "delayed"],
  ["in its partition", { order: "key" }, "in-doubt"],
])("a retry that waits as planned %s names its attempt and its time, and is no warning", (_, own, list) => {
  inCell(own, 3, (cell) => {
    cell.advance(200_000);
    expect(get(cell, "/overview").problems).toEqual([]);
    const next = /attempt 2 of 4, next on \d{4}-/;
    expect(get(cell, "/task/story?id=pay-0").timeline.at(-1).text).toMatch(next);
    expect(get(cell, `/list?state=${list}`).tasks[0].text).toMatch(next);
  });
});

test.each([{}, { order: "key" }])("a Retry-After far beyond the delay is a warning (%j)", (own) => {
  inCell({ ...own, execute: throttleForADay }, 1, (cell) => {
    cell.advance(200_000);
    expect(get(cell, "/overview").sentence).toEndWith("the service is down, or has asked for a pause");
  });
});

test.each([
  [30, `All tasks of ${TOPIC} fail`],
  [10, `The last 10 attempts in ${TOPIC} have all failed`],
])("a topic whose %i tasks all fail is a problem, until one succeeds", (tasks, sentence) => {
  inCell({ execute: ({ id }: { id: string }) => id === "healthy" || hitBug() }, tasks, (cell) => {
    cell.advance(200_000);
    const advice = expect.stringContaining(`vouch list ${TOPIC}`);
    expect(get(cell, "/overview")).toMatchObject({ sentence, problems: [{ advice }] });
    cell.produce(0, "healthy", 1);
    cell.advance(15_000);
    expect(get(cell, "/overview").problems).toEqual([]);
  });
});

test("one hopeless task beside unrelated delayed tasks is no problem", () => {
  inCell({ retry: { delaysMs: Array.from({ length: 20 }, () => 40_000) } }, 1, (cell) => {
    for (let i = 0; i < 5; i++) cell.produce(1, `reminder-${i}`, 1, { delayMs: HOUR_MS });
    cell.advance(560_000);
    expect(get(cell, "/status").topicStatus[0].failedAttempts).toBeGreaterThan(10);
    expect(get(cell, "/overview").problems).toEqual([]);
  });
});
