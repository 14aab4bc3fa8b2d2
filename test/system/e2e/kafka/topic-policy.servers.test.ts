/** A cell on a cluster with a topic policy (`CapsByName.java`), and topics whose records expire. */
import { afterAll, beforeAll, expect, setDefaultTimeout, test } from "bun:test";
import type { Admin } from "kafkajs";
import { join } from "node:path";
import type { NodeConfig } from "../../../../src/config/option-table.ts";
import type { RunningNode } from "../../../../src/node/lifecycle/node.ts";
import { openKafkaTaskLog } from "../../../../src/backends/task-log/kafka/index.ts";
import type { TaskAdmin, TaskLog, TopicDurability } from "../../../../src/backends/task-log/task-log.ts";
import { runHere } from "../../../cli/run-here.ts";
import { EmbeddedCell, LOCAL, tasksOf } from "../../../support/embedded-cell.ts";
import { firstInGate } from "../../../support/first-in-gate.ts";
import { adminOf, configure, createTaskTopics, createTopics } from "../../../support/foreign-client.ts";
import { compilePlugin } from "../../../support/servers/kafka-plugin.ts";
import { type KafkaServer, startKafka } from "../../../support/servers/kafka.ts";
import { waitUntil } from "../../../support/servers/processes.ts";

setDefaultTimeout(260_000);

const WAIT_MS = 40_000;
const DAY_MS = 86_400_000;
const MIB = 1024 * 1024;

const stack = new AsyncDisposableStack();
let kafka: KafkaServer;
let company: Admin;
let log: TaskLog;
let admin: TaskAdmin;

beforeAll(async () => {
  const policy = stack.use(await compilePlugin(join(import.meta.dir, "CapsByName.java")));
  const properties = {
    "create.topic.policy.class.name": "CapsByName",
    "alter.config.policy.class.name": "CapsByName",
    "group.max.session.timeout.ms": "30000",
    "log.initial.task.delay.ms": "0",
    "log.retention.check.interval.ms": "200",
  };
  kafka = stack.use(await startKafka({ classPath: [policy.path], properties }));
  company = stack.use(await adminOf({ kafka }));
  log = openKafkaTaskLog({ brokers: [kafka.brokers], clientId: "test", onWarning: () => undefined });
  stack.defer(() => log.close());
  admin = log.admin();
  await admin.createTopic("source", 1);
});

afterAll(() => stack.disposeAsync());

async function describeTopic(topic: string): Promise<TopicDurability & { readonly partitions?: number }> {
  return { ...(await admin.describeDurability([topic])).get(topic)!, ...(await admin.describeTopic(topic)) };
}

/** Lets Kafka's retention delete all records, and then gives the topics 90 days. */
async function expire(...topics: readonly string[]): Promise<void> {
  for (const topic of topics) {
    await configure({ kafka }, topic, { "retention.ms": 1 });
    const isEmpty = async (): Promise<boolean> =>
      (await company.fetchTopicOffsets(topic)).every(({ low, high }) => low === high);
    await waitUntil(`the expiry of ${topic}`, isEmpty, WAIT_MS);
    await configure({ kafka }, topic, { "retention.ms": 90 * DAY_MS });
    await waitUntil("the new retention", async () => (await describeTopic(topic)).retentionMs !== 1, WAIT_MS);
  }
}

/**
 * A cell of one node, whose group and topic have this name. A task whose id begins with "bad" fails. Where the policy or
 * the test gives the topic a retention, its definition allows that.
 */
