/** `client.wait` in a cell of three, in virtual time: how soon it hears of each kind of end, and what it outlasts. */
import { beforeAll, expect, spyOn, test } from "bun:test";
import { loadKeyHash } from "../../../../native-ish/key-hash.ts";
import { TaskStates } from "../../../../src/node/operations/task-status/task-states.ts";
import { HELD_MAX } from "../../../../src/node/operations/waits/held-requests.ts";
import { createClient } from "../../../../src/sdk/client/client.ts";
import type { Task } from "../../../../src/tasks/definition/define.ts";
import { FailedForGood, NothingHappened, OutcomeUnknown, Snooze } from "../../../../src/tasks/errors/outcome-errors.ts";
import { nodeUrls, runApplication } from "../http.ts";
import { FIRST_TOPIC as TOPIC } from "../partition-numbers.ts";
import { inDefaultCell } from "../receivers/default-cell.ts";
import type { Simulation } from "../simulation.ts";

beforeAll(loadKeyHash);

/** Rows and reads at their usual pace take up to 1,100 ms. */
const SOON_MS = 100;
const LONG = { timeoutMs: 120_000 };

interface Work {
  readonly ms?: number;
  /** What the first run throws. */
  readonly first?: keyof typeof ERRORS;
}

const ERRORS = {
  dies: () => new FailedForGood("no such account"),
  "is unclear": () => new OutcomeUnknown("no answer"),
  fails: () => new NothingHappened("busy"),
  snoozes: () => new Snooze(20_000),
};

class Shop {
  readonly cell: Simulation;
  readonly client: ReturnType<typeof createClient>;
  /** By id: when its last run ended, and on which node. */
  readonly ends = new Map<string, { readonly atMs: number; readonly node: string }>();
  #sent = 0;

  constructor(cell: Simulation) {
    this.cell = cell;
    this.client = createClient({ node: nodeUrls(cell) });
  }

  /** Sends 25 tasks a second that nobody awaits, so that rows and reads take their slowest pace. */
  async besideOthers<T>(work: Promise<T>): Promise<T> {
    const timer = setInterval(() => void this.client.send(TOPIC, {}, { id: `other-${this.#sent++}` }), 40);
    return work.finally(() => clearInterval(timer));
  }

  /** Resolves with the outcome, and with how long after the id's last run it came. */
  async wait(id: string, client = this.client): Promise<[outcome: string, lateMs: number]> {
    const { outcome } = await client.wait(TOPIC, id, LONG);
    return [outcome, this.cell.now - (this.ends.get(id)?.atMs ?? this.cell.now)];
  }

  async run(id: string, work: Work, client = this.client): Promise<[outcome: string, lateMs: number]> {
    await this.client.send(TOPIC, work, { id, key: `key of ${id}` });
    return this.wait(id, client);
  }

  post(path: string, ids: readonly string[]): Promise<Response> {
    const request = { method: "POST", headers: { "content-type": "application/json" } };
    return fetch(`${nodeUrls(this.cell)[0]}${path}`, { ...request, body: JSON.stringify({ topic: TOPIC, ids }) });
  }
}

function inShop(
  main: (shop: Shop) => Promise<unknown>,
  options: object = {},
  journalIds: "readable" | "hashed" = "readable",
): void {
  let shop: Shop;
  const definition = {
    topic: TOPIC,
    onUnknown: "park",
    effectSettleMs: 0,
    check: ({ id, payload }: Task<Work>) =>
      payload.first === "is unclear" ? "unknown" : shop.ends.has(id) ? "executed" : "not-executed",
    async execute({ id, payload: { ms = 0, first } }: Task<Work>) {
      await Bun.sleep(ms);
      const isFirst = !shop.ends.has(id);
      shop.ends.set(id, { atMs: shop.cell.now, node: shop.cell.time.current!.name });
      if (isFirst && first !== undefined) throw ERRORS[first]();
    },
    ...options,
  };
  const prepare = (cell: Simulation) => cell.names.forEach((name) => cell.configure(name, { journalIds }));
  inDefaultCell({ definitions: [definition], nodes: 3, hasHttp: true, prepare }, (cell) => {
    runApplication(cell, () => main((shop = new Shop(cell))));
    expect(cell.failure).toBeNull();
  });
}

/** Checks the time, and returns the rest. */
function soon([answer, ms]: readonly [string, number], limitMs = SOON_MS): string {
  expect(ms, answer).toBeLessThan(limitMs);
  return answer;
}

const numbers = (length: number): number[] => Array.from({ length }, (_, n) => n);

