import { afterAll, expect, test } from "bun:test";
import { createPrivateKey } from "node:crypto";
import { readFileSync } from "node:fs";
import { networkInterfaces } from "node:os";
import { runInNode } from "../../../sdk/client/in-node.ts";
import { newAuthority } from "../../../support/certificates.ts";
import { TICK_MS } from "../../../support/cluster-servers.ts";
import { NODE_USER, SecuredJob, SENDER_USER } from "../../../support/secured-job.ts";
import { freePorts } from "../../../support/servers/processes.ts";
import { startSecuredKafka } from "../../../support/servers/secured-kafka.ts";
import { secretOf, TokenService } from "../../../support/servers/token-service.ts";
import { startZooKeeper } from "../../../support/servers/zookeeper.ts";
import { vouch } from "../../../support/vouch-command.ts";

const hasIpv6 = Object.values(networkInterfaces()).some((all) => all?.some(({ address }) => address === "::1"));
const otherHost = hasIpv6 ? "[::1]" : "127.0.0.1";
const [otherPort = 0, misleadingPort = 0, closedPort = 0] = await freePorts(3);
const [secured, zookeeper] = await Promise.all([
  startSecuredKafka({
    users: [NODE_USER, SENDER_USER],
    listeners: {
      OTHER: { protocol: "SSL", host: otherHost, port: otherPort },
      MISLEADING: { protocol: "PLAINTEXT", port: misleadingPort, advertised: `127.0.0.1:${closedPort}` },
    },
    properties: {
      "listener.name.other.ssl.client.auth": "required",
    },
  }),
  startZooKeeper({ tickMs: TICK_MS }),
]);
afterAll(() => Promise.all([secured[Symbol.asyncDispose](), zookeeper.stop()]));

const { authority, tokens } = secured;
const foreign = await newAuthority(secured.folder, "foreign");
const newJob = (): SecuredJob => new SecuredJob(secured, zookeeper.address);
const kafkaCaFile = authority.certFile;
const SASL = { kafkaBrokers: secured.saslBrokers, kafkaCaFile };
const OAUTH = { ...SASL, kafkaSaslMechanism: "oauthbearer" };

type Way = (user: string, job: SecuredJob) => object | Promise<object>;

async function certificate(user: string, signer = authority, days = 30) {
  const { certFile, keyFile } = await signer.issue(user, { days });
  return { kafkaBrokers: secured.mutualBrokers, kafkaCaFile, kafkaCertFile: certFile, kafkaKeyFile: keyFile };
}

const encryptedKey: Way = async (user, job) => {
  const options = await certificate(user);
  const form = { type: "pkcs8", format: "pem", cipher: "aes-256-cbc", passphrase: secretOf(user) } as const;
  const kafkaKeyFile = job.file(`${user}.key`, createPrivateKey(readFileSync(options.kafkaKeyFile)).export(form));
  return { ...options, kafkaKeyFile, kafkaKeyPassword: secretOf(user) };
};

const password = (kafkaSaslMechanism: string, user: string, kafkaSaslPassword = secretOf(user)) => {
  return { ...SASL, kafkaSaslMechanism, kafkaSaslUsername: user, kafkaSaslPassword };
};

const clientCredentials = (user: string) => ({
  ...OAUTH,
  kafkaOauthTokenUrl: tokens.url,
  kafkaOauthCaFile: kafkaCaFile,
  kafkaOauthClientId: user,
  kafkaOauthClientSecret: secretOf(user),
  kafkaOauthExtensions: "logicalCluster=lkc-1,identityPoolId=pool-1",
});

const tokenFile = (job: SecuredJob, token: string): object => ({
  ...OAUTH,
  kafkaOauthTokenFile: job.file(`token-${tokens.issued.length}`, token),
});

const WAYS: Readonly<Record<string, Way>> = {
  "a client certificate": (user) => certificate(user),
  "an encrypted key, over IPv6 if the machine has it": async (user, job) => ({
    ...(await encryptedKey(user, job)),
    kafkaBrokers: `${otherHost}:${otherPort}`,
  }),
  PLAIN: (user) => password("plain", user),
  "SCRAM-SHA-256": (user) => password("scram-sha-256", user),
  "SCRAM-SHA-512": (user) => password("scram-sha-512", user),
  "client credentials": clientCredentials,
  "a token file": (user, job) => tokenFile(job, tokens.token(user)),
  "a token module": (user, job) => ({
    ...OAUTH,
    kafkaOauthProvider: job.file(`${user}.mjs`, `export default async () => "${tokens.token(user)}";`),
  }),
};

test.each(Object.keys(WAYS))("%s: a node, produce and the client do the job with the documented ACLs", async (way) => {
  await using job = await newJob().prepare();
  const options = await WAYS[way]!(NODE_USER, job);
  expect(await job.doctor(options)).toMatchObject({ code: 0, out: expect.stringContaining("has 16 of 16 ACLs") });
  const node = await job.start(options);
  const sender = await WAYS[way]!(SENDER_USER, job);
  await using client = job.client(sender);
  await job.send(client, 50);
  await job.send(client, 1, "retries");
  const config = job.file("sender.json", JSON.stringify(sender));
  const produced = await vouch(["produce", job.name, "-", "--config", config], '{"id":"dies","value":"dies"}');
  expect(produced).toMatchObject({ code: 0 });
  const program = `const client = createClient(${JSON.stringify(sender)});
    return client.send("${job.name}", "works", { id: "t0" }).finally(client.close);`;
  expect(await runInNode(secured.folder, "cjs", program, { NODE_NO_WARNINGS: "1" })).toEqual({ id: "t0" });

  await job.until("the dead letter", async () => (await job.count(`${job.name}.dead`)) > 0);
  expect(await job.count(`${job.name}.later`)).toBeGreaterThanOrEqual(2);
  await job.expectEachOnce();
  expect(node.log()).not.toMatch(/authoriz|lacks the ACL|authentication failed/i);
});

