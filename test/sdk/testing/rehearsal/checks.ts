/** A task module with a topic for each wrong check that the docs describe, and for right ones that look alike. */
import { Database } from "bun:sqlite";
import { randomUUID } from "node:crypto";
import { appendFileSync, existsSync, openSync, readFileSync, writeFileSync } from "node:fs";
import { get, request } from "node:http";
import { connect } from "node:net";
import { DatabaseSync } from "node:sqlite";
import type { CheckAnswer, TaskContext, Task, TaskDefinition } from "vouch";

type Order = Task<{ readonly account: string; readonly order?: string }>;
type Definition = Partial<TaskDefinition<Order["payload"]>>;

const provider = process.env["PROVIDER_URL"]!;
const urlOf = (step: string, name: string, view = ""): string =>
  `${provider}/${step}/${encodeURIComponent(name)}/${view}`;
const answer = (isDone: boolean): CheckAnswer => (isDone ? "executed" : "not-executed");

async function post(step: string, name: string, headers: Record<string, string> = {}): Promise<void> {
  const response = await fetch(urlOf(step, name), { method: "POST", headers });
  if (!response.ok) throw new Error(`${step} failed`, { cause: response });
}

async function has(step: string, name: string, view = ""): Promise<boolean> {
  const { ok, status } = await fetch(urlOf(step, name, view));
  if (ok || status === 404) return ok;
  throw new Error(`the provider cannot say: ${status}`);
}

const pay = ({ reference }: Order): Promise<void> => post("pay", reference);
const isPaid = async ({ reference }: Order, view = ""): Promise<CheckAnswer> =>
  answer(await has("pay", reference, view));
const statusOf = async ({ reference }: Order): Promise<number> => (await fetch(urlOf("pay", reference))).status;
const inTurn =
  (...steps: ((task: Order, context: TaskContext) => unknown)[]) =>
  async (task: Order, context: TaskContext): Promise<void> => {
    for (const step of steps) await step(task, context);
  };

const setFile = ({ id }: Order): void => writeFileSync(`${id}.flag`, "");
const hasFile = ({ id }: Order): CheckAnswer => answer(existsSync(`${id}.flag`));
const database = new Database("flags.sqlite");
database.run("pragma busy_timeout = 5000; create table if not exists flags (task text)");
const setRow = ({ id }: Order): unknown => database.query("insert into flags values (?)").run(id);
const hasRow = ({ id }: Order): CheckAnswer =>
  answer(database.query("select 1 from flags where task = ?").get(id) !== null);
const sql = new Bun.SQL("sqlite://flags.sqlite");
const ofNode = new DatabaseSync("flags.sqlite", { timeout: 5_000 });
const tagged = ofNode.createTagStore();
const redis = process.env["REDIS_URL"] === undefined ? null : new Bun.RedisClient(process.env["REDIS_URL"]);
/** Sends each text after the answer to the one before, as a driver does. */
const talk =
  (...texts: string[]) =>
  async (): Promise<void> => {
    const socket = connect(Number(process.env["SOCKET_PORT"]), "127.0.0.1");
    for (const text of texts) await new Promise((resolve) => socket.once("data", resolve).write(text));
    socket.destroy();
  };
const inMemory = new Set<string>();
const ship = ({ reference }: Order): Promise<void> => post("ship", reference);
const sendReceipt = (_: Order, { send }: TaskContext): unknown => send("receipts", {});
const withFollowUps = (ofHandler: typeof sendReceipt, ofCheck = ofHandler): Definition => ({
  execute: inTurn(pay, ofHandler),
  async check(task, context) {
    const found = await isPaid(task);
    if (found === "executed") await ofCheck(task, context);
    return found;
  },
});
const byId: Definition = {
  execute: ({ id }) => post("pay", id),
  check: async ({ id }) => answer(await has("pay", id)),
};