test("each node hears at once of a short and of a long task on each other node, in a busy cell", () => {
  inShop(async (shop) => {
    const pairs = new Set<string>();
    const askEach = nodeUrls(shop.cell).map(async (node) => {
      const client = createClient({ node });
      for (const n of numbers(16)) {
        await Bun.sleep(100);
        const id = `${node}-${n}`;
        expect(soon(await shop.run(id, { ms: n === 7 ? 2_500 : n % 8 }, client))).toBe("executed");
        pairs.add(`${node} ${shop.ends.get(id)!.node}`);
      }
    });
    await shop.besideOthers(Promise.all(askEach));
    expect(pairs.size).toBe(9);
  });
});

test.each(["readable", "hashed"] as const)(
  "with %s ids, a wait hears soon of a death, and of a success after a retry, a snooze or a delay",
  (journalIds) => {
    inShop(
      async (shop) => {
        await shop.client.send(TOPIC, {}, { id: "delayed", runAt: Date.now() + 15_000 });
        const runs = (["dies", "is unclear", "fails", "snoozes"] as const).map((first) => shop.run(first, { first }));
        const ends = await Promise.all([...runs, shop.wait("delayed")]);
        expect(ends.map((end) => soon(end))).toEqual(["dead", "parked", "executed", "executed", "executed"]);
      },
      { check: undefined, onError: "unknown" },
      journalIds,
    );
  },
);

test("a wait hears soon of a cancel, and a duplicate has its answer at once", () => {
  inShop(async (shop) => {
    await shop.client.send(TOPIC, {}, { id: "a", runAt: Date.now() + 3_600_000 });
    const ending = shop.wait("a");
    await Bun.sleep(5_300);
    expect((await shop.client.cancel(TOPIC, "a")).outcome).toBe("cancelled");
    let since = shop.cell.now;
    expect(soon([(await ending)[0], shop.cell.now - since])).toBe("cancelled");
    await shop.run("b", {});
    since = shop.cell.now;
    expect(soon([(await shop.run("b", {}))[0], shop.cell.now - since])).toBe("executed");
  });
});

test("the waits for coalesced tasks end with the run that covers them", () => {
  inShop(
    async (shop) => {
      const changes = numbers(10).map(() => ({ key: "document", payload: { ms: 700 } }));
      const ids = (await shop.client.sendMany(TOPIC, changes)).map(({ id }) => id);
      const ends = await Promise.all(ids.map((id) => shop.wait(id)));
      expect(ends.map(([outcome]) => outcome)).toEqual(ids.map(() => "executed"));
      expect(shop.ends.size).toBeLessThan(5);
      expect(shop.cell.now - Math.max(...shop.ends.values().map(({ atMs }) => atMs))).toBeLessThan(SOON_MS);
    },
    { coalesce: true },
  );
});

test("a wait has no answer while the journal lacks the row of a task that has run", () => {
  inShop(async (shop) => {
    let isAnswered = false;
    const ending = shop.run("a", { ms: 500 }).finally(() => (isAnswered = true));
    await Bun.sleep(300);
    for (const name of shop.cell.names) shop.cell.setReach(name, "log", false);
    await Bun.sleep(2_000);
    expect([shop.ends.has("a"), isAnswered]).toEqual([true, false]);
    for (const name of shop.cell.names) shop.cell.setReach(name, "log", true);
    expect((await ending)[0]).toBe("executed");
  });
});

test("an open wait does not hurry the rows of other tasks", () => {
  inShop(async (shop) => {
    const recordsIn = async (work: Promise<unknown>): Promise<number> => {
      const before = shop.cell.journalEnd;
      await shop.besideOthers(work);
      return shop.cell.journalEnd - before;
    };
    await recordsIn(Bun.sleep(2_000));
    const without = await recordsIn(Bun.sleep(4_000));
    const beside = await recordsIn(shop.client.wait(TOPIC, "never sent", { timeoutMs: 4_000 }).catch(String));
    expect(beside).toBeLessThan(1.2 * without);
  });
});

test.each(["kill", "drain"] as const)(
  "waits outlast the %s of each node in turn, and the move of their tasks",
  (how) => {
    inShop(async (shop) => {
      const { cell, client } = shop;
      const ids = numbers(30).map((n) => `order-${n}`);
      await client.sendMany(
        TOPIC,
        ids.map((id, n) => ({ id, key: `key of ${id}`, payload: { ms: 500 }, runAt: Date.now() + 2_000 * n })),
      );
      const ending = Promise.all(ids.map((id) => shop.wait(id)));
      for (const name of cell.names) {
        await Bun.sleep(1_200);
        cell[how](name);
        while (cell.isAlive(name)) await Bun.sleep(50);
        cell.time.after(0, () => cell.start(name), null);
        await Bun.sleep(12_000);
      }
      const ends = await ending;
      expect(ends.map(([outcome]) => outcome)).toEqual(ids.map(() => "executed"));
      expect(ends.at(-1)![1]).toBeLessThan(SOON_MS);
    });
  },
);

