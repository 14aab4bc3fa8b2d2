/**
 * ZooKeeper's access control lists (ACLs), and the four that Vouch sets. Each ZooKeeper node has its own ACL, and
 * inherits nothing. `protection.ts` decides which applies.
 */

export interface AclEntry {
  readonly scheme: string;
  /** For "digest" this has a hash of the password, so nothing may show it. */
  readonly id: string;
  /** A sum of bits: read 1, write 2, create 4, delete 8, admin 16. */
  readonly permissions: number;
}

export type Acl = readonly AclEntry[];

const READ = 1;
const CREATE = 4;
const ALL = 31;

const ANYONE: AclEntry = { scheme: "world", id: "anyone", permissions: ALL };
/** ZooKeeper replaces this entry with one for each user of the connection: of a password, or of a certificate. */
const OWN_USERS: AclEntry = { scheme: "auth", id: "", permissions: ALL };

export const OPEN: Acl = [ANYONE];
export const PROTECTED: Acl = [OWN_USERS];
/** Open to all, but also records the users of whoever created the record. */
export const NOT_YET_PROTECTED: Acl = [ANYONE, OWN_USERS];
/** For the folders above a cell: another user can add a cell beside it. */
export const SHARED: Acl = [{ ...ANYONE, permissions: READ | CREATE }, OWN_USERS];

/** True if anybody may do more than read. */
export function isOpen(acl: Acl): boolean {
  return acl.some(({ scheme, permissions }) => scheme === ANYONE.scheme && permissions !== READ);
}

export function isReadableByAll(acl: Acl): boolean {
  return acl.some(({ scheme, permissions }) => scheme === ANYONE.scheme && (permissions & READ) !== 0);
}

/**
 * The entries of the kind that nodes with credentials create. An operator added any other, such as a read-only user.
 */
export function ownerEntries(acl: Acl): Acl {
  return acl.filter(({ scheme, permissions }) => permissions === ALL && (scheme === "digest" || scheme === "x509"));
}

export function hasEntry(acl: Acl, { scheme, id, permissions }: AclEntry): boolean {
  return acl.some((each) => each.scheme === scheme && each.id === id && each.permissions === permissions);
}

/** Removes open access and the `former` owners from an ACL, and adds `owners`. Returns null if nothing changes. */
export function replaceOwners(acl: Acl, former: Acl, owners: Acl): Acl | null {
  const kept = acl.filter((entry) => !isOpen([entry]) && !hasEntry(former, entry) && !hasEntry(owners, entry));
  const next = [...kept, ...owners];
  return next.length === acl.length && next.every((entry) => hasEntry(acl, entry)) ? null : next;
}
