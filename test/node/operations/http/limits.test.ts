import { expect, test } from "bun:test";
import { getJson } from "../../../../src/admin/requests/node-request.ts";
import { BURST, Limits, REQUESTS_PER_SECOND, STREAMS_MAX } from "../../../../src/node/operations/http/limits.ts";
import { HttpError, json, type Route } from "../../../../src/node/operations/http/route.ts";
import { VouchError } from "../../../../src/util/errors.ts";
import { until } from "../../../support/until.ts";
import { TestPort } from "./port.ts";

const FOREIGN = { origin: "https://shop.example" };

test("a caller gets a burst and then a steady rate, whatever others do", () => {
  let now = 0;
  const limits = new Limits(() => now);
  const admitted = (address: string, mayAct = false, acts = false): number =>
    Array.from({ length: 1_000 }).filter(() => {
      try {
        limits.countRequest({ address, mayAct, acts });
        return true;
      } catch {
        return false;
      }
    }).length;
  expect([admitted("a"), admitted("a")]).toEqual([BURST, 0]);
  expect([admitted("b"), admitted("a", true), admitted("a", true, true)]).toEqual([BURST, BURST, BURST]);
  now += 1_000;
  expect(admitted("a")).toBe(REQUESTS_PER_SECOND);
  now += 3_600_000;
  expect(admitted("a")).toBe(BURST);
});

test("a flood gets 429, and neither the probes, the status nor an operator's action do", async () => {
  await using port = new TestPort({ isDev: true });
  let refused: Response | undefined;
  await until(
    async () => {
      const answers = await Promise.all(Array.from({ length: 100 }, () => port.fetch("/look", { headers: FOREIGN })));
      refused = answers.find(({ ok }) => !ok);
      return refused !== undefined;
    },
    { timeoutMs: 10_000 },
  );
  expect([refused!.status, refused!.headers.get("retry-after")]).toEqual([429, "1"]);
  const paths = ["/livez", "/readyz", "/status"].flatMap((path) => Array<string>(20).fill(path));
  const answers = await Promise.all([
    ...paths.map((path) => port.get(path, FOREIGN)),
    port.get("/look"),
    port.post("/act"),
  ]);
  expect(answers.filter(({ code }) => code !== 200)).toEqual([]);
});

test("a command that gets 429 asks again if it has the time", async () => {
  let asked = 0;
  const respond = (): Response => {
    if (++asked < 3) throw new HttpError(429, "too many", { "retry-after": asked === 1 ? "60" : "0.01" });
    return json({ asked });
  };
  await using port = new TestPort({ routes: [{ path: "/busy", access: "read", respond }] });
  const ask = () => getJson(`http://127.0.0.1:${port.port}`, "/busy", 10_000);
  expect(await ask()).toMatchObject({ error: "answered 429: too many", refusal: 429 });
  expect(await ask()).toMatchObject({ error: "", body: { asked: 3 } });
});

test("open streams are limited, and a caller who leaves makes room", async () => {
  await using port = new TestPort({ isDev: true });
  const leaving = new AbortController();
  const watch = (): Promise<Response> => port.fetch("/watch", { headers: FOREIGN, signal: leaving.signal });
  const open = await Promise.all(Array.from({ length: STREAMS_MAX }, watch));
  expect(open.every(({ ok }) => ok)).toBe(true);
  const refused = await watch();
  expect([refused.status, refused.headers.get("retry-after"), port.streams]).toEqual([429, "5", STREAMS_MAX]);
  expect((await port.fetch("/watch", { signal: leaving.signal })).status).toBe(200);
  leaving.abort();
  await until(() => port.streams === 0);
  const again = await port.fetch("/watch", { headers: FOREIGN });
  expect(again.status).toBe(200);
  await again.body!.cancel();
});

test("closing the port ends its streams, and HEAD begins none", async () => {
  const port = new TestPort();
  expect([(await port.fetch("/watch", { method: "HEAD" })).status, port.streams]).toEqual([200, 0]);
  const reading = (await port.fetch("/watch")).text().catch(() => "");
  expect(port.streams).toBe(1);
  await port[Symbol.asyncDispose]();
  await reading;
  await until(() => port.streams === 0);
});

test("a stream that fails before its first chunk answers with the error, and takes no room", async () => {
  const chunks: AsyncIterable<string> = {
    [Symbol.asyncIterator]: () => ({ next: () => Promise.reject(new VouchError("unavailable", "no broker")) }),
  };
  const failing: Route = { path: "/failing", access: "read", respond: (call) => call.stream("text/plain", chunks) };
  await using port = new TestPort({ routes: [failing] });
  for (let round = 0; round <= STREAMS_MAX; round++)
    expect(await port.get("/failing")).toEqual({ code: 503, body: '{"error":"no broker"}' });
});

test("a stream may be silent for longer than an idle connection [long]", async () => {
  async function* slow(): AsyncGenerator<string> {
    yield "first ";
    await Bun.sleep(16_000);
    yield "last";
  }
  const route: Route = { path: "/slow", access: "read", respond: (call) => call.stream("text/plain", slow()) };
  await using port = new TestPort({ routes: [route] });
  expect((await port.get("/slow")).body).toBe("first last");
});
