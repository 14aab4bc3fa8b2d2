import { expect, test } from "bun:test";
import { createClient } from "../../src/sdk/client/index.ts";
import { clientSettings } from "../../src/sdk/client/options.ts";
import { produceCommand } from "../../src/cli/produce/produce.ts";
import { kafkaOptions } from "../../src/config/kafka-options.ts";
import { loadNodeConfig, nodeConfig } from "../../src/config/node-config.ts";
import { noAuthCause } from "../../src/backends/coordinator/zookeeper/security/causes.ts";
import { readFileAs } from "../../src/util/files/followed-file.ts";

const OAUTH = { kafkaSaslMechanism: "oauthbearer" };
const SERVICE = { ...OAUTH, kafkaOauthTokenUrl: "https://a/t", kafkaOauthClientId: "a", kafkaOauthClientSecret: "b" };
const ofNode = (options: object): object => nodeConfig({ kafkaBrokers: "a:1", zookeeper: "z:1", ...options });
const ofClient = (options: object): object => clientSettings({ kafkaBrokers: "a:1", ...options });

test.each<[string, object]>([
  ["kafkaCaFile is given: expected TLS, got kafkaTls switched off", { kafkaTls: false, kafkaCaFile: "ca.pem" }],
  ["kafkaKeyPassword is given: expected kafkaCertFile as well", { kafkaKeyPassword: "hush" }],
  ["got no kafkaSaslPassword", { kafkaSaslMechanism: "plain", kafkaSaslUsername: "a" }],
  ["scram-sha-512, got oauthbearer", { ...SERVICE, kafkaSaslPassword: "hush" }],
  ["kafkaOauthTokenFile is given: expected kafkaSaslMechanism oauthbearer, got none", { kafkaOauthTokenFile: "t" }],
  ["expected one of kafkaOauthTokenUrl or kafkaOauthTokenFile or kafkaOauthProvider, got none", OAUTH],
  ["got kafkaOauthTokenUrl and kafkaOauthProvider", { ...SERVICE, kafkaOauthProvider: () => "hush" }],
  ["got no kafkaOauthClientSecret", { ...SERVICE, kafkaOauthClientSecret: undefined }],
  ["expected kafkaOauthTokenUrl as well", { ...OAUTH, kafkaOauthTokenFile: "t", kafkaOauthScope: "s" }],
  ["expected https://", { ...SERVICE, kafkaOauthTokenUrl: "http://a/t", kafkaOauthCaFile: "ca.pem" }],
  ["without a name and a password", { ...SERVICE, kafkaOauthTokenUrl: "https://a:hush@b/t" }],
  ["expected a URL", { ...SERVICE, kafkaOauthTokenUrl: "login.example/token" }],
  ["with letters as names", { ...SERVICE, kafkaOauthExtensions: "extension_logicalCluster=a" }],
  ["with letters as names", { ...SERVICE, kafkaOauthExtensions: { pool: "a\x01auth=b" } }],
  ["with letters as names", { ...SERVICE, kafkaOauthExtensions: "auth=b" }],
  ["kafkaOauthClientSecret: expected a text", { ...SERVICE, kafkaOauthClientSecret: ["hush"] }],
])("a node and a client refuse alike: %s", (message, options) => {
  for (const load of [ofNode, ofClient]) {
    expect(() => load(options)).toThrow(message);
    expect(() => load(options)).not.toThrow("hush");
  }
});

test("a node, the command produce and a client take the same options", () => {
  const options = { ...SERVICE, kafkaBrokers: "[::1]:9092", kafkaOauthExtensions: "logicalCluster=lkc-1, pool=a=b" };
  const kafkaPart = (config: object): object =>
    Object.fromEntries(Object.entries(config).filter(([key]) => key in kafkaOptions));
  expect(kafkaPart(ofClient(options))).toEqual(kafkaPart(ofNode(options)));
  expect(ofClient(options)).toMatchObject({ kafkaOauthExtensions: { logicalCluster: "lkc-1", pool: "a=b" } });
  expect(Object.keys(produceCommand.options)).toContainValues(Object.keys(kafkaOptions));
});

