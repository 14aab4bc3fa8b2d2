import { expect, test } from "bun:test";
import { renameSync, rmSync } from "node:fs";
import { waitUntil } from "../../support/servers/processes.ts";
import { isAlive, PAYMENTS, Project, WAIT_MS } from "./project.ts";

function withoutTimes(log: string): string[] {
  const lines = log.replaceAll(/(\d{4}-\d\d-\d\d )?\d\d:\d\d:\d\d/g, "TIME").split("\n");
  return lines.slice(0, -1).map((line) => line.replace("TIME  ", "").replace(/<?[\d.]+ m?s\b/, "SPAN"));
}

test.concurrent(
  "each step of a task is one line, and the commands find the node although variables name servers",
  async () => {
    await using project = new Project();
    let connections = 0;
    using server = Bun.listen({
      hostname: "127.0.0.1",
      port: 0,
      socket: {
        open: () => {
          connections++;
        },
        data() {},
      },
    });
    const address = `127.0.0.1:${server.port}`;
    Object.assign(project.environment, { KAFKA_BROKERS: address, ZOOKEEPER_CONNECT: address });
    const dev = project.dev();
    await dev.next("Ctrl-C stops");
    expect((await project.vouch(["produce", "payments"], '{"id":"a","value":{}}')).code).toBe(0);
    await dev.next("executed");
    const steps: readonly (readonly [task: object, last: string])[] = [
      [{ id: "a", value: {} }, "duplicate"],
      [{ id: "a", value: { other: 1 } }, "parked"],
      [{ value: {}, headers: { other: "kind" } }, "filtered"],
      [{ id: "b", value: { fails: 1 } }, "executed   b"],
      [{ id: "c", value: { fails: 9 } }, "dead"],
      [{ id: "d\u001b[2J", value: { says: "one\ntwo", refuses: "no\rsuch account" } }, "dead"],
      [{ id: "e", value: {}, runAt: new Date(Date.now() + 3_600_000).toISOString() }, "delayed"],
    ];
    for (const [task, last] of steps) {
      await dev.send(task);
      await dev.next(last);
    }
    // A failure is listed a few seconds after its row.
    while (!(await project.vouch(["failed"])).out.includes("the bank says no")) await Bun.sleep(200);
    const asked = [["task", "c"], ["history"], ["status"]].map((argv) => project.vouch(argv));
    const [task, history, status] = await Promise.all(asked);
    expect(task!.out).toStartWith("c: dead");
    expect(task!.err).toContain("ignoring KAFKA_BROKERS and ZOOKEEPER_CONNECT: vouch dev runs in this folder");
    expect(history!.out).toContain("(task b)  executed by dev");
    expect(status!.code).toBe(0);
    expect(await dev.stop()).toBe(0);

    expect(withoutTimes(dev.log)).toEqual([
      "ignoring KAFKA_BROKERS and ZOOKEEPER_CONNECT: vouch dev uses no servers",
      "working on payments",
      `send a task, or see what happened: http://${project.environment["VOUCH_HTTP_LISTEN"]}`,
      "tasks are kept in .vouch; Ctrl-C stops",
      "executed   a  SPAN",
      // The leader knows the time only after it has read the first run's row.
      expect.stringMatching(/^duplicate {2}a {2}not run: this id was executed( at TIME)?$/),
      expect.stringMatching(
        /^parked {5}a {2}not run: this id was executed( at TIME)? with another payload, or may have been$/,
      ),
      "… 1 more filtered",
      "failed     b  attempt 1 of 2: the bank says no (payments.ts:15)",
      "executed   b  SPAN, at attempt 2",
      "failed     c  attempt 1 of 2: the bank says no (payments.ts:15)",
      "failed     c  attempt 2 of 2: the bank says no (payments.ts:15)",
      "dead       c  after 2 failed attempts: the bank says no (payments.ts:15)",
      String.raw`info       "d\u001b[2J"  one\ntwo cents=5n`,
      String.raw`dead       "d\u001b[2J"  failed for good: no\rsuch account (payments.ts:14)`,
      "delayed    e  for 60 min, until TIME",
      "stopped",
    ]);
    expect(connections).toBe(0);

    Object.assign(project.environment, { KAFKA_BROKERS: "", ZOOKEEPER_CONNECT: "" });
    await project.vouch(["produce", "payments"], '{"id":"f","value":{}}');
    const [dead, waiting] = await Promise.all(["c", "f"].map((id) => project.vouch(["task", id])));
    expect(dead!.out).toMatch(/^c: dead\b.*no node runs; read from \.vouch\n.*the bank says no/s);
    expect(waiting!.out).toContain("stored, and not finished: it waits for a node");
    expect(project.lines(".vouch/.gitignore")).toEqual(["*"]);
    expect(project.lines("pids").map(Number).filter(isAlive)).toEqual([]);
  },
);

