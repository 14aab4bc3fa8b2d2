/** TLS, passwords and client certificates against a real ZooKeeper. */
import { afterAll, beforeAll, describe, expect, test } from "bun:test";
import { copyFileSync } from "node:fs";
import { join } from "node:path";
import { OPEN, PROTECTED } from "../../../../src/backends/coordinator/zookeeper/acl.ts";
import {
  inspectZooKeeper,
  openZooKeeperCoordinator,
  type ZooKeeperCoordinatorOptions,
} from "../../../../src/backends/coordinator/zookeeper/zookeeper-coordinator.ts";
import { TlsFiles } from "../../../../src/util/files/tls-files.ts";
import { type CoordinatorCell, TestNode, WAIT_MS } from "../../conformance/coordinator-nodes.ts";
import { listAnonymousAccess, treeOf, valueOf, withClient } from "../../conformance/zookeeper-client.ts";
import { type Authority, type Certificate, newAuthority } from "../../../support/certificates.ts";
import { temporaryFolder, type TemporaryFolder, waitUntil } from "../../../support/servers/processes.ts";
import { startZooKeeper, type ZooKeeperServer } from "../../../support/servers/zookeeper.ts";

type Options = ZooKeeperCoordinatorOptions;

let folder: TemporaryFolder;
let authority: Authority;
let foreign: Authority;
let client: Certificate;
let server: ZooKeeperServer;
let cells = 0;

beforeAll(async () => {
  folder = await temporaryFolder("vouch-zookeeper-tls");
  authority = await newAuthority(folder.path);
  foreign = await newAuthority(folder.path, "foreign");
  client = await authority.issue("vouch");
  server = await startZooKeeper({ tls: { caFile: authority.certFile, own: await authority.issue("zookeeper") } });
});
afterAll(async () => {
  await server?.stop();
  await folder?.remove();
});

const newCell = (): Options => ({ connectString: server.address, root: `/r${++cells}`, cell: "c", sessionMs: 12_000 });
const baseOf = ({ root, cell }: Options): string => `${root}/${cell}`;
const digest = (credentials: string) => ({ auth: { scheme: "digest", credentials } });

function overTls(own: Certificate | null, caFile = authority.certFile, connectString = server.tlsAddress) {
  const { certFile = "", keyFile = "" } = own ?? {};
  return { connectString, tls: new TlsFiles({ prefix: "--zookeeper", caFile, certFile, keyFile }) };
}

const opener = (options: Options) => ({ open: () => openZooKeeperCoordinator(options) }) as CoordinatorCell;
const start = (options: Options, nodeId: string): Promise<TestNode> => TestNode.start(opener(options), nodeId);

async function refusalOf(options: Options): Promise<string> {
  await using node = new TestNode(opener(options), "refused");
  return await node.start().then(() => "started", String);
}

async function expectWarning(options: Options, text: string): Promise<void> {
  await using node = new TestNode(opener(options), "refused");
  node.start().catch(() => undefined);
  await waitUntil(text, () => node.warnings().some((each) => each.includes(text)), WAIT_MS).catch(() => undefined);
  expect(node.warnings()).toContainEqual(expect.stringContaining(text));
}

async function listOpenAccess(owner: Options): Promise<string[]> {
  const credentials = { auth: null, ...owner };
  const paths = await withClient(owner.connectString, (each) => treeOf(each, baseOf(owner)), credentials);
  expect(paths.length).toBeGreaterThan(7);
  return listAnonymousAccess(server.address, paths);
}

const untilProtected = (owner: Options): Promise<void> =>
  waitUntil("protected records", async () => (await listOpenAccess(owner)).length === 0, WAIT_MS);