test("a secret in a pipe is read only once", async () => {
  const program = `import { loadNodeConfig } from "./src/config/node-config.ts";
    const flags = "--data-dir d --kafka-sasl-mechanism plain --kafka-sasl-username a --kafka-sasl-password-file";
    console.log(loadNodeConfig({ argv: [...flags.split(" "), process.argv[1]], environment: {} }).config.kafkaSaslPassword)`;
  const script = 'echo hush | "$0" -e "$1" /dev/fd/3 3<&0';
  expect(await Bun.$`sh -c ${script} ${process.execPath} ${program}`.text()).toBe("hush\n");
});

test("a secret on the command line is refused, and not shown", () => {
  const load = (): object => loadNodeConfig({ argv: ["--kafka-oauth-client-secret", "hush"], environment: {} });
  expect(load).toThrow("expected --kafka-oauth-client-secret-file or KAFKA_OAUTH_CLIENT_SECRET");
  expect(load).not.toThrow("hush");
});

test("a secret made as the manual says is not shown if it is given instead of its path", () => {
  const secret = "0a".repeat(32);
  const environment = { VOUCH_DATA_DIR: "d", ZOOKEEPER_AUTH_FILE: `vouch:${secret}` };
  const form = { option: "--cell-secret-file", parse: String };
  for (const load of [() => loadNodeConfig({ argv: [], environment }), () => readFileAs(`${secret}\n`, form)]) {
    expect(load).toThrow(/(_FILE|-file): expected the path of a file, got its content/);
    expect(load).not.toThrow(secret);
  }
  expect(() => readFileAs(`/var/${secret}`, form)).toThrow(`/var/${secret}: ENOENT`);
});

test("createClient names all missing files at once, before it connects", () => {
  const options = { kafkaCaFile: "no-ca", kafkaSaslMechanism: "oauthbearer", kafkaOauthProvider: "no.ts" } as const;
  expect(() => createClient({ kafkaBrokers: "a:1", ...options })).toThrow(
    /kafkaCaFile no-ca: ENOENT.*\n.*kafkaOauthProvider no.ts: no such file/,
  );
});

test.each(["hush", "/hush", "//hush", "hush/a+b=", "/hush/a", "hush\0", "hush".repeat(2_000)])(
  "any secret in the place of its path is not shown, and the option is named (%#)",
  (secret) => {
    const environment = { VOUCH_DATA_DIR: "d", KAFKA_SASL_PASSWORD_FILE: secret };
    const loads = {
      KAFKA_SASL_PASSWORD_FILE: () => loadNodeConfig({ argv: [], environment }),
      kafkaKeyFile: () => createClient({ kafkaBrokers: "a:1", kafkaCertFile: "no-cert", kafkaKeyFile: secret }),
      "--cell-secret-file": () => readFileAs(secret, { option: "--cell-secret-file", parse: String }),
    };
    for (const [option, load] of Object.entries(loads)) {
      expect(load).toThrow(`${option}: the file cannot be opened (E`);
      expect(load).not.toThrow("hush");
    }
  },
);

test.each(["./none", "test/none", `${import.meta.dir}/not-mounted/none`])(
  "what is plainly a path is shown (%#)",
  (path) => {
    expect(() => loadNodeConfig({ argv: ["--zookeeper-auth-file", path], environment: {} })).toThrow(path);
    expect(() => readFileAs(path, { option: "--cell-secret-file", parse: String })).toThrow(`${path}: ENOENT`);
  },
);

test.each([
  { KAFKA_SASL_PASSWORD_FILE: "./none" },
  { KAFKA_SASL_PASSWORD_FILE: "./none", KAFKA_SASL_PASSWORD: "hush" },
])("an invalid password is not also reported as missing (%#)", (environment) => {
  const argv = ["--data-dir", "d", "--kafka-sasl-mechanism", "plain", "--kafka-sasl-username", "a"];
  expect(() => loadNodeConfig({ argv, environment })).toThrow(
    expect.objectContaining({ violations: [expect.stringContaining("KAFKA_SASL_PASSWORD_FILE: ")] }),
  );
});

test("the error for a password that ZooKeeper refuses names both ways to give it", () => {
  expect(noAuthCause({ auth: "a:hush" } as never)).toContain("--zookeeper-auth-file or ZOOKEEPER_AUTH is wrong");
});
