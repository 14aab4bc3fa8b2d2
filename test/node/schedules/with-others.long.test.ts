/** Ticks together with the other features, on a real node with the embedded log and coordinator. */
import { expect, test } from "bun:test";
import type { TaskDefinition } from "../../../src/tasks/definition/define.ts";
import { httpTasks } from "../../../src/tasks/http/http-tasks.ts";
import { FailedForGood } from "../../../src/tasks/errors/outcome-errors.ts";
import type { TaskStory } from "../../../src/admin/api/task-story.ts";
import type { RunningNode } from "../../../src/node/lifecycle/node.ts";
import { checkedHeader } from "../../../src/tasks/records/checked-header.ts";
import { tickRecord } from "../../../src/tasks/records/tick.ts";
import { hashedTaskId } from "../../../src/tasks/records/task-id.ts";
import { PAYMENTS, Project } from "../../cli/dev/project.ts";
import { openBrowser, Tab, WIDE } from "../../admin/dashboard/browser.ts";
import { waitUntil } from "../../support/servers/processes.ts";
import { EmbeddedCell, LOCAL, tasksOf } from "../../support/embedded-cell.ts";

const TEST_MS = 180_000;
const cron = "* * * * * *";

const WAIT_MS = 60_000;

async function storyOf(node: RunningNode, id: string): Promise<TaskStory> {
  return (await fetch(`http://${node.httpAddress}/task/story?id=${id}`)).json() as never;
}

function expectEverySecond(ids: readonly string[]): void {
  const times = ids.map((id) => Date.parse(id.slice(id.indexOf(":") + 1)));
  expect(times).toEqual(times.map((_, index) => times[0]! + 1_000 * index));
}

test("under an order, ticks wait for a slow one that fails once, and none is left out", async () => {
  await using cell = await EmbeddedCell.open();
  const [steps, slow] = [[] as string[], Promise.withResolvers<void>()];
  using _ = { [Symbol.dispose]: slow.resolve };
  await cell.produce("orders", [], 3);
  const tasks = tasksOf({
    order: "key",
    schedules: { often: { cron, key: "k" } },
    async execute({ id }) {
      if (steps.push(id) > 1) return;
      await slow.promise;
      throw new Error("not yet");
    },
  });
  const node = await cell.start(tasks, { httpListen: LOCAL });
  await waitUntil("the first tick", () => steps.length > 0, WAIT_MS);
  const third = `often:${new Date(Date.parse(steps[0]!.slice(6)) + 2_000).toISOString().slice(0, 19)}Z`;
  await waitUntil(
    "the third tick waits",
    async () => (await storyOf(node, third)).text.endsWith(`waits for ${steps[0]} from .later, which comes before it`),
    WAIT_MS,
  );
  expect(steps).toHaveLength(1);
  slow.resolve();
  await waitUntil("the backlog has run", () => steps.length > 6, WAIT_MS);
  expect(steps[1]).toBe(steps[0]!);
  expectEverySecond(steps.slice(1));
  await waitUntil("the third tick has its row", async () => (await storyOf(node, third)).state === "executed", WAIT_MS);
});

test.each<Partial<TaskDefinition>>([{ limits: { concurrency: 1 } }, { limits: { perKey: { concurrency: 1 } } }])(
  "ticks obey %j, and each runs once with its own time",
  async (policy) => {
    await using cell = await EmbeddedCell.open();
    const ran: string[] = [];
    const others: unknown[] = [];
    let running = 0;
    await cell.produce("orders", [], 3);
    await cell.start(
      tasksOf({
        ...policy,
        schedules: { often: { cron, key: "k" } },
        async execute({ id, timestampMs }) {
          if (running++ > 0 || timestampMs !== Date.parse(id.slice(6))) others.push([id, running, timestampMs]);
          if (ran.push(id) === 1) await Bun.sleep(4_000);
          running--;
        },
      }),
    );
    const first = (): string[] => ran.toSorted().slice(0, 6);
    const spanMs = (): number => Date.parse(first()[5]?.slice(6) ?? "") - Date.parse(first()[0]?.slice(6) ?? "");
    await waitUntil("six ticks in a row", () => spanMs() <= 5_000, WAIT_MS);
    expectEverySecond(first());
    expect(others).toEqual([]);
  },
);

test("a service gets a tick's payload, and the same key when the tick comes back from a long wait", async () => {
  await using cell = await EmbeddedCell.open();
  const requests: (readonly [key: string | null, body: string])[] = [];
  using server = Bun.serve({
    hostname: "127.0.0.1",
    port: 0,
    async fetch(request) {
      const isFirst = requests.push([request.headers.get("idempotency-key"), await request.text()]) === 1;
      return isFirst ? new Response("", { status: 429, headers: { "retry-after": "3" } }) : new Response("");
    },
  });
  const schedules = { often: { cron, payload: { kind: "sales" } } };
  await cell.produce("orders", []);
  const definition = httpTasks({ topic: "orders", onUnknown: "park", execute: server.url, schedules });
  await cell.start(tasksOf(definition), { retryInPlaceMs: 100 });
  const ofFirst = (): unknown[] => requests.filter(([key]) => key === requests[0]![0]);
  await waitUntil("the second attempt", () => ofFirst().length === 2, WAIT_MS);
  const request = [expect.stringMatching(/^orders\/often:\d{4}-.*Z$/), '{"kind":"sales"}'];
  expect(ofFirst()).toEqual([request, request]);
});

