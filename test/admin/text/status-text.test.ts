import { afterEach, expect, test } from "bun:test";
import { toPartitionId } from "../../../src/core/protocol/identity.ts";
import type { PartitionStatus, PeerProgress } from "../../../src/admin/api/core-status.ts";
import { getStatus, type CellView, collectStatus } from "../../../src/admin/requests/cell-status.ts";
import { cellText } from "../../../src/admin/text/status-text.ts";
import { table } from "../../../src/admin/text/layout.ts";
import type { NodeStatus } from "../../../src/admin/api/node-status.ts";
import { memberInfo } from "../../backends/conformance/coordinator-spec.ts";
import { coreStatus, nodeStatus } from "../api/node-fixture.ts";
import { getFromMember } from "../../../src/admin/requests/node-request.ts";

const servers: ReturnType<typeof Bun.serve>[] = [];
afterEach(async () => {
  for (const server of servers.splice(0)) await server.stop(true);
});

function serve(answer: () => Response | Promise<Response>): string {
  const server = Bun.serve({ hostname: "127.0.0.1", port: 0, fetch: answer });
  servers.push(server);
  return `127.0.0.1:${server.port}`;
}

function textOf(...statuses: readonly NodeStatus[]): string {
  return cellText({ leader: null, members: statuses.map((status) => answerOf(status)) });
}

const answerOf = (status: NodeStatus) => ({ nodeId: status.nodeId, url: "", status, error: "" });

test("every member is listed, even if it fails, hangs, answers nonsense or has no HTTP port", async () => {
  const answers: Readonly<Record<string, (() => Response | Promise<Response>) | null>> = {
    good: () => Response.json(nodeStatus({ nodeId: "good" })),
    starting: () => new Response("", { status: 503 }),
    nonsense: () => new Response("<html>"),
    null: () => Response.json(null),
    "of an old version": () => Response.json({ nodeId: "old", core: { epoch: 7 } }),
    hanging: () => new Promise(() => undefined),
    "without a port": null,
  };
  const members = Object.entries(answers).map(([nodeId, answer]) => {
    return { ...memberInfo(nodeId), httpAddress: answer === null ? "" : serve(answer) };
  });
  const view = await collectStatus({ leader: null, members, ask: (member, path) => getFromMember(member, path, 150) });
  const [good, ...others] = view.members;
  expect(good).toMatchObject({ nodeId: "good", status: { nodeId: "good" } });
  expect(others.map(({ nodeId }) => nodeId)).toEqual(Object.keys(answers).slice(1));
  for (const { status, error } of others) expect([status, error]).toEqual([null, expect.stringMatching(/./)]);
});

test("a node is asked by its URL, and an invalid URL gives an error", async () => {
  const address = serve(() => Response.json(nodeStatus()));
  expect((await getStatus(`http://${address}`, 500)).nodeId).toBe("n1");
  expect((await getStatus("not a url", 500)).error).not.toBe("");
});

test("the text has a summary, the nodes, the partitions in order, and every problem", () => {
  const second = coreStatus({
    role: "member",
    leaderStatus: null,
    waitingFor: "the log",
    partitions: coreStatus().partitions.map((partition) => ({
      ...partition,
      pid: toPartitionId(0, 1),
      stopped: "truncated",
    })),
  });
  const text = cellText({
    leader: { nodeId: "n1", bootId: "boot", epoch: 7 },
    members: [
      answerOf(nodeStatus()),
      answerOf(nodeStatus({ nodeId: "n2", core: second })),
      { nodeId: "n3", url: "", status: null, error: "connection refused" },
    ],
  });
  const lines = text.split("\n");
  expect(lines[0]).toBe("cell default   leader n1   epoch 7   in-sync n1 n2   2 of 3 nodes answered");
  expect(text.indexOf("payments/1  n2")).toBeGreaterThan(0);
  expect(text.indexOf("payments/1  n2")).toBeLessThan(text.indexOf("payments/2  n1"));
  expect(text).toContain("payments/1: stopped: truncated");
  expect(text).toContain("n2: the log");
  expect(text).toContain("n3: no answer: connection refused");
  expect(lines.find((line) => line.startsWith("n3"))).toContain("no answer");
});

test("the delayed tasks of a topic are counted", () => {
  const text = textOf(nodeStatus({ delayedTasks: { payments: 1_234, mails: 0 } }));
  expect(text.match(/.* due$/gm)).toEqual(["payments.later: 1234 tasks wait until they are due"]);
});

test("the text about a cell without a leader says so", () => {
  expect(cellText({ leader: null, members: [] })).toStartWith("leader none   epoch ?   in-sync ?");
});

