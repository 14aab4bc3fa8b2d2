import { expect, test } from "bun:test";
import { hostname } from "node:os";
import { runCli } from "../../src/cli/cli.ts";
import { openEmbeddedCoordinator } from "../../src/backends/coordinator/embedded/embedded-coordinator.ts";
import type { ActionOutcome, ActionProgress } from "../../src/admin/api/actions.ts";
import { Tally } from "../../src/node/operations/actions/progress/tally.ts";
import { replyToError } from "../../src/admin/requests/node-request.ts";
import { VouchError } from "../../src/util/errors.ts";
import { memberInfo } from "../backends/conformance/coordinator-spec.ts";
import { nodeStatus } from "../admin/api/node-fixture.ts";
import { temporaryFolder } from "../support/servers/processes.ts";
import { runHere } from "./run-here.ts";
import { ScriptedNode } from "./scripted-node.ts";
import { VOUCH } from "../support/program.ts";
import { until } from "../support/until.ts";

const UNDER_WAY = { total: 500, sent: 120, outcomes: { executed: 100 }, state: "running", text: "120 of 500" } as const;

function answering(...lines: readonly Partial<ActionProgress>[]): ScriptedNode {
  return new ScriptedNode(async function* () {
    yield* lines;
  });
}

test.each<readonly [string, object]>([
  ["rerun payments a b a", { action: "rerun", ids: ["a", "b"], didNotHappen: false, dryRun: false }],
  ["rerun payments --all --dry-run --rate 5", { all: true, dryRun: true, rate: 5 }],
  ["rerun payments --error timeout --did-not-happen", { all: true, error: "timeout", didNotHappen: true }],
  ["rerun payments --group g1 --by ann", { all: true, group: "g1", by: "ann" }],
  ["rerun payments -- -1 --all -h --help", { ids: ["-1", "--all", "-h", "--help"] }],
  ["close payments a --happened", { action: "close", ids: ["a"], happened: true }],
  ["rerun payments a --did-not-happen --as-of 0", { didNotHappen: true, asOf: 0 }],
  ["close payments a --did-not-happen", { action: "close", happened: false }],
  ["cancel payments a --force", { action: "cancel", ids: ["a"], force: true }],
  ["cancel payments a --force --close-dead", { action: "cancel", force: true, closeDead: true }],
  ["cancel payments --reruns", { action: "cancel-waiting", reruns: "only" }],
  ["cancel payments a b", { action: "cancel", ids: ["a", "b"] }],
  ["pause payments --why outage", { action: "pause", why: "outage" }],
  ["resume payments", { action: "resume" }],
  ["limit payments --per-second 2.5 --concurrency 4", { action: "limit", perSecond: 2.5, concurrency: 4 }],
  ["limit payments --clear", { action: "limit", clear: true }],
])("vouch %s sends its request", async (line, request) => {
  await using node = new ScriptedNode(null);
  expect(await node.run(...line.split(" "))).toEqual({ code: 0, out: "Done.\n", err: "" });
  expect(node.requests).toMatchObject([{ topic: "payments", ...request }]);
  if (!line.includes("--by")) expect(node.requests[0]!.by).toEndWith(`@${hostname()}`);
});

test.each([
  ["rerun", "the argument <topic> is missing"],
  ["rerun payments", "which tasks? expected task ids, --all, --error or --group; got none"],
  ["rerun payments a --all", "expected task ids or --all, got both"],
  ["rerun payments --all --error=", '--error: expected a text of 1 to 1000 characters, not only spaces, got ""'],
  ["rerun payments --all --rate 0", "--rate: expected a whole number between 1 and"],
  ["rerun payments ", "not empty, got an empty one"],
  ["rerun payments -17", 'ids that begin with a dash go last, after "--"'],
  ["rerun paymnts --all", 'no topic "paymnts" in this cell (it has payments)'],
  ["close payments a", "expected --happened or --did-not-happen, got neither"],
  ["close payments a --no-happened", "got neither"],
  ["close payments a --happened --did-not-happen", "got both"],
  ["cancel payments a --reruns", "expected task ids or --reruns, got both"],
  ["cancel payments --reruns --delayed", "expected --delayed only with --waiting"],
  ["cancel payments --waiting --force", "expected --force only with task ids"],
  ["cancel payments a --close-dead", "expected --close-dead only with task ids and --force"],
  ["cancel payments", "expected task ids or --waiting, got neither"],
  ["pause payments", "expected --why"],
  ["limit payments", "or --clear, got neither"],
  ["limit payments --clear --concurrency 1", "or --clear, got both"],
  ["limit payments --per-second 0.0", "--per-second: expected a number above 0"],
  ["limit payments --per-second=-1", "--per-second: expected a number above 0"],
  ["limit payments --per-second Infinity", "--per-second: expected a number above 0"],
  ["limit payments --concurrency 0", "--concurrency: expected a whole number between 1 and"],
  ["limit payments --concurrency 1.5", "--concurrency: expected a whole number between 1 and"],
  ["resume payments refunds", '"refunds": one argument too many'],
  ["resume payments --cell staging", 'expected a node of cell "staging", got one of'],
  ["resume payments --node=", "--node: expected a value, got an empty one"],
  ["resume payments --node http://[", "--node: expected a URL"],
])("vouch %s does nothing, and ends with exit code 2", async (line, message) => {
  await using node = new ScriptedNode(null);
  expect(await node.run(...line.split(" "))).toEqual({ code: 2, out: "", err: expect.stringContaining(message) });
  expect(node.requests).toEqual([]);
});

