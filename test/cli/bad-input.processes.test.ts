import { beforeEach, expect, test } from "bun:test";
import { existsSync, readdirSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { openEmbeddedTaskLog } from "../../src/backends/task-log/embedded/embedded-task-log.ts";
import { freePort, temporaryFolder } from "../support/servers/processes.ts";
import { type CommandResult, vouch } from "../support/vouch-command.ts";

let folder = "";
beforeEach(async () => {
  folder = (await temporaryFolder("vouch-bad-input")).path;
});

function file(name: string, text: string): string {
  const path = join(folder, name);
  writeFileSync(path, text);
  return path;
}

const goodTasks = (): string =>
  file("tasks.ts", 'export default { topic: "t", onUnknown: "park", onError: "retry", execute() {} };');

function expectReadable({ err }: CommandResult): void {
  expect(err).not.toMatch(/^\s+at .+:\d+:\d+/m);
  expect(err).not.toMatch(/undefined|\[object|NaN/);
  for (const line of err.split("\n")) {
    for (const part of line.split(": ")) if (part.length > 20) expect(line.split(part).length).toBe(2);
  }
}

test("all wrong options are reported at once, with exit code 2, before the node opens anything", async () => {
  const dataDir = join(folder, "data");
  const line =
    `run ${goodTasks()} --data-dir ${dataDir} --lease 5 --concurrency many --peer-listen here --single-node ` +
    "--min-in-sync 3 --isolation-grace-ms 1 --kafka-brokers localhost:9092 --coordinator zookeeper";
  const result = await vouch(line.split(" "));
  expect(result.code).toBe(2);
  expect(result.out).toBe("");
  expect(result.err.split("\n").slice(0, 8)).toEqual([
    "6 configuration errors:",
    "  - --lease: no such option; did you mean --lease-ms?",
    '  - --peer-listen: expected host:port with a port between 0 and 65535, got "here"',
    '  - --concurrency: expected a whole number between 1 and 100000, got "many"',
    expect.stringContaining(
      "--kafka-brokers (KAFKA_BROKERS) and --zookeeper (ZOOKEEPER_CONNECT) need each other: expected both or neither, got ",
    ),
    "  - --single-node is a cell of one node: expected --min-in-sync 1, got 3",
    expect.stringMatching(
      /a leader's death must not abort running handlers: .* expected at least 13500 ms, got 2001 ms$/,
    ),
    '("vouch run --help" lists the options.)',
  ]);
  expect(existsSync(dataDir)).toBe(false);
  expectReadable(result);
});

test("all wrong task modules are reported at once, with exit code 2, before the node opens anything", async () => {
  const dataDir = join(folder, "data");
  const throws = file("throws.ts", '\nthrow new Error("PAYMENT_URL is not set");');
  const idle = file("idle.ts", 'export default { topic: "a", onUnknown: "park", onError: "retry" };');
  const silent = file("silent.ts", 'export default { topic: "b", execute() {} };');
  const gone = join(folder, "gone.ts");
  const result = await vouch(["run", throws, idle, silent, gone, "--data-dir", dataDir]);
  expect(result.code).toBe(2);
  expect(
    result.err
      .replace(/:2:\d+\)/, ":2)")
      .split("\n")
      .slice(0, 5),
  ).toEqual([
    "4 task module errors:",
    `  - ${throws}: throws while it is imported: PAYMENT_URL is not set (at ${throws}:2)`,
    `  - ${idle}: execute: expected a function, got nothing`,
    `  - ${silent}: onUnknown: expected "execute", "drop" or "park", got nothing; it says what happens to a task of ` +
      'which nobody knows whether it ran, and has no default. Beside "park" or "drop", write a check or onError too',
    `  - ${gone}: no such file (looked for ${gone})`,
  ]);
  expect(existsSync(dataDir)).toBe(false);
});

test.each([
  ["--http-listen", "--peer-listen"],
  ["--peer-listen", "--http-listen"],
])("%s on a port that is in use is refused with exit code 2", async (option, other) => {
  const holder = Bun.listen({ hostname: "127.0.0.1", port: 0, socket: { data() {} } });
  try {
    const address = `127.0.0.1:${holder.port}`;
    const own = ["--data-dir", folder, "--single-node", option, address, other, "127.0.0.1:0"];
    const result = await vouch(["run", goodTasks(), ...own]);
    expect(result.code).toBe(2);
    expect(result.err).toStartWith(`${option} ${address} cannot be opened: another process has this port; choose`);
    expect(readdirSync(folder).filter((name) => name.includes("sqlite"))).toEqual([]);
    expectReadable(result);
  } finally {
    holder.stop(true);
  }
});

test("a data directory that cannot be created or used is refused with exit code 2, and its files are left alone", async () => {
  const listen = ["--single-node", "--peer-listen", "127.0.0.1:0", "--http-listen", "off"];
  const below = join(file("plain", "a file"), "data");
  const blocked = await vouch(["run", goodTasks(), "--data-dir", below, ...listen]);
  expect(blocked.code).toBe(2);
  expect(blocked.err).toContain(`the data directory ${below} cannot be created: ENOTDIR`);
  expectReadable(blocked);

  const damaged = file("coordinator-default.sqlite", "this is no database. ".repeat(100));
  const refused = await vouch(["run", goodTasks(), "--data-dir", folder, ...listen]);
  expect(refused.code).toBe(2);
  expect(refused.err).toContain(`${damaged} cannot be used: file is not a database`);
  expectReadable(refused);
  expect(await Bun.file(damaged).text()).toStartWith("this is no database");
  const looked = await vouch(["status", "--data-dir", folder]);
  expect([looked.code, looked.out]).toEqual([2, ""]);
  expect(looked.err).toContain(damaged);
});

test("status of a cell without nodes ends with exit code 3 and names the cell", async () => {
  const nowhere = join(folder, "nowhere");
  const text = await vouch(["status", "--data-dir", nowhere, "--cell", "paymnts"]);
  expect([text.code, text.out]).toEqual([3, ""]);
  expect(text.err).toBe(
    `no node of cell "paymnts" is registered in ${nowhere}: is a node running, and is --cell the right name?\n`,
  );
  expect(existsSync(nowhere)).toBe(false);
  const json = await vouch(["status", "--data-dir", nowhere, "--json"]);
  expect(json.code).toBe(3);
  expect(JSON.parse(json.out)).toMatchObject({ leader: null, members: [], sentence: "No node answers" });
});

test("status and produce without a running server end with exit code 3 and name the address", async () => {
  const port = await freePort();
  const address = `127.0.0.1:${port}`;
  const [status, node, produce, onKafka] = await Promise.all([
    vouch(["status", "--zookeeper", address, "--timeout-ms", "700"]),
    vouch(["status", "--node", `http://${address}`, "--timeout-ms", "700"]),
    vouch(["produce", "t", "--count", "1", "--kafka-brokers", address]),
    vouch(["status", "--coordinator", "kafka", "--kafka-brokers", address]),
  ]);
  expect([status.code, node.code, produce.code, onKafka.code]).toEqual([3, 3, 3, 3]);
  expect(onKafka.err).toContain("; to ask a node directly, give --node\n");
  expect([status.out, node.out, produce.out]).toEqual(["", "", ""]);
  // On a busy machine, a try can run out of time before it is refused.
  expect(status.err.split("\n").filter((line) => !line.includes("does not answer the handshake"))).toEqual([
    expect.stringMatching(new RegExp(`^ZooKeeper ${address}: connect ECONNREFUSED ${address} \\(try \\d\\)$`)),
    `ZooKeeper ${address} did not answer within 700 ms; to ask a node directly, give --node`,
    "",
  ]);
  expect(node.err).toContain(`http://${address}: `);
  expect(produce.err).toContain(`connect ECONNREFUSED ${address}`);
  for (const result of [status, node, produce]) expectReadable(result);
  const misspelt = await vouch(["status", "--node", `htp://${address}`]);
  expect(misspelt.code).toBe(2);
  expect(misspelt.err).toContain(
    `1 configuration error:\n  - --node: expected a URL such as http://127.0.0.1:7480, got "htp://${address}"\n`,
  );
});

test("produce stops at a malformed line, names it and says how many tasks were written", async () => {
  const produce = (input: string, ...more: string[]): Promise<CommandResult> =>
    vouch(["produce", "t", "--data-dir", folder, "--batch", "2", ...more], input);
  const good = Array.from({ length: 5 }, (_, n) => JSON.stringify({ value: n, id: `id-${n}` }));
  const broken = await produce([...good, '{"value": 6', ...good].join("\n"));
  expect([broken.code, broken.out]).toEqual([2, ""]);
  expect(broken.err).toMatch(
    /^standard input, line 6: expected a JSON object, got no JSON \(.+\) \(4 task\(s\) were written to t before this, in the embedded log in .+\)\n/,
  );
  const path = file("tasks.ndjson", '{"value":1,"task":"x"}\n');
  const misspelt = await vouch(["produce", "t", path, "--data-dir", folder]);
  expect(misspelt.code).toBe(2);
  expect(misspelt.err).toStartWith(
    `${path}, line 1: unknown key "task"; expected only value, text, base64, id, key, runAt, urgent, headers, partition (0 task(s) were written`,
  );
  const elsewhere = await produce('{"value":1,"partition":99}\n');
  expect(elsewhere.code).toBe(2);
  expect(elsewhere.err).toContain('standard input, line 1: "partition": expected a whole number from 0 to 5, got 99');
  const topic = await vouch(["produce", "my tasks", "--count", "1", "--data-dir", folder]);
  expect(topic.code).toBe(2);
  expect(topic.err).toContain('<topic>: expected 1 to 249 letters, digits, ".", "_" or "-", got "my tasks"');
  for (const result of [broken, misspelt, elsewhere, topic]) expectReadable(result);
  expect(await recordsOf("t")).toBe(4);
});

async function recordsOf(topic: string): Promise<number> {
  const log = openEmbeddedTaskLog({ directory: folder });
  try {
    return (await log.admin().groupOffsets("any", topic)).reduce((sum, { logEnd }) => sum + logEnd, 0);
  } finally {
    await log.close();
  }
}
