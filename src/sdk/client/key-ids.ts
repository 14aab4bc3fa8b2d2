/**
 * Warns of a sender that uses a key as the id. Other queues teach that for "one pending job for this thing", but here an
 * id runs once. The client knows no definitions, and such an id is right for a task that is sent once, such as an
 * order's payment. So it warns only when it has stored the same one twice, and only once for each topic.
 */
import type { OutgoingTask } from "../../tasks/sending/outgoing-task.ts";

const REMEMBERED_MAX = 10_000;
const ID_LENGTH_MAX = 1_000;

export class KeyIds {
  /** As `topic/id`. */
  readonly #stored = new Set<string>();
  readonly #warnedTopics = new Set<string>();

  recordStored(topic: string, { id, isIdGenerated, key }: OutgoingTask): void {
    if (isIdGenerated || key === null || id.length > ID_LENGTH_MAX || this.#warnedTopics.has(topic)) return;
    if (typeof key === "string" ? key !== id : !Buffer.from(id).equals(key)) return;
    const name = `${topic}/${id}`;
    if (this.#stored.has(name)) return this.#warn(topic);
    if (this.#stored.size >= REMEMBERED_MAX) this.#stored.clear();
    this.#stored.add(name);
  }

  /** The message leaves the id out, which can be personal data. */
  #warn(topic: string): void {
    this.#warnedTopics.add(topic);
    process.emitWarning(
      `a task whose id equals its key was sent to ${topic} again. An id runs once, so after its success every later ` +
        "send is dropped. If the job must run again, send the key and no id; coalesce merges the pending ones",
      { type: "VouchWarning", code: "VOUCH_ID_EQUALS_KEY" },
    );
  }
}
