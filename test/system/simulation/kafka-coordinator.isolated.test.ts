/** The Kafka coordinator on the simulated brokers, in virtual time: what only a log as a coordinator can suffer. */
import { describe, expect, test } from "bun:test";
import type {
  Coordinator,
  CoordinatorEvent,
  MemberInfo,
  Predecessor,
} from "../../../src/backends/coordinator/coordinator.ts";
import {
  importCell,
  type KafkaCoordinatorOptions,
  openKafkaCoordinator,
  readCell,
} from "../../../src/backends/coordinator/kafka/kafka-coordinator.ts";
import { encodeRecord } from "../../../src/backends/coordinator/records.ts";
import type { TopicDurability } from "../../../src/backends/task-log/task-log.ts";
import { ConfigurationError, describeError, VouchError } from "../../../src/util/errors.ts";
import { memberInfo } from "../../backends/conformance/coordinator-spec.ts";
import { SimulatedKafka } from "./task-log/kafka.ts";
import type { PartitionLog } from "./task-log/topic-store.ts";
import type { SimulatedProcess } from "./virtual-time.ts";
import { inWorld, type TestWorld } from "./zookeeper/support.ts";

const TOPIC = "group.cell";
const SESSION_MS = 6_000;
const LEASE_MS = 3_000;
const PAUSE = { topic: "payments", action: "pause", by: "ann", why: "", atMs: 5, number: 1 } as const;

interface NodeOptions extends Partial<KafkaCoordinatorOptions> {
  readonly predecessor?: Predecessor;
}

class Scene {
  readonly world: TestWorld;
  readonly kafka: SimulatedKafka;
  /** The names of the processes that do not reach the brokers. */
  readonly cut = new Set<string>();
  /** The names of those that can write, and not read. */
  readonly blind = new Set<string>();
  /** An append with such a record fails, and its records go to `held`. */
  holds: (text: string) => boolean = () => false;
  readonly held: Uint8Array[] = [];
  settings: Partial<TopicDurability> = {};
  topicId = "first";
  recordsRead = 0;

  constructor(world: TestWorld) {
    this.world = world;
    this.kafka = new SimulatedKafka(world.time, world.random.split("kafka"), { topic: "tasks", partitions: 1 });
    this.kafka.brokers.link.reaches = ({ name }) => !this.cut.has(name);
  }

  get log(): PartitionLog {
    return this.kafka.brokers.topics.partition(TOPIC, 0)!;
  }

  texts(from = 0): string[] {
    return this.log.records.slice(from).map(({ value }) => Buffer.from(value!).toString());
  }

  append(...values: readonly (Uint8Array | string)[]): void {
    for (const value of values) this.log.append({ value }, 0);
    this.log.wake();
  }

  pass(ms: number): void {
    this.world.time.advance(ms);
  }

  optionsOf(process: SimulatedProcess): KafkaCoordinatorOptions {
    const log = this.kafka.taskLogOf(process);
    const taskLog: KafkaCoordinatorOptions["taskLog"] = {
      admin: () => {
        const admin = log.admin();
        const describe = admin.describeDurability.bind(admin);
        admin.describeDurability = async (topics) =>
          new Map([[TOPIC, { ...(await describe(topics)).get(TOPIC)!, ...this.settings }]]);
        return admin;
      },
      journal: (...parameters) => {
        const topic = log.journal(...parameters);
        return {
          close: () => topic.close(),
          ends: async () => ({ ...(await topic.ends()), topicId: this.topicId }),
          read: async (...range) => {
            const part = await topic.read(...range);
            if (this.blind.has(process.name)) throw new VouchError("task-log", "TOPIC_AUTHORIZATION_FAILED");
            this.recordsRead += part.records.length;
            return part;
          },
          append: async (values) => {
            if (!values.some((value) => this.holds(Buffer.from(value).toString()))) return topic.append(values);
            this.held.push(...values);
            throw new VouchError("unavailable", "no response");
          },
        };
      },
    };
    const machine = this.world.zookeeper.machineOf(process);
    return { taskLog, topic: TOPIC, cell: "payments", sessionMs: SESSION_MS, leaseMs: LEASE_MS, machine };
  }

