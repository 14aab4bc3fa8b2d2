/** Cells of 12 and 30 nodes: every node works, and a deploy or a loss costs no task. */
import { beforeAll, expect, test } from "bun:test";
import { loadKeyHash } from "../../../../native-ish/key-hash.ts";
import { FailedForGood } from "../../../../src/tasks/errors/outcome-errors.ts";
import { nodeUrls, runApplication } from "../http.ts";
import { FIRST_TOPIC } from "../partition-numbers.ts";
import { inDefaultCell, readLetters } from "../receivers/default-cell.ts";

beforeAll(loadKeyHash);

const DELAY_MS = 6_000;
const range = (length) => Array.from({ length }, (_, i) => i);

/** A task's id begins with its kind, such as "retried-7". */
class Bank {
  cell;
  payments: { id: string; node: string }[] = [];
  #seen = new Set();

  definition(topic = FIRST_TOPIC) {
    return {
      topic,
      retry: { attempts: 5, delaysMs: [DELAY_MS] },
      onUnknown: "park",
      onError: "retry",
      effectSettleMs: 2_000,
      execute: async ({ id }) => {
        const node = this.cell.time.current.name;
        const isFirst = !this.#seen.has(id);
        this.#seen.add(id);
        if (isFirst && id.startsWith("retried")) throw new Error("try again");
        if (isFirst && id.startsWith("rerun")) throw new FailedForGood("no such account");
        await Bun.sleep(500);
        this.payments.push({ id, node });
        await Bun.sleep(500);
      },
      check: ({ id }) => (this.payments.some((each) => each.id === id) ? "executed" : "not-executed"),
    };
  }

  run(plan, use) {
    const prepare = (cell) => {
      this.cell = cell;
      // With this, a wait of seconds goes through `<topic>.later`.
      for (const name of cell.names) cell.configure(name, { retryInPlaceMs: 1_000 });
      for (const [topic, partitions] of Object.entries(plan.topics ?? {}))
        cell.kafka.brokers.topics.create(topic, partitions);
    };
    inDefaultCell({ definitions: [this.definition()], ...plan, prepare }, use);
  }

  send(kind, number) {
    const id = `${kind}-${number}`;
    this.cell.produce(number % this.cell.settings.partitions, id, 1, kind === "delayed" ? { delayMs: DELAY_MS } : {});
    return id;
  }

  expectPaidOnce(ids) {
    this.cell.until(() => this.payments.length >= ids.length, 120_000);
    this.cell.advance(3_000);
    expect(this.payments.map(({ id }) => id).sort()).toEqual(ids.toSorted());
  }

  nodesThatRan(kind) {
    return new Set(this.payments.filter(({ id }) => id.startsWith(kind)).map(({ node }) => node)).size;
  }
}

async function rerun(cell, selection) {
  const body = JSON.stringify({ action: "rerun", topic: FIRST_TOPIC, by: "operator", ...selection });
  const init = { method: "POST", headers: { "content-type": "application/json" }, body };
  const response = await fetch(`${nodeUrls(cell)[0]}/actions`, init);
  expect(response.ok, await response.text()).toBe(true);
}

test.each([
  [6, 12, "new", [6, 6, 6, 6], ""],
  [12, 12, "new", [12, 12, 12, 12], ""],
  [30, 30, "new", [30, 30, 30, 30], " [long]"],
  [6, 12, "old", [6, 3, 3, 2], ""],
])(
  "%d nodes, %d partitions, %s .later: fresh, delayed, retried and rerun tasks run on %j%s",
  (nodes, partitions, age, expected) => {
    const bank = new Bank();
    const kinds = ["fresh", "delayed", "retried", "rerun"];
    bank.run({ nodes, partitions, hasHttp: true, topics: age === "old" ? { "tasks.later": 4 } : {} }, (cell) => {
      const ids = kinds.map((kind) => {
        cell.advance(1_000);
        return range(4 * partitions).map((i) => bank.send(kind, i));
      });
      cell.advance(5_000);
      runApplication(cell, () => rerun(cell, { ids: ids.at(-1) }));
      bank.expectPaidOnce(ids.flat());
      expect(kinds.map((kind) => bank.nodesThatRan(kind))).toEqual(expected);
    });
  },
);

test("tasks that are rerun one by one reach all nodes too", () => {
  const bank = new Bank();
  bank.run({ nodes: 4, partitions: 4, hasHttp: true }, (cell) => {
    const ids = range(40).map((i) => bank.send("rerun", i));
    cell.advance(5_000);
    for (const id of ids) runApplication(cell, () => rerun(cell, { ids: [id] }));
    bank.expectPaidOnce(ids);
    expect(bank.nodesThatRan("rerun")).toBe(4);
  });
});

test.each([
  [12, 2, ""],
  [30, 10, " [long]"],
])("%d nodes share %d topics of six partitions evenly%s", (nodes, count) => {
  const bank = new Bank();
  const topics = range(count).map((i) => `topic-${i}`);
  const definitions = topics.map((topic) => ({ ...bank.definition(topic), laterTopic: `${topic}-waits` }));
  bank.run({ nodes, definitions, topics: Object.fromEntries(topics.map((topic) => [topic, 6])) }, (cell) => {
    const logs = topics.flatMap((topic) => cell.kafka.brokers.topics.partitions(topic));
    for (const [i, log] of logs.entries()) {
      log.append({ key: null, value: "1", headers: { "task-id": `fresh-${i}` } }, cell.kafka.settings.wallMs(cell.now));
      log.wake();
    }
    bank.expectPaidOnce(logs.map((_, i) => `fresh-${i}`));
    const shares = [...Map.groupBy(bank.payments, ({ node }) => node).values()].map(({ length }) => length);
    expect(shares).toEqual(range(nodes).map(() => logs.length / nodes));
  });
});

for (const coordinator of ["zookeeper", "kafka"])
  test(`a rolling deploy, and the loss of a third of 30 nodes, lose and repeat nothing, with ${coordinator} [long]`, () => {
    const bank = new Bank();
    bank.run({ nodes: 30, partitions: 30, coordinator }, (cell) => {
      const ids = [];
      const send = (rounds) => {
        for (let round = 0; round < rounds; round++) {
          const number = ids.length / 3;
          ids.push(...["fresh", "delayed", "retried"].map((kind) => bank.send(kind, number)));
        }
      };
      const sendUntil = (condition) => expect(cell.until(() => (send(1), condition()), 60_000, 500)).toBe(true);
      // Three at a time, as a deploy with `maxUnavailable: 10%` does.
      for (const names of Map.groupBy(cell.names, (_, i) => i % 10).values()) {
        for (const name of names) cell.drain(name);
        sendUntil(() => !names.some((name) => cell.isAlive(name)));
        for (const name of names) cell.start(name);
        sendUntil(() => cell.inSync.length === 30 && cell.groupMembers.length === 30);
      }
      // Each victim has one task that has paid, and one that has not.
      cell.advance(2_000);
      for (const ms of [500, 250]) {
        send(30);
        cell.advance(ms);
      }
      const leader = cell.leader.incarnation.split("/")[0];
      for (const name of [leader, ...cell.names.filter((each) => each !== leader).slice(0, 9)]) cell.kill(name);
      sendUntil(() => cell.inSync.length === 20 && cell.groupMembers.length === 20);
      bank.expectPaidOnce(ids);
      expect([...readLetters(cell, "dead"), ...readLetters(cell, "parked")]).toEqual([]);
      bank.expectPaidOnce([...ids, ...range(30).map((i) => bank.send("last", i))]);
      expect(bank.nodesThatRan("last")).toBe(20);
    });
  });