async function openCell(name: string) {
  const here = await EmbeddedCell.open();
  const allowExpiry = /days|expiring/.test(name);
  await (allowExpiry ? createTopics : createTaskTopics)(company, [{ topic: name, numPartitions: 1 }]);
  const post = ["--topic", name, "--post", `http://${kafka.brokers}`, "--on-unknown", "park"];
  const ran: string[] = [];
  const execute = ({ id }: { readonly id: string }): void => {
    if (id.startsWith("bad")) throw new Error("no such account");
    ran.push(id);
  };
  const environment = { KAFKA_BROKERS: kafka.brokers, KAFKA_GROUP_ID: name, VOUCH_COORDINATOR: "kafka" };
  const vouch = async (...argv: string[]): Promise<string> => {
    const { out, err } = await runHere(argv, { ...environment, VOUCH_TIMEOUT_MS: "30000" });
    return out + err;
  };
  const logged = (text: string): string[] =>
    here.logged.map(({ level, message }) => `${level}: ${message}`).filter((line) => line.includes(text));
  return {
    here,
    ran,
    vouch,
    logged,
    start: (
      more: Partial<NodeConfig> = { isolationGraceMs: 12_000 },
      onError: "retry" | "unknown" = "retry",
    ): Promise<RunningNode> =>
      here.start(
        tasksOf({
          topic: name,
          execute,
          onError,
          retry: { attempts: 1, delaysMs: [] },
          startAt: "earliest",
          allowExpiry,
        }),
        {
          coordinator: "kafka",
          kafkaBrokers: [kafka.brokers],
          kafkaGroupId: name,
          httpListen: LOCAL,
          retryInPlaceMs: 100,
          drainTimeoutMs: 30_000,
          ...more,
        },
      ),
    doctor: (...flags: string[]): Promise<string> =>
      vouch("doctor", ...post, ...(allowExpiry ? ["--allow-expiry"] : []), ...flags),
    async send(id: string, delayMs = 0): Promise<void> {
      const headers = { "task-id": id, "run-at": new Date(Date.now() + delayMs).toISOString() };
      await log.producer().send(name, [{ value: '"Ann Example"', headers }]);
    },
    hasRun: (id: string) => waitUntil(`the run of ${id}`, () => ran.includes(id), WAIT_MS),
    hasLogged: (text: string) => waitUntil(`"${text}" in the log`, () => logged(text).length > 0, WAIT_MS),
    prints: (text: RegExp, ...argv: string[]) =>
      waitUntil(`${text} from ${argv[0]}`, async () => text.test(await vouch(...argv)), WAIT_MS),
    [Symbol.asyncDispose]: () => here[Symbol.asyncDispose](),
  };
}

firstInGate([
  ["terse-days45", { retentionMs: 45 * DAY_MS, partitions: 12 }],
  ["days3", { retentionMs: 7 * DAY_MS }], // the broker's default is accepted, and is longer
  ["size500", { retentionMs: -1, retentionBytes: -1 }],
  ["explicit-terse-hours36-parts5", { retentionMs: 1.5 * DAY_MS, partitions: 5 }],
  ["explicit-days31-size3000-segment100", { retentionMs: 31 * DAY_MS, retentionBytes: 3_000 * MIB }],
])("under the policy %s, a topic gets the most that is accepted", async (topic, expected) => {
  await admin.createTopic(topic, 12, { like: ["source"], segmentBytes: 64 * MIB });
  expect(await describeTopic(topic)).toMatchObject(expected);
});

test("the doctor gives no number of partitions until all task topics exist, and then the number that a start makes [long]", async () => {
  await using cell = await openCell("counted");
  const module = join(cell.here.path, "tasks.ts");
  const definitions = ["counted", "counted-late"].map(
    (topic) => `{ topic: "${topic}", onUnknown: "park", onError: "retry", execute() {}, onFailed() {} }`,
  );
  await Bun.write(module, `export default [${definitions.join()}];`);
  const before = await cell.vouch("doctor", module);
  expect(before).not.toMatch(/needs \d+ partitions/);
  expect(before).toContain("how many partitions the cell needs, because that depends on task topics");

  await createTaskTopics(company, [{ topic: "counted-late", numPartitions: 12 }]);
  const report = await cell.vouch("doctor", module);
  await cell.here.start(tasksOf(...(await import(module)).default), {
    coordinator: "kafka",
    kafkaBrokers: [kafka.brokers],
    kafkaGroupId: "counted",
    isolationGraceMs: 12_000,
  });
  const made = (await company.fetchTopicMetadata()).topics.filter(({ name }) => name.startsWith("counted"));
  expect(report).toContain(`needs ${made.flatMap(({ partitions }) => partitions).length} partitions`);
});

