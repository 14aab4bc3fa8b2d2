import { describe, expect, test } from "bun:test";
import type { PeerMessage } from "../../../../src/core/protocol/messages.ts";
import { VouchError } from "../../../../src/util/errors.ts";
import { parseAddress } from "../../../../src/node/peers/links/address.ts";
import { isLoopback } from "../../../../src/util/address.ts";
import { PeerEndpoint } from "../../../../src/node/peers/links/endpoint.ts";
import type { Link } from "../../../../src/node/peers/links/connection.ts";
import { defaultLinkSettings } from "../../../../src/node/peers/links/link-settings.ts";
import { MessageEncoder } from "../../../../src/node/peers/wire/codec.ts";
import { encodeHello, type Hello } from "../../../../src/node/peers/wire/hello.ts";
import { claimOf, reportOf } from "../../../core/support.ts";
import { frame } from "../../../support/raw-peer.ts";
import { identity, RawSocket, Recorder } from "./support.ts";
import { expectFasterThan } from "../../../support/speed.ts";
import { until } from "../../../support/until.ts";

function rejection(promise: Promise<unknown>): Promise<VouchError> {
  return promise.then(
    () => {
      throw new Error("it was not refused");
    },
    (error: unknown) => {
      expect(error).toBeInstanceOf(VouchError);
      return error as VouchError;
    },
  );
}

async function shakenHands(server: Recorder): Promise<RawSocket> {
  const raw = await RawSocket.open(server.endpoint.address);
  const self = identity("raw");
  const hello: Hello = { ...self, expectedNodeId: server.self.nodeId, expectedBootId: server.self.bootId };
  raw.write(frame(encodeHello("hello", hello)));
  await until(() => server.links.length === 1 && raw.bytes.length > 0);
  return raw;
}

async function silentStrangers(server: Recorder, count: number): Promise<Disposable> {
  // One by one: the kernel holds those that overflow its backlog for a second, and they would pass a later connection.
  const opened: (RawSocket | null)[] = [];
  while (opened.length < count) opened.push(await RawSocket.open(server.endpoint.address).catch(() => null));
  return { [Symbol.dispose]: () => opened.forEach((raw) => raw?.[Symbol.dispose]()) };
}

/** A message of 68 KB. Its typed arrays must not change when later messages arrive. */
function largeMessage(epoch: number): PeerMessage {
  const offsets = { base: 0, count: 8_500, deltas: new Uint32Array(0) };
  const claim = { ...claimOf(1, []), offsets, hashes: new Uint32Array(17_000).fill(epoch) };
  return reportOf(epoch, 1, { claims: [claim] });
}

class LinkedPair implements AsyncDisposable {
  readonly a = new Recorder(identity("a"));
  readonly b = new Recorder(identity("b"));
  link!: Link;

  static async open(): Promise<LinkedPair> {
    const pair = new LinkedPair();
    pair.link = await pair.a.dial(pair.b);
    return pair;
  }

  async [Symbol.asyncDispose](): Promise<void> {
    await Promise.all([this.a[Symbol.asyncDispose](), this.b[Symbol.asyncDispose]()]);
  }
}

function silentServer() {
  return Bun.listen({ hostname: "127.0.0.1", port: 0, socket: { data() {} } });
}