test("in a table numbers are aligned to the right and texts to the left", () => {
  expect(table(["name", "count"], [["a", "7"], ["long name", "1234"], ["b"]])).toBe(
    ["name       count", "a              7", "long name   1234", "b"].join("\n"),
  );
});

test("long names are shortened in the middle, so that a table fits on 80 columns", () => {
  const names = ["a", "b"].map((end) => `payments-worker-7f9c6d5b9-x2x4${end}`);
  const topic = `orders-of-${"all-".repeat(20)}kinds`;
  const busy = coreStatus({ oldestUnfinishedMs: 7_200_000, running: 100, inFlight: 20_000 });
  const [partition] = busy.partitions;
  const partitions = [{ ...partition!, position: 9_876_543_210, fetchPosition: 9_876_563_210, logEnd: 9_999_999_999 }];
  const statuses = names.map((nodeId) => {
    const core = { ...busy, incarnation: `${nodeId}/boot`, partitions };
    return nodeStatus({ nodeId, topics: [topic], core });
  });
  const lines = textOf(...statuses).split("\n");
  expect(lines.filter((line) => line.length > 80)).toEqual([]);
  const [first, second] = lines.filter((line) => line.startsWith("payments-"));
  expect(first).toMatch(/^payments-\S*…\S*-x2x4a +leader .* 2 h$/);
  expect(second).toContain("x2x4b");
  expect(lines.filter((line) => line.startsWith("orders-of") && line.includes("…"))).toHaveLength(2);
});

test("partitions without an owner are listed", () => {
  const core = coreStatus();
  const owned = core.partitions.map(({ pid }) => pid);
  expect(owned).toEqual([toPartitionId(0, 2)]);
  expect(textOf(nodeStatus({ partitionCounts: [5], core })).replaceAll(/\s+/g, " ")).toContain(
    "payments: no node that answers owns partitions 0-1 3-4: a rebalance, or",
  );
  expect(textOf(nodeStatus({ core }))).not.toContain("owns");
});

test("while all nodes wait for the coordinator, partitions without an owner are not blamed on a dead node", () => {
  const core = coreStatus({ partitions: [], waitingFor: "waiting for the coordinator", waitCode: "coordinator" });
  const cutOff = nodeStatus({ nodeId: "n2", partitionCounts: [5], core });
  expect(textOf(cutOff)).toContain("n2: waiting for the coordinator");
  expect(textOf(cutOff)).not.toContain("owns");
  expect(textOf(cutOff, nodeStatus({ partitionCounts: [5] }))).toContain("owns");
});

const LONG = "payments-worker-7f9c6d5b9-x2x4";

function largeCell(silent: readonly number[] = []): CellView {
  const topic = `orders-of-${"all-".repeat(30)}kinds`;
  const names = Array.from({ length: 7 }, (_, i) => `${LONG}${i}`);
  const [example] = coreStatus().partitions;
  const owned = (node: number): PartitionStatus[] =>
    Array.from({ length: 256 }, (_, p) => p)
      .filter((p) => p % 7 === node)
      .map((p) => ({
        ...example!,
        pid: toPartitionId(0, p),
        position: 9e15 - 100 - p,
        fetchPosition: 9e15,
        logEnd: 9e15,
      }));
  const progress = (node: number): PeerProgress[] =>
    owned(node).map(({ pid }) => ({
      pid,
      generation: 1,
      delivered: 50,
      claimed: 50,
      executed: 40,
      committed: 30,
    }));
  const leaderStatus = {
    ...coreStatus().leaderStatus!,
    inSync: names.map((name) => `${name}/boot`),
    peers: names.map((name, node) => ({
      incarnation: `${name}/boot`,
      connected: true,
      standing: "member" as const,
      lag: 0,
      progress: progress(node),
    })),
  };
  const members = names.map((nodeId, node) => {
    if (silent.includes(node))
      return { nodeId, url: `http://${nodeId}:7480`, status: null, error: `${"no answer ".repeat(12)}` };
    const counters = { ...coreStatus().counters, executed: 987_654_321_012 };
    const core = coreStatus({
      incarnation: `${nodeId}/boot`,
      role: node === 0 ? "leader" : "member",
      leaderStatus: node === 0 ? leaderStatus : null,
      partitions: owned(node),
      counters,
      inFlight: 140_000,
      oldestUnfinishedMs: 99_900,
      waitingFor: node === 3 ? `a link to the leader ${names[0]}: ${"it cannot be reached ".repeat(6)}` : "",
    });
    return answerOf(nodeStatus({ nodeId, topics: [topic], core }));
  });
  return { leader: { nodeId: names[0]!, bootId: "boot", epoch: 7 }, members };
}

const tooLong = (text: string): string[] => text.split("\n").filter((line) => line.length > 80);

