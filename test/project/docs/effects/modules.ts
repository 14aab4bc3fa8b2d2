/** The task modules of the manual and the examples, each with what `trial.ts` needs to run it and count its effects. */
import { Database } from "bun:sqlite";
import { readdirSync, readFileSync } from "node:fs";
import { join } from "node:path";
import { wireFormat } from "../../../tasks/loading/support.ts";
import { blocks } from "../markdown.ts";
import { shopModule } from "../shop.ts";
import { type Fault, FAULTS } from "./faults.ts";

export const ROOT = join(import.meta.dir, "../../../..");

export interface Module {
  /** A page or a source file. */
  readonly file: string;
  readonly topic: string;
  /** The fault is the task's id and key. The receiver recognises a task by that word in a request. */
  readonly payload: (fault: Fault, receiverUrl: string) => unknown;
  readonly headers?: (fault: Fault) => Record<string, string>;
  /** The reader's own code: beside the module, above it, and below it. It can import `./receiver.ts`. */
  readonly files?: Record<string, string>;
  readonly before?: string;
  readonly after?: string;
  /** The further topics of the module that must run. */
  readonly followUps?: readonly string[];
  /** How many different effects a task has. Default: 1. */
  readonly steps?: number;
  /** Only where the page assumes that of the service. */
  readonly idempotentBy?: (request: Request, body: string) => string | null;
  /** For an effect that is not at the receiver. */
  readonly count?: (fault: Fault, moduleFolder: string) => number | Promise<number>;
  /** The URLs of PostgreSQL, and of a service that replaces the receiver. */
  readonly database?: string;
  readonly service?: string;
}

export function read(file: string): string {
  return readFileSync(join(ROOT, file), "utf8");
}

