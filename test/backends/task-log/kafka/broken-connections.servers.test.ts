/** The tests have a relay each, and run side by side, because most of them wait for a time-out. */
import { afterAll, beforeAll, expect, test } from "bun:test";
import { passwordLogin } from "../../../../src/backends/task-log/kafka/access/logins.ts";
import { openKafkaTaskLog } from "../../../../src/backends/task-log/kafka/index.ts";
import type { KafkaTaskLogOptions } from "../../../../src/backends/task-log/kafka/client/client.ts";
import { clientIdOf } from "../../../../src/backends/task-log/task-log.ts";
import { adminOf } from "../../../support/foreign-client.ts";
import { type KafkaServer, startKafka } from "../../../support/servers/kafka.ts";
import { waitUntil } from "../../../support/servers/processes.ts";
import { quickOptions, Recorder } from "./recorder.ts";
import { API, KafkaRelay } from "./relay.ts";

const NAMES = [
  "CLOSED",
  "UNANSWERED",
  "BOTH",
  "HALFWAY",
  "HEARTBEAT",
  "WIDE",
  "MANY",
  "STUCK",
  "OLD",
  "NEW_GROUP",
  "LOADING",
  "LATE",
  "REPLICAS",
  "CREATED",
  "SUBSCRIBED",
  "BROKERS",
] as const;
const SUBSCRIBED = Array.from({ length: 40 }, (_, index) => `subscribed-${index}`);
const MISSING = SUBSCRIBED.filter((_, index) => index % 2 === 0);
/** Each has one partition. */
const TOPICS = [
  ..."CLOSED UNANSWERED both halfway heartbeat bootstrap login together new-group stuck free".split(" "),
  ..."joining loading late few-replicas many-connects".split(" "),
  ...SUBSCRIBED.filter((topic) => !MISSING.includes(topic)),
];
const GROUP_ID_NOT_FOUND = 69;
const COORDINATOR_LOAD_IN_PROGRESS = 14;
const NOT_ENOUGH_REPLICAS_AFTER_APPEND = 20;
const relays = Object.fromEntries(NAMES.map((name) => [name, new KafkaRelay()]));

let kafka: KafkaServer;
beforeAll(async () => {
  const proxied = Object.fromEntries(NAMES.map((name) => [name, (port: number) => relays[name]!.listen(port)]));
  kafka = await startKafka({ users: { vouch: "secret" }, proxied });
  await using log = open([kafka.brokers]);
  const admin = log.admin();
  // On a busy machine, a new broker can take longer to serve a topic than an admin waits. A consumer joins anew if it
  // fetches a partition that the broker does not serve yet, and one test counts the joins.
  const create = async (topic: string, partitions: number): Promise<void> => {
    let problem = "";
    const isServed = async (): Promise<boolean> => {
      try {
        await admin.createTopic(topic, partitions);
        await admin.logEnds(topic);
        return true;
      } catch (error) {
        problem = String(error);
        return false;
      }
    };
    await waitUntil(() => `the topic ${topic} (${problem})`, isServed, 180_000, 500);
  };
  await Promise.all([create("wide", 30), ...TOPICS.map((topic) => create(topic, 1))]);
  // The first request for a group creates `__consumer_offsets`. Behind the topics of all tests, that can take longer
  // than an admin waits for a coordinator.
  await waitUntil("a group coordinator", () => admin.groupCommits("any").then(Boolean, () => false), 60_000);
});
afterAll(async () => {
  for (const relay of Object.values(relays)) relay[Symbol.dispose]();
  await kafka.stop();
});

function open(brokers: readonly string[], more: Partial<KafkaTaskLogOptions> = {}) {
  const log = openKafkaTaskLog({ brokers, clientId: "test", onWarning: () => undefined, ...more });
  return Object.assign(log, { [Symbol.asyncDispose]: () => log.close() });
}

async function write(topic: string, value: string): Promise<void> {
  await using log = open([kafka.brokers]);
  await log.producer().send(topic, [{ value }]);
}

