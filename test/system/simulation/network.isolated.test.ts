import { describe, expect, test } from "bun:test";
import type { Link } from "../../../src/node/peers/links/connection.ts";
import { identity, Recorder } from "../../node/peers/links/support.ts";
import { epochs, simulate, upTo, type Bench, type Node } from "./network-support.ts";
import { Random } from "./random.ts";

const patient = { idleCloseMs: 1_000_000 };

describe("peer links on the simulated network", () => {
  test("messages of any size arrive whole and in order, even if the network splits them", () => {
    for (const seed of upTo(10)) {
      simulate((bench) => {
        Object.assign(bench.network.settings, { splitChance: 0.9, partialWriteChance: 0.5, sendBufferBytes: 50_000 });
        const a = bench.node("a");
        const b = bench.node("b");
        const link = bench.linked(a, b);
        const partitionIds = (epoch: number): number[] => upTo([0, 1, 300, 9_000][epoch % 4]!);
        for (const epoch of upTo(40)) {
          bench.send(a, link, epoch, partitionIds(epoch));
          if (epoch % 3 === 0) bench.time.advance(1);
        }
        bench.time.advance(2_000);
        const expected = upTo(40).map((epoch) => ({ kind: "nudge", epoch, partitionIds: partitionIds(epoch) }));
        expect(b.recorder.messages.map(({ message }) => message)).toEqual(expected as never);
        expect(link.unsentBytes).toBe(0);
      }, seed);
    }
  });

  test("a dial to a dead process, or to one that does not listen, is refused", () =>
    simulate((bench) => {
      const a = bench.node("a");
      const b = bench.node("b");
      const c = bench.node("c");
      b.process.kill();
      bench.in(c.process, () => void c.recorder.endpoint[Symbol.asyncDispose]());
      const dials = [bench.dial(a, b), bench.dial(a, c)];
      bench.time.advance(20);
      for (const { error } of dials) expect(error).toContain("cannot be reached: Failed to connect");
      expect(bench.network.sockets).toBe(0);
    }));

  test("a stopped process reads nothing: its peer's writes must wait, and all messages arrive when it continues", () =>
    simulate((bench) => {
      Object.assign(bench.network.settings, { sendBufferBytes: 20_000, receiveBufferBytes: 20_000 });
      const a = bench.node("a");
      const b = bench.node("b");
      const link = bench.linked(a, b);
      b.process.stop();
      for (const epoch of upTo(100)) {
        bench.send(a, link, epoch, upTo(1_000));
        bench.time.advance(10);
      }
      expect(link.unsentBytes).toBeGreaterThan(150_000);
      expect(a.recorder.endpoint.counters.bytesOut).toBeLessThan(41_000);
      b.process.continue();
      bench.time.advance(1_000);
      expect(epochs(b)).toEqual(upTo(100));
    }));

  test("the kernel of a stopped process accepts a dial, which then fails when its own time limit has passed", () =>
    simulate((bench) => {
      const a = bench.node("a", { handshakeTimeoutMs: 500 });
      const b = bench.node("b");
      b.process.stop();
      const dial = bench.dial(a, b);
      bench.time.advance(400);
      expect(a.recorder.endpoint.counters.dialled).toBe(1);
      bench.time.advance(400);
      expect(dial.error).toContain("did not answer");
    }));

  test("a port stays taken until its process dies", () =>
    simulate((bench) => {
      const a = bench.node("a");
      const { address } = a.recorder.endpoint;
      const bind = (): Recorder => bench.in(bench.process("b"), () => new Recorder(identity("b"), {}, address));
      expect(bind).toThrow("another process has this port");
      a.process.kill();
      expect(bind().endpoint.address).toBe(address);
    }));

  test("a dial into a cut hangs until the caller gives up, and creates no link after the heal", () =>
    simulate((bench) => {
      const a = bench.node("a", { handshakeTimeoutMs: 1_000 });
      const b = bench.node("b");
      bench.network.cut("a", "b");
      const dial = bench.dial(a, b);
      bench.time.advance(990);
      expect(dial.error).toBeNull();
      bench.time.advance(20);
      expect(dial.error).toContain("did not answer in 1000 ms");
      bench.network.heal("a", "b");
      bench.time.advance(5_000);
      expect(bench.network.sockets).toBe(0);
    }));

  test("a dial into a cut succeeds after the heal if the caller still waits", () =>
    simulate((bench) => {
      const a = bench.node("a", { ...patient, handshakeTimeoutMs: 100_000 });
      const b = bench.node("b", patient);
      bench.network.cut("a", "b");
      const dial = bench.dial(a, b);
      bench.time.advance(10_000);
      bench.network.heal("a", "b");
      bench.time.advance(200_000);
      expect(dial.link).not.toBeNull();
      expect([...a.recorder.closed, ...b.recorder.closed]).toEqual([]);
    }));

  test("messages that were sent into a cut arrive in order after the heal", () =>
    simulate((bench) => {
      const a = bench.node("a");
      const b = bench.node("b");
      const link = bench.linked(a, b);
      bench.send(a, link, 0);
      bench.network.cut("a", "b");
      for (const epoch of [1, 2, 3]) {
        bench.time.advance(1_000);
        bench.send(a, link, epoch);
      }
      bench.send(b, b.recorder.links[0]!, 9);
      bench.time.advance(5_000);
      expect([epochs(a), epochs(b)]).toEqual([[], []]);
      bench.network.heal("b", "a");
      bench.send(a, link, 4);
      bench.time.advance(bench.network.settings.retransmitMsMax + 100);
      expect([epochs(a), epochs(b)]).toEqual([[9], upTo(5)]);
      expect(a.recorder.closed).toEqual([]);
    }));

  for (const when of ["before", "after"]) {
    for (const way of ["both ways", "there", "back"]) {
      test(`a long cut (${way}) ends the connection of a node that sent a message ${when} the cut began`, () =>
        simulate((bench) => {
          const a = bench.node("a", patient);
          const b = bench.node("b", patient);
          const link = bench.linked(a, b);
          if (when === "before") bench.send(a, link, 1);
          if (way !== "back") bench.network.cutOneWay("a", "b");
          if (way !== "there") bench.network.cutOneWay("b", "a");
          if (when === "after") bench.send(a, link, 1);
          bench.time.advance(bench.network.settings.unacknowledgedMs - 10);
          expect(a.recorder.closed).toEqual([]);
          bench.time.advance(20);
          expect(a.recorder.closed[0]!.reason).toContain("ETIMEDOUT");
          bench.network.healAll();
          bench.time.advance(100_000);
          expect(b.recorder.closed).toEqual([]);
          bench.send(b, b.recorder.links[0]!, 2);
          bench.time.advance(100);
          expect(b.recorder.closed[0]!.reason).toContain("ECONNRESET");
          expect([epochs(a), epochs(b)]).toEqual([[], way === "back" ? [1] : []]);
          expect(bench.network.sockets).toBe(0);
        }));
    }
  }

  test("a connection survives a short one-way cut", () =>
    simulate((bench) => {
      const a = bench.node("a", patient);
      const b = bench.node("b", patient);
      const link = bench.linked(a, b);
      bench.network.cutOneWay("a", "b");
      for (const epoch of upTo(5)) bench.send(b, b.recorder.links[0]!, epoch);
      bench.send(a, link, 1);
      bench.time.advance(1_000);
      bench.network.heal("a", "b");
      bench.time.advance(100_000);
      expect([epochs(a), epochs(b)]).toEqual([upTo(5), [1]]);
      expect([...a.recorder.closed, ...b.recorder.closed]).toEqual([]);
    }));

  test("when a process is killed, its links end at the other side", () => {
    for (const seed of upTo(8)) {
      simulate((bench) => {
        const a = bench.node("a");
        const b = bench.node("b");
        bench.linked(a, b);
        bench.linked(b, a);
        b.process.kill();
        bench.time.advance(10);
        expect([a.recorder.closed.length, b.recorder.closed.length]).toEqual([2, 0]);
        expect(bench.network.sockets).toBe(0);
        bench.linked(a, bench.node("b"));
      }, seed);
    }
  });

  test("half open: a node is not notified that its peer died, and closes the link when it hears nothing for long", () => {
    for (const silenceFirst of [true, false]) {
      simulate((bench) => {
        const a = bench.node("a", { idleCloseMs: 5_000 });
        const b = bench.node("b");
        const link = bench.linked(a, b);
        if (silenceFirst) bench.network.halfOpen("b");
        b.process.kill();
        if (!silenceFirst) bench.network.halfOpen("b");
        for (const epoch of upTo(40)) {
          bench.send(a, link, epoch);
          bench.time.advance(100);
        }
        expect(a.recorder.closed).toEqual([]);
        bench.time.advance(2_000);
        expect(a.recorder.closed[0]!.reason).toContain("nothing was received for 5000 ms");
      });
    }
  });

  test("`slow` delays the messages of a link", () =>
    simulate((bench) => {
      const a = bench.node("a");
      const b = bench.node("b");
      const link = bench.linked(a, b);
      bench.network.slow("b", "a", 300);
      bench.send(a, link, 1);
      bench.time.advance(299);
      expect(epochs(b)).toEqual([]);
      bench.time.advance(20);
      expect(epochs(b)).toEqual([1]);
    }));

  test("a damaged frame ends the connection, and never becomes another message", () => {
    for (const seed of upTo(60)) {
      simulate((bench) => {
        const a = bench.node("a");
        const b = bench.node("b");
        const link = bench.linked(a, b);
        bench.network.settings.partialWriteChance = 0.7;
        const partitionIds = upTo(10).map((n) => n * 1_000_000);
        for (const epoch of upTo(200)) {
          bench.send(a, link, epoch, partitionIds);
          if (epoch === 3) bench.network.corruptNext("a", "b");
          bench.time.advance(epoch < 4 ? 0 : 100);
        }
        const { messages, endpoint } = b.recorder;
        expect(messages.length).toBeLessThan(12);
        const sent = upTo(messages.length).map((epoch) => ({ kind: "nudge", epoch, partitionIds }));
        expect(messages.map(({ message }) => message)).toEqual(sent as never);
        expect(endpoint.counters.protocolErrors + endpoint.counters.frameTimeouts).toBe(1);
        expect([a.recorder.closed.length, b.recorder.closed.length]).toEqual([1, 1]);
        bench.linked(a, b);
      }, seed);
    }
  });

  test("dropped connections are reset at both ends", () =>
    simulate((bench) => {
      const a = bench.node("a");
      const b = bench.node("b");
      const c = bench.node("c");
      bench.linked(a, b);
      bench.linked(c, a);
      bench.linked(b, c);
      bench.network.dropConnections("a");
      bench.time.advance(10);
      expect([a, b, c].map(({ recorder }) => recorder.closed.length)).toEqual([2, 1, 1]);
    }));
});