const definitions: Readonly<Record<string, Definition>> = {
  right: {},
  replica: { check: (task) => isPaid(task, "lagging") },
  cache: { check: (task) => isPaid(task, "cached") },
  "ok-or-not": { check: async (task) => answer((await statusOf(task)) === 200) },
  "all-but-404": { check: async (task) => answer((await statusOf(task)) !== 404) },
  catch: { check: (task) => isPaid(task).catch(() => "not-executed") },
  "mistyped-path": { check: async ({ reference }) => answer(await has("pays", reference)) },
  "file-after": { execute: inTurn(pay, setFile), check: hasFile },
  "file-before": { execute: inTurn(setFile, pay), check: hasFile },
  "row-after": { execute: inTurn(pay, setRow), check: hasRow },
  "row-before": { execute: inTurn(({ id }) => sql`insert into flags values (${id})`, pay), check: hasRow },
  "statement-after": {
    execute: inTurn(pay, ({ id }) => ofNode.prepare("insert into flags values (?)").run(id)),
    check: hasRow,
  },
  "tagged-before": { execute: inTurn(({ id }) => tagged.run`insert into flags values (${id})`, pay), check: hasRow },
  "mail-then-flag": { execute: inTurn(talk("DATA\r\n", "Hello\r\n.\r\n"), setFile), check: hasFile },
  "driver-then-flag": { execute: inTurn(talk("charge"), setFile), check: hasFile },
  unseen: { execute: ({ id }) => void openSync(`${id}.flag`, "w"), check: hasFile },
  "redis-after": {
    execute: inTurn(pay, ({ id }) => redis!.set(id, "1")),
    check: async ({ id }) => answer((await redis!.get(id)) !== null),
  },
  "in-memory": { execute: inTurn(pay, ({ id }) => inMemory.add(id)), check: ({ id }) => answer(inMemory.has(id)) },
  "random-reference": {
    execute: () => post("pay", randomUUID()),
    check: async () => answer(await has("pay", randomUUID())),
  },
  accepted: {
    execute: ({ reference }) => post("accept", reference),
    check: async ({ reference }) => answer(await has("accept", reference, "refusing")),
  },
  queued: {
    execute: ({ reference }) => post("enqueue", reference),
    check: async ({ reference }) => answer(await has("enqueue", reference, "lagging")),
  },
  "first-of-two": { execute: inTurn(pay, ship) },
  "last-of-two": { execute: inTurn(ship, pay) },
  "by-content": {
    execute: ({ payload }) => post("pay", payload.account),
    check: async ({ payload }) => answer(await has("pay", payload.account)),
  },
  "by-id": byId,
  "by-id-too": byId,
  "always-executed": { check: () => "executed" },
  boolean: { check: ({ reference }) => has("pay", reference) as never },
  "not-awaited": { execute: (task) => void pay(task) },
  "no-follow-up": { execute: inTurn(pay, sendReceipt) },
  "node-http": {
    execute: inTurn(
      ({ reference }) => new Promise((resolve) => request(urlOf("pay", reference), { method: "POST" }, resolve).end()),
      ship,
    ),
    check: ({ reference }) =>
      new Promise((resolve, reject) => {
        get(urlOf("pay", reference), (response) => resolve(answer(response.resume().statusCode === 200))).on(
          "error",
          reject,
        );
      }),
  },
  "follow-up": withFollowUps(sendReceipt),
  "renamed-follow-up": withFollowUps(sendReceipt, (_, { send }) => send("receipts", {}, { name: "receipt" })),
  "random-follow-up": withFollowUps((_, { send }) => send("receipts", {}, { id: randomUUID() })),
  "unnamed-follow-ups": withFollowUps(inTurn(sendReceipt, sendReceipt)),
  "keyed-follow-up": withFollowUps(({ id }, { send }) => send("key-id", {}, { key: id, name: randomUUID() })),
  filtered: { filter: ({ headers }) => "type" in headers },
  "lagging-unknown": {
    check: async (task) => ((await isPaid(task, "lagging")) === "executed" ? "executed" : "unknown"),
  },
  "several-steps": {
    execute: inTurn(async (task) => (await has("ship", task.reference)) || ship(task), pay),
  },
  "idempotent-first": { execute: inTurn(({ id }) => post("ship", id, { "Idempotency-Key": id }), pay) },
  "one-transaction": {
    execute: ({ id }) =>
      sql.begin(async (transaction) => {
        for (const row of [id, `${id} too`]) await transaction`insert into flags values (${row})`;
      }),
    check: hasRow,
  },
  appended: {
    execute: ({ id }) => appendFileSync("ledger", `${id}\n`),
    check: ({ id }) => answer(existsSync("ledger") && readFileSync("ledger", "utf8").includes(`${id}\n`)),
  },
  "own-id": { taskId: ({ value }) => (JSON.parse(String(value)) as Order["payload"]).order },
  "key-id": { taskId: "key" },
  broken: { execute: ({ reference }) => post("broken", reference) },
  "check-down": { check: () => Promise.reject(new Error("no route")) },
  "no-check": { check: undefined, onError: "retry" },
};

console.log("a module may write to standard output");

export default Object.entries(definitions).map(([topic, own]) => ({
  topic,
  onUnknown: "park",
  execute: pay,
  check: (task: Order) => isPaid(task),
  ...own,
}));
