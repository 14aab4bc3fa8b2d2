/**
 * Parses `--cell-secret-file`, which has one secret on each line. Two are allowed, so that a secret can be rotated
 * while the cell runs. No error message may quote any part of the file.
 */

/** Returns the secrets that are valid now: one or two. */
export type CellSecrets = () => readonly string[];

export const SECRETS_MAX = 2;
const LENGTH_MIN = 32;
const LENGTH_MAX = 1_024;

/** @throws TypeError */
export function parseCellSecrets(text: string): readonly string[] {
  const lines = text.split(/[\r\n]/).map((line) => line.trim());
  const secrets = [...new Set(lines.filter((line) => line !== ""))];
  const got = findProblem(secrets);
  if (got === "") return secrets;
  throw new TypeError(
    `expected one or two lines, each a secret of ${LENGTH_MIN} to ${LENGTH_MAX} ASCII characters without spaces, ` +
      `as "openssl rand -hex 32" writes it; got ${got}`,
  );
}

/** Describes what is wrong with the secrets; "" if nothing is. */
function findProblem(secrets: readonly string[]): string {
  if (secrets.length === 0) return "an empty file";
  if (secrets.length > SECRETS_MAX) return `${secrets.length} lines`;
  if (secrets.some((secret) => /[^!-~]/.test(secret))) return "a space or another character";
  const odd = secrets.find(({ length }) => length < LENGTH_MIN || length > LENGTH_MAX);
  return odd === undefined ? "" : `a line of ${odd.length} characters`;
}
