import { expect, test } from "bun:test";
import { readFileSync } from "node:fs";
import { join } from "node:path";
import { judge } from "../../../src/cli/demo/proof.ts";
import { parseLine } from "../../../src/cli/demo/effect-record.ts";
import type { DemoResult } from "../../../src/cli/demo/report.ts";
import { temporaryFolder } from "../../support/servers/processes.ts";
import { VOUCH } from "../../support/program.ts";
import { until } from "../../support/until.ts";

const { path: folder } = await temporaryFolder("vouch-demo-test");

interface Finished {
  readonly code: number;
  readonly result: DemoResult;
  readonly err: string;
  readonly dataDir: string;
}

function start(name: string, ...argv: string[]): { child: Bun.Subprocess<"ignore", "pipe", "pipe">; dataDir: string } {
  const dataDir = join(folder, name);
  const command = [...VOUCH, "demo", "--json", "--data-dir", dataDir, ...argv];
  // The demo's nodes must ignore these settings of the user.
  const env = { ...process.env, KAFKA_BROKERS: "127.0.0.1:1", VOUCH_CELL: "mine" };
  return { child: Bun.spawn(command, { stdio: ["ignore", "pipe", "pipe"], env }), dataDir };
}

async function demo(name: string, ...argv: string[]): Promise<Finished> {
  const { child, dataDir } = start(name, ...argv);
  const [out, err, code] = await Promise.all([child.stdout.text(), child.stderr.text(), child.exited]);
  const last = out.trimEnd().split("\n").at(-1) ?? "";
  expect({ code, last, err }).toMatchObject({ last: expect.stringMatching(/^\{.*\}$/) });
  return { code, result: JSON.parse(last) as DemoResult, err, dataDir };
}

function processesOf(dataDir: string): string[] {
  const { stdout } = Bun.spawnSync(["ps", "-eo", "pid,args"]);
  return stdout
    .toString()
    .split("\n")
    .filter((line) => line.includes(dataDir) && line.includes(" run "));
}

test("S6: the proof holds after a node was added and the leader killed while handlers ran", async () => {
  const { code, result, err, dataDir } = await demo("faults", "--tasks", "2000", "--nodes", "3", "--seed", "7");
  expect({ complaints: result.complaints, code, err }).toMatchObject({ complaints: [], code: 0 });
  expect(result).toMatchObject({
    tasks: 2_000,
    executed: 2_000,
    executedTwice: 0,
    lost: 0,
    nodesAdded: 1,
    nodesKilled: 1,
  });
  const [beforeKill, afterKill] = err.split("killed the leader");
  expect(beforeKill).toStartWith("This demo runs 2000 tasks on 3 nodes");
  expect(beforeKill).not.toContain("in doubt");
  expect(afterKill).toContain("its tasks are in doubt until");
  expect(result.executingAtKill).toBeGreaterThan(0);
  expect(result.doubts.attestedExecuted + result.doubts.waitedForHolder).toBeGreaterThan(0);
  expect(result.doubts.checkedExecuted + result.doubts.checkedNotExecuted).toBeGreaterThan(0);
  expect(processesOf(dataDir)).toEqual([]);

  const lines = readFileSync(join(dataDir, "effects.log"), "utf8")
    .trimEnd()
    .split("\n")
    .map((line) => parseLine(line)!);
  const waves = ["task-0.ndjson", "task-1000.ndjson"].map((name) => readFileSync(join(dataDir, name), "utf8"));
  const tasks = waves.join("").trimEnd().split("\n");
  const ids = tasks.map((line) => (JSON.parse(line) as { value: { id: string } }).value.id);
  expect(judge(lines, ids)).toMatchObject({ tasks: 2_000, executed: 2_000, executedTwice: 0, lost: 0, tokensFell: 0 });
  const opened = lines.filter(({ kind }) => kind === "start").length;
  expect(opened - lines.filter(({ kind }) => kind === "effect").length).toBe(result.executingAtKill);
});

test("with --no-faults no node is added or killed, and the proof holds [long]", async () => {
  const { code, result } = await demo("calm", "--tasks", "500", "--nodes", "2", "--no-faults");
  expect({ code, complaints: result.complaints }).toEqual({ code: 0, complaints: [] });
  expect(result).toMatchObject({ executed: 500, nodesAdded: 0, nodesKilled: 0, executingAtKill: 0 });
});

test("a demo that finds no moment for its kill says so, and does not fail [long]", async () => {
  const { code, result, err } = await demo("idle", "--tasks", "2");
  expect(result).toMatchObject({ executed: 2, lost: 0, executedTwice: 0, executingAtKill: 0, complaints: [] });
  expect(err).toContain("Note: no node was killed");
  expect(err).toEndWith("Every task was done: 2 of 2.\nNo task was done twice.\n");
  expect(code).toBe(0);
});

test("a node that ends unplanned is replaced, so that its tasks do not count as lost [long]", async () => {
  const finished = demo("unplanned", "--tasks", "50", "--nodes", "2", "--no-faults");
  let nodes: string[] = [];
  await until(() => (nodes = processesOf(join(folder, "unplanned"))).length > 0);
  process.kill(Number.parseInt(nodes[0]!), "SIGKILL");
  const { code, result, err } = await finished;
  expect({ code, ...result }).toMatchObject({ code: 0, executed: 50, lost: 0, executedTwice: 0 });
  expect(err).toMatch(/Note: n\d ended with SIGKILL, and n3 took its place/);
});

test("the demo refuses a used folder and too few partitions, and a signal ends all its nodes [long]", async () => {
  const { child, dataDir } = start("twice", "--tasks", "100000", "--no-faults");
  while (processesOf(dataDir).length < 3 && child.exitCode === null) await Bun.sleep(50);
  const again = start("twice", "--tasks", "10");
  expect(await again.child.exited).toBe(2);
  const narrow = start("narrow", "--partitions", "3");
  expect(await narrow.child.exited).toBe(2);
  expect(await narrow.child.stderr.text()).toContain("--partitions of at least 4, got 3");
  child.kill("SIGTERM");
  expect(await child.exited).toBe(3);
  expect(processesOf(dataDir)).toEqual([]);
});
