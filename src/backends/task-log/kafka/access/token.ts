/** Parses and checks bearer tokens for SASL/OAUTHBEARER. A token must never appear in a message or a log line. */
import { VouchError } from "../../../../util/errors.ts";
import { parseObjectOrEmpty } from "../../../../util/values.ts";

export interface Token {
  readonly value: string;
  /** Milliseconds since 1970. Infinity if neither the source nor the token gives an expiry. */
  readonly expiresAtMs: number;
}

export interface TokenSource {
  /** @throws VouchError `refused` if an operator must change something, `unavailable` if a retry may help */
  token(): Promise<Token>;
  /** Called for each request to a broker. */
  renewIfDue?(): void;
  /** A broker has refused this token. */
  refused?(token: Token): void;
  /** Why the last renewal failed, or null. */
  readonly lastError?: string | null;
  /** Aborts a running renewal, which would keep the process alive, and starts no further one. */
  close?(): void;
}

/** Without `expiresAtMs`, the expiry is taken from the `exp` claim, if the token is a JWT. */
export function parseToken(text: string, expiresAtMs?: number): Token {
  const value = text.trim();
  if (value === "") throw new Error("expected a token, got an empty text");
  if (/^[{"]/.test(value)) throw new Error("expected the token alone, got JSON");
  if (!/^[!-~]+$/.test(value))
    throw new Error('expected the token alone, without "Bearer", got white space or other characters than ASCII');
  const { exp } = parseClaims(value);
  return { value, expiresAtMs: expiresAtMs ?? (typeof exp === "number" ? exp * 1_000 : Infinity) };
}

export function requireUnexpired(token: Token, source: string): Token {
  if (token.expiresAtMs > Date.now()) return token;
  const end = new Date(Math.max(0, token.expiresAtMs)).toISOString();
  throw new VouchError("unavailable", `the token of ${source} expired at ${end}`);
}

/** The issuer, audience and subject, which a broker compares with its settings. "" if the token is not a JWT. */
export function describeClaims({ value }: Token): string {
  const { iss, aud, sub } = parseClaims(value);
  const claims = JSON.stringify({ iss, aud, sub });
  return claims === "{}" ? "" : claims.slice(0, 500);
}

function parseClaims(value: string): Readonly<Record<string, unknown>> {
  return parseObjectOrEmpty(Buffer.from(value.split(".")[1] ?? "", "base64url").toString());
}

/** Redacts and shortens a server's error text, which can echo the secret that the server was sent. */
export function withoutSecrets(text: string, secrets: readonly string[]): string {
  return secrets.reduce((rest, secret) => rest.replaceAll(secret, "…"), text).slice(0, 500);
}
