/** R23c: a delayed task returns from `<topic>.later` before its time, and starts at that time. */
import { beforeAll, expect, test } from "bun:test";
import { loadKeyHash } from "../../../native-ish/key-hash.ts";
import { type Client, createClient } from "../../../src/sdk/client/client.ts";
import { NothingHappened } from "../../../src/tasks/errors/outcome-errors.ts";
import { findsOnlySuccesses } from "../../support/checks.ts";
import { firstInGate } from "../../support/first-in-gate.ts";
import { vouch } from "./advice/terminal.ts";
import { nodeUrls, runApplication } from "./http.ts";
import { FIRST_TOPIC as TOPIC } from "./partition-numbers.ts";
import { inDefaultCell, readLetters } from "./receivers/default-cell.ts";
import type { Simulation } from "./simulation.ts";

beforeAll(loadKeyHash);

const DELAY_MS = 3_000;
const CHECKED = { onUnknown: "park", check: findsOnlySuccesses, effectSettleMs: 100 } as const;

interface Scene {
  readonly cell: Simulation;
  /** For each id, the wall clock at each start of its handler. */
  readonly starts: Map<string, number[]>;
  readonly call: <T>(main: (client: Client) => Promise<T>) => T;
  /** Sends these ids, and returns the `run-at` of the first. Each further one is due `apartMs` later. */
  readonly delay: (ids: readonly string[], apartMs?: number) => number;
  readonly advanceTo: (wallMs: number) => void;
}

function play(definition: object, use: (scene: Scene) => void, nodes = 1): void {
  const starts = new Map<string, number[]>();
  const execute = ({ id }: { id: string }): void => {
    if (starts.getOrInsert(id, []).push(Date.now()) === 1 && id === "fails-once") throw new NothingHappened("busy");
  };
  const definitions = [{ topic: TOPIC, onError: "retry", execute, ...definition }];
  inDefaultCell({ definitions, nodes, hasHttp: true, hasOperator: true }, (cell) => {
    const wallMs = (): number => cell.kafka.settings.wallMs(cell.now);
    const delay: Scene["delay"] = (ids, apartMs = 0) => {
      const runAt = Math.ceil(wallMs() + DELAY_MS);
      for (const [i, id] of ids.entries())
        cell.produce(i % 2, id, i, { delayMs: DELAY_MS + i * apartMs, isCancellable: true });
      return runAt;
    };
    const call: Scene["call"] = (main) => runApplication(cell, () => main(createClient({ node: nodeUrls(cell) })));
    use({ cell, starts, call, delay, advanceTo: (atMs) => cell.advance(atMs - wallMs()) });
  });
}

const idsOf = (length: number): string[] => Array.from({ length }, (_, i) => `pay-${i}`);

function countDueRecords(cell: Simulation): number {
  const [, ...due] = cell.kafka.brokers.topics.partitions(`${TOPIC}.later`);
  return due.flatMap(({ records }) => records).filter(({ value }) => value !== null).length;
}

test("50 delayed tasks start within 3 ms of their times, and none before", () => {
  const use = ({ starts, delay, advanceTo }: Scene): void => {
    const runAt = delay(idsOf(50), 14);
    advanceTo(runAt + 1_000);
    const lateMs = idsOf(50).map((id, i) => starts.get(id)![0]! - runAt - 14 * i);
    expect(lateMs.filter((ms) => ms < 0 || ms > 3)).toEqual([]);
  };
  play(CHECKED, use, 3);
});

test("of 1,000 tasks that are due at once, a crash can put only as many in doubt as there are slots [long]", () => {
  play(CHECKED, ({ cell, starts, delay, advanceTo }) => {
    const runAt = delay(idsOf(1_000));
    advanceTo(runAt - 1);
    const { partitions, slots } = cell.nodes.get("a")!.core!.member.state;
    const reserved = partitions.values().reduce((sum, { reservedOffsets }) => sum + reservedOffsets.reserved, 0);
    expect([countDueRecords(cell), starts.size, reserved]).toEqual([1_000, 0, slots.free]);
    advanceTo(runAt + 200);
    expect(starts.size).toBe(1_000);
  });
});

