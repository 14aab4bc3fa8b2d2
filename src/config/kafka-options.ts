/** How to reach Kafka. Nodes, commands and the client share these options. */
import { flagName, type Option, type OptionValues, serverOption } from "./option.ts";
import { addressList, choice, filePath, name, type OptionType, text, toggle } from "./option-types.ts";

/** `expiresAt` is a date, or milliseconds since 1970. Without it, a JWT says itself when it expires. */
export type KafkaToken = string | { readonly token: string; readonly expiresAt?: Date | number | undefined };

/** Vouch keeps the result, and calls again before it expires. `signal` is aborted when Vouch stops waiting. */
export type KafkaTokenProvider = (signal: AbortSignal) => KafkaToken | Promise<KafkaToken>;

const secret: OptionType<string | { readonly file: string }> = {
  placeholder: "TEXT",
  parse(raw) {
    if (typeof raw === "string") return { ok: true, value: raw };
    const { file } = Object(raw) as { readonly file?: unknown };
    return typeof file === "string" && file !== "" ? { ok: true, value: { file } } : { ok: false, expected: "a text" };
  },
};

const provider: OptionType<string | KafkaTokenProvider> = {
  placeholder: "MODULE",
  parse: (raw) =>
    typeof raw === "function" || filePath.parse(raw).ok
      ? { ok: true, value: raw as string | KafkaTokenProvider }
      : { ok: false, expected: "the path of a module, or in code a function" },
};

const url: OptionType<string> = {
  placeholder: "URL",
  parse(raw) {
    const parsed = name("URL", /^https?:\/\/[^\s/@]+([/?]\S*)?$/i, "").parse(raw);
    return parsed.ok && isUrl(parsed.value)
      ? parsed
      : { ok: false, expected: "a URL that begins with https:// or http://, without a name and a password" };
  },
};

/** RFC 7628 allows only letters in a name, and keeps `auth` for the token. */
const extensions: OptionType<Readonly<Record<string, string>>> = {
  placeholder: "NAME=VALUE,…",
  parse(raw) {
    const pairOf = (item: string): unknown[] => item.split(/=(.*)/s, 2).map((part) => part.trim());
    const pairs = typeof raw === "string" ? raw.split(",").filter(Boolean).map(pairOf) : Object.entries(Object(raw));
    const isValid = ([key, value]: unknown[]): boolean =>
      /^(?!auth$)[A-Za-z]+$/.test(String(key)) && typeof value === "string" && /^[ -~]+$/.test(value);
    return (typeof raw === "string" || typeof raw === "object") && pairs.every(isValid)
      ? { ok: true, value: Object.fromEntries(pairs as [string, string][]) }
      : { ok: false, expected: "pairs such as logicalCluster=lkc-1,identityPoolId=pool-1, with letters as names" };
  },
  format: () => "",
};

/** Defines one option. `environment` is the name of its variable after `KAFKA_`. */
function entry<T>(environment: string, type: OptionType<T>, fallback: NoInfer<T>, description: string): Option<T> {
  const isSecret = (type as unknown) === secret;
  const common = serverOption(`KAFKA_${environment}`, type, fallback, description);
  return isSecret ? { ...common, secret: true, followsFile: true } : common;
}

export const kafkaOptions = {
  kafkaBrokers: {
    ...entry("BROKERS", addressList, [], "Kafka brokers"),
    defaultText: "none: the embedded log",
  },
  kafkaTls: entry("TLS", toggle, false, "speak TLS with the brokers; naming a CA or a certificate does so too"),
  kafkaCaFile: {
    ...entry("CA_FILE", filePath, "", "PEM file with the CAs that sign the brokers' certificates"),
    defaultText: "the system's CAs",
  },
  kafkaCertFile: entry(
    "CERT_FILE",
    filePath,
    "",
    "PEM file with the client certificate for the brokers, and its chain",
  ),
  kafkaKeyFile: {
    ...entry("KEY_FILE", filePath, "", "PEM file with the key of that certificate"),
    defaultText: "the certificate's file",
  },
  kafkaKeyPassword: entry("KEY_PASSWORD", secret, "", "password of that key, if it is encrypted"),
  kafkaSaslMechanism: entry(
    "SASL_MECHANISM",
    choice(["none", "plain", "scram-sha-256", "scram-sha-512", "oauthbearer"]),
    "none",
    "how to authenticate at the brokers",
  ),
  kafkaSaslUsername: entry("SASL_USERNAME", text("NAME"), "", "user name at the brokers"),
  kafkaSaslPassword: entry("SASL_PASSWORD", secret, "", "password at the brokers"),
  kafkaOauthTokenUrl: entry("OAUTH_TOKEN_URL", url, "", "token service that gives tokens for client credentials"),
  kafkaOauthClientId: entry("OAUTH_CLIENT_ID", text("NAME"), "", "client id at the token service"),
  kafkaOauthClientSecret: entry("OAUTH_CLIENT_SECRET", secret, "", "client secret at the token service"),
  kafkaOauthScope: entry("OAUTH_SCOPE", text("TEXT"), "", "scopes to ask the token service for, with spaces between"),
  kafkaOauthAudience: entry("OAUTH_AUDIENCE", text("TEXT"), "", "audience to ask the token service for"),
  kafkaOauthCaFile: {
    ...entry("OAUTH_CA_FILE", filePath, "", "PEM file with the CAs that sign the token service's certificate"),
    defaultText: "the system's CAs",
  },
  kafkaOauthTokenFile: entry("OAUTH_TOKEN_FILE", filePath, "", "file with a token, which another program renews"),
  kafkaOauthProvider: entry(
    "OAUTH_PROVIDER",
    provider,
    "",
    "module whose default export is a function that returns a token; in code also the function itself",
  ),
  kafkaOauthExtensions: entry("OAUTH_EXTENSIONS", extensions, {}, "SASL extensions to send with each token"),
};