describe("a message names the cause", () => {
  test("no TLS at a TLS port", () =>
    expectWarning({ ...newCell(), connectString: server.tlsAddress }, "it expects TLS at this port (--zookeeper-tls)"));

  test("TLS at a plain port", () =>
    expectWarning(
      { ...newCell(), ...overTls(client, authority.certFile, server.address) },
      "not speak TLS at this port",
    ));

  test("another authority", () =>
    expectWarning(
      { ...newCell(), ...overTls(client, foreign.certFile) },
      "not signed by an authority in --zookeeper-ca-file",
    ));

  test("no authority", () =>
    expectWarning({ ...newCell(), ...overTls(client, "") }, "name its authority with --zookeeper-ca-file"));

  test("no client certificate", () =>
    expectWarning({ ...newCell(), ...overTls(null) }, "wants a client certificate: expected --zookeeper-cert-file"));

  test("a client certificate of another authority", async () =>
    expectWarning({ ...newCell(), ...overTls(await foreign.issue("vouch")) }, "does not trust CN=foreign"));

  test("a wrong password, another subject, or no credentials", async () => {
    const cell = newCell();
    await using owner = await start({ ...cell, ...digest("vouch:right-one") }, "a");
    const wrong = await refusalOf({ ...cell, ...digest("vouch:wrong-one") });
    expect(wrong).toContain("NO_AUTH: the password or the user of --zookeeper-auth-file or ZOOKEEPER_AUTH is wrong");
    expect(wrong).not.toContain("wrong-one");
    expect(await refusalOf({ ...cell, ...overTls(client) })).toContain("the subject CN=vouch of --zookeeper-cert-file");
    expect(await refusalOf(cell)).toContain("it is protected: expected --zookeeper-auth-file or --zookeeper-cert-file");
    expect(owner.warnings()).toEqual([]);
  });

  test("a server on IPv6 that asks for no certificate takes a password", async () => {
    const own = await authority.issue("zookeeper", { names: "IP:::1" });
    await using lax = await startZooKeeper({
      tls: { caFile: authority.certFile, own, clientAuth: "none", host: "[::1]" },
    });
    const at = (certificate: Certificate | null) => ({
      ...newCell(),
      ...overTls(certificate, authority.certFile, lax.tlsAddress),
    });
    expect(await refusalOf(at(client))).toContain("the server did not ask for the client certificate");
    await using node = await start({ ...at(null), ...digest("vouch:secret") }, "a");
    expect(await node.win()).toBe(1);
    const connectString = lax.tlsAddress.replace("[::1]", "[::ffff:127.0.0.1]");
    await expectWarning({ ...at(null), connectString }, `ZooKeeper ${connectString}: `);
  });
});

describe("folders", () => {
  test("cells of three users share a root, and none can use the records of another", async () => {
    const cell = newCell();
    const owners = [digest("one:secret"), overTls(client), {}].map((each, n) => ({ ...cell, cell: `c${n}`, ...each }));
    await using stack = new AsyncDisposableStack();
    for (const owner of owners) expect(await stack.use(await start(owner, "a")).win()).toBe(1);
    expect([...(await listOpenAccess(owners[0]!)), ...(await listOpenAccess(owners[1]!))]).toEqual([]);
    expect(await refusalOf({ ...owners[0]!, cell: "c1" })).toContain("NO_AUTH");
  });

  test("a chroot below a protected folder works, and its operator keeps access to the cell's folder", async () => {
    const cell = { ...newCell(), connectString: `${server.address}/locked/team`, ...digest("vouch:secret") };
    const base = `/locked/team${baseOf(cell)}`;
    const operator = digest("operator:secret");
    await withClient(
      server.address,
      async (each) => {
        for (const path of ["/locked", "/locked/team", `/locked/team${cell.root}`, base])
          valueOf(await each.create(path, "", "persistent"));
        valueOf(await each.setAcl(base, [...OPEN, ...PROTECTED]));
      },
      operator,
    );
    await using node = await start(cell, "a");
    expect(await node.win()).toBe(1);
    expect(await listAnonymousAccess(server.address, [base, `${base}/epoch`])).toEqual([]);
    expect(valueOf(await withClient(server.address, (each) => each.getChildren(base), operator))).toContain("epoch");
    const report = await inspectZooKeeper({ ...cell, cell: "second" });
    expect(report).toMatchObject({
      cellExists: false,
      missing: [{ permission: "create", path: `/locked/team${cell.root}` }],
    });
  });
});

