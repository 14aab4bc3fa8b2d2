/**
 * Restricts all records of a cell to this node's ZooKeeper users, including records that were created with other
 * credentials or none. It walks the cell's folder, so it needs no list of records. It does nothing unless the node
 * has credentials. A cell is "open" while anybody may change its records.
 *
 * Z12: an open cell is closed only when every registered node shares a user with this one. Until then new records stay
 * open, so that a rolling restart can bring credentials to a cell.
 */
import { mapConcurrently } from "../../../../util/map-concurrently.ts";
import type { MemberInfo } from "../../coordinator.ts";
import { type Credentials, hasCredentials } from "../connection-port.ts";
import { type Refusal, unwrapReplyOrNull, unwrapReply } from "../requests.ts";
import type { ZooKeeperCell } from "../zookeeper-cell.ts";
import { type Acl, NOT_YET_PROTECTED, PROTECTED, replaceOwners, hasEntry, isOpen, ownerEntries } from "../acl.ts";

const NAMES_SHOWN_MAX = 5;

/** Methods throw as those of `ZooKeeperCell` do. */
export class RecordProtection {
  readonly #hasCredentials: boolean;
  readonly #warn: (message: string) => void;
  #isOpen = false;
  #warned = "";

  constructor(credentials: Credentials, warn: (message: string) => void) {
    this.#hasCredentials = hasCredentials(credentials);
    this.#warn = warn;
  }

  get isOpen(): boolean {
    return this.#isOpen;
  }

  get aclOfNewRecords(): Acl {
    return this.#isOpen ? NOT_YET_PROTECTED : PROTECTED;
  }

  /**
   * Finds out whether the cell is open. Call this before anything is created. The ACL of the members' folder decides
   * that, and is therefore the last one that `apply` closes.
   */
  async detectOpenCell(cell: ZooKeeperCell): Promise<void> {
    if (this.#hasCredentials) this.#isOpen = isOpen((await readAcl(cell, cell.paths.members)) ?? []);
  }

  /** Call this once the node has registered, and after each change of the members while the cell is open. */
  async apply(cell: ZooKeeperCell, nodeId: string, members: readonly MemberInfo[]): Promise<void> {
    if (!this.#hasCredentials) return;
    const own = cell.paths.member(nodeId);
    // Only the server knows the ACL entries of this connection's users. So set them on the own record and read them.
    const marked = await cell.ask((connection) => connection.setAcl(own, this.aclOfNewRecords));
    unwrapReplyOrNull(marked, `protect ${own}`, "no-node");
    const owners = ownerEntries((await readAcl(cell, own)) ?? []);
    if (owners.length === 0) return; // the record was deleted, so the node registers again
    const others = this.#isOpen ? await findSharingNoUser(cell, members, owners) : [];
    if (others.length > 0)
      return this.#warnOnce(
        cell,
        `these nodes have no credentials for ZooKeeper, or other ones: ${formatNames(others)}`,
      );
    this.#isOpen = false;
    const refused = await handOverCell(cell, own, owners);
    if (refused.length > 0) this.#warnOnce(cell, `this node may not change the ACL of ${formatNames(refused)}`);
  }

  #warnOnce({ paths }: ZooKeeperCell, why: string): void {
    if (why !== this.#warned) this.#warn(`anybody can change the records in ${paths.base}, because ${why}`);
    this.#warned = why;
  }
}

/** Returns the members that would be locked out, because the ACL of their record has none of this node's users. */
async function findSharingNoUser(cell: ZooKeeperCell, members: readonly MemberInfo[], owners: Acl): Promise<string[]> {
  const nodeIds = members.map(({ nodeId }) => nodeId);
  const acls = await Promise.all(nodeIds.map((nodeId) => readAcl(cell, cell.paths.member(nodeId))));
  return nodeIds.filter((_, index) => acls[index]?.every((entry) => !hasEntry(owners, entry)) === true);
}

/**
 * Makes `owners` the owners of the cell's records, in place of open access and of the former owners. Returns the paths
 * that stay open, because this node may not change their ACL. `own` is the path of this node's record.
 */
async function handOverCell(cell: ZooKeeperCell, own: string, owners: Acl): Promise<string[]> {
  const { base, members, leader } = cell.paths;
  const refused: string[] = [];
  const handOver = async (path: string, former?: Acl): Promise<void> => {
    const acl = await readAcl(cell, path, "no-auth");
    const next = acl && replaceOwners(acl, former ?? ownerEntries(acl), owners);
    if (acl === null || next === null) return;
    const reply = await cell.ask((connection) => connection.setAcl(path, next));
    if (reply.kind !== "refused") unwrapReply(reply, `protect ${path}`);
    else if (reply.refusal !== "no-node" && isOpen(acl)) refused.push(path);
  };
  // Each node protects its own ephemeral records. The ACLs of the member records show which users each node has.
  const leads = (await cell.readOwner(leader)) === cell.session;
  const isOthers = (path: string): boolean =>
    path.startsWith(`${members}/`) ? path !== own : path === leader && !leads;
  const records = (await listPathsBelow(cell, base)).filter((path) => path !== members && !isOthers(path));
  // A cell can have thousands of records, and the session's probes wait behind these requests.
  await mapConcurrently(records, (path) => handOver(path));
  // An operator may have created the cell's folder, with entries for further users. These entries are kept.
  await handOver(base, ownerEntries((await readAcl(cell, members)) ?? []));
  await handOver(members);
  return refused;
}

/** null if the record does not exist, or after one of the `expected` refusals. */
async function readAcl(cell: ZooKeeperCell, path: string, ...expected: readonly Refusal[]): Promise<Acl | null> {
  const reply = await cell.ask((connection) => connection.getAcl(path));
  return unwrapReplyOrNull(reply, `read ${path}`, "no-node", ...expected);
}

/** Lists all paths below `folder`, recursively. Leaves out the contents of folders that this user may not list. */
export async function listPathsBelow(cell: ZooKeeperCell, folder: string): Promise<string[]> {
  const paths = (await cell.list(folder, "no-auth")).map((name) => `${folder}/${name}`);
  return [...paths, ...(await mapConcurrently(paths, (path) => listPathsBelow(cell, path))).flat()].toSorted();
}

function formatNames(names: readonly string[]): string {
  const more = names.length - NAMES_SHOWN_MAX;
  return `${names.slice(0, NAMES_SHOWN_MAX).join(", ")}${more > 0 ? ` and ${more} more` : ""}`;
}
