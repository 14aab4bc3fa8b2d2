import { expect, test } from "bun:test";
import { join } from "node:path";
import { buildExecutable } from "../../../../scripts/build.ts";
import { freePorts } from "../../../../src/cli/demo/cell.ts";
import type { RehearsalReport } from "../../../../src/cli/rehearse/report.ts";
import { blocks } from "../../../project/docs/markdown.ts";
import { recipe } from "../../../project/docs/recipes.ts";
import { temporaryFolder } from "../../../support/servers/processes.ts";
import { Provider } from "./provider.ts";
import { CHECKS, PAYLOAD, QUICK, rehearse, ROOT, type Surroundings, verdictOf } from "./rehearse.ts";
import { VOUCH } from "../../../support/program.ts";

const RIGHT = [
  "right",
  "follow-up",
  "keyed-follow-up",
  "lagging-unknown",
  "several-steps",
  "idempotent-first",
  "one-transaction",
  "appended",
  "key-id",
];
const UNASKED = ["--yes", "--json"];
const rehearseTopic = (topic: string, more: readonly string[] = PAYLOAD, surroundings: Surroundings = {}) =>
  rehearse(
    [CHECKS, "--topic", topic, ...(RIGHT.includes(topic) ? [] : ["--kills", "3"]), ...QUICK, ...UNASKED, ...more],
    surroundings,
  );

test.each([
  ["reads a replica", "replica", ["late-effect"]],
  ["reads a cache", "cache", ["effect-not-found"]],
  ["takes every status but 200 for a no", "ok-or-not", ["error-as-not-executed"]],
  ["takes every status but 404 for a yes", "all-but-404", ["error-as-executed"]],
  ["catches errors", "catch", ["error-as-not-executed"]],
  ["has a mistyped path", "mistyped-path", ["effect-not-found"]],
  ["reads a file that is written after the effect", "file-after", ["effect-repeated"]],
  ["reads a file that is written before the effect", "file-before", ["effect-skipped"]],
  ["reads a row that is written after the effect", "row-after", ["effect-repeated"]],
  ["reads a row that is written before the effect", "row-before", ["effect-skipped"]],
  ["reads a row that node:sqlite writes after the effect", "statement-after", ["effect-repeated"]],
  ["reads a row that node:sqlite writes before the effect", "tagged-before", ["effect-skipped"]],
  ["reads a variable", "in-memory", ["effect-not-found"]],
  ["looks for a random reference", "random-reference", ["effect-not-found"]],
  ["takes an accepted request for done", "accepted", ["answer-withdrawn"]],
  ["does not see the provider's queue", "queued", ["late-effect"]],
  ["looks at the first of two effects", "first-of-two", ["effect-skipped"]],
  ["looks at the last of two effects, while the handler skips none", "last-of-two", ["effect-repeated"]],
  ["searches by what the task is about", "by-content", ["another-task"]],
  ["reports effects that have not happened", "always-executed", ["executed-before-run"]],
  ["returns a boolean", "boolean", ["invalid-answer"]],
  ["belongs to a handler that does not await its effect", "not-awaited", ["not-awaited"]],
  ["does not send the handler's follow-up", "no-follow-up", ["follow-up-lost"]],
  ["gives the follow-up another name than the handler", "renamed-follow-up", ["follow-up-repeated"]],
  ["gives the follow-up a random id", "random-follow-up", ["follow-up-repeated"]],
  ["makes two mistakes with node:http", "node-http", ["effect-skipped", "error-as-not-executed"]],
])("a check that %s is wrong", async (_, topic, kinds) => {
  expect(verdictOf(await rehearseTopic(topic))).toEqual([1, "wrong", ...kinds]);
});

