/** The search by key on Kafka, with records of another client: its partitions, its compression, and the retention. */
import { expect, setDefaultTimeout, test } from "bun:test";
import { CompressionTypes, type Message, Partitioners, type Transaction } from "kafkajs";
import type { FoundTask, SearchPage } from "../../../../src/admin/api/task-search.ts";
import { statusWord } from "../../../../src/admin/text/story-events.ts";
import { timeText } from "../../../../src/admin/text/words.ts";
import { runHere } from "../../../cli/run-here.ts";
import { openShop, overviewOf } from "../../../admin/dashboard/shop.ts";
import type { LiveCell } from "../../../system/e2e/harness/cell.ts";
import { adminOf, clientOf, deleteRecordsBelow } from "../../../support/foreign-client.ts";

setDefaultTimeout(300_000);

const INES = "ines@example.org";

async function produce(cell: LiveCell, messages: readonly Message[]): Promise<void> {
  const producer = clientOf(cell.servers).producer({ createPartitioner: Partitioners.LegacyPartitioner });
  await producer.connect();
  for (let from = 0; from < messages.length; from += 5_000)
    await producer.send({
      topic: cell.topic,
      compression: CompressionTypes.GZIP,
      messages: messages.slice(from, from + 5_000),
    });
  await producer.disconnect();
}

function message(id: string, key: string, work: object = {}, headers = {}): Message {
  return { key, value: JSON.stringify(work), headers: { "task-id": id, ...headers } };
}

async function statesOf(cell: LiveCell, node = cell.nodes[0]): Promise<string> {
  const { out } = await runHere(["list", cell.topic, "--key", INES, "--node", node!.url, "--json"]);
  const found = out.split("\n").flatMap((line) => (line === "" ? [] : [JSON.parse(line) as FoundTask]));
  return found
    .map((task) => `${task.id} ${statusWord(task)}`)
    .sort()
    .join(", ");
}

test("unresolved tasks are found after their records were deleted, and so is a task in an added partition", async () => {
  // The topic has no check, so a short lease that ends at the wrong moment would park a task.
  const options = { singleNode: true };
  await using cell = await openShop({ nodes: 1, topics: ["mails"], partitions: 1, defaultTiming: true, options });
  const keptMs = Date.now();
  await produce(
    cell,
    [
      message("welcome", INES),
      message("bounced", INES, { error: "no such mailbox" }),
      message("unclear", INES, { error: "no answer", fails: "unknown" }),
      message("reminder", INES, {}, { "run-at": String(Date.now() + 86_400_000) }),
    ].map((each) => ({ ...each, timestamp: String(keptMs - 360_000) })),
  );
  await produce(cell, [{ ...message("kept", INES, { error: "no such mailbox" }), timestamp: String(keptMs) }]);
  const unresolved = "bounced dead, kept dead, reminder delayed, unclear parked";
  await cell.waitFor("all states", async () => (await statesOf(cell)) === `${unresolved}, welcome executed`);
  await cell.waitFor("the commit", async () => (await cell.offsets())[0]?.committed === 5);
  await deleteRecordsBelow(cell, 0, 4);
  await cell.waitFor("the copies", async () => (await statesOf(cell)) === unresolved);
  // The dead letters are older than what the topic still has.
  const searched = async (): Promise<string> =>
    (await runHere(["list", "--key", "jo", "--node", cell.nodes[0]!.url])).err;
  expect(await searched()).toContain(`still has; ${cell.topic} reaches back to ${timeText(keptMs)};`);
  await deleteRecordsBelow(cell, 0, 5);
  expect(await searched()).toContain(`${cell.topic} has no record left in 1 partition`);

  await using admin = await adminOf(cell.servers);
  await admin.createPartitions({ topicPartitions: [{ topic: cell.topic, count: 2 }] });
  await cell.waitFor("the partition", async () => (await cell.offsets().catch(() => [])).length === 2);
  await produce(cell, [{ ...message("added", INES), partition: 1 }]);
  await cell.waitFor("the new task", async () => /^added (waiting|executed), bounced/.test(await statesOf(cell)));
});

