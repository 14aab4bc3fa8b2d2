/** Parses a connect string, `host:port,host:port/chroot`, and builds the paths of a cell in ZooKeeper. */
import { VouchError } from "../../../util/errors.ts";
import type { Address } from "../../../util/address.ts";
import { PAUSES, TOPIC_PREFIX, WATERMARKS } from "../record-store.ts";

const PORT_DEFAULT = 2181;

export interface ConnectTarget {
  readonly servers: readonly Address[];
  /** The folder below which all paths lie; "" for ZooKeeper's root. */
  readonly chroot: string;
}

export function parseConnectString(text: string): ConnectTarget {
  const slash = text.indexOf("/");
  const list = slash === -1 ? text : text.slice(0, slash);
  const servers = list
    .split(",")
    .map((part) => part.trim())
    .filter((part) => part !== "")
    .map(parseServer);
  if (servers.length === 0) throw new VouchError("configuration", `ZooKeeper: no server in ${JSON.stringify(text)}`);
  return { servers, chroot: slash === -1 ? "" : normalPath(text.slice(slash)) };
}

function parseServer(text: string): Address {
  const match = /^(?:\[([0-9A-Fa-f:.]+)\]|([^:[\]\s]+))(?::(\d{1,5}))?$/.exec(text);
  const host = match?.[1] ?? match?.[2];
  const port = match?.[3] === undefined ? PORT_DEFAULT : Number(match[3]);
  if (host === undefined || port < 1 || port > 65_535) {
    throw new VouchError("configuration", `ZooKeeper: expected host:port, got ${JSON.stringify(text)}`);
  }
  return { host, port };
}

function normalPath(text: string): string {
  const parts = text.split("/").filter((part) => part !== "");
  for (const part of parts) {
    if (part === "." || part === ".." || /\p{Cc}/u.test(part)) {
      throw new VouchError("configuration", `ZooKeeper: ${JSON.stringify(text)} is not a path`);
    }
  }
  return parts.map((part) => `/${part}`).join("");
}

export class CellPaths {
  /** The cell's folder. `coordinator.ts` describes the records in it. */
  readonly base: string;
  readonly uuid: string;
  readonly epoch: string;
  readonly leader: string;
  readonly watermarks: string;
  readonly members: string;
  readonly topics: string;
  readonly pauses: string;

  constructor(chroot: string, root: string, cell: string) {
    this.base = `${chroot}${normalPath(root)}${normalPath(cell)}`;
    this.uuid = `${this.base}/uuid`;
    this.epoch = `${this.base}/epoch`;
    this.leader = `${this.base}/leader`;
    this.watermarks = this.record(WATERMARKS.name);
    this.members = `${this.base}/members`;
    this.topics = `${this.base}/topics`;
    this.pauses = this.record(PAUSES.name);
  }

  /** The paths from the top folder down to `base`, including `base`. */
  ancestors(): string[] {
    const parts = this.base.split("/").slice(1);
    return parts.map((_, index) => `/${parts.slice(0, index + 1).join("/")}`);
  }

  /** Watermarks that are too large for one ZooKeeper node are split into pages. Writes alternate between two sets. */
  watermarkPage(set: "a" | "b", number: number): string {
    return `${this.watermarks}-${set}${number}`;
  }

  record(name: string): string {
    return name.startsWith(TOPIC_PREFIX) ? this.topic(name.slice(TOPIC_PREFIX.length)) : `${this.base}/${name}`;
  }

  /** An empty ZooKeeper node whose version serves for the compare-and-set of the record `name`. */
  guard(name: string): string {
    return `${this.base}/${name}-guard`;
  }

  member(nodeId: string): string {
    return `${this.members}/${segment(nodeId)}`;
  }

  topic(name: string): string {
    return `${this.topics}/${segment(name)}`;
  }
}

/** `encodeURIComponent` does not escape "." and "..". */
function segment(name: string): string {
  return encodeURIComponent(name).replace(/^\.{1,2}$/, (dots) => dots.replaceAll(".", "%2E"));
}
