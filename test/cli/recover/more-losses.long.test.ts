/** `vouch recover` on real servers: the forms that `recover.servers.test.ts` leaves out, and its refusals. */
import { expect, test } from "bun:test";
import { FailedForGood } from "../../../src/tasks/errors/outcome-errors.ts";
import { outboxRelay } from "../../../src/sdk/postgres/index.ts";
import { newDatabase } from "../../sdk/postgres/outbox/support.ts";
import { listAnonymousAccess, treeOf, withClient } from "../../backends/conformance/zookeeper-client.ts";
import { deleteRecordsBelow } from "../../support/foreign-client.ts";
import { startPostgres } from "../../support/servers/postgres.ts";
import { KINDS, newCell, numbered, type RealCell, refused } from "./real-cell.ts";
import { lostRecords, recoverAtOnce, recreatedTopic } from "./stories.ts";
import { findsOnlySuccesses } from "../../support/checks.ts";

test.concurrent("with ZooKeeper, a topic is created again", () => recreatedTopic("zookeeper"));

test.concurrent.each([
  ["kafka", "kept"],
  ["zookeeper", "lost"],
  ["kafka", "lost in orders"],
  ["zookeeper", "lost in orders"],
] as const)("%s loses the cell, and the offsets are %s", (kind, offsets) => lostRecords(kind, { offsets }));

test.concurrent("the cell's topic has expired, and the offsets too: the cell returns into the same topic", () =>
  lostRecords("kafka", {
    offsets: "lost",
    async loseRecords({ servers, admin, name }) {
      const topic = `${name}.cell`;
      await deleteRecordsBelow({ servers, topic }, 0, (await admin.logEnds(topic))[0]!);
    },
  }),
);

test.concurrent("with ZooKeeper's credentials, the command needs them, and no stranger can use its records", () =>
  lostRecords("zookeeper", {
    offsets: "lost",
    node: { zookeeperAuth: "vouch:hush" },
    async recover(cell) {
      const { address } = cell.servers.zookeeper;
      const wrong = `${cell.folder}/wrong`;
      await Bun.write(wrong, "vouch:wrong");
      expect(await cell.recover("--yes", "--zookeeper-auth-file", wrong)).toMatchObject(refused(3, "NO_AUTH"));
      await cell.loseRecords(); // so that the command creates the cell's folder, and not the refused node
      await recoverAtOnce(cell);
      const paths = await withClient(
        address,
        (client) => treeOf(client, `/${cell.name}/${cell.name}`),
        cell.credentials,
      );
      expect(paths.length).toBeGreaterThan(10);
      expect(await listAnonymousAccess(address, paths)).toEqual([]);
    },
  }),
);

async function runAndStop(cell: RealCell, names: readonly string[]): Promise<void> {
  const node = await cell.start();
  await cell.send(cell.orders, names);
  await cell.committed();
  await cell.stop(node);
}

async function resumeAndStart(cell: RealCell) {
  for (const topic of [cell.orders, cell.mails]) expect(await cell.operate("resume", topic)).toMatchObject({ code: 0 });
  return cell.start();
}

test.concurrent.each(KINDS)("with %s, a wrong group and a mirrored cluster are refused", async (kind) => {
  await using stack = new AsyncDisposableStack();
  const [cell, other] = await Promise.all([newCell(stack, kind), newCell(stack, kind)]);
  await Promise.all([cell, other].map((each) => runAndStop(each, ["a", "plain"])));
  const isKafka = kind === "kafka";
  expect(await cell.recover("--yes", "--kafka-group-id", `${cell.name}-typo`)).toMatchObject(
    isKafka ? refused(2, "no cell has run in group") : refused(3, "Check --kafka-brokers, --kafka-group-id"),
  );
  expect(
    await cell.recover("--yes", "--kafka-group-id", `${cell.name}-typo`, "--journal-topic", `${cell.name}.journal`),
  ).toMatchObject(refused(2, `has the journal of consumer group ${cell.name}`));
  expect(await cell.admin.describeTopic(`${cell.name}-typo.cell`)).toBeNull();
  expect(await cell.recover("--yes", "--kafka-group-id", other.name)).toMatchObject(
    isKafka ? refused(2, "belongs to another cell") : refused(3, "the commits of another cell"),
  );
  expect(await cell.recover("--yes", "--cell", "typo")).toMatchObject(
    refused(2, isKafka ? "belongs to another cell" : "is not lost: ZooKeeper has it in"),
  );

  if (!isKafka)
    expect(await cell.recover("--yes", "--zookeeper-root", "/typo")).toMatchObject(
      refused(2, "not in zookeeper:/typo/"),
    );

  // A mirror's topics have the same names and records, and other ids.
  for (const name of [cell.orders, `${cell.name}.journal`]) {
    const copies = (await cell.readValues(name)).map((value) => ({ value }));
    await cell.recreate(name);
    await cell.log.producer().send(name, copies);
  }
  const asMirror = refused(3, /its id was .* "Moving to another Kafka cluster"/);
  expect(await cell.recover("--yes")).toMatchObject(asMirror);
  await cell.loseRecords();
  expect(await cell.recover("--yes")).toMatchObject(asMirror);
  expect(await cell.recover("--yes", "--kafka-group-id", other.name)).toMatchObject(
    refused(2, isKafka ? "belongs to another cell" : `has run last in zookeeper:/${other.name}/`),
  );
});

