/** What every coordinator must do. The suite asserts that events happen and in which order, but never how fast. */
import { afterAll, beforeAll, describe, expect, test } from "bun:test";
import type {
  Coordinator,
  CoordinatorEvent,
  TopicList,
  TopicRecord,
} from "../../../src/backends/coordinator/coordinator.ts";
import type { PausesRecord } from "../../../src/backends/coordinator/pauses-record.ts";
import { waitUntil } from "../../support/servers/processes.ts";
import { type CoordinatorCell, TestNode, WAIT_MS, codeOf } from "./coordinator-nodes.ts";

/** For tests in which no session expires. A process that stands still for a few seconds keeps such a session. */
export const LONG_SESSION_MS = 30_000;

export interface CoordinatorService {
  /** A short time, for tests that wait for the end of a session. */
  readonly sessionMs: number;
  readonly replacesLeaders?: true;
  cell(name: string, sessionMs: number, leaseMs?: number): CoordinatorCell;
  pause(): Promise<void>;
  resume(): Promise<void>;
  removeLeader(cell: string): Promise<void>;
  [Symbol.asyncDispose](): Promise<void>;
}

const FENCED = { outcome: "refused", reason: "fenced" } as const;
let cells = 0;

function inSync(epoch: number, ...incarnations: string[]): { epoch: number; incarnations: string[] } {
  return { epoch, incarnations };
}

/** `failuresTitle` is for the tests that wait for the end of a session, which take most of the time. */
export function coordinatorConformance(
  name: string,
  open: () => Promise<CoordinatorService>,
  failuresTitle = "failures",
): void {
  describe(`coordinator: ${name}`, () => {
    let service: CoordinatorService;
    const freshCell = (sessionMs = LONG_SESSION_MS): CoordinatorCell =>
      service.cell(`cell-${process.pid}-${++cells}`, sessionMs);

    beforeAll(async () => {
      service = await open();
    });
    afterAll(() => service?.[Symbol.asyncDispose]());

    registration(freshCell);
    elections(freshCell, () => service);
    replacements(() => service);
    records(freshCell);
    describe(failuresTitle, () =>
      failures(
        () => freshCell(service.sessionMs),
        () => service,
      ),
    );
  });
}

function registration(freshCell: () => CoordinatorCell): void {
  test("a node that registers sees its session, itself and no leader, in that order", async () => {
    await using node = await TestNode.start(freshCell(), "a");
    await waitUntil("a leader event", () => node.leader() !== undefined, WAIT_MS);
    // A busy Kafka can be late to serve a topic that it has just created. The node then warns, and tries again.
    const isRetry = (event: CoordinatorEvent): boolean =>
      event.type === "warning" && /(reading|writing to|creating) cell-\S+ failed/.test(event.message);
    expect(node.events.filter((event) => !isRetry(event))).toEqual([
      { type: "session", state: "connected" },
      { type: "members", members: [node.self] },
      { type: "leader", leader: null },
    ]);
    expect(node.coordinator.clusterUuid()).toMatch(/^[0-9a-f]{32}$/);
  });

  test("every node is notified when a node joins or leaves", async () => {
    const cell = freshCell();
    await using first = await TestNode.start(cell, "a");
    const second = await TestNode.start(cell, "b");
    try {
      await waitUntil("both at a", () => first.members().join() === "a,b", WAIT_MS);
      await waitUntil("both at b", () => second.members().join() === "a,b", WAIT_MS);
      const seen = first.events.findLast((event) => event.type === "members");
      expect(seen).toEqual({ type: "members", members: [first.self, second.self] });
      expect(second.coordinator.clusterUuid()).toBe(first.coordinator.clusterUuid());
    } finally {
      await second.coordinator.close();
    }
    await waitUntil("a alone", () => first.members().join() === "a", WAIT_MS);
  });

  test("a closed coordinator reports nothing and cannot start again", async () => {
    const cell = freshCell();
    await using other = await TestNode.start(cell, "b");
    const node = await TestNode.start(cell, "a");
    await node.coordinator.close();
    const seen = node.events.length;
    await other.win();
    await Bun.sleep(200);
    expect(node.events).toHaveLength(seen);
    expect(node.coordinator.remainingMs()).toBeLessThanOrEqual(0);
    expect(await codeOf(() => node.start())).toBe("closed");
    expect(await node.coordinator.writeInSync(1, inSync(1), 1)).toEqual(FENCED);
  });

  test("observe shows members and leader without registering", async () => {
    const cell = freshCell();
    const observer = cell.open();
    expect(await observer.observe()).toEqual({ members: [], leader: null });
    await using node = await TestNode.start(cell, "a");
    const epoch = await node.win();
    const leader = { nodeId: "a", bootId: node.self.bootId, epoch };
    expect(await observer.observe()).toEqual({ members: [node.self], leader });
    expect(await node.coordinator.observe()).toEqual({ members: [node.self], leader });
    await observer.close();
    expect(node.members()).toEqual(["a"]);
  });

  test("two cells have separate members and leaders", async () => {
    await using one = await TestNode.start(freshCell(), "a");
    await using two = await TestNode.start(freshCell(), "a");
    expect(await one.win()).toBe(1);
    expect(await two.win()).toBe(1);
    expect(await one.coordinator.observe()).toMatchObject({ members: [one.self] });
  });
}

