/** A journal on the embedded log, and a node's search of it behind `/history`. Counts the bytes that the search reads. */
import { fromNodes, HistoryReader } from "../../src/cli/operate/history-reader.ts";
import { openEmbeddedTaskLog } from "../../src/backends/task-log/embedded/embedded-task-log.ts";
import { FIRST_PAGE, type HistoryQuery, parseHistoryPath } from "../../src/admin/api/history.ts";
import type { TaskEnd } from "../../src/admin/api/task-end.ts";
import { JournalSearch } from "../../src/node/journal/journal-search.ts";
import type { DirectTopic } from "../../src/backends/task-log/task-log.ts";
import { decodeJournal, encodeJournal } from "../../src/node/journal/format/journal-record.ts";
import { temporaryFolder, type TemporaryFolder } from "./servers/processes.ts";

const NAME = "vouch.journal";
const HEAD = { group: "vouch", dedupEpoch: 0, hashing: "", named: 0 };
const ROWS_PER_APPEND = 20_000;
const TIMEOUT_MS = 60_000;
const PARTITIONS = 4;

/** How much of the journal the node has read. "newest": only what the last `write` wrote. */
export const FOLLOWED = ["all", "newest", "nothing"] as const;

export interface Written {
  readonly rows: number;
  readonly perRecord: number;
  readonly fromMs: number;
  readonly toMs: number;
  /** One node for each of these clock errors. The nodes write in turn. */
  readonly clocksMs: readonly number[];
}

export interface Cost {
  readonly tasks: readonly TaskEnd[];
  readonly bytes: number;
}

export class LongJournal implements AsyncDisposable {
  /** When each task ended, by the clock of its node. Task n has the id `task-n`. */
  readonly endedMs: number[] = [];
  bytes = 0;
  readonly #folder: TemporaryFolder;
  readonly #log: ReturnType<typeof openEmbeddedTaskLog>;
  readonly #topic: DirectTopic;
  readonly #offsets = Array.from({ length: PARTITIONS }, () => 0);
  #records = 0;
  #newestFrom = 0;

  private constructor(folder: TemporaryFolder) {
    this.#folder = folder;
    this.#log = openEmbeddedTaskLog({ directory: folder.path });
    this.#topic = this.#log.journal(NAME);
  }

  static async open(): Promise<LongJournal> {
    const journal = new LongJournal(await temporaryFolder("vouch-long-journal"));
    await journal.#log.admin().createTopic(NAME, 1);
    return journal;
  }

  async write({ rows, perRecord, fromMs, toMs, clocksMs }: Written): Promise<void> {
    this.#newestFrom = this.#records;
    const values: Uint8Array[] = [];
    for (let done = perRecord; done <= rows; done += perRecord) {
      const node = this.#records % clocksMs.length;
      values.push(
        this.#record(`n${node}`, Math.floor(fromMs + ((toMs - fromMs) * done) / rows + clocksMs[node]!), perRecord),
      );
      if (values.length * perRecord >= ROWS_PER_APPEND) await this.#topic.append(values.splice(0));
    }
    if (values.length > 0) await this.#topic.append(values);
  }

  #record(node: string, atMs: number, count: number): Uint8Array {
    const partition = this.#records++ % PARTITIONS;
    const base = this.#offsets[partition]!;
    this.#offsets[partition] = base + count;
    const ids = Array.from({ length: count }, () => `task-${this.endedMs.push(atMs) - 1}`);
    const [noBytes, noWords, pairs] = [new Uint8Array(0), new Uint32Array(0), new Uint32Array(2 * count)];
    const columns = { ends: noBytes, attempts: noBytes, runMs: noWords, agoMs: noWords, firsts: new Float64Array(0) };
    const rows = { topic: "payments", partition, offsets: { base, count, deltas: noWords }, ids, ...columns };
    const [value] = encodeJournal({ ...HEAD, node, atMs }, [{ ...rows, hashes: pairs, payloads: pairs }]);
    this.bytes += value!.length;
    return value!;
  }

  /** As `vouch history` asks. `limit` 0 means all. */
  history(followed: (typeof FOLLOWED)[number], sinceMs: number, untilMs: number, limit = 0): Promise<Cost> {
    return this.ask(followed, async (search) => {
      using server = Bun.serve({
        hostname: "127.0.0.1",
        port: 0,
        fetch: async ({ url }) => {
          const asked = parseHistoryPath(new URL(url).searchParams, 0) as HistoryQuery;
          return Response.json({ topics: ["payments"], ...(await search.page(asked)) });
        },
      });
      const reader = new HistoryReader(fromNodes([`http://127.0.0.1:${server.port}`], TIMEOUT_MS));
      const question = { topic: "", outcomes: [], sinceMs, untilMs, page: FIRST_PAGE };
      return limit > 0 ? await reader.newest(question, limit) : (await Array.fromAsync(reader.read(question))).flat();
    });
  }

  /** Asks a node that has not searched before. */
  async ask(
    followed: (typeof FOLLOWED)[number],
    question: (search: JournalSearch) => Promise<readonly TaskEnd[]>,
  ): Promise<Cost> {
    const real = this.#topic;
    let bytes = 0;
    const topic: DirectTopic = {
      append: (values) => real.append(values),
      ends: () => real.ends(),
      close: () => real.close(),
      read: async (position, maxWaitMs) => {
        const part = await real.read(position, maxWaitMs);
        for (const { value } of part.records) bytes += value!.length;
        return part;
      },
    };
    const search = new JournalSearch({ topic, group: HEAD.group, deadLetterTopicAt: () => "" });
    let position = followed === "newest" ? this.#newestFrom : 0;
    const end = followed === "nothing" ? 0 : this.#records;
    search.blocks.beginAt(position, await real.ends());
    while (position < end) {
      const { records, next } = await real.read(position, 1);
      for (const { offset, value } of records) search.blocks.add(offset, decodeJournal(value)!);
      position = next;
    }
    const tasks = await question(search);
    return { tasks, bytes };
  }

  async [Symbol.asyncDispose](): Promise<void> {
    await this.#log.close();
    await this.#folder.remove();
  }
}
