/** Nodes and commands with `--coordinator kafka`. None of them is given a ZooKeeper. */
import { expect, test } from "bun:test";
import type { Finding } from "../../../../src/cli/doctor/finding.ts";
import { runHere } from "../../../cli/run-here.ts";
import { EmbeddedCell, LOCAL, tasksOf } from "../../../support/embedded-cell.ts";
import { adminOf, createTopics, deleteTopic } from "../../../support/foreign-client.ts";
import { installKafkaTools } from "../../../support/servers/kafka-tools.ts";
import { type LiveCell, withCell } from "../harness/cell.ts";

const KAFKA_ALONE = { coordinator: "kafka" } as const;

/** Runs a command in the environment of the cell's nodes. */
function vouch({ servers, name }: LiveCell, ...argv: string[]) {
  const cell = { KAFKA_BROKERS: servers.kafka.brokers, KAFKA_GROUP_ID: name, VOUCH_CELL: name };
  // A request to the cell's topic may take a third of a session. Doctor would judge that time as a node's.
  const session = argv[0] !== "doctor" && { VOUCH_SESSION_MS: "30000" };
  return runHere(argv, { ...cell, ...session, VOUCH_COORDINATOR: "kafka", VOUCH_TIMEOUT_MS: "30000" });
}

async function diagnosis(cell: LiveCell, wanted: Finding["level"]): Promise<string[]> {
  const { findings } = JSON.parse((await vouch(cell, "doctor", "--json")).out) as { findings: Finding[] };
  expect(JSON.stringify(findings.filter(({ level }) => level !== "problem"))).not.toMatch(/zookeeper/i);
  return findings.flatMap(({ level, message, remedy }) => (level === wanted ? [`${message} ${remedy}`.trim()] : []));
}

/** The options of a node in this process. */
function optionsOf({ servers, name }: LiveCell) {
  return {
    ...KAFKA_ALONE,
    kafkaBrokers: [servers.kafka.brokers],
    kafkaGroupId: name,
    cell: name,
    drainTimeoutMs: 30_000,
  };
}

test("three nodes replace their killed leader, and run each task once", async () => {
  await withCell({ options: KAFKA_ALONE }, async (cell) => {
    const leader = await cell.leader();
    await cell.load(300, () => ({ ms: 5 }));
    await cell.started(1);
    await leader.kill();
    await cell.load(300);
    await cell.settled(120_000);
    expect(cell.judgement()).toMatchObject({ executed: 600, executedTwice: 0, lost: 0 });

    const others = cell.alive().map(({ name }) => name);
    await cell.waitFor("a status with the two others, of which one leads", async () => {
      const { code, out } = await vouch(cell, "status", "--json");
      if (code !== 0) return false;
      const view = JSON.parse(out) as { leader: { nodeId: string } | null; members: { nodeId: string }[] };
      const listed = view.members.map(({ nodeId }) => nodeId).toSorted();
      return others.includes(view.leader?.nodeId ?? "") && listed.join() === others.join();
    });
    expect(await diagnosis(cell, "problem")).toEqual([]);
    expect(cell.output()).not.toMatch(/zookeeper/i);
  });
});

test("a pause while no node runs holds back a schedule and the tasks until the resume [long]", async () => {
  await withCell({ nodes: 0, partitions: 1 }, async (cell) => {
    await using here = await EmbeddedCell.open();
    const { topic, name } = cell;
    const ran: string[] = [];
    const schedules = { often: { cron: "* * * * * *" } };
    const tasks = tasksOf({ topic, schedules, execute: ({ id }) => void ran.push(id) });
    expect(await diagnosis(cell, "ok")).toContain(`the cell is new; a node will create it in ${name}.cell`);
    expect((await diagnosis(cell, "unchecked")).join()).toContain("give the nodes a Kafka user of their own");
    const early = await vouch(cell, "pause", topic, "--why", "too early");
    expect(early).toMatchObject({
      code: 3,
      err: expect.stringContaining(`${name}.cell of Kafka ${cell.servers.kafka.brokers} is gone, or was never created`),
    });

    const first = await here.start(tasks, optionsOf(cell));
    await cell.waitFor("a tick", () => ran.length > 0);
    await first.stop();
    expect(await diagnosis(cell, "ok")).toContain(`topic ${name}.cell holds the cell`);
    expect((await vouch(cell, "doctor", "--cell", "staging")).out).toContain(
      `expected --cell "${name}", got "staging"`,
    );
    expect(await vouch(cell, "pause", topic, "--why", "repairs")).toMatchObject({ code: 0 });
    const ids = await cell.produceMany("waiting", 3);

    const before = ran.length;
    const second = await here.start(tasks, optionsOf(cell));
    await cell.waitFor("the group", () => second.status()!.groupJoined);
    await cell.waitFor("the pause", () => second.status()!.pauses?.[topic] !== undefined);
    expect([ran.length, second.status()!.pauses]).toMatchObject([before, { [topic]: { why: "repairs" } }]);
    expect(await vouch(cell, "resume", topic)).toMatchObject({ code: 0 });
    const hasTicked = (): boolean => ran.slice(before).some((id) => id.includes("often"));
    await cell.waitFor("the tasks and a tick", () => ids.every((id) => ran.includes(id)) && hasTicked());
    expect(new Set(ran).size).toBe(ran.length);
  });
});

