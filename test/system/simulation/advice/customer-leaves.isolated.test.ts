/** J16: an application cancels with a reason for each task, and closes what is dead. */
import { beforeAll, describe, expect, test } from "bun:test";
import { loadKeyHash } from "../../../../native-ish/key-hash.ts";
import { REASON_DROPPED } from "../../../../src/node/operations/actions/markers/marker-reasons.ts";
import { FailedForGood, NothingHappened, OutcomeUnknown } from "../../../../src/tasks/errors/outcome-errors.ts";
import { type CancelOptions, createClient } from "../../../../src/sdk/client/index.ts";
import { nodeUrls, runApplication } from "../http.ts";
import { act } from "../one-node.ts";
import { FIRST_TOPIC as TOPIC, NEW_TOPIC } from "../partition-numbers.ts";
import { inDefaultCell, ORDERED, readLetters } from "../receivers/default-cell.ts";
import type { Simulation } from "../simulation.ts";
import { fail, idsOf, NO_CHECK, repair, restartWithHashedIds, run, say, send, stateOf, TEN, withBank } from "./bank.ts";
import { DAY_MS } from "./incident.ts";

beforeAll(loadKeyHash);

const whyOf = (id: string): string => `the customer of ${id} has left`;
const CLOSING = { force: true, closeDead: true };
const CLOSED = { outcome: "cancelled", text: expect.stringContaining("its dead letter is closed") } as const;
const STAYS_OPEN = { outcome: "too-late", text: expect.stringContaining("it stays open") } as const;
const HTTP = { hasHttp: true };

function cancel(
  cell: Simulation,
  ids: readonly string[],
  options: CancelOptions = CLOSING,
  topic = TOPIC,
  whyLength = 0,
) {
  return runApplication(cell, () => {
    const client = createClient({ node: nodeUrls(cell) });
    return Promise.all(
      ids.map((id) => client.cancel(topic, id, { why: whyOf(id).padEnd(whyLength, "."), ...options })),
    );
  });
}

/** The simulation's `fetch` is a spy. */
const countRequests = (): number =>
  (fetch as unknown as { mock: { calls: unknown[][] } }).mock.calls.filter(([url]) => String(url).includes("/actions"))
    .length;

describe("reasons", () => {
  test.each([
    ["readable", 300, 1, false],
    ["hashed [long]", 5_000, 3, true],
    ["readable [long]", 5_000, 3, false],
  ])("with ids %s, %i cancels with a reason each succeed behind a backlog", (name, count, nodes, force) => {
    let starts = 0;
    const execute = () => (starts++ === 0 ? Bun.sleep(40_000) : undefined);
    const common = { onUnknown: "park", onError: "retry", execute, handlerTimeoutMs: 200_000 };
    const definitions = [
      { ...common, topic: TOPIC, ...ORDERED },
      { ...common, topic: NEW_TOPIC },
    ];
    const journalIds = name.startsWith("hashed") ? "hashed" : "readable";
    const prepare = (cell: Simulation) => cell.names.forEach((each) => cell.configure(each, { journalIds }));
    inDefaultCell({ definitions, nodes, prepare, ...HTTP }, (cell) => {
      const ids = idsOf("pay", count);
      // The blocker holds the commit back, so no marker can be removed.
      for (const id of ["blocker", ...ids, "neighbour"]) cell.produce(0, id, 1, { key: "acme" });
      const client = () => createClient({ node: nodeUrls(cell) });
      runApplication(cell, () => client().send(NEW_TOPIC, 1, { id: "other", runAt: Date.now() + 60_000 }));
      cell.advance(3_000);
      const before = countRequests();
      // A reason of 1,000 characters takes the room of five short ones.
      const answers = cancel(cell, ids, { force }, TOPIC, count < 1_000 ? 1_000 : 0);
      expect(answers.filter(({ outcome }) => outcome !== "cancelled")).toEqual([]);
      expect(countRequests() - before).toBeLessThan(count / 20);
      expect(cancel(cell, ["other"], { force: true }, NEW_TOPIC)).toMatchObject([{ outcome: "cancelled" }]);
      cell.advance(65_000);
      expect([starts, stateOf(cell, "neighbour")]).toEqual([2, "executed"]);
      expect(stateOf(cell, ids.at(-1)!)).toBe("cancelled");
    });
  });

  test.each([false, true])("each task of one request gets its own reason; force: %p", (force) => {
    withBank(HTTP, (cell) => {
      const [delayed, waiting] = [idsOf("delayed", 3), idsOf("waiting", 3)];
      for (const id of delayed) cell.produce(0, id, 1, { delayMs: DAY_MS });
      cell.advance(3_000);
      run(cell, { action: "pause", why: "a deploy" });
      send(cell, waiting);
      const before = countRequests();
      cancel(cell, [...delayed, ...waiting], { force });
      expect(countRequests() - before).toBe(1);
      for (const id of [...delayed, ...waiting]) expect(say(cell, "task", id)).toContain(whyOf(id));
    });
  });

  test("a reason for which there is no room says so in the task's story", () => {
    withBank(HTTP, (cell) => {
      const ids = idsOf("pay", 200);
      run(cell, { action: "pause", why: "a deploy" });
      send(cell, ids);
      const whys = ids.map((id) => whyOf(id).padEnd(1_000, "."));
      expect(run(cell, { action: "cancel", ids, whys }).outcomes).toEqual({ cancelled: 200 });
      const history = say(cell, "history", "--outcome", "cancelled", "--json");
      expect(history).toContain(REASON_DROPPED);
      expect(history).toContain("has left");
    });
  });
});

