/** Which tasks one run stands for, and what an application and an operator see of that (R30). */
import { beforeAll, expect, spyOn, test } from "bun:test";
import { loadKeyHash } from "../../../../native-ish/key-hash.ts";
import { generateId } from "../../../../src/tasks/records/generated-id.ts";
import type { NodeStatus } from "../../../../src/admin/api/node-status.ts";
import type { TaskCount } from "../../../../src/admin/api/task-count.ts";
import { nodeUrls } from "../http.ts";
import { act } from "../lives/live.ts";
import { FIRST_TOPIC, NEW_TOPIC } from "../partition-numbers.ts";
import { readLetters } from "../receivers/default-cell.ts";
import { type Documents, withDocuments } from "./documents.ts";

beforeAll(loadKeyHash);

const ID_FORMS = ["readable", "hashed"] as const;
const equal = (count: number, more: (i: number) => object = () => ({})) =>
  Array.from({ length: count }, (_, i) => ({ payload: "doc", key: "doc", ...more(i) }));
const gathering = (gatherMs: number) => ({ definition: () => ({ coalesce: { gatherMs } }) });

async function sendAndSettle(documents: Documents, tasks: readonly { payload: unknown }[]): Promise<string[]> {
  const ids = await documents.sendAtOnce(tasks);
  await Bun.sleep(30_000);
  return ids;
}

test.each(ID_FORMS)("a run stands for what was sent before it, and all say so: %s ids", (journalIds) => {
  withDocuments({ config: { journalIds } }, async (documents) => {
    const ids = await sendAndSettle(documents, equal(20));
    expect(documents.runs).toHaveLength(1);
    expect(await documents.client.status(FIRST_TOPIC, ids[7]!)).toMatchObject({ state: "executed" });
    expect(await documents.client.wait(FIRST_TOPIC, ids[19]!)).toMatchObject({ outcome: "executed" });
    const { partition, offset } = documents.runs[0]!.task;
    expect(JSON.stringify(await documents.get(`/task/story?id=${ids[7]}`))).toContain(
      `coalesced: ${FIRST_TOPIC}:${partition}:${offset} was executed`,
    );
    const { topics } = await documents.get<TaskCount>(`/list/count?prefix=&topic=${FIRST_TOPIC}`);
    expect(topics).toMatchObject([{ tasks: { total: 20, executed: 20 }, coalesced: 19 }]);
    const metrics = await (await fetch(`${nodeUrls(documents.cell)[0]}/metrics`, {})).text();
    expect(metrics).toContain('vouch_tasks_dropped_total{reason="coalesced"} 19');

    await sendAndSettle(documents, equal(1));
    expect(documents.runs).toHaveLength(2);
  });
});

test("on, off, on runs three times, also while one slot is shared with other keys", () => {
  withDocuments({ definition: () => ({ concurrency: 1 }) }, async (documents) => {
    const states = ["on", "on", "off", "off", "on", "on"];
    await sendAndSettle(
      documents,
      states.flatMap((payload) => ["a", "b"].map((key) => ({ payload, key }))),
    );
    for (const key of ["a", "b"])
      expect(documents.runs.flatMap(({ task }) => (String(task.key) === key ? task.payload : []))).toEqual([
        "on",
        "off",
        "on",
      ]);
  });
});

test.each<[string, string[]]>([
  ["Sentry", ["sentry-trace", "baggage"]],
  ["OpenTelemetry", ["traceparent", "tracestate"]],
  ["Datadog", ["x-datadog-trace-id", "x-datadog-parent-id", "dd-pathway-ctx-base64"]],
  ["Zipkin", ["b3", "X-B3-SpanId"]],
])("100 equal sends share one run, whatever the headers of %s say", (_, names) => {
  withDocuments({}, async (documents) => {
    await sendAndSettle(
      documents,
      equal(100, (i) => ({ headers: Object.fromEntries(names.map((name) => [name, `span-${i}`])) })),
    );
    expect([documents.runs.length, documents.findLogLines("has coalesce")]).toEqual([1, []]);
  });
});

test("sends that differ only in another header all run, and one warning names that header", () => {
  withDocuments({}, async (documents) => {
    await sendAndSettle(
      documents,
      equal(12, (i) => ({ headers: { tenant: "a", "x-request-id": i >> 1, "sentry-trace": i } })),
    );
    expect(documents.runs.map(({ task }) => task.header("x-request-id")).join("")).toBe("012345");
    expect(documents.findLogLines("has coalesce")).toEqual([
      expect.stringContaining("two tasks of a key differ only in the header x-request-id, so both run"),
    ]);
  });
});

test("a header gets no warning if the payloads differ too, or if the task was sent after the run", () => {
  withDocuments({}, async (documents) => {
    await sendAndSettle(
      documents,
      equal(2, (i) => ({ payload: i, headers: { version: i } })),
    );
    await sendAndSettle(
      documents,
      equal(1, () => ({ payload: 1, headers: { version: 2 } })),
    );
    expect([documents.runs.length, documents.findLogLines("has coalesce")]).toEqual([3, []]);
  });
});