test.concurrent.each([
  ["breaks", "CLOSED", "close"],
  ["falls silent", "UNANSWERED", "silence"],
] as const)("the connection %s after the broker stored a write: it is stored once", async (_, name, fault) => {
  const relay = relays[name]!;
  await using log = open([relay.brokers]);
  const journal = log.journal(name);
  relay.spoilNext(API.produce, fault);
  expect(await journal.append([Buffer.from("first")])).toBe(1);
  expect(await journal.append([Buffer.from("second")])).toBe(2);
  expect(relay.isArmed).toBe(false);
  expect((await journal.read(0, 0)).records.map(({ value }) => String(value))).toEqual(["first", "second"]);
});

test.concurrent(
  "a write fails for some seconds, and then gets no response: it is still tried again [long]",
  async () => {
    const relay = relays["BOTH"]!;
    await write("both", "first");
    await using log = open([relay.brokers]);
    let firstAtMs = 0;
    let wasSilent = false;
    relay.onRequest = (request) => {
      if (wasSilent || request.readInt16BE(4) !== API.produce) return;
      firstAtMs ||= performance.now();
      wasSilent = performance.now() - firstAtMs > 2_200;
      relay.spoilNext(API.produce, wasSilent ? "silence" : "close");
    };
    expect(await log.journal("both").append([Buffer.from("second")])).toBe(2);
    expect(wasSilent).toBe(true);
  },
);

test.concurrent("a connection breaks inside a response: its bytes do not spoil the next connection", async () => {
  const relay = relays["HALFWAY"]!;
  const warnings: string[] = [];
  await using log = open([relay.brokers], { onWarning: (warning) => warnings.push(warning) });
  const producer = log.producer();
  await producer.send("halfway", [{ value: "first" }]);
  relay.spoilNext(API.produce, "close halfway");
  await producer.send("halfway", [{ value: "second" }]);
  expect((await log.journal("halfway").ends()).logEnd).toBe(2);
  expect([relay.isArmed, warnings]).toEqual([false, []]);
});