  /** Runs a call in a process of its own, as a command does. Returns the message of an error. */
  command<T>(call: (options: KafkaCoordinatorOptions) => Promise<T>): T | string {
    const process = this.world.process("command");
    return this.world.ask(process, () => call(this.optionsOf(process)).catch(describeError));
  }

  start(name: string, options: NodeOptions = {}): Node {
    const node = new Node(this, name, options);
    expect(node.started()).toBe("started");
    return node;
  }
}

class Node {
  readonly process: SimulatedProcess;
  readonly coordinator: Coordinator;
  readonly self: MemberInfo;
  readonly events: CoordinatorEvent[] = [];
  readonly #world: TestWorld;
  readonly #start: { value: string | undefined };

  constructor(scene: Scene, name: string, { predecessor, ...options }: NodeOptions = {}) {
    this.#world = scene.world;
    this.process = scene.world.process(name);
    this.self = memberInfo(name);
    this.coordinator = openKafkaCoordinator({ ...scene.optionsOf(this.process), ...options });
    const succession = { predecessor: predecessor ?? null, onSession: () => undefined };
    this.#start = scene.world.start(this.process, () =>
      this.coordinator
        .start(this.self, (event) => this.events.push(event), succession)
        .then(() => "started", describeError),
    );
  }

  /** Waits for the end of the start. Returns "started", or the message of its error. */
  started(): string {
    this.#world.until(() => this.#start.value !== undefined);
    return this.#start.value!;
  }

  ask<T>(call: (coordinator: Coordinator) => Promise<T>): T {
    return this.#world.ask(this.process, () => call(this.coordinator));
  }

  /** Kills the process, and returns what its successor finds in the lock file. */
  kill(): Predecessor {
    this.process.kill();
    return { bootId: this.self.bootId, leaseMs: LEASE_MS, sessions: [] };
  }

  get states(): string[] {
    return this.events.flatMap((event) => (event.type === "session" ? [event.state] : []));
  }

  /** The node ids of each "members" event. */
  get members(): string[] {
    return this.events.flatMap((event) => (event.type === "members" ? event.members.map((m) => m.nodeId).join() : []));
  }

  get leaders(): (string | null)[] {
    return this.events.flatMap((event) => (event.type === "leader" ? [event.leader?.nodeId ?? null] : []));
  }

  get failure(): string {
    return this.events.flatMap((event) => (event.type === "failed" ? event.message : [])).join();
  }

  get warnings(): string {
    return this.events.flatMap((event) => (event.type === "warning" ? event.message : [])).join();
  }
}

function scene(title: string, run: (scene: Scene) => void): void {
  test(title, () => inWorld({}, (world) => run(new Scene(world))));
}

function startThree(s: Scene, options: NodeOptions = {}): [leader: Node, Node, Node] {
  const nodes = [s.start("a", options), s.start("b", options), s.start("c", options)] as [Node, Node, Node];
  expect(nodes[0].ask((each) => each.compete(0))).toEqual({ outcome: "won", epoch: 1 });
  s.pass(100);
  return nodes;
}

const pause = (coordinator: Pick<Coordinator, "changePauses">) =>
  coordinator.changePauses((record) => ({ ...record, topics: [PAUSE] }));

describe("K1: a step lands late or twice", () => {
  scene("a write with an unknown outcome is void once its leader has read the record again", (s) => {
    const [a, b] = startThree(s);
    const before = a.ask((each) => each.readInSync());
    s.holds = (text) => text.includes("in-sync");
    const record = { epoch: 1, incarnations: ["a/1"] };
    expect(a.ask((each) => each.writeInSync(1, record, before.version))).toEqual({ outcome: "unknown" });
    s.world.until(() => a.states.at(-1) === "connected");
    expect(a.ask((each) => each.readInSync())).toEqual(before);
    s.append(...s.held);
    expect(b.ask((each) => each.readInSync())).toEqual(before);
    expect(a.states).not.toContain("lost");
  });

  scene("a write whose append has failed once is sent again, and counts once", (s) => {
    const [a, b] = startThree(s);
    s.holds = (text) => text.includes("in-sync") && s.held.length === 0;
    const written = a.ask((each) => each.writeInSync(1, { epoch: 1, incarnations: ["a/1"] }, 1));
    expect(written).toEqual({ outcome: "written", version: 2 });
    s.append(...s.held);
    expect(b.ask((each) => each.readInSync()).version).toBe(2);
  });

  scene("a second copy of the whole log brings back no session, leader or record", (s) => {
    const [a, b, c] = startThree(s);
    a.ask((each) => each.replaceTopic("t", { generation: 1, dedupEpoch: 0, startAt: "earliest" }).then(() => null));
    a.ask((each) => each.close().then(() => null));
    b.ask((each) => each.replaceTopic("t", { generation: 2, dedupEpoch: 0, startAt: "earliest" }).then(() => null));
    const before = s.command(readCell);
    const events = c.events.length;
    s.append(...s.texts());
    s.pass(2 * SESSION_MS);
    expect(s.command(readCell)).toEqual(before);
    expect(c.events.slice(events)).toEqual([]);
  });
});

