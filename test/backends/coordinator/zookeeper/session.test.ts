import { describe, expect, test } from "bun:test";
import { realMachine, ZooKeeperConnection } from "../../../../src/backends/coordinator/zookeeper/connection.ts";
import type { Reply } from "../../../../src/backends/coordinator/zookeeper/requests.ts";
import { ZooKeeperSession } from "../../../../src/backends/coordinator/zookeeper/session.ts";
import { waitUntil } from "../../../support/servers/processes.ts";
import { type Answer, FakeServer, type Frame, OPCODE, reply } from "./fake-server.ts";

/** For tests of the session's timer. Such a session's clock moves only by `advance`, however busy the machine is. */
const SHORT_SESSION_MS = 900;
/** A process that stands still for a few seconds keeps such a session, and its connection. */
const LONG_SESSION_MS = 60_000;
const WAIT_MS = 120_000;

interface TestSession {
  readonly session: ZooKeeperSession;
  readonly said: string[]; // "connected <id>", "resumed <id>", "suspended", "lost"
  readonly failures: string[];
  /** Moves the clock of a short session. */
  advance(ms: number): void;
  create(): Promise<Reply<void>>;
  [Symbol.asyncDispose](): Promise<void>;
}

function openSession(
  servers: readonly FakeServer[],
  sessionMs: number,
  auth: { scheme: string; credentials: string } | null = null,
): TestSession {
  const said: string[] = [];
  const failures: string[] = [];
  let nowMs = 0;
  const session = new ZooKeeperSession(
    {
      servers: servers.map((server) => server.address),
      sessionMs,
      auth,
      probePath: "/probe",
      machine: sessionMs === SHORT_SESSION_MS ? { ...realMachine, nowMs: () => nowMs } : realMachine,
    },
    {
      connected: (ticket, resumed) => said.push(`${resumed ? "resumed" : "connected"} ${Number(`0x${ticket.id}`)}`),
      suspended: () => said.push("suspended"),
      lost: () => said.push("lost"),
      failed: (_, attempt, reason) => failures.push(`${attempt}: ${reason}`),
    },
  );
  return {
    session,
    said,
    failures,
    advance: (ms) => void (nowMs += ms),
    create: () =>
      session.request(session.sessionId ?? "", (connection) => connection.create("/node", "text", "persistent")),
    [Symbol.asyncDispose]: () => session.close(),
  };
}

const waitFor = (what: string, node: TestSession, wanted: string): Promise<void> =>
  waitUntil(what, () => node.said.includes(wanted), WAIT_MS);

async function connect(server: FakeServer, sessionMs = LONG_SESSION_MS): Promise<TestSession> {
  const node = openSession([server], sessionMs);
  await waitFor("a session", node, "connected 1");
  return node;
}

/** Lets the first probe go unanswered for a third of the session time. The session's own timer must notice that. */
async function outlastProbe(server: FakeServer, node: TestSession): Promise<void> {
  const probes = (): number => server.frames.filter(({ opcode }) => opcode === OPCODE.multi).length;
  for (const count of [1, 2]) {
    await waitUntil(`probe ${count}`, () => probes() === count, WAIT_MS);
    node.advance(SHORT_SESSION_MS / 6);
  }
  await waitFor("its suspension", node, "suspended");
}

function onConnection(number: number, special: (frame: Frame) => Answer): (frame: Frame) => Answer {
  return (frame) => (frame.connection === number ? special(frame) : "normal");
}

const isConnect = (frame: Frame): boolean => frame.kind === "connect";