test("a variable cannot make a decision, or overrule the cell that a flag names", async () => {
  await using node = new ScriptedNode(null);
  const environment = { VOUCH_NODE: `http://${node.address}` };
  const decided = await runHere(["rerun", "payments", "a"], { ...environment, VOUCH_DID_NOT_HAPPEN: "true" });
  expect(decided).toMatchObject({ code: 2, err: expect.stringContaining("VOUCH_DID_NOT_HAPPEN: no such option") });
  const other = await runHere(["rerun", "payments", "a", "--data-dir", "test-cell"], environment);
  expect(other).toMatchObject({ code: 2, err: expect.stringContaining("(VOUCH_NODE) or --data-dir, got both") });
  expect(node.requests).toEqual([]);
});

test.each<readonly [string, ActionOutcome, number]>([
  ["rerun", "executed", 0],
  ["rerun", "checked", 0],
  ["rerun", "failed", 4],
  ["rerun", "pending", 4],
  ["rerun", "refused", 4],
  ["rerun", "not-open", 4],
  ["cancel", "cancelled", 0],
  ["cancel", "too-late", 4],
])("%s with the outcome %s ends with exit code %d, also with --json", async (name, outcome, code) => {
  const last = { total: 1, sent: 1, outcomes: { stale: 0, [outcome]: 1 }, tasks: [{ id: "a", outcome, text: "" }] };
  await using node = answering(UNDER_WAY, last);
  expect(await node.run(name, "payments", "a")).toEqual({ code, out: `  a: ${outcome}\nDone.\n`, err: "" });
  const json = await node.run(name, "payments", "a", "--json");
  expect([json.code, JSON.parse(json.out)]).toMatchObject([code, { ...last, state: "done" }]);
});

test("of many tasks, only those that failed are listed, and their text stays text", async () => {
  const tasks = [
    { id: "a\u001b[2J", outcome: "failed", text: "dead again: boom\r\nDone." },
    { id: "b", outcome: "executed", text: "" },
  ] as const;
  await using node = answering({ total: 500, sent: 500, outcomes: { executed: 497, failed: 3 }, tasks });
  const { out } = await node.run("rerun", "payments", "--all");
  expect(out).toBe('  "a\\u001b[2J": dead again: boom\\r\\nDone.\n  and 2 more tasks\nDone.\n');
});

test.each([
  [25_000, 1],
  [9_000, 250],
])("%d ids of at least %d characters go in several requests, and have one result", async (count, length) => {
  await using node = new ScriptedNode(async function* (request) {
    const { ids } = request as { readonly ids: readonly string[] };
    const tasks = [{ id: ids[0]!, outcome: "too-late", text: "" }] as const;
    yield { total: ids.length, sent: ids.length, outcomes: { cancelled: ids.length - 1, "too-late": 1 }, tasks };
  });
  const ids = Array.from({ length: count }, (_, index) => String(index).padStart(length, "x"));
  const { code, out } = await node.run("cancel", "payments", "--json", ...ids);
  expect(node.requests.flatMap((request) => ("ids" in request ? request.ids : []))).toEqual(ids);
  const outcomes = { cancelled: count - 3, "too-late": 3 };
  expect([code, JSON.parse(out)]).toMatchObject([4, { total: count, sent: count, outcomes, state: "done" }]);
});

test("a terminal gets one line of progress, which is gone at the end", async () => {
  await using node = answering(UNDER_WAY, { ...UNDER_WAY, text: "121\nof 500" }, {});
  let err = "";
  const argv = ["rerun", "payments", "--all", "--http-listen", node.address];
  await runCli({ argv, environment: {}, out() {}, async stream() {}, err: (text) => (err += text), live: true });
  expect(err).toBe("\r120 of 500\u001b[K\r121\\nof 500\u001b[K\r\u001b[K");
});

test("a replay that breaks off tells what it has sent from what earlier commands have done", async () => {
  await using failing = new ScriptedNode(async function* () {
    yield { ...UNDER_WAY, action: "replay", sent: 0, outcomes: { checked: 300 } };
    throw new VouchError("unavailable", "no broker answers");
  });
  expect((await failing.run("replay", "payments", "pay-1")).err).toContain(
    "it had found 500 tasks and sent 0 replays. Results so far, also of earlier commands: 300 checked.",
  );
});

