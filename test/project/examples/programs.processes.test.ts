/** The programs in `examples` that are no task modules, on both runtimes. */
import { expect, test } from "bun:test";
import { join } from "node:path";
import { RUNTIMES } from "../../support/nodejs/runtimes.ts";
import { freePort, startProcess } from "../../support/servers/processes.ts";
import { modulesIn } from "../docs/effects/modules.ts";
import { lastReport, ROOT } from "./follow-readme.ts";

/** The variable with its address, the path of its effect, and the row of its report that counts the effects. */
const SERVICES: Record<string, [variable: string, path: string, row: string]> = {
  accounts: ["BANK_URL", "/entries", "entries booked"],
  emails: ["MAIL_URL", "/messages", "mailboxes reached"],
  payments: ["PROVIDER_URL", "/payments", "payments"],
  "token-sink": ["SINK_URL", "/moves", "moves"],
  webhooks: ["RECEIVER_URL", "/shop", "events taken by the shop"],
};
const EFFECT = { reference: "r", account: "a", to: "a", item: "i", number: 1, cents: 1, pieces: 1 };

/** Other tests run these on both runtimes. */
const ELSEWHERE = [
  /^examples\/audit\/audit\.ts$/, // audit.long.test.ts
  /^examples\/import\/src\//, // import.servers.test.ts
  /^examples\/nest\//, // nest.long.test.ts
  /^examples\/recipes\/orms\/(drizzle|kysely|prisma)-enqueue\.js$/, // test/sdk/postgres/outbox/recipes.servers.test.ts
  /^examples\/recipes\/worker\.js$/, // test/project/docs/effects
];
const OWN_TEST = "examples/recipes/invoices.test.js";

test("each file of the examples is a task module, and so in a trial, or is run on both runtimes", () => {
  const here = [OWN_TEST, ...Object.keys(SERVICES).map((name) => `examples/${name}/service.ts`)];
  const isRun = (file: string): boolean => here.includes(file) || ELSEWHERE.some((pattern) => pattern.test(file));
  const files = [...new Bun.Glob("examples/**/*.{ts,js,mjs,cjs}").scanSync(ROOT)];
  expect(files.filter((file) => !isRun(file) && !file.endsWith(".d.ts") && modulesIn(file).length === 0)).toEqual([]);
});

test.each(RUNTIMES)("on %s, each service takes an effect, and reports it", async (_, { program }) => {
  for (const [name, [variable, path, row]] of Object.entries(SERVICES)) {
    const url = `http://127.0.0.1:${await freePort()}`;
    const command = [program, join(ROOT, "examples", name, "service.ts")];
    await using service = startProcess(name, command, { env: { [variable]: url } });
    await service.waitForOutput(/listens? on http/, 60_000);
    expect((await fetch(url + path, { method: "POST", body: JSON.stringify(EFFECT) })).status).toBe(200);
    expect(lastReport(await (await fetch(`${url}/report?after=1`)).text(), row)[row]).toBe(1);
  }
});

test.each(RUNTIMES)("on %s, the test that comes with the recipe for invoices passes", async (name, { program }) => {
  await using run = startProcess(name, [program, name === "Bun" ? "test" : "--test", `./${OWN_TEST}`], { cwd: ROOT });
  expect(await run.exited, run.output()).toBe(0);
  expect(run.output()).toMatch(/1 pass|pass 1/);
});
