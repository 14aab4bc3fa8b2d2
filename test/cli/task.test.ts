import { afterEach, expect, test } from "bun:test";
import { openEmbeddedCoordinator } from "../../src/backends/coordinator/embedded/embedded-coordinator.ts";
import { nodeTaskAnswer, type TaskReport } from "../../src/admin/api/task-answer.ts";
import { memberInfo } from "../backends/conformance/coordinator-spec.ts";
import { nodeStatus } from "../admin/api/node-fixture.ts";
import { runHere } from "./run-here.ts";
import { temporaryFolder } from "../support/servers/processes.ts";

const closing: (() => unknown)[] = [];
afterEach(async () => {
  for (const close of closing.splice(0).reverse()) await close();
});

const cli = (...argv: string[]) => runHere(argv);

function serve(nodeId: string, asked: string[], answer?: () => Response | Promise<Response>): string {
  const server = Bun.serve({
    hostname: "127.0.0.1",
    port: 0,
    fetch: (request) => {
      const { pathname, searchParams } = new URL(request.url);
      // This node tells no story, so the command merges the answers itself.
      if (pathname !== "/task") return Response.json({ error: "not found" }, { status: 404 });
      const [id, topic] = ["id", "topic"].map((name) => searchParams.get(name) ?? "") as [string, string];
      asked.push(topic === "" ? id : `${id} in ${topic}`);
      if (answer !== undefined) return answer();
      const view = { records: [], journal: [], idsRemembered: 12 };
      const known = { view, journal: { ends: [], trouble: "" } };
      return Response.json(nodeTaskAnswer({ id, topic }, nodeStatus({ nodeId }), known, new Date(0)));
    },
  });
  closing.push(() => server.stop(true));
  return `127.0.0.1:${server.port}`;
}

async function register(nodes: Readonly<Record<string, string>>): Promise<string> {
  const { path: directory } = await temporaryFolder("vouch-task");
  for (const [nodeId, httpAddress] of Object.entries(nodes)) {
    const coordinator = openEmbeddedCoordinator({ directory, cell: "default", sessionMs: 6_000 });
    closing.push(() => coordinator.close());
    await coordinator.start({ ...memberInfo(nodeId), httpAddress }, () => undefined);
  }
  return directory;
}

test("wrong arguments end with exit code 2 and a reason", async () => {
  const none = await cli("task", "--http-listen", "off");
  expect(none).toMatchObject({ code: 2, out: "" });
  expect(none.err).toContain("the argument <task id> is missing");
  expect(none.err).toContain("no cell to ask: expected --node, --zookeeper, --data-dir or");
  expect((await cli("task", "a", "b", "--node", "http://127.0.0.1:1")).err).toContain(
    '"b": one argument too many; to name a topic, use: vouch task b --topic a --node http://127.0.0.1:1',
  );
  expect((await cli("task", "a", "b c", "--node", "http://127.0.0.1:1")).err).toContain("vouch task 'b c' --topic a");
  expect((await cli("task", "a", "b", "c", "--node", "http://127.0.0.1:1")).err).not.toContain("--topic");
  expect((await cli("task", "", "--node", "http://127.0.0.1:1")).err).toContain("expected a text that is not empty");
  expect(await cli("task", "a", "--node", "127.0.0.1")).toMatchObject({ code: 2 });
  expect(await cli("task", "a", "--speed")).toMatchObject({ code: 2 });
  expect((await cli("task", "--help")).out).toContain("topic:partition:offset");
});

