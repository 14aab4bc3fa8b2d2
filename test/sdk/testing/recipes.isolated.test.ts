/** Runs modules of examples/recipes, mostly in a test cell. */
import { afterAll, afterEach, describe, expect, setSystemTime, test } from "bun:test";
import { startTestCell } from "../../../src/sdk/testing/index.ts";
import { withAddresses } from "../../project/docs/effects/modules.ts";
import { recipe } from "../../project/docs/recipes.ts";
import { EmbeddedCell, tasksOf } from "../../support/embedded-cell.ts";
import { importIn, temporaryProject } from "../../support/project.ts";
import { serve } from "../../support/serve.ts";
import { freePort, waitUntil } from "../../support/servers/processes.ts";
import { alsoInNodejs } from "../../support/nodejs/same-tests.ts";

const OPTIONS = { timeoutMs: 60_000 };
const HOUR_MS = 3_600_000;

let respond: (request: Request) => Promise<Response>;
const service = await serve((request) => respond(request));
const project = await temporaryProject("vouch-task-recipes");

afterEach(() => {
  setSystemTime();
});
afterAll(async () => {
  await service.stop();
  await project.remove();
});

const importRecipe = (name: string, url = service.url) =>
  importIn(project, `${name}.ts`, withAddresses(recipe(`${name}.ts`), { url }));

const codes = await importRecipe("expiring");
const indexing = await importRecipe("debounce");
const prompts = await importRecipe("paid-call");
const contacts = await importRecipe("bulk-api");

test("15 mails wait for a mailer that is down for 4 s, and each is sent once", async () => {
  const port = await freePort();
  const { default: mails } = await importRecipe("mail", `http://127.0.0.1:${port}`);
  await using cell = await startTestCell(mails, OPTIONS);
  const addresses = Array.from({ length: 15 }, (_, n) => `${n}@example.org`);
  await cell.sendMany(
    "mails",
    addresses.map((to) => ({ payload: { to, text: "" } })),
  );
  expect(await cell.skip(4_000)).toEqual([]);
  const sent: string[] = [];
  await using _mailer = await serve(
    async (mail) => Response.json(sent.push(((await mail.json()) as { to: string }).to)),
    port,
  );
  expect((await cell.settle()).map(({ result }) => result)).toEqual(Array(15).fill("executed"));
  expect(sent.toSorted()).toEqual(addresses.toSorted());
});

describe("a task that expires", () => {
  /** Runs a task that has an hour left. The provider's response to a POST is 500, and comes after that hour. */
  async function runWithLateFailure({ isSent }: { isSent: boolean }) {
    const expiresAtMs = Date.now() + HOUR_MS;
    let posts = 0;
    respond = async ({ method }) => {
      if (method === "GET") return Response.json(isSent ? [{ reference: "codes/c1" }] : []);
      posts++;
      setSystemTime(expiresAtMs + 1);
      return new Response(null, { status: 500 });
    };
    await using cell = await startTestCell(codes.default, OPTIONS);
    return { ...(await cell.run("codes", { to: "anna", code: "1", expiresAtMs }, { id: "c1" })), posts };
  }

  test("is sent before its deadline, and is dead without a request after it", async () => {
    const sent: unknown[] = [];
    respond = async (request) => Response.json(sent.push(await request.json()));
    await using cell = await startTestCell(codes.default, OPTIONS);
    const run = (id: string, expiresAtMs: number) => cell.run("codes", { to: "anna", code: "1", expiresAtMs }, { id });
    expect(await run("early", Date.now() + HOUR_MS)).toMatchObject({ result: "executed" });
    expect(await run("late", Date.now() - 1)).toMatchObject({ result: "dead", error: { message: "expired" } });
    expect(sent).toEqual([{ reference: "codes/early", to: "anna", code: "1" }]);
  });

  test("is dead if its retry comes after the deadline", async () => {
    expect(await runWithLateFailure({ isSent: false })).toMatchObject({
      result: "dead",
      error: { message: "expired" },
      checks: ["not-executed"],
      posts: 1,
    });
  });

  test("counts as executed if its check finds the effect after the deadline", async () => {
    expect(await runWithLateFailure({ isSent: true })).toMatchObject({ result: "checked", posts: 1 });
  });
});

