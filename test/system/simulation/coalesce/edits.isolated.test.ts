/** No edit is lost where a repeated run skips work that an earlier one has done on old data (R30). */
import { beforeAll, expect, test } from "bun:test";
import { loadKeyHash } from "../../../../native-ish/key-hash.ts";
import { batched, FailedForGood, NothingHappened, Snooze, type Task } from "../../../../src/definitions.ts";
import { generateId } from "../../../../src/tasks/records/generated-id.ts";
import { firstInGate } from "../../../support/first-in-gate.ts";
import { act } from "../lives/live.ts";
import { FIRST_TOPIC, NEW_TOPIC } from "../partition-numbers.ts";
import { type Documents, withDocuments } from "./documents.ts";
import { findsOnlySuccesses } from "../../../support/checks.ts";

beforeAll(loadKeyHash);

const NAMES = Array.from({ length: 20 }, (_, i) => `doc-${i}`);
const REFUSED = Object.assign(new Error("connect ECONNREFUSED"), { code: "ECONNREFUSED" });

/** As in the recipe "Several steps": the first step is done once for each reference, and the second fails once. */
function severalSteps(documents: Documents, error: () => Error): (task: Task<unknown>) => Promise<void> {
  const done = new Set<string>();
  const failed = new Set<string>();
  return async (task) => {
    if (!done.has(task.reference)) await documents.index(task);
    done.add(task.reference);
    if (failed.has(String(task.key))) return;
    failed.add(String(task.key));
    throw error();
  };
}

/** The second edit is not due before the retry, so that the retry is the last run of the key when its turn comes. */
async function editTwice(documents: Documents, between: () => unknown = () => {}): Promise<void> {
  await Promise.all(NAMES.map((name) => documents.edit(name)));
  await Bun.sleep(500);
  await Promise.all(NAMES.map((name) => documents.edit(name)));
  await between();
  await Bun.sleep(120_000);
  expect(documents.indexed).toEqual(documents.versions);
}

/** The key's rate holds the second task back until the retry, which has the lower offset, is due. */
const RETRY_FIRST = { limits: { perKey: { perSecond: 0.1 } } };

firstInGate<[string, object, () => Error]>([
  ["a failure", {}, () => new NothingHappened("no")],
  ["a failure with `retry`", { retry: { attempts: 5, delaysMs: [2_000] } }, () => new NothingHappened("no")],
  ["a failure that uses no attempt", {}, () => REFUSED],
  ["a run in doubt", { onError: "unknown", check: findsOnlySuccesses }, () => new Error("no answer")],
])("the retry after %s covers no later edit", (_, more, error) => {
  withDocuments({ definition: () => ({ ...RETRY_FIRST, ...more }) }, async (documents) => {
    documents.handler = severalSteps(documents, error);
    await editTwice(documents);
  });
});

// The first attempts fail 1,000 ms after their sends, and so about 500 ms after the second edits.
firstInGate([
  ["drain", 0],
  ["drain", 490],
  ["drain", 1_000],
  ["kill", 0],
  ["kill", 505],
  ["kill", 550],
  ["kill", 1_000],
] as const)("nor does a retry on another node, after a %s %d ms after the second edits", (how, ms) => {
  withDocuments({ definition: () => RETRY_FIRST, nodes: 3 }, async (documents) => {
    const { cell } = documents;
    documents.handler = severalSteps(documents, () => REFUSED);
    await editTwice(documents, () => cell.time.after(ms, () => cell[how]("b")));
  });
});

test.each([false, true])("nor does a second record of a task that has died; after a restart: %p", (restarts) => {
  withDocuments({}, async (documents) => {
    const { cell } = documents;
    const id = generateId(FIRST_TOPIC);
    const steps = severalSteps(documents, () => new FailedForGood("no"));
    documents.handler = (task) => (task.payload === 0 ? Bun.sleep(5_000) : steps(task));
    cell.produce(0, id, 1, { key: "doc" });
    await Bun.sleep(5_000);
    if (restarts) cell.time.after(0, () => cell.drain("a"));
    if (restarts) cell.time.after(10_000, () => cell.start("a"));
    await Bun.sleep(5_000);
    documents.versions.set("doc", 1);
    cell.produce(0, null, 0, { key: "doc" }); // holds the key until both of the next are granted
    for (const each of [id, null]) cell.produce(0, each, 1, { key: "doc" });
    await Bun.sleep(60_000);
    expect(documents.indexed).toEqual(documents.versions);
  });
});

