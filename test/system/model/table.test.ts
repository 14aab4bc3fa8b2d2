import { expect, test } from "bun:test";
import { join } from "node:path";

function table(...models: string[]): { code: number; said: string } {
  const { exitCode, stdout, stderr } = Bun.spawnSync(
    [process.execPath, "run", join(import.meta.dirname, "table.ts"), ...models],
    { stdout: "pipe", stderr: "pipe" },
  );
  return { code: exitCode, said: `${stdout.toString()}${stderr.toString()}` };
}

test("the table shows the states, seconds and counterexamples of a model, with --stories also each step", () => {
  const { code, said } = table("restart", "--stories");
  expect(said).toMatch(/3,159 states +\d+\.\d\d s {2}all rules on: crashes 2, restarts 2, rebalances 2/);
  expect(said).toMatch(/R12: without the settle time .*: double in 14 steps/);
  expect(said).toContain("    FAULT n1 crashes");
  expect(said).toContain("0 unexpected");
  expect(code).toBe(0);
});

test("a model is unknown: the table names those that exist", () => {
  const { code, said } = table("nothing");
  expect(said).toContain("no such model: nothing; there are grant, membership");
  expect(code).toBe(2);
});