describe("K2: sessions", () => {
  scene("a node that is cut off gives its session up before the others expire it", (s) => {
    const [a, b] = startThree(s);
    s.cut.add("a");
    s.world.until(() => b.leaders.at(-1) === null);
    expect(a.states).toEqual(["connected", "suspended", "lost"]);
    expect(a.coordinator.remainingMs()).toBeLessThanOrEqual(-SESSION_MS / 3);
    s.cut.clear();
    s.world.until(() => b.members.at(-1) === "a,b,c" && a.states.at(-1) === "connected");
  });

  scene("a leader that can write and not read stops writing, so the others expire it", (s) => {
    const [a, b, c] = startThree(s);
    s.blind.add("a");
    c.ask((each) => each.close().then(() => null)); // from here on, each "join" of a is outdated
    s.pass(2 * SESSION_MS);
    expect([b.members.at(-1), b.leaders.at(-1)]).toEqual(["b", null]);
    b.ask((each) => each.close().then(() => null));
    const end = s.log.end;
    s.pass(5 * SESSION_MS);
    expect([s.log.end, a.warnings]).toEqual([end, expect.stringContaining("because it cannot be read")]);
    s.blind.clear();
    s.world.until(() => a.states.at(-1) === "connected");
  });

  scene("after an outage of Kafka, the first node that is back gives the others a whole session", (s) => {
    const [a, b] = startThree(s);
    for (const name of ["a", "b", "c"]) s.cut.add(name);
    s.pass(30_000);
    s.cut.delete("b");
    s.world.until(() => b.states.at(-1) === "connected");
    s.pass(SESSION_MS - 100);
    expect(b.members.at(-1)).toBe("a,b,c");
    s.pass(SESSION_MS / 3);
    expect([b.members.at(-1), b.leaders.at(-1), a.failure]).toEqual(["b", null, ""]);
  });

  scene("an idle cell of three writes four records a second, and its polls write none", (s) => {
    const nodes = startThree(s);
    const watermarks = { clean: false, partitions: { "t#0": [0, 5] } } as const;
    nodes[0].ask((each) => each.writeWatermarks(1, watermarks));
    const [from, startMs] = [s.log.end, s.world.time.now];
    for (let second = 0; second < 60; second++) {
      for (const node of nodes) node.ask((each) => Promise.all([each.readPauses(), each.changeTopicList((l) => l)]));
      if (second % 10 === 0)
        expect(nodes[0].ask((each) => each.writeWatermarks(1, watermarks))).toEqual({ outcome: "written", version: 2 });
      s.pass(1_000);
    }
    expect((s.log.end - from) / ((s.world.time.now - startMs) / 1_000)).toBeLessThan(4.2);
    expect(s.texts(from).filter((text) => !text.includes('"beat"'))).toEqual([]);
  });

  scene("a node is notified of a pause without asking", (s) => {
    const [a, b] = startThree(s);
    let changes = 0;
    b.ask((each) => each.readPauses(() => changes++));
    a.ask(pause);
    s.pass(100);
    expect(changes).toBe(1);
  });
});

