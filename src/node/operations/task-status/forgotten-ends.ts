/**
 * Finds the ids without a journal row that are dead or parked all the same, because they failed before the journal's
 * oldest record. `ResultSearch` must not call them unfinished for ever.
 *
 * Nearly every id without a row is a task that is about to run, and its polls must stay cheap. So the nodes are asked only
 * about ids that have stayed without a row for a while, seldom, and in the background. The next poll gets the answer.
 */
import { RecentMap } from "../../../core/collections/recent-map.ts";
import { split } from "../../../backends/task-log/split.ts";
import type { EndSources } from "./end-search.ts";
import { collectRecords } from "./live-records.ts";

const KNOWN_MAX = 50_000;
/** Most tasks end before the first look. It is repeated, because the index's owner may have been away. */
const LOOK_AFTER_MS = 5_000;
/** The ids that become due during this pause share the next question. */
const PAUSE_MS = 1_000;
/** With these, a question stays below a node's limit of 1 MiB. */
const QUESTION_LIMITS = { countMax: 2_000, bytesMax: 900_000 };

interface Known {
  /** By the node's clock. Infinity while the nodes are asked. */
  lookAt: number;
  hasFailed: boolean;
}

export class ForgottenEnds {
  readonly #sources: Pick<EndSources, "node" | "monitor">;
  /** By topic and id. */
  readonly #known = new RecentMap<string, Known>(KNOWN_MAX);
  /** By topic and id: what the next question is about. A topic is here while its questions are being asked. */
  readonly #due = new Map<string, Map<string, Known>>();

  constructor(sources: Pick<EndSources, "node" | "monitor">) {
    this.#sources = sources;
  }

  /** Returns those of the ids that had the entry of a dead or parked task at the last look. None of them may have a row. */
  filter(topic: string, ids: readonly string[]): ReadonlySet<string> {
    const now = this.#sources.node.now();
    const failed = new Set<string>();
    const isAsking = this.#due.has(topic);
    for (const id of ids) {
      const known = this.#known.get(`${topic} ${id}`);
      if (known === undefined) this.#known.set(`${topic} ${id}`, { lookAt: now + LOOK_AFTER_MS, hasFailed: false });
      else if (now >= known.lookAt) {
        known.lookAt = Infinity;
        this.#due.getOrInsertComputed(topic, () => new Map()).set(id, known);
      }
      if (known?.hasFailed === true) failed.add(id);
    }
    if (!isAsking && this.#due.has(topic)) void this.#askAll(topic);
    return failed;
  }

  /** Never rejects. */
  async #askAll(topic: string): Promise<void> {
    for (let due = this.#due.get(topic)!; due.size > 0; due = this.#due.get(topic)!) {
      this.#due.set(topic, new Map());
      for (const some of split([...due], ([id]) => Buffer.byteLength(JSON.stringify(id)), QUESTION_LIMITS))
        await this.#ask(topic, new Map(some));
      await Bun.sleep(PAUSE_MS);
    }
    this.#due.delete(topic);
  }

  async #ask(topic: string, due: ReadonlyMap<string, Known>): Promise<void> {
    const { node, monitor } = this.#sources;
    const question = { topic, ids: [...due.keys()], unresolved: due.size };
    const found = await collectRecords(node, monitor.members(), question).catch(() => null);
    for (const known of due.values()) Object.assign(known, { lookAt: node.now() + LOOK_AFTER_MS, hasFailed: false });
    for (const { id, position, state } of found?.records ?? []) {
      const known = due.get(id);
      if (known === undefined || position !== "") continue;
      if (state === "dead" || state === "parked") known.hasFailed = true;
      else if (state === "ending") known.lookAt = 0; // the owner had no time to read its entry
    }
  }
}