describe("credentials change", () => {
  test("Z12: an open cell is closed when its last node without the credentials has gone", async () => {
    const cell = newCell();
    const secured = { ...cell, ...digest("vouch:secret") };
    await using old = await start(cell, "old");
    await withClient(server.address, (each) =>
      each.create(`${baseOf(cell)}/topics/of-a-later-release`, "", "persistent"),
    );
    await using a = await start(secured, "a");
    await a.win();
    await using mistyped = await start({ ...cell, ...digest("vouch:secert") }, "mistyped");
    await using b = await start(secured, "b");
    await waitUntil("all to be seen", () => old.members().length === 4 && old.leader()?.nodeId === "a", WAIT_MS);
    expect(old.warnings()).toEqual([]);
    expect(a.warnings()[0]).toBe(
      `anybody can change the records in ${baseOf(cell)}, because these nodes have no credentials for ZooKeeper, or other ones: old`,
    );
    await old.coordinator.close();
    await waitUntil("the warning", () => b.warnings().at(-1)!.endsWith("other ones: mistyped"), WAIT_MS);
    expect(await listOpenAccess(secured)).toEqual(
      expect.arrayContaining(["read", "write", "create", "delete"].map((right) => `${right} ${baseOf(cell)}/epoch`)),
    );
    await mistyped.coordinator.close();
    await untilProtected(secured);
    await b.coordinator.changePauses((record) => record);
    expect(await listOpenAccess(secured)).toEqual([]);
  });

  test("all records of a cell with 250 topics become protected", async () => {
    const cell = newCell();
    await (await start(cell, "old")).coordinator.close();
    const paths = Array.from({ length: 250 }, (_, number) => `${baseOf(cell)}/topics/t${number}`);
    await withClient(server.address, (each) => Promise.all(paths.map((path) => each.create(path, "", "persistent"))));
    const owner = { ...cell, ...digest("vouch:secret") };
    await using node = await start(owner, "a");
    expect(await inspectZooKeeper(owner)).toMatchObject({ missing: [], unprotected: [] });
    expect(node.warnings()).toEqual([]);
  });

  test.each([
    ["a password", async () => [digest("vouch:old"), digest("vouch:old\r\nvouch:new"), digest("vouch:new")]],
    [
      "a subject",
      async () => {
        const next = overTls(await authority.issue("renamed"));
        const bridge = digest("bridge:secret");
        return [overTls(client), { ...overTls(client), ...bridge }, { ...next, ...bridge }, next];
      },
    ],
  ])("%s is replaced in rolling restarts, and the former credentials lose all access", async (_, stepsOf) => {
    const cell = newCell();
    const steps = (await stepsOf()).map((step) => ({ ...cell, ...step }));
    await using stack = new AsyncDisposableStack();
    const nodes: TestNode[] = [];
    for (const step of steps) {
      for (const index of [0, 1]) {
        expect(nodes[index]?.warnings().filter((text) => text.includes("NO_AUTH")) ?? []).toEqual([]);
        await nodes[index]?.coordinator.close();
        nodes[index] = stack.use(await start(step, `n${index}`));
        if (nodes.length === 2) await nodes[1 - index]!.coordinator.changePauses((record) => record);
        if (nodes.length === 2) await nodes[1 - index]!.win();
      }
    }
    const last = steps.at(-1)!;
    const paths = await withClient(last.connectString, (each) => treeOf(each, baseOf(cell)), { auth: null, ...last });
    const read = await withClient(
      steps[0]!.connectString,
      (each) => Promise.all(paths.map((path) => each.getData(path))),
      { auth: null, ...steps[0] },
    );
    expect(paths.filter((_path, index) => read[index]!.kind === "ok")).toEqual([]);
    expect(await listOpenAccess(last)).toEqual([]);
  });

  test("a certificate with another subject is reported, and the node goes on when the correct one is back", async () => {
    const own = { certFile: join(folder.path, "own.crt"), keyFile: join(folder.path, "own.key") };
    const put = (from: Certificate): void => {
      copyFileSync(from.certFile, own.certFile);
      copyFileSync(from.keyFile, own.keyFile);
    };
    put(client);
    await using node = await start({ ...newCell(), ...overTls(own) }, "a");
    put(await authority.issue("other"));
    await server.restart();
    await waitUntil("the cause", () => node.warnings().some((text) => text.includes("the subject CN=other")), 60_000);
    put(await authority.issue("vouch"));
    expect(await node.win()).toBe(1);
  });
});

test("an inspection reports what a node could do, and changes nothing", async () => {
  const cell = newCell();
  const owner = { ...cell, ...digest("vouch:secret") };
  const base = baseOf(cell);
  expect(await inspectZooKeeper(owner)).toEqual({
    isReachable: true,
    path: base,
    hasCredentials: true,
    cellExists: false,
    missing: [],
    unprotected: [],
  });
  expect(valueOf(await withClient(server.address, (each) => each.exists(cell.root)))).toBe(false);

  await (await start(cell, "a")).coordinator.close();
  const contents = () =>
    withClient(server.address, async (each) =>
      Promise.all(
        (await treeOf(each, base)).map(async (path) => [path, await each.getData(path), await each.getAcl(path)]),
      ),
    );
  const before = await contents();
  const unprotected = expect.arrayContaining([base, `${base}/epoch`]);
  expect(await inspectZooKeeper(owner)).toMatchObject({ cellExists: true, missing: [], unprotected });
  expect(await contents()).toEqual(before);

  await (await start(owner, "a")).coordinator.close();
  expect(await inspectZooKeeper(owner)).toMatchObject({ missing: [], unprotected: [] });
  const wrong = { permission: "read", path: base, cause: expect.stringContaining("password") };
  expect(await inspectZooKeeper({ ...cell, ...digest("vouch:guess") })).toMatchObject({
    missing: expect.arrayContaining([wrong]),
  });
  await withClient(
    server.address,
    (each) => each.setAcl(`${base}/epoch`, [{ ...PROTECTED[0]!, permissions: 1 }]),
    owner,
  );
  expect(await inspectZooKeeper(owner)).toMatchObject({ missing: [{ permission: "write", path: `${base}/epoch` }] });
  expect(await inspectZooKeeper({ ...cell, ...overTls(null), sessionMs: 6_000 })).toEqual({
    isReachable: false,
    causes: [expect.stringContaining("wants a client certificate")],
  });
});
