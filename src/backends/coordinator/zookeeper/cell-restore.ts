/**
 * ZooKeeper's side of `vouch recover`: writes all records of a cell that has lost them.
 *
 * A node that starts after the loss creates an empty cell with a new UUID, and is then refused: by the group's commits,
 * which have the old UUID, or else by the journal, because there are no watermarks (`lost-cell.ts`). So the UUID, the
 * watermarks and the topic list come last, in one transaction. If the command dies before that, nodes are still
 * refused, and the empty topic list tells a repeat that the cell is still lost.
 */
import { VouchError } from "../../../util/errors.ts";
import { type CellRecords, IN_SYNC, PAUSES, TOPIC_LIST, TOPIC_PREFIX } from "../record-store.ts";
import { decodeEpoch, decodeOrThrow, decodeTopicList, encodeInSync, encodeRecord } from "../records.ts";
import { type Operation, unwrapReplyOrNull } from "./requests.ts";
import { writeWatermarks } from "./watermark-pages.ts";
import type { ZooKeeperCell } from "./zookeeper-cell.ts";

/** Methods throw as those of `ZooKeeperCell` do. */
export class CellRestore {
  readonly #cell: ZooKeeperCell;

  constructor(cell: ZooKeeperCell) {
    this.#cell = cell;
  }

  readUuid(): Promise<string | null> {
    return this.#cell.readUuid();
  }

  /** The UUIDs of the other cells in the same root, by their folders. Leaves out what this user may not read. */
  async readNeighbours(): Promise<ReadonlyMap<string, string>> {
    const { ask, paths } = this.#cell;
    const root = paths.base.slice(0, paths.base.lastIndexOf("/"));
    const found = new Map<string, string>();
    for (const name of await this.#cell.list(root || "/", "no-auth")) {
      const folder = `${root}/${name}`;
      if (folder === paths.base) continue;
      const reply = await ask((connection) => connection.getData(`${folder}/uuid`));
      const node = unwrapReplyOrNull(reply, `read ${folder}/uuid`, "no-node", "no-auth");
      if (node !== null) found.set(folder, node.text);
    }
    return found;
  }

  /** @throws VouchError "refused" if a node has begun to use the cell */
  async write(records: CellRecords): Promise<void> {
    const cell = this.#cell;
    const { paths } = cell;
    const inUse = new VouchError(
      "refused",
      "a node or another vouch recover has used the cell just now: stop all nodes, and repeat the command",
    );
    await cell.prepare();
    const listPath = paths.record(TOPIC_LIST.name);
    const list = await cell.readGuarded(listPath);
    if (decodeOrThrow(`ZooKeeper node ${listPath}`, list.text, decodeTopicList).topics.length > 0) throw inUse;

    // An operator may have written a higher epoch by hand.
    const epoch = Math.max(records.epoch, decodeEpoch((await cell.readGuarded(paths.epoch)).text) ?? 0);
    await cell.replace("epoch", String(epoch));
    await cell.change(PAUSES, () => records.pauses);
    for (const [topic, record] of records.topics) await cell.replace(TOPIC_PREFIX + topic, encodeRecord(record));

    const set = (path: string, text: string): Operation => ({ type: "set", path, text, version: "any" });
    const last: Operation[] = [
      { type: "set", path: listPath, text: encodeRecord(records.topicList), version: list.version },
      set(paths.record(IN_SYNC.name), encodeInSync(records.inSync)),
      set(paths.uuid, records.uuid),
    ];
    // The pages of large watermarks count only once the main record points to them.
    await writeWatermarks(cell, records.watermarks, async (path, text) => {
      if (path === paths.watermarks) last.push(set(path, text));
      else await cell.replace(path.slice(paths.base.length + 1), text);
      return { outcome: "written", version: 0 };
    });
    if (!(await cell.transact(`restore ${paths.base}`, last, "bad-version"))) throw inUse;
  }
}
