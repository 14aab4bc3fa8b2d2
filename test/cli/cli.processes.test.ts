import { beforeEach, describe, expect, test } from "bun:test";
import { readdirSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { openEmbeddedTaskLog } from "../../src/backends/task-log/embedded/embedded-task-log.ts";
import { openEmbeddedCoordinator } from "../../src/backends/coordinator/embedded/embedded-coordinator.ts";
import { memberInfo } from "../backends/conformance/coordinator-spec.ts";
import { nodeStatus } from "../admin/api/node-fixture.ts";
import { runHere } from "./run-here.ts";
import { readTopicOf } from "../support/read-topic.ts";
import { temporaryFolder } from "../support/servers/processes.ts";

let folder = "";
beforeEach(async () => {
  folder = (await temporaryFolder("vouch-cli")).path;
});

const cli = (...argv: string[]) => runHere(argv);

describe("help and usage", () => {
  test("without a command the exit code is 2, with --help it is 0", async () => {
    const none = await cli();
    expect([none.code, none.out]).toEqual([2, ""]);
    const help = await cli("--help");
    expect([help.code, help.err]).toEqual([0, ""]);
    for (const name of ["run", "demo", "produce", "status", "task"]) expect(help.out).toContain(`\n  ${name} `);
  });

  test("the help says where to begin, and lists the commands in groups", async () => {
    const { out } = await cli("--help");
    const groups = [...out.matchAll(/^(\S.*):\n {2}(\S+)/gm)].map(([, title, first]) => `${title}: ${first}`);
    expect(groups).toEqual([
      "Try it, and write tasks: demo",
      "Run a cell (a cluster of nodes): run",
      "Look at a cell and its tasks: status",
      "Act on tasks and topics: rerun",
    ]);
  });

  test("each command has a help text on 80 columns", async () => {
    const main = (await cli("run", "--help")).out;
    expect(main.match(/^  --/gm)).toHaveLength(10);
    expect(main).toContain('"vouch run --help all" lists every option');
    const all = (await cli("run", "--help", "all")).out;
    expect(all).toContain("--lease-ms N");
    for (const line of `${main}\n${all}\n${(await cli("--help")).out}`.split("\n"))
      expect(line.length).toBeLessThanOrEqual(80);
    expect((await cli("help", "demo")).out).toContain("--no-faults");
    expect((await cli("produce", "-h")).out).toContain("--count N");
    expect((await cli("status", "--help")).out).toContain("--node URL");
  });

  test("an unknown command, a missing argument and a misspelt variable end with exit code 2", async () => {
    expect((await cli("rum")).code).toBe(2);
    expect(await cli("run")).toMatchObject({
      code: 2,
      err: expect.stringContaining("the argument <tasks.ts> is missing"),
    });
    expect((await runHere(["status", "--data-dir", folder], { VOUCH_LEESE_MS: "1" })).code).toBe(2);
  });

  test("the demo refuses a folder with files", async () => {
    writeFileSync(join(folder, "mine"), "");
    const refused = await cli("demo", "--data-dir", folder);
    expect(refused.code).toBe(2);
    expect(refused.err).toContain(`--data-dir ${folder}: expected a new or empty folder, got 1 file in it`);
    expect(readdirSync(folder)).toEqual(["mine"]);
  });

  test("the demo's tasks cannot run outside of the demo", async () => {
    const alone = await cli("run", "vouch:demo", "--data-dir", folder);
    expect(alone.code).toBe(2);
    expect(alone.err).toContain("demo");
  });
});

describe("produce", () => {
  async function offsets(topic: string): Promise<number[]> {
    const log = openEmbeddedTaskLog({ directory: folder });
    try {
      const rows = await log.admin().groupOffsets("any", topic);
      return rows.map((row) => row.logEnd);
    } finally {
      await log.close();
    }
  }

  test("creates the topic, writes generated tasks and prints one JSON object", async () => {
    const { code, out } = await cli(..."produce t --count 1200 --partitions 3 --json --data-dir".split(" "), folder);
    expect(code).toBe(0);
    expect(JSON.parse(out.trimEnd().split("\n").at(-1)!)).toMatchObject({ topic: "t", produced: 1_200 });
    const ends = await offsets("t");
    expect(ends).toHaveLength(3);
    expect(ends.reduce((sum, end) => sum + end, 0)).toBe(1_200);
  });

  test("writes the lines of a file", async () => {
    const file = join(folder, "tasks.ndjson");
    writeFileSync(file, '{"value":1}\n\n{"value":2,"id":"x"}\n');
    expect((await cli("produce", "t", file, "--data-dir", folder)).code).toBe(0);
    expect((await offsets("t")).reduce((sum, end) => sum + end, 0)).toBe(2);
  });

  test("with --urgent, each record has the header run-first", async () => {
    await cli("produce", "first", "--count", "2", "--urgent", "--data-dir", folder);
    const log = openEmbeddedTaskLog({ directory: folder });
    const records = await readTopicOf(log, "first");
    await log.close();
    expect(records.map(({ headers }) => headers["run-first"])).toEqual(["true", "true"]);
  });

  test("with --at, each record says when it may run", async () => {
    const before = Date.now();
    await cli("produce", "later", "--count", "2", "--at", "15m", "--data-dir", folder);
    const log = openEmbeddedTaskLog({ directory: folder });
    const records = await readTopicOf(log, "later");
    await log.close();
    const aheadMs = records.map(({ headers }) => Date.parse(headers["run-at"]!) - before);
    expect(aheadMs).toHaveLength(2);
    for (const ms of aheadMs) expect(Math.round(ms / 60_000)).toBe(15);
    expect((await cli("produce", "t", "--count", "1", "--at", "soon", "--data-dir", folder)).err).toContain(
      "--at: expected",
    );
  });

  test("needs a task log, and either a file or a count", async () => {
    expect((await cli("produce", "t", "--count", "1")).err).toContain("--data-dir");
    const both = await cli("produce", "t", "x.ndjson", "--count", "1", "--data-dir", folder);
    expect([both.code, both.err.includes("got both")]).toEqual([2, true]);
    expect((await cli("produce", "t", join(folder, "none"), "--data-dir", folder)).code).toBe(2);
  });
});

describe("status", () => {
  test("asks every member that the coordinator lists", async () => {
    const server = Bun.serve({ hostname: "127.0.0.1", port: 0, fetch: () => Response.json(nodeStatus()) });
    const coordinator = openEmbeddedCoordinator({ directory: folder, cell: "default", sessionMs: 6_000 });
    try {
      const httpAddress = `127.0.0.1:${server.port}`;
      await coordinator.start({ ...memberInfo("n1"), httpAddress }, () => undefined);
      const table = await cli("status", "--details", "--data-dir", folder);
      expect(table.code).toBe(0);
      expect(table.out).toContain("leader n1   epoch 7");
      expect(table.out).toContain("payments/2");
      const json = await cli("status", "--data-dir", folder, "--json");
      expect(JSON.parse(json.out)).toMatchObject({ members: [{ nodeId: "n1", status: { core: { epoch: 7 } } }] });
      const one = await cli("status", "--details", "--node", `http://${httpAddress}`);
      expect([one.code, one.out.includes("payments/2")]).toEqual([0, true]);
    } finally {
      await coordinator.close();
      await server.stop(true);
    }
  });

  test("ends with exit code 2 if no option says which cell to ask, and the node here has no port", async () => {
    expect((await cli("status", "--http-listen", "off")).code).toBe(2);
  });
});