test.each<[string, (i: number) => string]>([
  ["a name", (i) => `payment-${i}`],
  ["a UUID", () => crypto.randomUUID()],
  ["the form of a follow-up's", (i) => `order~${String(i).padStart(32, "0")}`],
  ["the form of a position", (i) => `ann@example.com:0:${i}`],
])("twenty equal payments are all made if each has its own id: %s", (_, idOf) => {
  for (const journalIds of ID_FORMS)
    withDocuments({ config: { journalIds } }, async (documents) => {
      // Those that have waited in `<topic>.later` carry their ids in another way.
      const runAt = Date.now() + 2_000;
      await sendAndSettle(
        documents,
        equal(20, (i) => ({ id: idOf(i), ...(i % 2 === 0 && { runAt }) })),
      );
      expect(documents.runs).toHaveLength(20);
    });
});

test("an id is a chosen one if it was generated for another topic, or if the definition's taskId finds it", () => {
  withDocuments({}, async (documents) => {
    const parents = await documents.client.sendMany(NEW_TOPIC, equal(20));
    await sendAndSettle(
      documents,
      equal(20, (i) => ({ id: parents[i]!.id })),
    );
    expect(documents.runs).toHaveLength(20);
  });
  withDocuments({ definition: () => ({ taskId: { header: "traceparent" } }) }, async (documents) => {
    await sendAndSettle(
      documents,
      equal(20, (i) => ({ headers: { traceparent: `payment-${i}` } })),
    );
    expect(documents.runs).toHaveLength(20);
  });
});

test("records without an id are coalesced, also after a wait, and those without a key are not", () => {
  withDocuments({}, async (documents) => {
    documents.cell.produce(0, null, 1, { key: "first" }); // the broker answers a waiting fetch with this one alone
    for (const extras of [{ key: "now" }, { key: "later", delayMs: 60_000 }, {}])
      for (let i = 0; i < 5; i++) documents.cell.produce(0, null, 1, extras);
    await Bun.sleep(90_000);
    const keys = documents.runs.map(({ task }) => String(task.key)).sort();
    expect(keys).toEqual(["first", "later", "now", "null", "null", "null", "null", "null"]);
  });
});

test("a run before its runAt does not cover a task", () => {
  withDocuments({}, async (documents) => {
    const runAt = Date.now() + 10_000;
    await documents.client.sendMany(
      FIRST_TOPIC,
      equal(6, (i) => (i < 3 ? { runAt } : {})),
    );
    await Bun.sleep(30_000);
    expect(documents.runs.map(({ atMs }) => atMs >= runAt)).toEqual([false, true]);
  });
});

test("a covered task takes no token of its key's rate", () => {
  withDocuments({ definition: () => ({ limits: { perKey: { perSecond: 0.01 } } }) }, async (documents) => {
    const ids = await sendAndSettle(documents, equal(20));
    expect(await documents.client.status(FIRST_TOPIC, ids[19]!)).toMatchObject({ state: "executed" });
  });
});

test.each([1, 3])("gatherMs counts from a key's first task, and delays no later one further: %d nodes", (nodes) => {
  withDocuments({ ...gathering(60_000), nodes }, async (documents) => {
    const beganMs = Date.now();
    const ids = await documents.editOften(10, 5_000);
    expect(documents.runs).toEqual([]);
    await Bun.sleep(beganMs + 64_000 - Date.now());
    expect([documents.runs.length, documents.indexed]).toEqual([1, documents.versions]);
    expect(await documents.client.status(FIRST_TOPIC, ids[9]!)).toMatchObject({ state: "executed" });

    await documents.edit();
    await Bun.sleep(55_000);
    expect(documents.runs).toHaveLength(1);
    await Bun.sleep(10_000);
    expect([documents.runs.length, documents.indexed]).toEqual([2, documents.versions]);
  });
});

test.each([5_000, 60_000])("a task that gathers for %d ms can be cancelled and rescheduled", (gatherMs) => {
  withDocuments(gathering(gatherMs), async (documents) => {
    const { client } = documents;
    const [cancelled, moved] = [await documents.edit("cancelled"), await documents.edit("moved")];
    const [first] = await documents.editOften(2, 0, "first is cancelled");
    for (const id of [cancelled, first!])
      expect(await client.cancel(FIRST_TOPIC, id)).toMatchObject({ outcome: "cancelled" });
    const runAt = Date.now() + 120_000;
    expect(await client.reschedule(FIRST_TOPIC, moved, runAt)).toMatchObject({ outcome: "rescheduled" });
    await Bun.sleep(130_000);
    expect(documents.payloads).toEqual(["first is cancelled", "moved"]);
    expect(documents.runs[1]!.atMs).toBeGreaterThanOrEqual(runAt);
  });
});

