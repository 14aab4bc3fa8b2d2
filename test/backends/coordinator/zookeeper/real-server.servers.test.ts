import { afterAll, beforeAll, expect, test } from "bun:test";
import { createServer, type Server, type Socket } from "node:net";
import { once } from "node:events";
import zookeeper, { type Acl } from "node-zookeeper-client";
import { realMachine } from "../../../../src/backends/coordinator/zookeeper/connection.ts";
import { withSession } from "../../../../src/backends/coordinator/zookeeper/session.ts";
import { openZooKeeperCoordinator } from "../../../../src/backends/coordinator/zookeeper/zookeeper-coordinator.ts";
import { TestNode, WAIT_MS, codeOf } from "../../conformance/coordinator-nodes.ts";
import { memberInfo, type ZooKeeperSpec } from "../../conformance/coordinator-spec.ts";
import { readNode, valueOf, withClient } from "../../conformance/zookeeper-client.ts";
import { OPCODE } from "./fake-server.ts";
import { waitUntil } from "../../../support/servers/processes.ts";
import { startZooKeeper, type ZooKeeperServer } from "../../../support/servers/zookeeper.ts";
import { upstreamOf } from "../../../support/zookeeper-relay.ts";

/** A process that stands still for a few seconds keeps such a session. */
const SESSION_MS = 30_000;
/** For tests in which a node connects again, which can take a sixth of the session time. */
const SHORT_SESSION_MS = 3_000;
let server: ZooKeeperServer;
let cells = 0;

beforeAll(async () => {
  server = await startZooKeeper({ tickMs: 100 });
});
afterAll(() => server?.stop());

function spec(connectString = server.address, sessionMs = SESSION_MS): ZooKeeperSpec {
  cells += 1;
  return { kind: "zookeeper", connectString, root: "vouch", cell: `cell-${cells}`, sessionMs };
}

function opcodes(chunk: Buffer): number[] {
  const found: number[] = [];
  for (let offset = 0; offset + 12 <= chunk.length; offset += 4 + chunk.readInt32BE(offset)) {
    found.push(chunk.readInt32BE(offset + 8));
  }
  return found;
}

let dripped = Promise.resolve();

/** Writes one frame every 5 ms, so that each frame arrives alone. */
function drip(to: Socket, chunk: Buffer): void {
  for (let offset = 0; offset + 4 <= chunk.length;) {
    const end = offset + 4 + chunk.readInt32BE(offset);
    const frame = chunk.subarray(offset, end);
    dripped = dripped.then(async () => {
      to.write(frame);
      await Bun.sleep(5);
    });
    offset = end;
  }
}

class Relay {
  readonly #server: Server;
  readonly #sockets = new Set<Socket>();
  #muteAtMulti = false;
  #muted = false;
  #holdAt = 0;
  #dripsTo: Socket | null = null;
  #held: { readonly to: Socket; readonly bytes: Buffer[] } | null = null;