export type KafkaConfig = OptionValues<typeof kafkaOptions>;
type Key = keyof KafkaConfig;

const PASSWORD: readonly Key[] = ["kafkaSaslUsername", "kafkaSaslPassword"];
const CLIENT: readonly Key[] = ["kafkaOauthClientId", "kafkaOauthClientSecret"];
/** The options that have a meaning only with a token service (`kafkaOauthTokenUrl`). */
const TOKEN_SERVICE_KEYS: readonly Key[] = [...CLIENT, "kafkaOauthScope", "kafkaOauthAudience", "kafkaOauthCaFile"];
const TOKEN_SOURCES: readonly Key[] = ["kafkaOauthTokenUrl", "kafkaOauthTokenFile", "kafkaOauthProvider"];

function flagOf(key: Key): string {
  return `--${flagName(key, kafkaOptions[key])}`;
}

/** Validates the options that need or exclude each other. The last argument returns an option's name for messages. */
export function kafkaViolations(
  config: KafkaConfig,
  given: ReadonlySet<string>,
  nameOf: (key: Key) => string = flagOf,
): string[] {
  const violations: string[] = [];
  const set = (keys: readonly Key[]): Key[] => keys.filter((key) => config[key] !== "");
  const names = (keys: readonly Key[], word = "and"): string => keys.map(nameOf).join(` ${word} `) || "none";
  const refuse = (keys: readonly Key[], expected: string, got: string): void => {
    const found = set(keys);
    if (found.length > 0)
      violations.push(`${names(found)} ${found.length > 1 ? "are" : "is"} given: expected ${expected}, got ${got}`);
  };
  const need = (subject: string, keys: readonly Key[]): void => {
    const missing = keys.filter((key) => config[key] === "");
    if (missing.length > 0) violations.push(`${subject}: expected ${names(keys)}, got no ${names(missing, "and no")}`);
  };
  const mechanism = config.kafkaSaslMechanism;
  const option = nameOf("kafkaSaslMechanism");

  if (given.has("kafkaTls") && !config.kafkaTls)
    refuse(["kafkaCaFile", "kafkaCertFile"], "TLS", `${nameOf("kafkaTls")} switched off`);
  if (config.kafkaCertFile === "")
    refuse(["kafkaKeyFile", "kafkaKeyPassword"], `${nameOf("kafkaCertFile")} as well`, "none");
  if (mechanism === "none" || mechanism === "oauthbearer")
    refuse(PASSWORD, `${option} plain, scram-sha-256 or scram-sha-512`, mechanism);
  else need(`${option} ${mechanism} needs a name and a password`, PASSWORD);
  if (mechanism !== "oauthbearer") {
    const more: Key[] = Object.keys(config.kafkaOauthExtensions).length > 0 ? ["kafkaOauthExtensions"] : [];
    refuse([...TOKEN_SOURCES, ...TOKEN_SERVICE_KEYS, ...more], `${option} oauthbearer`, mechanism);
    return violations;
  }
  if (set(TOKEN_SOURCES).length !== 1)
    violations.push(
      `${option} oauthbearer: expected one of ${names(TOKEN_SOURCES, "or")}, got ${names(set(TOKEN_SOURCES))}`,
    );
  if (config.kafkaOauthTokenUrl === "") refuse(TOKEN_SERVICE_KEYS, `${nameOf("kafkaOauthTokenUrl")} as well`, "none");
  else need(nameOf("kafkaOauthTokenUrl"), CLIENT);
  if (/^http:/i.test(config.kafkaOauthTokenUrl))
    refuse(["kafkaOauthCaFile"], `https:// in ${nameOf("kafkaOauthTokenUrl")}`, "http://");
  return violations;
}

function isUrl(address: string): boolean {
  return Boolean(URL.parse(address)?.host);
}