test("just before its time a task is delayed, and a cancel, a reschedule and a pause hold", () => {
  play(CHECKED, ({ cell, starts, call, delay, advanceTo }) => {
    const runAt = delay(["cancelled", "put-off", "paused"]);
    advanceTo(runAt - 700);
    cell.until(() => countDueRecords(cell) === 3, 200, 1);
    const answers = call(async (client) => {
      const states = new Set<string>();
      for (; Date.now() < runAt - 600; await Bun.sleep(1)) states.add((await client.status(TOPIC, "paused")).state);
      const { text } = await client.task("paused");
      await Bun.sleep(runAt - 100 - Date.now());
      const changes = [client.cancel(TOPIC, "cancelled"), client.reschedule(TOPIC, "put-off", runAt + 2_000)];
      return [[...states], text, ...(await Promise.all(changes)).map(({ outcome }) => outcome)];
    });
    expect(answers).toEqual([["delayed"], expect.stringContaining("its time (run-at)"), "cancelled", "rescheduled"]);
    advanceTo(runAt + 2_100);
    expect([...starts.keys()]).toEqual(["paused", "put-off"]);
    expect(starts.get("put-off")![0]! - runAt).toBeWithin(2_000, 2_004);

    const secondRunAt = delay(["held", "cancelled-in-pause"]);
    advanceTo(secondRunAt - 150);
    vouch(cell, "pause", TOPIC, "--why", "a wrong send");
    advanceTo(secondRunAt + 1_000);
    expect(call((client) => client.cancel(TOPIC, "cancelled-in-pause"))).toMatchObject({ outcome: "cancelled" });
    expect(starts.size).toBe(2);
    vouch(cell, "resume", TOPIC);
    cell.advance(1_000);
    expect([...starts.keys()].slice(2)).toEqual(["held"]);
  });
});

firstInGate([
  ["no check, and runs a task in doubt", { onUnknown: "execute" }],
  ["no check, and parks a task in doubt", { onUnknown: "park" }],
  ["a check", CHECKED],
])("after a crash just before their time, a task runs and one is cancelled, in a topic with %s", (_, definition) => {
  play(definition, ({ cell, starts, call, delay, advanceTo }) => {
    advanceTo(delay(["runs", "cancelled"]) - 10);
    expect(countDueRecords(cell)).toBe(2);
    cell.kill("a");
    cell.start("a");
    cell.until(() => Boolean(cell.nodes.get("a")!.operator), 10_000, 1);
    // The tasks are due by now. With a check they are in doubt, and wait for the quarantine. No check runs in a pause.
    const force = "check" in definition;
    if (!force) vouch(cell, "pause", TOPIC, "--why", "a crash");
    cell.advance(15_000);
    call((client) => client.cancel(TOPIC, "cancelled", { force }));
    vouch(cell, "resume", TOPIC);
    cell.until(() => starts.size > 0, 60_000);
    cell.advance(1_000);
    const { state } = call((client) => client.status(TOPIC, "cancelled"));
    expect([state, [...starts.keys()], readLetters(cell, "parked")]).toEqual(["cancelled", ["runs"], []]);
  });
});

test("a retry does not move before its time", () => {
  play({ ...CHECKED, retry: { attempts: 2, delaysMs: [6_000] } }, ({ cell, starts }) => {
    cell.produce(0, "fails-once", 0);
    cell.until(() => countDueRecords(cell) > 0, 10_000, 10);
    const [failedAt] = starts.get("fails-once")!;
    expect(cell.kafka.settings.wallMs(cell.now) - failedAt!).toBeGreaterThanOrEqual(6_000);
  });
});

test("a node that has moved a task early begins its drain when that task is due", () => {
  play(CHECKED, ({ cell, delay, advanceTo }) => {
    const runAt = delay(idsOf(2), 500);
    advanceTo(runAt - 600);
    cell.drain("a");
    advanceTo(runAt - 1);
    expect([cell.nodes.get("a")!.core!.member.state.draining, countDueRecords(cell)]).toEqual([false, 1]);
    advanceTo(runAt + 400);
    expect(cell.isAlive("a")).toBe(false);
  });
});
