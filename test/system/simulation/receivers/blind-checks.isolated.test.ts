/** R33: checks that cannot be trusted, on whole nodes with the default options. */
import { beforeAll, describe, expect, test } from "bun:test";
import { loadKeyHash } from "../../../../native-ish/key-hash.ts";
import { reportRejection } from "../../../../src/node/lifecycle/rejections.ts";
import { batched } from "../../../../src/tasks/batches/batched.ts";
import { SENDS_BEFORE_EFFECT } from "../../../../src/tasks/loading/resolve.ts";
import { firstInGate } from "../../../support/first-in-gate.ts";
import { vouch } from "../advice/terminal.ts";
import { act } from "../one-node.ts";
import { FIRST_TOPIC, NEW_TOPIC } from "../partition-numbers.ts";
import { DEFAULT_RETRY, inDefaultCell, readLetters } from "./default-cell.ts";

beforeAll(loadKeyHash);

/** What a task's handler meets. */
const Meets = {
  success: 0,
  gatewayTimeout: 1,
  constantTimeout: 2,
  hang: 3,
  lostRequest: 4,
  nothingToDo: 5,
  handOver: 6,
} as const;
const MINUTE_MS = 60_000;

function play({ definition = {}, shop: own = {}, ...plan }, use) {
  const shop = {
    isBlind: false,
    isDown: false,
    lagMs: 0,
    checkMs: 20,
    /** When the handler sends its receipt: "never", "after" the payment or "before" it. */
    sends: "never",
    checkSends: false,
    /** What fails although the handler does not await it: "nothing", its "analytics", or the "payment" itself. */
    strays: "nothing",
    ...own,
  };
  const [payments, receipts, checks, runs] = [[], [], [], []];
  let world;
  const note = (task, { token }) => ({ id: task.id, token: `${token}`, at: world.now, node: world.time.current.name });
  const sendReceipt = (task, context) => context.send(NEW_TOPIC, { for: task.id });
  async function execute(task, context) {
    const isFirst = !runs.some(({ id }) => id === task.id);
    const meets = isFirst || task.payload === Meets.constantTimeout ? task.payload : Meets.success;
    runs.push(note(task, context));
    if (shop.strays !== "nothing") reportRejection(new Error(`the ${shop.strays} has failed`));
    if (meets === Meets.nothingToDo || shop.strays === "payment") return;
    if (meets === Meets.handOver) return sendReceipt(task, context);
    if (shop.sends === "before") await sendReceipt(task, context);
    if (meets !== Meets.lostRequest) payments.push(note(task, context));
    await Bun.sleep(meets === Meets.hang ? 20_000 : 10);
    if (meets !== Meets.success && meets !== Meets.hang) throw new Error("HTTP 504");
    if (shop.sends === "after") await sendReceipt(task, context);
  }
  async function check(task, context) {
    checks.push(note(task, context));
    await Bun.sleep(shop.checkMs);
    if (shop.isDown) throw new Error("HTTP 503");
    const isFound = payments.some(({ id, at }) => id === task.id && at + shop.lagMs <= world.now);
    if (shop.isBlind || !isFound) return "not-executed";
    if (shop.checkSends) await sendReceipt(task, context);
    return "executed";
  }
  const definitions = [
    { topic: FIRST_TOPIC, onUnknown: "park", execute, check, ...definition },
    { topic: NEW_TOPIC, onUnknown: "execute", execute: ({ payload }) => void receipts.push(payload.for) },
  ];
  inDefaultCell({ definitions, nodes: 3, hasOperator: true, ...plan }, (cell) => {
    world = cell;
    let count = 0;
    use({
      cell,
      shop,
      payments,
      receipts,
      checks,
      runs,
      send(meets, many = 1, { partition, key } = {}) {
        const ids = Array.from({ length: many }, () => `pay-${count++}`);
        for (const [i, id] of ids.entries()) cell.produce(partition ?? i % 4, id, meets, { key: key ?? id });
        return ids;
      },
      paidTwice: () => payments.filter((each, i) => payments.findIndex(({ id }) => id === each.id) < i),
      parked: () => readLetters(cell, "parked"),
      /** The message on each running node; "" where the alarm is not raised. */
      alarms(name) {
        const messages = [];
        for (const { process, running } of cell.nodes.values())
          if (process.state === "running")
            process.enter(
              () => void messages.push(running.status().raised.find((a) => a.alarm === name)?.message ?? ""),
            );
        return messages;
      },
      restart(names = cell.names) {
        for (const name of names) cell.drain(name);
        expect(cell.until(() => !names.some((name) => cell.isAlive(name)), MINUTE_MS)).toBe(true);
        for (const name of names) cell.start(name);
        cell.advance(15_000);
      },
      rerun: (ids) => act(cell, cell.names[0], { action: "rerun", ids })(),
    });
  });
}

