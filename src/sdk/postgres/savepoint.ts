/**
 * Rewrites the BEGIN, COMMIT and ROLLBACK that a handler or its ORM sends on `tx` into savepoint commands. `tx` is
 * already in the transaction that has inserted the task's row into `vouch_tasks`. A real COMMIT or ROLLBACK would end
 * that transaction early, so that the row and the task's effect would no longer be committed together.
 */

const SAVEPOINT = "SAVEPOINT vouch";
/** The statements that can be rewritten, each with its replacement. */
const NESTED: readonly (readonly [RegExp, string])[] = [
  [/^(?:begin|start)(?: work| transaction)?$/i, SAVEPOINT],
  [/^(?:commit|end)(?: work| transaction)?$/i, "RELEASE vouch"],
  [/^(?:rollback|abort)(?: work| transaction)?$/i, "ROLLBACK TO vouch; RELEASE vouch"],
];
/** Finds any statement that begins or ends a transaction. `ROLLBACK TO` a savepoint does neither. */
const CONTROL = /(?:^|;)\s*(?:begin|start|commit|end|abort|prepare\s+transaction|rollback(?!(?:\s+\w+)?\s+to\b))\b/i;
/** A quoted text or name, a line comment, or the start of a block comment. A name can contain `$`, and end in `e`. */
const COMMENT_OR_QUOTE =
  /--[^\r\n]*|\/\*|'[^']*'|"[^"]*"|(?<![\w$\x80-\uffff])(?:[eE]'[^'\\]*(?:(?:\\.|'')[^'\\]*)*'|(\$(?!\d)[\w\x80-\uffff]*\$).*?\1)/gs;
const COMMENT_MARK = /\/\*|\*\//g;

/** The object that `query` of pg takes in place of a text. With `submit`, it is a `Query`, which sends itself. */
export interface QueryConfig {
  readonly text?: unknown;
  readonly callback?: unknown;
  readonly submit?: unknown;
}

export class Savepoint {
  /** The clause that an inner BEGIN may have, because it repeats the transaction's own isolation level; or "". */
  readonly #ownLevel: string;
  #isOpen = false;
  #refusal: Error | null = null;

  constructor(isolation: string | undefined) {
    this.#ownLevel = isolation === undefined ? "" : ` isolation level ${isolation}`;
  }

  /** Returns what to send in place of `statement`. @throws if it could end the task's transaction */
  translate(statement: string | QueryConfig): string | QueryConfig {
    const text = typeof statement === "string" ? statement : statement?.text;
    if (typeof text !== "string") return statement;
    const code = withoutCommentsAndQuotes(text);
    if (!CONTROL.test(code)) return statement;
    const words = code.replace(/[\s;]+/g, " ").trim();
    const plain = words.toLowerCase().replace(this.#ownLevel, "");
    const nested = NESTED.find(([pattern]) => pattern.test(plain))?.[1];
    if (nested === undefined) {
      const advice = plain.includes("isolation level") ? "; for its isolation level, set the key isolation" : "";
      const got = JSON.stringify(words.slice(0, 60));
      this.#refuse(`a plain BEGIN, COMMIT or ROLLBACK in its own query, got ${got}${advice}`);
    }
    // Two inner transactions would share their locks, and the rollback of one would undo the writes of the other.
    if (nested === SAVEPOINT && this.#isOpen) this.#refuse("one inner transaction at a time, got two that overlapped");
    this.#isOpen = nested === SAVEPOINT;
    if (typeof statement === "string") return nested;
    // A rollback becomes two statements, and those cannot be prepared.
    const unprepared = { text: nested, name: undefined, queryMode: undefined };
    return Object.assign(typeof statement.submit === "function" ? statement : { ...statement }, unprepared);
  }

  /** @throws if a part of the handler's work is missing, also if the handler has caught the refusal */
  assertComplete(): void {
    if (this.#refusal !== null) throw this.#refusal;
    if (this.#isOpen) throw new Error("a transaction on tx is still open at the end of its handler: await it");
  }

  #refuse(expected: string): never {
    this.#refusal ??= new Error(`tx is in a transaction already: expected ${expected}`);
    throw this.#refusal;
  }
}

/** Replaces each comment by a space, and each quoted text or name by `?`. */
function withoutCommentsAndQuotes(text: string): string {
  let code = "";
  for (let at = 0; ;) {
    COMMENT_OR_QUOTE.lastIndex = at;
    const found = COMMENT_OR_QUOTE.exec(text);
    if (found === null) return code + text.slice(at);
    code += text.slice(at, found.index) + (/^[-/]/.test(found[0]) ? " " : "?");
    at = found[0] === "/*" ? blockCommentEnd(text, found.index) : found.index + found[0].length;
  }
}

/** In PostgreSQL, block comments nest: each start needs an end of its own. */
function blockCommentEnd(text: string, start: number): number {
  COMMENT_MARK.lastIndex = start;
  let depth = 0;
  for (let mark = COMMENT_MARK.exec(text); mark !== null; mark = COMMENT_MARK.exec(text)) {
    depth += mark[0] === "/*" ? 1 : -1;
    if (depth === 0) return COMMENT_MARK.lastIndex;
  }
  return text.length;
}
