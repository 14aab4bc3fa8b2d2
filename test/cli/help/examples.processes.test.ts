/** Runs each example of `--help` that needs no servers, as it is printed. */
import { expect, test } from "bun:test";
import { COMMAND_NAMES } from "../../../src/cli/commands.ts";
import { until } from "../../support/until.ts";
import { COMPILING, ON_SERVERS, Shell } from "./shell.ts";

const PAYMENTS = `import { appendFile, readFile } from "node:fs/promises";
import { defineTasks, FailedForGood } from "vouch";

const payments = defineTasks({
  topic: "payments",
  onUnknown: "park",
  effectSettleMs: 0,
  async execute({ id, payload }) {
    if (payload.error) throw new FailedForGood(payload.error);
    await appendFile("paid", "<" + id + ">");
  },
  check: async ({ id }) => ((await readFile("paid", "utf8")).includes("<" + id + ">") ? "executed" : "not-executed"),
});
`;

const SHOP = `${PAYMENTS}
import { setTimeout } from "node:timers/promises";

let isFirst = true;
const mails = defineTasks({
  topic: "mails",
  onUnknown: "park",
  onError: "retry",
  async execute({ id }, { signal }) {
    if (id === "mail-1" && !isFirst) return;
    isFirst &&= id !== "mail-1";
    await setTimeout(600_000, null, { signal });
  },
});
const schedules = { nightly: { cron: "0 3 * * *", timeZone: "UTC", payload: {} } };
export default [payments, mails, defineTasks({ topic: "payouts", onUnknown: "park", onError: "retry", schedules, execute() {} })];
`;

const FILES = { "tasks.ts": `${PAYMENTS}export default payments;`, paid: "" };

const tried = new Set<string>();

test.concurrent("the examples of demo prove what they say", async () => {
  await using shell = new Shell({}, tried);
  await Promise.all([shell.example("demo 1", /2,?000/), shell.example("demo 2", "200")]);
});

test.concurrent.each(["dev 1", "dev 2"])("the example %s runs the module", async (name) => {
  await using shell = new Shell(FILES, tried);
  const dev = await shell.startExample(name);
  await dev.prints(/payments/);
  await shell.untilReady();
  expect(await dev.stop()).toBe(0);
});

test.concurrent("the examples of rehearse find nothing wrong with a right check", async () => {
  await using shell = new Shell({ ...FILES, "samples.jsonl": '{"value":{"order":"{{id}}"}}\n' }, tried);
  const asking = await shell.startExample("rehearse 1");
  await asking.prints(/Go on\?/);
  asking.type("y\n");
  await shell.example("rehearse 2", "Rehearsing payments");
  expect(await asking.ended, asking.output).toBe(0);
});

test.concurrent("the examples for operators do what they say", async () => {
  const orders = "order,cents\norder-2,700\norder-3,900\n";
  await using shell = new Shell({ "tasks.ts": SHOP, paid: "", "orders.csv": orders }, tried);
  const ask = async (path: string): Promise<string> =>
    (await fetch(`http://${shell.httpAddress}/${path}`).catch(() => null))?.text() ?? "";
  const shows = (path: string, text: RegExp): Promise<void> =>
    until(async () => text.test(await ask(path)), { everyMs: 100 });
  const produce = (topic: string, ...tasks: object[]): Promise<string> =>
    shell.run(`echo '${JSON.stringify(tasks)}' | vouch produce ${topic}`);

  for (const topic of ["payments", "mails", "payouts"])
    await shell.run(`vouch produce ${topic} --count 0 --partitions 1 --data-dir data`);
  await shell.startExample("run 1");
  await shell.untilReady();
  shell.environment["VOUCH_DATA_DIR"] = "data";
  await shell.example("health 1", '"ok":true');
  await shell.example("health 2", '"role":"leader"');
  await shell.example("status 1", /^payments +0/m);
  await shell.example("status 2", '"payments"');

  await shell.example("produce 1", "1 task(s) written");
  await shell.example("produce 2", "2 task(s) written");
  await produce(
    "payments",
    { id: "order-4", value: { error: "HTTP 401" } },
    { id: "order-5", value: { error: "card declined" } },
    { id: "order-6", key: "acme", value: {} },
  );
  await produce("mails", { id: "mail-1", value: {} }, { id: "mail-2", value: {} });
  await shows("failed", /401.*declined|declined.*401/);
  for (const id of ["order-1", "order-6"]) await shows(`task?id=${id}`, /"outcome":"executed"/);
  await shell.example("task 1", /^order-1.*executed/);
  await shell.example("task 2", /payments:0:2 \(task order-/);
  await shell.example("list 1", "running: 0 tasks");
  await shell.example("list 2", "order-6");
  await shell.example("history 1", "order-1");
  await shell.example("history 2", "order-4");
  await shell.example("failed 1", "HTTP 401");
  await shell.example("failed 2", '"exampleId":"order-5"');

  await shell.example("abort 1", "parked");
  await shell.example("abort 2", "parked");
  await shows("failed?topic=mails", /"count":2|mail-1.*mail-2|mail-2.*mail-1/);
  await shell.example("rerun 1", /1.* would/);
  await shell.example("rerun 2", "executed");
  await shell.example("close 1", "closed");
  await shell.example("close 2", "closed");
  await shell.example("replay 1", /2.* would/);
  await shell.example("replay 2", "done already");
  await shell.example("reschedule 1", "rescheduled");
  await shell.example("reschedule 2", "rescheduled");
  await shell.example("cancel 1", "cancelled");
  await shell.example("trigger 1", /nightly:.*T03:00:00Z/);
  await shell.example("trigger 2", /would/);

  await shell.example("pause 1", "paused");
  await shell.example("pause 2", /^{.*"pause"/);
  await produce("payments", { id: "order-7", key: "acme", value: {} });
  await shell.example("cancel 2", /1.* would/);
  await shell.example("resume 1", /resumed/);
  await shell.example("resume 2", /resumed/);
  await shell.example("limit 1", "10 per second and 4 at a time");
  await shell.example("limit 2", "without an operator's limit");
});

test("no example is left out", () => {
  const all = COMMAND_NAMES.flatMap((command) => [`${command} 1`, `${command} 2`]);
  expect([...tried, ...ON_SERVERS, ...COMPILING].toSorted()).toEqual(all.toSorted());
});
