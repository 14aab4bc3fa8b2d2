/** Writes a snapshot into the journal of a stopped cell, as its leader does when half of the retention is used up. */
import { loadKeyHash } from "../../../native-ish/key-hash.ts";
import { IdMemory } from "../../../src/core/journal/id-memory.ts";
import type { CoreEvent } from "../../../src/core/protocol/events.ts";
import { BatchHasher } from "../../../src/node/hashing/batch-hasher.ts";
import { Journal } from "../../../src/node/journal/journal.ts";
import { PartitionNames } from "../../../src/node/topics/partition-names.ts";
import { hashedTopics } from "../named-topics.ts";
import { waitUntil } from "../servers/processes.ts";
import { readHead, type StoppedCell } from "./aged-cell.ts";

const PATIENCE_MS = 120_000;

/** The journal must have over half of `retentionBytes`. The snapshot leaves out its newest quarter of these bytes. */
export async function writeJournalSnapshot(
  cell: StoppedCell,
  topics: readonly string[],
  retentionBytes: number,
): Promise<void> {
  const { remember, journalTopic: name } = cell;
  const head = await readHead(cell);
  const seed = Number(head.hashing.split(":")[1]);
  const hashed = topics.map((topic) => ({ name: topic, generation: 1, taskId: () => null }));
  const ids = new IdMemory({
    remember,
    generations: 5,
    capacityPerGeneration: remember,
    falsePositiveRate: 1e-3,
    seed,
  });
  const post = (event: CoreEvent): void => {
    if (event.type !== "journal-read") return;
    if (event.listed === undefined) ids.read(event.entries, event.next, event.skipped);
    else ids.readList(event.listed, event.next);
  };
  const journal = new Journal({
    topic: cell.log.journal(name),
    name,
    lost: "",
    remember,
    head,
    names: new PartitionNames(hashedTopics(...topics)),
    hasher: new BatchHasher(await loadKeyHash(seed), head.dedupEpoch, hashed),
    idAt: () => "",
    deadLetterTopicAt: () => "",
    onFatal: (error) => console.error(error),
    recordLoss: () => Promise.resolve(),
    post,
    log: (_, message) => console.error(message),
  });
  const isWritten = (): boolean => {
    journal.poll(ids, { bytes: retentionBytes, ms: Infinity });
    return journal.window.start?.snapshot !== undefined;
  };
  await waitUntil("the journal's snapshot", isWritten, PATIENCE_MS);
  // A starting node finds the snapshot through the head of the last record.
  await journal.writeShutdownMarker({ incarnation: `${head.node}/aged`, others: [] });
  await journal.close();
}
