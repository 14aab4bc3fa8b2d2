/** The commands against real nodes. */
import { expect, test } from "bun:test";
import { writeFileSync } from "node:fs";
import { join } from "node:path";
import { FailedForGood, OutcomeUnknown } from "../../src/definitions.ts";
import { EmbeddedCell, LOCAL, tasksOf } from "../support/embedded-cell.ts";
import type { CommandResult } from "../support/vouch-command.ts";
import { runHere } from "./run-here.ts";

const TOKEN = "token-0123456789abcdef";

async function onceItSays(text: string, run: () => Promise<CommandResult>): Promise<string> {
  for (const endsAt = Date.now() + 60_000; ; await Bun.sleep(100)) {
    const { out, err } = await run();
    if (out.includes(text)) return out;
    if (Date.now() > endsAt) throw new Error(`the command never said "${text}":\n${out}${err}`);
  }
}

test("with the token, the commands show and change a whole cell through one node", async () => {
  await using cell = await EmbeddedCell.open();
  const adminTokenFile = join(cell.path, "admin-token");
  writeFileSync(adminTokenFile, `\ufeff${TOKEN}\r\n`);
  const later = { "task-id": "tomorrow", "run-at": "2100-01-02T06:00:00Z" };
  const headers = [{ "task-id": "order-1" }, { "task-id": "-2" }, { "task-id": "order 3" }, later];
  await cell.produce("orders", [], 2);
  const tasks = tasksOf({
    execute({ id }) {
      throw new FailedForGood(`no account for ${id}`);
    },
  });
  const nodes = await cell.startTogether(tasks, ["a", "b"], { minInSync: 2, httpListen: LOCAL, adminTokenFile });
  await cell.produce(
    "orders",
    headers.map((each) => ({ value: "{}", headers: each })),
    2,
  );
  const here = { VOUCH_HTTP_LISTEN: nodes[1]!.httpAddress };
  const vouch = (...argv: string[]) => runHere(argv, { ...here, VOUCH_ADMIN_TOKEN_FILE: adminTokenFile });

  expect(await onceItSays("Unresolved: 3 dead in orders\n", () => vouch("status"))).toContain(
    "look at them: vouch failed\n",
  );
  const membersOf = async (...argv: string[]): Promise<unknown> => {
    // While its partition moves, no node counts the topic.
    const json = await onceItSays('"dead":3,"parked":0}]', () => vouch("status", "--json", ...argv));
    const { members, sentence, open } = JSON.parse(json);
    expect([sentence, open]).toEqual([expect.not.stringContaining("Only"), [{ topic: "orders", dead: 3, parked: 0 }]]);
    return members.map(({ status }: { status: { nodeId: string } }) => status.nodeId).join();
  };
  expect(await membersOf()).toBe("a,b");
  expect(await membersOf("--data-dir", cell.path)).toBe("a,b");
  expect(await membersOf("--node", `http://${nodes[0]!.httpAddress}`)).toBe("a");

  expect(await onceItSays("3 dead tasks", () => vouch("failed"))).toContain("| FailedForGood: no account for ");
  for (const whom of [[], ["--data-dir", cell.path]]) {
    const story = await onceItSays("run it again", () => vouch("task", "order-1", ...whom));
    expect(story).toMatch(
      /after\s+1\s+attempt\n {2}\| FailedForGood: no account for order-1\n {2}\| +at .*repair\.test/,
    );
    expect((await vouch("history", ...whom)).out).toContain("order-1");
  }
  await onceItSays("due at 2100-01-02 06:00", () => vouch("task", "tomorrow"));

  for (const argv of [["status"], ["task", "order-1"], ["history"], ["failed"], ["pause", "orders", "--why", "x"]]) {
    const refused = { code: 3, out: "", err: expect.stringContaining("401: this node expected its admin token") };
    expect(await runHere(argv, here)).toEqual(refused);
  }
  expect((await runHere(["health"], here)).code).toBe(0);

  expect((await vouch("pause", "orders", "--why", "repairs", "--data-dir", cell.path)).code).toBe(0);
  expect((await vouch("status")).out).toContain("repairs");
  expect((await vouch("resume", "orders")).code).toBe(0);
  expect(JSON.stringify(cell.logged)).not.toContain(TOKEN);
});

test("a node whose token file is empty does not start", async () => {
  await using cell = await EmbeddedCell.open();
  const adminTokenFile = join(cell.path, "admin-token");
  writeFileSync(adminTokenFile, "\n");
  expect(await cell.start(tasksOf(), { httpListen: LOCAL, adminTokenFile }).catch(String)).toContain(
    "got an empty file",
  );
});

test("the commands that failed prints repair dead and parked tasks once, however often they are typed [long]", async () => {
  await using cell = await EmbeddedCell.open();
  const ids = ["dead-1", "-2", "dead 3", "paid-4", "unpaid-5"];
  const later = { "task-id": "tomorrow", "run-at": "2100-01-02T06:00:00Z" };
  const headers = [...ids.map((id) => ({ "task-id": id })), later];
  await cell.produce(
    "orders",
    headers.map((each) => ({ value: "{}", headers: each })),
  );
  const ran: string[] = [];
  let isBroken = true;
  const execute = ({ id }: { readonly id: string }): void => {
    if (isBroken) throw id.includes("paid") ? new OutcomeUnknown("no answer") : new FailedForGood("no account");
    ran.push(id);
  };
  const node = await cell.start(tasksOf({ execute, effectSettleMs: 0 }), { httpListen: LOCAL });
  const vouch = (...argv: string[]) => runHere(argv, { VOUCH_HTTP_LISTEN: node.httpAddress });
  const outcomesOf = async (...argv: string[]): Promise<unknown> => {
    const { code, out } = await vouch(argv[0]!, "--json", "--by", "ann", ...argv.slice(1));
    return [code, JSON.parse(out).outcomes];
  };
  const report = await onceItSays("3 dead tasks and 2 parked tasks", () => vouch("failed", "orders"));
  isBroken = false;

  const rerunGroup = /run all again: +vouch (.*)/.exec(report)![1]!.split(" ");
  expect(await outcomesOf(...rerunGroup, "--dry-run")).toEqual([0, { pending: 3 }]);
  expect(await outcomesOf("rerun", "orders", "--", "-2")).toEqual([0, { executed: 1 }]);
  expect(await outcomesOf(...rerunGroup)).toEqual([0, { executed: 2 }]);
  await vouch(...rerunGroup);

  expect(await vouch("rerun", "orders", "unpaid-5")).toMatchObject({
    code: 4,
    out: expect.stringContaining("did-not-happen"),
  });
  expect(await outcomesOf("rerun", "orders", "unpaid-5", "--did-not-happen")).toEqual([0, { executed: 1 }]);
  expect(await outcomesOf("close", "orders", "paid-4", "--happened")).toEqual([0, { closed: 1 }]);
  expect((await vouch("rerun", "orders", "paid-4", "unpaid-5", "--did-not-happen")).code).toBe(4);
  await onceItSays("cancel it: vouch cancel orders tomorrow", () => vouch("task", "tomorrow"));
  expect(await outcomesOf("cancel", "orders", "tomorrow")).toEqual([0, { cancelled: 1 }]);

  await onceItSays("No dead or parked task is unresolved", () => vouch("failed"));
  expect(ran.toSorted()).toEqual(["-2", "dead 3", "dead-1", "unpaid-5"]);
  expect((await vouch("history")).out).toContain("ann");
});