function elections(freshCell: () => CoordinatorCell, service: () => CoordinatorService): void {
  test("one of several candidates wins, and every node is notified of the new leader", async () => {
    const cell = freshCell();
    await using a = await TestNode.start(cell, "a");
    await using b = await TestNode.start(cell, "b");
    await using c = await TestNode.start(cell, "c");
    const nodes = [a, b, c];
    const outcomes = await Promise.all(nodes.map((node) => node.coordinator.compete(0)));
    expect(outcomes.map((outcome) => outcome.outcome).sort()).toEqual(["lost", "lost", "won"]);
    const winner = nodes[outcomes.findIndex((outcome) => outcome.outcome === "won")]!;
    const leader = { nodeId: winner.self.nodeId, bootId: winner.self.bootId, epoch: 1 };
    for (const node of nodes) {
      await waitUntil(`the leader at ${node.self.nodeId}`, () => node.leader()?.epoch === 1, WAIT_MS);
      expect(node.leader()).toEqual(leader);
    }
    expect(await winner.coordinator.compete(0)).toEqual({ outcome: "won", epoch: 1 });
  });

  test("each election gives an epoch above the last one and above every epoch that the candidate knows", async () => {
    const cell = freshCell();
    await using a = await TestNode.start(cell, "a");
    await using b = await TestNode.start(cell, "b");
    expect(await a.win()).toBe(1);
    expect(await b.coordinator.compete(0)).toEqual({ outcome: "lost" });
    await a.coordinator.resign(1);
    expect(await b.coordinator.compete(40)).toEqual({ outcome: "won", epoch: 41 });
    await b.coordinator.resign(41);
    expect(await a.coordinator.compete(7)).toEqual({ outcome: "won", epoch: 42 });
  });

  test("resign ends only the leadership of the epoch that it names", async () => {
    const cell = freshCell();
    await using a = await TestNode.start(cell, "a");
    await using b = await TestNode.start(cell, "b");
    const epoch = await a.win();
    await a.coordinator.resign(epoch + 1);
    await b.coordinator.resign(epoch);
    expect(await b.coordinator.compete(0)).toEqual({ outcome: "lost" });
    await a.coordinator.resign(epoch);
    await waitUntil("no leader", () => b.leader() === null, WAIT_MS);
    expect(await a.coordinator.writeWatermarks(epoch, { clean: true, partitions: {} })).toEqual(FENCED);
    expect(await b.win()).toBe(epoch + 1);
  });

  test("a leader that closes gives up the leadership at once, not after its session", async () => {
    const cell = freshCell();
    await using a = await TestNode.start(cell, "a");
    const b = await TestNode.start(cell, "b");
    await b.win();
    await waitUntil("b leads", () => a.leader()?.nodeId === "b", WAIT_MS);
    await b.coordinator.close();
    expect(await a.coordinator.compete(0)).toEqual({ outcome: "won", epoch: 2 });
  });

  test("R3: a leader whose leader record was deleted can write nothing, even while its session lives", async () => {
    const cell = freshCell();
    await using a = await TestNode.start(cell, "a");
    await using b = await TestNode.start(cell, "b");
    const old = await a.win();
    await service().removeLeader(cell.cell);
    expect(await b.win()).toBe(old + 1);
    const { version } = await a.coordinator.readInSync();
    expect(await a.coordinator.writeInSync(old, inSync(old, "a/1"), version)).toEqual(FENCED);
    expect(await a.coordinator.writeWatermarks(old, { clean: true, partitions: {} })).toEqual(FENCED);
    await a.coordinator.resign(old); // must not end b's leadership
    expect(await b.coordinator.writeInSync(old + 1, inSync(old + 1, "b/1"), version)).toMatchObject({
      outcome: "written",
    });
    expect(await a.coordinator.observe()).toMatchObject({ leader: { nodeId: "b", epoch: old + 1 } });
  });
}