test.each(["readable", "hashed"] as const)(
  "with %s ids, a tick that is sent again runs if it was dead, and not if it was executed and is forgotten",
  async (journalIds) => {
    await using cell = await EmbeddedCell.open();
    const ran: number[] = [];
    await cell.produce("orders", []);
    const tasks = tasksOf({
      taskId: "key",
      schedules: { rare: { cron: "0 0 * 2 MON#5" } },
      execute({ header, timestampMs }) {
        if (header("vouch-schedule") !== null && ran.push(timestampMs) === 1) throw new FailedForGood("no data");
      },
    });
    const node = await cell.start(tasks, { httpListen: LOCAL, remember: 10, journalIds });
    const history = async (outcome: string): Promise<string> =>
      (await fetch(`http://${node.httpAddress}/history?outcome=${outcome}`)).text();
    const [id, tickMs] = ["rare:2016-02-29T00:00:00Z", Date.parse("2016-02-29T00:00:00Z")];
    const stored = journalIds === "hashed" ? hashedTaskId(id) : id;
    const tick = { topic: "orders", schedule: tasks[0]!.schedules![0]!, tickMs, partition: 0, group: "vouch" };
    const sendUntil = async (outcome: string): Promise<void> => {
      const record = tickRecord({ ...tick, dedupEpoch: 0, checked: checkedHeader(0, 0) }, Date.now());
      await cell.produce("orders.later", [record]);
      await waitUntil(`a row says ${outcome}`, async () => (await history(outcome)).includes(stored), WAIT_MS);
    };
    await sendUntil("dead");
    await sendUntil("executed");
    expect((await storyOf(node, id)).state).toBe("executed");

    await waitUntil(
      "it is forgotten",
      async () => {
        const others = Array.from({ length: 30 }, () => ({ key: crypto.randomUUID(), value: "{}" }));
        await cell.produce("orders", others);
        return (await storyOf(node, id)).state === "unknown";
      },
      WAIT_MS,
    );
    expect((await storyOf(node, id)).text).toMatch(/not among the last \d+ remembered .*`vouch history`/);
    await sendUntil("duplicate");
    expect(ran).toEqual([tickMs, tickMs]);
  },
);

test("`vouch dev` runs ticks, none of them twice, and takes a new payload when the module changes", async () => {
  await using project = new Project();
  const withTicks = (says: string): string =>
    PAYMENTS.replace("retry:", `schedules: { often: { cron: "${cron}", payload: { says: "${says}" } } }, $&`);
  project.write("payments.ts", withTicks("the first payload"));
  const dev = project.dev();
  await dev.next("the first payload");
  await dev.next("executed");
  project.write("payments.ts", withTicks("the second payload"));
  await dev.next("the second payload");
  await dev.next("executed");
  expect(await dev.stop()).toBe(0);
  expect(project.lines("paid")).toEqual([...new Set(project.lines("paid"))]);
});

test("the page says when a schedule is due, and what waits for a key or a limit", async () => {
  await using cell = await EmbeddedCell.open();
  const records = ["order-7", "order-8"].map((id) => ({ key: "ann", value: "{}", headers: [["id", id]] as const }));
  for (const topic of ["orders", "mails"]) await cell.produce(topic, records);
  const end = Promise.withResolvers<void>();
  using _ = { [Symbol.dispose]: end.resolve };
  const shared = { startAt: "earliest", taskId: { header: "id" }, handlerTimeoutMs: TEST_MS } as const;
  const schedules = { nightly: { cron: "0 3 * * *", timeZone: "Europe/Berlin" }, often: { cron: "*/5 * * * * *" } };
  const execute = ({ key }: { readonly key: unknown }): unknown => key !== null && end.promise;
  const tasks = tasksOf(
    { ...shared, order: "key", schedules, execute },
    { ...shared, topic: "mails", limits: { concurrency: 1 }, execute },
  );
  const node = await cell.start(tasks, { httpListen: LOCAL });
  await using browser = await openBrowser();
  await using tab = await Tab.open(await browser.newContext({ viewport: WIDE }), `http://${node.httpAddress}/`);

  await tab.go("topic", { name: "orders" });
  await tab.shows(/nightly is due in .*\(0 3 \* \* \* in Europe\/Berlin\)/);
  await tab.shows("✓", tab.page.getByRole("list", { name: "Last runs" }));
  await tab.shows("order-7, which comes before it");
  expect(await tab.problems()).toEqual([]);
  await tab.follow(/ executed$/);
  await tab.shows("executed");
  await tab.go("task", { id: "order-8", topic: "orders" });
  await tab.shows("waits for order-7, which comes before it");
  await tab.go("topic", { name: "mails" });
  await tab.shows("the limit of 1 at a time");
  expect(tab.faults).toEqual([]);
});
