/** Snapshots of waiting tasks beside the last release. Needs the history of the repository. */
import { expect, setDefaultTimeout, test } from "bun:test";
import type { NodeStatus } from "../../../src/admin/api/node-status.ts";
import { sharedServers } from "../../support/cluster-servers.ts";
import type { ChildProcess } from "../../support/servers/processes.ts";
import { addressOf, headersOf, LAST_RELEASE, PARTITIONS, PaymentCell, TODAY } from "./cell.ts";
import { expectPaidOnce } from "./opens-whole.ts";

setDefaultTimeout(600_000);

/** Together they are worth a snapshot. */
const [LARGE_TASKS, LARGE_BYTES] = [44, 800_000];
const idsOf = (prefix: string, length: number): string[] => Array.from({ length }, (_, n) => `${prefix}-${n}`);

test.each(["embedded", "zookeeper", "kafka"] as const)(
  "%s: each waiting task runs once through a snapshot, a mixed cell, a rollback and a second upgrade",
  async (kind) => {
    await using cell = await PaymentCell.open(`snapshots-${kind}`, kind === "embedded" ? null : await sharedServers());
    if (kind === "kafka") cell.coordinator = kind;
    await cell.admin.createTopic(cell.name, PARTITIONS);
    const old = await cell.checkOut(LAST_RELEASE);
    const waiting: string[] = [];
    const paid: string[] = [];

    const delay = async (ids: readonly string[], bytes = 0): Promise<void> => {
      const producer = cell.log.producer();
      for (const id of ids) {
        const headers = headersOf({ name: id, id, runAt: Date.now() + 3_600_000 });
        await producer.send(cell.name, [{ value: JSON.stringify({ name: id }).padEnd(bytes), headers }]);
      }
      await producer.close();
      waiting.push(...ids);
    };
    const countOf = async (node: ChildProcess): Promise<unknown> => {
      const response = await fetch(`http://${addressOf(node)}/status`).catch(() => null);
      return response?.ok && ((await response.json()) as NodeStatus).delayedTasks?.[cell.name];
    };
    const awaitOwner = () =>
      cell.waitFor("the exact count", async () =>
        (await Promise.all(cell.nodes.map(countOf))).includes(waiting.length),
      );
    const start = async (nodeId: string, root: string): Promise<void> => {
      const node = cell.start(nodeId, {
        root,
        options: { startAt: "earliest", minInSync: 1, singleNode: nodeId === "n1" },
      });
      await cell.waitFor("the node", () => cell.isReady(node));
    };
    /** One task is cancelled, and some run. */
    const work = async (count: number): Promise<void> => {
      await awaitOwner();
      await cell.command(["cancel", cell.name, waiting.shift()!]);
      const due = waiting.splice(0, count);
      await cell.command(["reschedule", cell.name, ...due, "--now"]);
      paid.push(...due);
      await cell.settled(paid);
      await awaitOwner();
    };
    const wholeReads = async () =>
      (await cell.metrics("vouch_later_whole_reads_total")).map((line) => line.split(" ")[1]);

    await start("n1", old);
    await delay(idsOf("large", LARGE_TASKS), LARGE_BYTES);
    await work(3);
    await work(3);
    await cell.stop("SIGKILL");

    // Each of the two owns the waiting tasks once while the other is in the cell.
    await start("n1", TODAY);
    await work(3);
    expect(await wholeReads()).toEqual(["0"]);
    await start("n2", old);
    await work(3);
    const [first] = cell.nodes.splice(0, 1);
    first!.kill("SIGTERM");
    expect(await first!.exited).toBe(0);
    await start("n3", old);
    await delay(idsOf("after-rollback", 5));
    await work(10);
    expect(await wholeReads()).toEqual(["0", "0"]);
    await start("n4", TODAY);
    await work(3);
    await cell.stop("SIGTERM");

    await start("n1", TODAY);
    await work(waiting.length - 1);
    expect(await wholeReads()).toEqual(["0"]);
    expectPaidOnce(cell, paid);
  },
);
