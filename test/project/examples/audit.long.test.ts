import { expect, test } from "bun:test";
import { join } from "node:path";
import { blocks } from "../docs/markdown.ts";
import { lastReport, onRuntime, ROOT } from "./follow-readme.ts";
import { type LiveCell, withCell } from "../../system/e2e/harness/cell.ts";
import { BUN, NODEJS, type Runtime } from "../../support/nodejs/runtimes.ts";

/** Runs the shell commands from the README of examples/audit on the cell's journal. */
async function audit(cell: LiveCell, runtime: Runtime): Promise<string> {
  const [block] = blocks(await Bun.file(join(ROOT, "examples/audit/README.md")).text(), "sh");
  const script = onRuntime(block!, runtime)
    .replace("localhost:9092", cell.servers.kafka.brokers)
    .replace("payments.journal", `${cell.name}.journal`);
  const child = Bun.spawn(["bash", "-eu", "-c", script], { cwd: ROOT, stdout: "pipe", stderr: "inherit" });
  const out = await new Response(child.stdout).text();
  expect(await child.exited).toBe(0);
  return out;
}

test("the audit prints a line for each task, and how many ended in which way", async () => {
  await withCell({ nodes: 2, partitions: 2, tasks: { retry: { attempts: 2, delaysMs: [200] } } }, async (cell) => {
    await cell.produceMany("paid", 300);
    await cell.produce([
      ...Array.from({ length: 100 }, () => ({ partition: 0 })),
      { partition: 1, id: "slow", work: { ms: 200, fail: 1 } },
      { partition: 1, id: "refused", work: { fail: 2 } },
      { partition: 0, id: "no JSON", value: "{" },
    ]);
    await cell.settled();
    await cell.produce([
      { partition: 0, id: "paid-7" },
      { partition: 1, id: "paid-8", work: { ms: 1 } },
    ]);
    await cell.settled();

    const out = await audit(cell, NODEJS);
    expect(await audit(cell, BUN)).toBe(out);
    expect(lastReport(out, "executed")).toEqual({ executed: 401, dead: 1, invalid: 1, duplicate: 1, conflict: 1 });
    const lines = out.split("\n").filter((line) => line.includes("\t"));
    expect(lines).toHaveLength(405);
    const rowsOf = (id: string) => lines.map((line) => line.split("\t")).filter((cells) => cells[4] === id);

    const [[time, topic, partition, , , end, node, ms, attempts]] = rowsOf("slow") as [string[]];
    expect([topic, partition, end, attempts]).toEqual([cell.topic, "1", "executed", "2"]);
    expect(cell.nodes.map(({ name }) => name)).toContain(node!);
    expect(Number(ms)).toBeGreaterThanOrEqual(199);
    expect(Math.abs(Date.parse(time!) - Date.now())).toBeLessThan(60_000);
    expect(rowsOf("paid-7").map((cells) => cells[5])).toEqual(["executed", "duplicate"]);
    expect(rowsOf("paid-8").map((cells) => cells[5])).toEqual(["executed", "conflict"]);
    expect(rowsOf("-")).toHaveLength(100);
  });
});
