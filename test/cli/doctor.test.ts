/** What `vouch doctor` does without real servers. test/system/e2e/kafka has the rest. */
import { afterAll, expect, test } from "bun:test";
import { existsSync, mkdtempSync, readFileSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { type Certificate, newAuthority } from "../support/certificates.ts";
import { refusingBroker } from "./refusing-broker.ts";
import { runHere } from "./run-here.ts";

const folder = mkdtempSync(join(tmpdir(), "vouch-doctor-"));
afterAll(() => rmSync(folder, { recursive: true }));

function file(name: string, text: string): string {
  writeFileSync(join(folder, name), text);
  return join(folder, name);
}

const tasks = file(
  "tasks.ts",
  'export default { topic: "orders", onUnknown: "park", onError: "retry", execute() {} };',
);

function silentServer(): { readonly address: string } & Disposable {
  const server = Bun.listen({ hostname: "127.0.0.1", port: 0, socket: { data() {} } });
  return { address: `127.0.0.1:${server.port}`, [Symbol.dispose]: () => server.stop(true) };
}

/** Runs the script with tools that print their arguments. */
async function callsOf(script: string, environment: Record<string, string>): Promise<string[][]> {
  const tools = ["kafka-topics.sh", "kafka-acls.sh"].map((name) => `${name}() { printf '%s\\0' "$@" END; }`);
  const path = file("script.sh", `${tools.join("\n")}\n${script}`);
  const output = await Bun.$`bash ${path}`
    .env({ PATH: process.env["PATH"], ...environment })
    .cwd(folder)
    .text();
  return output
    .split("\0END\0")
    .slice(0, -1)
    .map((call) => call.split("\0"));
}

test("silent servers are problems, and what depends on them is not checked", async () => {
  using kafka = silentServer();
  using zookeeper = silentServer();
  const servers = ["--kafka-brokers", kafka.address, "--zookeeper", zookeeper.address];
  const { code, out } = await runHere(["doctor", tasks, ...servers, "--timeout-ms", "200"]);
  expect(out).toContain(`PROBLEM      Kafka ${kafka.address}: no answer within 200 ms`);
  expect(out).toContain(`PROBLEM      ZooKeeper ${zookeeper.address}: `);
  expect(out).toEndWith("\n2 problems, no warnings, 1 not checked\n");
  expect(code).toBe(1);
});

test("a silent token service is not taken for a silent broker alone", async () => {
  using server = silentServer();
  const servers = ["--kafka-brokers", server.address, "--zookeeper", server.address, "--timeout-ms", "100"];
  const provider = file("token.mjs", "export default () => new Promise(() => {});");
  const login = ["--kafka-sasl-mechanism", "oauthbearer", "--kafka-oauth-provider", provider];
  expect((await runHere(["doctor", ...servers, ...login])).out).toContain("the source of tokens fails: no answer");
});

test.each([
  ["the broker", '() => "token"', "check the credentials and the mechanism in the --kafka options"],
  [
    "the source of tokens",
    '() => { throw new Error("no"); }',
    "check the source of tokens, and the --kafka-oauth options",
  ],
])("a login that %s refuses is not taken for a silent broker", async (who, provider, remedy) => {
  using broker = refusingBroker();
  const servers = ["--kafka-brokers", broker.address, "--zookeeper", broker.address, "--timeout-ms", "20000"];
  const module = file(`${who}.mjs`, `export default ${provider};`);
  const login = ["--kafka-sasl-mechanism", "oauthbearer", "--kafka-oauth-provider", module];
  // With a file that is not valid, ZooKeeper is not waited for.
  const { out } = await runHere(["doctor", ...servers, ...login, "--zookeeper-ca-file", tasks]);
  expect(out).toContain("ACLs, topics and the group, because the login failed\n");
  expect(out).toContain(`to do: ${remedy}\n`);
});

test("it warns if --http-ca-file did not sign --http-cert-file, also not through its chain", async () => {
  const root = await newAuthority(folder, "root");
  const namesake = await newAuthority(mkdtempSync(join(folder, "other-")), "root");
  const middle = await newAuthority(folder, "middle", root);
  const own = await middle.issue("node");
  const chain = file("chain", [own, middle].map(({ certFile }) => readFileSync(certFile, "utf8")).join(""));
  const report = async (authority: Certificate, certFile: string): Promise<string> => {
    const files = ["--http-ca-file", authority.certFile, "--http-cert-file", certFile, "--http-key-file", own.keyFile];
    return (await runHere(["doctor", "--data-dir", folder, ...files])).out;
  };
  const warning = /^warning +--http-cert-file .* CN=node is not signed by an authority in --http-ca-file /m;
  expect(await report(namesake, chain)).toMatch(warning);
  expect(await report(root, own.certFile)).toMatch(warning);
  expect(await report(root, chain)).toContain("no warnings");
  expect(await report(middle, own.certFile)).toContain("no warnings");
  expect(await report(own, own.certFile)).toContain("no warnings");
});

test.each([
  "--admin-token-file",
  "--cell-secret-file",
  "--http-key-file",
  "--post-headers-file",
  "--post-authorization-file",
])("a secret in the place of %s is not shown", async (flag) => {
  const post = ["--post", "http://127.0.0.1:1/", "--topic", "orders", "--on-unknown", "park"];
  const { out, err } = await runHere(["doctor", ...post, "--data-dir", folder, flag, "hush"]);
  expect(out + err).toContain(`${flag}: the file cannot be opened (ENOENT)`);
  expect(out + err).not.toContain("hush");
});

test("all files that are not valid are listed at once, without their contents", async () => {
  const flags = ["admin-token-file", "cell-secret-file", "http-ca-file", "kafka-ca-file", "zookeeper-ca-file"];
  const files = flags.flatMap((flag) => [`--${flag}`, file(flag, "hush")]);
  const servers = ["--kafka-brokers", "127.0.0.1:1", "--zookeeper", "127.0.0.1:1"];
  const { code, out } = await runHere(["doctor", ...servers, ...files, "--json"]);
  expect(JSON.parse(out)).toMatchObject({
    ok: false,
    findings: [
      ...flags.map((flag) => ({ level: "problem", area: "files", message: expect.stringContaining(`--${flag}`) })),
      { level: "unchecked", area: "kafka" },
      { level: "unchecked", area: "zookeeper" },
    ],
  });
  expect(out).not.toContain("hush");
  expect(code).toBe(1);
});

test("without servers it looks at the data folder, and does not create it", async () => {
  expect((await runHere(["doctor", tasks, "--data-dir", join(folder, "new/data")])).code).toBe(0);
  expect(existsSync(join(folder, "new"))).toBe(false);
  expect(await runHere(["doctor", "--data-dir", join(tasks, "data")])).toMatchObject({
    code: 1,
    out: expect.stringContaining("expected a folder"),
  });
});

test("--print needs no connection, and each name stays one argument", async () => {
  const group = '-it\'s$(>touched)`>touched`"ü";x';
  const { code, out } = await runHere(["doctor", tasks, "--print", `--kafka-group-id=${group}`, "--sends-to", "mails"]);
  expect(code).toBe(0);
  const calls = await callsOf(out, { BOOTSTRAP: "k1:9092", PRINCIPAL: "User:CN=a b", SENDER: "User:shop" });
  const acl = ["--bootstrap-server", "k1:9092", "--add", "--allow-principal"];
  expect(calls).toContainEqual([...acl, "User:CN=a b", "--operation", "Read", `--group=${group}`]);
  expect(calls).toContainEqual([...acl, "User:CN=a b", "--operation", "Write", "--topic", "mails"]);
  expect(calls.at(-1)).toEqual([...acl, "User:shop", "--operation", "Write", "--topic", "orders"]);
  expect(calls.filter((call) => call.includes("--create"))).toHaveLength(4);
  expect(calls[0]!.join(" ")).toMatch(
    /--topic orders.later --partitions 4 --replication-factor 3 --config min.insync.replicas=2 .*cleanup.policy=compact/,
  );
  expect(existsSync(join(folder, "touched"))).toBe(false);
  const withoutPrincipal: unknown = await callsOf(out, { BOOTSTRAP: "k1:9092" }).catch((error: unknown) => error);
  expect(withoutPrincipal).toMatchObject({ stdout: Buffer.alloc(0) });
});

test("--print adds four topics for onFailed, and lets no sender write dead letters", async () => {
  const reporting = file(
    "reporting.ts",
    'export default { topic: "orders", onUnknown: "park", onError: "retry", execute() {}, onFailed() {} };',
  );
  const print = async (module: string) => (await runHere(["doctor", module, "--print"])).out;
  const created = (script: string) => new Set(script.match(/(?<=--if-not-exists --topic )\S+/g));
  const [without, script] = [await print(tasks), await print(reporting)];
  expect([...created(script).difference(created(without))].sort()).toEqual([
    "orders.dead.failed",
    "orders.dead.later",
    "orders.parked.failed",
    "orders.parked.later",
  ]);
  expect(script.split("# SENDER is")[1]).toBe(without.split("# SENDER is")[1]!);
});

test("--print says which numbers of partitions are guesses", async () => {
  const { out, err } = await runHere(["doctor", tasks, "--print"]);
  for (const name of ["orders.dead", "orders.parked"])
    expect(out).toContain(`# --partitions 1 is a guess: give ${name} as many partitions as orders.\nkafka-topics.sh`);
  expect(out).toContain("give orders.later two partitions more than orders, and at least 4.");
  expect(out.match(/is a guess/g)).toHaveLength(3);
  expect(err).toContain("the partitions of orders.later, orders.dead, orders.parked are guesses");
  const ordered = file(
    "ordered.ts",
    'export default { topic: "a", order: "key", retry: { delaysMs: [200] }, onUnknown: "park", onError: "retry", execute() {} };',
  );
  expect((await runHere(["doctor", ordered, "--print"])).out).toContain(
    "give a.later two partitions more than a, and at least 4.",
  );
});

test.each([
  [["--print"], "the argument <tasks.ts> is missing"],
  [[tasks, "--print", "--json"], "expected --print or --json, got both"],
  [[tasks, "--print", "--kafka-group-id", "*"], 'kafka-acls.sh takes as it is, got "*"'],
  [[tasks, "--data-dir", folder, "--sends-to", "a,b c"], '--sends-to: expected the name of a topic, got "b c"'],
])("wrong arguments %# end with exit code 2", async (argv, message) => {
  expect(await runHere(["doctor", ...argv])).toEqual({ code: 2, out: "", err: expect.stringContaining(message) });
});
