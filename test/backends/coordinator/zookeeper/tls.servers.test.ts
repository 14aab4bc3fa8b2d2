import { expect, test } from "bun:test";
import { nodeOptions } from "../../../../src/config/option-table.ts";
import { loadOptions } from "../../../../src/config/load.ts";
import { openCoordinator } from "../../../../src/node/lifecycle/backends.ts";
import { memberInfo } from "../../conformance/coordinator-spec.ts";
import { listAnonymousAccess } from "../../conformance/zookeeper-client.ts";
import { newAuthority } from "../../../support/certificates.ts";
import { temporaryFolder } from "../../../support/servers/processes.ts";
import { startZooKeeper } from "../../../support/servers/zookeeper.ts";

test("a node with a client certificate wins an election over TLS, and a stranger cannot access its records", async () => {
  await using stack = new AsyncDisposableStack();
  const folder = stack.adopt(await temporaryFolder("vouch-zookeeper-tls"), (each) => each.remove());
  const authority = await newAuthority(folder.path);
  const own = await authority.issue("zookeeper");
  const client = await authority.issue("vouch");
  const server = stack.use(await startZooKeeper({ tls: { caFile: authority.certFile, own } }));
  const environment = {
    ZOOKEEPER_CONNECT: server.tlsAddress,
    ZOOKEEPER_CA_FILE: authority.certFile,
    ZOOKEEPER_CERT_FILE: client.certFile,
    ZOOKEEPER_KEY_FILE: client.keyFile,
  };
  const { values } = loadOptions(nodeOptions, { argv: ["--session-ms", "60000"], environment });
  const coordinator = stack.adopt(
    openCoordinator(values, () => undefined),
    (each) => each.close(),
  );
  await coordinator.start(memberInfo("a"), () => undefined);
  expect(await coordinator.compete(0)).toEqual({ outcome: "won", epoch: 1 });
  const paths = ["", "/epoch", "/leader", "/members", "/members/a"].map((path) => `/vouch/default${path}`);
  expect(await listAnonymousAccess(server.address, paths)).toEqual([]);
});
