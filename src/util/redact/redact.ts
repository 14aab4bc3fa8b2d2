/**
 * Keeps secrets and personal data out of the text of errors. That text goes into the log, the journal, dead letters,
 * spans and HTTP responses, and stays there for years. `errors.ts` applies this folder to all that is thrown.
 *
 * Every pattern takes linear time: a repetition either has a bound, or consumes what it has read. That also keeps the
 * runtimes alike, because Bun gives up on a pattern that backtracks too much, and reports that nothing has matched.
 */
import { redactNamedSecrets, secretsInEnvironment } from "./secrets.ts";
import { redactUrls } from "./urls.ts";

const WORD = /^[a-z]+$/i;

export function redactSecrets(text: string): string {
  // Known values go first, because a pattern could cut only a part of one. But a password such as "postgres" or
  // "password" goes last, or the patterns would miss `postgres://…` and `--password=…`.
  const { first = [], last = [] } = Object.groupBy(secretsInEnvironment(), (it) => (WORD.test(it) ? "last" : "first"));
  return without(last, redactNamedSecrets(redactUrls(without(first, text))));
}

function without(secrets: readonly string[], text: string): string {
  return secrets.reduce((rest, secret) => rest.replaceAll(secret, "…"), text);
}