describe("faults that the library alone does not handle", () => {
  test("A: when the server falls silent, the session continues on another connection", async () => {
    const silent = onConnection(1, (frame) => (isConnect(frame) ? "normal" : "silence"));
    await using server = await FakeServer.start(silent);
    await using node = await connect(server, SHORT_SESSION_MS);
    const pending = node.create();
    await outlastProbe(server, node);
    await waitFor("the same session", node, "resumed 1");
    expect(node.said).toEqual(["connected 1", "suspended", "resumed 1"]);
    expect(await pending).toEqual({ kind: "unknown" });
    expect(await node.create()).toEqual({ kind: "ok", value: undefined });
  });

  test("A: when all servers stay silent, the session ends at its deadline and not before", async () => {
    await using server = await FakeServer.start((frame) =>
      frame.connection === 1 && isConnect(frame) ? "normal" : "silence",
    );
    await using node = await connect(server, SHORT_SESSION_MS);
    const deadlineMs = node.session.deadlineMs;
    await outlastProbe(server, node);
    node.advance(deadlineMs - 1 - node.session.nowMs());
    node.session.catchUp();
    expect(node.said).not.toContain("lost");
    node.advance(1);
    await waitFor("its loss", node, "lost");
    expect(node.said).toEqual(["connected 1", "suspended", "lost"]);
    expect(node.session.deadlineMs).toBe(Number.NEGATIVE_INFINITY);
  });

  test("B: half a frame of a lost connection does not damage the responses of the next one", async () => {
    const hundred = reply(0, 0, Buffer.alloc(84, 1));
    const torn = onConnection(1, (frame) =>
      frame.opcode === OPCODE.create ? { raw: hundred.subarray(0, 10), thenClose: true } : "normal",
    );
    await using server = await FakeServer.start(torn);
    await using node = await connect(server);
    expect(await node.create()).toEqual({ kind: "unknown" });
    await waitFor("the same session", node, "resumed 1");
    expect(await node.create()).toEqual({ kind: "ok", value: undefined });
  });

  test("C: a request without a connection fails at once", async () => {
    let gone = false;
    const script = (frame: Frame): Answer => {
      if (frame.connection === 1) return frame.opcode === OPCODE.create ? "drop" : "normal";
      if (isConnect(frame) && frame.sessionId !== 0n) return gone ? "expired" : "drop";
      return "normal";
    };
    await using server = await FakeServer.start(script);
    await using node = await connect(server);
    const first = node.create();
    await waitFor("its suspension", node, "suspended");
    expect(await first).toEqual({ kind: "unknown" });
    expect(await node.create()).toEqual({ kind: "unsent" });
    gone = true;
    await waitFor("a new session", node, "connected 2");
    expect(node.said).toEqual(["connected 1", "suspended", "lost", "connected 2"]);
    expect(await node.create()).toEqual({ kind: "ok", value: undefined });
  });

  test("D: every client starts although one server accepts connections and never answers", async () => {
    await using deaf = await FakeServer.start(() => "silence");
    await using good = await FakeServer.start();
    const nodes = Array.from({ length: 20 }, () => openSession([deaf, good], SHORT_SESSION_MS));
    try {
      const connected = (node: TestSession): boolean => node.said.some((text) => text.startsWith("connected"));
      const hasTriedOne = (): boolean => deaf.connects().length + nodes.filter(connected).length === 20;
      await waitUntil("the first attempt of each", hasTriedOne, WAIT_MS);
      for (const node of nodes) node.advance(SHORT_SESSION_MS / 3);
      await waitUntil("all of 20 sessions", () => nodes.every(connected), WAIT_MS);
    } finally {
      await Promise.all(nodes.map((node) => node.session.close()));
    }
  });

  test("E: authentication is sent before the first operation", async () => {
    await using server = await FakeServer.start();
    await using node = openSession([server], LONG_SESSION_MS, { scheme: "digest", credentials: "user:password" });
    expect(await node.create()).toEqual({ kind: "unsent" }); // without a session nothing is queued
    await waitFor("a session", node, "connected 1");
    expect(await node.create()).toEqual({ kind: "ok", value: undefined });
    expect(server.requests(1)).toEqual([OPCODE.auth, OPCODE.create]);
  });
});