describe("closeDead", () => {
  test.each(["readable", "hashed", "hashed later"])("with ids %s, no rerun runs a closed task", (ids) => {
    withBank(HTTP, (cell, bank) => {
      if (ids === "hashed") restartWithHashedIds(cell);
      fail(cell, bank, [...TEN, "neighbour"]);
      if (ids === "hashed later") restartWithHashedIds(cell);
      expect(say(cell, "cancel", TOPIC, "neighbour", "--force", "--close-dead", "--dry-run")).toContain("be closed");
      expect(cancel(cell, TEN)).toEqual(TEN.map(() => CLOSED));
      expect(cancel(cell, TEN)).toEqual(TEN.map(() => CLOSED));
      run(cell, { action: "rerun", all: true });
      cell.advance(10_000);
      expect(cancel(cell, TEN)).toEqual(TEN.map(() => CLOSED));
      expect(say(cell, "task", "pay-3")).toContain(whyOf("pay-3"));
      expect([bank.paid.size, stateOf(cell, "neighbour")]).toEqual([1, "executed"]);
      expect(run(cell, { action: "rerun", all: true }).total).toBe(0);
    });
  });

  test("a task that dies during the cancel, or just before it, is closed", () => {
    withBank(HTTP, (cell, bank) => {
      Object.assign(bank, { error: new FailedForGood("declined"), callMs: 2_000 });
      cell.produce(0, "before", 1);
      cell.advance(1_500);
      cell.produce(1, "during", 1);
      cell.advance(800);
      expect(cancel(cell, ["before", "during"])).toEqual([CLOSED, CLOSED]);
      cell.advance(10_000);
      expect(run(cell, { action: "rerun", all: true }).total).toBe(0);
    });
  });

  test("a task that has died after its retries is closed", () => {
    withBank(HTTP, (cell, bank) => {
      bank.error = new NothingHappened("declined");
      send(cell, ["pay"]);
      cell.advance(90_000);
      expect([stateOf(cell, "pay"), ...cancel(cell, ["pay"])]).toEqual(["dead", CLOSED]);
      cell.advance(10_000);
      expect([stateOf(cell, "pay"), ...cancel(cell, ["pay"])]).toEqual(["dead", CLOSED]);
      expect(run(cell, { action: "rerun", all: true }).total).toBe(0);
    });
  });

  test("a rerun that waits is taken back and closed, and so is the death before a second send", () => {
    withBank(HTTP, (cell, bank) => {
      fail(cell, bank, ["rerun", "resent"]);
      run(cell, { action: "pause", why: "a deploy" });
      run(cell, { action: "rerun", ids: ["rerun"] });
      send(cell, ["resent"]);
      expect(cancel(cell, ["rerun", "resent"])).toEqual([CLOSED, CLOSED]);
      expect(repair(cell, bank, 10_000)).toEqual([]);
      expect(run(cell, { action: "rerun", all: true }).total).toBe(0);
    });
  });

  test("a task whose check has ended its doubt is closed, also for a second call after many retries", () => {
    withBank({ ...HTTP, retry: { attempts: 7, delaysMs: [30_000, 6_000] } }, (cell, bank) => {
      send(cell, ["pay"]);
      bank.error = new NothingHappened("declined");
      cell.until(() => readLetters(cell, "dead").length > 0, 120_000);
      cell.advance(3_000);
      expect(cancel(cell, ["pay"])).toEqual([CLOSED]);
      cell.advance(5_000);
      expect(cancel(cell, ["pay"])).toEqual([CLOSED]);
      expect(run(cell, { action: "rerun", all: true }).total).toBe(0);
    });
  });

  test("the answer about a rerun that still runs says that its death needs another call", () => {
    withBank(HTTP, (cell, bank) => {
      fail(cell, bank, ["pay"]);
      Object.assign(bank, { error: new FailedForGood("declined"), callMs: 12_000 });
      act(cell, "a", { action: "rerun", all: true });
      cell.advance(2_000);
      expect(cancel(cell, ["pay"])).toEqual([
        { outcome: "too-late", text: expect.stringContaining("repeat the call") },
      ]);
      cell.advance(10_000);
      expect(cancel(cell, ["pay"])).toEqual([CLOSED]);
    });
  });

  test("a parked task stays open", () => {
    withBank({ ...HTTP, ...NO_CHECK }, (cell) => {
      send(cell, ["pay"]);
      expect([stateOf(cell, "pay"), ...cancel(cell, ["pay"])]).toEqual(["parked", STAYS_OPEN]);
      cell.advance(10_000);
      expect(run(cell, { action: "close", all: true, happened: true }).outcomes).toEqual({ closed: 1 });
    });
  });

  test("a task that has died after a doubt stays open", () => {
    withBank({ ...HTTP, ...NO_CHECK, onUnknown: "execute" }, (cell, bank) => {
      bank.error = new OutcomeUnknown("no answer");
      send(cell, ["pay"]);
      bank.error = new FailedForGood("declined");
      cell.advance(60_000);
      expect(cancel(cell, ["pay"])).toEqual([STAYS_OPEN]);
      cell.advance(10_000);
      expect(run(cell, { action: "close", all: true, happened: true }).outcomes).toEqual({ closed: 1 });
    });
  });
});