test("a check that reads a flag in Redis, set after the effect, is wrong", async () => {
  const flags = new Set<string>();
  const answerTo = ([command, key = ""]: readonly string[]): string => {
    if (command === "HELLO") return "%1\r\n+proto\r\n:3\r\n";
    if (command === "SET") flags.add(key);
    return command === "GET" && !flags.has(key) ? "_\r\n" : "+OK\r\n";
  };
  using redis = Bun.listen({
    hostname: "127.0.0.1",
    port: 0,
    socket: {
      data(socket, bytes) {
        for (const command of String(bytes)
          .split(/^\*\d+\r\n/m)
          .slice(1))
          socket.write(answerTo(command.split("\r\n").filter((_, i) => i % 2 === 1)));
      },
    },
  });
  const environment = { REDIS_URL: `redis://127.0.0.1:${redis.port}` };
  expect(verdictOf(await rehearseTopic("redis-after", PAYLOAD, { environment }))).toEqual([
    1,
    "wrong",
    "effect-repeated",
  ]);
});

test("checks of two topics that look up task.id in one place are wrong", async () => {
  const files = { samples: '{"topic":"by-id","value":{}}\n{"topic":"by-id-too","value":{}}\n' };
  const rehearsed = await rehearse([CHECKS, "--samples", "samples", ...QUICK, ...UNASKED], { files });
  expect(verdictOf(rehearsed)).toEqual([1, "wrong", "another-task"]);
});

test.each(RIGHT)(
  "the right check %s passes, within the runs that were announced, and nothing is paid twice",
  async (topic) => {
    const rehearsed = await rehearseTopic(topic);
    expect(verdictOf(rehearsed)).toEqual([0, "passed"]);
    const [{ runs, trials }] = (JSON.parse(rehearsed.out) as RehearsalReport).samples as [never];
    expect(runs).toBeLessThanOrEqual(Number(/up\s+to\s+(\d+)/.exec(rehearsed.err)![1]));
    expect(JSON.stringify(trials)).toContain("killed right after");
    const paid = rehearsed.booked.filter((each) => each.startsWith("pay "));
    expect(new Set(paid).size).toBe(paid.length);
  },
);

test("a call that --harmless names may be repeated", async () => {
  expect(verdictOf(await rehearseTopic("last-of-two", [...PAYLOAD, "--harmless", "/token, /ship"]))).toEqual([
    0,
    "passed",
  ]);
});

test("an id from the payload must be new in each trial", async () => {
  const fixed = await rehearseTopic("own-id", ["--payload", '{"order":"o1"}']);
  expect([...verdictOf(fixed), fixed.booked]).toEqual([2, expect.stringContaining("put {{id}} or {{number}}"), []]);
  expect(verdictOf(await rehearseTopic("own-id", ["--payload", '{"order":{{number}}}']))).toEqual([0, "passed"]);
});

test("a handler that always fails, or a check that never answers, gives no verdict", async () => {
  expect(verdictOf(await rehearseTopic("broken"))).toEqual([3, "inconclusive"]);
  const down = await rehearseTopic("check-down");
  expect([...verdictOf(down), down.booked]).toEqual([3, "inconclusive", []]);
  expect(down.err).toContain("no route");
});

test("follow-ups that a node would refuse fail the handler", async () => {
  const rehearsed = await rehearseTopic("unnamed-follow-ups");
  expect([...verdictOf(rehearsed), rehearsed.out]).toEqual([
    3,
    "inconclusive",
    expect.stringContaining("a name of its own"),
  ]);
});

test("a sample that the filter skips does not run", async () => {
  const rehearsed = await rehearseTopic("filtered");
  expect([...verdictOf(rehearsed), rehearsed.booked]).toEqual([2, expect.stringContaining("filter skips it"), []]);
});

test("a module that cannot be loaded, or a payload that is no JSON, is a usage error", async () => {
  expect(verdictOf(await rehearse(["none.ts", ...UNASKED]))).toEqual([2, expect.stringContaining("no such file")]);
  expect(verdictOf(await rehearseTopic("right", ["--payload", "{"]))).toEqual([
    2,
    expect.stringContaining("no valid task"),
  ]);
});

