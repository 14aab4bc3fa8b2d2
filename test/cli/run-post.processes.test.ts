import { afterAll, expect, test } from "bun:test";
import { writeFileSync } from "node:fs";
import { join } from "node:path";
import { childEnvironment, freePorts } from "../../src/cli/demo/cell.ts";
import { DEMO_TIMING } from "../../src/cli/demo/plan.ts";
import { loadRunConfig } from "../../src/cli/task-source.ts";
import { nodeConfig } from "../../src/config/node-config.ts";
import { environmentName, flagName } from "../../src/config/option.ts";
import { nodeOptions } from "../../src/config/option-table.ts";
import { postOptions } from "../../src/config/post-options.ts";
import { rawService, reply } from "../tasks/http/raw-service.ts";
import { temporaryFolder } from "../support/servers/processes.ts";
import { runHere } from "./run-here.ts";
import { VOUCH } from "../support/program.ts";
import { until } from "../support/until.ts";

const ROOT = join(import.meta.dir, "../..");
const SECRET = "s3cret-s3cret";
const folder = await temporaryFolder("vouch-run-post");
afterAll(() => folder.remove());

function fileWith(name: string, content: string): string {
  writeFileSync(join(folder.path, name), content);
  return join(folder.path, name);
}

async function produce(dataDir: string, tasks: readonly object[]): Promise<void> {
  const file = fileWith("tasks.jsonl", tasks.map((task) => JSON.stringify(task)).join("\n"));
  expect(await runHere(["produce", "payments", file, "--data-dir", dataDir])).toMatchObject({ code: 0 });
}

function startNode(dataDir: string, flags: readonly string[]) {
  const http = `127.0.0.1:${freePorts(1)[0]}`;
  const own = ["--data-dir", dataDir, "--single-node", "--peer-listen", "127.0.0.1:0", "--http-listen", http];
  const tasks = ["--topic", "payments", "--on-unknown", "park", "--start-at", "earliest"];
  const argv = [...VOUCH, "run", ...own, ...tasks, ...flags];
  const child = Bun.spawn(argv, { env: childEnvironment({}), stderr: "pipe" });
  return {
    log: child.stderr.text(),
    async outcomes(): Promise<Record<string, string>> {
      const { out } = await runHere(["history", "--node", `http://${http}`, "--json"]);
      const ends = out.split("\n").flatMap((line) => (line === "" ? [] : [JSON.parse(line)]));
      return Object.fromEntries(ends.map(({ taskId, outcome }) => [taskId, outcome]));
    },
    async [Symbol.asyncDispose](): Promise<void> {
      child.kill("SIGKILL");
      await child.exited;
    },
  };
}

/** A node that starts again waits for its old session to end. */
const TIMING = Object.entries({ ...DEMO_TIMING, sessionMs: 2_000 }).flatMap(([key, ms]) => [
  `--${flagName(key, nodeOptions[key as keyof typeof DEMO_TIMING])}`,
  String(ms),
]);
const POST = ["--topic", "t", "--post", "http://127.0.0.1:8000", "--on-unknown", "park"];

test.each<[string, string[], string]>([
  ["no topic", POST.slice(2), "--post needs --topic"],
  ["no --on-unknown", POST.slice(0, 4), "--post needs --on-unknown"],
  ["a module too", [...POST, "tasks.ts"], "expected task modules or --post, got both"],
  ["a check for a module", ["tasks.ts", "--check", "http://127.0.0.1:8000"], "--check needs --post"],
  ["a password in a URL", [...POST, "--check", `http://u:${SECRET}@127.0.0.1`], "--check: expected a URL without"],
  ["a token as a flag", [...POST, "--post-authorization", SECRET], "a secret does not belong on the command line"],
  ["no file of headers", [...POST, "--post-headers-file", join(folder.path, "none")], "ENOENT"],
  ["a bare token", [...POST, "--post-headers-file", fileWith("bare", `A: b\r\n${SECRET}`)], "line 2: expected"],
])("--post with %s is refused", async (_, flags, message) => {
  const { code, err } = await runHere(["run", ...flags, "--data-dir", folder.path, "--http-listen", "off"]);
  expect({ code, err }).toEqual({ code: 2, err: expect.stringContaining(message) });
  expect(err).not.toContain(SECRET);
});