test.concurrent(
  "the group's coordinator falls silent: the member joins again over a new connection [long]",
  async () => {
    const relay = relays["HEARTBEAT"]!;
    await using log = open([relay.brokers]);
    const recorder = new Recorder();
    await log.consumer(quickOptions("heartbeat", ["heartbeat"])).start(recorder);
    await recorder.until("the first join", () => recorder.assignments.length === 1);
    relay.spoilNext(API.heartbeat, "silence");
    await waitUntil("the second join", () => recorder.assignments.length === 2, 100_000);
    expect(recorder.warnings.join()).toMatch(/cannot be read: Request Heartbeat.* timed out \(try 1;/);
  },
);

test.concurrent("the first broker of the list accepts connections and is silent: the next one is asked", async () => {
  await write("bootstrap", "hello");
  using silent = Bun.listen({ hostname: "127.0.0.1", port: 0, socket: { data: () => undefined } });
  await using log = open([`127.0.0.1:${silent.port}`, kafka.brokers]);
  expect((await log.journal("bootstrap").ends()).logEnd).toBe(1);
});

test.concurrent("a connection breaks during SASL: the consumer tries again, and reads", async () => {
  await write("login", "hello");
  using relay = new KafkaRelay();
  await relay.listen(Number(kafka.saslBrokers.split(":")[1]));
  relay.spoilNext(API.saslAuthenticate, "close");
  await using log = open([relay.brokers], { login: passwordLogin("plain", "vouch", () => "secret") });
  const recorder = new Recorder();
  await log.consumer(quickOptions("login", ["login"])).start(recorder);
  await recorder.until("the record, or the end", () => recorder.recordCount + recorder.fatals.length > 0);
  expect([relay.isArmed, recorder.fatals, recorder.values(0)]).toEqual([false, [], ["hello"]]);
});

test.concurrent(
  "a fetch names only the partitions that have changed, also after the broker has lost its session",
  async () => {
    const relay = relays["WIDE"]!;
    await using log = open([relay.brokers]);
    const recorder = new Recorder();
    const producer = log.producer();
    const consumer = log.consumer(quickOptions("wide", ["wide"]));
    const sent: string[] = [];
    const send = (): Promise<void> =>
      producer.send("wide", [{ partition: 7, value: `${sent.push(`${sent.length + 1}`)}` }]);
    let bytes = Infinity;
    let lost = 0;
    relay.onAnswer = (request, answer) => {
      if (request.readInt16BE(4) !== API.fetch) return;
      bytes = request.length + answer.length;
      if (answer.readInt16BE(12) !== 0) lost++;
    };
    const sendUntil = (what: string, isDone: () => boolean): Promise<unknown> =>
      waitUntil(
        what,
        async () => {
          await send();
          await recorder.until("the record", () => recorder.recordCount >= sent.length);
          return isDone();
        },
        100_000,
      );
    await consumer.start(recorder);
    await sendUntil("a small fetch", () => bytes < 300); // all partitions take 2,400 bytes
    const SESSION_ID_AT = 35;
    relay.onRequest = (request) => {
      if (lost === 0 && request.readInt16BE(4) === API.fetch) request.writeInt32BE(1, SESSION_ID_AT);
    };
    await sendUntil("a new session", () => lost > 0 && bytes < 300);
    consumer.pause("wide", 7);
    await send();
    await Bun.sleep(300);
    expect(recorder.recordCount).toBe(sent.length - 1);
    consumer.resume("wide", 7);
    await sendUntil("a small fetch after the pause", () => bytes < 300);
    expect([recorder.values(7), recorder.assignments.length]).toEqual([sent, 1]);
  },
);

test.concurrent("200 topics that were written to and are read keep a few sockets [long]", async () => {
  const relay = relays["MANY"]!;
  const topics = Array.from({ length: 200 }, (_, i) => `many-${i}`);
  await using admin = await adminOf({ kafka });
  await admin.createTopics({ topics: topics.map((topic) => ({ topic, numPartitions: 1 })), waitForLeaders: false });
  await using log = open([relay.brokers]);
  const producer = log.producer();
  const send = (topic: string): Promise<void> => producer.send(topic, [{ value: topic }]);
  await Promise.all(topics.slice(0, 10).map(send));
  for (const topic of topics.slice(10)) await send(topic);
  const parts = await Promise.all(topics.map((topic) => log.journal(topic, "many").read(0, 1_000)));
  expect(parts.map(({ records }) => records.map(({ value }) => String(value)).join())).toEqual(topics);
  await waitUntil("two sockets for reads, and three for writes", () => relay.connections <= 5, 100_000);
});

/** Returns a function that tells how many requests of a kind have passed the relay since this call. */
function countRequests(relay: KafkaRelay): (apiKey: number) => number {
  const seen: number[] = [];
  relay.onRequest = (request) => void seen.push(request.readInt16BE(4));
  return (apiKey) => seen.filter((each) => each === apiKey).length;
}

test.concurrent(
  "40 topics share their requests and one connection, and a bad name among them fails alone",
  async () => {
    const relay = relays["CREATED"]!;
    await using log = open([relay.brokers]);
    const admin = log.admin();
    const topics = Array.from({ length: 40 }, (_, index) => `together-${index}`);
    const creating = countRequests(relay);
    const create = (topic: string) => admin.createTopic(topic, 1, { like: ["together"] }).catch(String);
    const errors = await Promise.all([...topics, "bad name", topics[0]!].map(create));
    expect(errors.filter(Boolean)).toEqual([expect.stringContaining("creating bad name failed")]);
    // One request asks for the cluster's defaults. Then come 3, 2 and 1 replicas, and none can name a topic twice.
    expect(creating(API.createTopics)).toBe(1 + 3 * 2);

    const describing = countRequests(relay);
    const found = await Promise.all(["bad name", ...topics].map((topic) => admin.describeTopic(topic).catch(String)));
    expect(found).toEqual([expect.stringContaining("bad name"), ...topics.map((topic) => ({ topic, partitions: 1 }))]);
    expect([describing(API.metadata), relay.connectionsEver]).toEqual([1, 1]);
  },
);

test.concurrent(
  "a consumer subscribes to 40 topics with 4 requests, and reads on although 20 are missing",
  async () => {
    const relay = relays["SUBSCRIBED"]!;
    await Promise.all(SUBSCRIBED.filter((topic) => !MISSING.includes(topic)).map((topic) => write(topic, "hello")));
    await using log = open([relay.brokers]);
    const requests = countRequests(relay);
    const recorder = new Recorder();
    const consumer = log.consumer(quickOptions("subscribed", SUBSCRIBED));
    await consumer.start(recorder);
    expect(requests(API.metadata)).toBe(4);
    expect([...consumer.missingTopics!]).toEqual(MISSING);
    await recorder.until("the records", () => recorder.recordCount === 20);
  },
);

test.concurrent("a broker has no default for the replicas, as Kafka 2.3: a task topic is created", async () => {
  const relay = relays["OLD"]!;
  relay.onRequest = (request) => {
    if (request.readInt16BE(4) !== API.createTopics) return;
    // The number of replicas follows the name and the number of partitions. Every Kafka refuses 0.
    const at = request.indexOf("no-default") + "no-default".length + 4;
    if (request.readInt16BE(at) === -1) request.writeInt16BE(0, at);
  };
  await using log = open([relay.brokers]);
  await log.admin().createTopic("no-default", 2);
  expect(await log.admin().describeTopic("no-default")).toEqual({ topic: "no-default", partitions: 2 });
});

test.concurrent("a broker answers GROUP_ID_NOT_FOUND for a new group: it has no commits, and reads", async () => {
  const relay = relays["NEW_GROUP"]!;
  relay.onAnswer = (request, answer) => {
    if (request.readInt16BE(4) === API.offsetFetch) answer.writeInt16BE(GROUP_ID_NOT_FOUND, answer.length - 2);
  };
  await write("new-group", "hello");
  await using log = open([relay.brokers]);
  expect(await log.admin().groupOffsets("new-group", "new-group")).toMatchObject([{ committed: null, logEnd: 1 }]);
  expect(await log.admin().groupCommits!("new-group")).toEqual([]);
  const recorder = new Recorder();
  await log.consumer(quickOptions("new-group", ["new-group"])).start(recorder);
  await recorder.until("the record", () => recorder.recordCount === 1);
});

test.concurrent("a write that gets no response does not hold up a write to another topic", async () => {
  const relay = relays["STUCK"]!;
  await using log = open([relay.brokers]);
  const producer = log.producer();
  const send = (topic: string): Promise<string> => producer.send(topic, [{ value: "" }]).then(() => topic);
  await send("free");
  relay.spoilNext(API.produce, "silence");
  const stuck = send("stuck");
  await waitUntil("the write", () => !relay.isArmed, 100_000);
  expect(await Promise.race([stuck, send("free")])).toBe("free");
  producer.abort!();
  expect(await stuck.catch((error: unknown) => error)).toMatchObject({ code: "closed" });
});

test.concurrent("an admin that needs the brokers' addresses does not ask for the metadata of all topics", async () => {
  const relay = relays["BROKERS"]!;
  const topicCounts: number[] = [];
  relay.onRequest = (request) => {
    const afterClientId = 14 + request.readInt16BE(12);
    if (request.readInt16BE(4) === API.metadata) topicCounts.push(request.readInt32BE(afterClientId));
  };
  await using log = open([relay.brokers]);
  await log.admin().groupCommits("any");
  expect(new Set(topicCounts)).toEqual(new Set([0])); // -1 would mean all
});

test.concurrent("a consumer that stops while its first join waits for the others leaves the group", async () => {
  const slow = { heartbeatIntervalMs: 50_000, sessionTimeoutMs: 180_000, rebalanceTimeoutMs: 180_000 };
  const options = { ...quickOptions("joining", ["joining"]), ...slow, replacesPredecessor: true };
  await using first = open([kafka.brokers], { clientId: "first" });
  await using second = open([kafka.brokers], { clientId: "second" });
  await using admin = await adminOf({ kafka });
  const members = async () =>
    (await admin.describeGroups(["joining"])).groups[0]!.members.map(({ clientId }) => clientId);
  const recorder = new Recorder();
  await first.consumer(options).start(recorder);
  await recorder.until("the first join", () => recorder.assignments.length === 1);
  const joining = second.consumer(options);
  const started = Promise.allSettled([joining.start(new Recorder())]);
  await waitUntil("the second member", async () => (await members()).length === 2, 60_000);
  await Promise.all([joining.stop(), started]);
  expect(await members()).toEqual(["first"]);
});

/** Makes the broker answer DescribeGroups as a coordinator does that has just taken the group over. */
function loadGroupWhile(relay: KafkaRelay, isLoading: () => boolean): void {
  const errorCodeAt = 16;
  relay.onAnswer = (request, answer) => {
    if (request.readInt16BE(4) === API.describeGroups && isLoading())
      answer.writeInt16BE(COORDINATOR_LOAD_IN_PROGRESS, errorCodeAt);
  };
}

/** Within a test, this consumer of n1 sends no heartbeat, and its session does not expire. */
async function joinSilently(log: ReturnType<typeof open>, name: string) {
  const slow = { heartbeatIntervalMs: 200_000, sessionTimeoutMs: 600_000, rebalanceTimeoutMs: 600_000 };
  const consumer = log.consumer({ ...quickOptions(name, [name]), ...slow, replacesPredecessor: true });
  const recorder = new Recorder();
  await consumer.start(recorder);
  await recorder.until("the join", () => recorder.assignments.length === 1);
  return { consumer, recorder };
}

test.concurrent("a node restarts while its group's coordinator moves: it still removes its predecessor", async () => {
  const relay = relays["LOADING"]!;
  await using predecessor = open([kafka.brokers], { clientId: clientIdOf("n1") });
  await using successor = open([relay.brokers], { clientId: clientIdOf("n1") });
  await joinSilently(predecessor, "loading");
  let answers = 0;
  loadGroupWhile(relay, () => answers++ < 2);
  const { recorder } = await joinSilently(successor, "loading");
  expect([recorder.owned().length, recorder.warnings]).toEqual([1, []]);
});

test.concurrent("a removal that meets a moving coordinator does not hit a successor that joins later", async () => {
  const relay = relays["LATE"]!;
  await using leader = open([relay.brokers]);
  await using successor = open([kafka.brokers], { clientId: clientIdOf("n1") });
  let isLoading = true;
  let answers = 0;
  loadGroupWhile(relay, () => ++answers > 0 && isLoading);
  await leader.admin().groupCommits("late"); // waits until the group has a coordinator
  const removal = leader.admin().removeFromGroup!("late", "n1", "").catch((error: unknown) => error);
  await waitUntil("the first answer", () => answers > 0, 60_000);
  const { consumer, recorder } = await joinSilently(successor, "late");
  isLoading = false;
  expect(await removal).toMatchObject({ code: "unavailable" });
  const commit = { topic: "late", partition: 0, position: 0, metadata: "" };
  expect(await consumer.commit(recorder.assignment.generation, [commit])).toEqual({ outcome: "committed" });
});

test.concurrent(
  "20 appends lack replicas: they share a client and a producer id, and none hides the next",
  async () => {
    const relay = relays["REPLICAS"]!;
    const topic = "few-replicas";
    await write(topic, "first");
    await using log = open([relay.brokers]);
    const journal = log.journal(topic, undefined, 60_000);
    let producerIds = 0;
    let isRefusing = true;
    relay.onAnswer = (request, answer) => {
      if (request.readInt16BE(4) === API.initProducerId) producerIds++;
      // The error code follows the topic's name, the number of partitions, and the partition.
      if (request.readInt16BE(4) === API.produce && isRefusing)
        answer.writeInt16BE(NOT_ENOUGH_REPLICAS_AFTER_APPEND, answer.indexOf(topic) + topic.length + 8);
    };
    for (let i = 0; i < 20; i++) expect(await journal.append([Buffer.of(i)]).catch(String)).toContain("replicas");
    isRefusing = false;
    expect(await journal.append([Buffer.from("last")])).toBe(22);
    expect(producerIds).toBe(1);
    expect(relay.connectionsEver).toBeLessThanOrEqual(10);
  },
);

test.concurrent(
  'the first login fails with "Too many connects": it is tried again, and no password is blamed',
  async () => {
    using relay = new KafkaRelay();
    await relay.listen(Number(kafka.saslBrokers.split(":")[1]));
    // The broker refuses a wrong password, and the relay gives that refusal the words of Amazon MSK.
    const passwords = ["wrong", "wrong"];
    relay.onAnswer = (_, answer) => {
      const at = answer.indexOf("Invalid username or password");
      if (at >= 0) answer.write("[c4c1210]: Too many connects", at);
    };
    const warnings: string[] = [];
    const login = passwordLogin("plain", "vouch", () => passwords.pop() ?? "secret");
    await using log = open([relay.brokers], { login, onWarning: (message) => warnings.push(message) });
    expect(await log.admin().describeTopic("many-connects")).toMatchObject({ partitions: 1 });
    expect(warnings.join()).toContain("limits the rate of logins");
    expect(warnings.join()).not.toContain("password");
  },
);
