/** Nodes with the short grace beside one of 0.4.0, with Kafka alone. Needs the history of the repository. */
import { expect, test } from "bun:test";
import { type ClusterServers, NEVER_KILLED, TEST_TIMING } from "../../support/cluster-servers.ts";
import { startKafka } from "../../support/servers/kafka.ts";
import { partialFake } from "../../support/typed.ts";
import { namesOf, PaymentCell } from "./cell.ts";

const DEFAULT_TIMES = Object.fromEntries(Object.keys(TEST_TIMING).map((name) => [name, undefined]));
const options = { ...DEFAULT_TIMES, startAt: "earliest", handlerTimeoutMs: 600_000 };

test("R12: a leader of 0.4.0 admits nodes with the promise, and no handler is aborted in 30 s without a broker", async () => {
  await using kafka = await startKafka(NEVER_KILLED);
  await using cell = await PaymentCell.open("outage", partialFake<ClusterServers>({ kafka }));
  cell.coordinator = "kafka";
  await cell.admin.createTopic(cell.name, 3);
  const old = cell.start("old", { root: await cell.checkOut("c224502f"), stage: "release", options });
  await cell.waitFor("the election", () => old.output().includes("old leads epoch"));
  cell.startTwo({ stage: "release", options });
  for (const node of cell.nodes) await cell.waitFor("the cell", () => cell.isReady(node));

  // These handlers ignore their signal, so an abort would end with the watchdog's kill.
  const producer = cell.log.producer();
  const value = JSON.stringify({ name: "long", fault: "hangs-before" });
  await cell.waitFor("a handler on each node", async () => {
    await producer.send(
      cell.name,
      [0, 1, 2].map((partition) => ({ partition, key: null, value, headers: {} })),
    );
    await Bun.sleep(2_000);
    return cell.nodes.every((node) => node.output().includes("hangs: long"));
  });
  await producer.close();
  const outage = async (): Promise<void> => {
    await kafka.kill("SIGSTOP");
    await Bun.sleep(30_000);
    await kafka.kill("SIGCONT");
  };
  await outage();

  const later = [{ name: "first" }, { name: "second" }];
  await cell.send(later);
  await cell.waitForPayments(later);
  for (const node of cell.nodes) await cell.waitFor("the cell", () => cell.isReady(node));
  expect(cell.nodes.map((node) => node.alive())).toEqual([true, true, true]);
  expect(namesOf(cell.paid()).toSorted()).toEqual(namesOf(later));

  // The same with a leader that depends on its partners too.
  cell.nodes.shift()!.kill("SIGKILL");
  await cell.send([{ name: "third" }]);
  await cell.waitForPayments([{ name: "third" }]);
  await cell.waitFor("a set of two", () => /in-sync set: n\d\/\w+, n\d\/\w+ \(/.test(cell.output()));
  await outage();
  for (const node of cell.nodes) await cell.waitFor("the cell", () => cell.isReady(node));
  expect(cell.nodes.map((node) => node.alive())).toEqual([true, true]);
}, 600_000);
