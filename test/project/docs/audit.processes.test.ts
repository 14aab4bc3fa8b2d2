/** The commands of the page "Audit", as a user types them, on cells that have paid more than once per id or offset. */
import { Database } from "bun:sqlite";
import { $ } from "bun";
import { expect } from "bun:test";
import { readFileSync } from "node:fs";
import { join } from "node:path";
import type { TaskEnd } from "../../../src/admin/api/task-end.ts";
import { OutcomeUnknown, type Task } from "../../../src/index.ts";
import type { NodeConfig } from "../../../src/config/option-table.ts";
import { RECORDS_FILE } from "../../../src/backends/task-log/embedded/stored-names.ts";
import { openEmbeddedCoordinator } from "../../../src/backends/coordinator/embedded/embedded-coordinator.ts";
import { memberInfo } from "../../backends/conformance/coordinator-spec.ts";
import { EmbeddedCell, LOCAL, tasksOf } from "../../support/embedded-cell.ts";
import { needs, program } from "../../support/needs.ts";
import { VOUCH } from "../../support/program.ts";
import { until } from "../../support/until.ts";
import { vouch } from "../../support/vouch-command.ts";
import { blocks } from "./markdown.ts";

const COMMANDS = blocks(readFileSync(join(import.meta.dir, "../../../docs/operate/dashboard.md"), "utf8"), "sh");
const withJq = needs(program("jq"));
const TOPIC = "SELECT partition_id FROM partitions JOIN topics USING (topic_id) WHERE topic = 'payouts'";
const SET_BACK = "UPDATE commits SET position = 0, metadata = ''";
const EMPTY_TOPIC = `DELETE FROM records WHERE partition_id IN (${TOPIC});
  UPDATE partitions SET log_end = 0 WHERE partition_id IN (${TOPIC}); ${SET_BACK}`;

const idsOf = (prefix: string, count: number): string[] => Array.from({ length: count }, (_, i) => `${prefix}-${i}`);

function send(cell: EmbeddedCell, ids: readonly string[]): Promise<void> {
  const records = ids.map((id) => ({ value: "{}", headers: { "task-id": id } }));
  return cell.produce("payouts", records);
}

function changeLog(cell: EmbeddedCell, sql: string): void {
  using database = new Database(join(cell.path, RECORDS_FILE));
  database.run(sql);
}

async function isCommitted(cell: EmbeddedCell): Promise<boolean> {
  return (await cell.offsets("payouts")).every(({ committed, logEnd }) => committed === logEnd);
}

/** Runs a node until all records are committed, and returns the ids that it has paid. */
async function pay(cell: EmbeddedCell, options: Partial<NodeConfig> = {}): Promise<string[]> {
  const paid: string[] = [];
  const node = await cell.start(tasksOf({ topic: "payouts", execute: ({ id }) => void paid.push(id) }), options);
  await until(() => isCommitted(cell));
  await node.stop();
  return paid;
}

function run(command: string, flags: string) {
  const history = `${VOUCH.map((word) => $.escape(word)).join(" ")} history payouts ${flags}`;
  return $`sh -c ${command.replace("vouch history payouts", history)}`.nothrow().quiet();
}

async function exported(flags: string): Promise<TaskEnd[]> {
  const { exitCode, stdout } = await run(COMMANDS[0]!, flags);
  expect(exitCode).toBe(0);
  return Bun.JSONL.parse(stdout) as TaskEnd[];
}

async function exportedIds({ path }: EmbeddedCell): Promise<string[]> {
  return (await exported(`--data-dir ${$.escape(path)}`)).map(({ taskId }) => taskId!).sort();
}

withJq.test(
  "the export has a line for each payment, after a replay and after the topic was created again",
  async () => {
    await using cell = await EmbeddedCell.open();
    await send(cell, idsOf("first", 20));
    const paid = await pay(cell);
    changeLog(cell, SET_BACK);
    paid.push(...(await pay(cell, { dedupEpoch: 1 })));
    changeLog(cell, EMPTY_TOPIC);
    await send(cell, idsOf("other", 30));
    paid.push(...(await pay(cell, { dedupEpoch: 2 })));
    expect(paid).toHaveLength(70);
    expect(await exportedIds(cell)).toEqual(paid.sort());
  },
);

withJq.test("the export has a line for each payment without an id, after a move has reused the offsets", async () => {
  await using cell = await EmbeddedCell.open();
  const records = Array.from({ length: 20 }, () => ({ value: "{}" }));
  await cell.produce("payouts", records);
  const paid = await pay(cell);
  changeLog(cell, EMPTY_TOPIC);
  // The embedded log has no topic ids by which a node would notice the move. This is what the node then records.
  const coordinator = openEmbeddedCoordinator({ directory: cell.path, cell: cell.config().cell, sessionMs: 60_000 });
  await coordinator.start(memberInfo("mover"), () => {});
  await coordinator.replaceTopic("payouts", { generation: 2, dedupEpoch: 0, startAt: "committed" });
  await coordinator.close();
  await cell.produce("payouts", records);
  paid.push(...(await pay(cell)));
  expect([paid.length, (await exportedIds(cell)).length]).toEqual([40, 40]);
});

withJq.test("the export has a line for each payment of ids that came again after the window", async () => {
  await using cell = await EmbeddedCell.open();
  const paid: string[] = [];
  for (const ids of [idsOf("again", 10), idsOf("between", 1_000), idsOf("again", 10)]) {
    await send(cell, ids);
    paid.push(...(await pay(cell, { remember: 100 })));
  }
  expect(paid).toHaveLength(1_020);
  expect(await exportedIds(cell)).toEqual(paid.sort());
});

