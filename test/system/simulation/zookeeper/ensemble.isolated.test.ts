import { describe, expect, test } from "bun:test";
import { SESSION_MS, TICK_MS, type TestClient, type TestWorld, inWorld } from "./support.ts";

const create = (world: TestWorld, client: TestClient, path = "/n") =>
  world.start(client.process, () => client.connection.create(path, "", "persistent"));

const set = (world: TestWorld, path: string, text: string): void =>
  world.zookeeper.operate({ type: "set", path, text, version: "any" });

function withEphemeral(world: TestWorld): TestClient {
  const client = world.connect(world.process("a"));
  expect(world.ask(client.process, () => client.connection.create("/a", "", "ephemeral")).kind).toBe("ok");
  return client;
}

function withNode(world: TestWorld): TestClient {
  world.zookeeper.operate({ type: "create", path: "/n", text: "0", owner: null });
  return world.connect(world.process("a"));
}

describe("sessions", () => {
  test("the session of a killed process ends at a tick, when its timeout has passed since its last request", () => {
    for (let seed = 1; seed <= 20; seed++) {
      inWorld(
        {},
        (world) => {
          const client = withEphemeral(world);
          world.time.advance(seed * 37);
          world.ask(client.process, () => client.connection.exists("/x"));
          const lastWordAt = world.time.now;
          client.process.kill();
          world.until(() => world.zookeeper.read("/a") === null);
          expect(world.time.now - lastWordAt).toBeGreaterThanOrEqual(SESSION_MS - 10);
          // Servers report active sessions to the leader twice per tick. The leader ends expired ones once per tick.
          expect(world.time.now - lastWordAt).toBeLessThanOrEqual(SESSION_MS + 1.5 * TICK_MS);
          expect(world.time.now % TICK_MS).toBe(0);
        },
        seed,
      );
    }
  });

  test("a session continues at another server and keeps its nodes", () =>
    inWorld({}, (world) => {
      const first = withEphemeral(world);
      first.process.enter(() => first.connection.dispose());
      world.time.advance(SESSION_MS - 200);
      const again = world.connect(first.process, 1, { resume: first.ticket, zxid: first.connection.zxid });
      expect([again.heard, again.ticket]).toEqual([["handshake"], first.ticket]);
      world.time.advance(SESSION_MS - 200);
      expect(world.zookeeper.read("/a")).toBe("");
    }));

  test("a wrong password and an expired session are refused", () =>
    inWorld({}, (world) => {
      const first = withEphemeral(world);
      const stranger = { ...first.ticket!, password: "0".repeat(32) };
      expect(world.connect(world.process("b"), 1, { resume: stranger }).heard).toEqual(["expired"]);
      expect(world.zookeeper.read("/a")).toBe("");
      world.zookeeper.expireSessionOf("a");
      expect(world.zookeeper.read("/a")).toBeNull();
      expect(world.connect(first.process, 1, { resume: first.ticket }).heard).toEqual(["expired"]);
    }));

  test("after a session has ended, a lagging server still answers its reads, but its first write fails", () =>
    inWorld({}, (world) => {
      const client = withEphemeral(world);
      Object.assign(world.zookeeper, { staleReads: true, lagMaxMs: 1e9 });
      world.zookeeper.expireSessionOf("a");
      expect(world.ask(client.process, () => client.connection.exists("/a"))).toEqual({ kind: "ok", value: true });
      expect(world.ask(client.process, () => client.connection.create("/b", "", "persistent")).kind).toBe("unknown");
      expect(client.heard).toEqual(["handshake", "expired"]);
      expect(world.zookeeper.read("/b")).toBeNull();
    }));

  test("without a quorum connections end, but sessions do not and get their full timeout when it returns", () =>
    inWorld({}, (world) => {
      const client = withEphemeral(world);
      world.zookeeper.setQuorum(false);
      world.time.advance(10 * SESSION_MS);
      expect(client.heard[1]).toStartWith("ended ");
      expect(world.connect(client.process, 1, { resume: client.ticket }).heard[0]).toStartWith("ended ");
      world.zookeeper.setQuorum(true);
      const backAt = world.time.now;
      world.time.advance(SESSION_MS);
      expect(world.zookeeper.read("/a")).toBe("");
      world.until(() => world.zookeeper.read("/a") === null);
      expect(world.time.now - backAt).toBeLessThanOrEqual(SESSION_MS + TICK_MS);
    }));

  test("a session lasts 2 to 20 ticks, whatever its client asks for", () =>
    inWorld({}, (world) => {
      expect(world.connect(world.process("a"), 0, { sessionMs: 10 }).ticket?.timeoutMs).toBe(2 * TICK_MS);
      expect(world.connect(world.process("b"), 0, { sessionMs: 1e6 }).ticket?.timeoutMs).toBe(20 * TICK_MS);
    }));

  test("a wiped ensemble knows no old session, and refuses a client that has seen newer transactions", () =>
    inWorld({}, (world) => {
      const client = withEphemeral(world);
      const { zxid } = client.connection;
      world.zookeeper.wipe();
      expect(world.zookeeper.read("/a")).toBeNull();
      expect(world.connect(client.process, 0, { resume: client.ticket, zxid }).heard[0]).toContain("knows less");
      expect(world.connect(client.process, 0, { resume: client.ticket }).heard).toEqual(["expired"]);
      expect(world.connect(client.process, 0).heard).toEqual(["handshake"]);
    }));
});

