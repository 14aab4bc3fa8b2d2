/** Reads and changes a cell's records in ZooKeeper, as an operator with a ZooKeeper client could. */
import { connect } from "node:net";
import { ZooKeeperConnection } from "../../../src/backends/coordinator/zookeeper/connection.ts";
import type { Credentials } from "../../../src/backends/coordinator/zookeeper/connection-port.ts";
import { parseConnectString } from "../../../src/backends/coordinator/zookeeper/connect-string.ts";
import type { NodeData, Reply } from "../../../src/backends/coordinator/zookeeper/requests.ts";

export async function withClient<T>(
  address: string,
  use: (client: ZooKeeperConnection) => Promise<T>,
  credentials: Credentials = { auth: null },
): Promise<T> {
  const [server] = parseConnectString(address).servers;
  if (server === undefined) throw new Error(`no server in ${address}`);
  const ready = Promise.withResolvers<void>();
  const client = new ZooKeeperConnection(
    { server, sessionMs: 10_000, resume: null, zxid: 0n, ...credentials, nowMs: () => performance.now() },
    {
      handshake: () => ready.resolve(),
      expired: () => ready.reject(new Error("expired")),
      answered: () => undefined,
      ended: (reason) => ready.reject(new Error(reason)),
    },
  );
  try {
    await ready.promise;
    return await use(client);
  } finally {
    await client.endSession(2_000);
  }
}

export function valueOf<T>(reply: Reply<T>): T {
  if (reply.kind !== "ok") throw new Error(`ZooKeeper: ${JSON.stringify(reply)}`);
  return reply.value;
}

/** The folder and all that is below it, parents first. */
export async function treeOf(client: ZooKeeperConnection, path: string): Promise<string[]> {
  const reply = await client.getChildren(path);
  if (reply.kind === "refused" && reply.refusal === "no-node") return [];
  return [path, ...(await Promise.all(valueOf(reply).map((name) => treeOf(client, `${path}/${name}`)))).flat()];
}

/** What a client without credentials can do with these records, such as "read /vouch/default/epoch". */
export function listAnonymousAccess(address: string, paths: readonly string[]): Promise<string[]> {
  return withClient(address, async (client) => {
    const rights: string[] = [];
    const never = 2 ** 31 - 1;
    for (const path of paths) {
      const child = `${path}/by-a-stranger`;
      const replies = {
        read: await client.getData(path),
        list: await client.getChildren(path),
        write: await client.setData(path, "", never),
        create: await client.multi([
          { type: "create-ephemeral", path: child, text: "" },
          { type: "check", path: child, version: never },
        ]),
      };
      const removal = await client.multi([
        { type: "remove", path, version: "any" },
        { type: "check", path, version: never },
      ]);
      if (removal.kind !== "refused" || removal.operation !== 0) rights.push(`delete ${path}`);
      for (const [right, reply] of Object.entries(replies))
        if (reply.kind !== "refused" || !["no-auth", "no-node"].includes(reply.refusal))
          rights.push(`${right} ${path}`);
    }
    return rights;
  });
}

export function readNode(address: string, path: string): Promise<NodeData> {
  return withClient(address, async (client) => valueOf(await client.getData(path)));
}

/** Returns the ids (16 hex digits) of the sessions that are connected to the server. */
export function connectedSessions(port: number): Promise<string[]> {
  return new Promise((resolve, reject) => {
    let text = "";
    const socket = connect({ host: "127.0.0.1", port }, () => socket.write("cons"));
    socket.on("data", (chunk: Buffer) => {
      text += chunk.toString();
    });
    socket.on("error", reject);
    socket.on("close", () => {
      resolve([...text.matchAll(/sid=0x([0-9a-f]+)/g)].map((match) => (match[1] ?? "").padStart(16, "0")));
    });
  });
}