test.concurrent(
  "a save waits for the running handler, a syntax error waits for the next save, and the port stays",
  async () => {
    await using project = new Project();
    const dev = project.dev(["payments.ts", "--http-listen", "127.0.0.1:0"]);
    await dev.next("Ctrl-C stops");
    await dev.send({ id: "slow", value: { says: "begun", until: "go" } });
    await dev.next("begun");
    project.write("lib/version.tmp", "export const version = ;");
    renameSync(project.path("lib/version.tmp"), project.path("lib/version.ts"));
    await dev.next("lib/version.ts changed: restarting");
    await dev.next("waiting for the handler of payments:0:0 to end");
    project.write("go", "");
    await dev.next("lib/version.ts:1:");
    await dev.next("waiting for the next save");

    project.write("lib/version.ts", 'export const version = "v2";');
    await dev.next("working on payments");
    await dev.send({ id: "new", value: {} }, { id: "slow", value: { says: "begun", until: "go" } });
    await waitUntil(
      () => dev.log,
      () => dev.log.includes("duplicate  slow") && dev.log.includes("executed   new"),
      WAIT_MS,
    );
    expect(project.lines("paid")).toEqual(["slow v1", "new v2"]);
    expect(dev.log).not.toMatch(/parked|(?<!onError: ")unknown/);

    dev.process.kill("SIGKILL");
    await dev.closed;
    await waitUntil("the end of the node", () => !project.lines("pids").map(Number).some(isAlive), WAIT_MS);
  },
);

test.concurrent("a pause and a resume each get a line", async () => {
  await using project = new Project();
  const dev = project.dev();
  await dev.next("Ctrl-C stops");
  expect(await project.vouch(["pause", "payments", "--why", "outage"])).toMatchObject({ code: 0 });
  await dev.next("topic payments is paused");
  expect(await project.vouch(["resume", "payments"])).toMatchObject({ code: 0 });
  await dev.next("topic payments is resumed");
  expect(await dev.stop()).toBe(0);
});

test.concurrent("a folder or a port in use is refused, and so is a module that does not exist [long]", async () => {
  await using project = new Project();
  const dev = project.dev();
  await dev.next("Ctrl-C stops");
  const refusal = async (...argv: string[]): Promise<string> => {
    const { code, err } = await project.vouch(["dev", ...argv]);
    expect(code).toBe(2);
    return err;
  };
  expect(await refusal("payments.ts")).toContain(".vouch is in use by another vouch dev");
  expect(await refusal("payments.ts", "--data-dir", "other")).toContain("another process has this port");
  expect(await refusal("paymnets.ts")).toContain("paymnets.ts: no such file");
  expect(await refusal("payments.ts", "--kafka-brokers=127.0.0.1:1")).toContain("--kafka-brokers: no such option");

  await dev.send({ id: "slow", value: { says: "begun", until: "go" } });
  await dev.next("begun");
  dev.process.kill("SIGKILL");
  await dev.process.exited;
  expect(await refusal("payments.ts")).toContain(`is in use by node dev (process ${project.lines("pids")[0]})`);
  project.write("go", "");
  await dev.closed;
  expect(project.lines("paid")).toEqual(["slow v1"]);
});

test.concurrent(
  "saves under heavy load neither lose nor repeat a task, and the excess log lines are summed up [long]",
  async () => {
    await using project = new Project();
    project.write("payments.ts", PAYMENTS.replace("if (payload.says)", "await Bun.sleep(20);\nif (payload.says)"));
    const dev = project.dev();
    await dev.next("Ctrl-C stops");
    await dev.send(...Array.from({ length: 8_000 }, (_, i) => ({ id: `t${i}`, value: {} })));
    for (const version of ["v2", "v3"]) {
      await dev.next("executed ");
      for (let save = 0; save < 3; save++)
        project.write("lib/version.ts", `export const version = "${version}"; // ${save}`);
      await dev.next("working on payments");
    }
    await waitUntil(
      () => dev.log,
      () => project.lines("paid").length >= 8_000,
      WAIT_MS,
    );
    expect(await dev.stop()).toBe(0);
    expect(
      project
        .lines("paid")
        .map((line) => line.split(" ")[0]!)
        .toSorted(),
    ).toEqual(Array.from({ length: 8_000 }, (_, i) => `t${i}`).toSorted());
    const shown = dev.log.match(/executed {3}t/g)!.length;
    const summed = [...dev.log.matchAll(/([\d,]+) more executed/g)].map(([, count]) => Number(count!.replace(",", "")));
    expect(shown).toBeLessThan(200);
    expect(summed.reduce((sum, count) => sum + count, shown)).toBe(8_000);
    expect(dev.log).not.toMatch(/parked|(?<!onError: ")unknown|waiting for the next/);
  },
);

test.concurrent(
  "a missing import, a module that never loads, and a handler that exits are each fixed by a save [long]",
  async () => {
    await using project = new Project();
    rmSync(project.path("lib"), { recursive: true });
    const dev = project.dev();
    await dev.next("Cannot find module './lib/version.ts'");
    project.write("lib/version.ts", 'console.error("spins"); for (;;); export const version = "";');
    await dev.next("spins");
    project.write("lib/version.ts", 'export const version = "v2";');
    await dev.next("Ctrl-C stops");
    await dev.send({ id: "fatal", value: { exits: true } });
    await dev.next("process.exit() was called");
    await dev.next("waiting for the next save");
    project.write("lib/version.ts", 'export const version = "v3";');
    await dev.next("working on payments");
    await dev.next("the last node did not drain");
    await dev.next("parked     fatal");
    await dev.send({ id: "endless", value: { says: "begun", until: "never" } });
    await dev.next("begun");
    dev.process.kill("SIGINT");
    await dev.next("waiting for the handler");
    expect(await dev.stop()).toBe(3);
    expect(dev.log).toContain("stopped at once");
  },
);

test.concurrent("with --post it needs no module, and a folder that is deleted is created again [long]", async () => {
  await using project = new Project();
  const bodies: string[] = [];
  using service = Bun.serve({
    hostname: "127.0.0.1",
    port: 0,
    fetch: async (request) => new Response(String(bodies.push(await request.text()))),
  });
  const dev = project.dev(["--topic", "payments", "--post", service.url.href, "--on-unknown", "park"]);
  await dev.next("Ctrl-C stops");
  await dev.send({ id: "a", value: 1 });
  await dev.next("executed   a");
  rmSync(project.path(".vouch"), { recursive: true });
  await dev.next(".vouch was deleted: starting afresh");
  await dev.next("working on payments");
  await project.vouch(["produce", "payments"], '{"id":"a","value":2}');
  await dev.next("executed   a");
  expect([await dev.stop(), bodies, project.lines(".vouch/.gitignore")]).toEqual([0, ["1", "2"], ["*"]]);
});

test.concurrent("a call of onFailed is named after its task, and is not shown as executed", async () => {
  await using project = new Project();
  project.write("payments.ts", PAYMENTS.replace("  async execute", "  onFailed() {},\n$&"));
  const dev = project.dev();
  await dev.next("Ctrl-C stops");
  await dev.send({ id: "a", value: { refuses: "no such account" } });
  await dev.next("finished   onFailed of a");
  expect(dev.log).not.toMatch(/executed|payments\.dead/);
});

test.concurrent("a coalesced task is not called a duplicate", async () => {
  await using project = new Project();
  project.write("payments.ts", PAYMENTS.replace('topic: "payments",', 'topic: "payments", coalesce: true,'));
  const dev = project.dev();
  await dev.next("Ctrl-C stops");
  await dev.send({ key: "a", value: {} }, { key: "a", value: {} });
  await dev.next("coalesced");
  expect(await dev.stop()).toBe(0);
  expect(withoutTimes(dev.log)).toContainEqual(expect.stringMatching(/^coalesced .* the run at TIME stands for it$/));
  expect(project.lines("paid")).toHaveLength(1);
});
