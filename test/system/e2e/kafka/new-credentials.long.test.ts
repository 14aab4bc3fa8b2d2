import { afterAll, expect, test } from "bun:test";
import { readFileSync } from "node:fs";
import { type Authority, newAuthority } from "../../../support/certificates.ts";
import { TICK_MS } from "../../../support/cluster-servers.ts";
import { NODE_USER, SecuredJob, SENDER_USER } from "../../../support/secured-job.ts";
import { startSecuredKafka } from "../../../support/servers/secured-kafka.ts";
import { secretOf } from "../../../support/servers/token-service.ts";
import { startZooKeeper } from "../../../support/servers/zookeeper.ts";

const ROLE_SESSIONS = Array.from({ length: 500 }, (_, index) => `role-${index}`);
const properties = {
  "connections.max.reauth.ms": "6000",
  "super.users": ["ANONYMOUS", ...ROLE_SESSIONS].map((user) => `User:${user}`).join(";"),
};

const [secured, zookeeper] = await Promise.all([
  startSecuredKafka({ users: [NODE_USER, SENDER_USER], properties }),
  startZooKeeper({ tickMs: TICK_MS }),
]);
afterAll(() => Promise.all([secured[Symbol.asyncDispose](), zookeeper.stop()]));

const { authority, tokens } = secured;
const SASL = { kafkaBrokers: secured.saslBrokers, kafkaCaFile: authority.certFile };
const newJob = (): Promise<SecuredJob> => new SecuredJob(secured, zookeeper.address).prepare();
const read = (path: string): string => readFileSync(path, "utf8");

async function alarmsOf({ nodes }: SecuredJob): Promise<string[]> {
  const statuses = await Promise.all(nodes.map((node) => node.status()));
  return statuses.flatMap((status) => status?.raised!.map(({ alarm, message }) => `${alarm}: ${message}`) ?? []);
}

function alarm(job: SecuredJob, cause: RegExp): Promise<void> {
  return job.until(`the alarm ${cause}`, async () => (await alarmsOf(job)).some((text) => cause.test(text)));
}

async function healed(job: SecuredJob): Promise<void> {
  await job.progress();
  await job.until("no alarm", async () => !(await alarmsOf(job)).some((text) => /^(kafka-login|file):/.test(text)));
}

test("tokens expire under load without a failed request; an outage of their service shows, and heals", async () => {
  await using job = await newJob();
  tokens.lifetimeS = 8;
  const options = (user: string): object => ({
    ...SASL,
    kafkaSaslMechanism: "oauthbearer",
    kafkaOauthTokenUrl: tokens.url,
    kafkaOauthCaFile: authority.certFile,
    kafkaOauthClientId: user,
    kafkaOauthClientSecret: secretOf(user),
  });
  await job.start(options(NODE_USER), 2);
  await using client = job.client(options(SENDER_USER));
  {
    await using _ = job.load(client);
    await job.progress();
    // Three processes renew every 4 s, so the first tokens have long expired by then.
    const goal = tokens.issued.length + 15;
    await job.until("more tokens", () => tokens.issued.length >= goal);
    await job.progress();
    for (const node of job.nodes) expect(node.log()).not.toMatch(/authentication failed|Closed connection|SASL/);

    tokens.fault = () => new Response("", { status: 503 });
    await alarm(job, /^kafka-login: .*gave no token: HTTP 503/);
    await job.until("the last token's end", () => job.nodes.every((node) => /authentication failed/.test(node.log())));
    tokens.fault = null;
    await healed(job);
  }
  await job.expectEachOnce();
});

test("each new token has another principal: the connections are replaced without a failed request", async () => {
  await using job = await newJob();
  let count = 0;
  tokens.lifetimeS = 8;
  tokens.fault = () => Response.json({ access_token: tokens.token(ROLE_SESSIONS[count++]!), token_type: "Bearer" });
  using _service = { [Symbol.dispose]: () => void (tokens.fault = null) };
  const options = {
    ...SASL,
    kafkaSaslMechanism: "oauthbearer",
    kafkaOauthTokenUrl: tokens.url,
    kafkaOauthCaFile: authority.certFile,
    kafkaOauthClientId: NODE_USER,
    kafkaOauthClientSecret: secretOf(NODE_USER),
  };
  const node = await job.start(options);
  await using client = job.client(options);
  {
    await using _ = job.load(client);
    await job.progress();
    const goal = count + 12;
    await job.until("more tokens", () => count >= goal);
    await job.progress();
  }
  expect(
    node.log().match(/.*(authentication failed|kafka-login|Closed connection|Connection error|cannot be read).*/g),
  ).toBeNull();
  await job.expectEachOnce();
});

test("a password that is changed at the broker shows with its cause, and heals when its file is mended", async () => {
  await using job = await newJob();
  const scram = { ...SASL, kafkaSaslMechanism: "scram-sha-512" };
  const kafkaSaslPasswordFile = job.file("password", secretOf(NODE_USER));
  await job.start({ ...scram, kafkaSaslUsername: NODE_USER, kafkaSaslPasswordFile }, 2);
  await using client = job.client({
    ...scram,
    kafkaSaslUsername: SENDER_USER,
    kafkaSaslPassword: secretOf(SENDER_USER),
  });
  {
    await using _ = job.load(client);
    await job.progress();
    await secured.setScramPassword(NODE_USER, "hush-new");
    await alarm(job, /^kafka-login: .*the broker refused user node or its password/);
    await job.until("the group's end", () =>
      job.nodes.every((node) => / cannot be read: .*refused user/.test(node.log())),
    );
    job.file("password", "hush-new\n");
    await healed(job);
  }
  await job.expectEachOnce();
});

test("the client certificates and the authority are replaced under load: nothing is lost or runs twice", async () => {
  await using job = await newJob();
  const next = await newAuthority(secured.folder, "next");
  const trust = (...all: Authority[]): string => job.file("ca.pem", all.map(({ certFile }) => read(certFile)).join(""));
  const renew = async (user: string, signer: Authority): Promise<object> => {
    const { certFile, keyFile } = await signer.issue(user);
    return {
      kafkaCertFile: job.file(`${user}.crt`, read(certFile)),
      kafkaKeyFile: job.file(`${user}.key`, read(keyFile)),
    };
  };
  const common = { kafkaBrokers: secured.mutualBrokers, kafkaCaFile: trust(authority) };
  await job.start({ ...common, ...(await renew(NODE_USER, authority)) }, 2);
  await using client = job.client({ ...common, ...(await renew(SENDER_USER, authority)) });
  {
    await using _ = job.load(client);
    await job.progress();
    job.file("ca.pem", "");
    await alarm(job, /^file: --kafka-ca-file .*got an empty file/);
    await job.progress();

    // In the right order. The broker's restart ends every connection, and it then refuses the old certificates.
    trust(authority, next);
    for (const user of [NODE_USER, SENDER_USER]) await renew(user, next);
    await secured.changeAuthority(next);
    trust(next);
    await healed(job);

    // In the wrong order: the broker first.
    await secured.changeAuthority(authority);
    await alarm(job, /^kafka-login: .*not signed by an authority in --kafka-ca-file/);
    trust(authority);
    await alarm(job, /^kafka-login: .*refused the client certificate.* CN=next/);
    for (const user of [NODE_USER, SENDER_USER]) await renew(user, authority);
    await healed(job);
  }
  await job.expectEachOnce();
});
