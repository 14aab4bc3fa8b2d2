/** Runs the recipe for Sentry, with the real SDK and a receiver on loopback. */
import { expect, test } from "bun:test";
import { join } from "node:path";
import type { Event } from "@sentry/node";
import { createClient } from "../../../src/sdk/client/index.ts";
import { recipe } from "../../project/docs/recipes.ts";
import { addressOf, PaymentCell } from "../../system/releases/cell.ts";
import { NODEJS_IS_LONG, type Runtime, RUNTIMES } from "../../support/nodejs/runtimes.ts";
import { makeProject } from "../../support/project.ts";

const CUSTOMERS = ["anna", "ben", "cleo", "uncaught"];
const IBAN = "DE00123456789012345678";
/** All handlers wait for each other, so that their scopes overlap. */
const INVOICES = `import * as Sentry from "@sentry/node";
import { FailedForGood } from "vouch";
const all = Promise.withResolvers();
let running = 0;
export async function sendInvoice(customer) {
  Sentry.addBreadcrumb({ category: "invoice", message: customer });
  if (++running === ${CUSTOMERS.length}) all.resolve();
  await all.promise;
  Sentry.captureMessage(customer);
  if (customer !== "uncaught") throw new FailedForGood("no address");
  await new Promise((resolve) => setTimeout(() => { setTimeout(resolve); throw new Error("in a timer"); }));
}`;

/** Sends a task for each customer, and returns what Sentry has got when all calls have ended. Tracing is on. */
async function report(invoices: string, customers: readonly string[], runtime: Runtime): Promise<Event[]> {
  const events: Event[] = [];
  let received = "";
  using sentry = Bun.serve({
    hostname: "127.0.0.1",
    port: 0,
    async fetch(request) {
      const bytes = await request.bytes();
      const text = Buffer.from(request.headers.has("content-encoding") ? Bun.gunzipSync(bytes) : bytes).toString();
      received += text;
      const [, item, event] = text.split("\n");
      if (JSON.parse(item!).type === "event") events.push(JSON.parse(event!));
      await Bun.sleep(50);
      return Response.json({});
    },
  });
  await using cell = await PaymentCell.open("invoices", null);
  const module = join(cell.folder, "tasks.ts");
  await Bun.write(module, recipe("on-failed/sentry.ts"));
  await Bun.write(join(cell.folder, "invoices.ts"), invoices);
  makeProject(cell.folder);
  cell.vouch = runtime.vouch;
  await cell.admin.createTopic("invoices", 1);
  const variables = { SENTRY_DSN: `http://key@127.0.0.1:${sentry.port}/1`, SENTRY_TRACES_SAMPLE_RATE: "1" };
  const node = cell.start("n1", { module, variables, options: { singleNode: true, effectSettleMs: 0 } });
  await cell.waitFor("the node", () => cell.isReady(node));
  const client = createClient({ node: addressOf(node)! });
  await client.sendMany(
    "invoices",
    customers.map((customer) => ({ id: customer, payload: { customer, iban: IBAN } })),
  );
  await client.close();
  await cell.waitFor(
    "an event for each failure",
    () => events.filter(({ tags }) => tags?.["outcome"]).length >= customers.length,
  );
  expect(await cell.stop("SIGTERM")).toEqual([0]);
  expect(received.includes(IBAN), "a payload has reached Sentry").toBe(false);
  return events;
}

test.each(NODEJS_IS_LONG)(
  "each failed task is an event with its handler's stack but no payload, and concurrent tasks share no scope, on %s",
  async (_, runtime) => {
    const events = await report(INVOICES, CUSTOMERS, runtime);
    expect(events).toHaveLength(2 * CUSTOMERS.length);
    for (const customer of CUSTOMERS) {
      const own = events.filter(({ tags }) => tags?.["task"] === customer);
      const { breadcrumbs } = own.find(({ message }) => message === customer)!;
      expect(breadcrumbs!.filter(({ category }) => category === "invoice")).toMatchObject([{ message: customer }]);
      const { tags, exception } = own.find(
        (event) => event.exception?.values?.[0]?.type !== undefined && !event.message,
      )!;
      expect(tags).toMatchObject({ topic: "invoices", outcome: customer === "uncaught" ? "parked" : "dead" });
      if (customer === "uncaught") expect(exception!.values).toMatchObject([{ value: "in a timer" }]);
      else expect(JSON.stringify(exception)).toContain('"function":"sendInvoice"');
    }
  },
);

test.each(RUNTIMES)("[long] on %s, 1,000 tasks that fail at once are 1,000 events", async (_, runtime) => {
  const failing =
    'import { FailedForGood } from "vouch"; export function sendInvoice() { throw new FailedForGood("no"); }';
  const customers = Array.from({ length: 1_000 }, (_, i) => `customer-${i}`);
  expect(await report(failing, customers, runtime)).toHaveLength(1_000);
});