test("after a crash, the time that a task would gather is no proof that it has not run [long]", () => {
  const definition = () => ({ coalesce: { gatherMs: 3_600_000 }, onUnknown: "park" });
  withDocuments({ definition }, async (documents) => {
    const { cell } = documents;
    documents.handler = () => Bun.sleep(10_000);
    // By its timestamp, it has gathered enough. But the clock of the next process is half an hour behind.
    cell.append(0, { key: "doc", value: "1", timestampMs: Date.now() - 3_600_000 });
    await Bun.sleep(2_000);
    expect(documents.runs).toHaveLength(1);
    cell.time.after(0, () => {
      cell.kill("a");
      cell.wallOffsetsMs.set("a", -1_800_000);
      cell.start("a");
    });
    await Bun.sleep(2_000_000);
    expect(documents.runs).toHaveLength(1);
  });
});

test("an id that equals its key runs once, and raises an alarm", () => {
  withDocuments({}, async (documents) => {
    const raised = async () => (await documents.get<NodeStatus>("/status")).raised;
    for (const id of ["other", "other", "doc"]) await documents.edit("doc", { id });
    await Bun.sleep(5_000);
    expect(await raised()).toEqual([]);
    await documents.edit("doc", { id: "doc" });
    await Bun.sleep(5_000);
    expect(await raised()).toMatchObject([{ alarm: "coalesce", subject: FIRST_TOPIC }]);
    await Bun.sleep(600_000);
    expect(await raised()).toEqual([]);
  });
});

test.each([true, false])("the client and the node say that a key as the id runs once; coalesce: %p", (coalesce) => {
  using warn = spyOn(process, "emitWarning").mockImplementation(() => {});
  withDocuments({ definition: () => ({ coalesce }) }, async (documents) => {
    const { client } = documents;
    const send = (id: string, key: string) => client.send(FIRST_TOPIC, key, { id, key });
    for (const id of ["order-1", "order-1", "ann"]) await send(id, "ann");
    expect(warn).not.toHaveBeenCalled();
    for (let i = 0; i < 5; i++, await Bun.sleep(5_000)) await send("doc", "doc");
    expect(documents.payloads.filter((payload) => payload === "doc")).toHaveLength(1);
    expect(warn.mock.calls.map(([message]) => message)).toEqual([expect.stringContaining("An id runs once")]);
    expect(documents.findLogLines("an id runs once")).not.toEqual([]);
  });
});

test("a replay takes a covered task by its id, and of a period only the run", () => {
  withDocuments({}, async (documents) => {
    const since = new Date(Date.now()).toISOString();
    const ids = await sendAndSettle(documents, equal(5));
    const until = new Date(Date.now()).toISOString();
    const replay = async (what: object) =>
      (await act(documents.cell, { action: "replay", again: true, ...what }, FIRST_TOPIC)).outcomes;
    expect(await replay({ since, until })).toEqual({ executed: 1 });
    expect(await replay({ ids: ids.slice(2) })).toEqual({ executed: 3 });
    expect(documents.runs).toHaveLength(5);
  });
});

test("a key with three times the read-ahead needs few runs, and ends with its last payload", () => {
  withDocuments({ config: { uncommittedSpanMax: 1_000, claimBatchMax: 500 } }, async (documents) => {
    for (let i = 0; i < 3_000; i++) documents.cell.produce(0, null, i >= 1_000 && i < 2_000 ? 0 : 1, { key: "doc" });
    await Bun.sleep(60_000);
    expect(documents.payloads.join("")).toMatch(/^1{1,4}0{1,4}1{1,4}$/);
    const { topics } = await documents.get<TaskCount>(`/list/count?prefix=&topic=${FIRST_TOPIC}`);
    expect(topics).toMatchObject([{ tasks: { total: 3_000, executed: 3_000 } }]);
  });
});

test("a record with the id of a covered task and another payload is a conflict", () => {
  withDocuments({}, async ({ cell, runs }) => {
    const ids = Array.from({ length: 4 }, () => generateId(FIRST_TOPIC));
    for (const id of ids) cell.produce(0, id, 1, { key: "doc" });
    await Bun.sleep(10_000);
    cell.produce(0, ids[3]!, 2, { key: "doc" });
    await Bun.sleep(10_000);
    expect(runs.map(({ task }) => task.id)).not.toContain(ids[3]!);
    expect(readLetters(cell, "parked").map(({ reason }) => reason)).toEqual(["conflict"]);
  });
});

test("a sender's own id counts as chosen, also if the definition's taskId ignores it", () => {
  withDocuments({ definition: () => ({ taskId: () => null }) }, async ({ cell, runs }) => {
    for (let i = 0; i < 20; i++) cell.produce(0, `payment-${i}`, 1, { key: "doc" });
    await Bun.sleep(40_000);
    expect(runs).toHaveLength(20);
  });
});
