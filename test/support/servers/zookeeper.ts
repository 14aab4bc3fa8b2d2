/** Starts a real ZooKeeper server, or an ensemble of them, for tests. */
import { mkdir, readFile, rm, writeFile } from "node:fs/promises";
import { connect } from "node:net";
import { join } from "node:path";
import type { Certificate } from "../certificates.ts";
import { type JavaServer, startJava, withFreshPorts } from "./java.ts";
import { type ChildProcess, freePorts, temporaryFolder, waitUntil } from "./processes.ts";

const START_MS = 180_000;
/** A shared server keeps the cells of all tests. Those with watermarks of more than 1 MB add up to over 130 MB. */
const HEAP_MB = 512;
const JAVA_FLAGS = ["-Dzookeeper.admin.enableServer=false", "-Dzookeeper.4lw.commands.whitelist=*"];

export interface ZooKeeperOptions {
  /** ZooKeeper's tickTime. The shortest possible session lasts 2 ticks. */
  readonly tickMs?: number;
  readonly heapMb?: number;
  /** Opens `tlsAddress` too. `clientAuth` is ZooKeeper's `ssl.clientAuth`; default: "need". */
  readonly tls?: {
    readonly caFile: string;
    readonly own: Certificate;
    readonly clientAuth?: "none" | "want" | "need";
    readonly host?: "127.0.0.1" | "[::1]";
  };
}

export interface ZooKeeperServer extends JavaServer {
  readonly address: string;
  readonly port: number;
  readonly tlsAddress: string;
  /** "leader", "follower", "standalone", or "" while the server does not serve clients. */
  mode(): Promise<string>;
  /** Restarts the server without any data, as after the loss of its disk. Only for a single server. */
  restartEmpty(): Promise<void>;
}

export interface ZooKeeperEnsemble extends AsyncDisposable {
  readonly servers: readonly ZooKeeperServer[];
  stop(): Promise<void>;
}

export async function startZooKeeper(options: ZooKeeperOptions = {}): Promise<ZooKeeperServer> {
  const { servers } = await startEnsemble(1, options);
  return servers[0]!;
}

export function startEnsemble(size: number, options: ZooKeeperOptions = {}): Promise<ZooKeeperEnsemble> {
  return withFreshPorts(() => startServers(size, options));
}

async function startServers(size: number, options: ZooKeeperOptions): Promise<ZooKeeperEnsemble> {
  const ports = await freePorts(size * (options.tls === undefined ? 3 : 4));
  const quorum = Array.from({ length: size }, (_, index) => {
    const [peer, election] = [ports[size + index * 2], ports[size + index * 2 + 1]];
    return `server.${index + 1}=127.0.0.1:${peer}:${election}`;
  });
  const started = await Promise.allSettled(
    Array.from({ length: size }, (_, index) =>
      startServer(index + 1, [ports[index] ?? 0, ports[size * 3 + index] ?? 0], size > 1 ? quorum : [], options),
    ),
  );
  const servers = started.flatMap((result) => (result.status === "fulfilled" ? [result.value] : []));
  const stop = async (): Promise<void> => {
    await Promise.all(servers.map((server) => server.stop()));
  };
  const failed = started.find((result) => result.status === "rejected");
  if (failed !== undefined) {
    await stop();
    throw failed.reason;
  }
  return { servers, stop, [Symbol.asyncDispose]: stop };
}

async function startServer(
  id: number,
  [port, tlsPort]: readonly [number, number],
  quorum: readonly string[],
  { tickMs = 200, heapMb = HEAP_MB, tls }: ZooKeeperOptions,
): Promise<ZooKeeperServer> {
  const folder = await temporaryFolder("vouch-zookeeper");
  const secure = tls === undefined ? [] : await tlsSettings(folder.path, tlsPort, tls);
  await writeConfiguration(folder.path, id, port, [...quorum, ...secure], tickMs);
  const mainClass = quorum.length > 0 ? "quorum.QuorumPeerMain" : "ZooKeeperServerMain";
  const name = `ZooKeeper ${id} on port ${port}`;
  const server = await startJava({
    name,
    folder,
    heapMb,
    command: [...JAVA_FLAGS, `org.apache.zookeeper.server.${mainClass}`, join(folder.path, "zoo.cfg")],
    serving: (child) => waitUntil(`${name} to serve`, () => serves(child, port), START_MS, 50).catch(withOutput(child)),
  });
  return Object.assign(server, {
    address: `127.0.0.1:${port}`,
    port,
    tlsAddress: `${tls?.host ?? "127.0.0.1"}:${tlsPort}`,
    mode: () => modeOf(port),
    async restartEmpty() {
      await server.kill("SIGKILL");
      await rm(join(folder.path, "data", "version-2"), { recursive: true, force: true });
      await server.restart();
    },
  });
}

async function serves(child: ChildProcess, port: number): Promise<boolean> {
  if (!child.alive()) throw new Error(`${child.name} ended`);
  return (await modeOf(port)) !== "";
}

function withOutput(child: ChildProcess): (error: unknown) => never {
  return (error) => {
    throw new Error(`${String(error)}\n${child.output()}`, { cause: error });
  };
}

async function tlsSettings(folder: string, port: number, tls: NonNullable<ZooKeeperOptions["tls"]>): Promise<string[]> {
  const keyStore = join(folder, "key-store.pem");
  await writeFile(keyStore, `${await readFile(tls.own.keyFile, "utf8")}${await readFile(tls.own.certFile, "utf8")}`);
  return [
    "serverCnxnFactory=org.apache.zookeeper.server.NettyServerCnxnFactory",
    `secureClientPort=${port}`,
    `secureClientPortAddress=${tls.host ?? "127.0.0.1"}`,
    `ssl.keyStore.location=${keyStore}`,
    `ssl.trustStore.location=${tls.caFile}`,
    "ssl.trustStore.type=PEM",
    `ssl.clientAuth=${tls.clientAuth ?? "need"}`,
  ];
}

async function writeConfiguration(
  folder: string,
  id: number,
  port: number,
  more: readonly string[],
  tickMs: number,
): Promise<void> {
  const data = join(folder, "data");
  await mkdir(data);
  await writeFile(join(data, "myid"), `${id}\n`);
  const lines = [
    `tickTime=${tickMs}`,
    "initLimit=50",
    "syncLimit=25",
    `dataDir=${data}`,
    `clientPort=${port}`,
    "clientPortAddress=127.0.0.1",
    "maxClientCnxns=0",
    "maxSessionTimeout=60000",
    "admin.enableServer=false",
    "forceSync=no", // these tests do not need data to survive a power cut
    ...more,
  ];
  await writeFile(join(folder, "zoo.cfg"), `${lines.join("\n")}\n`);
}

function modeOf(port: number): Promise<string> {
  return new Promise((resolve) => {
    let text = "";
    const socket = connect({ host: "127.0.0.1", port });
    const finish = (): void => {
      socket.destroy();
      resolve(/^Mode: (\w+)/m.exec(text)?.[1] ?? "");
    };
    socket.setTimeout(1_000, finish);
    socket.on("connect", () => socket.write("srvr"));
    socket.on("data", (chunk) => {
      text += chunk.toString();
    });
    socket.on("error", finish);
    socket.on("end", finish);
    socket.on("close", finish);
  });
}