const BLIND = { shop: { isBlind: true } };

describe('a check that always says "not-executed"', () => {
  firstInGate([
    ["one node", { nodes: 1 }],
    ["three nodes", {}],
    ["three nodes, with Kafka as the coordinator", { coordinator: "kafka" }],
    ['three nodes, under "drop"', { definition: { onUnknown: "drop" } }],
    ["one node, with a check that takes 3 s", { nodes: 1, shop: { isBlind: true, checkMs: 3_000 } }],
    ["one node, without a time for late effects", { nodes: 1, definition: { effectSettleMs: 0 } }],
  ])("pays nothing twice after 20 good payments, on %s", (_, plan) =>
    play({ ...BLIND, ...plan }, ({ cell, send, paidTwice, parked, alarms }) => {
      send(Meets.success, 20);
      send(Meets.gatewayTimeout);
      send(Meets.constantTimeout);
      cell.advance(3 * MINUTE_MS);
      expect(paidTwice()).toEqual([]);
      expect(parked().map(({ error }) => error)).toEqual(Array(2).fill(expect.stringContaining("check-misses")));
      for (const message of alarms("check-misses"))
        expect(message).toMatch(/succeeded: "pay-\d+", "pay-\d+" and "pay-/);
    }),
  );

  firstInGate([
    ["three nodes", {}, undefined],
    ["three nodes, of which only the killed one has run tasks", {}, 0],
    ["the only node", { nodes: 1 }, 0],
  ])("pays nothing twice through a kill right after 20 good payments, on %s", (_, plan, partition) =>
    play({ ...BLIND, ...plan }, ({ cell, send, runs, paidTwice, parked }) => {
      send(Meets.success, 20, { partition });
      cell.advance(300);
      const hanging = send(Meets.hang, 8, { partition });
      cell.advance(300);
      const killed = runs.at(-1).node;
      const interrupted = runs.filter(({ id, node }) => hanging.includes(id) && node === killed);
      cell.kill(killed);
      if (plan.nodes === 1) cell.start(killed);
      cell.advance(3 * MINUTE_MS);
      expect(paidTwice()).toEqual([]);
      expect(parked()).toHaveLength(interrupted.length);
    }),
  );

  test("stays distrusted after a restart of all nodes, until one task is found", () =>
    play(BLIND, ({ cell, shop, send, restart, rerun, payments, paidTwice, parked, alarms }) => {
      send(Meets.success, 20);
      cell.advance(MINUTE_MS);
      restart();
      const ids = [...send(Meets.gatewayTimeout), ...send(Meets.lostRequest)];
      cell.advance(MINUTE_MS);
      expect(parked()).toHaveLength(2);
      shop.isBlind = false;
      send(Meets.success);
      cell.advance(5_000);
      expect(alarms("check-misses")).toEqual(["", "", ""]);
      rerun(ids);
      cell.advance(MINUTE_MS);
      expect(payments).toHaveLength(23);
      expect(paidTwice()).toEqual([]);
      expect(parked()).toHaveLength(2);
    }));

  test("is asked once a minute in an idle cell, so that a mended provider ends the alarm", () =>
    play({ ...BLIND, nodes: 1 }, ({ cell, shop, send, checks, alarms }) => {
      send(Meets.success, 100);
      cell.advance(40_000);
      expect(new Set(checks.map(({ id }) => id)).size).toBe(10);
      const before = checks.length;
      cell.advance(10 * MINUTE_MS);
      expect(checks.length - before).toBeWithin(9, 11);
      shop.isBlind = false;
      cell.advance(MINUTE_MS + 2_000);
      expect(alarms("check-misses")).toEqual([""]);
    }));

  test("is noticed after a deploy, although the old nodes' check has passed", () =>
    play({}, ({ cell, shop, send, restart, paidTwice, parked, alarms }) => {
      send(Meets.success, 20);
      cell.advance(5_000);
      shop.isBlind = true;
      restart([cell.names[0]]);
      send(Meets.success, 40);
      send(Meets.gatewayTimeout, 4);
      cell.advance(3 * MINUTE_MS);
      expect(alarms("check-misses").filter(Boolean)).toHaveLength(3);
      expect(paidTwice()).toEqual([]);
      expect(parked()).toHaveLength(4);
    }));

  test("is tested again by the other nodes when the node that found fault has left", () =>
    play({}, ({ cell, shop, send, restart, alarms }) => {
      send(Meets.success, 20);
      cell.advance(5_000);
      shop.isBlind = true;
      restart([cell.names[0]]);
      send(Meets.success, 40);
      cell.advance(40_000);
      cell.drain(cell.names[0]);
      shop.isBlind = false;
      cell.advance(20_000);
      expect(alarms("check-misses").filter(Boolean)).toHaveLength(2);
      send(Meets.success);
      cell.advance(5_000);
      expect(alarms("check-misses")).toEqual(["", ""]);
    }));

  test("is reported with the ids that its tasks have, also if those are digests", () =>
    play({ ...BLIND, nodes: 1 }, ({ cell, runs, alarms }) => {
      for (const letter of "abc") cell.produce(0, letter.repeat(300), Meets.success);
      cell.advance(40_000);
      expect(alarms("check-misses")[0].match(/sha256:\w+/g)).toEqual(runs.map(({ id }) => id));
    }));

  test('parks nothing under "execute", but raises the alarm', () =>
    play({ ...BLIND, definition: { onUnknown: "execute" } }, ({ cell, send, paidTwice, parked, alarms }) => {
      send(Meets.success, 20);
      send(Meets.gatewayTimeout);
      cell.advance(MINUTE_MS);
      expect(paidTwice()).toHaveLength(1);
      expect(parked()).toEqual([]);
      expect(alarms("check-misses")[0]).toContain("would run twice");
    }));
});

describe("a handler that always leaves an uncaught error", () => {
  const ANALYTICS = { isBlind: true, strays: "analytics" };

  test.each([
    ["three nodes", {}, false],
    ["a node that is killed before effectSettleMs is over", { nodes: 1 }, true],
  ])("does not hide a blind check, on %s", (_, plan, isKilled) =>
    play({ shop: ANALYTICS, ...plan }, ({ cell, send, paidTwice, parked, alarms }) => {
      send(Meets.success, 20);
      send(Meets.gatewayTimeout);
      cell.advance(5_000);
      if (isKilled) cell.kill(cell.names[0]);
      if (isKilled) cell.start(cell.names[0]);
      cell.advance(MINUTE_MS);
      expect([paidTwice(), parked().length]).toEqual([[], 1]);
      expect(alarms("check-misses").join()).toContain("have left an uncaught error");
      for (const message of alarms("stray-errors")) expect(message).toContain("make sure that they had no effect");
    }),
  );

  test("can have its tasks replayed if the error is the payment's, also when the check has missed them all", () =>
    play({ shop: { strays: "payment" }, nodes: 1 }, ({ cell, shop, send, payments, parked, alarms }) => {
      const ids = send(Meets.success, 10);
      cell.advance(40_000);
      expect(alarms("check-misses")).toEqual([""]);
      shop.strays = "nothing";
      const [, command] = /`vouch (replay .*)`/.exec(alarms("stray-errors")[0]);
      expect(vouch(cell, ...command.split(" ")).code).toBe(0);
      cell.advance(5_000);
      expect([payments.map(({ id }) => id).toSorted(), parked(), alarms("check-misses")]).toEqual([ids, [], [""]]);
    }));

  test("has its replay stopped after three tasks, if the check is blind after all", () =>
    play({ shop: ANALYTICS, nodes: 1 }, ({ cell, send, paidTwice, parked }) => {
      const ids = send(Meets.success, 10);
      cell.advance(40_000);
      act(cell, cell.names[0], { action: "replay", ids });
      cell.advance(45_000);
      expect([paidTwice().length, parked().length]).toEqual([3, 7]);
      expect(vouch(cell, "replay", FIRST_TOPIC, ids[0]).text).toContain("alarm check-misses");
    }));
});

describe("a right check", () => {
  test.each([
    ["five minutes", 5],
    ["an hour [long]", 60],
  ])("is asked once for each node and start in %s, with the token of the run", (_, minutes) =>
    play({}, ({ cell, send, checks, runs }) => {
      for (let minute = 0; minute < minutes; minute++) {
        send(Meets.success, 8);
        cell.advance(MINUTE_MS);
      }
      expect(checks.map(({ node }) => node).toSorted()).toEqual(cell.names.toSorted());
      for (const { id, token } of checks) expect(token).toBe(runs.find((run) => run.id === id).token);
    }),
  );

  test.each([1_500, 25_000])("parks nothing if its index lags by %d ms", (lagMs) =>
    play({ shop: { lagMs } }, ({ cell, send, payments, paidTwice, parked, alarms }) => {
      send(Meets.success, 40);
      send(Meets.gatewayTimeout, 4);
      send(Meets.lostRequest, 4);
      for (let second = 0; second < 60; second++) {
        cell.advance(1_000);
        expect(alarms("check-misses")).toEqual(["", "", ""]);
      }
      expect([payments.length, paidTwice(), parked()]).toEqual([48, [], []]);
    }),
  );

  test("is believed after an outage of its look-up at the start", () =>
    play({ shop: { isDown: true }, nodes: 1 }, ({ cell, shop, send, checks, payments, parked }) => {
      send(Meets.success, 50);
      cell.advance(20_000);
      expect(checks).toHaveLength(10);
      shop.isDown = false;
      send(Meets.lostRequest);
      cell.advance(MINUTE_MS);
      expect([payments.length, parked()]).toEqual([51, []]);
    }));

  test("parks nothing if one node has only tasks with nothing to do, while another finds its own", () =>
    play({}, ({ cell, send, payments, parked, alarms }) => {
      send(Meets.nothingToDo, 10, { partition: 0 });
      for (const partition of [1, 2, 3]) send(Meets.success, 2, { partition });
      send(Meets.lostRequest, 1, { partition: 0 });
      cell.advance(2 * MINUTE_MS);
      expect([payments.length, parked(), alarms("check-misses")]).toEqual([7, [], ["", "", ""]]);
    }));

  test("is asked before the next task of an ordered key runs", () =>
    play({ definition: { order: "key", retry: DEFAULT_RETRY }, shop: { checkMs: 500 } }, ({ cell, send, ...seen }) => {
      send(Meets.success, 5, { partition: 0, key: "account" });
      cell.advance(5_000);
      expect(seen.checks.map(({ id }) => id)).toEqual(["pay-0"]);
      expect(seen.runs[1].at).toBeGreaterThanOrEqual(seen.checks[0].at + 500);
      expect(seen.runs).toHaveLength(5);
    }));

  test("is sampled as a probe in a service's pause, so that its key does not wait for the end", () => {
    const done = [];
    const execute = batched(async (tasks) => {
      if (tasks[0].id.startsWith("refused"))
        throw Object.assign(new Error("HTTP 429"), { status: 429, headers: new Headers({ "retry-after": "600" }) });
      await Bun.sleep(1_000);
      done.push(...tasks.map(({ id }) => id));
    });
    const check = ({ id }) => (done.includes(id) ? "executed" : "not-executed");
    const definition = { topic: FIRST_TOPIC, onUnknown: "park", order: "key", retry: DEFAULT_RETRY, execute, check };
    inDefaultCell({ definitions: [definition] }, (cell) => {
      cell.produce(0, "first", Meets.success, { key: "account" });
      cell.advance(300);
      for (const key of ["refused-1", "refused-2"]) cell.produce(0, key, Meets.success, { key });
      cell.advance(2_000);
      cell.produce(0, "second", Meets.success, { key: "account" });
      cell.advance(20_000);
      expect(done).toEqual(["first", "second"]);
    });
  });

  firstInGate([
    ["the cell's rate", { perSecond: 0.2 }, 4_900],
    ["its key's rate", { perKey: { perSecond: 0.2 } }, 4_800],
    ["the cell's concurrency", { concurrency: 1 }, 10],
    ["its key's concurrency", { perKey: { concurrency: 1 } }, 10],
  ])("is sampled within %s, behind a backlog and in an idle topic", (_, limits, apartMs) => {
    for (const count of [1, 6])
      play({ definition: { limits } }, ({ cell, send, checks, runs }) => {
        send(Meets.success, count, { partition: 0, key: "account" });
        cell.advance(MINUTE_MS);
        const starts = [...checks, ...runs].toSorted((a, b) => a.at - b.at);
        expect([checks.length, runs.length, starts.indexOf(checks[0])]).toEqual([1, count, 1]);
        for (let i = 1; i < starts.length; i++) expect(starts[i].at - starts[i - 1].at).toBeGreaterThanOrEqual(apartMs);
      });
  });
});

describe("a check that does not send the handler's follow-up", () => {
  const FORGETS = { shop: { sends: "after" } };

  test.each([1, 3])("loses no receipt to a 504 for each fifth payment, on %d nodes", (nodes) =>
    play({ ...FORGETS, nodes }, ({ cell, shop, send, restart, rerun, receipts, paidTwice, parked, alarms }) => {
      const failed = [];
      for (let i = 1; i <= 20; i++) {
        if (i % 5 === 0) failed.push(...send(Meets.gatewayTimeout, 1, { partition: i % 4 }));
        else send(Meets.success, 1, { partition: 0 });
        cell.advance(50);
      }
      cell.advance(MINUTE_MS);
      expect(receipts).toHaveLength(16);
      expect(parked().map(({ error }) => error)).toEqual(Array(4).fill(expect.stringContaining("check-follow-ups")));
      for (const message of alarms("check-follow-ups")) expect(message).toContain('a follow-up for "pay-0"');
      if (nodes === 1)
        for (const command of [
          ["task", failed[0]],
          ["history", FIRST_TOPIC],
          ["failed", FIRST_TOPIC],
        ]) {
          const text = vouch(cell, ...command).text.replace(/\s+/g, " ");
          expect(text).toContain("has found the effect");
          expect(text).not.toMatch(/nobody (knows|can say)|may have run|did-not-happen|\(unknown\)/);
        }
      shop.checkSends = true;
      restart();
      rerun(failed);
      cell.advance(MINUTE_MS);
      expect([receipts.length, new Set(receipts).size, paidTwice()]).toEqual([20, 20, []]);
      expect(alarms("check-follow-ups").join("")).toBe("");
    }),
  );

  test.each(["park", "drop", "execute"])('loses no receipt to a kill of the only node, under "%s"', (onUnknown) =>
    play({ ...FORGETS, nodes: 1, definition: { onUnknown } }, ({ cell, send, receipts, parked }) => {
      send(Meets.success, 6);
      cell.advance(300);
      send(Meets.hang, 6);
      cell.advance(1_000);
      cell.kill(cell.names[0]);
      cell.start(cell.names[0]);
      cell.advance(3 * MINUTE_MS);
      expect([new Set(receipts).size, parked().length]).toEqual([6, 6]);
    }),
  );

  firstInGate([
    ["at once", 0],
    ["only after the task has waited in .later", 20_000],
  ])("parks no task that has sent before its effect, if the check finds it %s", (_, lagMs) =>
    play({ shop: { sends: "before", lagMs } }, ({ cell, send, receipts, payments, parked }) => {
      send(Meets.success, 8);
      cell.advance(40_000);
      send(Meets.gatewayTimeout, 8);
      cell.advance(2 * MINUTE_MS);
      expect([receipts.length, payments.length, parked()]).toEqual([16, 16, []]);
    }),
  );

  test("is believed after one effectSettleMs, if the tasks that send a follow-up have no effect to find", () =>
    play({ nodes: 1 }, ({ cell, send, checks, parked }) => {
      send(Meets.handOver);
      cell.advance(1_000);
      const [id] = send(Meets.gatewayTimeout);
      const sentAt = cell.now;
      for (let second = 0; second < 70; second++) {
        send(Meets.handOver);
        cell.advance(1_000);
      }
      expect(checks.findLast((each) => each.id === id).at - sentAt).toBeLessThan(45_000);
      expect(parked()).toEqual([]);
    }));

  test("is trusted again when a new release's handler sends no follow-ups", () =>
    play({ ...FORGETS, nodes: 1 }, ({ cell, shop, send, restart, alarms }) => {
      send(Meets.success);
      cell.advance(5_000);
      shop.sends = "never";
      restart();
      expect(alarms("check-follow-ups")[0]).not.toBe("");
      send(Meets.success, 100);
      cell.advance(5_000);
      expect(alarms("check-follow-ups")).toEqual([""]);
    }));

  test("is not sampled if it is that of postgresTasks", () =>
    play({ shop: { sends: "before" }, definition: { [SENDS_BEFORE_EFFECT]: true } }, ({ cell, send, checks }) => {
      send(Meets.success, 20);
      cell.advance(MINUTE_MS);
      expect(checks).toEqual([]);
    }));
});

test("the follow-up that a sample's check sends is not written", () =>
  play({ shop: { sends: "after", checkSends: true } }, ({ cell, send, checks, alarms }) => {
    send(Meets.success, 20);
    cell.advance(MINUTE_MS);
    expect(checks).toHaveLength(3);
    expect(cell.kafka.brokers.topics.partitions(NEW_TOPIC).flatMap((log) => log.records)).toHaveLength(20);
    expect(alarms("check-follow-ups")).toEqual(["", "", ""]);
  }));
