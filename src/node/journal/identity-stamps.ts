/**
 * Decides which of a node's records get a `JournalIdentity`. A row names its task by topic, partition and offset, which
 * a topic that was created again has too. So the node's first rows about a topic say which topic id they mean, and that
 * holds for all its later rows. It says so again now and then, because the retention deletes the oldest records.
 */
import type { JournalIdentity } from "./format/journal-record.ts";

export interface IdentitySource {
  readonly clusterUuid: string;
  readonly cellLocation: string;
  /** Kafka's id of a topic or a `<topic>.later`, as this process first saw it. */
  readonly firstIdOf: (topic: string) => string | undefined;
}

const REPEAT_MS = 600_000;

export class IdentityStamps {
  /** Kafka's id of the journal, or "" if it has none. Null until the node has begun to read it. */
  journalId: string | null = null;
  readonly #source: IdentitySource | undefined;
  /** When an acknowledged record last named each topic, by `performance.now`. */
  readonly #namedAt = new Map<string, number>();

  constructor(source: IdentitySource | undefined) {
    this.#source = source;
  }

  /** For a record with rows of these topics. Returns undefined if earlier records have said it all. */
  forRows(topics: readonly string[]): JournalIdentity | undefined {
    const since = performance.now() - REPEAT_MS;
    const due = topics.filter((topic) => (this.#namedAt.get(topic) ?? -Infinity) < since);
    return due.length === 0 ? undefined : this.stamp([...new Set(due)]);
  }

  stamp(topics: readonly string[] = []): JournalIdentity | undefined {
    const source = this.#source;
    if (source === undefined || this.journalId === null) return undefined;
    const ids = topics.map((topic) => [topic, source.firstIdOf(topic) ?? ""] as const);
    return [source.clusterUuid, this.journalId, ids, source.cellLocation];
  }

  acknowledged([, , topics]: JournalIdentity): void {
    for (const [topic] of topics) this.#namedAt.set(topic, performance.now());
  }
}
