/** The client's time limits, with a real node behind a proxy that makes its actions slow. The tests wait together. */
import { afterAll, expect, test } from "bun:test";
import { createClient } from "../../../src/sdk/client/index.ts";
import type { ActionProgress } from "../../../src/admin/api/actions.ts";
import { newAuthority } from "../../support/certificates.ts";
import { EmbeddedCell, LOCAL, tasksOf } from "../../support/embedded-cell.ts";
import { waitUntil } from "../../support/servers/processes.ts";
import { runInNode } from "./in-node.ts";

const HOUR_MS = 3_600_000;
const TOMORROW_MS = Date.now() + 24 * HOUR_MS;
const RUNNING = `${JSON.stringify({ state: "running", total: 0, outcomes: {}, tasks: [], text: "" })}\n`;

const cell = await EmbeddedCell.open();
afterAll(() => cell[Symbol.asyncDispose]());
await cell.produce("orders", []);
const node = `http://${(await cell.start(tasksOf(), { httpListen: LOCAL })).httpAddress}`;
const authority = await newAuthority(cell.path);
const { certFile, keyFile } = await authority.issue("proxy");

async function sendDelayed(count: number, url = node): Promise<string[]> {
  const direct = createClient({ node: url, timeoutMs: 90_000 });
  const sent = await direct.sendMany("orders", Array(count).fill({ payload: 1, runAt: Date.now() + HOUR_MS }));
  await waitUntil("the move", async () => (await direct.task(sent.at(-1)!.id)).state === "later", 90_000, 200);
  return sent.map(({ id }) => id);
}

async function act(body: string, url = node): Promise<string> {
  const headers = { "content-type": "application/json" };
  return (await fetch(`${url}/actions`, { method: "POST", headers, body })).text();
}

async function cancelUntilKnown(body: string): Promise<string> {
  for (; ; await Bun.sleep(200)) {
    const answer = await act(body);
    const { state, tasks }: ActionProgress = JSON.parse(answer.trimEnd().split("\n").at(-1)!);
    const [task] = tasks;
    if (state === "done" && task && !task.mayStillRun && !["pending", "stale"].includes(task.outcome)) return answer;
  }
}

async function rescheduleAll(ids: readonly string[], url = node): Promise<ActionProgress> {
  const body = JSON.stringify({ action: "reschedule", topic: "orders", ids, runAt: new Date(TOMORROW_MS), by: "ann" });
  return JSON.parse((await act(body, url)).trimEnd().split("\n").at(-1)!);
}

function proxyOf(lines: (body: string) => AsyncGenerator<string>, hasTls = false): Bun.Server<undefined> {
  return Bun.serve({
    hostname: LOCAL.host,
    port: 0,
    idleTimeout: 0,
    ...(hasTls && { tls: { cert: Bun.file(certFile), key: Bun.file(keyFile) } }),
    fetch: async (request) => new Response(lines(await request.text())),
  });
}

async function* progressFor(ms: number): AsyncGenerator<string> {
  for (const endsAt = performance.now() + ms; performance.now() < endsAt; await Bun.sleep(500)) yield RUNNING;
}

async function* answerAfter13Seconds(body: string): AsyncGenerator<string> {
  const answer = act(body);
  yield* progressFor(13_000);
  yield await answer;
}

test.concurrent("400 reschedules succeed on a node that needs 13 s [long]", async () => {
  using proxy = proxyOf(answerAfter13Seconds);
  const { reschedule } = createClient({ node: proxy.url, timeoutMs: 200_000 });
  const answers = await Promise.all((await sendDelayed(400)).map((id, i) => reschedule("orders", id, TOMORROW_MS + i)));
  expect(answers.map(({ outcome }) => outcome)).toEqual(Array(400).fill("rescheduled"));
});

test.concurrent.each([
  ["without", "esm"],
  ["with", "cjs"],
] as const)("in Node.js %s TLS, a reschedule and a cancel may take 13 s, but not timeoutMs", async (tls, format) => {
  using proxy = proxyOf(answerAfter13Seconds, tls === "with");
  const [moved, dropped] = await sendDelayed(2);
  const options = { node: proxy.url, ...(tls === "with" && { httpCaFile: authority.certFile }) };
  const program = `
    const clientWith = (timeoutMs) => createClient({ ...${JSON.stringify(options)}, timeoutMs });
    const calls = [
      clientWith(200_000).reschedule("orders", "${moved}", ${TOMORROW_MS}),
      clientWith(200_000).cancel("orders", "${dropped}"),
      clientWith(3_000).cancel("orders", "another"),
    ];
    return Promise.all(calls.map((call) => call.then(({ outcome }) => outcome, ({ code }) => code)));`;
  expect(await runInNode(cell.path, format, program)).toEqual(["rescheduled", "cancelled", "unavailable"]);
});

test.concurrent("a request is repeated if the node falls silent in the middle of its answer", async () => {
  let requests = 0;
  using proxy = proxyOf(async function* (body) {
    yield RUNNING;
    if (++requests === 1) await new Promise<never>(() => {});
    // A busy node may be slow, or say that it does not know yet. Neither must cause a third request.
    const answer = cancelUntilKnown(body);
    while ((await Promise.race([answer, Bun.sleep(500)])) === undefined) yield RUNNING;
    yield await answer;
  });
  const [id] = await sendDelayed(1);
  const { outcome } = await createClient({ node: proxy.url, timeoutMs: 200_000 }).cancel("orders", id!);
  expect([outcome, requests]).toEqual(["cancelled", 2]);
});

test.concurrent("timeoutMs ends a call although it shares its request with a younger one", async () => {
  using proxy = proxyOf(() => progressFor(15_000));
  const { cancel } = createClient({ node: proxy.url, timeoutMs: 6_000 });
  const failureOf = (id: string): Promise<unknown> => cancel("orders", id).catch(({ code }) => code);
  // These take all requests, so that the next two calls wait in one batch.
  const first = Array.from({ length: 400 }, (_, i) => failureOf(`first-${i}`));
  await Bun.sleep(500);
  const older = failureOf("older");
  await Bun.sleep(4_000);
  const younger = failureOf("younger");
  expect(await Promise.race([older, Bun.sleep(5_000)])).toBe("unavailable");
  expect(new Set(await Promise.all([...first, younger]))).toEqual(new Set(["unavailable"]));
});

// A caller may repeat each request that takes 10 s, while the decisions of the first one take effect.
test.concurrent("the repeat of a reschedule is never too late, and does not move its tasks again", async () => {
  const ids = await sendDelayed(50);
  const reschedule = (): Promise<ActionProgress> => rescheduleAll(ids);
  const repeats = await Promise.all(Array.from({ length: 12 }, (_, i) => Bun.sleep(40 * i).then(reschedule)));
  expect(repeats.flatMap(({ tasks }) => tasks).find(({ outcome }) => outcome === "too-late")).toBeUndefined();
  expect(await reschedule()).toMatchObject({ sent: 0, outcomes: { rescheduled: 50 } });
});

test.concurrent("a reschedule that has lost to another does not count, although it is not committed yet", async () => {
  await using slow = await EmbeddedCell.open();
  await slow.produce("orders", []);
  const { httpAddress } = await slow.start(tasksOf(), { httpListen: LOCAL, commitIntervalMs: 3_000 });
  const url = `http://${httpAddress}`;
  const ids = await sendDelayed(5, url);
  await Promise.all([1, 2, 3].map(() => rescheduleAll(ids, url)));
  expect(await rescheduleAll(ids, url)).toMatchObject({ sent: 0, total: 5, outcomes: { rescheduled: 5 } });
});
