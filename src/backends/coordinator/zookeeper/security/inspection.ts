/** Finds out for `vouch doctor` which permissions a node with these options has in ZooKeeper. It changes no record. */
import { describeError } from "../../../../util/errors.ts";
import type { CellPaths } from "../connect-string.ts";
import { hasCredentials } from "../connection-port.ts";
import { type Operation, type Reply, unwrapReply } from "../requests.ts";
import { ZooKeeperCell } from "../zookeeper-cell.ts";
import { type SessionOptions, withSession } from "../session.ts";
import { isOpen, isReadableByAll } from "../acl.ts";
import { listPathsBelow } from "./protection.ts";

export interface MissingPermission {
  readonly permission: "read" | "write" | "create";
  /** For "create": the folder. */
  readonly path: string;
  readonly cause: string;
}

export type ZooKeeperReport =
  | { readonly isReachable: false; readonly causes: readonly string[] }
  | {
      readonly isReachable: true;
      /** The cell's folder. */
      readonly path: string;
      /** ZooKeeper accepts any password. A wrong one shows in `missing`, and only if the cell exists. */
      readonly hasCredentials: boolean;
      readonly cellExists: boolean;
      /** Absent if the cell does not exist, or may not be read. */
      readonly clusterUuid?: string;
      /** The stored texts of the records of the topics that were asked for. Absent if not all could be read. */
      readonly topicRecords?: ReadonlyMap<string, string>;
      /** Empty if a node can work. */
      readonly missing: readonly MissingPermission[];
      /** The records that anybody can read or change. */
      readonly unprotected: readonly string[];
    };

/** No record reaches this version, so a write that expects it is always refused, but only after its ACL was checked. */
const NO_SUCH_VERSION = 2 ** 31 - 1;

export async function inspectRecords(
  options: SessionOptions,
  paths: CellPaths,
  topics: readonly string[],
): Promise<ZooKeeperReport> {
  const causes = new Map<string, string>();
  try {
    return await withSession(
      options,
      (server, _, reason) => causes.set(server, `ZooKeeper ${server}: ${reason}`),
      async (session, id) => {
        const cell = new ZooKeeperCell(session, id, paths);
        const found = { ...(await inspect(cell)), ...(await readTopicRecords(cell, topics)) };
        return { isReachable: true, path: paths.base, hasCredentials: hasCredentials(options), ...found };
      },
    );
  } catch (error) {
    return { isReachable: false, causes: causes.size > 0 ? [...causes.values()] : [describeError(error)] };
  }
}

async function readTopicRecords(
  cell: ZooKeeperCell,
  topics: readonly string[],
): Promise<{ topicRecords?: ReadonlyMap<string, string> }> {
  if (topics.length === 0) return {};
  const topicRecords = new Map<string, string>();
  for (const topic of topics) {
    const reply = await cell.ask((connection) => connection.getData(cell.paths.topic(topic)));
    if (reply.kind === "ok") topicRecords.set(topic, reply.value.text);
    else if (reply.kind !== "refused" || reply.refusal !== "no-node") return {};
  }
  return { topicRecords };
}

async function inspect(
  cell: ZooKeeperCell,
): Promise<{ cellExists: boolean; clusterUuid?: string; missing: MissingPermission[]; unprotected: string[] }> {
  const { ask, paths } = cell;
  const missing: MissingPermission[] = [];
  const unprotected: string[] = [];
  const recordIfDenied = (permission: MissingPermission["permission"], path: string, reply: Reply<unknown>): void => {
    if (reply.kind !== "refused") unwrapReply(reply, `check ${path}`);
    else if (reply.refusal === "no-auth" || reply.refusal === "other")
      missing.push({ permission, path, cause: reply.text });
  };
  const tryToCreateIn = async (folder: string): Promise<void> => {
    const path = `${folder}/vouch-probe`;
    // The check always fails, which rolls the creation back. The reply still shows whether the creation was allowed.
    const undo: Operation = { type: "check", path, version: NO_SUCH_VERSION };
    const reply = await ask((connection) => connection.multi([{ type: "create-ephemeral", path, text: "" }, undo]));
    recordIfDenied("create", folder || "/", reply);
  };

  if (!(await cell.exists(paths.base))) {
    const above = paths.ancestors();
    const there = await Promise.all(above.map((path) => cell.exists(path)));
    await tryToCreateIn(above[there.lastIndexOf(true)] ?? "");
    return { cellExists: false, missing, unprotected };
  }
  const folders = [paths.base, paths.members, paths.topics];
  const records = (await listPathsBelow(cell, paths.base)).filter((path) => !folders.includes(path));
  for (const path of [...folders, ...records]) {
    const acl = await ask((connection) => connection.getAcl(path));
    if (acl.kind === "ok" && (isOpen(acl.value) || isReadableByAll(acl.value))) unprotected.push(path);
    recordIfDenied("read", path, await ask((connection) => connection.getChildren(path)));
    if (folders.includes(path)) await tryToCreateIn(path);
    else recordIfDenied("write", path, await ask((connection) => connection.setData(path, "", NO_SUCH_VERSION)));
  }
  const uuid = await ask((connection) => connection.getData(paths.uuid));
  const known = uuid.kind === "ok" ? { clusterUuid: uuid.value.text } : {};
  return { cellExists: await cell.exists(paths.uuid), ...known, missing, unprotected };
}