test("an action that fails on the node, or whose node goes away, says what was done and ends with exit code 3", async () => {
  const said = "At least 120 of 500 tasks decided: 100 executed.\nIt is safe to repeat the command";
  await using failing = new ScriptedNode(async function* () {
    yield UNDER_WAY;
    throw new VouchError("unavailable", "no broker answers");
  });
  const failed = await failing.run("rerun", "payments", "--all");
  expect(failed).toEqual({ code: 3, out: "", err: expect.stringContaining(`no broker answers\n${said}`) });

  await using leaving = answering(UNDER_WAY);
  const { code, out, err } = await leaving.run("rerun", "payments", "--all", "--json");
  expect([code, JSON.parse(out)]).toMatchObject([3, { sent: 120, state: "failed" }]);
  expect(err).toContain(`its answer ended early\n${said}`);
});

test("without a node on this machine, the error says how to name another", async () => {
  const node = new ScriptedNode(null);
  const { address } = node;
  await node[Symbol.asyncDispose]();
  for (const argv of [["resume", "payments"], ["failed"], ["status"], ["task", "a"], ["history"]]) {
    const { code, err } = await runHere(argv, { VOUCH_HTTP_LISTEN: address });
    expect([code, err]).toEqual([3, expect.stringContaining(`no program listens at ${address}: does a node run here`)]);
  }
});

test("with a coordinator, the action goes to a member that answers at its own address", async () => {
  await using stack = new AsyncDisposableStack();
  const folder = await temporaryFolder("vouch-actions");
  stack.defer(() => folder.remove());
  const register = async (nodeId: string, cell: string): Promise<ScriptedNode> => {
    const node = stack.use(new ScriptedNode(null, { status: () => nodeStatus({ nodeId, cell }) }));
    const coordinator = openEmbeddedCoordinator({ directory: folder.path, cell: "default", sessionMs: 60_000 });
    stack.defer(() => coordinator.close());
    await coordinator.start({ ...memberInfo(nodeId), httpAddress: node.address }, () => undefined);
    return node;
  };
  const resume = () => runHere(["resume", "payments", "--data-dir", folder.path]);
  const stranger = await register("n1", "staging");
  const refused = await resume();
  expect([refused.code, refused.err]).toEqual([
    3,
    'no node can be asked: n1: at its address answers n1 of cell "staging"\n',
  ]);
  const member = await register("n2", "default");
  expect((await resume()).code).toBe(0);
  expect([stranger.requests.length, member.requests.length]).toEqual([0, 1]);
});

test("Ctrl-C ends the action, says what was done, and ends the process by its signal; no proxy is asked [long]", async () => {
  let ended = false;
  let proxied = 0;
  await using node = new ScriptedNode(async function* (_request, signal) {
    try {
      for (; !signal.aborted; await Bun.sleep(50)) yield UNDER_WAY;
    } finally {
      ended = true;
    }
  });
  using proxy = Bun.serve({ hostname: "127.0.0.1", port: 0, fetch: () => new Response(String(++proxied)) });
  await using child = Bun.spawn([...VOUCH, "rerun", "payments", "--all"], {
    env: { VOUCH_HTTP_LISTEN: node.address, HTTP_PROXY: proxy.url.origin },
    stderr: "pipe",
  });
  let err = "";
  for await (const chunk of child.stderr) {
    // The first line is progress, which a pipe gets after two seconds.
    if (err === "") child.kill("SIGINT");
    err += Buffer.from(chunk).toString();
  }
  await child.exited;
  expect([child.signalCode, proxied]).toEqual(["SIGINT", 0]);
  expect(err).toStartWith("120 of 500\n");
  expect(err).toContain("Interrupted by SIGINT. What the node has stored still takes effect.\nAt least 120 of 500");
  expect(err).toContain("It is safe to repeat the command");
  await until(() => ended, { timeoutMs: 10_000 });
});

test("the command gives up on a node that stops sending progress [long]", async () => {
  await using node = new ScriptedNode(async function* (_request, signal) {
    yield UNDER_WAY;
    await new Promise((resolve) => signal.addEventListener("abort", resolve));
  });
  const { code, err } = await node.run("rerun", "payments", "--all", "--timeout-ms", "1000");
  expect([code, err]).toEqual([3, expect.stringContaining("no answer within 6000 ms\nAt least 120 of 500")]);
});

test("an action says only once that it is safe to repeat", async () => {
  await using node = answering(
    new Tally({ action: "rerun", topic: "payments", all: true, by: "ann" }).failed("no broker answers"),
  );
  expect((await node.run("rerun", "payments", "--all")).err.match(/safe to repeat/g)).toHaveLength(1);
});

test("a node that closes the connection is named in plain words", () => {
  const reset = Object.assign(new TypeError("pass `verbose: true` to fetch()"), { code: "ECONNRESET" });
  expect(replyToError(reset, "http://127.0.0.1:1", 1).error).toBe("it has closed the connection");
});

test("a trigger that has changed nothing does not warn of a repeat", async () => {
  const tally = new Tally({ action: "trigger", topic: "payments", schedule: "nightly", by: "ann" });
  await using node = answering(tally.failed("no such schedule"));
  expect((await node.run("trigger", "payments", "nightly")).err).toBe("no such schedule; nothing was changed\n");
  tally.mayHaveStored = true;
  expect(tally.failed("no broker answers").text).toEndWith("a repeat makes a tick of its own");
});
