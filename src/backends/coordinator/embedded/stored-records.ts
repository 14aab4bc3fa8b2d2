/** Reads the embedded coordinator's file without joining the cell, for commands that work while no node runs. */
import { readdirSync } from "node:fs";
import { BootClock } from "../../../util/boot-clock.ts";
import { all, SharedDatabase } from "../../sqlite.ts";
import type { CellTopic, DeadLetterTopicRecord, MemberInfo } from "../coordinator.ts";
import { TOPIC_LIST } from "../record-store.ts";
import { decodeOrThrow, decodeTopic } from "../records.ts";
import { CellTables, LAYOUT } from "./tables.ts";

export interface StoredRecords {
  readonly clusterUuid: string;
  readonly members: readonly MemberInfo[];
  /** The names under which the file has a `TopicRecord`. The journal's record, `#journal`, is left out. */
  readonly topics: readonly string[];
  /** The cell's topic list. Empty in a file of the first release (early 0.1.0), which had no such list. */
  readonly listed: readonly CellTopic[];
  readonly deadLetterTopics: readonly DeadLetterTopicRecord[];
  /** The highest of all topics. An operator raises the dedup epoch to make the cell forget all task ids. */
  readonly dedupEpoch: number;
}

/** The files of the cells in a folder, by the cell's name. Empty if there is no such folder. */
export function listCellFiles(directory: string): ReadonlyMap<string, string> {
  try {
    const found = readdirSync(directory).map((name) => /^coordinator-(.+)\.sqlite$/.exec(name));
    return new Map(found.flatMap((match) => (match === null ? [] : [[match[1]!, match[0]]])));
  } catch {
    return new Map();
  }
}

export async function readStoredRecords(file: string): Promise<StoredRecords> {
  const database = await SharedDatabase.open(file, LAYOUT);
  try {
    return await database.read((reader) => {
      const rows = all<{ name: string; value: string }>(reader, "SELECT name, value FROM records ORDER BY name");
      const topics = rows.filter(({ name }) => /^topic\/[^#]/.test(name));
      const tables = new CellTables(reader, new BootClock());
      const list = tables.read(TOPIC_LIST).value;
      return {
        clusterUuid: rows.find(({ name }) => name === "uuid")?.value ?? "",
        members: tables.observe().members,
        topics: topics.map(({ name }) => name.slice("topic/".length)),
        listed: list.topics,
        deadLetterTopics: list.letterTopics ?? [],
        dedupEpoch: Math.max(0, ...topics.map(({ name, value }) => decodeOrThrow(name, value, decodeTopic).dedupEpoch)),
      };
    });
  } finally {
    database.close();
  }
}
