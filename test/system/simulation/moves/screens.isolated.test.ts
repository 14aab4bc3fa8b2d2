/** What commands and metrics say about a task that moves to an idle node, and that an operator can act on it. */
import { beforeAll, expect, spyOn, test } from "bun:test";
import { loadKeyHash } from "../../../../native-ish/key-hash.ts";
import { loadCommands } from "../../../../src/cli/commands.ts";
import { createClient } from "../../../../src/sdk/client/index.ts";
import { WAITING_PARTITION } from "../../../../src/tasks/records/later.ts";
import { VouchError } from "../../../../src/util/errors.ts";
import { runHere } from "../../../cli/run-here.ts";
import { firstInGate } from "../../../support/first-in-gate.ts";
import { overviewOf } from "../advice/busy-cell.ts";
import { nodeUrls, runApplication } from "../http.ts";
import { FIRST_TOPIC as TOPIC } from "../partition-numbers.ts";
import { SimulatedProducer } from "../task-log/producer.ts";
import { Workshop } from "./workshop.ts";

beforeAll(loadKeyHash);
beforeAll(loadCommands); // a module cannot be loaded in virtual time

const PLAN = { nodes: 2, slots: 1, partitions: 1, hasHttp: true };

function vouch({ cell }: Workshop, ...argv: string[]): string {
  const { out, err } = runApplication(cell, () => runHere([...argv, "--node", nodeUrls(cell)[0]!]));
  return `${out}${err}`.replace(/\s+/g, " ");
}

/** The values of all nodes. */
function metric({ cell }: Workshop, name: string): number[] {
  const read = (url: string): string => runApplication(cell, async () => (await fetch(`${url}/metrics`, {})).text());
  const lines = nodeUrls(cell).flatMap((url) => read(url).split("\n"));
  return lines.filter((line) => line.startsWith(`${name}{`)).map((line) => Number(line.split(" ").at(-1)));
}

const sum = (values: number[]): number => values.reduce((all, each) => all + each, 0);

/** "task-2" is sent while both nodes are busy, and moves 8 s later. Kafka keeps it on its way during `use`. */
function whileOnItsWay(shop: Workshop, use: () => void): void {
  for (const ms of [14_000, 10_000]) {
    shop.send(0, ms);
    shop.cell.advance(1_500);
  }
  const { send } = Object.getOwnPropertyDescriptors(SimulatedProducer.prototype);
  using _ = spyOn(SimulatedProducer.prototype, "send").mockImplementation(function (topic, records) {
    const isMove = records.some(
      ({ partition, key }) => partition !== WAITING_PARTITION && / tasks:0:2 /.test(text(key)),
    );
    return isMove ? Promise.reject(new VouchError("unavailable", "no leader")) : send.value!.call(this, topic, records);
  });
  shop.send(0, 200, { key: "acme" });
  shop.cell.advance(12_000);
  expect(shop.moves).toContain("task-2");
  use();
}

function text(key: unknown): string {
  return key instanceof Uint8Array ? new TextDecoder().decode(key) : "";
}

test("a task on its way waits since it was sent, counts once, and can be found and replayed after its run", () => {
  Workshop.run(PLAN, (shop) => {
    const { cell } = shop;
    whileOnItsWay(shop, () => {
      expect(overviewOf(cell).topics[0]).toMatchObject({
        left: 1,
        oldest: { id: "task-2", ageMs: expect.closeTo(12_000, -3) },
        retrying: 0,
        open: { delayed: { count: 0 } },
      });
      expect([sum(metric(shop, "vouch_topic_backlog")), ...metric(shop, "vouch_topic_delayed")]).toEqual([1, 0]);
      const status = runApplication(cell, () => createClient({ node: nodeUrls(cell) }).status(TOPIC, "task-2"));
      expect(status).toMatchObject({ state: "waiting" });
      const story = vouch(shop, "task", "task-2");
      expect(story).toMatch(/waiting for its move to an idle node.* moved: \w had no free slot/);
      expect(story).not.toMatch(/delayed|retrying|\bdue\b/);
      expect(vouch(shop, "list", TOPIC, "--state", "waiting")).toMatch(/task-2 .*its move to an idle node/);
      expect(vouch(shop, "list", TOPIC, "--state", "delayed,retrying")).not.toContain("task-2");
      expect(vouch(shop, "list", TOPIC, "--key", "acme")).toMatch(/^waiting .* task-2 /);
      expect(vouch(shop, "list", TOPIC, "--count", "--json")).toContain('"waiting":1,"delayed":0,"retrying":0');
    });
    cell.until(() => shop.starts.length === 3, 20_000);
    cell.advance(1_000);
    const waitedMs = sum(shop.waitsMs);
    expect(sum(metric(shop, "vouch_topic_wait_seconds_sum"))).toBeCloseTo(waitedMs / 1_000, 0);
    expect(vouch(shop, "task", "task-2")).toMatch(/executed by.* moved: \w had no free slot.* first start: 1[23]\b/);
    expect(vouch(shop, "list", TOPIC, "--key", "acme")).toMatch(/ task-2 executed by/);
    vouch(shop, "replay", TOPIC, "task-2", "--again", "--by", "anna");
    expect(shop.repeated).toEqual(["task-2"]);
  });
});

firstInGate([[["task-2"]], [["--waiting"]]])("cancel %j ends a task on its way", (which) => {
  Workshop.run(PLAN, (shop) => {
    whileOnItsWay(shop, () => vouch(shop, "cancel", TOPIC, ...which, "--by", "anna"));
    shop.cell.advance(10_000);
    expect(vouch(shop, "task", "task-2")).toContain("cancelled by anna");
    expect(shop.starts.map(({ id }) => id)).toEqual(["task-0", "task-1"]);
  });
});
