/** Equal tasks share the waits of a key that fails or snoozes (R30, R31). */
import { beforeAll, expect, spyOn, test } from "bun:test";
import { loadKeyHash } from "../../../../native-ish/key-hash.ts";
import { NothingHappened, Snooze } from "../../../../src/definitions.ts";
import { FIRST_TOPIC } from "../partition-numbers.ts";
import { readLetters } from "../receivers/default-cell.ts";
import { withDocuments } from "./documents.ts";
import { findsOnlySuccesses } from "../../../support/checks.ts";

beforeAll(loadKeyHash);

const equal = (count: number) => Array.from({ length: count }, () => ({ payload: "doc", key: "doc" }));
const retrying = (attempts: number, ...delaysMs: number[]) => ({
  definition: () => ({ retry: { attempts, delaysMs } }),
});
const fail = (): never => {
  throw new NothingHappened("no");
};

test.each([
  ["", 40],
  [" [long]", 400],
])("the manual's debounce makes about one call for each snooze%s: %d saves", (_, saves) => {
  withDocuments({ definition: () => ({ coalesce: { gatherMs: 30_000 } }) }, async (documents) => {
    let quietAtMs = 0;
    let indexings = 0;
    documents.handler = (task) => {
      if (Date.now() < quietAtMs) throw new Snooze(quietAtMs - Date.now());
      indexings++;
      return documents.index(task);
    };
    for (let i = 0; i < saves; i++, await Bun.sleep(3_000)) {
      quietAtMs = Date.now() + 30_000;
      await documents.edit();
    }
    await Bun.sleep(90_000);
    expect([indexings, documents.indexed]).toEqual([1, documents.versions]);
    expect(documents.runs.length).toBeWithin(saves / 10, saves / 9 + 3);
  });
});

test("200 sends of a failing key make one call for each retry delay, and one run after the repair", () => {
  withDocuments(retrying(4, 1_000, 10_000, 300_000), async (documents) => {
    documents.handler = fail;
    const ids = await documents.sendAtOnce(equal(200));
    await Bun.sleep(100_000);
    const seconds = documents.runs.map(({ atMs }) => (atMs - documents.runs[0]!.atMs) / 1_000);
    expect(seconds.map((each) => Math.floor(each / 5) * 5)).toEqual([0, 0, 10, 70]);
    expect(JSON.stringify(await documents.get(`/task/story?id=${ids[199]}`))).toContain("its key's delay");

    documents.handler = (task) => documents.index(task);
    ids.push(await documents.edit());
    await Bun.sleep(61_000);
    expect([documents.runs.length, documents.indexed]).toEqual([5, documents.versions]);
    for (const id of [ids[0]!, ids[200]!])
      expect(await documents.client.status(FIRST_TOPIC, id)).toMatchObject({ state: "executed" });
  });
});

test.each([
  ["", 10],
  [" [long]", 200],
])("a key that never recovers makes one dead letter for each send%s: %d", (_, sends) => {
  withDocuments(retrying(4, 1_000), async (documents) => {
    documents.handler = fail;
    await documents.sendAtOnce(equal(sends));
    await Bun.sleep(sends * 4 * 1_500);
    const { runs, cell } = documents;
    expect([runs.length, readLetters(cell, "dead").length]).toEqual([4 * sends, sends]);
    expect(runs.filter((run, i) => i > 0 && run.atMs - runs[i - 1]!.atMs < 1_000)).toEqual([]);
  });
});

test("a different task behind 50 failing ones waits for one delay of its key", () => {
  withDocuments(retrying(4, 300_000), async (documents) => {
    documents.handler = ({ payload }) => payload === "doc" && fail();
    await documents.sendAtOnce(equal(50));
    await Bun.sleep(5_000);
    await documents.client.send(FIRST_TOPIC, "other", { key: "doc" });
    await Bun.sleep(65_000);
    expect(documents.payloads).toContain("other");
  });
});

test.each<[string, unknown, object]>([
  ["another payload", "other", {}],
  ["an id of its own", "doc", { id: "payment-7" }],
])("a task with %s does not wait for the snooze of its key", (_, payload, options) => {
  withDocuments({}, async (documents) => {
    documents.handler = () => Promise.reject(new Snooze(50_000));
    await documents.edit();
    await Bun.sleep(2_000);
    await documents.client.send(FIRST_TOPIC, payload, { key: "doc", ...options });
    await Bun.sleep(2_000);
    expect(documents.runs).toHaveLength(2);
  });
});

