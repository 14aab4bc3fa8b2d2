import { expect, test } from "bun:test";
import { createClient } from "../../../src/sdk/client/index.ts";
import { EmbeddedCell, LOCAL, tasksOf } from "../../support/embedded-cell.ts";
import { until } from "../../support/until.ts";

const TASKS = 1_000_000;
const REQUEST_MS = 30;

test("a million tasks go through one sendMany at 30 ms for each request, and each runs once", async () => {
  await using cell = await EmbeddedCell.open();
  await cell.produce("orders", [], 2);
  const runs = new Uint8Array(TASKS);
  const execute = ({ payload }) => {
    runs[payload]++;
  };
  const { httpAddress } = await cell.start(tasksOf({ execute }), { httpListen: LOCAL });
  let requests = 0;
  using proxy = Bun.serve({
    hostname: LOCAL.host,
    port: 0,
    async fetch(request) {
      requests++;
      const [body] = await Promise.all([request.text(), Bun.sleep(REQUEST_MS)]);
      const headers = { "content-type": "application/json" };
      return fetch(`http://${httpAddress}${new URL(request.url).pathname}`, { method: "POST", headers, body });
    },
  });
  const client = createClient({ node: proxy.url.origin });
  const tasks = Array.from({ length: TASKS }, (_, i) => ({ id: i, payload: i }));
  expect(await client.sendMany("orders", tasks)).toHaveLength(TASKS);
  await client.close();
  // The requests alone have taken as long as the default timeout.
  expect(requests * REQUEST_MS).toBeGreaterThanOrEqual(30_000);
  await until(() => !runs.includes(0), { everyMs: 100 });
  expect(runs.every((count) => count === 1)).toBe(true);
});