test.each([
  ["y", 0],
  ["", 3],
])("in a terminal, the answer %p gives the exit code %d", async (answer, code) => {
  await using provider = new Provider();
  await using folder = await temporaryFolder("vouch-rehearse");
  const child = Bun.spawn([...VOUCH, "rehearse", CHECKS, "--topic", "right", "--kills", "1", ...PAYLOAD, ...QUICK], {
    cwd: folder.path,
    env: { PROVIDER_URL: provider.url },
    terminal: {
      data: (terminal, bytes) => {
        if (Buffer.from(bytes).includes("[y/N]")) terminal.write(`${answer}\n`);
      },
    },
  });
  expect([await child.exited, provider.booked.length > 0]).toEqual([code, code === 0]);
  child.terminal!.close();
});

async function withService(
  example: string,
  variable: string,
  argv: (url: string) => readonly string[],
  module?: string,
) {
  const url = `http://127.0.0.1:${freePorts(1)[0]}`;
  const environment = { [variable]: url };
  await using service = Bun.spawn([process.execPath, join(ROOT, "examples", example, "service.ts")], {
    env: environment,
  });
  await service.stdout.getReader().read();
  const files: Record<string, string> = module === undefined ? {} : { "tasks.ts": module };
  const path = module === undefined ? join(ROOT, "examples", example, "tasks.ts") : "tasks.ts";
  return verdictOf(await rehearse([path, ...argv(url), "--later-ms", "1000", ...UNASKED], { environment, files }));
}

const payment = (): readonly string[] => ["--payload", '{"account":"anna","cents":1}'];

test("examples/payments and the module of getting started pass", async () => {
  expect(await withService("payments", "PROVIDER_URL", payment)).toEqual([0, "passed"]);
  const [module] = blocks(await Bun.file(join(ROOT, "docs/start/getting-started.md")).text(), "ts");
  expect(await withService("payments", "PROVIDER_URL", payment, module)).toEqual([0, "passed"]);
});

test("examples/webhooks passes", async () => {
  const hook = (url: string) => [
    "--payload",
    JSON.stringify({ url: `${url}/shop`, lookUp: `${url}/shop/events`, event: 1 }),
  ];
  expect(await withService("webhooks", "RECEIVER_URL", hook)).toEqual([0, "passed"]);
});

test("examples/token-sink passes, and examples/emails has nothing to rehearse", async () => {
  const move = () => ["--payload", '{"item":"nail","pieces":1}'];
  expect(await withService("token-sink", "SINK_URL", move)).toEqual([0, "passed"]);
  expect(verdictOf(await rehearse([join(ROOT, "examples/emails/tasks.ts"), "--json"]))).toEqual([0, "no-check"]);
});

test("the recipe for several steps passes", async () => {
  const done = new Set<string>();
  using shop = Bun.serve({
    hostname: "127.0.0.1",
    port: 0,
    async fetch(request) {
      const { pathname, searchParams } = new URL(request.url);
      if (request.method === "POST")
        done.add(`${pathname}/${((await request.json()) as { reference: string }).reference}`);
      const reference = searchParams.get("reference");
      return Response.json(done.has(`${pathname}/${reference}`) ? [{ reference }] : []);
    },
  });
  const files = { "orders.ts": recipe("several-steps.ts") };
  const environment = { SHOP_URL: shop.url.origin };
  expect(verdictOf(await rehearse(["orders.ts", ...payment(), ...QUICK, ...UNASKED], { files, environment }))).toEqual([
    0,
    "passed",
  ]);
});

test("a service over HTTP is rehearsed without a module", async () => {
  using service = Bun.serve({ hostname: "127.0.0.1", port: 0, fetch: () => Response.json("executed") });
  const flags = [
    "--topic",
    "t",
    "--post",
    service.url.href,
    "--check",
    `${service.url.href}check`,
    "--on-unknown",
    "park",
  ];
  expect(verdictOf(await rehearse([...flags, ...PAYLOAD, ...UNASKED]))).toEqual([1, "wrong", "executed-before-run"]);
});

test("the executable rehearses", async () => {
  await using folder = await temporaryFolder("vouch-executable");
  const vouch = [join(folder.path, "vouch")];
  await buildExecutable(vouch[0]!);
  expect(verdictOf(await rehearseTopic("file-before", PAYLOAD, { vouch }))).toEqual([1, "wrong", "effect-skipped"]);
});