function replacements(service: () => CoordinatorService): void {
  /** Starts nodes of one fresh cell, each with a lease of its own. */
  const starter = (sessionMs = LONG_SESSION_MS): ((nodeId: string, leaseMs?: number) => Promise<TestNode>) => {
    const name = `cell-${process.pid}-${++cells}`;
    return (nodeId, leaseMs = sessionMs / 2) => TestNode.start(service().cell(name, sessionMs, leaseMs), nodeId);
  };
  const leaderEvents = (node: TestNode): unknown[] =>
    node.events.flatMap((event) => (event.type === "leader" ? [[event.leader?.epoch, event.isReplaceable]] : []));

  test("R4: where replacing is supported, one of several nodes replaces the leader, and the cell is never without one", async () => {
    const start = starter();
    await using a = await start("a");
    await using b = await start("b");
    await using c = await start("c");
    await a.win();
    await waitUntil("a leads", () => c.leader()?.epoch === 1, WAIT_MS);
    expect(await b.coordinator.compete(0)).toEqual({ outcome: "lost" });
    expect(await b.coordinator.compete(0, 2)).toEqual({ outcome: "lost" });
    const outcomes = await Promise.all([b, c].map((node) => node.coordinator.compete(0, 1)));
    if (!service().replacesLeaders) {
      expect(outcomes).toEqual([{ outcome: "lost" }, { outcome: "lost" }]);
      expect(a.coordinator.epochConfirmedAgoMs()).toBeNull();
      return;
    }
    expect(outcomes.map(({ outcome }) => outcome).sort()).toEqual(["lost", "won"]);
    const winner = outcomes[0]!.outcome === "won" ? b : c;
    expect(await winner.coordinator.compete(0, 1)).toEqual({ outcome: "won", epoch: 2 });
    for (const node of [a, b, c]) await waitUntil("the new leader", () => node.leader()?.epoch === 2, WAIT_MS);
    expect(leaderEvents(c)).toEqual([
      [undefined, undefined],
      [1, true],
      [2, true],
    ]);
    expect(c.members()).toEqual(["a", "b", "c"]);

    const { version } = await a.coordinator.readInSync();
    expect(await a.coordinator.writeInSync(1, inSync(1, "a/1"), version)).toEqual(FENCED);
    // Neither the old leader's resignation nor the end of its session removes the new record.
    await a.coordinator.resign(1);
    await a.coordinator.close();
    await waitUntil("a is gone", () => c.members().join() === "b,c", WAIT_MS);
    const { nodeId, bootId } = winner.self;
    expect((await c.coordinator.observe()).leader).toEqual({ nodeId, bootId, epoch: 2 });
  });

  test.each([
    ["made no promise", 0],
    ["has a session of more than two leases", LONG_SESSION_MS / 2 - 100],
    ["has a longer lease than the candidate", LONG_SESSION_MS],
  ])("R17: nobody replaces a leader that %s", async (_, leaseMs) => {
    const start = starter();
    await using a = await start("a", leaseMs);
    await using b = await start("b");
    await a.win();
    await waitUntil("a leads", () => b.leader()?.epoch === 1, WAIT_MS);
    expect(leaderEvents(b).at(-1)).toEqual([1, undefined]);
    expect(await b.coordinator.compete(0, 1)).toEqual({ outcome: "lost" });
  });

  test("R17: a leader's epoch is confirmed again and again, but never after it was replaced", async () => {
    if (!service().replacesLeaders) return;
    const start = starter(4 * service().sessionMs);
    await using a = await start("a");
    await using b = await start("b");
    const confirmedAtMs = (): number => performance.now() - a.coordinator.epochConfirmedAgoMs()!;
    expect(a.coordinator.epochConfirmedAgoMs()).toBeNull();
    await a.win();
    const wonAtMs = performance.now();
    await waitUntil("a later check", () => confirmedAtMs() > wonAtMs + 50, WAIT_MS);
    expect(await b.coordinator.compete(0, 1)).toEqual({ outcome: "won", epoch: 2 });
    // Only the old leader's own clock is compared with itself: it has run for three periods of checks since then.
    const leaseMs = 2 * service().sessionMs;
    await waitUntil("no more checks", () => a.coordinator.epochConfirmedAgoMs()! > leaseMs / 2, WAIT_MS);
    expect(a.coordinator.remainingMs()).toBeGreaterThan(0);
  });

  test("R4: a suspicion is in the node's record until it is withdrawn, also in a new session", async () => {
    if (!service().replacesLeaders) return;
    await using a = await starter(service().sessionMs)("a");
    const isStored = (epoch?: number) => async (): Promise<boolean> => {
      const records = await a.coordinator.readMemberRecords().catch(() => []);
      return records.length === 1 && records[0]!.suspects === epoch;
    };
    a.coordinator.suspect(3);
    await waitUntil("the suspicion", isStored(3), WAIT_MS);
    // With so short a session, a request can run out of time.
    const isListedAsBefore = async (): Promise<boolean> =>
      Bun.deepEquals((await a.coordinator.observe().catch(() => null))?.members, [a.self]);
    await waitUntil("the member without its suspicion", isListedAsBefore, WAIT_MS);
    await service().pause();
    try {
      await waitUntil("lost", () => a.sessionStates().includes("lost"), WAIT_MS);
    } finally {
      await service().resume();
    }
    await waitUntil("the suspicion again", isStored(3), WAIT_MS);
    a.coordinator.suspect(4);
    a.coordinator.suspect(null);
    await waitUntil("no suspicion", isStored(), WAIT_MS);
  });
}