describe("K3: all nodes were killed", () => {
  scene("a new node reports neither the dead members nor their leader", (s) => {
    for (const node of startThree(s)) node.kill();
    s.pass(3_600_000);
    expect(s.command(readCell)).toMatchObject({ leader: { nodeId: "a" }, members: { length: 3 } });
    const d = s.start("d");
    expect([d.members, d.leaders]).toEqual([["d"], [null]]);
    expect(d.ask((each) => each.compete(0))).toEqual({ outcome: "won", epoch: 2 });
  });

  scene("nodes that prove their predecessors dead wait only for the leases of the last leader", (s) => {
    const dead = startThree(s).map((node) => [node.self.nodeId, node.kill()] as const);
    const killedAtMs = s.world.time.now;
    const nodes = dead.map(([name, predecessor]) => new Node(s, name, { predecessor }));
    s.pass(LEASE_MS - 100);
    expect(s.command(readCell)).toMatchObject({ leader: { bootId: dead[0]![1].bootId } });
    for (const node of nodes) expect([node.started(), node.leaders, node.warnings]).toEqual(["started", [null], ""]);
    expect(s.world.time.now - killedAtMs).toBeLessThan(LEASE_MS + 500);
  });

  scene("in a cell that lives, a start waits neither for a dead member nor for a replaced predecessor", (s) => {
    const [a, b, c] = startThree(s);
    const predecessor = a.kill();
    c.kill();
    expect(b.ask((each) => each.compete(0, 1))).toEqual({ outcome: "won", epoch: 2 });
    const startMs = s.world.time.now;
    expect(s.start("a", { predecessor }).leaders).toEqual(["b"]);
    expect(s.world.time.now - startMs).toBeLessThan(300);
  });

  scene("a command stores its pause at once, and sees the dead members go", (s) => {
    for (const node of startThree(s)) node.kill();
    const seen = s.command((options) =>
      openKafkaCoordinator(options).visit(async (cell) => {
        await pause(cell);
        const first = await cell.observe();
        await Bun.sleep(SESSION_MS + 1_500);
        return [first.members.length, await cell.observe()];
      }),
    );
    expect(seen).toEqual([3, { members: [], leader: null }]);
    expect(s.start("d").ask((each) => each.readPauses()).topics).toEqual([PAUSE]);
  });
});