test("a held request does not delay the stop of its node", () => {
  const stopsMs = [false, true].map((isHeld) => {
    let ms = 0;
    inShop(async (shop) => {
      if (isHeld)
        void shop
          .post("/tasks/results?holdMs=5000", ["never sent"])
          .then((got) => got.text(), String)
          .catch(String);
      await Bun.sleep(100);
      const since = shop.cell.now;
      shop.cell.drain(shop.cell.names[0]!);
      while (shop.cell.isAlive(shop.cell.names[0]!)) await Bun.sleep(10);
      ms = shop.cell.now - since;
    });
    return ms;
  });
  expect(stopsMs[1]).toBeLessThan(Math.min(4_000, stopsMs[0]! + 300));
});

test("a held response has a line for each end, and an empty last line if ids stay open", () => {
  inShop(async (shop) => {
    for (const [id, ms] of Object.entries({ slow: 900, fast: 300 })) await shop.client.send(TOPIC, { ms }, { id });
    const text = await (await shop.post("/tasks/results?holdMs=2000", ["slow", "never sent", "fast"])).text();
    expect(Bun.JSONL.parse(text)).toMatchObject([
      { indexes: [2], results: [{ outcome: "executed" }] },
      { indexes: [0], results: [{ outcome: "executed" }] },
      { indexes: [], results: [] },
    ]);
    expect(await (await shop.post("/tasks/results?holdMs=60000", ["slow"])).json()).toEqual({
      error: 'holdMs: expected a whole number from 0 to 5000, got "60000"',
    });
  });
});

test("a held response says that a task is open although it has rows, so a client drops an earlier known end", () => {
  inShop(async (shop) => {
    await shop.client.send(TOPIC, {}, { id: "a", runAt: Date.now() + 3_600_000 });
    await Bun.sleep(2_000);
    const text = await (await shop.post("/tasks/results?knownEnds&holdMs=500", ["never sent", "a"])).text();
    expect(Bun.JSONL.parse(text)[0]).toEqual({ indexes: [1], results: [null] });
  });
});

test("a wait for a delayed task is searched for once, and again only when the task gets a row", () => {
  using find = spyOn(TaskStates.prototype, "find");
  inShop(async (shop) => {
    await shop.client.send(TOPIC, {}, { id: "a", runAt: Date.now() + 3_600_000 });
    await Bun.sleep(2_000);
    const ending = shop.wait("a");
    await Bun.sleep(10_000);
    expect(find.mock.calls.flatMap(([, ids]) => ids)).toEqual(["a"]);
    await shop.client.send(TOPIC, {}, { id: "a", urgent: true });
    expect(soon(await ending)).toBe("executed");
  });
});

test("a full node answers at once, a client then polls, and there is room again afterwards", () => {
  inShop(async (shop) => {
    const hold = async (id: string) => (await shop.post("/tasks/results?holdMs=900", [id])).text();
    const held = numbers(HELD_MAX.requests).map((n) => hold(`never-${n}`));
    await Bun.sleep(10);
    const since = shop.cell.now;
    expect(soon([await hold("one more"), shop.cell.now - since])).toBe('{"results":[null]}');
    const client = createClient({ node: nodeUrls(shop.cell)[0]! });
    expect((await shop.run("a", { ms: 100 }, client))[0]).toBe("executed");
    await Promise.all(held);
    expect(await hold("one more")).toBe('{"indexes":[],"results":[]}\n');
  });
});

test("1,000 waits that begin one by one share a few requests, and each hears of its end at once", () => {
  inShop(async (shop) => {
    const { fetch: spy } = globalThis as unknown as { fetch: { mock: { calls: unknown[] } } };
    const endings = numbers(1_000).map((n) => Bun.sleep(3 * n).then(() => shop.wait(`order-${n}`)));
    await Bun.sleep(5_000);
    const countRequests = () => spy.mock.calls.filter((call) => String(call).includes("/tasks/results")).length;
    const before = countRequests();
    await Bun.sleep(8_000);
    expect(before).toBeLessThan(200);
    expect(countRequests() - before).toBeLessThan(12);
    const tasks = numbers(1_000).map((n) => ({ id: `order-${n}`, payload: { ms: n % 50 } }));
    await shop.client.sendMany(TOPIC, tasks);
    expect(Math.max(...(await Promise.all(endings)).map(([, lateMs]) => lateMs))).toBeLessThan(SOON_MS);
  });
});