test("an empty --check is refused, because its variable may just be unset", () => {
  const argv = [...POST, "--check", "", "--data-dir", folder.path];
  expect(loadRunConfig({ argv, environment: {} }).violations.join()).toContain("--check: expected a URL");
});

test("variables name the same service as flags, and other readers of options ignore them", () => {
  const node = ["--data-dir", folder.path];
  const { source, config } = loadRunConfig({
    argv: [...node, ...POST],
    environment: { VOUCH_POST_AUTHORIZATION: SECRET },
  });
  const keys = ["topic", "post", "onUnknown", "postAuthorization"] as const;
  const environment = Object.fromEntries(
    keys.map((key) => [environmentName(key, postOptions[key]), source.post![key]]),
  );
  const again = loadRunConfig({ argv: node, environment });
  expect(again.source.post).toMatchObject({ topic: "t", post: POST[3]!, onUnknown: "park", postAuthorization: SECRET });
  expect(() => nodeConfig({ dataDir: folder.path }, environment)).not.toThrow();
  expect(JSON.stringify(config)).not.toContain(SECRET);
});

test("without a check: a refused token is read again, and a 500 parks its task", async () => {
  const dataDir = join(folder.path, "statuses");
  await produce(
    dataDir,
    [200, 422, 500].map((status) => ({ id: `task-${status}`, value: status })),
  );
  const headers = fileWith("headers", `Authorization: Bearer ${SECRET}\n`);
  const taken: string[] = [];
  using service = await rawService(({ headers: { authorization }, body }) => {
    if (authorization !== "Bearer new") return reply(401, `expired: ${authorization}`);
    taken.push(String(body));
    return reply(Number(String(body)));
  });
  const settle = ["--effect-settle-ms", "0"];
  let log: Promise<string>;
  {
    await using node = startNode(dataDir, ["--post", service.url, "--post-headers-file", headers, ...settle]);
    log = node.log;
    await until(() => service.requests.length > 3);
    fileWith("headers", "Authorization: Bearer new\n");
    const ended = async () => Object.values(await node.outcomes()).filter((outcome) => outcome !== "later");
    await until(async () => (await ended()).length === 3, { everyMs: 50 });
    expect(await node.outcomes()).toEqual({ "task-200": "executed", "task-422": "dead", "task-500": "parked" });
  }
  expect(taken.toSorted()).toEqual(["200", "422", "500"]);
  expect(await log).toContain("answered 401: expired: Bearer [hidden]");
  expect(await log).not.toContain(SECRET);
});

test("examples/python: a node is killed while the service works; no payment is lost or made twice [long]", async () => {
  const count = 100;
  const dataDir = join(folder.path, "python");
  await produce(
    dataDir,
    Array.from({ length: count }, (_, i) => ({ id: `Zahlung ü+${i}`, value: { cents: i + 1 } })),
  );
  const url = `http://127.0.0.1:${freePorts(1)[0]}`;
  const env = { ...process.env, SERVICE_URL: url };
  await using service = Bun.spawn(["python3", join(ROOT, "examples/python/service.py")], { env });
  await service.stdout.getReader().read();
  const report = async (after: number): Promise<Record<string, number>> => {
    const text = await (await fetch(`${url}/report?after=${after}`, { proxy: false })).text();
    return Object.fromEntries([...text.matchAll(/^(.+?) +(\d+)$/gm)].map(([, name, value]) => [name, Number(value)]));
  };
  const flags = ["--post", `${url}/payments`, "--check", `${url}/check`, "--concurrency", "10", ...TIMING];
  {
    await using _ = startNode(dataDir, flags);
    await report(20);
  }
  await using node = startNode(dataDir, flags);
  await until(async () => Object.keys(await node.outcomes()).length === count, { everyMs: 50 });
  const last = await report(0);
  expect(last).toMatchObject({ payments: count, "paid twice": 0, cents: (count * (count + 1)) / 2 });
  expect(last["checks: executed"]).toBeGreaterThan(0);
});