test.each<[string, object, number]>([
  ["without a check", {}, 1_900],
  ["with a check", { check: findsOnlySuccesses }, 29_000],
])("205 sends of five keys during 503s need five runs, which follow all late effects: %s", (_, more, lateMs) => {
  withDocuments({ definition: () => ({ onError: "unknown", ...more }) }, async (documents) => {
    const { versions, indexed } = documents;
    const repairedAtMs = Date.now() + 7_000;
    documents.handler = ({ key }) => {
      const version = versions.get(String(key))!;
      const store = (): void => void indexed.set(String(key), version);
      if (Date.now() >= repairedAtMs) return store();
      void Bun.sleep(lateMs).then(store);
      throw new Error("not indexed", { cause: new Response(null, { status: 503 }) });
    };
    const sent = await Promise.all(["a", "b", "c", "d", "e"].map((name) => documents.editOften(41, 160, name)));
    await Bun.sleep(90_000);
    expect(documents.runs.filter(({ atMs }) => atMs >= repairedAtMs)).toHaveLength(5);
    expect(indexed).toEqual(versions);
    for (const [first] of sent)
      expect(await documents.client.status(FIRST_TOPIC, first!)).toMatchObject({ state: "executed" });
  });
});

test("a key's delay holds while the checks of 50 failing keys wait for their turns", () => {
  const definition = () => ({ onError: "unknown", check: findsOnlySuccesses });
  withDocuments({ definition }, async (documents) => {
    const repairedAtMs = Date.now() + 50_000;
    documents.handler = (task) =>
      Date.now() < repairedAtMs ? Promise.reject(new Error("503")) : documents.index(task);
    await Promise.all(Array.from({ length: 50 }, (_, i) => documents.editOften(10, 4_000, `doc-${i}`)));
    await Bun.sleep(90_000);
    // Each key runs at 0 s, at 30 s, and after the repair.
    expect(documents.runs).toHaveLength(3 * 50);
    expect(documents.indexed).toEqual(documents.versions);
  });
});

test("tasks that wait for the delays of their keys are not hashed again meanwhile", () => {
  withDocuments({}, async (documents) => {
    documents.handler = () => Promise.reject(new Snooze(50_000));
    const tasks = Array.from({ length: 20 }, (_, i) => ({ payload: "doc", key: `doc-${i}` }));
    await documents.client.sendMany(FIRST_TOPIC, [...tasks, ...tasks]);
    await Bun.sleep(5_000);
    using hashes = spyOn(Bun.hash, "wyhash");
    await Bun.sleep(5_000);
    expect([documents.runs.length, hashes.mock.calls.length]).toEqual([20, 0]);
  });
});

test("a snoozing key whose tasks move to its backlog keeps its delay, and holds up no other key", () => {
  withDocuments({ world: { spanMax: 64 } }, async (documents) => {
    let quietAtMs = 0;
    let latestMs = 0;
    documents.handler = (task) => {
      if (task.payload !== "doc") return void (latestMs = Math.max(latestMs, Date.now() - Number(task.payload)));
      if (Date.now() < quietAtMs) throw new Snooze(quietAtMs - Date.now());
      return documents.index(task);
    };
    for (let i = 0; i < 40; i++, await Bun.sleep(3_000)) {
      quietAtMs = Date.now() + 30_000;
      await documents.edit();
      const others = Array.from({ length: 40 }, (_, n) => ({ payload: Date.now(), key: `${i}-${n}` }));
      await documents.client.sendMany(FIRST_TOPIC, others);
    }
    await Bun.sleep(90_000);
    expect(documents.payloads.filter((payload) => payload === "doc").length).toBeWithin(4, 9);
    expect(latestMs).toBeLessThan(5_000);
    expect(documents.indexed).toEqual(documents.versions);
  });
});

test("a run that began before a doubtful one had settled does not cover it", () => {
  const definition = () => ({ onError: "unknown", check: findsOnlySuccesses, effectSettleMs: 100_000 });
  withDocuments({ definition }, async (documents) => {
    documents.handler = () => (documents.runs.length === 1 ? Promise.reject(new Error("504")) : undefined);
    const ids = await documents.sendAtOnce(equal(2));
    await Bun.sleep(150_000);
    // The key's delay ends after a minute.
    expect(documents.runs.map(({ task }) => task.id)).toEqual([ids[0]!, ids[1]!, ids[0]!]);
  });
});