describe("requests", () => {
  test("answers come in the order of the requests, even after a stop, and a read sees the write before it", () =>
    inWorld({ latencyMs: [0, 50] }, (world) => {
      const { process, connection } = world.connect(world.process("a"));
      const order: string[] = [];
      world.start(process, () => connection.create("/n", "text", "persistent").finally(() => order.push("write")));
      const read = world.start(process, () => connection.getData("/n").finally(() => order.push("read")));
      process.stop();
      world.time.advance(1_000);
      expect(order).toEqual([]);
      process.continue();
      world.time.advance(10);
      expect(order).toEqual(["write", "read"]);
      expect(read.value).toEqual({ kind: "ok", value: { text: "text", version: 0, owner: null } });
    }));

  test("a request is applied if only its answer is lost, and the client cannot tell this from a lost request", () => {
    for (const lost of ["answerLost", "requestLost"] as const) {
      for (let seed = 1; seed <= 10; seed++) {
        inWorld(
          {},
          (world) => {
            const client = world.connect(world.process("a"));
            world.zookeeper.troubleChance[lost] = 1;
            const write = create(world, client);
            world.time.advance(1_000);
            expect(write.value).toEqual({ kind: "unknown" });
            expect(client.heard).toEqual(["handshake", "ended the connection was reset"]);
            expect(world.zookeeper.read("/n")).toBe(lost === "answerLost" ? "" : null);
            expect(world.ask(client.process, () => client.connection.exists("/n"))).toEqual({ kind: "unsent" });
          },
          seed,
        );
      }
    }
  });

  test("a request can still be applied after its client has heard that the connection is lost", () => {
    const seen = new Set<boolean>();
    for (let seed = 1; seed <= 20; seed++) {
      inWorld(
        { forwardMs: [100, 100] },
        (world) => {
          const client = world.connect(world.process("a"));
          world.zookeeper.troubleChance.answerLost = 1;
          const write = create(world, client);
          world.until(() => write.value !== undefined);
          seen.add(world.zookeeper.read("/n") !== null);
          world.time.advance(1_000);
          expect(world.zookeeper.read("/n")).toBe("");
        },
        seed,
      );
    }
    expect(seen.size).toBe(2);
  });

  test("if the answer to a handshake is lost, a session without a client remains until it expires", () =>
    inWorld({}, (world) => {
      world.zookeeper.troubleChance.answerLost = 1;
      expect(world.connect(world.process("a")).heard).toEqual(["ended the connection was reset"]);
      expect(world.zookeeper.sessionCount).toBe(1);
      world.time.advance(2 * SESSION_MS);
      expect(world.zookeeper.sessionCount).toBe(0);
    }));

  test("a write that arrives after its session has moved to another server is refused", () =>
    inWorld({ latencyMs: [1, 2] }, (world) => {
      const client = world.connect(world.process("a"), 0);
      let isReachable = false;
      world.zookeeper.reaches = () => isReachable;
      const write = create(world, client);
      world.time.advance(100);
      isReachable = true;
      expect(world.connect(client.process, 1, { resume: client.ticket }).heard).toEqual(["handshake"]);
      world.until(() => write.value !== undefined);
      expect(write.value).toMatchObject({ kind: "refused", text: "SESSION_MOVED" });
      expect(world.zookeeper.read("/n")).toBeNull();
    }));

  test("a request that is sent into a cut arrives late, or its connection ends", () => {
    for (const cutMs of [1_000, 60_000]) {
      inWorld({}, (world) => {
        const client = world.connect(world.process("a"), 0, { sessionMs: 10_000 });
        let isReachable = false;
        world.zookeeper.reaches = () => isReachable;
        const write = create(world, client);
        world.time.advance(cutMs);
        expect(world.zookeeper.read("/n")).toBeNull();
        isReachable = true;
        world.time.advance(10_000);
        const isShort = cutMs === 1_000;
        expect(write.value?.kind).toBe(isShort ? "ok" : "unknown");
        expect(client.heard).toEqual(isShort ? ["handshake"] : ["handshake", "ended the connection timed out"]);
        expect(world.zookeeper.read("/n")).toBe(isShort ? "" : null);
      });
    }
  });

  test("a multi names the operation that was refused, and a single request names none", () =>
    inWorld({}, (world) => {
      const { process, connection } = withNode(world);
      const multi = world.ask(process, () =>
        connection.multi([
          { type: "create-ephemeral", path: "/e", text: "" },
          { type: "set", path: "/n", text: "x", version: 7 },
        ]),
      );
      expect(multi).toEqual({ kind: "refused", refusal: "bad-version", text: "BAD_VERSION", operation: 1 });
      expect(world.zookeeper.read("/e")).toBeNull();
      const single = world.ask(process, () => connection.create("/n", "", "persistent"));
      expect(single).toEqual({ kind: "refused", refusal: "node-exists", text: "NODE_EXISTS", operation: -1 });
    }));

  test("a read may show an old state, but none that is older than its session has seen", () =>
    inWorld({}, (world) => {
      const writer = world.connect(world.process("a"), 0);
      const reader = world.connect(world.process("b"), 1);
      world.connect(world.process("c"), 2);
      Object.assign(world.zookeeper, { staleReads: true, lagMaxMs: 1e9 });
      expect(world.ask(writer.process, () => writer.connection.create("/n", "1", "persistent")).kind).toBe("ok");
      const look = (client: TestClient) => world.ask(client.process, () => client.connection.exists("/n"));
      expect([look(writer), look(reader)]).toMatchObject([{ value: true }, { value: false }]);
      writer.process.enter(() => writer.connection.dispose());
      const resume = { resume: writer.ticket, zxid: writer.connection.zxid };
      expect(world.connect(writer.process, 2, resume).heard[0]).toContain("knows less");
      expect(world.ask(reader.process, () => reader.connection.setData("/missing", "", "any")).kind).toBe("refused");
      expect(look(reader)).toMatchObject({ value: true });
      expect(world.connect(writer.process, 1, resume).heard).toEqual(["handshake"]);
    }));

  test("a write that is on its way when the quorum is lost is applied when the quorum returns, or never", () => {
    const fates = new Set<string | null>();
    for (let seed = 1; seed <= 20; seed++) {
      inWorld(
        { latencyMs: [1, 2], forwardMs: [50, 60] },
        (world) => {
          const write = create(world, world.connect(world.process("a")));
          world.time.advance(10); // the write has reached the server, but not the leader
          world.zookeeper.setQuorum(false);
          world.time.advance(1_000);
          expect([write.value, world.zookeeper.read("/n")]).toEqual([{ kind: "unknown" }, null]);
          world.zookeeper.setQuorum(true);
          fates.add(world.zookeeper.read("/n"));
        },
        seed,
      );
    }
    expect(fates.size).toBe(2);
  });

  test("a write that is on its way when the ensemble is wiped is never applied", () =>
    inWorld({ latencyMs: [1, 2], forwardMs: [50, 60] }, (world) => {
      const write = create(world, world.connect(world.process("a")));
      const late = world.open(world.process("late"));
      world.time.advance(10);
      world.zookeeper.wipe();
      world.time.advance(1_000);
      expect(write.value).toEqual({ kind: "unknown" });
      expect(late.heard).toEqual(["ended the connection was reset"]);
      expect([world.zookeeper.read("/n"), world.zookeeper.sessionCount]).toEqual([null, 0]);
    }));
});