/** The code in a file that defines a handler and can be loaded as a task module. */
export function modulesIn(file: string): string[] {
  const text = read(file);
  const all = file.endsWith(".md") ? [...blocks(text, "ts"), ...blocks(text, "js")] : [text];
  return all.filter((code) => code.includes("export default") && /\bexecute[(:]/.test(code));
}

export function codeOf({ file, topic }: Pick<Module, "file" | "topic">): string {
  const code = modulesIn(file).find((each) => each.includes(`topic: "${topic}"`));
  if (code === undefined) throw new Error(`expected a task module for the topic ${topic} in ${file}`);
  return code;
}

/** Only the addresses in a module's code are changed, because the modules of one process share its variables. */
export function withAddresses(code: string, given: { url: string; service?: string; database?: string }): string {
  return code
    .replaceAll(/https?:\/\/[a-z][\w.:]+/g, given.service ?? given.url)
    .replaceAll(/process\.env\.DATABASE_(URL|FILE)/g, JSON.stringify(given.database ?? ":memory:"))
    .replaceAll(/process\.env(\.\w+_URL|\["\w+_URL"\])/g, JSON.stringify(given.url));
}

/** Each task pays another power of ten, so a digit of the balance says how often it was booked. */
export const centsOf = (fault: Fault): number => 10 ** FAULTS.indexOf(fault);
export const timesIn = (balance: unknown, fault: Fault): number => Math.floor(Number(balance) / centsOf(fault)) % 10;

function selectNumber(file: string, query: string, ...values: string[]): number {
  using database = new Database(file);
  database.run("PRAGMA busy_timeout = 30000");
  return Number(database.query(query).values(...values)[0]![0]);
}

const RECIPES = "examples/recipes";
const FORMATS = `${RECIPES}/payloads`;
const REFUND = `${RECIPES}/on-failed/refund.ts`;
const CALLS = 'import { has, post, url } from "./receiver.ts";';
const FOR_EACH_ID = `for (const id of ${JSON.stringify(FAULTS)})`;

const samePut = ({ method, url }: Request, body: string) => (method === "PUT" ? url + body : null);
const payment = (fault: Fault) => ({ account: fault, cents: centsOf(fault) });
const deposit = (fault: Fault) => ({ account: 1, cents: centsOf(fault) });
const mail = (fault: Fault) => ({ to: `${fault}@example.org` });
const webhook = (fault: Fault, url: string) => ({
  url: `${url}/hook`,
  lookUp: `${url}/hook`,
  event: fault,
  body: fault,
});

/** An order is shipped or refunded, never both, so the receiver has one path for the two. */
const SHOP = {
  "shop.ts": `${shopModule(`${CALLS} const checkStock = () => {}, pack = (id) => post("/ends", "shipped " + id);
    const refund = (id) => post("/ends", id), hasRefund = (id) => has("/ends", id);`)}
    ${FOR_EACH_ID} await sql\`insert or ignore into orders (id) values (\${id})\`;`,
};

function format(file: string, topic: string, payload: Module["payload"], more: Partial<Module> = {}): Module {
  const shop = `${CALLS} import { inspect } from "node:util";
    export const registryUrl = url, handle = (reference, what) => post("/", reference, inspect(what));`;
  return { file, topic, payload, files: { "shop.ts": shop }, ...more };
}

/** These need no server, and no package but those of this repository. */
export const WITHOUT_SERVERS: Record<string, Module> = {
  readme: {
    file: "README.md",
    topic: "payments",
    payload: payment,
    count: (fault, folder) => timesIn(selectNumber(`${folder}/../bank.sqlite`, "SELECT total(cents) FROM paid"), fault),
  },
  "getting-started": { file: "docs/start/getting-started.md", topic: "payments", payload: payment },
  migrating: {
    file: "docs/start/migrating.md",
    topic: "payments",
    payload: payment,
    before: `${CALLS} const pay = ({ reference }) => post("/paid", reference), isPaid = (reference) => has("/paid", reference);`,
  },
  checks: {
    file: "docs/concepts/checks.md",
    topic: "payments",
    payload: payment,
    before: 'import { defineTasks } from "vouch"; import { url as provider } from "./receiver.ts";',
  },
  retries: {
    file: "docs/tasks/retries.md",
    topic: "payments",
    payload: payment,
    files: { "bank.ts": `${CALLS} export const hasPaid = (reference) => has("/payments", reference);` },
  },
  "follow-up": {
    file: `${RECIPES}/follow-up.ts`,
    topic: "payments",
    payload: payment,
    followUps: ["receipts"],
    steps: 2,
    after: `${CALLS}
      globalThis.bank = { charge: ({ reference }) => post("/paid", reference), has: (reference) => has("/paid", reference) };
      export const receipts = {
        topic: "receipts",
        onUnknown: "park",
        execute: ({ reference, payload }) => post("/receipts", reference, payload),
        check: async ({ reference }) => ((await has("/receipts", reference)) ? "executed" : "not-executed"),
      };`,
  },
  "keyed-deliveries": {
    file: `${RECIPES}/keyed-deliveries.ts`,
    topic: "events",
    payload: webhook,
    followUps: ["deliveries"],
    after: `${CALLS} globalThis.deliver = ({ event }) => post("/", event);`,
  },
  deploying: {
    file: "docs/operate/deploying.md",
    topic: "payments",
    payload: payment,
    count: (fault, folder) => countInFiles(`${folder}/..`, "paid.ndjson", `"id":"${fault}"`),
  },
  archive: {
    file: "docs/operate/sizing.md",
    topic: "archives",
    payload: (id) => ({ id }),
    count: (fault, folder) => readdirSync(`${folder}/..`).filter((file) => file === `archive-${fault}.gz`).length,
  },
  "http-handler": { file: "docs/tasks/http-handlers.md", topic: "payments", payload: payment },

  "idempotency-key": {
    file: `${RECIPES}/idempotency-key.ts`,
    topic: "messages",
    payload: mail,
    idempotentBy: ({ headers }) => headers.get("idempotency-key"),
  },
  row: {
    file: `${RECIPES}/row.ts`,
    topic: "deposits",
    payload: payment,
    count: (fault, folder) =>
      timesIn(selectNumber(`${folder}/shop.sqlite`, "SELECT total(cents) FROM deposits"), fault),
  },
  mail: { file: `${RECIPES}/mail.ts`, topic: "mails", payload: mail },
  "paid-call": { file: `${RECIPES}/paid-call.ts`, topic: "prompts", payload: (prompt) => ({ prompt }) },
  file: {
    file: `${RECIPES}/file.ts`,
    topic: "exports",
    payload: (fault) => ({ rows: [[fault]] }),
    count: (fault, folder) => countInFiles(`${folder}/../exports`, "*.csv", fault),
  },
  script: {
    file: `${RECIPES}/script.ts`,
    topic: "jobs",
    payload: () => null,
    files: { "../job.sh": 'echo "$1" >> script/effects' },
    count: (fault, folder) => countInFiles(folder, "effects", fault),
  },
  worker: {
    file: `${RECIPES}/renderings.ts`,
    topic: "renderings",
    payload: (fault) => fault,
    files: {
      "worker.js": read(`${RECIPES}/worker.js`),
      "printer.js": `${CALLS} export const isPrinterBusy = () => false, renderAndPrint = (page) => post("/", page);`,
    },
  },
  "several-steps": { file: `${RECIPES}/several-steps.ts`, topic: "orders", payload: payment, steps: 2 },
  invoice: { file: `${RECIPES}/invoices.ts`, topic: "invoices", payload: payment },
  mailbox: { file: `${RECIPES}/mailboxes.ts`, topic: "mailboxes", payload: (id) => ({ id }), idempotentBy: samePut },
  expiring: {
    file: `${RECIPES}/expiring.ts`,
    topic: "codes",
    payload: (to) => ({ to, code: "1", expiresAtMs: Number.MAX_SAFE_INTEGER }),
  },
  debounce: {
    file: `${RECIPES}/debounce.ts`,
    topic: "indexing",
    payload: (id) => ({ id }),
    after: `${FOR_EACH_ID} database.prepare("insert or ignore into documents values (?, 'text', 0)").run(id);`,
    idempotentBy: samePut,
  },

  "failed-order": { file: "docs/tasks/on-failed.md", topic: "orders", payload: () => ({}), files: SHOP },
  "refunded-order": {
    file: REFUND,
    topic: "orders",
    payload: () => ({}),
    files: SHOP,
    followUps: ["refunds"],
  },
  refund: { file: REFUND, topic: "refunds", payload: (order) => order, files: SHOP },

  "batched-requests": { file: `${RECIPES}/batched-requests.ts`, topic: "webhooks", payload: webhook },
  "bulk-api": { file: `${RECIPES}/bulk-api.ts`, topic: "contacts", payload: mail },

  "payments-example": { file: "examples/payments/tasks.ts", topic: "payments", payload: payment },
  "accounts-example": { file: "examples/accounts/tasks.ts", topic: "entries", payload: payment },
  "emails-example": { file: "examples/emails/tasks.ts", topic: "emails", payload: mail },
  "webhooks-example": { file: "examples/webhooks/tasks.ts", topic: "webhooks", payload: webhook },
  "blind-webhooks-example": { file: "examples/webhooks/tasks.ts", topic: "webhooks-blind", payload: webhook },
  "token-sink-example": {
    file: "examples/token-sink/tasks.ts",
    topic: "moves",
    payload: (item) => ({ item, pieces: 1 }),
  },

  schema: format("docs/tasks/payloads.md", "payments", (fault) => ({ ...payment(fault), due: "2027-01-31" })),
  "event-types": format(`${FORMATS}/event-types.ts`, "order-events", (order) => ({ type: "paid", order, cents: 1 })),
  tombstones: format(`${FORMATS}/tombstones.ts`, "profiles", () => ({})),
  "debezium-changes": format(`${FORMATS}/debezium-changes.ts`, "shop.public.customers", () => ({
    op: "c",
    after: {},
    source: { lsn: 7 },
  })),
  "debezium-outbox": format(`${FORMATS}/debezium-outbox.ts`, "outbox.event.order", () => ({}), {
    headers: (id) => ({ id }),
  }),
  "cloud-events": format(`${FORMATS}/cloud-events.ts`, "events", () => ({}), {
    headers: (id) => ({ ce_id: id, ce_source: "/shop", ce_type: "com.example.order.paid" }),
  }),
  envelope: format(
    `${FORMATS}/connect-envelope.ts`,
    "invoices",
    (fault) => ({ payload: { id: FAULTS.indexOf(fault), cents: 1 } }),
    {
      files: { "shop.ts": `${CALLS} export const handle = (_, { id }) => post("/", ${JSON.stringify(FAULTS)}[id]);` },
    },
  ),
  registry: format(`${FORMATS}/schema-registry.ts`, "shipments", () => wireFormat(1, [0])),
  sentry: {
    file: `${RECIPES}/on-failed/sentry.ts`,
    topic: "invoices",
    payload: (customer) => ({ customer }),
    files: { "invoices.ts": `${CALLS} process.env.SENTRY_DSN = ""; export const sendInvoice = (to) => post("/", to);` },
  },
  "import-example": {
    file: "examples/import/src/tasks.ts",
    topic: "imports",
    payload: () => ({ path: "import-example/customers.csv" }),
    followUps: ["import-rows", "import-reports"],
    files: {
      "csv.ts": read("examples/import/src/csv.ts"),
      "store.ts": read("examples/import/src/store.ts"),
      "customers.csv": "email,name\nann@example.org,Ann\nbo@example.org,Bo\ncy@closed.example,Cy",
    },
    count: (fault, folder) =>
      selectNumber(
        `${folder}/../import.sqlite`,
        "SELECT count(*) FROM reports WHERE import = ? AND text LIKE '2 % 1 failed.'",
        fault,
      ),
  },
};

/** test/sdk/postgres/outbox/recipes.servers.test.ts adds the database. */
export const WITH_POSTGRES = {
  pg: { file: "docs/tasks/postgres.md", topic: "deposits", payload: deposit },
  drizzle: {
    file: `${RECIPES}/orms/drizzle-tasks.js`,
    topic: "deposits",
    payload: deposit,
    files: { "schema.js": 'export * from "../schema.js";' },
  },
  Kysely: { file: `${RECIPES}/orms/kysely-tasks.js`, topic: "deposits", payload: deposit },
  Prisma: { file: `${RECIPES}/orms/prisma-tasks.js`, topic: "deposits", payload: deposit },
  "bulk-insert": {
    file: "docs/tasks/batches.md",
    topic: "readings",
    payload: (fault) => ({ sensor: fault, degrees: centsOf(fault) }),
  },
  fences: {
    file: `${RECIPES}/fences.js`,
    topic: "payments",
    payload: payment,
    files: {
      "bank.js": `${CALLS} export const bank = { pay: (id) => post("/paid", id), hasPaid: (id) => has("/paid", id) };`,
    },
  },
} satisfies Record<string, Module>;

/** For test/project/examples/nest.long.test.ts, which installs NestJS. */
export const WITH_NEST = {
  example: {
    file: "examples/nest/src/tasks.ts",
    topic: "deposits",
    payload: payment,
    files: { "ledger.ts": read("examples/nest/src/ledger.ts") },
  },
  application: {
    file: "docs/tasks/application.md",
    topic: "mails",
    payload: mail,
    files: {
      "app.js": `${CALLS} import { Module } from "@nestjs/common";
        export class Mailer { send = ({ to }) => post("/", to); }
        export class AppModule {}
        Module({ providers: [Mailer] })(AppModule);`,
    },
  },
} satisfies Record<string, Module>;

function countInFiles(folder: string, pattern: string, word: string): number {
  const texts = [...new Bun.Glob(pattern).scanSync(folder)].map((file) => readFileSync(join(folder, file), "utf8"));
  return texts.join().split(word).length - 1;
}
