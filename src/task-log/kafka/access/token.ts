/** A bearer token for SASL/OAUTHBEARER. No message shows it. */
import { VouchError } from "../../../support/errors.ts";
import { objectIn } from "../../../support/values.ts";

export interface Token {
  readonly value: string;
  /** Milliseconds since 1970. Infinity if nobody says. */
  readonly expiresAtMs: number;
}

export interface TokenSource {
  /** @throws VouchError: `refused` if only a person can help, else `unavailable` */
  token(): Promise<Token>;
  /** Called for each request to a broker. */
  renewIfDue?(): void;
  /** A broker has refused this token. */
  refused?(token: Token): void;
  /** Why the last renewal failed, or null. */
  readonly trouble?: string | null;
  /** Gives up a renewal under way, which would keep the program alive, and starts no other. */
  close?(): void;
}

/** Without `expiresAtMs`, a JWT says itself when it expires. */
export function tokenOf(text: string, expiresAtMs?: number): Token {
  const value = text.trim();
  if (value === "") throw new Error("expected a token, got an empty text");
  if (/^[{"]/.test(value)) throw new Error("expected the token alone, got JSON");
  if (!/^[!-~]+$/.test(value))
    throw new Error('expected the token alone, without "Bearer", got white space or other characters than ASCII');
  const { exp } = claimsOf(value);
  return { value, expiresAtMs: expiresAtMs ?? (typeof exp === "number" ? exp * 1_000 : Infinity) };
}

export function unexpired(token: Token, source: string): Token {
  if (token.expiresAtMs > Date.now()) return token;
  const end = new Date(Math.max(0, token.expiresAtMs)).toISOString();
  throw new VouchError("unavailable", `the token of ${source} expired at ${end}`);
}

/** What a broker compares with its settings. "" for a token that is no JWT. */
export function claimsInWords({ value }: Token): string {
  const { iss, aud, sub } = claimsOf(value);
  const claims = JSON.stringify({ iss, aud, sub });
  return claims === "{}" ? "" : claims.slice(0, 500);
}

function claimsOf(value: string): Readonly<Record<string, unknown>> {
  return objectIn(Buffer.from(value.split(".")[1] ?? "", "base64url").toString());
}

/** For what a server says, which can repeat what it got. */
export function withoutSecrets(text: string, secrets: readonly string[]): string {
  return secrets.reduce((rest, secret) => rest.replaceAll(secret, "…"), text).slice(0, 500);
}
