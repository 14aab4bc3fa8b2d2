/**
 * ZooKeeper's side of `vouch move-cell`: reads all records of a cell, and seals it (`seal.ts`).
 *
 * The problem: a node can start, or a command can store a pause, at any moment of a move. The copy would lack that
 * pause, and that node could lead in the same epoch as a node of the moved cell. So one transaction does all this:
 *
 * - It removes the folder of the members, which ZooKeeper refuses unless the folder is empty.
 * - It seals `uuid`. Every release reads that record before it registers, and stops unless it is a UUID.
 * - It seals `epoch`, if there was no election since this was read. So no node can be elected any more, not even one
 *   that had read `uuid` just before.
 * - It seals `pauses`, if they have not changed since they were read. A `vouch pause` that has read `uuid` just
 *   before would otherwise report a pause that no node applies.
 *
 * No election is held here. It would raise the epoch, and the first leader after the move would then not believe that
 * all nodes had drained (`idleEpoch`).
 */
import type { TopicRecord } from "../coordinator.ts";
import { type CellRecords, IN_SYNC, PAUSES, TOPIC_LIST } from "../record-store.ts";
import { decodeEpoch, decodeOrThrow, decodePauses, decodeTopic } from "../records.ts";
import type { Operation } from "./requests.ts";
import { seal, unseal } from "./seal.ts";
import type { ZooKeeperCell } from "./zookeeper-cell.ts";

/** Methods throw as those of `ZooKeeperCell` do. */
export class CellExport {
  readonly #cell: ZooKeeperCell;

  constructor(cell: ZooKeeperCell) {
    this.#cell = cell;
  }

  /** The topic that the seal names; null if the cell is not sealed. */
  async readMovedTo(): Promise<string | null> {
    return unseal((await this.#cell.readRequired(this.#cell.paths.uuid)).text).movedTo;
  }

  /** The ids of the registered nodes, also of those whose record this release cannot read. */
  async listNodes(): Promise<readonly string[]> {
    return this.#listChildren(this.#cell.paths.members);
  }

  /** Creates the records that an older release, or a cell without pauses, does not have. Only before the seal. */
  async complete(): Promise<void> {
    await this.#cell.prepare();
    await this.#cell.change(PAUSES, (record) => record);
  }

  /** The records are final only after `seal`. @throws VouchError if one is unreadable, or of a newer release */
  async readRecords(): Promise<CellRecords> {
    const cell = this.#cell;
    const { paths } = cell;
    const topics = new Map<string, TopicRecord>();
    for (const name of await this.#listChildren(paths.topics))
      topics.set(name, await this.#read(paths.topic(name), decodeTopic));
    return {
      uuid: await this.#read(paths.uuid, (text) => (/^[0-9a-f]{32}$/.test(text) ? text : null)),
      epoch: await this.#read(paths.epoch, decodeEpoch),
      inSync: (await cell.read(IN_SYNC)).value,
      watermarks: (await cell.readWatermarks()).value,
      topicList: (await cell.read(TOPIC_LIST)).value,
      pauses: await this.#read(paths.pauses, decodePauses),
      topics,
    };
  }

  /** Returns false, and changes nothing, if a node is registered or somebody else has just used the cell. */
  async seal(topic: string): Promise<boolean> {
    const cell = this.#cell;
    const { paths } = cell;
    // Each version is read before the records that it guards.
    const epoch = await cell.readGuarded(paths.epoch);
    const guard = await cell.readGuarded(paths.guard(PAUSES.name));
    const pauses = await cell.readRequired(paths.pauses);
    const uuid = await cell.readRequired(paths.uuid);
    if (unseal(uuid.text).movedTo !== null || (await cell.readOwner(paths.leader)) !== null) return false;
    const sealing: Operation[] = [
      { type: "remove", path: paths.members, version: "any" },
      { type: "set", path: paths.uuid, text: seal(uuid.text, topic), version: "any" },
      { type: "set", path: paths.epoch, text: seal(epoch.text, topic), version: epoch.version },
      { type: "set", path: paths.guard(PAUSES.name), text: "", version: guard.version },
      { type: "set", path: paths.pauses, text: seal(pauses.text, topic), version: "any" },
    ];
    return cell.transact(`seal ${paths.base}`, sealing, "not-empty", "no-node", "bad-version");
  }

  async #read<T>(path: string, decode: (text: string) => T | null): Promise<T> {
    return decodeOrThrow(`ZooKeeper node ${path}`, unseal((await this.#cell.readRequired(path)).text).text, decode);
  }

  async #listChildren(folder: string): Promise<string[]> {
    return (await this.#cell.list(folder)).map(decodeURIComponent).toSorted();
  }
}
