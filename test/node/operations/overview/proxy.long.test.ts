import { expect, test } from "bun:test";
import { join } from "node:path";

test("a node asks the others directly, so the proxy of its handlers does not get the token", async () => {
  const proxied: (string | null)[] = [];
  using proxy = Bun.serve({
    hostname: "127.0.0.1",
    port: 0,
    fetch: ({ headers }) => (proxied.push(headers.get("authorization")), new Response("", { status: 502 })),
  });
  using peer = Bun.serve({ hostname: "127.0.0.1", port: 0, fetch: () => new Response("", { status: 503 }) });
  // This is 127.0.0.1, in a spelling that Vouch takes for another machine.
  const address = `[::ffff:7f00:1]:${peer.port}`;
  await using child = Bun.spawn([process.execPath, join(import.meta.dir, "proxied-node.ts"), address], {
    env: { HTTP_PROXY: proxy.url.origin },
  });
  expect([await child.exited, proxied]).toEqual([0, []]);
});
