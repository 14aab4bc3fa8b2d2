/**
 * Cuts the values of a query out of a database's error. The statement, the column and the reason stay.
 *
 * | an error says                                                      | Vouch keeps                            |
 * | ------------------------------------------------------------------ | -------------------------------------- |
 * | Drizzle: `Failed query: insert …\nparams: DE89`                    | `Failed query: insert …`               |
 * | Prisma: `… invocation:\n\n{\n iban: "DE89"\n}\n\nArgument missing` | `… invocation: Argument missing`       |
 * | PostgreSQL: `Key (iban)=(DE89) already exists.`                    | `Key (iban)=(…) already exists.`       |
 * | Knex: `insert into t (a) values ('DE89') - Unknown column`         | `insert into t (a) values … - Unknown column` |
 *
 * A database does not escape the values that it quotes, so a value can contain the words that follow it. That is why a
 * cut reaches to the last of these words, and to the end of the text if somebody has shortened it.
 */

/** Drizzle ends its message with the values of the query. */
const DRIZZLE_PARAMETERS = /(?:\n|\\n)params: /;

/** What comes before and after quoted values. A quotation mark has a backslash if the error was turned into JSON. */
const QUOTATIONS: readonly (readonly [before: RegExp, after: RegExp])[] = [
  // PostgreSQL
  [/[Ff]ailing row contains \(/, /\)\./g],
  [/\bKey \([^\n=]{1,200}\)=\(/, /\)(?:\.| already exists| is )/g],
  [/(?:invalid input (?:syntax|value) for [\w ."\\]{1,80}|malformed \w+ literal|value out of range): \\?"/, /\\?"/g],
  [/\bvalue \\?"(?=[^"]{1,100}" is out of range)/, /\\?" is out of range/g],
  // MySQL and MariaDB
  [/Duplicate entry '/, /' for key/g],
  [/[Ii]ncorrect \w{1,20} value: '/, /'(?: for |$)/g],
  [/syntax to use near '/, /' at line/g],
  // MongoDB, and TypeORM's `findOneOrFail`
  [/ dup key: \{/, /\}/g],
  [/entity of type \S{1,100} matching: [{[]/, /[}\]]/g],
];

const PRISMA_CALL = " invocation";
/** Prisma prints the arguments after a colon, or at the end of an excerpt of the caller's source. */
const PRISMA_ARGUMENTS = /` invocation(?::\n\n| in\n[^→]{1,2000}→[^\n]{1,500}\()\{\n/;
const PRISMA_ARGUMENTS_END = /\n {0,200}\}\)?\n\n/g;
// oxlint-disable-next-line no-control-regex
const COLOR = /\x1b\[\d{1,3}m/g;

/** Knex puts the statement and " - " before the driver's message. For MySQL and SQLite, it fills the values in. */
const KNEX_STATEMENT = /(?:^|: |")(?:insert|replace|update|delete|select) /i;
const KNEX_VALUES = / (?:values|set|where) /i;

export function redactRows(text: string): string {
  const [statement = ""] = text.split(DRIZZLE_PARAMETERS, 1);
  // A value in the driver's message can contain " - ", so Knex comes last.
  return withoutKnexValues(QUOTATIONS.reduce(withoutQuotation, withoutPrismaArguments(statement)));
}

function withoutQuotation(text: string, [before, after]: (typeof QUOTATIONS)[number]): string {
  const start = before.exec(text);
  if (start === null) return text;
  const from = start.index + start[0].length;
  return `${text.slice(0, from)}…${fromLast(after, text.slice(from))}`;
}

/** The text from the last match on; "" if there is none. */
function fromLast(pattern: RegExp, text: string): string {
  let at = text.length;
  for (const { index } of text.matchAll(pattern)) at = index;
  return text.slice(at);
}

function withoutPrismaArguments(colored: string): string {
  if (!colored.includes(PRISMA_CALL)) return colored;
  const text = colored.replace(COLOR, "");
  const at = text.search(PRISMA_ARGUMENTS);
  if (at < 0) return text;
  const reason = fromLast(PRISMA_ARGUMENTS_END, text.slice(at)).replace(PRISMA_ARGUMENTS_END, "");
  return `${text.slice(0, at).trimStart()}\`${PRISMA_CALL}: ${reason || "…"}`;
}

function withoutKnexValues(text: string): string {
  const [start, end] = [text.search(KNEX_STATEMENT), text.lastIndexOf(" - ")];
  if (start < 0 || end < start) return text;
  const statement = text.slice(start, end);
  const keyword = KNEX_VALUES.exec(statement);
  // Without a quoted name or value, this is a statement with placeholders, or a sentence.
  if (keyword === null || !/[`']/.test(statement)) return text;
  return `${text.slice(0, start + keyword.index + keyword[0].length)}…${text.slice(end)}`;
}