describe("plain sockets on the simulated network", () => {
  test("a write can arrive in several reads", () =>
    simulate((bench) => {
      Object.assign(bench.network.settings, { splitChance: 1, partialWriteChance: 0 });
      const { server, client } = bench.pair();
      client.socket.write(Uint8Array.from(upTo(100)));
      bench.time.advance(100);
      expect(server.reads.flat()).toEqual(upTo(100));
      expect(server.reads.length).toBeGreaterThan(1);
    }));

  test("a cut loses a reset for good, and the next write to the dead socket gets another reset", () => {
    const outcomes = new Set<string>();
    for (const seed of upTo(40)) {
      simulate((bench) => {
        const isCutFirst = seed % 2 === 0;
        const isKilled = seed % 4 < 2;
        const { server, client } = bench.pair();
        if (isCutFirst) bench.network.cut("s", "c");
        if (isKilled) server.process.kill();
        else bench.in(server.process, () => server.socket.terminate());
        bench.network.cut("s", "c");
        bench.time.advance(1_000);
        bench.network.heal("s", "c");
        bench.time.advance(10_000);
        const idle = client.closed ?? "nothing";
        client.socket.write(Uint8Array.of(1));
        bench.time.advance(20);
        outcomes.add(`${isKilled ? "killed" : "terminated"}: ${idle}, then ${client.closed}`);
        expect(bench.network.sockets).toBe(0);
      }, seed);
    }
    // The kernel repeats a FIN until it arrives, but sends an RST only once. When a process is killed, the kernel sends
    // either a FIN or an RST.
    const expected = ["killed: , then ", "killed: nothing, then ECONNRESET", "terminated: nothing, then ECONNRESET"];
    expect([...outcomes].toSorted()).toEqual(expected);
  });

  test("after `shutdown` a socket writes nothing more, and reads on until the other end closes too", () =>
    simulate((bench) => {
      Object.assign(bench.network.settings, { latencyMs: [1, 1] });
      const { server, client } = bench.pair();
      client.process.stop();
      server.socket.write(Uint8Array.from(upTo(100)));
      server.socket.shutdown();
      expect(server.socket.write(Uint8Array.of(1))).toBe(-1);
      client.socket.write(Uint8Array.of(7));
      bench.time.advance(20);
      expect([server.reads, server.closed]).toEqual([[[7]], null]);
      client.process.continue();
      bench.time.advance(20);
      expect(client.reads.flat()).toEqual(upTo(100));
      expect([client.closed, server.closed]).toEqual(["", ""]);
    }));

  test("bytes that reach a closed socket are answered by a reset, even while more bytes arrive", () =>
    simulate((bench) => {
      Object.assign(bench.network.settings, { latencyMs: [1, 1] });
      const { server, client } = bench.pair();
      bench.network.slow("c", "s", 100);
      bench.network.cutOneWay("s", "c");
      client.socket.write(Uint8Array.of(1));
      bench.in(server.process, () => server.socket.terminate());
      bench.network.heal("s", "c");
      for (let turn = 0; turn < 404; turn++) {
        if (turn === 396) expect(client.closed).toBeNull();
        client.socket.write(Uint8Array.of(2));
        bench.time.advance(0.5);
      }
      expect(client.closed).toBe("ECONNRESET");
    }));
});