test("the cell's topic is deleted under a running node: the commands and the node say that it is gone", async () => {
  await withCell({ nodes: 0, partitions: 1 }, async (cell) => {
    await using here = await EmbeddedCell.open();
    const options = { ...optionsOf(cell), httpListen: LOCAL, drainTimeoutMs: 2_000 };
    const node = await here.start(tasksOf({ topic: cell.topic }), options);
    await cell.waitFor("the group", () => node.status()!.groupJoined);
    const topic = `${cell.name}.cell`;
    await deleteTopic({ servers: cell.servers, topic });

    for (const argv of [["status"], ["failed"], ["pause", cell.topic, "--why", "repairs"]])
      expect(await vouch(cell, ...argv)).toMatchObject({
        code: 3,
        err: expect.stringMatching(/\.cell .* is gone.*data-loss\.md/),
      });
    const sentence = async (...argv: string[]): Promise<string> =>
      (JSON.parse((await vouch(cell, "status", "--json", ...argv)).out) as { sentence: string }).sentence;
    const gone = `No task starts: the cell's topic ${topic} is gone`;
    expect(await sentence()).toBe(`${gone}, or was never created`);
    await cell.waitFor(
      "the node's headline",
      async () => (await sentence("--node", `http://${node.httpAddress}`)) === gone,
    );
  });
});

test("a topic that would lose the cell is a problem for doctor, and no node starts with it", async () => {
  await withCell({ nodes: 0, partitions: 1 }, async (cell) => {
    await using here = await EmbeddedCell.open();
    await using admin = await adminOf(cell.servers);
    await createTopics(admin, [{ topic: `${cell.name}.cell`, numPartitions: 1 }]);
    expect(await diagnosis(cell, "problem")).toEqual([expect.stringContaining("expected retention.ms=-1")]);
    expect(await here.start(tasksOf({ topic: cell.topic }), optionsOf(cell)).catch(String)).toContain(
      "retention.ms=-1",
    );
  });
});

test("no new cell is created where one has run: its commits show it, or else its journal", async () => {
  await withCell({ nodes: 0, partitions: 1 }, async (cell) => {
    await using here = await EmbeddedCell.open();
    await using admin = await adminOf(cell.servers);
    const { topic, name, servers } = cell;
    const tasks = tasksOf({ topic, startAt: "earliest" });
    const withZooKeeper = { coordinator: "zookeeper", zookeeper: servers.zookeeper.address } as const;
    const first = await here.start(tasks, { ...optionsOf(cell), ...withZooKeeper });
    await cell.produceMany("task", 3);
    await cell.committed();
    await first.stop();

    const byCommits = /has a cell's commits.*vouch move-cell.*"uuid":"[0-9a-f]{32}","epoch":\d+/;
    expect(await here.start(tasks, optionsOf(cell)).catch(String)).toMatch(byCommits);
    expect(await diagnosis(cell, "problem")).toEqual([expect.stringMatching(byCommits)]);
    await cell.waitFor("the group's deletion", () => admin.deleteGroups([name]).then(Boolean, () => false));
    expect(await here.start(tasks, optionsOf(cell)).catch(String)).toContain(`the journal ${name}.journal has records`);
  });
});

test("after all nodes were killed, status says so, and a pause is confirmed [long]", async () => {
  await withCell({ options: KAFKA_ALONE, nodes: 2, defaultTiming: true }, async (cell) => {
    await cell.killAll();
    expect(await vouch(cell, "status")).toMatchObject({ code: 3, out: expect.stringContaining("No node answers") });
    expect(await vouch(cell, "pause", cell.topic, "--why", "crashes")).toMatchObject({ code: 0 });
    await cell.restartAll();
    await cell.joined();
    for (const { pauses } of await cell.statuses()) expect(pauses).toMatchObject({ [cell.topic]: { why: "crashes" } });
  });
});

test("a cell whose topic is deleted is restored as docs/operate/data-loss.md says [long]", async () => {
  await withCell({ options: KAFKA_ALONE, nodes: 2 }, async (cell) => {
    const topic = `${cell.name}.cell`;
    await cell.load(100);
    await cell.settled();
    const { epoch } = (await cell.cores()).get((await cell.leader()).name)!;
    await deleteTopic({ servers: cell.servers, topic });
    await cell.load(100);
    await cell.waitFor("the leases to end", async () =>
      (await cell.statuses()).every(({ core }) => core.leaseRemainingMs <= 0),
    );
    await cell.drainAll();

    const [node] = cell.nodes;
    await cell.restart(node!);
    await cell.secondsUntil(() => !node!.alive(), 60_000);
    const refusal = cell
      .output()
      .split("\n")
      .findLast((line) => line.includes("holds no cell"))!;
    const [line] = /\{"vouch".*?\}/.exec(refusal.replaceAll("\\", ""))!;
    await installKafkaTools(cell.folder);
    const producer = `${cell.folder}/kafka-console-producer.sh`;
    await Bun.$`echo ${line} | ${producer} --bootstrap-server ${cell.servers.kafka.brokers} --topic ${topic}`.quiet();

    await cell.restartAll();
    await cell.ready();
    await cell.settled(120_000);
    expect(cell.judgement()).toMatchObject({ executed: 200, executedTwice: 0, lost: 0 });
    expect((await cell.cores()).get((await cell.leader()).name)!.epoch).toBeGreaterThan(epoch);
  });
});