test("with 90 days, 2 partitions and segments from 50 MiB, a cell runs a delayed task, and names its limits", async () => {
  const name = "days90-parts2-segment50";
  await using cell = await openCell(name);
  const script = await cell.doctor("--print");
  expect(script).toMatch(/\.later --partitions 2 .*cleanup.policy=compact/);
  expect(script).toMatch(/\.cell --partitions 1 .*retention.ms=7776000000 .*segment.bytes=67108864/);
  const report = await cell.doctor();
  expect(report).toMatch(/^warning .*\.cell.* 89 days/m);
  expect(report).toContain("needs 9 partitions with its task topics, and 4 of them compacted");

  await cell.start();
  await cell.send("delayed", 1_500);
  await cell.hasRun("delayed");
  for (const suffix of ["cell", "journal", "dead", "parked"])
    expect(await describeTopic(`${name}.${suffix}`)).toMatchObject({ retentionMs: 90 * DAY_MS });
  expect(await describeTopic(`${name}.later`)).toMatchObject({ partitions: 2, cleanupPolicy: "compact" });
  expect(cell.logged("longest safe stop")).toEqual([
    expect.stringMatching(/^warn.*\.cell.* 89 days/),
    expect.stringMatching(/^warn.*\.journal.* 45 days/),
  ]);
  expect(cell.logged("one replica")).toHaveLength(1);
  expect(await cell.doctor()).toMatch(/^warning .*\.cell: it has one replica/m);
});

test("under a cap on the retention, a topic that the node creates waits for allowExpiry, as doctor foretells [long]", async () => {
  const topic = "uncompacted-days90-initial";
  await using cell = await openCell("capped");
  const module = join(cell.here.path, "tasks.ts");
  await Bun.write(
    module,
    `export default { topic: "${topic}", initialPartitions: 1, onUnknown: "execute", execute() {} };`,
  );
  const report = await cell.vouch("doctor", module);
  for (const name of [topic, `${topic}.later`])
    expect(report).toMatch(
      new RegExp(`^PROBLEM .* would wait, because .* ${name} deletes .*\\s.*allowExpiry: true`, "m"),
    );
  const node = await cell.here.start(tasksOf((await import(module)).default), {
    coordinator: "kafka",
    kafkaBrokers: [kafka.brokers],
    kafkaGroupId: "capped",
    isolationGraceMs: 12_000,
  });
  expect(node.status()!.raised).toMatchObject([
    { alarm: "start-at", message: expect.stringMatching(/after 7 days.*\.later, which .* after 90 days.*allowExpiry/) },
  ]);
});

test("a cap of 29 days is a problem for doctor, and no node starts [long]", async () => {
  await using cell = await openCell("days29");
  expect(await cell.doctor()).toMatch(/^problem .*\.cell: .*30 days/im);
  expect(await cell.start().catch(String)).toMatch(/30 days.*ZooKeeper/);
});

test("a policy that allows one partition is named, and no .later is created [long]", async () => {
  await using cell = await openCell("parts1");
  expect(await cell.doctor()).toMatch(/^problem .*\.later cannot be created: at most 1 partitions/im);
});

test("a session above the broker's maximum ends the node with the flag that helps, as doctor foretells", async () => {
  await using cell = await openCell("session");
  await cell.start({});
  await cell.hasLogged("the consumer of group session ended");
  expect(cell.logged("ended").join()).toMatch(/group.max.session.timeout.ms.*--isolation-grace-ms 12000/);
  expect(await cell.doctor()).toMatch(/^problem .*at most 30000.*\s.*--isolation-grace-ms 12000/im);
  expect(await cell.doctor("--isolation-grace-ms", "12000")).not.toContain("session.timeout.ms");
});