withJq.test(
  "the export has a line for each payment of closed ids that came again after the window [long]",
  async () => {
    await using cell = await EmbeddedCell.open();
    const paid: string[] = [];
    let lostAnswers = new Set(["closed-twice", "closed-first"]);
    const execute = ({ id }: Task): void => {
      paid.push(id);
      if (lostAnswers.has(id)) throw new OutcomeUnknown("the answer is lost");
    };
    await cell.start(tasksOf({ topic: "payouts", execute }), { remember: 100, effectSettleMs: 0, httpListen: LOCAL });
    async function payAndClose(): Promise<void> {
      await send(cell, ["closed-twice", "closed-first"]);
      const close = ["close", "payouts", ...lostAnswers, "--happened", "--data-dir", cell.path];
      await until(async () => (await vouch([...close, "--dry-run"])).code === 0);
      expect((await vouch(close)).code).toBe(0);
    }
    await payAndClose();
    await send(cell, idsOf("between", 1_000));
    await until(() => isCommitted(cell));
    lostAnswers = new Set(["closed-twice"]);
    await payAndClose();
    await until(() => isCommitted(cell));
    expect(paid).toHaveLength(1_004);
    expect(await exportedIds(cell)).toEqual(paid.sort());
  },
);

withJq.test("the export has one line for each payment after `vouch replay`, with and without ids", async () => {
  await using cell = await EmbeddedCell.open();
  const since = new Date().toISOString();
  await cell.produce("payouts", [{ value: '"bad"' }, { value: '"good"' }]);
  for (const id of ["bad", "good"]) await cell.produce("payouts", [{ value: `"${id}"`, headers: { "task-id": id } }]);
  const paid: string[] = [];
  let isBroken = true;
  const tasks = tasksOf({
    topic: "payouts",
    effectSettleMs: 0,
    execute: ({ payload, reference }) => {
      if (!(isBroken && payload === "bad")) paid.push(reference);
    },
    check: ({ reference }) => (paid.includes(reference) ? "executed" : "not-executed"),
  });
  const url = `http://${(await cell.start(tasks, { httpListen: LOCAL })).httpAddress}`;
  await until(async () => (await cell.offsets("payouts"))[0]?.committed === 4);
  isBroken = false;
  await vouch(["replay", "payouts", "--since", since, "--until", new Date().toISOString(), "--node", url]);
  await vouch(["replay", "payouts", "good", "--again", "--node", url]);
  const ids = (await exported(`--node ${url}`)).map(
    ({ taskId, offset }) => taskId?.replace(/@.*?:/, ":") ?? `${offset}`,
  );
  expect(paid).toHaveLength(5);
  expect(ids.sort()).toEqual(["1", "bad~vouch-replay-1", "good", "good~vouch-again-1", "payouts:0:0~vouch-replay-1"]);
});

withJq.test("the export has one line for the rows that tell of one payment", async () => {
  const executed = { outcome: "executed", end: "executed" };
  const skipped = { ...executed, handlerSkipped: true };
  const elsewhere = { outcome: "executed", end: "executedElsewhere" };
  const checked = { outcome: "checked", end: "checked" };
  const happened = { outcome: "closed", end: "happened" };
  const rowsById = {
    "checked, and a late row": [checked, executed],
    "closed, and a late row": [happened, { ...executed, at: new Date(Date.now() - 60_000).toISOString() }],
    "closed as not happened": [{ outcome: "closed", end: "notHappened" }],
    "duplicate without details": [executed, elsewhere],
    "found by a replay": [executed, { ...skipped, dedupEpoch: 1 }],
    "found after a crash": [skipped],
    "paid by a replay that crashed": [executed, { ...happened, dedupEpoch: 1 }, { ...elsewhere, dedupEpoch: 2 }],
  };
  const tasks = Object.entries(rowsById)
    .flatMap(([taskId, rows]) => rows.map((row) => ({ taskId, ...row })))
    .map((row, offset) => ({ topic: "payouts", partition: 0, offset, at: new Date().toISOString(), ...row }));
  const page = { topics: ["payouts"], tasks, next: null };
  using node = Bun.serve({ hostname: "127.0.0.1", port: 0, fetch: () => Response.json(page) });
  expect((await exported(`--node ${node.url.origin}`)).map(({ taskId, end }) => `${taskId}: ${end}`)).toEqual([
    "checked, and a late row: executed",
    "closed, and a late row: executed",
    "duplicate without details: executed",
    "found after a crash: executed",
    "found by a replay: executed",
    "paid by a replay that crashed: executed",
    "paid by a replay that crashed: happened",
    "paid by a replay that crashed: executedElsewhere",
  ]);
});

withJq.test("each command fails, and prints no task, if the node fails after the first page", async () => {
  const task = { topic: "payouts", partition: 0, offset: 0, end: "executed", at: "", reranAfterUnknown: true };
  using node = Bun.serve({
    hostname: "127.0.0.1",
    port: 0,
    fetch: ({ url }) =>
      new URL(url).searchParams.get("from") === "1"
        ? new Response(null, { status: 500 })
        : Response.json({ topics: ["payouts"], tasks: [task], next: { from: 1, skip: 0 } }),
  });
  expect(COMMANDS).toHaveLength(2);
  for (const command of COMMANDS) {
    const { exitCode, stdout } = await run(command, `--node ${node.url.origin}`);
    expect([exitCode, stdout.toString()]).toEqual([3, ""]);
  }
});
