import { expect, test } from "bun:test";
import { withCell } from "../harness/cell.ts";

test.each([1, 3])(
  "R23g: tasks that kill each of %i nodes are parked as poison, and all others run once",
  async (nodes) => {
    const options = { handlerTimeoutMs: 60_000, ...(nodes === 1 && { singleNode: true, minInSync: 1 }) };
    await withCell(
      { nodes, partitions: nodes, supervise: "crashes", options, tasks: { check: "truth" } },
      async (cell) => {
        const healthy = await cell.produceMany("healthy", 2 * nodes, { ms: 2_000 });
        const killers = await cell.produceMany("killer", nodes, { handler: "kills-itself" });
        await cell.settled(240_000);
        const parked = (await cell.readSideTopic("parked")).map(
          ({ headers }) => `${headers["task-id"]} ${headers["vouch-reason"]}`,
        );
        expect(new Set(parked)).toEqual(new Set(killers.map((id) => `${id} poison`)));
        expect(cell.judgement(healthy)).toMatchObject({ executed: healthy.length, executedTwice: 0 });
        for (const id of killers) expect(cell.starts(id).length).toBeLessThanOrEqual(4);
      },
    );
  },
  300_000,
);