test.each([
  ["dead", "", "retry"],
  ["parked", " [long]", "unknown"],
] as const)(
  "a %s task whose payload has expired is listed, is not rerun, and can be closed%s",
  async (kind, long, onError) => {
    const name = `expiring-${kind}`;
    await using cell = await openCell(name);
    const first = await cell.start(undefined, onError);
    for (const id of ["bad-1", "bad-2"]) await cell.send(id);
    await cell.prints(/"count": ?2/, "failed", "--json");
    expect(await cell.vouch("task", "bad-1")).toContain("Ann Example");
    await expire(name, `${name}.${kind}`);

    const expectClosable = async (id: string): Promise<void> => {
      const story = await cell.vouch("task", id);
      expect(story).toMatch(/the letter is gone.*vouch close/s);
      expect(story).not.toContain("vouch rerun");
      expect(await cell.vouch("list", name)).toContain(id);
      expect(story).not.toContain("Ann Example");
      expect(await cell.vouch("rerun", name, id)).toContain("its dead letter is gone");
      expect(await cell.vouch("close", name, id, "--did-not-happen")).toMatch(/1 closed|closed +1/);
    };
    // A running node looks for expired dead letters every 30 s.
    if (long !== "") await cell.prints(/the letter is gone/, "failed");
    await expectClosable("bad-1");
    await first.stop();
    const before = cell.logged(`topic ${name}.${kind}`).length;
    await cell.start(undefined, onError);
    await cell.prints(/the letter is gone/, "failed");
    await expectClosable("bad-2");
    await cell.prints(/"groups": ?\[\]/, "failed", "--json");
    expect(cell.logged(`topic ${name}.${kind}`).slice(before)).toEqual([expect.stringMatching(/^info.* 90 days/)]);
  },
);

test("an expired cell is refused, also after its topic is deleted, and is restored as data-loss.md says [long]", async () => {
  const name = "days90-expired";
  const topic = `${name}.cell`;
  await using cell = await openCell(name);
  const first = await cell.start();
  await cell.send("plain");
  await cell.send("before", 1_500);
  await cell.hasRun("before");
  await cell.send("delayed", 8_000);
  await cell.prints(/ delayed: /, "history");
  await cell.prints(/\.later/, "task", "delayed");
  await first.stop();
  await company.deleteGroups([name]);
  await expire(topic, `${name}.journal`);
  await cell.send("meanwhile");

  expect(await cell.start().catch(String)).toMatch(/retention.ms.*Delete the topic/);
  expect(await cell.doctor()).toMatch(/^problem .*Delete the topic/im);
  await company.deleteTopics({ topics: [topic] });
  await waitUntil("the deletion", async () => (await admin.describeTopic(topic)) === null, WAIT_MS);
  const refusal = await cell.start().then(() => "started", String);
  expect(refusal).toContain("holds no cell, but one has run here");
  const [line] = /\{"vouch".*\]\}/.exec(refusal)!;
  expect(await cell.doctor()).toContain(line);
  await log.producer().send(topic, [{ value: line.replace("UUID", "a".repeat(32)).replace("EPOCH", "100") }]);

  await cell.start();
  await cell.hasLogged("ready for the tasks");
  await cell.hasLogged("a task is parked");
  await cell.send("after");
  await cell.hasRun("after");
  // Kafka still has the records of all four, and nothing says any more which of them have run.
  await cell.prints(/4 parked/, "failed");
  expect(cell.ran).toEqual(["plain", "before", "after"]);
});

test("a journal that has expired during a stop raises an alarm, and its delayed task is not lost [long]", async () => {
  await using cell = await openCell("days90-forgetful");
  const first = await cell.start();
  await cell.send("before");
  await cell.hasRun("before");
  await cell.send("delayed", 6_000);
  await cell.prints(/\.later/, "task", "delayed");
  await first.stop();
  await expire("days90-forgetful.journal");
  await cell.start();
  await cell.prints(/task delayed\) +(executed|parked)/, "history");
  await cell.hasLogged("their duplicates can run");
});