describe("all troubles of the network at once", () => {
  test("each connection delivers its messages in order up to its end, and afterwards all nodes connect again", () => {
    for (const seed of upTo(40)) {
      simulate((bench) => {
        const nodes = troubled(bench, seed);
        for (const node of nodes) {
          for (const link of node.recorder.links.filter(({ outgoing }) => outgoing)) {
            const to = nodes.find(({ recorder }) => link.peer.endsWith(recorder.self.bootId))!;
            const isOfLink = (epoch: number): boolean =>
              epoch >= first(node, link) && epoch < first(node, link) + 10_000;
            const heard = epochs(to).filter(isOfLink);
            expect(heard).toEqual(upTo(heard.length).map((n) => first(node, link) + n));
          }
        }
        for (const from of nodes) for (const to of nodes) if (from !== to) bench.linked(from, to);
        for (const node of nodes) bench.in(node.process, () => void node.recorder[Symbol.asyncDispose]());
        bench.time.advance(1_000);
        expect(bench.network.sockets).toBe(0);
      }, seed);
    }
  });

  test("X4: the same seed gives the same trace, and a different seed a different one", () => {
    expect(traceOf(5)).toEqual(traceOf(5));
    expect(traceOf(6)).not.toEqual(traceOf(5));
  });
});

function first(node: Node, link: Link): number {
  return (node.process.pid * 1_000 + link.number) * 10_000;
}