describe("peer links", () => {
  test("messages go both ways, in order, to the incarnation that was dialled", async () => {
    await using pair = await LinkedPair.open();
    const { a, b, link } = pair;
    expect(link.peer).toBe(`b/${b.self.bootId}`);
    expect(link.outgoing).toBe(true);
    for (let epoch = 0; epoch < 500; epoch++) link.send(b.self.bootId, { kind: "admitted", epoch });
    await until(() => b.messages.length === 500);
    expect(b.links[0]!.peer).toBe(`a/${a.self.bootId}`);
    expect(b.links[0]!.outgoing).toBe(false);
    expect(b.messages.map(({ message }) => message.epoch)).toEqual(Array.from({ length: 500 }, (_, epoch) => epoch));
    expect(b.messages[0]!.receiver).toBe(b.self.bootId);
    b.links[0]!.send("f".repeat(32), { kind: "nudge", epoch: 3, partitionIds: [1, 2] });
    await until(() => a.messages.length === 1);
    expect(a.messages[0]).toMatchObject({ receiver: "f".repeat(32), message: { kind: "nudge", partitionIds: [1, 2] } });
  });

  test("everything sent in one turn of the event loop leaves in one write", async () => {
    await using pair = await LinkedPair.open();
    const { a, b, link } = pair;
    const before = a.endpoint.counters.bytesOut;
    for (let round = 0; round < 100; round++) link.send(b.self.bootId, { kind: "admitted", epoch: round });
    expect(a.endpoint.counters.bytesOut).toBe(before);
    expect(link.unsentBytes).toBeGreaterThan(3_000);
    await Promise.resolve();
    expect(link.unsentBytes).toBe(0);
  });

  test("R19: peers with other parameters get no link, and both ends report which parameter differs", async () => {
    await using a = new Recorder(identity("a"));
    await using b = new Recorder(identity("b", { parameters: [{ name: "span", value: "5" }] }));
    const error = await rejection(a.dial(b));
    expect(error.code).toBe("refused");
    expect(error.message).toContain("different parameters: span, topics; the log of b has both values");
    await until(() => b.refused.length === 1);
    expect(b.refused[0]).toContain('parameter span: b has "5", a has "20000"');
    expect(a.links.length + b.links.length).toBe(0);
  });

  test("R2: a node refuses a peer that dials its former incarnation", async () => {
    await using a = new Recorder(identity("a"));
    await using b = new Recorder(identity("b"));
    const error = await rejection(a.endpoint.dial(b.endpoint.address, { nodeId: "b", bootId: "0".repeat(32) }));
    expect(error.code).toBe("refused");
    expect(error.message).toContain("it is not the node that was meant");
    await until(() => b.refused.length === 1);
    expect(b.refused[0]).toContain(`this is b/${b.self.bootId}`);
  });

  test("peers are refused while the node is still starting", async () => {
    const handlers = { onLink() {}, onMessage() {}, onClosed() {}, onRefused() {} };
    const settings = defaultLinkSettings;
    await using early = new PeerEndpoint({ listen: "127.0.0.1:0", insecure: false, settings, handlers });
    await using a = new Recorder(identity("a"));
    const error = await rejection(a.endpoint.dial(early.address, identity("b")));
    expect(error.message).toContain("still starting");
    expect((await rejection(early.dial(a.endpoint.address, a.self))).message).toContain("still starting");
  });

  test("a dial fails if nothing listens there, or nothing answers", async () => {
    await using a = new Recorder(identity("a"), { handshakeTimeoutMs: 150 });
    const gone = new Recorder(identity("b"));
    const { address } = gone.endpoint;
    await gone[Symbol.asyncDispose]();
    expect((await rejection(a.endpoint.dial(address, identity("b")))).code).toBe("unavailable");
    using silent = silentServer();
    const error = await rejection(a.endpoint.dial(`127.0.0.1:${silent.port}`, identity("b")));
    expect(["unavailable", "refused"]).toContain(error.code);
    expect(a.links).toEqual([]);
  });

  test("a socket without a handshake is closed at the deadline", async () => {
    await using server = new Recorder(identity("a"), { handshakeTimeoutMs: 100 });
    using raw = await RawSocket.open(server.endpoint.address);
    raw.write(Uint8Array.of(0, 0, 0, 100, 0x9a));
    await raw.closed;
    expect(server.endpoint.counters.handshakeTimeouts).toBe(1);
    expect(server.refused[0]).toContain("no handshake within 100 ms");
  });

  test("beyond the limit the oldest socket without a handshake is closed, and no other", async () => {
    await using server = new Recorder(identity("a"), { unauthenticatedMax: 3 });
    using linked = await shakenHands(server);
    const raws = [];
    for (let i = 0; i < 4; i++) raws.push(await RawSocket.open(server.endpoint.address));
    await raws[0]!.closed;
    expect(server.endpoint.counters.unauthenticatedRejected).toBe(1);
    for (const raw of [linked, ...raws.slice(1)]) expect(raw.write(Uint8Array.of(0))).toBe(1);
    for (const raw of raws) raw[Symbol.dispose]();
  });

  for (const unauthenticatedMax of [100, defaultLinkSettings.unauthenticatedMax]) {
    test(`1,000 silent connections do not keep out a node of the same address (limit ${unauthenticatedMax})`, async () => {
      const handshakeTimeoutMs = 600_000; // no stranger makes room by timing out
      await using server = new Recorder(identity("a"), { unauthenticatedMax, handshakeTimeoutMs });
      using _strangers = await silentStrangers(server, 1_000);
      await using b = new Recorder(identity("b"), { handshakeTimeoutMs });
      const from = performance.now();
      await b.dial(server);
      expectFasterThan(performance.now() - from, 1_000);
    });
  }

  test("before the handshake nothing but a hello of at most 4 KiB is accepted", async () => {
    await using server = new Recorder(identity("a"));
    const early = frame(new MessageEncoder().encode("0".repeat(32), { kind: "admitted", epoch: 1 }));
    for (const bytes of [early, Uint8Array.of(0, 0, 0x10, 1, 0x9a, 1), Buffer.from("GET / HTTP/1.1\r\n\r\n")]) {
      using raw = await RawSocket.open(server.endpoint.address);
      raw.write(bytes);
      await raw.closed;
    }
    expect(server.endpoint.counters.protocolErrors).toBe(3);
    expect(server.links).toEqual([]);
  });

  test("garbage after the handshake closes that link, and the node goes on", async () => {
    await using server = new Recorder(identity("a"));
    using raw = await shakenHands(server);
    raw.write(frame(Uint8Array.of(0x92, 29, 0xc0)));
    await raw.closed;
    expect(server.closed.length).toBe(1);
    expect(server.closed[0]!.reason).toContain("0xc0");
    await using b = new Recorder(identity("b"));
    await b.dial(server);
  });

  test("a frame that is never completed closes the link", async () => {
    await using server = new Recorder(identity("a"), { frameTimeoutMs: 100 });
    using raw = await shakenHands(server);
    raw.write(frame(new MessageEncoder().encode(server.self.bootId, { kind: "admitted", epoch: 1 })).subarray(0, 12));
    await raw.closed;
    expect(server.endpoint.counters.frameTimeouts).toBe(1);
    expect(server.messages).toEqual([]);
  });

  test("a link on which nothing arrives is closed; one with traffic is not", async () => {
    await using server = new Recorder(identity("a"), { idleCloseMs: 1_500 });
    await using b = new Recorder(identity("b"));
    using raw = await shakenHands(server);
    const busy = await b.dial(server);
    const traffic = setInterval(() => busy.send(server.self.bootId, { kind: "admitted", epoch: 1 }), 20);
    try {
      await raw.closed;
    } finally {
      clearInterval(traffic);
    }
    expect(server.endpoint.counters.idleCloses).toBe(1);
    expect(server.closed.map(({ link }) => link.peer)).toEqual([`raw/${identity("raw").bootId}`]);
  });

  test("a link whose peer does not read is closed when too much waits to be sent", async () => {
    await using server = new Recorder(identity("a"), { unsentBytesMax: 2_000_000 });
    using raw = await shakenHands(server);
    raw.pause();
    const link = server.links[0]!;
    const partitionIds = Array.from({ length: 10_000 }, () => 4_000_000_000);
    let most = 0;
    while (server.closed.length === 0) {
      link.send("0".repeat(32), { kind: "nudge", epoch: 1, partitionIds });
      most = Math.max(most, link.unsentBytes);
      await Promise.resolve();
    }
    expect(most).toBeLessThanOrEqual(2_000_000);
    expect(server.closed[0]!.reason).toContain("reads too slowly");
    expect(server.endpoint.counters.unsentOverflows).toBe(1);
  });

  test("a large backlog arrives complete and in order, also when the socket takes a part at a time", async () => {
    await using pair = await LinkedPair.open();
    const { b, link } = pair;
    for (let epoch = 0; epoch < 200; epoch++) link.send(b.self.bootId, largeMessage(epoch));
    expect(link.unsentBytes).toBeGreaterThan(10_000_000);
    await until(() => b.messages.length === 200);
    b.messages.forEach(({ message }, epoch) => expect(message).toEqual(largeMessage(epoch)));
    expect(link.unsentBytes).toBe(0);
  });

  test("messages sent before a close arrive, even while the peer replies to each; both ends get onClosed once", async () => {
    await using pair = await LinkedPair.open();
    const { a, b, link } = pair;
    b.onMessage = (back) => back.send(a.self.bootId, { kind: "admitted", epoch: 1 });
    for (let epoch = 0; epoch < 100; epoch++) link.send(b.self.bootId, largeMessage(epoch));
    link.close("enough");
    link.send(b.self.bootId, { kind: "admitted", epoch: 1 });
    expect(a.closed.map(({ reason }) => reason)).toEqual(["enough"]);
    await until(() => b.closed.length === 1);
    expect(b.messages).toHaveLength(100);
    expect(a.closed).toHaveLength(1);
    expect(a.endpoint.linkCount + b.endpoint.linkCount).toBe(0);
  });

  test("when a node closes the link at the first message, it gets no other message", async () => {
    await using a = new Recorder(identity("a"));
    await using b = new Recorder(identity("b"));
    b.onMessage = (link) => link.close("after the first");
    const link = await a.dial(b);
    for (let epoch = 0; epoch < 50; epoch++) link.send(b.self.bootId, { kind: "admitted", epoch });
    await until(() => a.closed.length === 1);
    expect(b.messages.length).toBe(1);
  });

  test("disposal closes the port, the links and the waiting dials, also if it is called twice", async () => {
    const a = new Recorder(identity("a"));
    await using b = new Recorder(identity("b"));
    await a.dial(b);
    const address = a.endpoint.address;
    using silent = silentServer();
    const dial = rejection(a.endpoint.dial(`127.0.0.1:${silent.port}`, identity("c")));
    await Promise.all([a[Symbol.asyncDispose](), a[Symbol.asyncDispose]()]);
    expect((await dial).code).toBe("closed");
    await until(() => b.closed.length === 1);
    expect((await rejection(a.dial(b))).code).toBe("closed");
    expect((await rejection(b.endpoint.dial(address, a.self))).code).toBe("unavailable");
  });

  test("a node listens only on loopback addresses, unless insecure is set", async () => {
    for (const listen of ["0.0.0.0:0", "[::]:0", "example.invalid:0", "10.0.0.1:0"]) {
      expect(() => new Recorder(identity("a"), {}, listen)).toThrow("expected a loopback address");
    }
    expect(["127.0.0.1", "127.9.9.9", "::1", "localhost", "LOCALHOST"].every(isLoopback)).toBe(true);
    expect(["127.0.0.1.example", "128.0.0.1", "::", "0.0.0.0", "127.example"].some(isLoopback)).toBe(false);
    const handlers = { onLink() {}, onMessage() {}, onClosed() {}, onRefused() {} };
    const settings = defaultLinkSettings;
    await using open = new PeerEndpoint({ listen: "0.0.0.0:0", insecure: true, settings, handlers });
    expect(open.address).toMatch(/^0\.0\.0\.0:\d+$/);
  });

  test("an address that cannot be parsed is refused, and so is a port that is taken", async () => {
    expect(parseAddress("127.0.0.1:7400")).toEqual({ host: "127.0.0.1", port: 7400 });
    expect(parseAddress("[::1]:1")).toEqual({ host: "::1", port: 1 });
    for (const text of ["", "7400", "host", "host:70000", "a b:1", "::1:5"]) expect(() => parseAddress(text)).toThrow();
    await using a = new Recorder(identity("a"));
    expect(() => new Recorder(identity("b"), {}, a.endpoint.address)).toThrow("another process has this port");
  });
});