test.concurrent.each(KINDS)("with %s, a topic is created again under a running node, twice", async (kind) => {
  await using stack = new AsyncDisposableStack();
  const cell = await newCell(stack, kind);
  const all: string[] = [];
  for (const round of [1, 2, 3]) {
    const node = await cell.start();
    all.push(...numbered(`plain-${round}`, 5), `id-${round}`);
    await cell.send(cell.orders, [...all.slice(-6), "id-1"]);
    await cell.committed();
    if (round === 3) break;
    cell.logged.length = 0;
    await cell.recreate(cell.orders);
    await cell.until("the alarm", () =>
      cell.logged.some(({ message }) => /created again.*vouch recover/.test(message!)),
    );
    await cell.stop(node);
    if (round === 2) await cell.recreate(`${cell.orders}.later`, 3);
    await recoverAtOnce(cell);
  }
  expect(cell.ran.toSorted()).toEqual(all.toSorted());
});

test.concurrent(
  "a recovered cell loses all again at once: tokens still rise, and later tasks are not in doubt",
  async () => {
    await using stack = new AsyncDisposableStack();
    const cell = await newCell(stack, "zookeeper");
    await runAndStop(cell, ["first"]);
    for (const name of ["second", "third"]) {
      await cell.loseRecords();
      await cell.loseOffsets();
      await recoverAtOnce(cell);
      // There is no check, so in doubt it would be parked.
      await cell.send(cell.orders, [name]);
      const node = await resumeAndStart(cell);
      await cell.committed();
      await cell.stop(node);
    }
    expect(cell.ran).toEqual(["first", "second", "third"]);
    expect(cell.tokens[0]!.epoch).toBeLessThan(cell.tokens[1]!.epoch);
    expect(cell.tokens[1]!.epoch).toBeLessThan(cell.tokens[2]!.epoch);
  },
);

test.concurrent.each(["kept", "lost"])(
  "no onFailed is called again, with %s offsets and a recreated .dead",
  async (offsets) => {
    await using stack = new AsyncDisposableStack();
    const calls: string[] = [];
    const execute = (): never => {
      throw new FailedForGood("declined");
    };
    const cell = await newCell(stack, "kafka", { definition: { execute, onFailed: ({ id }) => void calls.push(id) } });
    const dead = `${cell.orders}.dead`;
    const fail = async (...names: string[]): Promise<void> => {
      await cell.send(cell.orders, names);
      await cell.until("the calls", () => names.every((name) => calls.includes(name)));
      await cell.committed([cell.orders, dead]);
    };
    let node = await cell.start();
    await fail("a", "b", "c");
    await cell.stop(node);
    await cell.recreate(dead);
    node = await cell.start();
    await fail("d", "e");
    await cell.stop(node);
    await cell.loseRecords();
    if (offsets === "lost") await cell.loseOffsets();
    await recoverAtOnce(cell);
    await resumeAndStart(cell);
    await fail("f");
    expect(calls.toSorted()).toEqual(["a", "b", "c", "d", "e", "f"]);
  },
);

test.concurrent("the cell still owns its outbox after it has lost its records and its offsets", async () => {
  await using stack = new AsyncDisposableStack();
  const { pool } = await newDatabase(stack, await startPostgres(stack));
  const cell = await newCell(stack, "kafka", { more: [outboxRelay({ pool })] });
  const enqueue = (name: string) =>
    pool.query("INSERT INTO vouch_outbox (topic, payload) VALUES ($1, $2)", [cell.orders, JSON.stringify(name)]);
  const node = await cell.start();
  await enqueue("before");
  await cell.hasRun(["before"]);
  await cell.stop(node);
  await cell.loseRecords();
  await cell.loseOffsets();
  await enqueue("meanwhile");
  await recoverAtOnce(cell);
  await resumeAndStart(cell);
  await cell.hasRun(["meanwhile"]);
  await cell.committed();
  expect([cell.ran, cell.alarms().includes("outbox")]).toEqual([["before", "meanwhile"], false]);
});

test.concurrent(
  "without offsets and without a check, only the tasks that were sent during the stop are parked",
  async () => {
    await using stack = new AsyncDisposableStack();
    const cell = await newCell(stack, "kafka");
    const node = await cell.start(3_600_000);
    await cell.send(cell.orders, ["delayed", "plain-delayed"], Date.now());
    await cell.send(cell.orders, ["done", "plain-done"]);
    await cell.committed();
    await cell.stop(node);
    await cell.loseRecords();
    await cell.loseOffsets();
    await cell.send(cell.orders, ["new", "plain-new"]);
    expect((await cell.recover("--yes")).out).toContain("are PARKED");
    await resumeAndStart(cell);
    await cell.committed();
    await cell.dueTasksEnded(2);
    const parked = (await cell.readValues(`${cell.orders}.parked`)).map((value) => JSON.parse(String(value)) as string);
    expect([cell.ran.toSorted(), [...new Set(parked)].toSorted()]).toEqual([
      ["delayed", "done", "plain-delayed", "plain-done"],
      ["new", "plain-new"],
    ]);
  },
);

test.concurrent("if the topic was created again too, the rows of the old one skip none of its tasks", async () => {
  await using stack = new AsyncDisposableStack();
  const cell = await newCell(stack, "zookeeper", { definition: { check: findsOnlySuccesses } });
  await runAndStop(cell, numbered("plain-old", 3));
  await cell.loseRecords();
  await cell.loseOffsets();
  await cell.recreate(cell.orders);
  await cell.send(cell.orders, numbered("plain-new", 5));
  expect((await cell.recover("--yes")).out).toContain("5 records in doubt");
  await resumeAndStart(cell);
  await cell.committed();
  expect(cell.ran.toSorted()).toEqual([...numbered("plain-new", 5), ...numbered("plain-old", 3)]);
});