function troubled(bench: Bench, seed: number): Node[] {
  const { time, network } = bench;
  const chance = new Random(seed).split("faults");
  Object.assign(network.settings, { splitChance: 0.5, partialWriteChance: 0.2, unacknowledgedMs: 2_000 });
  const nodes = ["a", "b", "c"].map((name) => bench.node(name, { idleCloseMs: 3_000 }));
  const faults: ((a: string, b: string, node: Node) => void)[] = [
    (a, b) => network.cut(a, b),
    (a, b) => network.cutOneWay(a, b),
    (a) => network.dropConnections(a),
    (a, b) => network.slow(a, b, 50),
    (a) => network.halfOpen(a),
    (a, b) => network.corruptNext(a, b),
    (_a, _b, node) => node.process.stop(),
    (_a, _b, node) => node.process.continue(),
    (a, b) => network.heal(a, b),
    () => network.healAll(),
  ];
  const sent = new Map<Link, number>();
  for (let turn = 0; turn < 400; turn++) {
    const from = chance.pick(nodes);
    const to = chance.pick(nodes.filter((node) => node !== from));
    if (chance.chance(0.2)) from.process.enter(() => void from.recorder.dial(to.recorder).catch(() => undefined));
    if (chance.chance(0.1)) chance.pick(faults)(from.process.name, to.process.name, from);
    from.process.enter(() => {
      for (const link of from.recorder.links.filter(({ outgoing }) => outgoing)) {
        const n = sent.get(link) ?? 0;
        sent.set(link, n + 1);
        link.send("0".repeat(32), { kind: "admitted", epoch: first(from, link) + n });
      }
    });
    time.advance(chance.between(0, 300));
  }
  for (const node of nodes) node.process.continue();
  network.healAll();
  time.advance(10_000);
  return nodes;
}

function traceOf(seed: number): string[] {
  const trace: string[] = [];
  simulate((bench) => {
    const { time } = bench;
    time.onEvent = (process) => void trace.push(`${time.now} ${process?.name ?? ""}`);
    for (const { recorder } of troubled(bench, seed)) {
      for (const { link, message } of recorder.messages) trace.push(`${link.peer} ${message.epoch}`);
      for (const { link, reason } of recorder.closed) trace.push(`${link.peer} ${link.number} ${reason}`);
    }
  }, seed);
  return trace;
}
