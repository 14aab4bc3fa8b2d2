import { describe, expect, test } from "bun:test";
import type { PeerMessage } from "../../../../src/core/protocol/messages.ts";
import { selectSurplus } from "../../../../src/node/peers/links/endpoint.ts";
import type { Link } from "../../../../src/node/peers/links/connection.ts";
import type { LinkSettings } from "../../../../src/node/peers/links/link-settings.ts";
import { CHALLENGE_BYTES, MAGIC } from "../../../../src/node/peers/links/proof.ts";
import { claimOf, doubtsOf, reportOf } from "../../../core/support.ts";
import { helloFrame } from "../../../support/raw-peer.ts";
import { until } from "../../../support/until.ts";
import { Relay } from "./relay.ts";
import { identity, RawSocket, Recorder, type Security } from "./support.ts";

const [OLD, NEW, OTHER] = ["0", "1", "2"].map((digit) => digit.repeat(64)) as [string, string, string];
const CHALLENGE = Buffer.concat([MAGIC, Buffer.alloc(CHALLENGE_BYTES - MAGIC.length, 7)]);
const NOTHING = new Uint8Array(0);
const PATIENT = { handshakeTimeoutMs: 600_000 };

function node(name: string, security: Security = { secrets: [OLD] }, settings: Partial<LinkSettings> = {}): Recorder {
  return new Recorder(identity(name), { ...PATIENT, ...settings }, undefined, security);
}

function sendEpoch(link: Link, epoch: number): void {
  link.send("0".repeat(32), { kind: "admitted", epoch });
}

const epochsAt = ({ messages }: Recorder): number[] => messages.map(({ message }) => message.epoch);
const failureOf = (dial: Promise<Link>): Promise<string> => dial.then(() => "", String);

describe("who gets a link", () => {
  /** The outcome is "sealed", "unsealed", or why the listener refuses. */
  const cases: [Security, Security, string][] = [
    [{ secrets: [OLD] }, { secrets: [OLD] }, "sealed"],
    [{ secrets: [OLD] }, { secrets: [NEW, OLD] }, "sealed"],
    [{ secrets: [OTHER, NEW] }, { secrets: [OLD, NEW] }, "sealed"],
    [{ secrets: [OLD], insecure: true }, { secrets: [OLD] }, "sealed"],
    [{ secrets: [OLD] }, { secrets: [OLD], insecure: true }, "sealed"],
    [{ secrets: [OLD], insecure: true }, { secrets: [OLD], insecure: true }, "sealed"],
    [{ secrets: [OLD], insecure: true }, {}, "unsealed"],
    [{}, { secrets: [OLD], insecure: true }, "unsealed"],
    [{ secrets: [OTHER] }, { secrets: [OLD, NEW] }, "it proved no secret that is in this node's --cell-secret-file"],
    [{ secrets: [OTHER], insecure: true }, { secrets: [OLD], insecure: true }, "it proved no secret"],
    [{ insecure: true }, { secrets: [OLD] }, "it has no cell secret, and this node has --cell-secret-file without"],
    [{ secrets: [OLD] }, { insecure: true }, "it has a cell secret, and this node has no --cell-secret-file"],
  ];
  const nameOf = ({ secrets, insecure }: Security): string =>
    `${secrets?.map((secret) => `secret ${secret[0]}`).join(" and ") ?? "no secret"}${insecure ? ", insecure" : ""}`;

  for (const [dialler, listener, outcome] of cases) {
    test(`(${nameOf(dialler)}) dials (${nameOf(listener)}): ${outcome}`, async () => {
      await using a = node("a", dialler);
      await using b = node("b", listener);
      if (outcome !== "sealed" && outcome !== "unsealed") {
        expect(await failureOf(a.dial(b))).toContain("no link to b");
        expect(b.refused).toEqual([expect.stringContaining(outcome)]);
        expect(b.endpoint.counters.proofsRefused).toBe(1);
        expect([...a.links, ...b.links]).toEqual([]);
        return;
      }
      sendEpoch(await a.dial(b), 1);
      sendEpoch(b.links[0]!, 2);
      await until(() => a.messages.length + b.messages.length === 2);
      expect([epochsAt(b), epochsAt(a)]).toEqual([[1], [2]]);
      for (const { links, endpoint } of [a, b]) {
        expect(links[0]!.isSealed).toBe(outcome === "sealed");
        expect(endpoint.counters.unsealedLinks).toBe(Number(outcome === "unsealed"));
      }
    });
  }

  test("a node with a secret may listen on all addresses", async () => {
    await using open = new Recorder(identity("a"), {}, "0.0.0.0:0", { secrets: [OLD] });
    expect(open.endpoint.address).toStartWith("0.0.0.0:");
  });

  test("R19: a peer with the secret still needs the same parameters, and learns which differ", async () => {
    await using a = node("a");
    await using b = new Recorder(identity("b", { parameters: [] }), PATIENT, undefined, { secrets: [OLD] });
    expect(await failureOf(a.dial(b))).toContain("different parameters: topics, span");
  });

  test("R2: a connection that is led to another node of the cell gives no link", async () => {
    await using a = node("a");
    await using c = node("c");
    expect(await failureOf(a.endpoint.dial(c.endpoint.address, identity("b")))).toContain(
      "not the node that was meant",
    );
  });
});

