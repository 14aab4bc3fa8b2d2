/**
 * Cuts out of the text of an error what has the name of a secret, in that text or in the environment.
 *
 * | an error says                                         | Vouch keeps                                    |
 * | ----------------------------------------------------- | ---------------------------------------------- |
 * | `Command failed: pay --password='a b' --order 4711`   | `Command failed: pay --password='…' --order 4711` |
 * | `{"client_secret":"k1","idempotency_key":"pay-7"}`    | `{"client_secret":"…","idempotency_key":"pay-7"}` |
 * | `Invalid API key: k1k1k1k1`, with `SHOP_KEY=k1k1k1k1` | `Invalid API key: …`                           |
 *
 * Nothing is judged by how random it looks, because ids look as random as secrets.
 */

/** The end of a name whose words are joined by "_". */
const SECRET_NAME =
  /(?:password|passwd|passphrase|secret|token|credentials?|authorization|cookie|(?:^|_)(?:pass|auth)|_pwd|(?:api|access|secret|private|signing|encryption|license|account)_?key)$/;
/** Variables and options are named more freely: `STRIPE_KEY`, `SECRET_KEY_BASE`, `API_TOKEN_PROD`. */
const SECRET_VARIABLE = /password|passwd|(?:^|_)(?:secrets?|tokens?|keys?|apikey|pass|pw|pat|salt)(?:_|$)/;
/** These only say where a secret is, or name another kind of key. */
const NO_SECRET =
  /_(?:file|path|dir|url|uri|endpoint|id|name|user|username|prefix|header|field|type|ms|seconds|ttl)$|(?:public|partition|sort|primary|routing|cache|order|task|object|^_+)_key|idempotency|max_tokens/;
/** A shorter value, or a shorter number, would also be found in ids and amounts. */
const VALUE_LENGTH_MIN = 6;
const SHORT_NUMBER = /^\d{1,9}$/;

