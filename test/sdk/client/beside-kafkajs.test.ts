import { expect, test } from "bun:test";
import { mkdtempSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { runInNode } from "./in-node.ts";

test("the client uses the application's copy of kafkajs, and changes none of its classes", async () => {
  const program = `
    const loaded = () => Object.keys(require.cache).filter((path) => path.includes("/node_modules/kafkajs/"));
    const atImport = loaded().length;
    require("kafkajs");
    const methods = () => loaded().flatMap((path) =>
      Object.entries(Object.getOwnPropertyDescriptors(require(path).prototype ?? {}))
        .map(([name, { value }]) => [path + " " + name, value]));
    const before = new Map(methods());

    const broker = require("node:net").createServer((socket) => socket.destroy());
    await new Promise((resolve) => broker.listen(0, "127.0.0.1", resolve));
    const asked = require("node:events").once(broker, "connection");
    const client = createClient({ kafkaBrokers: "127.0.0.1:" + broker.address().port, timeoutMs: 1000 });
    await Promise.all([asked, client.send("t", 1).catch(() => {})]);
    await client.close();
    broker.close();

    const users = require.cache[require.resolve("kafkajs")];
    const library = Object.values(require.cache).find(({ filename }) => filename.endsWith("/lib/library.cjs"));
    const changed = methods().filter(([name, value]) => before.get(name) !== value).map(([name]) => name);
    return { atImport, shared: library.children.includes(users), changed };`;
  const folder = mkdtempSync(join(tmpdir(), "vouch-client-"));
  try {
    expect(await runInNode(folder, "cjs", program)).toEqual({ atImport: 0, shared: true, changed: [] });
  } finally {
    rmSync(folder, { recursive: true });
  }
});