describe("before the proof", () => {
  test("a wrong secret gets nothing but a challenge, and its own error names the likely cause", async () => {
    await using a = node("a", { secrets: [OTHER] });
    await using b = node("b");
    using relay = await Relay.to(b.endpoint.address);
    expect(await failureOf(a.endpoint.dial(relay.address, b.self))).toContain("have a secret in common?");
    expect(relay.bytes("to-dialler")).toHaveLength(CHALLENGE_BYTES);
  });

  test("garbage and a valid unsealed hello get no byte, and no frame is decoded", async () => {
    await using b = node("b");
    const garbage = [Buffer.from("GET / HTTP/1.1\r\n\r\n"), Buffer.from("vouch-s2"), Buffer.alloc(100_000, 0xff)];
    for (const bytes of [...garbage, helloFrame(identity("a"), b.self)]) {
      using raw = await RawSocket.open(b.endpoint.address);
      raw.write(bytes);
      await raw.closed;
      expect(raw.bytes).toHaveLength(0);
    }
    expect(b.endpoint.counters).toMatchObject({ handshakesRefused: 4, framesIn: 0 });
  });

  test("a connection that stops at any point of the proof is closed at the deadline", async () => {
    await using b = node("b", undefined, { handshakeTimeoutMs: 100 });
    const bytes = Buffer.concat([CHALLENGE, Buffer.alloc(63)]);
    await Promise.all(
      [0, 3, CHALLENGE_BYTES, bytes.length].map(async (length) => {
        using raw = await RawSocket.open(b.endpoint.address);
        raw.write(bytes.subarray(0, length));
        await raw.closed;
      }),
    );
    expect(b.endpoint.counters.handshakeTimeouts).toBe(4);
  });

  test("the recorded bytes of a link open no other link, in either direction", async () => {
    await using a = node("a");
    await using b = node("b");
    using relay = await Relay.to(b.endpoint.address);
    sendEpoch(await a.endpoint.dial(relay.address, b.self), 1);
    await until(() => b.messages.length === 1);
    using raw = await RawSocket.open(b.endpoint.address);
    raw.write(relay.bytes("to-listener"));
    await raw.closed;
    expect(b.refused).toEqual([expect.stringContaining("it proved no secret")]);
    const open = (socket: Bun.Socket): void => void socket.write(relay.bytes("to-dialler"));
    using replayer = Bun.listen({ hostname: "127.0.0.1", port: 0, socket: { open, data() {} } });
    expect(await failureOf(a.endpoint.dial(`127.0.0.1:${replayer.port}`, b.self))).toContain("it proved no secret");
    expect([a.links.length, b.links.length, b.messages.length]).toEqual([1, 1, 1]);
  });

  test("a dialler that gets its own bytes back does not accept them as a proof, and never sends its hello", async () => {
    await using a = node("a");
    const data = (socket: Bun.Socket, chunk: Buffer): void => void socket.write(chunk);
    using mirror = Bun.listen({ hostname: "127.0.0.1", port: 0, socket: { data } });
    expect(await failureOf(a.endpoint.dial(`127.0.0.1:${mirror.port}`, a.self))).toContain("it proved no secret");
    expect(a.endpoint.counters.bytesOut).toBe(CHALLENGE_BYTES + 64);
  });

  test("half-open proofs beyond the limit are closed, and a node still gets its link", async () => {
    await using a = node("a");
    await using b = node("b", undefined, { unauthenticatedMax: 10 });
    using strangers = new DisposableStack();
    for (let i = 0; i < 50; i++) strangers.use(await RawSocket.open(b.endpoint.address)).write(CHALLENGE);
    await until(() => b.endpoint.counters.unauthenticatedRejected === 40);
    expect((await a.dial(b)).isSealed).toBe(true);
  });

  test("an address with many connections loses its own oldest, not the older ones of other addresses", () => {
    const waiting = ["node 1", "many 1", "many 2", "other 1", "many 3", "many 4"].map((name) => ({
      name,
      remoteAddress: name.split(" ")[0]!,
    }));
    expect(selectSurplus(waiting, 4).map(({ name }) => name)).toEqual(["many 2", "many 1"]);
  });
});