function records(freshCell: () => CoordinatorCell): void {
  test("R3: only the newest leader can write the in-sync set, and only if it has not changed since that leader read it", async () => {
    const cell = freshCell();
    await using a = await TestNode.start(cell, "a");
    await using b = await TestNode.start(cell, "b");
    const first = await a.coordinator.readInSync();
    expect(first).toEqual({ value: inSync(0), version: first.version });
    expect(first.version).toBeGreaterThanOrEqual(1);

    const epoch = await a.win();
    const written = await a.coordinator.writeInSync(epoch, inSync(epoch, "a/1", "b/1"), first.version);
    expect(written).toEqual({ outcome: "written", version: first.version + 1 });
    expect(await b.coordinator.readInSync()).toEqual({
      value: inSync(epoch, "a/1", "b/1"),
      version: first.version + 1,
    });
    expect(await a.coordinator.writeInSync(epoch, inSync(epoch, "a/1"), first.version)).toEqual({
      outcome: "refused",
      reason: "conflict",
    });
    expect(await b.coordinator.writeInSync(epoch, inSync(epoch, "b/1"), first.version + 1)).toEqual(FENCED);
    expect((await a.coordinator.readInSync()).value.incarnations).toEqual(["a/1", "b/1"]);
  });

  test("R15: the leader writes the watermarks of up to 12,000 partitions, and another node reads them", async () => {
    const cell = freshCell();
    await using a = await TestNode.start(cell, "a");
    await using b = await TestNode.start(cell, "b");
    const empty = await a.coordinator.readWatermarks();
    expect(empty.value).toEqual({ clean: false, partitions: {} });
    let { version } = empty;
    const epoch = await a.win();
    for (const count of [9_000, 3, 12_000, 9_000]) {
      const rows = Array.from({ length: count }, (_, number) => {
        return [`${"long-name-".repeat(8)}${number % 7}#${number}`, [0, 1_000_000 + count, 1, 5] as const] as const;
      });
      // A large record is always read back with `clean: false`.
      const record = { clean: count === 3, partitions: Object.fromEntries(rows) };
      const written = await a.coordinator.writeWatermarks(epoch, record);
      const read = await b.coordinator.readWatermarks();
      expect(Bun.deepEquals(read.value, record)).toBe(true); // `toEqual` is so slow here that a session could expire
      expect(written).toEqual({ outcome: "written", version: read.version });
      expect(read.version).toBeGreaterThan(version);
      version = read.version;
    }
  });

  test("R15f: another node reads the grant ends, also of a large record, until a write erases them", async () => {
    const cell = freshCell();
    await using a = await TestNode.start(cell, "a");
    await using b = await TestNode.start(cell, "b");
    const epoch = await a.win();
    const set = { ...inSync(epoch, "a/1"), keepsEndsOf: epoch - 1 };
    await a.coordinator.writeInSync(epoch, set, (await a.coordinator.readInSync()).version);
    expect((await b.coordinator.readInSync()).value).toEqual(set);
    for (const count of [3, 1_500]) {
      const names = Array.from({ length: count }, (_, number) => `${"long-name-".repeat(20)}#${number}`);
      const erased = { clean: false, partitions: Object.fromEntries(names.map((name) => [name, [0, 0] as const])) };
      const offsets = Object.fromEntries(names.slice(1).map((name, offset) => [name, offset]));
      for (const record of [{ ...erased, grantEnds: { epoch, offsets } }, erased]) {
        await a.coordinator.writeWatermarks(epoch, record);
        expect(Bun.deepEquals((await b.coordinator.readWatermarks()).value, record)).toBe(true);
      }
    }
  });

  test("if two nodes record the same topic, both get the same record, which stays until it is replaced", async () => {
    const cell = freshCell();
    await using a = await TestNode.start(cell, "a");
    await using b = await TestNode.start(cell, "b");
    const offers: TopicRecord[] = [
      { generation: 1, dedupEpoch: 0, startAt: "earliest" },
      { generation: 2, dedupEpoch: 3, startAt: "committed" },
    ];
    const [one, two] = await Promise.all([
      a.coordinator.ensureTopic("orders.v1_x-y", offers[0]!),
      b.coordinator.ensureTopic("orders.v1_x-y", offers[1]!),
    ]);
    expect(one).toEqual(two);
    expect(offers).toContainEqual(one);
    const replaced: TopicRecord = { generation: 9, dedupEpoch: 9, startAt: "latest" };
    await b.coordinator.replaceTopic("orders.v1_x-y", replaced);
    expect(await a.coordinator.ensureTopic("orders.v1_x-y", offers[0]!)).toEqual(replaced);
    expect(await a.coordinator.ensureTopic("other", offers[0]!)).toEqual(offers[0]!);
    await a.coordinator.replaceTopic("new", replaced);
    expect(await b.coordinator.ensureTopic("new", offers[0]!)).toEqual(replaced);
  });

  test("if two nodes change the list of topics at the same time, both changes count", async () => {
    const cell = freshCell();
    await using a = await TestNode.start(cell, "a");
    await using b = await TestNode.start(cell, "b");
    const knows = (node: string, count: number) => (list: TopicList) => ({
      ...list,
      known: [...list.known.filter(([name]) => name !== node), [node, count] as const],
    });
    for (let count = 1; count <= 3; count++) {
      await Promise.all([
        a.coordinator.changeTopicList(knows("a", count)),
        b.coordinator.changeTopicList(knows("b", count)),
      ]);
    }
    const { known, topics } = await a.coordinator.changeTopicList((list) => list);
    expect(topics).toEqual([]);
    expect(known.toSorted(([a], [b]) => a.localeCompare(b))).toEqual([
      ["a", 3],
      ["b", 3],
    ]);
  });

  test("the pauses begin empty, keep changes that are made at the same time, and outlast all nodes", async () => {
    const cell = freshCell();
    const pause = { topic: "payments", action: "pause", by: "ann", why: '"ü"\n', atMs: 5, number: 1 } as const;
    const confirms = (node: string) => (record: PausesRecord) => ({
      ...record,
      confirmed: [...record.confirmed, [node, 1] as const],
    });
    {
      await using a = await TestNode.start(cell, "a");
      await using b = await TestNode.start(cell, "b");
      expect(await a.coordinator.readPauses()).toEqual({ topics: [], unwritten: [], confirmed: [] });
      await Promise.all([a.coordinator.changePauses(confirms("a")), b.coordinator.changePauses(confirms("b"))]);
      const changed = await a.coordinator.changePauses((record) => ({ ...record, topics: [pause] }));
      expect(await b.coordinator.changePauses((record) => record)).toEqual(changed);
    }
    await using c = await TestNode.start(cell, "c");
    const { topics, confirmed } = await c.coordinator.readPauses();
    expect(topics).toEqual([pause]);
    expect(confirmed.map(([node]) => node).toSorted()).toEqual(["a", "b"]);
  });

  test("visit finds no cell before its first node, and later changes the cell's pauses without registering", async () => {
    const cell = freshCell();
    const pause = { topic: "payments", action: "pause", by: "ann", why: "x", atMs: 5, number: 1 } as const;
    const visit = () =>
      cell.open().visit(async (found) => {
        await found.changePauses((record) => ({ ...record, topics: [pause] }));
        return [(await found.readTopicList()).topics, (await found.observe()).members.length];
      });
    expect(await visit()).toBeNull();
    await using a = await TestNode.start(cell, "a");
    expect(await visit()).toEqual([[], 1]);
    expect((await a.coordinator.changePauses((record) => record)).topics).toEqual([pause]);
  });

  test("without a session, reads fail and writes are refused", async () => {
    const coordinator: Coordinator = freshCell().open();
    const calls: (() => Promise<unknown>)[] = [
      () => coordinator.readInSync(),
      () => coordinator.readWatermarks(),
      () => coordinator.readPauses(),
      () => coordinator.changePauses((record) => record),
      () => coordinator.ensureTopic("t", { generation: 1, dedupEpoch: 0, startAt: "earliest" }),
    ];
    for (const call of calls) {
      expect(await codeOf(call)).toBe("unavailable");
    }
    expect(await coordinator.compete(0)).toEqual({ outcome: "unknown" });
    expect(await coordinator.writeInSync(1, inSync(1), 1)).toEqual(FENCED);
    expect(coordinator.remainingMs()).toBeLessThanOrEqual(0);
    await coordinator.close();
  });
}