describe("one connection", () => {
  const connectionTo = ({ address }: FakeServer) => {
    return {
      server: address,
      sessionMs: SHORT_SESSION_MS,
      resume: null,
      zxid: 0n,
      auth: null,
      nowMs: () => performance.now(),
    };
  };

  test("Z8: a frame that declares 64 MB ends the connection before it is buffered", async () => {
    const huge = Buffer.alloc(4);
    huge.writeInt32BE(64 * 1024 * 1024);
    const script = onConnection(1, (frame) =>
      frame.opcode === OPCODE.create ? { raw: huge, thenClose: false } : "normal",
    );
    await using server = await FakeServer.start(script);
    await using node = await connect(server);
    expect(await node.create()).toEqual({ kind: "unknown" });
    await waitFor("the same session", node, "resumed 1");
    expect(node.failures[0]).toContain("frame of 67108864 bytes");
  });

  test("Z4: a response that the library cannot read ends the connection, not the process", async () => {
    const script = (frame: Frame): Answer => {
      if (frame.connection > 2 || frame.opcode !== OPCODE.create) return "normal";
      // -118 is SESSION_MOVED, which the ZooKeeper library does not know. The second connection gets an incomplete
      // notification.
      return frame.connection === 1 ? { error: -118 } : { raw: reply(-1, 0, Buffer.alloc(3)), thenClose: false };
    };
    await using server = await FakeServer.start(script);
    await using node = await connect(server);
    expect(await node.create()).toEqual({ kind: "unknown" });
    await waitFor("the same session", node, "resumed 1");
    expect(await node.create()).toEqual({ kind: "unknown" });
    await waitUntil(
      "the session to resume twice",
      () => node.said.filter((text) => text === "resumed 1").length === 2,
      WAIT_MS,
    );
    expect(node.failures).toEqual([expect.stringContaining("SESSION_MOVED"), expect.stringContaining("unreadable")]);
    expect(await node.create()).toEqual({ kind: "ok", value: undefined });
  });

  test.each([
    [-124, "it wants a kind of authentication that this node does not use"],
    [-125, "QUOTA_EXCEEDED"],
    [-127, "THROTTLED"],
  ])("the error %d, which the library does not know, is named", async (error, text) => {
    await using server = await FakeServer.start((frame) => (frame.opcode === OPCODE.create ? { error } : "normal"));
    await using node = await connect(server);
    expect(await node.create()).toEqual({ kind: "unknown" });
    expect(node.failures.at(-1)).toContain(text);
  });

  test("Z3: a response with the error SESSION_EXPIRED ends the session at once", async () => {
    const script = onConnection(1, (frame) => (frame.opcode === OPCODE.create ? { error: -112 } : "normal"));
    await using server = await FakeServer.start(script);
    await using node = await connect(server);
    expect(await node.create()).toEqual({ kind: "unknown" });
    await waitFor("a new session", node, "connected 2");
    expect(node.said).toEqual(["connected 1", "lost", "connected 2"]);
  });

  test("a resumed session sends the id of the last transaction that it has seen", async () => {
    const script = (frame: Frame): Answer => {
      if (isConnect(frame) && frame.connection === 3) return "expired";
      return frame.connection <= 2 && frame.opcode === OPCODE.create ? "drop" : "normal";
    };
    await using server = await FakeServer.start(script);
    await using node = await connect(server);
    await node.session.request(node.session.sessionId ?? "", (connection) => connection.exists("/x"));
    await node.create();
    await waitFor("the same session", node, "resumed 1");
    await node.create();
    await waitFor("a new session", node, "connected 2");
    expect(server.connects().map((frame) => [frame.sessionId, frame.zxid])).toEqual([
      [0n, 0n],
      [1n, 7n],
      [1n, 7n],
      [0n, 0n],
    ]);
  });

  test("close ends although the server does not answer it", async () => {
    await using server = await FakeServer.start((frame) => (frame.opcode === OPCODE.close ? "silence" : "normal"));
    const { session } = openSession([server], SHORT_SESSION_MS);
    await waitUntil("a session", () => session.sessionId !== null, WAIT_MS);
    await session.close();
    expect(session.sessionId).toBeNull();
  });

  test("a closed connection sends nothing more and does not reconnect", async () => {
    await using server = await FakeServer.start((frame) => (frame.opcode === OPCODE.create ? "silence" : "normal"));
    const notifications: string[] = [];
    const ready = Promise.withResolvers<void>();
    const connection = new ZooKeeperConnection(connectionTo(server), {
      handshake: () => ready.resolve(),
      expired: () => notifications.push("expired"),
      answered: () => notifications.push("answered"),
      ended: () => notifications.push("ended"),
    });
    await ready.promise;
    const pending = connection.create("/node", "text", "ephemeral");
    await waitUntil("the request", () => server.requests(1).length === 1, WAIT_MS);
    connection.dispose();
    expect(await pending).toEqual({ kind: "unknown" });
    expect(await connection.create("/node", "text", "ephemeral")).toEqual({ kind: "unsent" });
    const frames = server.frames.length;
    await Bun.sleep(1.2 * SHORT_SESSION_MS);
    expect(server.frames).toHaveLength(frames);
    expect(server.sockets).toHaveLength(1);
    expect(notifications).toEqual([]);
  });

  test("a connection that is closed right after its creation is never opened", async () => {
    await using server = await FakeServer.start();
    const ignore = (): void => undefined;
    const handlers = { handshake: ignore, expired: ignore, answered: ignore, ended: ignore };
    const connection = new ZooKeeperConnection(connectionTo(server), handlers);
    connection.dispose();
    await Bun.sleep(100);
    expect(server.frames).toEqual([]);
  });

  test('R3: a version check for 0 is refused, since the library would send it as "any version"', async () => {
    await using server = await FakeServer.start();
    await using node = await connect(server);
    const id = node.session.sessionId ?? "";
    for (const version of [0, -1, 1.5]) {
      expect(() =>
        node.session.request(id, (connection) => connection.multi([{ type: "check", path: "/epoch", version }])),
      ).toThrow(RangeError);
    }
    expect(server.frames.filter(({ text }) => text.includes("/epoch"))).toEqual([]);
  });
});
