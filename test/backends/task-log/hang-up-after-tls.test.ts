/** A broker that refuses a client certificate can hang up just like one that stops. */
import { expect, test } from "bun:test";
import { readFileSync } from "node:fs";
import type { AddressInfo } from "node:net";
import { createServer } from "node:tls";
import { TlsFiles } from "../../../src/util/files/tls-files.ts";
import { BrokerHealth } from "../../../src/backends/task-log/kafka/client/broker-health.ts";
import { createClient } from "../../../src/backends/task-log/kafka/client/client.ts";
import { newCluster } from "../../../src/backends/task-log/kafka/client/kafkajs-hooks.ts";
import { newAuthority } from "../../support/certificates.ts";
import { temporaryFolder } from "../../support/servers/processes.ts";

test("a broker that has worked must hang up again after the TLS handshake before the certificate is blamed", async () => {
  await using stack = new AsyncDisposableStack();
  const folder = await temporaryFolder("vouch-cause");
  stack.defer(() => folder.remove());
  const authority = await newAuthority(folder.path);
  const own = await authority.issue("node");
  const server = createServer({ cert: readFileSync(own.certFile), key: readFileSync(own.keyFile) }, (socket) =>
    socket.on("error", () => undefined).once("data", () => socket.end()),
  );
  await new Promise<void>((resolve) => server.listen(0, "127.0.0.1", resolve));
  stack.defer(() => void server.close());
  const { port } = server.address() as AddressInfo;
  const brokers = [`127.0.0.1:${port}`];
  const tls = new TlsFiles({ ...own, prefix: "--kafka", caFile: authority.certFile }, () => undefined);
  const refusalsAfterConnecting = async (health: BrokerHealth): Promise<readonly string[]> => {
    const client = createClient({ brokers, clientId: "test", tls, health }, () => undefined);
    stack.defer(() => client.closeSockets());
    const { brokerPool, connectionPoolBuilder } = newCluster(client.kafka);
    const connectionPool = await connectionPoolBuilder.build({ host: "127.0.0.1", port });
    const broker = brokerPool.createBroker({ connectionPool, logger: client.kafka.logger() });
    expect(await broker.connect().catch((error: unknown) => error)).toBeInstanceOf(Error);
    return health.refusals;
  };
  const blamed = [expect.stringContaining("refused the client certificate")];

  const health = new BrokerHealth(brokers);
  expect(await refusalsAfterConnecting(health)).toEqual(blamed);
  for (let restarts = 0; restarts < 2; restarts++) {
    health.recordAccepted(brokers[0]!);
    expect(await refusalsAfterConnecting(health)).toEqual([]);
  }
  expect(await refusalsAfterConnecting(health)).toEqual(blamed);
});
