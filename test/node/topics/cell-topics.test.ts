/** R19: the topics of a cell, while nodes with different versions run. */
import { expect, test } from "bun:test";
import type { CellTopic, TopicList } from "../../../src/backends/coordinator/coordinator.ts";
import type { TaskDefinition } from "../../../src/tasks/definition/define.ts";
import type { OpenedTopic } from "../../../src/node/topics/opened-topic.ts";
import { ConfigurationError } from "../../../src/util/errors.ts";
import { CellTopics } from "../../../src/node/topics/cell-topics.ts";
import { EmbeddedCell, tasksOf } from "../../support/embedded-cell.ts";
import { partialFake } from "../../support/typed.ts";

class Cell {
  list: TopicList = { topics: [], known: [] };
  inSync: string[] = [];
  evicted: string[] = [];
  readonly #members: { readonly nodeId: string; readonly bootId: string }[] = [];

  node(nodeId: string, ...own: readonly Partial<TaskDefinition>[]) {
    this.#members.push({ nodeId, bootId: "1" });
    const learnt: CellTopic[] = [];
    const begun: string[][] = [];
    const opened = tasksOf(...own).map((task) => {
      const sizes = { partitions: 1, laterPartitions: 3, laterIsNew: true, generation: 1, record: {} };
      return partialFake<OpenedTopic>({ task, startAt: "earliest", waiting: "", ...sizes });
    });
    const topics = new CellTopics({
      coordinator: {
        changeTopicList: async (change) => (this.list = change(this.list)),
        observe: async () => ({ members: this.#members as never, leader: null }),
        readInSync: async () => ({ value: { epoch: 1, incarnations: this.inSync, evicted: this.evicted }, version: 1 }),
      },
      incarnation: `${nodeId}/1`,
      own: opened,
      isWaiting: () => false,
      learn: (news) => learnt.push(...news.values()),
      begin: (ready) => begun.push(ready.map(({ task }) => task.topic)),
      log: () => undefined,
    });
    let now = 0;
    /** Ten seconds pass before each look. */
    const look = async (times = 1): Promise<void> => {
      for (let i = 0; i < times; i++) {
        topics.poll((now += 10_000));
        await Bun.sleep(1);
      }
    };
    return { topics, learnt, begun, look };
  }

  get settleMs(): number {
    return this.list.topics[0]!.effectSettleMs;
  }

  leave(nodeId: string): void {
    this.#members.splice(
      this.#members.findIndex((member) => member.nodeId === nodeId),
      1,
    );
  }
}

test("a new topic begins when each registered node knows it, also a node without a handler for it", async () => {
  const cell = new Cell();
  const old = cell.node("old", { topic: "orders" });
  await old.topics.open();
  await old.look();
  expect(old.begun).toEqual([["orders"]]);
  const one = cell.node("new", { topic: "mails" }, { topic: "orders" });
  expect((await one.topics.open()).topics.map(({ topic }) => topic)).toEqual(["orders", "mails"]);
  await one.look();
  expect(one.begun).toEqual([["orders"]]);
  await old.look();
  expect(old.learnt.map(({ topic }) => topic)).toEqual(["mails"]);
  await one.look();
  expect(one.begun).toEqual([["orders"], ["mails", "orders"]]);
});

test("a node that has left delays no topic", async () => {
  const cell = new Cell();
  await cell.node("old", { topic: "orders" }).topics.open();
  const one = cell.node("new", { topic: "mails" });
  await one.topics.open();
  await one.look();
  expect(one.begun).toEqual([]);
  cell.leave("old");
  await one.look();
  expect(one.begun).toEqual([["mails"]]);
});

test("other nodes learn that the effects of a topic take longer now", async () => {
  const cell = new Cell();
  const old = cell.node("old", { topic: "orders", effectSettleMs: 2_000 });
  await old.topics.open();
  await cell.node("new", { topic: "orders", effectSettleMs: 60_000 }).topics.open();
  await old.look();
  expect(old.learnt).toMatchObject([{ topic: "orders", effectSettleMs: 60_000 }]);
});

async function afterRestartOfOldNode() {
  const cell = new Cell();
  await cell.node("new", { effectSettleMs: 60_000 }).topics.open();
  const old = cell.node("old", { effectSettleMs: 2_000 });
  expect((await old.topics.open()).topics).toMatchObject([{ effectSettleMs: 60_000 }]);
  return { cell, old };
}

test("the largest effectSettleMs counts while its node is registered, in sync or in quarantine, and then once more", async () => {
  const { cell, old } = await afterRestartOfOldNode();
  await old.look(10);
  cell.leave("new");
  cell.inSync = ["old/1", "new/1"];
  await old.look(10);
  cell.inSync = ["old/1"];
  for (const evicted of ["new/1", "*"]) {
    cell.evicted = [evicted];
    await old.look(10);
  }
  cell.evicted = [];
  await old.look(7);
  expect([cell.settleMs, old.learnt]).toEqual([60_000, []]);
  await old.look(3);
  expect(cell.settleMs).toBe(2_000);
  expect(old.learnt).toMatchObject([{ effectSettleMs: 2_000 }]);
});

test("a node with the largest effectSettleMs that comes and goes between two looks begins the wait again", async () => {
  const { cell, old } = await afterRestartOfOldNode();
  cell.leave("new");
  await old.look(7);
  await cell.node("brief", { effectSettleMs: 60_000 }).topics.open();
  cell.leave("brief");
  await old.look(7);
  expect(cell.settleMs).toBe(60_000);
});

test("a node that was away raises effectSettleMs again", async () => {
  const cell = new Cell();
  const [away, other] = [cell.node("away", { effectSettleMs: 60_000 }), cell.node("other", {})];
  for (const { topics } of [away, other]) await topics.open();
  cell.leave("away");
  await other.look(10);
  expect(cell.settleMs).toBe(2_000);
  await away.topics.learn();
  expect(cell.settleMs).toBe(60_000);
});

test("a rollout raises effectSettleMs and an old node starts last: no check is asked before its payment is booked", async () => {
  await using cell = await EmbeddedCell.open();
  const [bookedAtMs, runners, answered] = [new Map<string, number>(), new Set<string>(), new Set<string>()];
  const start = (nodeId: string, effectSettleMs: number, bookingMs: number) => {
    const definition: Partial<TaskDefinition> = {
      effectSettleMs,
      retry: { attempts: 1, delaysMs: [] },
      execute({ id }) {
        runners.add(nodeId);
        bookedAtMs.set(id, performance.now() + bookingMs);
        throw new Error("no answer");
      },
      check({ id }) {
        answered.add(performance.now() >= bookedAtMs.get(id)! ? id : `${id} too early`);
        return "executed";
      },
    };
    return cell.start(tasksOf(definition), { nodeId, singleNode: false });
  };
  await cell.produce("orders", [], 6);
  const nodes = [await start("a", 50, 0), await start("b", 1_500, 1_000), await start("c", 50, 0)];
  while (!nodes.every((node) => node.status()?.core.partitions.length)) await Bun.sleep(50);
  await cell.produce(
    "orders",
    Array.from({ length: 6 }, (_, partition) => ({ partition, value: "{}" })),
    6,
  );
  while (answered.size < 6) await Bun.sleep(50);
  expect(runners).toContain("b");
  expect([...answered].toSorted()).toEqual([...bookedAtMs.keys()].toSorted());
});

test("a node with another laterTopic is refused: its tasks would have the same positions as those of the other nodes", async () => {
  const cell = new Cell();
  await cell.node("old", { topic: "orders" }).topics.open();
  const error = await cell
    .node("new", { topic: "orders", laterTopic: "elsewhere" })
    .topics.open()
    .catch((thrown: unknown) => thrown);
  expect(error).toBeInstanceOf(ConfigurationError);
  expect(String(error)).toContain('laterTopic: expected "orders.later", as this cell uses it, got "elsewhere"');
});

test("a topic has a handler while a node with one is registered", async () => {
  const cell = new Cell();
  const [a, b] = [cell.node("a", { topic: "orders" }), cell.node("b", { topic: "mails" })];
  await a.topics.open();
  await b.topics.open();
  await a.look();
  const unhandled = (...nodes: string[]): string[] =>
    a.topics.handlers(nodes).flatMap(({ topic, isHandled }) => (isHandled ? [] : [topic]));
  expect(unhandled("a/1", "b/1")).toEqual([]);
  expect(unhandled("a/1")).toEqual(["mails"]);
});

test("a node knows at its start, before any poll, where an earlier deploy wrote dead letters", async () => {
  const cell = new Cell();
  await cell.node("old", { deadTopic: "old-letters" }).topics.open();
  const { letterTopics = [] } = await cell.node("new", { deadTopic: "new-letters" }).topics.open();
  const dead = letterTopics.filter(({ kind }) => kind === "dead");
  expect(dead.map(({ name }) => name)).toEqual(["old-letters", "new-letters"]);
});
