/** What the client hears when its node has lost Kafka, or when a task is beyond the read-ahead. In virtual time. */
import { beforeAll, expect, spyOn, test } from "bun:test";
import { loadKeyHash } from "../../../../native-ish/key-hash.ts";
import { Decisions } from "../../../../src/node/operations/actions/decisions.ts";
import { ResultSearch } from "../../../../src/node/operations/task-status/result-search.ts";
import { type Client, createClient } from "../../../../src/sdk/client/client.ts";
import type { Task } from "../../../../src/tasks/definition/define.ts";
import { FailedForGood } from "../../../../src/tasks/errors/outcome-errors.ts";
import { nodeUrls, runApplication } from "../http.ts";
import { FIRST_TOPIC as TOPIC, NEW_TOPIC } from "../partition-numbers.ts";
import { inDefaultCell } from "../receivers/default-cell.ts";

beforeAll(loadKeyHash);

const HOUR_MS = 3_600_000;
const DEFINITION = {
  topic: TOPIC,
  onUnknown: "park",
  onError: "retry",
  execute({ id }: Task<unknown>) {
    if (id === "dies") throw new FailedForGood("no such account");
  },
};

/** A client begins at a random node. This one begins at the first. */
function clientOf(urls: readonly string[], timeoutMs = 30_000): Client {
  using _ = spyOn(Math, "random").mockReturnValue(0);
  return createClient({ node: urls, timeoutMs });
}

test.each([
  ["has just lost Kafka", 0, 30_000],
  ["has lost Kafka 40 s ago", 40_000, 1_000],
])("a client's node %s, and another one answers each call", (_, agoMs, timeoutMs) => {
  inDefaultCell({ definitions: [DEFINITION], nodes: 3, hasHttp: true }, (cell) => {
    runApplication(cell, async () => {
      const [client, healthy] = [clientOf(nodeUrls(cell), timeoutMs), clientOf(nodeUrls(cell).slice(1))];
      for (const id of ["dropped", "moved"]) await healthy.send(TOPIC, 1, { id, runAt: Date.now() + HOUR_MS });
      await Bun.sleep(3_000);
      cell.setReach(cell.names[0]!, "log", false);
      await Bun.sleep(agoMs);
      const ids = [...Array.from({ length: 9 }, (_each, n) => `paid-${n}`), "dies"];
      for (const id of ids) await healthy.send(TOPIC, 1, { id });
      if (agoMs > 0) await Promise.all(ids.map((id) => healthy.wait(TOPIC, id)));
      const [waits, cancel, reschedule, sent] = await Promise.all([
        Promise.all(ids.map((id) => client.wait(TOPIC, id))),
        client.cancel(TOPIC, "dropped"),
        client.reschedule(TOPIC, "moved", Date.now() + 2 * HOUR_MS),
        client.send(TOPIC, 1, { id: "new" }),
      ]);
      expect(waits.map(({ outcome }) => outcome)).toEqual([...Array(9).fill("executed"), "dead"]);
      expect([cancel.outcome, reschedule.outcome, sent.id]).toEqual(["cancelled", "rescheduled", "new"]);
      expect(await client.status(TOPIC, "dies")).toEqual({ state: "dead", progress: null });
      expect(await clientOf(nodeUrls(cell)).task("paid-0")).toMatchObject({ state: "executed", troubles: [] });
    });
  });
});

test("when no node reaches Kafka, a client still gets what they know", () => {
  inDefaultCell({ definitions: [DEFINITION], nodes: 3, hasHttp: true }, (cell) => {
    runApplication(cell, async () => {
      const client = clientOf(nodeUrls(cell));
      await client.send(TOPIC, 1, { id: "paid" });
      await client.wait(TOPIC, "paid");
      for (const name of cell.names) cell.setReach(name, "log", false);
      await Bun.sleep(10_000);
      expect((await client.wait(TOPIC, "paid")).outcome).toBe("executed");
      expect((await client.status(TOPIC, "never sent")).troubles).not.toBeEmpty();
    });
  });
});

test("the last of 25,000 waiting tasks are cancelled, before or during their waits, which say so", () => {
  using findStored = spyOn(Decisions.prototype, "findStored");
  const definitions = [{ ...DEFINITION, concurrency: 1, execute: () => Bun.sleep(10_000) }];
  inDefaultCell({ definitions, partitions: 1, hasHttp: true }, (cell) => {
    for (let n = 1; n <= 25_000; n++) cell.produce(0, `task-${n}`, 1);
    runApplication(cell, async () => {
      const client = clientOf(nodeUrls(cell));
      const outcomeOf = (id: string, timeoutMs: number): Promise<string> =>
        client.wait(TOPIC, id, { timeoutMs }).then(
          ({ outcome }) => outcome,
          ({ code }) => code,
        );
      await client.cancel(TOPIC, "task-25000");
      expect(await outcomeOf("task-25000", 2_000)).toBe("cancelled");

      const during = outcomeOf("task-24999", 20_000);
      await Bun.sleep(10_000);
      await client.cancel(TOPIC, "task-24999");
      expect(await during).toBe("cancelled");

      findStored.mockClear();
      expect(await outcomeOf("task-24998", 20_000)).toBe("unavailable");
      expect(findStored).toHaveBeenCalledTimes(1);
    });
  });
});

test("a node remembers a bounded number of awaited ids, for all topics together", () => {
  using tasksOf = spyOn(ResultSearch.prototype, "tasksOf");
  inDefaultCell({ definitions: [DEFINITION, { ...DEFINITION, topic: NEW_TOPIC }], hasHttp: true }, (cell) => {
    runApplication(cell, async () => {
      await Promise.allSettled([clientOf(nodeUrls(cell)).wait(TOPIC, "a", { timeoutMs: 100 })]);
      const search = tasksOf.mock.contexts[0] as ResultSearch;
      const [task] = search.tasksOf(TOPIC, ["a"]);
      expect(search.tasksOf(NEW_TOPIC, ["a"])[0]).not.toBe(task!);
      expect(search.tasksOf(TOPIC, ["a"])[0]).toBe(task!);
      const others = Array.from({ length: 50_000 }, (_, n) => `other-${n}`);
      search.tasksOf(NEW_TOPIC, others);
      expect(search.tasksOf(TOPIC, ["a"])[0]).not.toBe(task!);
    });
  });
});
