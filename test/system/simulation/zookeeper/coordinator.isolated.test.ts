import { expect, test } from "bun:test";
import { SESSION_MS, TestCoordinator, type TestWorld, inWorld } from "./support.ts";

test("a candidate that did not get the answer to its election finds out later that it has won", () => {
  const epochs = new Set<number>();
  for (let seed = 1; seed <= 10; seed++) {
    inWorld(
      {},
      (world) => {
        const a = TestCoordinator.started(world, "a");
        world.zookeeper.troubleChance.answerLost = 1;
        const first = world.ask(a.process, () => a.coordinator.compete(0));
        expect(first).toEqual({ outcome: "unknown" });
        world.zookeeper.troubleChance.answerLost = 0;
        world.until(() => a.states().at(-1) === "connected");
        const second = world.ask(a.process, () => a.coordinator.compete(0));
        expect(second).toEqual({ outcome: "won", epoch: 1 });
        epochs.add(Number(world.zookeeper.read("/vouch/cell/epoch")));
      },
      seed,
    );
  }
  expect([...epochs]).toEqual([1]);
});

test("a node stops using an ensemble that was wiped and set up again", () => {
  inWorld({}, (world) => {
    const a = TestCoordinator.started(world, "a");
    world.zookeeper.wipe();
    const fresh = TestCoordinator.started(world, "b");
    world.until(() => a.events.some((event) => event.type === "failed" && event.message.includes("set up again")));
    expect(a.states().at(-1)).toBe("lost");
    expect(fresh.coordinator.clusterUuid()).not.toBe(a.coordinator.clusterUuid());
  });
});

test("R17: a leader whose server is cut off from the ensemble never relies on its session beside the next leader", () => {
  for (let seed = 1; seed <= 10; seed++) {
    inWorld(
      {},
      (world) => {
        const a = TestCoordinator.started(world, "a");
        expect(world.ask(a.process, () => a.coordinator.compete(0))).toEqual({ outcome: "won", epoch: 1 });
        world.time.advance(SESSION_MS + seed * 37);
        world.zookeeper.cutOffServerOf(a.process);
        // The node is cut off together with its server: once it has left that server, it reaches no other.
        world.zookeeper.reaches = (process) => process !== a.process || a.states().length === 1;
        world.until(() => world.zookeeper.read("/vouch/cell/leader") === null);
        expect(a.states().at(-1)).toBe("lost");
      },
      seed,
    );
  }
});

test("a leader that has given up its session ends it when ZooKeeper is back, so that nobody waits for its expiry", () => {
  inWorld({}, (world) => {
    const a = TestCoordinator.started(world, "a");
    world.ask(a.process, () => a.coordinator.compete(0));
    world.zookeeper.setQuorum(false);
    world.until(() => a.states().at(-1) === "lost");
    world.zookeeper.setQuorum(true); // all sessions get their whole time again
    world.time.advance(SESSION_MS - 1);
    expect(world.zookeeper.read("/vouch/cell/leader")).toBeNull();
    expect([a.states().at(-1), world.zookeeper.sessionCount]).toEqual(["connected", 1]);
  });
});

function storm(world: TestWorld): string[] {
  const { zookeeper, random } = world;
  const names = ["a", "b", "c"];
  let nodes = names.map((name) => TestCoordinator.started(world, name));
  const won: string[] = [];
  const cut = new Set<unknown>();
  zookeeper.reaches = (process) => !cut.has(process);
  zookeeper.staleReads = true;
  zookeeper.watchDelayMs = 100;
  const faults: (() => void)[] = [
    () => (zookeeper.troubleChance = { answerLost: random.next() / 5, requestLost: random.next() / 5 }),
    () => (zookeeper.troubleChance = { answerLost: 0, requestLost: 0 }),
    () => zookeeper.expireSessionOf(random.pick(names)),
    () => zookeeper.setQuorum(!zookeeper.hasQuorum),
    () => zookeeper.setQuorum(true),
    () => cut.add(random.pick(nodes).process),
    () => cut.clear(),
    () => random.pick(nodes).process.stop(),
    () => nodes.forEach((node) => node.process.continue()),
    () => {
      const index = random.below(nodes.length);
      nodes[index]!.process.kill();
      nodes = nodes.with(index, new TestCoordinator(world, names[index]!));
    },
  ];
  for (let round = 0; round < 60; round++) {
    random.pick(faults)();
    for (const node of nodes) {
      node.process.enter(() => {
        void node.coordinator.compete(0).then((outcome) => {
          if (outcome.outcome !== "won") return;
          won.push(`${outcome.epoch} ${node.self.bootId}`);
          if (random.chance(0.5)) void node.coordinator.resign(outcome.epoch);
        });
      });
    }
    world.time.advance(random.below(SESSION_MS));
  }
  zookeeper.troubleChance = { answerLost: 0, requestLost: 0 };
  zookeeper.setQuorum(true);
  cut.clear();
  for (const node of nodes) node.process.continue();
  world.until(() => nodes.every((node) => node.states().at(-1) === "connected" && node.members() === "a,b,c"));
  world.time.advance(10 * SESSION_MS);
  expect(zookeeper.sessionCount).toBe(nodes.length);
  return [...won, ...nodes.map((node) => JSON.stringify(node.events)), `${world.time.events} ${world.time.now}`];
}

test("R1: under random faults an epoch has one winner, and afterwards all nodes connect again", () => {
  for (let seed = 2; seed <= 6; seed++) {
    const stories: string[][] = [];
    for (let repeat = 0; repeat < 2; repeat++) inWorld({}, (world) => void stories.push(storm(world)), seed);
    expect(stories[1]).toEqual(stories[0]!);
    const winners = new Map<string, string>();
    for (const line of stories[0]!.filter((text) => /^\d+ [0-9a-f]{32}$/.test(text))) {
      const [epoch, bootId] = line.split(" ") as [string, string];
      expect(winners.get(epoch) ?? bootId).toBe(bootId);
      winners.set(epoch, bootId);
    }
    expect(winners.size).toBeGreaterThan(1);
  }
});