describe("a sealed link", () => {
  const flipped = (bytes: Buffer, at: number): Buffer => bytes.fill(bytes.at(at)! ^ 1, at, at + 1);
  /** From the segments with the epochs 1 and 2: what the listener gets, and the epochs that it may take. */
  const changes: [string, (first: Buffer, second: Buffer) => Buffer[], number[], string][] = [
    ["a changed byte", (first, second) => [first, flipped(second, 6)], [1], "a seal is broken"],
    ["a changed tag", (first) => [flipped(first, first.length - 1)], [], "a seal is broken"],
    ["a changed length", (first) => [flipped(first, 0)], [], "a sealed segment of"],
    ["a repeated segment", (first) => [first, first], [1], "a seal is broken"],
    ["two swapped segments", (first, second) => [second, first], [], "a seal is broken"],
    ["a segment without its end", (first, second) => [first.subarray(0, -3), second], [], "a seal is broken"],
    ["a segment that never ends", (first) => [first.subarray(0, -3)], [], "a frame was not complete"],
  ];
  for (const [what, change, epochs, reason] of changes) {
    test(`closes at ${what}, and hands on nothing from there on`, async () => {
      await using a = node("a");
      await using b = node("b", undefined, reason.includes("not complete") ? { frameTimeoutMs: 50 } : {});
      using relay = await Relay.to(b.endpoint.address);
      const link = await a.endpoint.dial(relay.address, b.self);
      const held: Buffer[] = [];
      relay.change = (chunk) => (held.push(chunk) < 2 ? NOTHING : Buffer.concat(change(held[0]!, held[1]!)));
      sendEpoch(link, 1);
      await until(() => held.length === 1);
      sendEpoch(link, 2);
      await until(() => b.closed.length === 1);
      expect(b.closed[0]!.reason).toContain(reason);
      expect(epochsAt(b)).toEqual(epochs);
    });
  }

  test("closes if a node gets its own segment back", async () => {
    await using a = node("a");
    await using b = node("b");
    using relay = await Relay.to(b.endpoint.address);
    const link = await a.endpoint.dial(relay.address, b.self);
    relay.change = (chunk, _way, back) => (back(chunk), NOTHING);
    sendEpoch(link, 1); // each direction has had one segment, so only the key differs
    await until(() => a.closed.length === 1);
    expect(a.closed[0]!.reason).toContain("a seal is broken");
    expect(a.messages).toEqual([]);
  });

  test.each([
    ["shows no task id, node id or secret on the wire", { secrets: [OLD] }, []],
    ["differs in that from an unsealed one", {}, ["payment-of-ada", "dialling-node"]],
  ])("%s", async (_, security, readable) => {
    await using a = node("dialling-node", security);
    await using b = node("b", security);
    using relay = await Relay.to(b.endpoint.address);
    const link = await a.endpoint.dial(relay.address, b.self);
    link.send(b.self.bootId, reportOf(1, 1, { doubts: [doubtsOf(1, [5], { ids: ["payment-of-ada"] })] }));
    await until(() => b.messages.length === 1);
    const wire = Buffer.concat([relay.bytes("to-listener"), relay.bytes("to-dialler")]);
    expect(["payment-of-ada", "dialling-node", OLD].filter((text) => wire.includes(text))).toEqual(readable);
  });

  test("seals all frames of one turn of the event loop together", async () => {
    await using a = node("a");
    await using b = node("b");
    const link = await a.dial(b);
    const before = a.endpoint.counters.bytesOut;
    for (let epoch = 0; epoch < 100; epoch++) sendEpoch(link, epoch);
    const plainBytes = link.unsentBytes;
    await until(() => b.messages.length === 100);
    expect(a.endpoint.counters.bytesOut - before).toBe(plainBytes + 20);
  });

  test("delivers a backlog that the socket takes in parts completely and in order, even before a close", async () => {
    await using a = node("a");
    await using b = node("b", undefined, { closeFlushMs: 600_000 });
    await a.dial(b);
    const large = (epoch: number): PeerMessage => {
      const offsets = { base: 0, count: 8_500, deltas: new Uint32Array(0) };
      return reportOf(epoch, 1, {
        claims: [{ ...claimOf(1, []), offsets, hashes: new Uint32Array(17_000).fill(epoch) }],
      });
    };
    for (let epoch = 0; epoch < 200; epoch++) b.links[0]!.send(a.self.bootId, large(epoch));
    b.links[0]!.close("enough");
    await until(() => a.closed.length === 1);
    expect(a.messages).toHaveLength(200);
    a.messages.forEach(({ message }, epoch) => expect(message).toEqual(large(epoch)));
  });

  test("closes when its secret is removed, and one with the other secret stays", async () => {
    const security = { secrets: [OLD, NEW] };
    await using server = node("server", security);
    await using a = node("a", { secrets: [OLD] });
    await using b = node("b", { secrets: [NEW] });
    await Promise.all([a.dial(server), b.dial(server)]);
    security.secrets = [NEW];
    expect(await failureOf(a.dial(server))).toContain("a secret in common");
    await until(() => a.closed.length === 1);
    expect(server.closed.map(({ link, reason }) => [link.peer[0], reason])).toEqual([
      ["a", "its secret was removed from --cell-secret-file"],
    ]);
    expect(server.endpoint.linkCount).toBe(1);
  });
});