describe("K4: snapshots and retention", () => {
  const SMALL = { snapshotEveryBytes: 4_096 };
  const RETENTION_BYTES = 64 * SMALL.snapshotEveryBytes;

  /** Deletes as much as Kafka may. */
  function applyRetention({ log }: Scene): void {
    let start = log.end;
    for (let bytes = 0; start > 0 && bytes < RETENTION_BYTES;) bytes += log.records[--start]!.value!.length + 70;
    log.raiseStart(start);
  }

  scene("after the retention has deleted the beginning, a new node reads little and finds everything", (s) => {
    s.settings = { retentionBytes: RETENTION_BYTES };
    const nodes = startThree(s, SMALL);
    nodes[1].ask(pause);
    s.pass(600_000);
    applyRetention(s);
    expect(s.log.start).toBeGreaterThan(1_000);
    for (const node of nodes) node.ask((each) => each.close().then(() => null));
    s.recordsRead = 0;
    const d = s.start("d", SMALL);
    expect(s.recordsRead).toBeLessThan(200);
    expect(d.coordinator.clusterUuid()).toBe(nodes[0].coordinator.clusterUuid());
    expect(d.ask((each) => each.readPauses()).topics).toEqual([PAUSE]);
    expect(d.ask((each) => each.compete(0))).toEqual({ outcome: "won", epoch: 2 });
  });

  scene("a node that the retention has passed while it was frozen registers again", (s) => {
    const [a, b, c] = startThree(s, SMALL);
    c.process.stop();
    a.ask(pause);
    s.pass(60_000);
    s.log.raiseStart(s.log.end - 100);
    c.process.continue();
    s.world.until(() => c.states.length > 1 && c.states.at(-1) === "connected" && b.members.at(-1) === "a,b,c");
    expect([c.ask((each) => each.readPauses()).topics, c.failure]).toEqual([[PAUSE], ""]);
  });

  scene("without snapshots the nodes stop writing in time, and a later start writes one", (s) => {
    s.settings = { retentionBytes: RETENTION_BYTES };
    s.holds = (text) => text.includes('"snapshot"');
    const a = s.start("a", SMALL);
    a.ask(pause);
    s.append(...Array.from({ length: 40 }, () => "x".repeat(4_096)));
    s.pass(10_000);
    const end = s.log.end;
    s.pass(30_000);
    expect([s.log.end, a.states.at(-1)]).toEqual([end, "lost"]);
    expect(a.warnings).toContain("has had no snapshot for half of its retention");
    a.kill();
    s.holds = () => false;
    expect(s.start("b", SMALL).ask((each) => each.readPauses()).topics).toEqual([PAUSE]);
  });

  scene("running nodes replace the records that an operator has deleted, and a stopped cell is refused", (s) => {
    const a = s.start("a");
    a.ask(pause);
    s.pass(100);
    s.log.raiseStart(s.log.end - 1);
    s.pass(2_000);
    a.kill();
    expect(s.command(readCell)).toMatchObject({ uuid: a.coordinator.clusterUuid(), records: { size: 1 } });
    s.log.raiseStart(s.log.end);
    expect(new Node(s, "b").started()).toContain("and has no snapshot of them");
  });

  scene("a cell of several megabytes is imported once, and survives in snapshots", (s) => {
    const rows = Array.from({ length: 30_000 }, (_, number) => [`${"ü".repeat(30)}#${number}`, [0, number]]);
    const watermarks = { clean: false, partitions: Object.fromEntries(rows) };
    const cell = { uuid: "a".repeat(32), epoch: 7, records: new Map([["watermarks", encodeRecord(watermarks)]]) };
    for (const epoch of [7, 9])
      expect(s.command((options) => importCell(options, { ...cell, epoch }))).toMatchObject({ epoch: 7 });
    expect(s.command((options) => importCell(options, { ...cell, uuid: "b".repeat(32) }))).toContain(
      "expected no cell",
    );
    const imported = s.log.end;
    s.start("a");
    s.pass(2_000);
    s.log.raiseStart(imported);
    const b = s.start("b");
    expect(Bun.deepEquals(b.ask((each) => each.readWatermarks()).value, watermarks)).toBe(true);
    expect(b.ask((each) => each.compete(0))).toEqual({ outcome: "won", epoch: 8 });
  });

  const DAY_MS = 86_400_000;

  scene("with a retention by time, a cell that runs only briefly outlives the records of its earlier runs", (s) => {
    s.settings = { retentionMs: 30 * DAY_MS };
    for (const name of ["a", "b", "c"]) {
      const begin = name === "a" ? 0 : s.log.end;
      const node = s.start(name);
      if (name === "a") node.ask(pause);
      s.pass(2_000);
      node.ask((each) => each.close().then(() => null));
      s.log.raiseStart(begin);
    }
    expect(s.start("d").ask((each) => each.readPauses()).topics).toEqual([PAUSE]);
  });

  scene("with a retention by time, a quiet cell writes four snapshots a day", (s) => {
    s.settings = { retentionMs: 90 * DAY_MS };
    s.start("a", { sessionMs: 600_000, snapshotEveryBytes: 2 ** 30 });
    s.pass(DAY_MS / 8);
    const begin = s.log.end;
    s.pass(DAY_MS);
    expect(s.texts(begin).filter((text) => text.includes('"snapshot"'))).toHaveLength(4);
  });

  for (const [settings, warning] of [
    [{ retentionMs: 36_500 * DAY_MS }, "the longest safe stop of all nodes is 36499 days"],
    [{ replicas: 1, minInSyncReplicas: 1 }, "it has one replica"],
    [{ minInSyncReplicas: 3 }, "set min.insync.replicas=2"],
    [{ replicas: 2 }, "set min.insync.replicas=1"],
  ] as const)
    scene(`a node starts on a topic with ${JSON.stringify(settings)}, and warns once`, (s) => {
      const warnings: string[] = [];
      s.settings = { replicas: 3, minInSyncReplicas: 2, ...settings };
      s.start("a", { onWarning: (message) => warnings.push(message) });
      s.pass(60_000);
      expect(warnings).toEqual([expect.stringContaining(warning)]);
    });

  scene("a topic whose settings can lose records is refused, and nothing is written", (s) => {
    s.settings = {
      cleanupPolicy: "compact,delete",
      retentionMs: 604_800_000,
      retentionBytes: 1_000,
      recordBytesMax: 9,
    };
    const message = new Node(s, "a").started();
    for (const setting of ["cleanup.policy=delete", "retention.ms=-1", "retention.bytes of", "max.message.bytes of"])
      expect(message).toContain(`the coordinator's topic group.cell: expected ${setting}`);
    expect(s.log.end).toBe(0);
  });
});

