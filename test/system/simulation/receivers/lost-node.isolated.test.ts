/** After a crash, the tasks in doubt wait in `<topic>.later` (R31). Whole nodes run with the default options. */
import { beforeAll, expect, test } from "bun:test";
import { loadKeyHash } from "../../../../native-ish/key-hash.ts";
import { type Overview, tasksDelayed } from "../../../../src/admin/api/overview.ts";
import { firstInGate } from "../../../support/first-in-gate.ts";
import { vouch } from "../advice/terminal.ts";
import type { HistoryEventOf } from "../history.ts";
import { nodeUrls, runApplication } from "../http.ts";
import { FIRST_TOPIC as TOPIC } from "../partition-numbers.ts";
import type { Simulation } from "../simulation.ts";
import { type CellPlan, inDefaultCell } from "./default-cell.ts";

beforeAll(loadKeyHash);

interface Payment {
  readonly id: string;
}

/** A provider, and a cell whose tasks pay there. */
class Shop {
  cell!: Simulation;
  /** By task id: when its handlers began, when it was paid, and when its check was asked. */
  readonly starts = new Map<string, number[]>();
  readonly payments = new Map<string, number[]>();
  readonly checks = new Map<string, number[]>();

  get leader(): string {
    return [...this.cell.nodes.values()].find(({ name, core }) => this.cell.isAlive(name) && core?.leader)!.name;
  }

  get moves(): HistoryEventOf<"set-aside">[] {
    return this.cell.history.events
      .filter((event) => event.type === "set-aside")
      .filter(({ kind }) => kind === "later");
  }

  pay(id: string): void {
    this.payments.getOrInsert(id, []).push(this.cell.now);
  }

  /** A partition of the leader, or of another node. */
  partitionOf(who: "leader" | "member"): number {
    return this.cell.owner.findIndex((name) => (name === this.leader) === (who === "leader"));
  }

  restart(): void {
    for (const name of this.cell.names) if (!this.cell.isAlive(name)) this.cell.start(name);
  }
}

type Handler = (task: Payment, shop: Shop) => Promise<void>;

function inShop(handle: Handler, plan: Partial<CellPlan>, use: (shop: Shop) => void): void {
  const shop = new Shop();
  const definition = {
    topic: TOPIC,
    onUnknown: "park",
    execute({ id }: Payment): Promise<void> {
      shop.starts.getOrInsert(id, []).push(shop.cell.now);
      return handle({ id }, shop);
    },
    check({ id }: Payment): string {
      shop.checks.getOrInsert(id, []).push(shop.cell.now);
      return shop.payments.has(id) ? "executed" : "not-executed";
    },
  };
  inDefaultCell({ definitions: [definition], nodes: 3, partitions: 3, world: { oneHost: false }, ...plan }, (cell) => {
    shop.cell = cell;
    use(shop);
  });
}

const paysAfter =
  (ms: number): Handler =>
  async ({ id }, shop) => {
    await Bun.sleep(ms);
    shop.pay(id);
  };