test("the authorizer refuses a user without ACLs", async () => {
  await using job = await newJob().prepare();
  await using client = job.client({ ...OAUTH, kafkaOauthProvider: () => tokens.token("stranger") });
  expect(await client.send(job.name, 1).catch(String)).toContain("Not authorized");
});

const TLS = { kafkaBrokers: secured.tlsBrokers };
const ENDS = "ends";
const WAITS = "waits";

const WRONG: readonly [what: string, then: string, message: string, options: Way][] = [
  ["no authority", WAITS, "name its authority with --kafka-ca-file", () => ({ ...TLS, kafkaTls: true })],
  [
    "another authority",
    WAITS,
    "not signed by an authority in --kafka-ca-file",
    () => ({ ...TLS, kafkaCaFile: foreign.certFile }),
  ],
  [
    "another name of the broker",
    WAITS,
    "the server's certificate is for another name",
    () => ({ kafkaBrokers: secured.tlsBrokers.replace("127.0.0.1", "localhost"), kafkaCaFile }),
  ],
  [
    "no client certificate",
    WAITS,
    "wants a client certificate: expected --kafka-cert-file",
    () => ({ kafkaBrokers: secured.mutualBrokers, kafkaCaFile }),
  ],
  ["a foreign client certificate", WAITS, "does not trust CN=foreign", (user) => certificate(user, foreign)],
  ["an expired client certificate", ENDS, "CN=node expired at", (user) => certificate(user, authority, -1)],
  [
    "a wrong password of the key",
    ENDS,
    "--kafka-key-password-file does not decrypt the key",
    async (user, job) => ({ ...(await encryptedKey(user, job)), kafkaKeyPassword: "hush" }),
  ],
  ["a wrong PLAIN password", ENDS, "refused user node or its password", (user) => password("plain", user, "hush")],
  ["a wrong SCRAM password", ENDS, "refused user node or its", (user) => password("scram-sha-512", user, "hush")],
  [
    "a wrong client secret",
    ENDS,
    "it refused client node (HTTP 401: invalid_client",
    (user) => ({ ...clientCredentials(user), kafkaOauthClientSecret: "hush" }),
  ],
  [
    "a token for another audience",
    ENDS,
    '"aud":"other"',
    (user) => ({ ...clientCredentials(user), kafkaOauthAudience: "other" }),
  ],
  [
    "a token with another signature",
    ENDS,
    "the broker refused the token of --kafka-oauth-token-file",
    (user, job) => {
      using other = new TokenService();
      tokens.issued.push(other.token(user));
      return tokenFile(job, other.issued[0]!);
    },
  ],
  ["an expired token", WAITS, " expired at 1970", (user, job) => tokenFile(job, tokens.token(user, { exp: 1 }))],
  ["no TLS at a TLS port", WAITS, "the broker speaks TLS at this port: expected --kafka-tls", () => TLS],
  [
    "TLS at a plain port",
    WAITS,
    "does not speak TLS at this port",
    () => ({ kafkaBrokers: secured.kafka.brokers, kafkaCaFile }),
  ],
  ["no SASL at a SASL port", WAITS, "the broker probably wants SASL at this port", () => SASL],
  [
    "SASL at a port without",
    ENDS,
    "does not ask for SASL at this port",
    (user) => ({ ...password("plain", user), ...TLS }),
  ],
  [
    "a mechanism that is not offered",
    ENDS,
    "does not offer this mechanism: expected plain, got --kafka-sasl-mechanism scram-sha-256",
    (user) => ({ ...password("scram-sha-256", user), kafkaCaFile: "", kafkaBrokers: secured.kafka.saslBrokers }),
  ],
  ["ZooKeeper's port", WAITS, "is this port ZooKeeper's", () => ({ kafkaBrokers: zookeeper.address })],
  [
    "an advertised address that cannot be reached",
    WAITS,
    "which this machine cannot reach; if that broker runs, look at its advertised.listeners",
    () => ({ kafkaBrokers: `127.0.0.1:${misleadingPort}` }),
  ],
];

test.each(WRONG)(
  "%s: the node %s; it and doctor name the cause, and show no secret",
  async (_, then, message, options) => {
    await using job = await newJob().prepare();
    const wrong = await options(NODE_USER, job);
    const { code, out, err } = await job.doctor(wrong);
    expect({ code, out }).toEqual({ code: 1, out: expect.stringContaining(message) });
    expect(out + err).not.toMatch(/hush|PRIVATE KEY-----|eyJ/);
    const node = await job.start(wrong);
    await job.until(message, () => node.log().replaceAll('\\"', '"').includes(message), true);
    if (then === ENDS) expect(await node.exited).toBeGreaterThan(0);
    else await job.until("the cause in /readyz", async () => (await node.readyz()).text.includes(message));
    await job.expectNoSecret();
  },
);

test("a node waits at its start for a token service that is down", async () => {
  await using job = await newJob().prepare();
  tokens.fault = () => new Response("", { status: 503 });
  const node = await job.start(clientCredentials(NODE_USER));
  await job.until("the cause", async () => (await node.readyz()).text.includes("gave no token: HTTP 503"));
  tokens.fault = null;
  await using client = job.client(clientCredentials(SENDER_USER));
  await job.send(client, 10);
  await job.expectEachOnce();
});