test.each([
  ["a snooze", "has died", [30_000], () => new FailedForGood("no")],
  ["a snooze", "waits for its retry", [30_000], () => new NothingHappened("no")],
  ["two snoozes", "has died", [12_000, 18_000], () => new FailedForGood("no")],
])("nor does the run after %s and a restart, if a second record of its task %s", (_, __, snoozesMs, error) => {
  const definition = () => ({ retry: { attempts: 2, delaysMs: [600_000] } });
  withDocuments({ definition }, async (documents) => {
    const { cell } = documents;
    const id = generateId(FIRST_TOPIC);
    const steps = severalSteps(documents, error);
    const snoozes = snoozesMs.map((ms) => new Snooze(ms));
    documents.handler = (task) => {
      if (task.payload === 0) return Bun.sleep(15_000);
      return task.payload === 1 && snoozes.length > 0 ? Promise.reject(snoozes.shift()) : steps(task);
    };
    // With another payload, the second record does not wait for the snooze.
    for (const payload of [1, 2]) cell.produce(0, id, payload, { key: "doc" });
    cell.time.after(5_000, () => cell.drain("a"));
    cell.time.after(10_000, () => cell.start("a"));
    await Bun.sleep(20_000);
    cell.produce(0, null, 0, { key: "doc" }); // holds the key until the snoozed task and the next are granted
    await Bun.sleep(12_000);
    documents.versions.set("doc", 1);
    cell.produce(0, null, 1, { key: "doc" });
    await Bun.sleep(60_000);
    expect(documents.indexed).toEqual(documents.versions);
  });
});

test("a retry covers what was sent before its first attempt", () => {
  withDocuments({ definition: () => RETRY_FIRST }, async (documents) => {
    documents.handler = (_, { attempt }) => attempt === 1 && Promise.reject(new NothingHappened("no"));
    const ids = await documents.sendAtOnce(Array(5).fill({ payload: 1, key: "doc" }));
    await Bun.sleep(400_000);
    // Untried tasks go first.
    expect(documents.runs.map(({ task }) => task.offset)).toEqual([0, 1, 2, 3, 4, 0]);
    for (const id of ids) expect(await documents.client.status(FIRST_TOPIC, id)).toMatchObject({ state: "executed" });
  });
});

test("a retry, whose follow-up is a duplicate, covers no later edit", () => {
  const second = (documents: Documents) => ({
    execute: ({ key, payload }: Task<number>) => void documents.indexed.set(String(key), payload),
  });
  withDocuments({ definition: () => RETRY_FIRST, second }, async (documents) => {
    const failed = new Set<string>();
    documents.handler = async ({ key }, context) => {
      await context.send(NEW_TOPIC, documents.versions.get(String(key)), { key: String(key) });
      await Bun.sleep(1_000);
      if (failed.has(String(key))) return;
      failed.add(String(key));
      throw new NothingHappened("no");
    };
    await editTwice(documents);
  });
});

test("follow-ups are coalesced unless they have ids of their own, and their handler sees no mark", () => {
  const second = () => ({
    async execute({ id, payload }: Task<string>, context: Parameters<Documents["handler"]>[1]) {
      const options = (i: number) => (payload === "own" ? { id: `${id}-${i}` } : { name: String(i) });
      await Promise.all(NAMES.map((_, i) => context.send(FIRST_TOPIC, payload, { key: payload, ...options(i) })));
    },
  });
  withDocuments({ second }, async (documents) => {
    for (const payload of ["own", "derived"]) await documents.client.send(NEW_TOPIC, payload);
    await Bun.sleep(60_000);
    const count = (payload: string): number => documents.payloads.filter((each) => each === payload).length;
    expect(count("own")).toBe(20);
    expect(count("derived")).toBeWithin(1, 3);
    expect(documents.runs.flatMap(({ task }) => Object.keys(task.headers))).not.toContain("vouch-generated-id");
  });
});

