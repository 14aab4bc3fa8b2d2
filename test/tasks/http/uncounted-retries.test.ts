/** R23i: a request that has never reached an HTTP handler is repeated, and uses no attempt. */
import { expect, test } from "bun:test";
import { freePorts } from "../../../src/cli/demo/cell.ts";
import { httpTasks } from "../../../src/definitions.ts";
import { startTestCell } from "../../../src/sdk/testing/index.ts";

const ONCE = { topic: "payments", onUnknown: "park", retry: { attempts: 1, delaysMs: [] } } as const;
const OPTIONS = { timeoutMs: 60_000 };

test("a service is stopped for 3 s: each of nine tasks with one attempt reaches it once when it is back", async () => {
  const [port] = freePorts(1);
  await using cell = await startTestCell(httpTasks({ ...ONCE, execute: `http://127.0.0.1:${port}/pay` }), OPTIONS);
  for (let task = 0; task < 9; task++) await cell.send("payments", {});
  expect(await cell.skip(3_000)).toEqual([]);
  const keys: (string | null)[] = [];
  using _ = Bun.serve({
    hostname: "127.0.0.1",
    port: port!,
    fetch: ({ headers }) => new Response(String(keys.push(headers.get("idempotency-key")))),
  });
  expect((await cell.settle()).map(({ result }) => result)).toEqual(Array(9).fill("executed"));
  expect([keys.length, new Set(keys).size]).toEqual([9, 9]);
});

test("`headers` throws twice, which uses no attempt, and then the service answers 401, which uses one", async () => {
  let [tokens, requests] = [0, 0];
  using service = Bun.serve({
    hostname: "127.0.0.1",
    port: 0,
    fetch: () => new Response(String(++requests), { status: 401 }),
  });
  const headers = (): Record<string, string> => {
    if (++tokens <= 2) throw new Error("the token server is down");
    return {};
  };
  await using cell = await startTestCell(httpTasks({ ...ONCE, execute: service.url, headers }), OPTIONS);
  expect((await cell.run("payments", {})).result).toBe("dead");
  expect([tokens, requests]).toEqual([3, 1]);
});
