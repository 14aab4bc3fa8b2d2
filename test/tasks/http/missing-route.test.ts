/** During a deploy, an ingress has no route to the service. That says nothing about the tasks. */
import { expect, test } from "bun:test";
import { httpTasks } from "../../../src/definitions.ts";
import { startTestCell } from "../../../src/sdk/testing/index.ts";
import { SILENT } from "../../sdk/postgres/support.ts";

test("an ingress answers 404 for 15 s: each of 600 tasks is retried, and executed once", async () => {
  let hasRoute = false;
  const paid: (string | null)[] = [];
  using ingress = Bun.serve({
    hostname: "127.0.0.1",
    port: 0,
    fetch({ headers }) {
      if (!hasRoute) return new Response("default backend - 404", { status: 404 });
      return new Response(String(paid.push(headers.get("idempotency-key"))));
    },
  });
  const tasks = httpTasks({ topic: "payments", execute: ingress.url, onUnknown: "park" });
  await using cell = await startTestCell(tasks, { logger: SILENT, timeoutMs: 120_000 });
  await cell.sendMany(
    "payments",
    Array.from({ length: 600 }, () => ({ payload: {} })),
  );
  expect(await cell.skip(15_000)).toEqual([]);
  hasRoute = true;
  expect((await cell.settle()).map(({ result }) => result)).toEqual(Array(600).fill("executed"));
  expect([paid.length, new Set(paid).size]).toEqual([600, 600]);
});
