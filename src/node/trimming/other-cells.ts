/**
 * Finds the commits of the other cells on the cluster, whose backlog `trim-round.ts` must leave alone.
 *
 * A group is a cell's if any of its commits, in any topic, has Vouch's metadata. Then all its commits count, also one
 * that an operator has set to run tasks again. Other consumers do not count: they have the keeping time, as they had
 * the retention.
 */
import type { PartitionCommit, TrimAdmin } from "../../backends/task-log/task-log.ts";
import { metadataVersion } from "../../core/member/partition/metadata.ts";
import { mapConcurrently } from "../../util/map-concurrently.ts";

export type CommitsByGroup = ReadonlyMap<string, readonly PartitionCommit[]>;

export class OtherCells {
  readonly #ownGroup: string;
  /**
   * The cells of the last search. They are asked even if the next list lacks them, as it does while their coordinator
   * is down, and they stay cells after a tool has replaced all their commits.
   */
  #known: ReadonlySet<string> = new Set();

  constructor(ownGroup: string) {
    this.#ownGroup = ownGroup;
  }

  /** Costs two requests for each group on the cluster. @throws VouchError if a single group does not answer */
  async findCommits(admin: TrimAdmin): Promise<CommitsByGroup> {
    const groups = this.#known.union(new Set(await admin.listGroups()));
    groups.delete(this.#ownGroup);
    const cells = new Map<string, readonly PartitionCommit[]>();
    await mapConcurrently([...groups], async (group) => {
      const commits = await admin.visibleCommits(group);
      const isKnown = this.#known.has(group);
      if (commits.some(({ metadata }) => isKnown || metadataVersion(metadata) > 0)) cells.set(group, commits);
    });
    this.#known = new Set(cells.keys());
    return cells;
  }
}
