/**
 * One broker with a listener for each way to authenticate, and an authorizer that denies by default. A user has the
 * same name on all listeners. The user of `brokers` and of `tlsBrokers` is ANONYMOUS, who may do everything.
 */
import { pbkdf2Sync, randomBytes } from "node:crypto";
import { readFileSync, writeFileSync } from "node:fs";
import { connect } from "node:net";
import { join } from "node:path";
import { type AclEntry, AclOperationTypes, AclPermissionTypes, AclResourceTypes, ResourcePatternTypes } from "kafkajs";
import { type Acl as DocumentedRight, listRequiredAcls } from "../../../src/backends/task-log/acls.ts";
import { type Authority, newAuthority } from "../certificates.ts";
import { adminOf } from "../foreign-client.ts";
import { withFreshPorts } from "./java.ts";
import { type KafkaOptions, type KafkaServer, startKafka } from "./kafka.ts";
import { freePorts, temporaryFolder } from "./processes.ts";
import { AUDIENCE, ISSUER, secretOf, TokenService } from "./token-service.ts";

const SECURITY = "org.apache.kafka.common.security";
const SCRAM_ITERATIONS = 4_096;
const ALTER_USER_SCRAM_CREDENTIALS = 51;

export type Operation = "READ" | "WRITE" | "CREATE" | "DELETE" | "DESCRIBE" | "DESCRIBE_CONFIGS";
export type AclRule = readonly [operation: Operation, type: "TOPIC" | "GROUP", name: string];

export interface SecuredKafka extends AsyncDisposable {
  /** Its `saslBrokers` has no TLS, and offers only PLAIN. */
  readonly kafka: KafkaServer;
  /** Is deleted with the broker. */
  readonly folder: string;
  /** Has signed the broker and the token service. `issue(user)` gives a client certificate. */
  readonly authority: Authority;
  readonly tokens: TokenService;
  readonly tlsBrokers: string;
  /** Wants a client certificate. */
  readonly mutualBrokers: string;
  /** SASL_SSL with PLAIN, SCRAM-SHA-256, SCRAM-SHA-512 and OAUTHBEARER. */
  readonly saslBrokers: string;
  /** Returns a function that removes these ACLs again. */
  allow(user: string, rights: readonly AclRule[]): Promise<() => Promise<void>>;
  setScramPassword(user: string, password: string): Promise<void>;
  /** Restarts the broker. It then has a certificate of this authority, and trusts no other. */
  changeAuthority(authority: Authority): Promise<void>;
}

export interface SecuredKafkaOptions extends Pick<KafkaOptions, "properties" | "listeners"> {
  /** The password of each, and its secret at the token service, is `secretOf(user)`. */
  readonly users: readonly string[];
}

/** The ACLs that docs/operate/security.md lists for a node that creates its own topics. `cell`: the coordinator's topic, if any. */
export function documentedAcls(topic: string, group: string, cell: readonly string[] = []): DocumentedRight[] {
  const [later, deadLetters, journal] = [
    [`${topic}.later`],
    [`${topic}.dead`, `${topic}.parked`],
    [`${group}.journal`],
  ];
  const names = { tasks: [topic], later, deadLetters, journal, cell, group: [group], destinations: [], failures: [] };
  return listRequiredAcls("node", { ...names, initial: [], marked: [topic] }).filter(({ type }) => type !== "cluster");
}

export function aclOf({ operation, type, name }: DocumentedRight): AclRule {
  const constant = (word: string): string => word.replace(/(?<=.)[A-Z]/g, "_$&").toUpperCase();
  return [constant(operation) as Operation, constant(type) as AclRule[1], name];
}

export function nodeAcls(topic: string, group: string, cell: readonly string[] = []): AclRule[] {
  return documentedAcls(topic, group, cell).map(aclOf);
}

export async function startSecuredKafka(options: SecuredKafkaOptions): Promise<SecuredKafka> {
  await using stack = new AsyncDisposableStack();
  const folder = await temporaryFolder("vouch-secured");
  stack.defer(() => folder.remove());
  const authority = await newAuthority(folder.path);
  const tokens = stack.use(new TokenService(await authority.issue("tokens")));
  writeFileSync(join(folder.path, "jwks.json"), JSON.stringify(tokens.keySet));
  await writeStores(folder.path, authority);
  let [tls, mutual, sasl] = [0, 0, 0];
  const kafka = stack.use(
    await withFreshPorts(async () => {
      [tls = 0, mutual = 0, sasl = 0] = await freePorts(3);
      return startKafka({
        users: Object.fromEntries(options.users.map((user) => [user, secretOf(user)])),
        listeners: {
          TLS: { protocol: "SSL", port: tls },
          MUTUAL: { protocol: "SSL", port: mutual },
          LOGIN: { protocol: "SASL_SSL", port: sasl },
          ...options.listeners,
        },
        properties: { ...properties(folder.path, options.users), ...options.properties },
        javaFlags: [`-Dorg.apache.kafka.sasl.oauthbearer.allowed.urls=file://${folder.path}/jwks.json`],
      });
    }),
  );
  for (const user of options.users) await setScramPassword(kafka, user, secretOf(user));
  const running = stack.move();
  return {
    kafka,
    folder: folder.path,
    authority,
    tokens,
    tlsBrokers: `127.0.0.1:${tls}`,
    mutualBrokers: `127.0.0.1:${mutual}`,
    saslBrokers: `127.0.0.1:${sasl}`,
    allow: (user, rights) => allow(kafka, user, rights),
    setScramPassword: (user, password) => setScramPassword(kafka, user, password),
    async changeAuthority(next) {
      await writeStores(folder.path, next);
      await kafka.restart();
    },
    [Symbol.asyncDispose]: () => running.disposeAsync(),
  };
}