/** A name, and what joins it to a value: `name=value`, `"name": "value"`, `Name: value`, `--name value`, or a list's comma. */
const NAME = /(?<![\w-])([\w-]{1,64})( ?= ?|\\?["']?: ?| |\\?["'], ?)/g;
const VARIABLE_OR_OPTION = /^(?:--|[A-Z\d_]+$)/;
/** After other names, a colon begins a sentence: "invalid token: it has expired". */
const HEADER_NAME = /authorization$|cookie$|^x-|^api-?key$|^private-token$/i;
/** Options whose name does not show their secret: `curl -u me:pw`, `mysql -ppw`, `sshpass -p pw`, `redis-cli -a pw`. */
const SHORT_OPTION =
  /\s(?:-u|--user)[ =]["']?[\w.@-]{0,100}:|\b(?:mysql|mariadb)[\w-]{0,10} [^\n]{0,200}?-p(?<=[\s"']-p)|\bsshpass -p ?|\bredis-cli [^\n]{0,200}?-a (?<=\s-a )/g;
/** A digit or its length tells a token from a word: "Bearer authentication has failed". */
const BEARER_TOKEN = /\b(Bearer )(?=[\w.~+/-]{0,15}\d|\S{16})[\w.~+/=-]{8,}/g;
/** What ends a value without quotation marks: the next field of a form or a connection string, or the JSON around it. */
const NEXT_FIELD = /[&;]\w{1,64}=|\\?"(?:[\]}]|,\\?")/y;

/** Where a value begins, and the quotation mark that was opened before its name, as in `'--password=a b'`. */
interface ValueStart {
  readonly at: number;
  readonly openQuote: string;
  readonly isHeader?: boolean;
}

export function redactNamedSecrets(text: string): string {
  const withoutNamed = withoutValues(text, NAME, (match) => findNamedValue(text, match));
  return withoutValues(withoutNamed, SHORT_OPTION, ({ 0: option, index }) => {
    const at = index + option.length;
    return { at, openQuote: /["'](?=[^\s"']*$)/.exec(option)?.[0] ?? "" };
  }).replace(BEARER_TOKEN, "$1…");
}

function findNamedValue(
  text: string,
  { 0: whole, 1: name = "", 2: spaced = "", index }: RegExpExecArray,
): ValueStart | null {
  const joint = spaced.trim();
  const joinsArguments = joint === "" || joint.endsWith(",");
  if (joinsArguments && !name.startsWith("-")) return null;
  if (!isSecretName(name, VARIABLE_OR_OPTION.test(name))) return null;
  const at = index + whole.length;
  const openQuote = joint.length <= 1 ? quoteAt(text.charAt(index - 1), 0) : "";
  if (joinsArguments) return text[at] === "-" ? null : { at, openQuote };
  if (joint === "=" || quoteAt(text, at) !== "") return { at, openQuote };
  return joint === ":" && HEADER_NAME.test(name) ? { at, openQuote, isHeader: true } : null;
}

function isSecretName(name: string, isVariable: boolean): boolean {
  const words = name
    .replace(/([a-z])([A-Z])/g, "$1_$2")
    .replaceAll("-", "_")
    .toLowerCase();
  return (SECRET_NAME.test(words) || (isVariable && SECRET_VARIABLE.test(words))) && !NO_SECRET.test(words);
}

function quoteAt(text: string, at: number): string {
  return /^\\?["']/.exec(text.slice(at, at + 2))?.[0] ?? "";
}

/** Reads the text once: the search for the next name goes on after the last value. */
function withoutValues(text: string, pattern: RegExp, find: (match: RegExpExecArray) => ValueStart | null): string {
  let kept = "";
  let position = (pattern.lastIndex = 0);
  for (let match = pattern.exec(text); match !== null; match = pattern.exec(text)) {
    const start = find(match);
    if (start === null) continue;
    const ownQuote = quoteAt(text, start.at);
    const from = start.at + ownQuote.length;
    const to = findValueEnd(text, from, ownQuote || start.openQuote, start.isHeader === true);
    if (to === from) continue;
    kept += `${text.slice(position, from)}…`;
    pattern.lastIndex = position = to;
  }
  return kept + text.slice(position);
}

/** A value ends at its closing quotation mark, or without one at a space. A header's value can have spaces. */
function findValueEnd(text: string, from: number, quote: string, isHeader: boolean): number {
  for (let at = from; at < text.length; at++) {
    if (quote === "") {
      NEXT_FIELD.lastIndex = at;
      if (text[at] === "\n" || (!isHeader && text[at] === " ") || NEXT_FIELD.test(text)) return at;
    } else if (text.startsWith(String.raw`'\''`, at))
      at += 3; // how a shell writes ' between quotation marks
    else if (text.startsWith(quote, at) && !/\w/.test(text.charAt(at + quote.length))) return at;
    else if (text[at] === "\\") at++;
  }
  return text.length;
}

/** Listing the environment is slow on Node.js, and one failure makes several texts. A program can change it later. */
let valuesOfThisTurn: readonly string[] | null = null;

/** The values of the variables that are named like secrets, in each form that an error may quote. The longest first. */
export function secretsInEnvironment(): readonly string[] {
  if (valuesOfThisTurn !== null) return valuesOfThisTurn;
  queueMicrotask(() => (valuesOfThisTurn = null));
  const values = Object.entries(globalThis.process?.env ?? {})
    .flatMap(([name, value = ""]) => secretsOfVariable(name, value.trim().toWellFormed()))
    .filter((value) => value.length >= VALUE_LENGTH_MIN && !SHORT_NUMBER.test(value))
    .flatMap((value) => [value, encodeURIComponent(value), JSON.stringify(value).slice(1, -1)]);
  return (valuesOfThisTurn = [...new Set(values)].sort((a, b) => b.length - a.length));
}

function secretsOfVariable(name: string, value: string): readonly string[] {
  if (isSecretName(name, true)) return [value, value.replace(/^(?:Bearer|Basic) /, "")];
  return value.includes("@") ? [URL.parse(value)?.password ?? ""] : [];
}
