import { expect, test } from "bun:test";
import { join } from "node:path";
import { COMMAND_NAMES, loadCommands } from "../../src/cli/commands.ts";
import { actionCommands } from "../../src/cli/operate/actions.ts";
import { temporaryFolder } from "../support/servers/processes.ts";
import { refusingBroker } from "./refusing-broker.ts";

const ENTRY = join(import.meta.dir, "../../node.ts");

test("each command is listed under its own name, and no action is missing", async () => {
  expect((await loadCommands()).map(({ name }) => name)).toEqual([...COMMAND_NAMES]);
  expect(actionCommands.filter(({ name }) => !COMMAND_NAMES.includes(name))).toEqual([]);
});

test.concurrent.each(["health", "status", "task a", "list mails", "history", "failed", "cancel mails a"])(
  "vouch %s asks a node without loading a node's code, or the clients of Kafka and ZooKeeper",
  async (command) => {
    await using folder = await temporaryFolder("vouch-modules");
    const preload = join(folder.path, "list-modules.ts");
    await Bun.write(preload, 'process.on("exit", () => console.log(Object.keys(require.cache).join("\\n")));');
    let requests = 0;
    const fetch = (): Response => new Response(String(++requests), { status: 500 });
    using node = Bun.serve({ hostname: "127.0.0.1", port: 0, fetch });
    const argv = [...command.split(" "), "--http-listen", node.url.host];
    const modules = await Bun.$`${process.execPath} --preload ${preload} ${ENTRY} ${argv}`.nothrow().text();
    expect(requests).toBeGreaterThan(0);
    expect(modules).toContain("src/cli/cli.ts");
    expect(modules.match(/.*(src\/node\/lifecycle|kafkajs|node-zookeeper-client)\/.*/)?.[0]).toBeUndefined();
  },
);

const PROVIDERS = {
  "token.ts": `import { parseJson } from "vouch"; import { enqueue } from "vouch/postgres";`,
  "token.cjs": `const { parseJson } = require("vouch"); const { enqueue } = require("vouch/postgres");`,
};

for (const [file, imports] of Object.entries(PROVIDERS))
  test.concurrent.each(["produce mails", "status --coordinator kafka"])(
    `the token provider ${file} can load vouch in "vouch %s", which loads no task module`,
    async (command) => {
      await using folder = await temporaryFolder("vouch-provider");
      const provider = join(folder.path, file);
      await Bun.write(provider, `${imports} console.log(typeof parseJson, typeof enqueue); process.exit();`);
      using broker = refusingBroker();
      const login = ["--kafka-sasl-mechanism", "oauthbearer", "--kafka-oauth-provider", provider];
      const argv = [...command.split(" "), "--kafka-brokers", broker.address, ...login];
      const { stdout, stderr } = await Bun.$`echo 1 | ${process.execPath} --no-install ${ENTRY} ${argv}`
        .nothrow()
        .quiet();
      expect(stdout.toString(), stderr.toString()).toBe("function function\n");
    },
  );
