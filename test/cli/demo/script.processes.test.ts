import { expect, test } from "bun:test";
import { join } from "node:path";
import { DemoCell } from "../../../src/cli/demo/cell.ts";
import { EffectWriter } from "../../../src/cli/demo/effect-record.ts";
import { DEMO_TOPIC, planDemo } from "../../../src/cli/demo/plan.ts";
import { Progress } from "../../../src/cli/demo/progress.ts";
import { Script } from "../../../src/cli/demo/script.ts";
import { temporaryFolder } from "../../support/servers/processes.ts";
import { RecordStore } from "../../../src/backends/task-log/embedded/record-store.ts";
import { metadataOf } from "../../core/one-member.ts";
import { EmbeddedCell } from "../../support/embedded-cell.ts";

const { path: dataDir } = await temporaryFolder("vouch-demo-script");

test("the demo goes on while effects come, however slowly, and says so when it gives up", async () => {
  const files = { dataDir, config: join(dataDir, "demo.json"), record: join(dataDir, "effects.log") };
  using record = new EffectWriter(files.record);
  const plan = planDemo({ nodes: 2, tasks: 7, partitions: 1, faults: false, seed: 1 });
  // Each line of progress brings one effect. The last task never gets one.
  const coming = plan.tasks.slice(0, -1);
  let said = "";
  const write = (text: string): void => {
    said += text;
    const taskId = coming.shift()?.id;
    if (taskId === undefined) return;
    for (const kind of ["start", "effect"] as const) record.append({ kind, taskId, node: "n1", pid: 1, token: "1" });
  };
  using script = new Script({
    cell: new DemoCell(files),
    files,
    plan,
    nodes: 0,
    faults: false,
    feed: () => Bun.sleep(300),
    progress: new Progress(write, true, plan.tasks.length),
    startedAt: performance.now(),
    stallTimeoutMs: 250,
  });
  expect(await script.run()).toMatchObject({
    executed: 6,
    lost: 1,
    notes: [expect.stringContaining("gave up after 0.25 s without a new effect")],
  });
  expect(said).toContain("giving up; draining");
  expect(said).not.toContain("all settled");
});

test("after a signal has killed the nodes, the demo starts none in their place", async () => {
  await using folder = await temporaryFolder("vouch-demo-signal");
  const files = { dataDir: folder.path, config: "", record: join(folder.path, "effects.log") };
  await using cell = new DemoCell(files);
  cell.start();
  await cell[Symbol.asyncDispose]();
  using script = new Script({
    cell,
    files,
    plan: planDemo({ nodes: 2, tasks: 7, partitions: 1, faults: false, seed: 1 }),
    nodes: 0,
    faults: false,
    feed: async () => {},
    progress: new Progress(() => {}, false, 7),
    startedAt: performance.now(),
    stallTimeoutMs: 60_000,
  });
  expect(await script.run().catch(String)).toContain("the demo was interrupted");
  expect(cell.nodes).toHaveLength(1);
});

test("of 20,000 tasks, those that the log still holds are not done yet, and those that a commit has passed are lost", async () => {
  await using here = await EmbeddedCell.open();
  const files = { dataDir: here.path, config: "", record: join(here.path, "effects.log") };
  const plan = planDemo({ nodes: 3, tasks: 20_000, partitions: 1, faults: false, seed: 1 });
  const records = plan.tasks.map((task) => ({ value: JSON.stringify(task) }));
  using record = new EffectWriter(files.record);
  for (const { id: taskId } of plan.tasks.slice(0, 269))
    for (const kind of ["start", "effect"] as const) record.append({ kind, taskId, node: "n1", pid: 1, token: "1" });
  await here.produce(DEMO_TOPIC, records);
  await here.produce(`${DEMO_TOPIC}.later`, [
    { key: "gone", ...records[269]! },
    { key: "waits", ...records[270]! },
    { key: "gone", value: null },
  ]);
  const store = await RecordStore.open(join(here.path, "task-log.sqlite"), 0);
  const metadata = metadataOf({ position: 271, readTo: 273, finals: Uint8Array.of(0b10) });
  expect(await store.commit("vouch", 0, [{ topic: DEMO_TOPIC, partition: 0, position: 271, metadata }])).toBe(true);
  store.close();
  using script = new Script({
    cell: new DemoCell(files),
    files,
    plan,
    nodes: 0,
    faults: false,
    feed: async () => {},
    progress: new Progress(() => {}, false, plan.tasks.length),
    startedAt: performance.now(),
    stallTimeoutMs: 0,
  });
  expect((await script.run()).complaints).toEqual([
    "2 produced task(s) without an effect (lost): task-269 task-272",
    expect.stringMatching(/^19729 task\(s\) not done yet: .*too busy/),
  ]);
});