function failures(freshCell: () => CoordinatorCell, service: () => CoordinatorService): void {
  test("while the service responds, the session's deadline is at most two thirds of the session time away", async () => {
    await using node = await TestNode.start(freshCell(), "a");
    const untilMs = performance.now() + 1.5 * service().sessionMs;
    while (performance.now() < untilMs) {
      expect(node.coordinator.remainingMs()).toBeLessThanOrEqual((service().sessionMs * 2) / 3);
      await Bun.sleep(20);
    }
    expect(node.coordinator.remainingMs()).toBeGreaterThan(0);
    expect(node.sessionStates()).not.toContain("lost");
  });

  test("after a leader is killed, no other node leads until the killed leader's deadline has passed", async () => {
    const cell = freshCell();
    await using a = await TestNode.start(cell, "a");
    await using child = await cell.startChild("b");
    expect(await child.compete(0)).toEqual({ outcome: "won", epoch: 1 });
    await waitUntil("b leads", () => a.leader()?.nodeId === "b", WAIT_MS);
    const askedAtMs = performance.now();
    const trustedMs = (await child.standing()).remainingMs;
    await child.kill();
    expect(await a.coordinator.compete(0)).toEqual({ outcome: "lost" });
    expect(await a.win()).toBe(2);
    expect(performance.now() - askedAtMs).toBeGreaterThan(trustedMs);
    await waitUntil("b is gone", () => a.members().join() === "a", WAIT_MS);
  });

  test("a restarted node waits until the session of its last process has expired", async () => {
    const cell = freshCell();
    await using child = await cell.startChild("a");
    expect(await child.compete(0)).toMatchObject({ outcome: "won" });
    await child.kill();
    const ghost = child.self;
    await using again = new TestNode(cell, "a");
    const started = again.start();
    await waitUntil("a warning", () => again.warnings().length > 0, WAIT_MS);
    expect(again.warnings()[0]).toBe(
      "node id a is still registered by another session, perhaps of its last run: waiting until that expires",
    );
    expect(await again.coordinator.observe()).toMatchObject({ members: [ghost], leader: { bootId: ghost.bootId } });
    await started;
    expect(await again.win()).toBe(2);
    await waitUntil("itself", () => again.leader()?.bootId === again.self.bootId, WAIT_MS);
    const seen = again.events.findLast((event) => event.type === "members");
    expect(seen).toEqual({ type: "members", members: [again.self] });
  });

  test("R17: a leader that was stopped past its deadline knows that it no longer leads, and its writes are refused", async () => {
    const cell = freshCell();
    await using a = await TestNode.start(cell, "a");
    await using child = await cell.startChild("b");
    expect(await child.compete(0)).toEqual({ outcome: "won", epoch: 1 });
    const { version } = await a.coordinator.readInSync();
    child.stop();
    expect(await a.win()).toBe(2);
    const standing = child.standing();
    const write = child.writeInSync(1, version, ["b/1"]);
    child.resume();
    const { remainingMs, states: early } = await standing;
    expect(remainingMs <= 0 || early.includes("lost")).toBe(true);
    expect(await write).toEqual(FENCED);
    expect(await a.coordinator.readInSync()).toMatchObject({ version });
    expect(await a.coordinator.writeInSync(2, inSync(2, "a/1"), version)).toMatchObject({ outcome: "written" });
    await waitUntil("b again", () => a.members().join() === "a,b", WAIT_MS);
    // Other nodes may see the new session before the node itself reports "connected".
    await waitUntil("its new session", async () => (await child.standing()).states.at(-1) === "connected", WAIT_MS);
    const { states } = await child.standing();
    expect(states.filter((state) => state !== "suspended")).toEqual(["connected", "lost", "connected"]);
    expect(await child.compete(0)).toEqual({ outcome: "lost" });
  });

  test("R17: a silent service ends the leadership at the deadline, and a new session does not bring it back", async () => {
    const cell = freshCell();
    await using node = await TestNode.start(cell, "a");
    const epoch = await node.win();
    const { version } = await node.coordinator.readInSync();
    await service().pause();
    try {
      await waitUntil("the deadline", () => node.coordinator.remainingMs() <= 0, WAIT_MS);
      await waitUntil("lost", () => node.sessionStates().includes("lost"), WAIT_MS);
      expect(await node.coordinator.writeInSync(epoch, inSync(epoch, "a/1"), version)).toEqual(FENCED);
      expect(await codeOf(() => node.coordinator.readInSync())).toBe("unavailable");
      expect(await node.coordinator.compete(0)).toEqual({ outcome: "unknown" });
    } finally {
      await service().resume();
    }
    await waitUntil("a new session", () => node.sessionStates().at(-1) === "connected", WAIT_MS);
    expect(node.sessionStates()).toEqual(["connected", "suspended", "lost", "connected"]);
    expect(node.coordinator.remainingMs()).toBeGreaterThan(0);
    expect(await node.coordinator.writeInSync(epoch, inSync(epoch, "a/1"), version)).toEqual(FENCED);
    expect(await node.win()).toBe(epoch + 1);
    expect(await node.coordinator.observe()).toMatchObject({ members: [node.self], leader: { epoch: epoch + 1 } });
  });

  test("a cell keeps its records when all its nodes are killed", async () => {
    const cell = freshCell();
    await using a = await cell.startChild("a");
    await using b = await cell.startChild("b");
    expect(await a.compete(11)).toEqual({ outcome: "won", epoch: 12 });
    await using reader = await TestNode.start(cell, "reader");
    const { version } = await reader.coordinator.readInSync();
    const uuid = reader.coordinator.clusterUuid();
    await reader.coordinator.close();
    expect(await a.writeInSync(12, version, ["a/1", "b/1"])).toMatchObject({ outcome: "written" });
    await Promise.all([a.kill(), b.kill()]);

    await using again = await TestNode.start(cell, "c");
    expect(again.coordinator.clusterUuid()).toBe(uuid);
    expect((await again.coordinator.readInSync()).value).toEqual(inSync(12, "a/1", "b/1"));
    expect(await again.win()).toBe(13);
  });

  test("a second node with the same name waits until the first one is closed", async () => {
    const cell = freshCell();
    await using first = await TestNode.start(cell, "a");
    await using second = new TestNode(cell, "a");
    const outcome = codeOf(() => second.start());
    await waitUntil("the alarm", () => second.warnings().some((text) => text.includes("second process")), WAIT_MS);
    expect(await first.coordinator.observe()).toMatchObject({ members: [first.self] });
    expect(second.sessionStates()).toEqual([]);
    await second.coordinator.close();
    expect(await outcome).toBe("closed");
  });
}
