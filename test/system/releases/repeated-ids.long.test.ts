/** Ids with two records, in a cell with a node of 0.6.0. Needs the repository's history. */
import { expect, test } from "bun:test";
import { join } from "node:path";
import { createClient } from "../../../src/sdk/client/index.ts";
import { addressOf, PARTITIONS, PaymentCell, TODAY } from "./cell.ts";

const module = join(import.meta.dir, "repeated-orders.ts");
const idsOf = (kind: string): string[] => [0, 1, 2].map((n) => `${kind}-${n}`);
const ordersOf = (ids: string[], runAt?: number) => ids.map((id) => ({ id, name: id, ...(runAt && { runAt }) }));

test.each(["0.6.0", "today"])(
  "under a leader of %s, both releases agree, and only failed ids get calls",
  async (first) => {
    await using cell = await PaymentCell.open("repeats", null);
    await cell.admin.createTopic(cell.name, PARTITIONS);
    const old = await cell.checkOut("97e5ecfb");
    for (const [n, release] of [first, first === "today" ? "0.6.0" : "today"].entries()) {
      cell.start(`n${n}`, { root: release === "today" ? TODAY : old, module, variables: { RELEASE: release } });
      await cell.waitFor("the election", () => cell.output().includes("n0 leads epoch"));
    }
    for (const node of cell.nodes) await cell.waitFor("the cell", () => cell.isReady(node));
    const calls = (): string[] => cell.paid().flatMap(({ name, id }) => (name === "call" ? id : []));

    await cell.send(ordersOf(["planned", "outlives"], Date.now() + 86_400_000));
    await cell.settled();
    const ids = ["executed", "dead", "parked"].flatMap(idsOf);
    await cell.command(["pause", cell.name, "--why", "to store both records first"]);
    await cell.send(ordersOf(["outlives"]));
    await cell.command(["cancel", cell.name, "--waiting"]);
    await cell.send(ordersOf([...ids, ...ids, "planned"]));
    await cell.command(["resume", cell.name]);
    // The death of "planned" does not wait for its other record, which is due only tomorrow.
    const failed = [...["dead", "parked"].flatMap(idsOf), "planned"];
    await cell.waitFor("the calls", () => failed.every((id) => calls().includes(id)));
    await cell.waitFor("the skipped calls", () => cell.output().match(/executed-.*onFailed is skipped/g)?.length === 3);
    expect(new Set(calls())).toEqual(new Set(failed));

    const older: { createClient: typeof createClient } = await import(join(old, "src/client/index.ts"));
    for (const create of [createClient, older.createClient])
      for (const node of cell.nodes) {
        const { status, task, wait, close } = create({ node: `http://${addressOf(node)}` });
        for (const id of ids) {
          const answers = [
            (await status(cell.name, id)).state,
            (await task(id)).state,
            (await wait(cell.name, id)).outcome,
          ];
          expect(answers).toEqual(Array(3).fill(id.split("-")[0]));
        }
        expect((await wait(cell.name, "planned", { timeoutMs: 5_000 })).outcome).toBe("dead");
        expect([(await status(cell.name, "outlives")).state, (await task("outlives")).state]).toEqual([
          "delayed",
          "later",
        ]);
        await close();
      }
  },
);
