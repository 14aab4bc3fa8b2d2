/**
 * Reads and verifies the admin token, the read token or the client token. No message contains any part of it.
 */
import { createHash, timingSafeEqual } from "node:crypto";
import type { FileForm } from "../../util/files/followed-file.ts";
import { type FollowedSecret, followSecret, type SecretSource } from "../../util/files/secret-source.ts";

const LENGTH_MIN = 16;
const LENGTH_MAX = 1_024;
const FILE_BYTES_MAX = 4_096;
const NOT_ASCII = "a space or another character";
const EXPECTED =
  `expected one token of ${LENGTH_MIN} to ${LENGTH_MAX} ASCII characters without spaces, ` +
  'as "openssl rand -hex 32" writes it';

function formOf(kind: TokenKind): FileForm<string> {
  return { option: `--${kind}-token-file`, parse: parseToken, ifBinary: `${EXPECTED}; got ${NOT_ASCII}` };
}

export type TokenKind = "admin" | "read" | "client";

type Log = (level: "info" | "error", message: string) => void;

/**
 * Reloads the file when it changes, so that a token can be replaced without a restart. While the file has no valid
 * token, no token is accepted: whoever changed the file meant to revoke the old one.
 */
export class BearerToken {
  readonly #token: FollowedSecret<string>;
  readonly #kind: TokenKind;

  /** @throws ConfigurationError */
  constructor(source: SecretSource, log: Log, kind: TokenKind = "admin") {
    this.#kind = kind;
    this.#token = followSecret(source, formOf(kind), (problem) =>
      problem === null ? log("info", `the ${kind} token has changed`) : log("error", lockedOut(kind, problem)),
    );
  }

  /** "" while the file has no valid token. */
  current(): string {
    return this.#token.problem === null ? this.#token.current() : "";
  }

  get problem(): string | null {
    const { problem } = this.#token;
    return problem === null ? null : lockedOut(this.#kind, problem);
  }

  /** Compares hashes in constant time, so that the timing reveals nothing about the token or its length. */
  accepts(given: string): boolean {
    const token = this.current();
    return timingSafeEqual(sha256(given), sha256(token)) && token !== "";
  }
}

/** @throws ConfigurationError */
export function readTokenFrom(source: SecretSource, kind: TokenKind = "admin"): string {
  return followSecret(source, formOf(kind), () => {}).current();
}

function lockedOut(kind: TokenKind, problem: string): string {
  return `no ${kind} token is accepted for now: ${problem}`;
}

function parseToken(text: string): string {
  const token = text.trim();
  const got = Buffer.byteLength(text) > FILE_BYTES_MAX ? `more than ${FILE_BYTES_MAX} bytes` : tokenProblem(token);
  if (got === "") return token;
  throw new TypeError(`${EXPECTED}; got ${got}`);
}

/** Returns what is wrong with a token, or "" if it is valid. */
function tokenProblem(token: string): string {
  if (token === "") return "an empty file";
  if (/[\r\n]/.test(token)) return "several lines";
  if (/[^!-~]/.test(token)) return NOT_ASCII;
  return token.length < LENGTH_MIN || token.length > LENGTH_MAX ? `${token.length} characters` : "";
}

function sha256(text: string): Buffer {
  return createHash("sha256").update(text).digest();
}
