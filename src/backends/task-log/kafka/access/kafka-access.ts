/**
 * Turns the TLS and SASL options of a node, a command or `vouch/client` into what a connection to Kafka needs. Files
 * with certificates, passwords and tokens are read again when they change. This module does not load kafkajs.
 */
import { existsSync } from "node:fs";
import { ConfigurationError } from "../../../../util/errors.ts";
import { type FileListener, FollowedFile, refuseContentAsPath } from "../../../../util/files/followed-file.ts";
import { optionName, TlsFiles } from "../../../../util/files/tls-files.ts";
import { clientCredentialsGrant } from "./client-credentials.ts";
import { type Login, passwordLogin, tokenLogin } from "./logins.ts";
import { TokenCache } from "./token-cache.ts";
import { type Provider, providedTokens } from "./token-provider.ts";
import { parseToken, requireUnexpired } from "./token.ts";

type Secret = string | { readonly file: string };

/** The validated options. "" means that an option is not given. */
export interface AccessOptions {
  readonly kafkaTls: boolean;
  readonly kafkaCaFile: string;
  readonly kafkaCertFile: string;
  readonly kafkaKeyFile: string;
  readonly kafkaKeyPassword: Secret;
  readonly kafkaSaslMechanism: "none" | Login["mechanism"];
  readonly kafkaSaslUsername: string;
  readonly kafkaSaslPassword: Secret;
  readonly kafkaOauthTokenUrl: string;
  readonly kafkaOauthClientId: string;
  readonly kafkaOauthClientSecret: Secret;
  readonly kafkaOauthScope: string;
  readonly kafkaOauthAudience: string;
  readonly kafkaOauthCaFile: string;
  readonly kafkaOauthTokenFile: string;
  readonly kafkaOauthProvider: string | Provider;
  readonly kafkaOauthExtensions: Readonly<Record<string, string>>;
}

export interface KafkaAccess {
  /** Messages name options as flags (`--kafka`, the default), or as keys (`kafka`). */
  readonly prefix?: Prefix;
  readonly tls?: TlsFiles | undefined;
  readonly login?: Login | undefined;
}

type Prefix = "--kafka" | "kafka";

/** Receives the changes and the read errors of the files that hold certificates and secrets. */
export interface FileWatcher {
  readonly listener: FileListener;
  /** Registers a function that returns the current read error of each file, or null for a file that is fine. */
  add?(errors: () => readonly (string | null)[]): void;
}

/** Reads the files, but opens no connection. @throws ConfigurationError with the violations of both TLS and SASL */
export function kafkaAccess(options: AccessOptions, prefix: Prefix, watcher: FileWatcher): KafkaAccess {
  const files = new AccessFiles(prefix, watcher);
  const violations: string[] = [];
  const checked = <Part>(read: (options: AccessOptions, files: AccessFiles) => Part): Part | undefined => {
    try {
      return read(options, files);
    } catch (error) {
      if (!(error instanceof ConfigurationError)) throw error;
      return void violations.push(...error.violations);
    }
  };
  const access = { prefix, tls: checked(loadTlsFiles), login: checked(createLogin) };
  if (violations.length > 0) throw new ConfigurationError(violations);
  return access;
}

function loadTlsFiles(options: AccessOptions, files: AccessFiles): TlsFiles | undefined {
  const { kafkaTls, kafkaCaFile: caFile, kafkaCertFile: certFile, kafkaKeyFile: keyFile } = options;
  if (!kafkaTls && caFile === "" && certFile === "") return undefined;
  const keyPassword = files.secret("key-password", options.kafkaKeyPassword);
  return files.tls({ prefix: files.prefix, caFile, certFile, keyFile, keyPassword });
}

function createLogin(options: AccessOptions, files: AccessFiles): Login | undefined {
  const { kafkaSaslMechanism: mechanism, kafkaOauthExtensions: extensions } = options;
  if (mechanism === "none") return undefined;
  if (mechanism !== "oauthbearer")
    return passwordLogin(
      mechanism,
      options.kafkaSaslUsername,
      files.secret("sasl-password", options.kafkaSaslPassword),
    );

  const { kafkaOauthTokenFile: path, kafkaOauthProvider: provider } = options;
  if (path !== "") {
    const source = `${files.option("oauth-token-file")} ${path}`;
    const file = files.follow(files.option("oauth-token-file"), path, (text) => parseToken(text));
    return tokenLogin({ token: async () => requireUnexpired(file.current(), source) }, source, extensions);
  }
  if (provider !== "") {
    const source = files.option("oauth-provider") + (typeof provider === "string" ? ` ${provider}` : "");
    if (typeof provider === "string" && !existsSync(provider)) {
      refuseContentAsPath(files.option("oauth-provider"), provider);
      throw new ConfigurationError([`${source}: no such file`]);
    }
    return tokenLogin(new TokenCache(source, providedTokens(provider)), source, extensions);
  }
  const url = new URL(options.kafkaOauthTokenUrl);
  const source = `the token service ${url.origin}`;
  const grant = clientCredentialsGrant({
    url,
    clientId: options.kafkaOauthClientId,
    secret: files.secret("oauth-client-secret", options.kafkaOauthClientSecret),
    scope: options.kafkaOauthScope,
    audience: options.kafkaOauthAudience,
    tls: files.tls({ prefix: `${files.prefix}-oauth`, caFile: options.kafkaOauthCaFile, certFile: "", keyFile: "" }),
  });
  return tokenLogin(new TokenCache(source, grant), source, extensions);
}

/** Opens the files that the options name, and registers each with the watcher. */
class AccessFiles {
  readonly prefix: Prefix;
  readonly #watcher: FileWatcher;

  constructor(prefix: Prefix, watcher: FileWatcher) {
    this.prefix = prefix;
    this.#watcher = watcher;
  }

  option(words: string): string {
    return optionName(this.prefix, words);
  }

  tls(paths: TlsFiles["paths"]): TlsFiles {
    const files = new TlsFiles(paths, this.#watcher.listener);
    this.#watcher.add?.(() => files.problems());
    return files;
  }

  follow<Value>(option: string, path: string, parse: (text: string) => Value): FollowedFile<Value> {
    const file = new FollowedFile(path, { option, parse }, this.#watcher.listener);
    this.#watcher.add?.(() => [file.problem]);
    return file;
  }

  secret(words: string, secret: Secret): () => string {
    if (typeof secret === "string") return () => secret;
    const file = this.follow(this.option(this.prefix === "kafka" ? words : `${words}-file`), secret.file, parseSecret);
    return () => file.current();
  }
}

function parseSecret(text: string): string {
  const secret = text.replace(/\r?\n$/, "");
  if (secret === "") throw new Error("expected a secret, got an empty file");
  return secret;
}