test("a bulk API refuses each contact once with 429: none is parked, and each is imported once", async () => {
  const refused = new Set<string>();
  const imported: string[] = [];
  respond = async (request) => {
    const emails = ((await request.json()) as { email: string }[]).map(({ email }) => email);
    if (emails.every((email) => refused.has(email))) return Response.json(imported.push(...emails));
    for (const email of emails) refused.add(email);
    return new Response(null, { status: 429, headers: { "retry-after": "600" } });
  };
  await using cell = await startTestCell(contacts.default, OPTIONS);
  const tasks = Array.from({ length: 30 }, (_, n) => ({ payload: { email: `${n}@example.org` } }));
  await cell.sendMany("contacts", tasks);
  expect((await cell.settle()).map(({ result }) => result)).toEqual(Array(30).fill("executed"));
  expect([imported.length, new Set(imported).size]).toEqual([30, 30]);
});

describe("a debounce", () => {
  /** Returns the texts that the search service has stored, in order. `before` runs while a request is in flight. */
  function serveIndex(before: (body: string) => Promise<unknown> = async () => undefined): string[] {
    const stored: string[] = [];
    respond = async (request) => {
      const { body } = (await request.json()) as { body: string };
      await before(body);
      return Response.json(stored.push(body));
    };
    return stored;
  }

  /** The recipe reads the test's clock, which a test cell does not skip. */
  const letTimePass = (ms: number): void => {
    setSystemTime(Date.now() + ms);
  };

  test("indexes the last save of each burst once, when the document has been quiet", async () => {
    const stored = serveIndex();
    await using cell = await startTestCell(indexing.default, OPTIONS);
    for (const body of ["a", "ab", "abc"]) await indexing.save(cell, "bursts", body);
    expect(await cell.skip(35_000)).toEqual([]);
    letTimePass(30_000);
    expect((await cell.settle()).filter(({ coalesced }) => coalesced)).toHaveLength(2);
    expect(stored).toEqual(["abc"]);

    await indexing.save(cell, "bursts", "abcd");
    letTimePass(30_000);
    await cell.settle();
    expect(stored).toEqual(["abc", "abcd"]);
  });

  test("indexes a save that comes during a run, after that run", async () => {
    await using cell = await startTestCell(indexing.default, OPTIONS);
    const stored = serveIndex(async (body) => {
      if (body !== "old") return;
      await indexing.save(cell, "race", "new");
      letTimePass(30_000);
    });
    await indexing.save(cell, "race", "old");
    letTimePass(30_000);
    await cell.settle();
    expect(stored).toEqual(["old", "new"]);
  });
});

describe("a long, paid call", () => {
  const rowOf = async (id: string) => prompts.database.prepare("select state, body from answers where id = ?").get(id);

  test.each([
    ["is repeated after a 429", [429, 200], "executed", "done"],
    ["is dead after a 400", [400], "dead", "dead"],
    ["is parked after a 503", [503], "parked", "parked"],
  ])("%s, and the table says so", async (id, statuses, result, state) => {
    let calls = 0;
    respond = async () => new Response("an answer", { status: statuses[calls++] });
    await using cell = await startTestCell(prompts.default, OPTIONS);
    expect(await cell.run("prompts", { prompt: "" }, { id })).toMatchObject({ result });
    await cell.settle();
    expect([calls, (await rowOf(id)).state]).toEqual([statuses.length, state]);
  });

  test("keeps an answer that was stored before a crash, and does not pay for it again", async () => {
    let calls = 0;
    respond = async () => new Response(`answer ${++calls}`);
    for (const [options, result] of [
      [{ lose: "answer" }, "parked"],
      [{}, "executed"],
    ] as const) {
      await using cell = await startTestCell(prompts.default, OPTIONS);
      expect(await cell.run("prompts", { prompt: "" }, { id: "crash", ...options })).toMatchObject({ result });
      await cell.settle();
      expect([calls, await rowOf("crash")]).toEqual([1, { state: "done", body: "answer 1" }]);
    }
  });

  test("is parked with its progress when its answer stalls", async () => {
    let calls = 0;
    respond = async () => (calls++, new Response(new ReadableStream({ start: (it) => it.enqueue("x".repeat(2_000)) })));
    await using cell = await EmbeddedCell.open();
    await cell.produce("prompts", [{ value: "{}", headers: { "task-id": "stalls" } }]);
    await cell.start(tasksOf({ ...prompts.default, handlerTimeoutMs: 2_000, effectSettleMs: 0 }));
    await waitUntil("the failure", async () => (await rowOf("stalls")) !== undefined, 60_000);
    const body = "the handler ran longer than 2000 ms (handlerTimeoutMs) (at 25 % progress)";
    expect([calls, await rowOf("stalls")]).toEqual([1, { state: "parked", body }]);
  });
});

alsoInNodejs(import.meta.path, /mailer that is down/);