describe("watches", () => {
  test("a watch is called once, and never after its connection has ended", () =>
    inWorld({}, (world) => {
      const client = withNode(world);
      let told = 0;
      const watch = () => world.ask(client.process, () => client.connection.exists("/n", () => told++));
      watch();
      for (const text of ["1", "2", "3"]) set(world, "/n", text);
      world.time.advance(1_000);
      expect(told).toBe(1);
      watch();
      client.process.enter(() => client.connection.dispose());
      world.connect(client.process, 1, { resume: client.ticket });
      set(world, "/n", "4");
      world.time.advance(1_000);
      expect(told).toBe(1);
    }));

  test("a watch is called before any answer that shows the change arrives, even if watches are slow", () => {
    const gaps: number[] = [];
    for (let seed = 1; seed <= 30; seed++) {
      inWorld(
        {},
        (world) => {
          const { process, connection } = withNode(world);
          world.zookeeper.watchDelayMs = 200;
          const order: string[] = [];
          world.ask(process, () => connection.exists("/n", () => order.push("watch")));
          set(world, "/n", "1");
          const changedAt = world.time.now;
          const reply = world.ask(process, () => connection.getData("/n").finally(() => order.push("answer")));
          expect(reply).toMatchObject({ kind: "ok", value: { text: "1" } });
          expect(order).toEqual(["watch", "answer"]);
          gaps.push(world.time.now - changedAt);
        },
        seed,
      );
    }
    expect(Math.max(...gaps)).toBeGreaterThan(100);
  });

  test("a lagging server calls a watch only when its reads show the change", () =>
    inWorld({}, (world) => {
      const { process, connection } = withNode(world);
      let told = false;
      world.ask(process, () => connection.exists("/n", () => (told = true)));
      Object.assign(world.zookeeper, { staleReads: true, lagMaxMs: 2_000 });
      set(world, "/n", "1");
      const read = () => world.ask(process, () => connection.getData("/n"));
      expect(read()).toMatchObject({ value: { text: "0" } });
      expect(told).toBe(false);
      world.until(() => told);
      expect(read()).toMatchObject({ value: { text: "1" } });
    }));

  test("watches report the creation of a missing node, the deletion of a node, and new and deleted children", () =>
    inWorld({}, (world) => {
      const { process, connection } = withNode(world);
      const { zookeeper } = world;
      const told: string[] = [];
      const happens = (change: () => void): string[] => {
        change();
        world.time.advance(100);
        return told.splice(0);
      };
      const watchChildren = () => world.ask(process, () => connection.getChildren("/n", () => told.push("children")));
      world.ask(process, () => connection.exists("/n/c", () => told.push("created")));
      watchChildren();
      const child = { path: "/n/c", text: "", owner: null };
      expect(happens(() => zookeeper.operate({ type: "create", ...child }))).toEqual(["created", "children"]);
      watchChildren();
      expect(happens(() => set(world, "/n/c", "1"))).toEqual([]);
      world.ask(process, () => connection.exists("/n/c", () => told.push("deleted")));
      const remove = () => zookeeper.operate({ type: "remove", path: "/n/c", version: "any" });
      expect(happens(remove)).toEqual(["deleted", "children"]);
    }));
});
