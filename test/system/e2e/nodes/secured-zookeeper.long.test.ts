/** Node processes and commands on a ZooKeeper with TLS, passwords and client certificates. */
import { afterAll, beforeAll, expect, test } from "bun:test";
import { copyFileSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import type { Credentials } from "../../../../src/backends/coordinator/zookeeper/connection-port.ts";
import { TlsFiles } from "../../../../src/util/files/tls-files.ts";
import { listAnonymousAccess, treeOf, withClient } from "../../../backends/conformance/zookeeper-client.ts";
import { type Authority, newAuthority } from "../../../support/certificates.ts";
import { type ClusterServers, sharedServers, TICK_MS } from "../../../support/cluster-servers.ts";
import { temporaryFolder, type TemporaryFolder } from "../../../support/servers/processes.ts";
import { startZooKeeper } from "../../../support/servers/zookeeper.ts";
import { vouch } from "../../../support/vouch-command.ts";
import { type LiveCell, withCell } from "../harness/cell.ts";
import { STEADY_TIMING } from "../harness/timing.ts";

const PASSWORD = "a-password-that-no-log-shows";
const DIGEST: Credentials = { auth: { scheme: "digest", credentials: `vouch:${PASSWORD}` } };
const SETTING = { nodes: 0, partitions: 4, options: STEADY_TIMING };

let folder: TemporaryFolder;
let authority: Authority;
let nextAuthority: Authority;
let trustedFile: string;
let servers: ClusterServers;

async function trust(...authorities: readonly Authority[]): Promise<void> {
  writeFileSync(trustedFile, (await Promise.all(authorities.map((each) => Bun.file(each.certFile).text()))).join(""));
}

beforeAll(async () => {
  folder = await temporaryFolder("vouch-secured-zookeeper");
  [authority, nextAuthority] = [await newAuthority(folder.path), await newAuthority(folder.path, "next")];
  trustedFile = join(folder.path, "trusted.pem");
  await trust(authority);
  const tls = { caFile: trustedFile, own: await authority.issue("zookeeper"), clientAuth: "want" } as const;
  const [{ kafka }, zookeeper] = await Promise.all([sharedServers(), startZooKeeper({ tickMs: TICK_MS, tls })]);
  servers = { kafka, zookeeper };
});
afterAll(async () => {
  await servers?.zookeeper.stop();
  await folder?.remove();
});

async function works(cell: LiveCell): Promise<void> {
  const before = cell.record.allStarts;
  await cell.started(before + 40);
}

async function expectEachOnce(cell: LiveCell): Promise<void> {
  await cell.stopFeeding();
  await cell.settled();
  expect(cell.judgement()).toMatchObject({ executed: cell.produced, executedTwice: 0, lost: 0 });
  expect(cell.output()).not.toContain(PASSWORD);
}

async function expectProtected(cell: LiveCell, address: string, owner: Credentials): Promise<void> {
  const base = `/vouch/${cell.name}`;
  const paths = await withClient(address, (client) => treeOf(client, base), owner);
  expect(paths).toEqual(expect.arrayContaining([`${base}/leader`, `${base}/topics/${cell.topic}`]));
  expect(await listAnonymousAccess(servers.zookeeper.address, paths)).toEqual([]);
}

test("a running cell gets TLS and a password in one rolling restart, and its records become protected", async () => {
  await withCell({ ...SETTING, servers }, async (cell) => {
    const { address, tlsAddress } = servers.zookeeper;
    const open = await cell.addNodes(2);
    cell.feed(50, () => ({ ms: 5 }));
    const environment = {
      ZOOKEEPER_CONNECT: tlsAddress,
      ZOOKEEPER_CA_FILE: authority.certFile,
      ZOOKEEPER_AUTH: `vouch:${PASSWORD}`,
    };
    for (const node of open) {
      await cell.addNode({ environment });
      await works(cell);
      expect(await node.drain()).toBe(0);
      await cell.ready();
    }
    await expectEachOnce(cell);
    expect(cell.output()).toContain("these nodes have no credentials for ZooKeeper, or other ones: n1, n2");
    expect(cell.output()).not.toContain("NO_AUTH");
    await expectProtected(cell, address, DIGEST);
    const { code, err } = await vouch(["status", "--zookeeper", address, "--cell", cell.name]);
    expect(code).not.toBe(0);
    expect(err).toContain("it is protected: expected --zookeeper-auth-file or --zookeeper-cert-file, got neither");
  });
});

test("Kafka's port is given as ZooKeeper's, and a command says so", async () => {
  const { code, err } = await vouch(["status", "--zookeeper", servers.kafka.brokers]);
  expect(code).not.toBe(0);
  expect(err).toContain("the port is not ZooKeeper's (Kafka's?)");
});

test("the client certificate is replaced under load, and ZooKeeper stops trusting the old one", async () => {
  await withCell({ ...SETTING, servers }, async (cell) => {
    const { tlsAddress } = servers.zookeeper;
    const files = {
      caFile: authority.certFile,
      certFile: join(cell.folder, "tls.crt"),
      keyFile: join(cell.folder, "tls.key"),
    };
    const first = await authority.issue("vouch");
    copyFileSync(first.certFile, files.certFile);
    copyFileSync(first.keyFile, files.keyFile);
    const options = {
      zookeeperCaFile: files.caFile,
      zookeeperCertFile: files.certFile,
      zookeeperKeyFile: files.keyFile,
    };
    await cell.addNodes(3, { options, environment: { ZOOKEEPER_CONNECT: tlsAddress } });
    cell.feed(50, () => ({ ms: 5 }));
    await works(cell);

    const second = await nextAuthority.issue("vouch");
    copyFileSync(second.certFile, files.certFile);
    await works(cell);
    copyFileSync(second.keyFile, files.keyFile);
    await trust(nextAuthority);
    await servers.zookeeper.restart();
    await cell.waitFor("all nodes back in ZooKeeper", async () => (await cell.notReady()).length === 0);
    // Only nodes that reach ZooKeeper can elect the next leader.
    expect(await (await cell.leader()).drain()).toBe(0);
    await cell.ready();
    await works(cell);

    await expectEachOnce(cell);
    await expectProtected(cell, tlsAddress, { auth: null, tls: new TlsFiles({ prefix: "--zookeeper", ...files }) });
    const flags = [
      "--zookeeper-ca-file",
      files.caFile,
      "--zookeeper-cert-file",
      files.certFile,
      "--zookeeper-key-file",
      files.keyFile,
    ];
    const { out } = await vouch([
      "status",
      "--details",
      "--zookeeper",
      tlsAddress,
      "--cell",
      cell.name,
      "--timeout-ms",
      "30000",
      ...flags,
    ]);
    for (const node of cell.alive()) expect(out).toContain(node.name);
  });
});