  private constructor(listener: Server, targetPort: number) {
    this.#server = listener;
    listener.on("connection", (client) => {
      const upstream = upstreamOf(client, "127.0.0.1", targetPort, this.#sockets);
      client.on("data", (chunk: Buffer) => {
        if (this.#muteAtMulti && opcodes(chunk).includes(OPCODE.multi) && chunk.includes("/epoch")) this.#muted = true;
        if (this.#held === null && opcodes(chunk).includes(this.#holdAt)) this.#held = { to: client, bytes: [] };
        upstream.write(chunk);
      });
      upstream.on("data", (chunk: Buffer) => {
        if (this.#held?.to === client) this.#held.bytes.push(chunk);
        else if (this.#dripsTo === client) drip(client, chunk);
        else if (!this.#muted) client.write(chunk);
      });
    });
  }

  static async start(targetPort: number): Promise<Relay> {
    const listener = createServer();
    const relay = new Relay(listener, targetPort);
    listener.listen(0, "127.0.0.1");
    await once(listener, "listening");
    return relay;
  }

  get address(): string {
    const address = this.#server.address();
    if (address === null || typeof address === "string") throw new Error("the relay has no port");
    return `127.0.0.1:${address.port}`;
  }

  /** After the next `multi` request of a leader or candidate, the server's responses are lost. Probes do not count. */
  muteAtMulti(): void {
    this.#muteAtMulti = true;
  }

  /** After the next request with this opcode, the relay holds back the responses on that connection. */
  holdAt(opcode: number): void {
    this.#holdAt = opcode;
  }

  get holds(): boolean {
    return this.#held !== null;
  }

  /** Sends the held responses in one piece, and later responses one at a time. */
  release(): void {
    const held = this.#held;
    if (held === null) return;
    this.#holdAt = 0;
    this.#held = null;
    this.#dripsTo = held.to;
    held.to.write(Buffer.concat(held.bytes));
  }

  cut(): void {
    this.#muted = false;
    this.#muteAtMulti = false;
    for (const socket of this.#sockets) socket.destroy();
  }

  async [Symbol.asyncDispose](): Promise<void> {
    this.cut();
    const closed = once(this.#server, "close");
    this.#server.close();
    await closed;
  }
}

test("two nodes that start at the same moment both see each other", async () => {
  await using relay = await Relay.start(server.port);
  const cell = spec(relay.address);
  relay.holdAt(OPCODE.getChildren2);
  const starting = TestNode.start(cell, "a");
  await waitUntil("a to list the members", () => relay.holds, WAIT_MS);
  await using _b = await TestNode.start({ ...cell, connectString: server.address }, "b");
  // ZooKeeper now notifies "a" of "b", but that message waits behind the held response.
  await Bun.sleep(100);
  relay.release();
  await using a = await starting;
  await waitUntil("a to know b", () => a.members().join() === "a,b", WAIT_MS);
  await Bun.sleep(100);
  expect(a.members().join()).toBe("a,b");
});

test("if the response to a won election is lost, the node learns later that it leads, in the same epoch", async () => {
  await using relay = await Relay.start(server.port);
  const cell = spec(relay.address, SHORT_SESSION_MS);
  await using node = await TestNode.start(cell, "a");
  relay.muteAtMulti();
  const outcome = node.coordinator.compete(0);
  const look = openZooKeeperCoordinator({ ...cell, connectString: server.address });
  await waitUntil("the leader node", async () => (await look.observe()).leader !== null, WAIT_MS);
  relay.cut();
  expect(await outcome).toEqual({ outcome: "unknown" });
  expect(await node.win()).toBe(1);
  expect(node.sessionStates()).toEqual(["connected", "suspended", "connected"]);
  const { version } = await node.coordinator.readInSync();
  expect(await node.coordinator.writeInSync(1, { epoch: 1, incarnations: ["a/1"] }, version)).toEqual({
    outcome: "written",
    version: version + 1,
  });
});

test("R3: the outcome of a write whose response was lost is unknown until the record is read again", async () => {
  await using relay = await Relay.start(server.port);
  const cell = spec(relay.address, SHORT_SESSION_MS);
  await using node = await TestNode.start(cell, "a");
  const epoch = await node.win();
  const before = await node.coordinator.readInSync();
  relay.muteAtMulti();
  const outcome = node.coordinator.writeInSync(epoch, { epoch, incarnations: ["a/1"] }, before.version);
  const path = `/vouch/${cell.cell}/in-sync`;
  await waitUntil("the write", async () => (await readNode(server.address, path)).version > before.version, WAIT_MS);
  relay.cut();
  expect(await outcome).toEqual({ outcome: "unknown" });
  await waitUntil("the session again", () => node.sessionStates().length === 3, WAIT_MS);
  expect(await node.coordinator.readInSync()).toEqual({
    value: { epoch, incarnations: ["a/1"] },
    version: before.version + 1,
  });
  expect(node.sessionStates()).toEqual(["connected", "suspended", "connected"]);
  expect(await node.coordinator.writeInSync(epoch, { epoch, incarnations: [] }, before.version + 1)).toMatchObject({
    outcome: "written",
  });
});

test("a leader znode of another session does not make a node the leader, even if it has the node's name", async () => {
  const cell = spec();
  await using node = await TestNode.start(cell, "a");
  const path = `/vouch/${cell.cell}/leader`;
  const text = JSON.stringify({ nodeId: "a", bootId: node.self.bootId, epoch: 1 });
  await withClient(server.address, async (client) => {
    valueOf(
      await client.multi([
        { type: "create-ephemeral", path, text },
        { type: "set", path: `/vouch/${cell.cell}/epoch`, text: "1", version: "any" },
      ]),
    );
    expect(await node.coordinator.compete(0)).toEqual({ outcome: "lost" });
    valueOf(await client.getData(path));
  });
  expect(await node.win()).toBe(2);
});

test("R3: a znode that an operator created gets a version above 0 before that version guards a write", async () => {
  const cell = spec();
  await withClient(server.address, async (client) => {
    await client.create("/vouch", "", "persistent"); // fails if the znode exists, which is fine
    for (const path of [`/vouch/${cell.cell}`, `/vouch/${cell.cell}/epoch`]) {
      valueOf(await client.create(path, path.endsWith("epoch") ? "17" : "", "persistent"));
    }
  });
  await using node = await TestNode.start(cell, "a");
  for (const name of ["epoch", "in-sync", "watermarks"]) {
    expect((await readNode(server.address, `/vouch/${cell.cell}/${name}`)).version).toBeGreaterThanOrEqual(1);
  }
  await withClient(server.address, async (client) => {
    const path = `/vouch/${cell.cell}/epoch`;
    valueOf(await client.multi([{ type: "remove", path, version: "any" }]));
    valueOf(await client.create(path, "17", "persistent"));
  });
  expect(await node.win()).toBe(18);
  expect((await readNode(server.address, `/vouch/${cell.cell}/epoch`)).version).toBe(2);
});

test("a member znode that an operator deleted is created again in the same session", async () => {
  const cell = spec();
  await using node = await TestNode.start(cell, "a b/c");
  const path = `/vouch/${cell.cell}/members/a%20b%2Fc`;
  const before = await readNode(server.address, path);
  await withClient(server.address, async (client) =>
    valueOf(await client.multi([{ type: "remove", path, version: "any" }])),
  );
  await waitUntil(
    "the member znode again",
    async () => (await withClient(server.address, (client) => client.getData(path))).kind === "ok",
    WAIT_MS,
  );
  expect((await readNode(server.address, path)).owner).toBe(before.owner);
  expect(node.sessionStates()).not.toContain("lost");
  await waitUntil("itself", () => node.members().join() === "a b/c", WAIT_MS);
});

test("a node stops if another ensemble answers at the old addresses", async () => {
  const cell = spec();
  await using node = await TestNode.start(cell, "a");
  const uuid = node.coordinator.clusterUuid();
  await withClient(server.address, async (client) => {
    valueOf(await client.setData(`/vouch/${cell.cell}/uuid`, "f".repeat(32), "any"));
    // Remove the node's member znode. Then the node reads the uuid again before it registers again.
    valueOf(await client.multi([{ type: "remove", path: `/vouch/${cell.cell}/members/a`, version: "any" }]));
  });
  const failures = () => node.events.flatMap((event) => (event.type === "failed" ? [event.message] : []));
  await waitUntil("the failure", () => failures().length > 0, WAIT_MS);
  expect(failures()[0]).toContain(`/vouch/${cell.cell}/uuid is ${"f".repeat(32)}, and this node knows ${uuid}`);
  expect(node.coordinator.clusterUuid()).toBe(uuid);
  expect(await node.coordinator.observe()).toMatchObject({ members: [] });
});

test("if a cell needs credentials, a node without them cannot read it and fails at its start", async () => {
  const cell = { ...spec(), root: "/secured", auth: { scheme: "digest", credentials: "vouch:secret" } };
  const owner = openZooKeeperCoordinator(cell);
  try {
    await owner.start(memberInfo("a"), () => undefined);
    expect(await owner.compete(0)).toEqual({ outcome: "won", epoch: 1 });
    const reply = await withClient(server.address, (client) => client.getData(`/secured/${cell.cell}/epoch`));
    expect(reply).toMatchObject({ kind: "refused", refusal: "no-auth" });
    const stranger = openZooKeeperCoordinator({ ...cell, auth: { scheme: "digest", credentials: "vouch:guess" } });
    expect(await codeOf(() => stranger.start(memberInfo("b"), () => undefined))).toBe("configuration");
    await stranger.close();
  } finally {
    await owner.close();
  }
});

test("a node starts in a folder that was made for it, though it may not read the folders above", async () => {
  const auth = (user: string) => ({ scheme: "digest", credentials: `${user}:secret` });
  const cell = { ...spec(), root: "/locked" };
  await withClient(server.address, async (anybody) => {
    // Only the operator may read /locked. ACLs are not inherited, so anybody may use the folder below it.
    const operator = zookeeper.createClient(server.address, { sessionTimeout: 10_000, spinDelay: 0, retries: 0 });
    operator.addAuthInfo("digest", Buffer.from(auth("operator").credentials));
    await new Promise<void>((resolve) => {
      operator.on("connected", resolve);
      operator.connect();
    });
    const create = (path: string, acl: readonly Acl[]) =>
      new Promise((resolve) => operator.create(path, Buffer.alloc(0), acl, zookeeper.CreateMode.PERSISTENT, resolve));
    await create("/locked", zookeeper.ACL.CREATOR_ALL_ACL);
    await create(`/locked/${cell.cell}`, zookeeper.ACL.OPEN_ACL_UNSAFE);
    operator.close();
    expect(await anybody.exists("/locked")).toMatchObject({ refusal: "no-auth" });
  });
  const coordinator = openZooKeeperCoordinator({ ...cell, auth: auth("vouch") });
  try {
    await coordinator.start(memberInfo("a"), () => undefined);
    expect(await coordinator.compete(0)).toEqual({ outcome: "won", epoch: 1 });
  } finally {
    await coordinator.close();
  }
});

test("start waits for a missing service and warns at each try", async () => {
  await using down = await startZooKeeper({ tickMs: 100 });
  await down.kill("SIGKILL");
  const warnings: string[] = [];
  const cell = { ...spec(down.address, SHORT_SESSION_MS), onWarning: (text: string) => warnings.push(text) };
  const looking = openZooKeeperCoordinator({ ...cell, sessionMs: 400 });
  expect(await codeOf(() => looking.observe())).toBe("unavailable");
  expect(warnings.splice(0)[0]).toStartWith(`ZooKeeper ${down.address}: `);
  const coordinator = openZooKeeperCoordinator(cell);
  try {
    const started = coordinator.start(memberInfo("a"), (event) => {
      if (event.type === "warning") warnings.push(event.message);
    });
    await waitUntil("three tries", () => warnings.some((text) => text.includes("(try 3)")), WAIT_MS);
    expect(warnings[0]).toStartWith(`ZooKeeper ${down.address}: `);
    await down.restart();
    await started;
    expect(coordinator.remainingMs()).toBeGreaterThan(0);
  } finally {
    await coordinator.close();
  }
});

test("an invalid connect string, root or cell is refused", () => {
  const good = { connectString: "a:1,[::1]:2/chroot", root: "/r", cell: "c", sessionMs: SESSION_MS };
  openZooKeeperCoordinator(good);
  for (const wrong of [
    { connectString: "" },
    { connectString: "a:b" },
    { connectString: "a:70000" },
    { connectString: "a:1/../b" },
    { root: "a/./b" },
    { cell: ".." },
    { sessionMs: Number.NaN },
  ]) {
    expect(() => openZooKeeperCoordinator({ ...good, ...wrong })).toThrow();
  }
});

test("many reads of the pauses set one watch, and a dozen writes at once all succeed", async () => {
  await using node = await TestNode.start(spec(), "a");
  const { coordinator } = node;
  const write = () => coordinator.changePauses((record) => record);
  let calls = 0;
  const onChange = (): void => {
    calls++;
  };
  await write();
  for (let i = 0; i < 3; i++) await coordinator.readPauses(onChange);
  await Promise.all(Array.from({ length: 12 }, write));
  expect(calls).toBe(1);
});

test("Z3: the ephemeral records of a session that was given up are deleted before it would expire", async () => {
  let sleptMs = 0;
  const machine = { ...realMachine, nowMs: () => performance.now() + sleptMs };
  const servers = [{ host: "127.0.0.1", port: server.port }];
  const options = { servers, sessionMs: SESSION_MS, probePath: "/", auth: null, machine };
  await withSession(
    options,
    () => undefined,
    async (session, first) => {
      const create = (id: string) =>
        session.request(id, (connection) => connection.create("/given-up", "", "ephemeral"));
      expect((await create(first)).kind).toBe("ok");
      sleptMs = SESSION_MS;
      await waitUntil(
        "the record's end",
        async () => (await create(session.sessionId!)).kind === "ok",
        SESSION_MS * 0.8,
      );
      expect([session.sessionId === first, session.timeoutMs]).toEqual([false, SESSION_MS]);
    },
  );
});