test("while no decision gets its row, a forced cancel does not call a reminder too late", () => {
  withBank({}, (cell, bank) => {
    for (const id of TEN) cell.produce(0, id, 1, { delayMs: DAY_MS });
    cell.advance(5_000);
    cell.kafka.brokers.journalTrouble.failed = 1;
    expect(run(cell, { action: "cancel", ids: TEN, force: true }).outcomes).toEqual({ pending: 10 });
    cell.kafka.brokers.journalTrouble.failed = 0;
    cell.advance(10_000);
    expect([stateOf(cell, "pay-0"), bank.starts]).toEqual(["cancelled", []]);
  });
});

test("a reschedule that has waited for an attempt gives the task its own time, not its neighbour's", () => {
  withBank({ effectSettleMs: 2_000 }, (cell) => {
    cell.produce(0, "delayed", 1, { delayMs: DAY_MS });
    cell.advance(3_000);
    cell.produce(1, "settling", 1);
    cell.advance(500);
    const runAt = ["2098-01-01T00:00:00Z", "2099-01-01T00:00:00Z"];
    expect(run(cell, { action: "reschedule", ids: ["delayed", "settling"], runAt }).outcomes).toEqual({
      rescheduled: 2,
    });
    cell.advance(5_000);
    expect(say(cell, "task", "settling", "--json")).toContain("2099-01-01");
  });
});
