/** Long lives of one id, on three nodes with Kafka. The last test needs the history of the repository. */
import { expect, test } from "bun:test";
import { join } from "node:path";
import { type NewPayment, PARTITIONS, PaymentCell, TODAY } from "../../releases/cell.ts";
import { sharedServers } from "../../../support/cluster-servers.ts";
import type { ChildProcess } from "../../../support/servers/processes.ts";

const module = join(import.meta.dir, "one-id-tasks.ts");
const NODES = ["n1", "n2", "n3"];
const DAY_MS = 86_400_000;
const TIMEOUT_MS = 900_000;
const idsOf = (prefix: string, length: number): string[] => Array.from({ length }, (_, i) => `${prefix}-${i}`);

class Shop {
  readonly cell: PaymentCell;
  readonly #nodes = new Map<string, ChildProcess>();

  constructor(cell: PaymentCell) {
    this.cell = cell;
  }

  async start(root: string): Promise<this> {
    for (const suffix of ["", "-charges", "-orders"])
      await this.cell.admin.createTopic(this.cell.name + suffix, PARTITIONS);
    await Promise.all(NODES.map((nodeId) => this.replace(nodeId, root)));
    return this;
  }

  async replace(nodeId: string, root: string, signal: "SIGTERM" | "SIGKILL" = "SIGTERM"): Promise<void> {
    this.#nodes.get(nodeId)?.kill(signal);
    await this.#nodes.get(nodeId)?.exited;
    this.#nodes.set(nodeId, this.cell.start(nodeId, { module, root }));
    for (const node of this.#nodes.values()) await this.cell.waitFor("a ready node", () => this.cell.isReady(node));
  }

  get leader(): string {
    const elections = [...this.cell.output().matchAll(/(n\d) leads epoch (\d+)/g)];
    return elections.toSorted((a, b) => Number(b[2]) - Number(a[2]))[0]![1]!;
  }

  vouch(...argv: string[]): Promise<string> {
    return this.cell.command(argv).nothrow().text();
  }

  send(topic: string, ids: readonly string[], more: Partial<NewPayment> = {}): Promise<void> {
    return this.cell.send(
      ids.map((id) => ({ id, name: "right", ...more })),
      topic,
    );
  }

  calls(wanted: string): string[] {
    return this.cell
      .paid()
      .flatMap(({ name, id }) => (name === wanted ? id : []))
      .sort();
  }

  async reach(state: string, topic: string, ids: readonly string[]): Promise<void> {
    for (const id of ids)
      await this.cell.waitFor(`${id} is ${state}`, async () => {
        const story = (await this.cell.ask(`/task/story?topic=${topic}&id=${id}`)) as { state?: string };
        return story.state === state;
      });
  }

  /** Waits until nothing is uncommitted in the topic, nor in the due partitions of its `.later`. */
  rest(topic: string): Promise<void> {
    return this.cell.waitFor(`${topic} is at rest`, async () => {
      const offsets = [...(await this.cell.offsets(topic)), ...(await this.cell.offsets(`${topic}.later`)).slice(1)];
      return offsets.every(({ committed, logEnd }) => (committed ?? 0) === logEnd);
    });
  }

  /** Sends delayed payments, and reschedules them twice. Each then pays, and loses its answer. */
  async park(ids: readonly string[]): Promise<void> {
    const topic = this.cell.name;
    await this.send(topic, ids, { runAt: Date.now() + DAY_MS });
    for (const time of [["--run-at", "2099-01-01T00:00:00Z"], ["--now"]]) {
      await this.rest(topic);
      expect(await this.vouch("reschedule", topic, ...ids, ...time)).toContain(`${ids.length} rescheduled`);
    }
    await this.reach("parked", topic, ids);
    await this.rest(topic);
  }

  async takeBackWrongPayload(ids: readonly string[]): Promise<void> {
    const topic = this.cell.name;
    await this.vouch("pause", topic, "--why", "a wrong send");
    await this.send(topic, ids, { name: "wrong" });
    expect(await this.vouch("cancel", topic, "--waiting")).toContain(`${ids.length} cancelled`);
    await this.vouch("resume", topic);
    await this.rest(topic);
  }

  async expectNoSecondPayment(ids: readonly string[]): Promise<void> {
    await this.send(this.cell.name, ids);
    await this.rest(this.cell.name);
    expect(this.calls("paid").filter((id) => ids.includes(id))).toEqual(ids.toSorted());
  }
}

const openCell = async () => PaymentCell.open(`one-id-${crypto.randomUUID().slice(0, 8)}`, await sharedServers());

for (const kills of [false, true]) {
  const how = kills ? "with a kill of the leader between the steps" : "without a fault";
  const between = async (shop: Shop) => kills && (await shop.replace(shop.leader, TODAY, "SIGKILL"));

  test(
    `ten cancelled retries are not charged after an unrelated cancel, ${how}`,
    async () => {
      await using cell = await openCell();
      const shop = await new Shop(cell).start(TODAY);
      const [topic, ids] = [`${cell.name}-charges`, idsOf("charge", 10)];
      await shop.send(topic, ids);
      await cell.waitFor("ten attempts", () => shop.calls("tried").length === 10);
      expect(await shop.vouch("cancel", topic, ...ids)).toContain("10 pending");
      await Bun.write(`${cell.ledger}.answers`, "");
      await shop.rest(topic);
      await between(shop);
      await shop.vouch("pause", topic, "--why", "a wrong send");
      await shop.send(topic, ["unrelated"]);
      expect(await shop.vouch("cancel", topic, "unrelated")).toContain("1 cancelled");
      await shop.vouch("resume", topic);
      await between(shop);
      await Bun.write(`${cell.ledger}.up`, "");
      await shop.reach("cancelled", topic, ids);
      expect(shop.calls("tried")).toEqual(ids);
    },
    TIMEOUT_MS,
  );

  test(
    `five rescheduled payments stay parked after the cancel of a wrong payload, ${how}`,
    async () => {
      await using cell = await openCell();
      const shop = await new Shop(cell).start(TODAY);
      const ids = idsOf("pay", 5);
      await shop.park(ids);
      await between(shop);
      await shop.takeBackWrongPayload(ids);
      await between(shop);
      await shop.expectNoSecondPayment(ids);
      await shop.reach("parked", cell.name, ids);
    },
    TIMEOUT_MS,
  );

  test(
    `ten orders that were sent twice are shipped, and not refunded, ${how}`,
    async () => {
      await using cell = await openCell();
      const shop = await new Shop(cell).start(TODAY);
      const [topic, ids] = [`${cell.name}-orders`, idsOf("order", 10)];
      // The delay puts the kill between an order's two runs.
      const seconds = ids.map((id) => ({ id, name: "right", ...(kills && { runAt: Date.now() + 45_000 }) }));
      await cell.send([...seconds, ...[...ids, "sent-once"].map((id) => ({ id, name: "right" }))], topic);
      await cell.waitFor("the one refund", () => shop.calls("refunded").includes("sent-once"));
      await shop.rest(topic);
      await between(shop);
      await shop.reach("executed", topic, ids);
      await cell.waitFor("the end of all calls", async () => {
        const { tasks } = (await cell.ask(`/list?topic=${topic}.dead&state=delayed`)) as { tasks: unknown[] };
        return tasks.length === 0;
      });
      await shop.rest(`${topic}.dead`);
      expect([shop.calls("shipped"), [...new Set(shop.calls("refunded"))]]).toEqual([ids, ["sent-once"]]);
    },
    TIMEOUT_MS,
  );
}