// The small form has the same share of the read-ahead for each second.
firstInGate([
  [14, "member", "silence", "zookeeper"],
  [700, "member", "silence", "kafka"],
  [700, "leader", "silence", "kafka"],
  [700, "leader", "silence", "zookeeper"],
  [700, "member", "a proof", "zookeeper"],
  [700, "leader", "a proof", "kafka"],
] as const)(
  "at %d tasks a second in one partition, a killed %s holds up no task after 5 s; known by %s, %s",
  (perSecond, victim, knownBy, coordinator) => {
    const world = { oneHost: knownBy === "a proof", ...(perSecond < 700 && { spanMax: (20_000 * perSecond) / 700 }) };
    inShop(paysAfter(50), { coordinator, world }, (shop) => {
      const { cell } = shop;
      const partition = shop.partitionOf(victim);
      const sentAt: number[] = [];
      const send = (ms: number): void => {
        for (const end = cell.now + ms; cell.now < end; cell.advance(7_000 / perSecond))
          for (let i = 0; i < 7; i++) cell.produce(partition, `pay-${sentAt.push(cell.now) - 1}`, 1);
      };
      send(4_000);
      cell.produce(partition, "cut-short", 1);
      cell.until(() => shop.starts.has("cut-short"), 1_000, 1);
      const killedAt = cell.now;
      cell.kill(cell.owner[partition]!);
      send(52_000);
      cell.advance(2_000);
      const waits = sentAt.map((at, i) => (at > killedAt + 5_000 ? shop.starts.get(`pay-${i}`)![0]! - at : 0));
      expect(Math.max(...waits)).toBeLessThan(1_000);
      expect(shop.payments.size).toBe(sentAt.length + 1);
      expect(shop.payments.values().every(({ length }) => length === 1)).toBe(true);
      expect(shop.starts.get("cut-short")![1]! - killedAt).toBeGreaterThan(knownBy === "a proof" ? 30_000 : 46_000);
    });
  },
);

/** Sends one task to a member, and returns that node when the handler has begun. */
function begin(shop: Shop, id: string | null): string {
  const partition = shop.partitionOf("member");
  shop.cell.produce(partition, id, 1);
  expect(shop.cell.until(() => shop.starts.size > 0, 5_000, 1)).toBe(true);
  return shop.cell.owner[partition]!;
}

test("a node that is cut off for 8 s finishes its task without an id, and the task does not move", () => {
  inShop(paysAfter(25_000), {}, (shop) => {
    const { cell } = shop;
    const node = begin(shop, null);
    const others = cell.names.filter((name) => name !== node);
    cell.network.dropConnections(node);
    for (const other of others) cell.network.cut(node, other);
    cell.advance(8_000);
    cell.network.healAll();
    cell.advance(45_000);
    expect([[...shop.starts.values()].flat().length, shop.payments.size, shop.moves]).toEqual([1, 1, []]);
  });
});

firstInGate(["leader", "mover"] as const)(
  "the check of a moved task and its duplicate waits for the late effect, although the %s is killed too",
  (second) => {
    const hangs: Handler = () => Bun.sleep(20_000);
    inShop(hangs, { nodes: 4, partitions: 4, world: { oneHost: true } }, (shop) => {
      const { cell } = shop;
      cell.kill(begin(shop, "pay-7"));
      const killedAt = cell.now;
      cell.time.after(29_500, () => shop.pay("pay-7"), null);
      expect(cell.until(() => shop.moves.length > 0, 10_000, 1)).toBe(true);
      if (second === "leader") cell.advance(3_000);
      cell.kill(second === "leader" ? shop.leader : shop.moves[0]!.node);
      cell.advance(3_000);
      for (const partition of cell.owner.keys()) cell.produce(partition, "pay-7", 1);
      cell.advance(65_000);
      expect(shop.starts.get("pay-7")).toHaveLength(1);
      expect(shop.checks.get("pay-7")![0]).toBeGreaterThanOrEqual(killedAt + 30_000);
    });
  },
);

test("a moved task counts as retrying, not as delayed, and vouch task names the crash", () => {
  inShop(paysAfter(20_000), { hasHttp: true, world: { oneHost: true } }, (shop) => {
    const { cell } = shop;
    cell.kill(begin(shop, "pay-7"));
    cell.advance(1_000);
    shop.restart();
    cell.advance(12_000);
    const { topics } = runApplication(cell, async () => {
      const response = await fetch(`${nodeUrls(cell)[0]}/overview`, {});
      return JSON.parse(await response.text()) as Overview;
    });
    const story = vouch(cell, "task", "pay-7").text;
    expect([topics[0]!.retrying, tasksDelayed(topics[0]!)]).toEqual([1, 0]);
    expect(story.replaceAll(/\s+/g, " ")).toContain(
      "retrying, since an earlier run may exist, as after a crash or a rebalance",
    );
  });
});