describe("K5: the log loses records", () => {
  scene("all nodes stop when the log is cut, and a later start finds the old copy", (s) => {
    const nodes = startThree(s);
    s.pass(5_000);
    const end = s.log.end;
    nodes[0].ask(pause);
    s.pass(5_000);
    s.log.loseNewest(s.log.end - end);
    s.pass(2_000);
    for (const node of nodes) {
      expect(node.failure).toContain("has lost records of this cell");
      expect(node.coordinator.remainingMs()).toBeLessThanOrEqual(0);
    }
    expect(s.start("d").ask((each) => each.readPauses()).topics).toEqual([]);
  });

  scene("a node that was away stops, although the log has grown past its position", (s) => {
    const a = s.start("a");
    s.pass(5_000);
    a.process.stop();
    s.pass(2_000);
    const end = s.log.end;
    s.log.loseNewest(3);
    s.start("b");
    s.pass(20_000);
    expect(s.log.end).toBeGreaterThan(end + 10);
    a.process.continue();
    s.world.until(() => a.failure !== "");
    expect(a.members).toEqual(["a"]);
  });

  scene("the running hash reveals a loss that no error and no new leader epoch shows", (s) => {
    const a = s.start("a");
    s.append(JSON.stringify({ vouch: 1, type: "read", writer: "b", seq: 1, after: [s.log.end, "another hash"] }));
    s.pass(100);
    expect(a.failure).toContain("has read other records than this process");
  });

  scene("a node stops when the topic has another id, and its message restores the cell", (s) => {
    const [a, b, c] = startThree(s);
    s.topicId = "second";
    s.log.leadAgain();
    s.pass(3_000);
    expect(a.failure).toContain("it was deleted and created again");
    for (const node of [a, b, c]) node.kill();
    s.pass(100);
    s.log.loseNewest(s.log.end);
    s.append(/\{.*\}/.exec(a.failure)![0]);
    const d = s.start("d");
    expect(d.coordinator.clusterUuid()).toBe(a.coordinator.clusterUuid());
    expect(d.ask((each) => each.compete(0))).toEqual({ outcome: "won", epoch: 2 });
  });

  scene("a new leader of the partition that has all records costs nothing", (s) => {
    const nodes = startThree(s);
    s.kafka.brokers.isJournalAway = true;
    s.pass(700);
    s.kafka.brokers.isJournalAway = false;
    s.log.leadAgain();
    s.pass(20_000);
    for (const node of nodes) expect([node.states, node.leaders.at(-1)]).toEqual([["connected"], "a"]);
  });
});

describe("K6: which cell, and which release", () => {
  const refuse = (): Promise<void> => Promise.reject(new ConfigurationError(["the commits name a cell"]));

  scene("a node creates no cell if there are traces of one, unless another node has just left them", (s) => {
    expect(new Node(s, "a", { beforeCreate: refuse }).started()).toContain("the commits name a cell");
    expect(s.log.end).toBe(0);
    const slow = new Node(s, "b", { beforeCreate: () => Bun.sleep(1_000).then(refuse) });
    s.pass(500);
    s.start("c");
    expect(slow.started()).toBe("started");
  });

  scene("a node or a command of another cell is refused", (s) => {
    const a = s.start("a");
    const refusal = 'expected --cell "payments", got "staging"';
    expect(new Node(s, "b", { cell: "staging" }).started()).toContain(refusal);
    const other = (options: KafkaCoordinatorOptions) => openKafkaCoordinator({ ...options, cell: "staging" });
    expect(s.command((options) => other(options).observe())).toContain(refusal);
    expect(s.command((options) => other(options).visit(pause))).toContain(refusal);
    expect(a.members).toEqual(["a"]);
  });

  scene("a stray record is ignored, and a step of a later release stops every node", (s) => {
    const a = s.start("a");
    s.append("hello", '{"type":"create"}');
    s.pass(SESSION_MS);
    expect([a.states, a.warnings]).toEqual([["connected"], expect.stringContaining("a record of another program")]);
    s.append('{"vouch":1,"type":"merge"}');
    s.pass(100);
    expect([a.states.at(-1), a.failure]).toEqual(["lost", expect.stringContaining("is unknown to this version")]);
    expect(new Node(s, "b").started()).toContain("is unknown to this version");
  });
});
