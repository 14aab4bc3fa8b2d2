/**
 * Restricts all records of a cell to this node's ZooKeeper users, including records that were created with other
 * credentials or none. It walks the cell's folder, so it needs no list of records. `presence.ts` calls it if the node
 * has credentials. A cell is "open" while anybody may change its records.
 *
 * Z12: an open cell is closed only when every registered node shares a user with this one. Until then new records stay
 * open, so that a rolling restart can bring credentials to a cell.
 */
import type { CellPaths } from "../connect-string.ts";
import type { SendRequest } from "../connection-port.ts";
import { unwrapReplyOrNull, unwrapReply } from "../requests.ts";
import { type Acl, NOT_YET_PROTECTED, PROTECTED, replaceOwners, hasEntry, isOpen, ownerEntries } from "../acl.ts";

const NAMES_SHOWN_MAX = 5;
/** A cell can have thousands of records, and the session's probes wait behind these requests. */
const AT_ONCE_MAX = 100;

/** Methods throw as those of `ZooKeeperCell` do. */
export class RecordProtection {
  readonly #paths: CellPaths;
  readonly #nodeId: string;
  readonly #warn: (message: string) => void;
  #isOpen = false;
  #warned = "";

  constructor(paths: CellPaths, nodeId: string, warn: (message: string) => void) {
    this.#paths = paths;
    this.#nodeId = nodeId;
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
  async detectOpenCell(ask: SendRequest): Promise<void> {
    this.#isOpen = isOpen((await readAcl(ask, this.#paths.members)) ?? []);
  }

  /** Call this once the node has registered, and after each change of the members while the cell is open. */
  async apply(ask: SendRequest, session: string, members: readonly string[]): Promise<void> {
    const own = this.#paths.member(this.#nodeId);
    // Only the server knows the ACL entries of this connection's users. So set them on the own record and read them.
    const marked = await ask((connection) => connection.setAcl(own, this.aclOfNewRecords));
    unwrapReplyOrNull(marked, `protect ${own}`, "no-node");
    const owners = ownerEntries((await readAcl(ask, own)) ?? []);
    if (owners.length === 0) return; // the record was deleted, so the node registers again
    const others = this.#isOpen ? await this.#sharingNoUser(ask, members, owners) : [];
    if (others.length > 0) {
      return this.#warnOnce(`these nodes have no credentials for ZooKeeper, or other ones: ${formatNames(others)}`);
    }
    this.#isOpen = false;
    const refused = await this.#handOver(ask, session, owners);
    if (refused.length > 0) this.#warnOnce(`this node may not change the ACL of ${formatNames(refused)}`);
  }

  /** Returns the members that would be locked out, because the ACL of their record has none of this node's users. */
  async #sharingNoUser(ask: SendRequest, members: readonly string[], owners: Acl): Promise<string[]> {
    const acls = await Promise.all(members.map((nodeId) => readAcl(ask, this.#paths.member(nodeId))));
    return members.filter((_, index) => acls[index]?.every((entry) => !hasEntry(owners, entry)) === true);
  }

  /**
   * Makes `owners` the owners of the cell's records, in place of open access and of the former owners. Returns the
   * paths that stay open, because this node may not change their ACL.
   */
  async #handOver(ask: SendRequest, session: string, owners: Acl): Promise<string[]> {
    const { base, members, leader } = this.#paths;
    const refused: string[] = [];
    const handOver = async (path: string, former?: Acl): Promise<void> => {
      const acl = unwrapReplyOrNull(
        await ask((each) => each.getAcl(path)),
        `read the ACL of ${path}`,
        "no-node",
        "no-auth",
      );
      const next = acl && replaceOwners(acl, former ?? ownerEntries(acl), owners);
      if (acl === null || next === null) return;
      const reply = await ask((connection) => connection.setAcl(path, next));
      if (reply.kind !== "refused") unwrapReply(reply, `protect ${path}`);
      else if (reply.refusal !== "no-node" && isOpen(acl)) refused.push(path);
    };
    // Each node protects its own ephemeral records. The ACLs of the member records show which users each node has.
    const leads =
      unwrapReplyOrNull(await ask((each) => each.getData(leader)), `read ${leader}`, "no-node")?.owner === session;
    const own = this.#paths.member(this.#nodeId);
    const isOthers = (path: string): boolean =>
      path.startsWith(`${members}/`) ? path !== own : path === leader && !leads;
    const records = (await listPathsBelow(ask, base)).filter((path) => path !== members && !isOthers(path));
    await forEach(records, handOver);
    // An operator may have created the cell's folder, with entries for further users. These entries are kept.
    await handOver(base, ownerEntries((await readAcl(ask, members)) ?? []));
    await handOver(members);
    return refused;
  }

  #warnOnce(why: string): void {
    if (why !== this.#warned) this.#warn(`anybody can change the records in ${this.#paths.base}, because ${why}`);
    this.#warned = why;
  }
}

/** null if the record does not exist. */
async function readAcl(ask: SendRequest, path: string): Promise<Acl | null> {
  return unwrapReplyOrNull(await ask((connection) => connection.getAcl(path)), `read ${path}`, "no-node");
}

/** Lists all paths below `folder`, recursively. Leaves out the contents of folders that this user may not list. */
export async function listPathsBelow(ask: SendRequest, folder: string): Promise<string[]> {
  const reply = await ask((connection) => connection.getChildren(folder));
  const paths = (unwrapReplyOrNull(reply, `list ${folder}`, "no-node", "no-auth") ?? []).map(
    (name) => `${folder}/${name}`,
  );
  return [...paths, ...(await forEach(paths, (path) => listPathsBelow(ask, path))).flat()].toSorted();
}

async function forEach<T>(paths: readonly string[], visit: (path: string) => Promise<T>): Promise<T[]> {
  const results: T[] = [];
  for (let begin = 0; begin < paths.length; begin += AT_ONCE_MAX)
    results.push(...(await Promise.all(paths.slice(begin, begin + AT_ONCE_MAX).map((path) => visit(path)))));
  return results;
}

function formatNames(names: readonly string[]): string {
  const more = names.length - NAMES_SHOWN_MAX;
  return `${names.slice(0, NAMES_SHOWN_MAX).join(", ")}${more > 0 ? ` and ${more} more` : ""}`;
}