test("where compaction is refused, the node warns of .later, and reports the task that expires there [long]", async () => {
  const later = "uncompacted-days90.later";
  await using cell = await openCell("uncompacted-days90");
  await cell.start();
  expect(cell.logged(`${later} can lose`)).toEqual([expect.stringContaining("retention.ms is 7776000000")]);
  await cell.send("delayed", 100 * DAY_MS);
  await cell.prints(/\.later/, "task", "delayed");
  await expire(later);
  await cell.hasLogged(`${later} may have lost about 1 waiting`);
});

test("the overview names the settings that a topic operator has reset to the broker's defaults [long]", async () => {
  await using cell = await openCell("reset");
  await cell.start();
  await cell.send("reminder", 30 * DAY_MS);
  await cell.prints(/All well/, "status");
  const topics = ["later", "dead", "parked", "journal", "cell"].map((suffix) => `reset.${suffix}`);
  for (const topic of topics) await configure({ kafka }, topic, {});
  await cell.prints(
    /no node can start with the coordinator's topic reset.cell: expected retention.ms/,
    "status",
    "--json",
  );
  expect(JSON.parse(await cell.vouch("status", "--json"))).toMatchObject({
    sentence: expect.stringContaining("Topic settings will lose tasks"),
    problems: [
      { level: "warning", detail: expect.stringMatching(/^reset.dead and reset.parked: .* tasks after 7 days/) },
    ],
  });
  expect(cell.logged("has its delayed tasks in reset.later, which deletes them after 7 days")).toHaveLength(1);
  for (const topic of topics) await configure({ kafka }, topic, { "retention.ms": -1 });
  await cell.prints(/All well/, "status");
});

test("with 120 compacted partitions, six topics of 12 with onFailed start after the error's remedy [long]", async () => {
  await using cell = await openCell("quota120");
  const topics = "abcdef".split("").map((letter) => `quota120-${letter}`);
  await createTaskTopics(
    company,
    topics.map((topic) => ({ topic, numPartitions: 12 })),
  );
  const module = join(cell.here.path, "tasks.ts");
  await Bun.write(
    module,
    `export const calls = [];
    export default ${JSON.stringify(topics)}.map((topic) => ({
      topic, onUnknown: "park", onError: "retry", retry: { attempts: 1, delaysMs: [] },
      execute() { throw new Error("no such account"); },
      onFailed() { if (calls.push(topic) === calls.indexOf(topic) + 1) throw new Error("not yet"); },
    }));`,
  );
  const { default: definitions, calls } = await import(module);
  const start = (): Promise<RunningNode> =>
    cell.here.start(tasksOf(...definitions), {
      coordinator: "kafka",
      kafkaBrokers: [kafka.brokers],
      kafkaGroupId: "quota120",
      isolationGraceMs: 12_000,
      retryInPlaceMs: 100,
    });

  const error = await start().then(() => "started", String);
  expect(error).toMatch(/too many compacted partitions.*to do: .*without compaction/);
  const report = await cell.vouch("doctor", module);
  expect(report).toContain("needs 362 partitions with its task topics, and 132 of them compacted");
  const missing = [...report.matchAll(/--create --topic (\S+)/g)].map(([, topic]) => topic!);
  expect(missing).toHaveLength(3);
  const configEntries = [...error.matchAll(/--config (\S+)=(\S+)/g)].map(([, name, value]) => ({
    name: name!,
    value: value!,
  }));
  await createTopics(
    company,
    missing.map((topic) => ({ topic, numPartitions: 2, configEntries })),
  );

  const node = await start();
  for (const topic of topics) await log.producer().send(topic, [{ value: "1" }]);
  // The first call of each topic fails, so that the second comes through its `.dead.later`.
  await waitUntil("two calls of each onFailed", () => calls.length === 12, 3 * WAIT_MS);
  expect(node.status()!.raised!.map(({ alarm }) => alarm)).not.toContain("topic-settings");
});