test("a batch has one task of a key, and its retry covers no later edit", () => {
  let calls = 0;
  const definition = (documents: Documents) => {
    const steps = severalSteps(documents, () => new NothingHappened("no"));
    const execute = batched(async (tasks: readonly Task<unknown>[]) => {
      calls++;
      expect(new Set(tasks.map(({ key }) => String(key))).size).toBe(tasks.length);
      return Promise.allSettled(tasks.map(steps));
    });
    return { ...RETRY_FIRST, execute };
  };
  withDocuments({ definition }, (documents) => editTwice(documents));
  expect(calls).toBeWithin(3, 60);
});

test.each(["rerun", "replay"] as const)("a %s always runs, and covers nothing", (action) => {
  withDocuments({ definition: () => ({ coalesce: { gatherMs: 30_000 } }) }, async (documents) => {
    const steps = severalSteps(documents, () => (action === "rerun" ? new FailedForGood("no") : new Snooze(1)));
    documents.handler = steps;
    const id = await documents.edit();
    await Bun.sleep(40_000);
    // A later run of the key must not stand for the operator's.
    await documents.edit();
    await Bun.sleep(40_000);
    await documents.edit();
    const runsBefore = documents.runs.length;
    let snoozes = 1;
    documents.handler = (task) => (snoozes-- > 0 ? Promise.reject(new Snooze(1_000)) : steps(task));
    await act(documents.cell, { action, ids: [id], ...(action === "replay" && { didNotHappen: true }) }, FIRST_TOPIC);
    await Bun.sleep(60_000);
    expect([documents.runs.length - runsBefore, documents.indexed]).toEqual([3, documents.versions]);
  });
});

test.each([{}, { retry: { attempts: 5, delaysMs: [1_000] } }])("a debounce indexes twenty edits once: %j", (more) => {
  withDocuments({ definition: () => ({ coalesce: { gatherMs: 30_000 }, ...more }) }, async (documents) => {
    let quietAtMs = 0;
    let indexings = 0;
    documents.handler = (task) => {
      if (Date.now() < quietAtMs) throw new Snooze(quietAtMs - Date.now());
      indexings++;
      return documents.index(task);
    };
    for (let i = 0; i < 20; i++, await Bun.sleep(4_000)) {
      quietAtMs = Date.now() + 30_000;
      await documents.edit();
    }
    await Bun.sleep(120_000);
    expect([indexings, documents.indexed]).toEqual([1, documents.versions]);
  });
});

test.each<[string, object]>([
  ["a long delay", { retry: { attempts: 5, delaysMs: [20_000] } }],
  ["a short delay", { retry: { attempts: 5, delaysMs: [4_000] } }],
])(
  "after a restart, no retry covers a later edit, although no commit could list them all: %s [long]",
  (_, more) => {
    withDocuments({ definition: () => more }, async (documents) => {
      const { cell, versions, indexed } = documents;
      const names = Array.from({ length: 3_000 }, (_name, i) => `doc-${i}`);
      const done = new Set<string>();
      documents.handler = async ({ key, reference }) => {
        const name = String(key);
        if (!versions.has(name)) return;
        const isFirst = !indexed.has(name);
        if (!done.has(reference)) indexed.set(name, versions.get(name)!);
        done.add(reference);
        if (isFirst) throw new NothingHappened("no");
        await Bun.sleep(1_000);
      };
      const edit = (key: string): void => {
        versions.set(key, (versions.get(key) ?? 0) + 1);
        cell.produce(0, generateId(FIRST_TOPIC), 1, { key });
      };
      for (const name of names) {
        edit(name);
        // Between so many successes, the failures are no outage.
        for (const key of [`${name}-a`, `${name}-b`]) cell.produce(0, null, 1, { key });
      }
      await Bun.sleep(2_500);
      cell.time.after(0, () => cell.drain("a"));
      await Bun.sleep(5_000);
      names.forEach(edit);
      cell.time.after(0, () => cell.start("a"));
      await Bun.sleep(120_000);
      expect(names.filter((name) => indexed.get(name) !== 2)).toHaveLength(0);
    });
  },
  60_000,
);
