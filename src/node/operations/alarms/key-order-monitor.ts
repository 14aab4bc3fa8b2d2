/**
 * Finds the causes of the alarm `order`. With `order: "key"` (R26), one task or one hot key is about to stall a whole
 * partition. Or a topic with `order` or `coalesce` (R30) has gained partitions, so that a key can run on two nodes.
 */
import { type PartitionId, partitionOf } from "../../../core/protocol/identity.ts";
import type { KeyBacklog } from "../../inspect/find-blockers.ts";
import { partitionName } from "../../../admin/api/node-status.ts";
import { ageText } from "../../../admin/text/words.ts";
import type { OpenedTopic } from "../../topics/opened-topic.ts";
import { idText } from "../../../util/escape.ts";
import { EVENT_SHOWN_MS } from "./core-alarms.ts";
import type { PartitionNames } from "../../topics/partition-names.ts";
import type { CoreQueries } from "../../inspect/core-queries.ts";

export const BLOCKED_MS = 30_000;
const KEY_BYTES_SHOWN = 100;

interface Records {
  record(partitionId: PartitionId, offset: number): { readonly key: Uint8Array | null } | null;
}

export class KeyOrderMonitor {
  /** The topics that promise to run one task of a key at a time. */
  readonly #serial: ReadonlySet<string>;
  readonly #names: PartitionNames;
  readonly #records: Records;
  #backlogSince = new Map<PartitionId, number>();
  readonly #gainedAt = new Map<PartitionId, number>();

  constructor(topics: readonly Pick<OpenedTopic, "task">[], names: PartitionNames, records: Records) {
    this.#records = records;
    this.#serial = new Set(topics.flatMap(({ task }) => ((task.order ?? task.coalesce) ? task.topic : [])));
    this.#names = names;
  }

  /**
   * Returns the alarm's messages, by partition or topic. `gained` are the partitions that were added to their topics.
   */
  poll(
    core: Pick<CoreQueries, "blockers" | "keyBacklogs">,
    gained: Iterable<PartitionId>,
    now: number,
  ): ReadonlyMap<string, string> {
    const messages = new Map<string, string>();
    if (this.#serial.size === 0) return messages;
    const before = this.#backlogSince;
    this.#backlogSince = new Map();
    for (const backlog of core.keyBacklogs()) {
      const since = before.get(backlog.partitionId) ?? now;
      this.#backlogSince.set(backlog.partitionId, since);
      const partition = partitionName(this.#names.topics, backlog.partitionId);
      if (now - since >= BLOCKED_MS) messages.set(partition, this.#backlogText(backlog, partition));
    }
    for (const { pid, offset, id, why, forMs, roomLeft } of core.blockers(now).own) {
      if (roomLeft === undefined || forMs < BLOCKED_MS) continue;
      const partition = partitionName(this.#names.topics, pid);
      const task = id === "" ? `the task at offset ${offset}` : idText(id);
      const rest = roomLeft > 0 ? `Other keys go on for ${roomLeft} more records` : "Later records of all keys wait";
      messages.set(
        partition,
        `${task} has kept its key in ${partition} for ${ageText(forMs)}: ${why}. ${rest} (--uncommitted-span-max)`,
      );
    }
    for (const partitionId of gained) {
      const topic = this.#names.topicOf(partitionId);
      const since = this.#gainedAt.get(partitionId) ?? now;
      this.#gainedAt.set(partitionId, since);
      if (now - since >= EVENT_SHOWN_MS || !this.#serial.has(topic)) continue;
      messages.set(
        topic,
        `topic ${topic} has gained partition ${partitionOf(partitionId)}, so producers move keys. Tasks of such a key ` +
          "can run before and beside those that wait in its old partition",
      );
    }
    return messages;
  }

  #backlogText({ partitionId, offset, waiting, unread }: KeyBacklog, partition: string): string {
    const key = this.#records.record(partitionId, offset)?.key ?? new Uint8Array();
    const name = idText(new TextDecoder().decode(key.subarray(0, KEY_BYTES_SHOWN)));
    return (
      `the backlog of the key ${name} fills ${partition}: ${waiting} of its tasks are read and run one by one. ` +
      `${unread} later records wait whatever their keys, although slots are free (--uncommitted-span-max, --record-bytes-max)`
    );
  }
}