async function writeStores(folder: string, authority: Authority): Promise<void> {
  const { keyFile, certFile } = await authority.issue("broker", { names: "IP:127.0.0.1,IP:::1" });
  writeFileSync(join(folder, "keystore.pem"), readFileSync(keyFile, "utf8") + readFileSync(certFile, "utf8"));
  writeFileSync(join(folder, "truststore.pem"), readFileSync(authority.certFile));
}

function properties(folder: string, users: readonly string[]): Record<string, string> {
  const passwords = users.map((user) => ` user_${user}="${secretOf(user)}"`).join("");
  const login = "listener.name.login";
  return {
    "broker.session.timeout.ms": "6000",
    "authorizer.class.name": "org.apache.kafka.metadata.authorizer.StandardAuthorizer",
    "super.users": "User:ANONYMOUS",
    "ssl.keystore.type": "PEM",
    "ssl.keystore.location": join(folder, "keystore.pem"),
    "ssl.truststore.type": "PEM",
    "ssl.truststore.location": join(folder, "truststore.pem"),
    "ssl.principal.mapping.rules": "RULE:^CN=(.*)$/$1/",
    "listener.name.mutual.ssl.client.auth": "required",
    [`${login}.sasl.enabled.mechanisms`]: "PLAIN,SCRAM-SHA-256,SCRAM-SHA-512,OAUTHBEARER",
    [`${login}.plain.sasl.jaas.config`]: `${SECURITY}.plain.PlainLoginModule required${passwords};`,
    [`${login}.scram-sha-256.sasl.jaas.config`]: `${SECURITY}.scram.ScramLoginModule required;`,
    [`${login}.scram-sha-512.sasl.jaas.config`]: `${SECURITY}.scram.ScramLoginModule required;`,
    [`${login}.oauthbearer.sasl.jaas.config`]: `${SECURITY}.oauthbearer.OAuthBearerLoginModule required;`,
    [`${login}.oauthbearer.sasl.server.callback.handler.class`]: `${SECURITY}.oauthbearer.OAuthBearerValidatorCallbackHandler`,
    // Without this class, Kafka 4.1 accepts a token with any signature.
    "sasl.oauthbearer.jwt.validator.class": `${SECURITY}.oauthbearer.BrokerJwtValidator`,
    "sasl.oauthbearer.jwks.endpoint.url": `file://${folder}/jwks.json`,
    "sasl.oauthbearer.expected.audience": AUDIENCE,
    "sasl.oauthbearer.expected.issuer": ISSUER,
  };
}

/** The broker applies a change a moment after the controller has responded. */
export async function allow(
  kafka: KafkaServer,
  user: string,
  rights: readonly AclRule[],
): Promise<() => Promise<void>> {
  const acl = rights.map(([operation, type, resourceName]): AclEntry => ({
    resourceType: AclResourceTypes[type],
    resourceName,
    resourcePatternType: ResourcePatternTypes.LITERAL,
    principal: `User:${user}`,
    host: "*",
    operation: AclOperationTypes[operation],
    permissionType: AclPermissionTypes.ALLOW,
  }));
  const change = async (exists: boolean): Promise<void> => {
    await using admin = await adminOf({ kafka });
    await (exists ? admin.createAcls({ acl }) : admin.deleteAcls({ filters: acl }));
    for (const entry of acl)
      while ((await admin.describeAcls(entry)).resources.length > 0 !== exists) await Bun.sleep(20);
  };
  await change(true);
  return () => change(false);
}

/** kafkajs lacks this request. One request may name a user only once. */
async function setScramPassword({ port }: KafkaServer, user: string, password: string): Promise<void> {
  const compact = (bytes: Buffer): number[] => [bytes.length + 1, ...bytes];
  const int32 = (value: number): number[] => [24, 16, 8, 0].map((shift) => (value >> shift) & 0xff);
  for (const [mechanism, bits] of [256, 512].entries()) {
    const salt = randomBytes(16);
    const salted = pbkdf2Sync(password, salt, SCRAM_ITERATIONS, bits / 8, `sha${bits}`);
    const [noClientId, noTags, noDeletions, oneUpsertion] = [[0, 0], 0, 1, 2];
    const request = [
      [int32(ALTER_USER_SCRAM_CREDENTIALS << 16), int32(1), noClientId, noTags, noDeletions, oneUpsertion],
      [compact(Buffer.from(user)), mechanism + 1, int32(SCRAM_ITERATIONS), compact(salt), compact(salted)],
      [noTags, noTags],
    ].flat(2);
    const socket = connect(port, "127.0.0.1");
    socket.write(Buffer.from([...int32(request.length), ...request]));
    const answer = await new Promise<Buffer>((resolve, reject) => socket.on("data", resolve).on("error", reject));
    socket.destroy();
    const code = answer.readInt16BE(15 + Buffer.byteLength(user)); // behind the header, the throttle time and the name
    if (code !== 0) throw new Error(`the broker refuses the password of ${user}: error ${code}`);
  }
}