test("every registered node is asked, and one that does not answer is named", async () => {
  const asked: string[] = [];
  const other: string[] = [];
  const id = "order 1/2&id=x ü";
  const dataDir = await register({
    n1: serve("n1", asked),
    n2: serve("n2", other, () => Response.json({ error: "starting: ZooKeeper does not answer" }, { status: 503 })),
    n3: "",
  });
  const { code, out, err } = await cli("task", id, "--data-dir", dataDir, "--json");
  expect([code, err]).toEqual([0, ""]);
  expect([asked, other]).toEqual([[id], [id]]);
  const report = JSON.parse(out) as TaskReport;
  expect(report).toMatchObject({ id, state: "unknown", complete: false, records: [] });
  expect(report.nodes.map(({ nodeId, error }) => [nodeId, error])).toEqual([
    ["n1", ""],
    ["n2", "answered 503: starting: ZooKeeper does not answer"],
    ["n3", "this node has no HTTP port"],
  ]);
  const text = await cli("task", "order-9", "--data-dir", dataDir);
  expect(text.out).toContain("order-9: unknown: no node has such a task");
  expect(text.out).toContain("n2: no answer: answered 503: starting: ZooKeeper does not answer");
  expect(text.out).toContain("1 of 3 nodes answered: the silent nodes may know more");
});

test("--topic limits the question to one topic, and an unknown topic is named", async () => {
  const asked: string[] = [];
  const node = `http://${serve("n1", asked)}`;
  expect((await cli("task", "order-9", "--topic", "payments", "--node", node)).out).toContain(
    "order-9 in payments: unknown: no node has such a task",
  );
  expect(asked).toEqual(["order-9 in payments"]);
  const wrong = await cli("task", "order-9", "--topic", "paymnts", "--node", node);
  expect(wrong.out).toContain('order-9 in paymnts: unknown: no topic "paymnts" in this cell (it has payments)');
});

test("if the journal cannot be read, the output does not claim that the task is not in it", async () => {
  const known = { view: { records: [], journal: [], idsRemembered: 12 }, journal: { ends: [], trouble: "no broker" } };
  const answer = nodeTaskAnswer({ id: "a", topic: "" }, nodeStatus(), known, new Date(0));
  const { out } = await cli("task", "a", "--node", `http://${serve("n1", [], () => Response.json(answer))}`);
  expect(out).toContain("it may have ended");
  expect(out).not.toContain("not among");
});

test("without an answer the exit code is 3, and the output is still one JSON object", async () => {
  const dataDir = await register({ n1: serve("n1", [], () => new Promise(() => undefined)) });
  const text = await cli("task", "a", "--data-dir", dataDir, "--timeout-ms", "300");
  expect(text).toMatchObject({ code: 3, out: "" });
  expect(text.err).toBe(
    'n1: no answer: no answer within 300 ms\nnothing is known of "a": no node answered; is one running, and is its HTTP port reachable from here?\n',
  );
  const json = await cli("task", "a", "--data-dir", dataDir, "--timeout-ms", "300", "--json");
  expect(json.code).toBe(3);
  expect(JSON.parse(json.out)).toMatchObject({ state: "unknown", complete: false });
});

test("for a cell without nodes the exit code is 3, and the error names the place that was searched", async () => {
  const { path: directory } = await temporaryFolder("vouch-task");
  const { code, err } = await cli("task", "a", "--data-dir", directory, "--cell", "paymnts");
  expect(code).toBe(3);
  expect(err).toContain(`no node of cell "paymnts" is registered in ${directory}`);
});

test("--node asks only one node, and another server at its address is an error", async () => {
  const asked: string[] = [];
  const one = await cli("task", "a", "--node", `http://${serve("n7", asked)}`);
  expect([one.code, asked]).toEqual([0, ["a"]]);
  expect(one.out).toContain("leader n7 (epoch 7); 1 of 1 node answered");
  const stranger = await cli("task", "a", "--node", `http://${serve("n7", [], () => Response.json({ ok: true }))}`);
  expect(stranger.code).toBe(3);
  expect(stranger.err).toContain("answered something else than a task");
  const old = serve("n7", [], () => Response.json({ error: "not found" }, { status: 404 }));
  expect((await cli("task", "a", "--node", `http://${old}`)).err).toContain("answered 404: not found");
});