test("256 partitions are summed up by owner on 80 columns", () => {
  const text = cellText(largeCell());
  expect(tooLong(text)).toEqual([]);
  const lines = text.split("\n");
  expect(lines.length).toBeLessThan(40);
  const shares = lines.slice(
    lines.findIndex((line) => line.startsWith("topic")) + 1,
    lines.indexOf("(--partitions lists each)"),
  );
  expect(shares).toHaveLength(7);
  // This node has 37 partitions. Together they are 8,362 offsets behind, and the worst one is 352 behind.
  expect(shares[0]).toMatch(/^orders\S*…\S*nds +\S*…\S*x2x40 +37 +0 7 14\S*.*… ?.* 252 +8362 +352$/);
  expect(text).toContain("in-sync");
});

test("--partitions lists each of 256 partitions", () => {
  const text = cellText(largeCell(), true);
  expect(tooLong(text)).toEqual([]);
  expect(text.split("\n").filter((line) => line.startsWith("orders"))).toHaveLength(256);
});

test("nodes that do not answer are in every table, with the partitions that they have according to the leader", () => {
  const text = cellText(largeCell([2, 5]));
  expect(tooLong(text)).toEqual([]);
  expect(text).toContain("5 of 7 nodes answered");
  const lines = text.split("\n");
  expect(lines.filter((line) => /…\S*x2x4[25] +no answer +\? +\?/.test(line))).toHaveLength(2);
  expect(lines.filter((line) => /x2x4[25] .*\? +\? +3[67] no answer$/.test(line))).toHaveLength(2);
  expect(text).toContain(`${LONG}2: no answer: no answer`);
});

test("without a response from the leader the text says what is unknown", () => {
  const view = largeCell([0]);
  const text = cellText(view);
  expect(tooLong(text)).toEqual([]);
  const flat = text.replace(/\s+/g, " ");
  expect(flat).toContain(`leader ${LONG}0 (does not answer as leader) epoch 7 in-sync ?`);
  expect(flat).toContain("which nodes are in sync, and what the silent ones do, is not known");
});

test("if two nodes say that they lead, the higher epoch counts, and the other node is reported", () => {
  const older = coreStatus({ epoch: 6, incarnation: "n2/boot" });
  const text = cellText({
    leader: { nodeId: "n1", bootId: "boot", epoch: 7 },
    members: [answerOf(nodeStatus({ nodeId: "n2", core: older })), answerOf(nodeStatus())],
  });
  expect(text).toStartWith("cell default   leader n1   epoch 7");
  expect(text.replace(/\s+/g, " ")).toContain("n2 says that it leads too, in epoch 6");
});

test("the first ten stopped partitions, alarms and a wrong node at an address are reported", () => {
  const partitions = Array.from({ length: 40 }, (_, p) => ({
    ...coreStatus().partitions[0]!,
    pid: toPartitionId(0, p),
    stopped: p < 12 ? "truncated" : "",
  }));
  const status = nodeStatus({
    nodeId: "n1",
    core: coreStatus({ partitions }),
    raised: [{ alarm: "event-loop", subject: "", message: "the event loop stood still" }],
  });
  const text = cellText({ leader: null, members: [{ nodeId: "n7", url: "", status, error: "" }] });
  expect(text.match(/payments\/\d+: stopped: truncated/g)).toHaveLength(10);
  expect(text).toContain("and 2 more partitions are stopped");
  expect(text).toContain("12 stopped");
  expect(text).toContain("n7: the event loop stood still");
  expect(text).toContain("n7: at its address answers n1");
});

test("the text says why a node is not in the consumer group", () => {
  const groupTrouble = "group vouch is in use by another cell";
  const trouble = `n1: not in the consumer group: ${groupTrouble}`;
  expect(textOf(nodeStatus({ groupJoined: false, groupTrouble }))).toContain(trouble);
  expect(textOf(nodeStatus({ groupJoined: true, groupTrouble }))).not.toContain("consumer group");
});

test("an alarm that several nodes raise is shown once", () => {
  const failing = (nodeId: string, subject: string): NodeStatus => {
    const message = `all tasks of ${subject} fail, the last one with "no route from ${nodeId}". It is slowed`;
    return nodeStatus({ nodeId, raised: [{ alarm: "topic-fails", subject, message }] });
  };
  const text = textOf(failing("a", "mails"), failing("b", "orders"), failing("c", "mails"));
  expect(text.match(/^.*all tasks of \w+/gm)).toEqual(["a, c: all tasks of mails", "b: all tasks of orders"]);
});

test("cancelled tasks are not called done", () => {
  const tasksDropped = { ...nodeStatus().core.tasksDropped, cancelled: 23 };
  expect(textOf(nodeStatus({}, { tasksDropped }))).toContain(
    "since the nodes started: 23 tasks did not run: an operator",
  );
});