test("records of an aborted transaction are no tasks for a search, a list or a cancel; an open one hides none", async () => {
  const options = { singleNode: true, uncommittedSpanMax: 8, claimBatchMax: 8 };
  await using cell = await openShop({ nodes: 1, topics: ["mails"], partitions: 1, defaultTiming: true, options });
  const vouch = async (command: string, ...argv: string[]): Promise<string> =>
    (await runHere([command, cell.topic, ...argv, "--node", cell.nodes[0]!.url])).out;
  const producer = clientOf(cell.servers).producer({ transactionalId: cell.topic, maxInFlightRequests: 1 });
  await producer.connect();
  await using _ = { [Symbol.asyncDispose]: () => producer.disconnect() };
  const begin = async (id: string): Promise<Transaction> => {
    const transaction = await producer.transaction();
    await transaction.send({ topic: cell.topic, messages: [message(id, INES)] });
    return transaction;
  };
  await (await begin("aborted-early")).abort();
  await (await begin("committed")).commit();
  await cell.waitFor("the run", async () => (await statesOf(cell)).includes("committed executed"));
  expect(await statesOf(cell)).toBe("committed executed");

  // These tasks fill the read-ahead, so the list must read what follows from Kafka.
  await vouch("pause", "--why", "a backlog");
  await produce(
    cell,
    Array.from({ length: 20 }, (_none, i) => message(`filler-${i}`, "jo")),
  );
  await (await begin("aborted-late")).abort();
  const open = await begin("open");
  await produce(cell, [message("behind", INES)]);
  expect(await statesOf(cell)).toBe("behind waiting, committed executed, open waiting");
  expect(await vouch("list", "--state", "waiting")).not.toContain("aborted");
  const cancels = async (...argv: string[]): Promise<unknown> =>
    JSON.parse(await vouch("cancel", ...argv, "--dry-run", "--json")).outcomes;
  expect(await cancels("aborted-late", "open", "behind")).toEqual({ "not-open": 1, pending: 2 });

  await open.abort();
  await cell.waitFor("the abort", async () => (await statesOf(cell)) === "behind waiting, committed executed");
  expect(await cancels("open")).toEqual({ "not-open": 1 });
  expect(await cancels("--waiting", "--key", INES)).toEqual({ pending: 1 });
});

test("a search of 200,000 compressed records finds each task once, while the node goes on [long]", async () => {
  await using cell = await openShop({ nodes: 0, topics: ["mails"], partitions: 6, defaultTiming: true });
  const pad = "x".repeat(200);
  const keyOf = (i: number): string => (i % 20_000 === 0 ? INES : `user-${i}@example.org`);
  await produce(
    cell,
    Array.from({ length: 200_000 }, (_, i) => ({ ...message(`mail-${i}`, keyOf(i), { pad }), partition: (i % 7) % 6 })),
  );
  const [node] = await cell.addNodes(1, { options: { singleNode: true, startAt: "earliest" } });
  await cell.waitFor(
    "all tasks",
    async () => (await cell.offsets()).every(({ committed, logEnd }) => committed === logEnd),
    240_000,
  );

  let isSearching = true;
  let slowestMs = 0;
  const probing = (async (): Promise<void> => {
    for (; isSearching; await Bun.sleep(10)) {
      const startedAt = performance.now();
      await fetch(`${node!.url}/livez`);
      slowestMs = Math.max(slowestMs, performance.now() - startedAt);
    }
  })();
  const startedAt = performance.now();
  const pages: SearchPage[] = [];
  for (let from: string | null = ""; from !== null; from = pages.at(-1)!.next) {
    const request = {
      method: "POST",
      headers: { "content-type": "application/json" },
      body: JSON.stringify({ key: INES, from }),
    };
    pages.push((await (await fetch(`${node!.url}/tasks/search`, request)).json()) as SearchPage);
  }
  isSearching = false;
  const tookMs = performance.now() - startedAt;
  await probing;
  console.log(`${pages.length} pages in ${tookMs.toFixed(0)} ms; the slowest probe took ${slowestMs.toFixed(0)} ms`);
  expect(pages.flatMap(({ tasks }) => tasks.map(({ id, outcome }) => `${id} ${outcome}`))).toEqual(
    Array.from({ length: 10 }, (_, i) => `mail-${180_000 - 20_000 * i} executed`),
  );
  expect(pages.flatMap(({ troubles }) => troubles)).toEqual([]);
  expect((await overviewOf(node!)).topics[0]!.times!.runs!.count).toBe(200_000);
});
