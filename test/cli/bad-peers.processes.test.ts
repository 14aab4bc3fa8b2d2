/** All tests except the last one share one cell. Node "a" runs alone for a while, then "b" joins. */
import { afterAll, beforeAll, expect, test } from "bun:test";
import { existsSync, readFileSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { isLater, EPOCH_MAX } from "../../src/core/protocol/identity.ts";
import type { CellView } from "../../src/admin/requests/cell-status.ts";
import { TestNode } from "../support/cluster-node.ts";
import { frame, helloFrame, knock, incompleteFrame, strangerIdentity } from "../support/raw-peer.ts";
import { freePorts, temporaryFolder, type TemporaryFolder, waitUntil } from "../support/servers/processes.ts";
import { vouch } from "../support/vouch-command.ts";
import { MessageEncoder } from "../../src/node/peers/wire/codec.ts";
import { PROTOCOL_VERSION } from "../../src/node/peers/wire/limits.ts";
import { RawSocket } from "../node/peers/links/support.ts";

const WAIT_MS = 20_000;
const ALONE = "waiting for 1 more node (min-in-sync 2); start another, or --single-node on all";

let root: TemporaryFolder;
let a: TestNode;
let b: TestNode;
let alone: { code: number; body: string };
const nodes: TestNode[] = [];

const path = (name: string): string => join(root.path, name);

async function start(name: string, ...more: string[]): Promise<TestNode> {
  const [peerPort = 0, httpPort = 0] = await freePorts(2);
  const listen = ["--peer-listen", `127.0.0.1:${peerPort}`, "--http-listen", `127.0.0.1:${httpPort}`];
  const own = [
    "--node-id",
    name,
    "--concurrency",
    "20",
    ...(more.includes("--data-dir") ? [] : ["--data-dir", path("data")]),
  ];
  const argv = ["node.ts", "run", path("tasks.ts"), ...own, ...listen, ...more];
  const node = new TestNode({ name, argv, environment: {}, httpPort, peerPort, proxy: null });
  nodes.push(node);
  return node;
}

async function ready(node: TestNode): Promise<{ code: number; body: string }> {
  const response = await fetch(`${node.url}/readyz`).catch(() => null);
  return response === null ? { code: 0, body: "" } : { code: response.status, body: await response.text() };
}

function until(what: string, condition: () => boolean | Promise<boolean>): Promise<void> {
  return waitUntil(what, condition, WAIT_MS).catch((error: unknown) => {
    throw new Error(`${String(error)}\n${nodes.map((node) => node.logTail()).join("\n")}`);
  });
}

const effects = (): string[] =>
  existsSync(path("effects")) ? readFileSync(path("effects"), "utf8").split("\n").slice(0, -1) : [];

beforeAll(async () => {
  root = await temporaryFolder("vouch-bad-peers");
  writeFileSync(
    path("tasks.ts"),
    `import { appendFileSync } from "node:fs";
     export default {
       topic: "jobs",
       onUnknown: "park",
       onError: "retry",
       async execute(task) {
         await Bun.sleep(20);
         appendFileSync(${JSON.stringify(path("effects"))}, task.id + "\\n");
       },
     };`,
  );
  a = await start("a");
  await until("the notice of the node that is alone", () => a.log().includes(ALONE));
  await Bun.sleep(1_500); // a second notice would be a bug
  alone = await ready(a);
  b = await start("b");
  await until("both nodes in the in-sync set", async () => {
    const statuses = await Promise.all([a.status(), b.status()]);
    return statuses.every((status) => status?.core.member === true);
  });
});

afterAll(async () => {
  await Promise.all(nodes.map((node) => node.stop()));
  await root.remove();
});

test("a node that is alone logs once that it waits for another node, and /readyz answers 503 with this reason", () => {
  expect(a.log().split("waiting for 1 more node")).toHaveLength(2);
  expect(alone.code).toBe(503);
  const { ok, role, waitingFor, checks } = JSON.parse(alone.body);
  expect({ ok, role }).toEqual({ ok: false, role: "activating" });
  expect(waitingFor).toBe(ALONE);
  expect(checks.find((check: { name: string }) => check.name === "in-sync").detail).toBe(waitingFor);
});

test("the cell names a missing topic in its log, and runs its tasks as soon as it exists", async () => {
  expect(a.log()).toContain("topic jobs does not exist yet");
  const produced = await vouch(`produce jobs --count 50 --id-prefix first- --data-dir ${path("data")}`.split(" "));
  expect(produced.code).toBe(0);
  await until("the first tasks", () => effects().length === 50);
  await until("both nodes ready", async () => (await ready(a)).code === 200 && (await ready(b)).code === 200);
});

test("R19: a node with other parameters is refused, and /readyz, status and the logs name these parameters", async () => {
  const c = await start("c", "--filter-seed", "5", "--uncommitted-span-max", "9000");
  const values = 'c has "9000"; parameter filter seed: a has "0", c has "5"';
  const differing =
    "different parameters: span, filter seed; the log of a has both values; give all nodes the same --uncommitted-span-max, --filter-seed";
  await until("the refusal", () => a.log().includes(JSON.stringify(values).slice(1, -1)));
  await until("the reason on its /readyz", async () => (await ready(c)).body.includes("filter seed"));
  const { code, body } = await ready(c);
  expect(code).toBe(503);
  expect(JSON.parse(body).waitingFor).toBe(
    `waiting for a link to the leader a: no link to a: the other end refused: ${differing}`,
  );
  const view = await vouch(["status", "--details", "--data-dir", path("data")]);
  expect(view.code).toBe(0);
  // The command wraps its lines at 80 columns.
  expect(view.out.replace(/\n\s+/g, " ")).toContain(
    `c: waiting for a link to the leader a: no link to a: the other end refused: ${differing}`,
  );
  expect(c.log().split(differing).length).toBeLessThan(5);
  await c.stop();
  expect((await Promise.all([ready(a), ready(b)])).map((answer) => answer.code)).toEqual([200, 200]);
});

test("R19: a node of another cell, cluster or version is refused; only the cell's own log says what differs", async () => {
  const self = strangerIdentity(path("data"), "jobs");
  const peer = { nodeId: "a", bootId: (await a.status())!.core.incarnation.split("/")[1]! };
  const address = `127.0.0.1:${a.spec.peerPort}`;
  const answers: string[] = [];
  for (const bytes of [
    helloFrame(self, peer),
    helloFrame({ ...self, cell: "other" }, peer),
    helloFrame({ ...self, clusterUuid: "0".repeat(32) }, peer),
    helloFrame(self, peer, PROTOCOL_VERSION + 1),
  ]) {
    const { socket, answer } = await knock(address, bytes);
    socket[Symbol.dispose]();
    answers.push(answer);
  }
  expect(answers).toEqual([
    "accepted", // the response to the unchanged hello
    "refused: it is not the node that was meant; its log says why",
    "refused: it is not the node that was meant; its log says why",
    `refused: it speaks protocol version ${PROTOCOL_VERSION}, not ${PROTOCOL_VERSION + 1}; ` +
      "stop all nodes of the cell, then start them all with the same version of Vouch",
  ]);
  expect(a.log()).toContain(JSON.stringify('a has "default", stranger has "other"').slice(1, -1));
  expect(a.log()).toContain(`a has \\"${self.clusterUuid}\\", stranger has`);
  expect((await ready(a)).code).toBe(200);
});

test("R1: a message with a made-up high epoch does not stop later elections", async () => {
  const self = strangerIdentity(path("data"), "jobs");
  const encoder = new MessageEncoder();
  const epochs = async (): Promise<(number | undefined)[]> =>
    (await Promise.all([a.status(), b.status()])).map((status) => status?.core.epoch);
  const before = await epochs();
  for (const epoch of [2 ** 32 - 1, EPOCH_MAX + 1, EPOCH_MAX, EPOCH_MAX - 1, 1_000_000]) {
    for (const node of [a, b]) {
      const bootId = (await node.status())!.core.incarnation.split("/")[1]!;
      const hello = helloFrame(self, { nodeId: node.name, bootId });
      const { socket, answer } = await knock(`127.0.0.1:${node.spec.peerPort}`, hello);
      expect(answer).toBe("accepted");
      const attach = { kind: "attach", epoch, appliedEpoch: 0, appliedSeq: 0, draining: false } as const;
      socket.write(frame(encoder.encode(bootId, attach)));
      await socket.closed;
    }
  }
  expect(await epochs()).toEqual(before);
  await Promise.all([a.restart(), b.restart()]);
  await until("both nodes in the in-sync set again", async () => {
    const statuses = await Promise.all([a.status(), b.status()]);
    return statuses.every((status) => status?.core.member === true);
  });
  for (const epoch of await epochs()) expect(epoch).toBeLessThan(before[0]! + 10);
});

const TASKS = 3_000;

test("garbage and oversized or incomplete frames are counted and disturb no task", async () => {
  const before = (await Promise.all([a.status(), b.status()])).map((status) => status!);
  const produced = await vouch(`produce jobs --count ${TASKS} --id-prefix load- --data-dir ${path("data")}`.split(" "));
  expect(produced.code).toBe(0);
  const self = strangerIdentity(path("data"), "jobs");
  let rounds = 0;
  for (; rounds <= 10 || effects().length < 50 + TASKS * 0.8; rounds++) {
    const node = rounds % 2 === 0 ? a : b;
    const peer = { nodeId: node.name, bootId: before[rounds % 2]!.core.incarnation.split("/")[1]! };
    await attack(`127.0.0.1:${node.spec.peerPort}`, helloFrame(self, peer), rounds);
  }
  await until("every task", () => effects().length >= 50 + TASKS);

  let view: CellView | null = null;
  await until("every commit", async () => {
    view = JSON.parse((await vouch(["status", "--data-dir", path("data"), "--json"])).out) as CellView;
    const partitions = view.members.flatMap(({ status }) => status?.core.partitions ?? []);
    return partitions.reduce((sum, { pid, position }) => sum + (isLater(pid) ? 0 : position), 0) === 50 + TASKS;
  });
  const executed = effects();
  expect(new Set(executed).size).toBe(50 + TASKS);
  expect(executed.length).toBe(50 + TASKS);
  const now = (await Promise.all([a.status(), b.status()])).map((status) => status!);
  const steady = ({ pid, core }: (typeof now)[number]): unknown => [pid, core.role, core.epoch, core.incarnation];
  expect(now.map(steady)).toEqual(before.map(steady));

  for (const node of [a, b]) {
    const metrics = await (await fetch(`${node.url}/metrics`)).text();
    const count = (event: string): number =>
      Number(new RegExp(`^vouch_edge_events_total\\{event="${event}"\\} (\\d+)`, "m").exec(metrics)?.[1]);
    expect(count("protocolErrors")).toBeGreaterThan(rounds);
    expect(count("handshakesRefused")).toBeGreaterThan(rounds);
    await until(
      "the time-out of the incomplete hello",
      async () => (await node.status())!.edges!["handshakeTimeouts"]! > 0,
    );
    expect(node.log().split("was not accepted").length).toBeLessThan(20);
  }
});

async function attack(address: string, hello: Uint8Array, round: number): Promise<void> {
  const garbage = crypto.getRandomValues(new Uint8Array(4_096));
  const strangers: Uint8Array[] = [
    garbage,
    new TextEncoder().encode("GET /metrics HTTP/1.1\r\nHost: a\r\n\r\n"),
    incompleteFrame(2 ** 31 - 1, 1),
    incompleteFrame(5_000, 1), // a hello may have at most 4,096 bytes
    frame(garbage),
  ];
  const inside: Uint8Array[] = [garbage, incompleteFrame(2 ** 31 - 1, 16), frame(garbage.subarray(0, 100))];
  for (const bytes of strangers) {
    using socket = await RawSocket.open(address);
    socket.write(bytes);
    await socket.closed;
  }
  for (const bytes of inside) {
    const { socket, answer } = await knock(address, hello);
    expect(answer).toBe("accepted");
    socket.write(bytes);
    await socket.closed;
    socket[Symbol.dispose]();
  }
  const { socket } = await knock(address, hello);
  socket.write(incompleteFrame(1_000, 16));
  socket.write(garbage.subarray(0, 10));
  socket[Symbol.dispose]();
  const half = await RawSocket.open(address);
  half.write(hello.subarray(0, hello.length / 2));
  if (round % 10 > 1) half[Symbol.dispose]();
}

test("if two nodes cannot reach each other, both log it with the address", async () => {
  const apart = ["--data-dir", path("apart"), "--advertise-host", "127.0.0.9"]; // no node listens at this address
  const [first, second] = await Promise.all(["n1", "n2"].map((name) => start(name, ...apart)));
  const logs = (): string => first!.log() + second!.log();
  await until("the notice of the leader", () =>
    logs().includes(": can it reach this node's --peer-listen, or its --advertise-host?"),
  );
  const unreachable = /waiting for a link to the leader (n\d): \1 at 127\.0\.0\.9:\d+ cannot be reached: /;
  await until("the notice of the other node", () => unreachable.test(logs()));
});
