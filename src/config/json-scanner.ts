/**
 * Cuts a text that comes in pieces into JSON values, and removes their comments and trailing commas. Unlike
 * `JSON.parse`, it names the line of a fault, never quotes the text, and refuses what is too large before it holds it.
 * `vouch produce` and the configuration file are read with it.
 *
 * It is a state machine that can stop after any character: `#token` says what it is in the middle of, and `#next` what
 * the grammar expects. It builds no objects. It notes where a value begins and which ranges must be cut out, and
 * returns the value's text for `JSON.parse`. So `[1, {"a": 2,}]` with `opensLists` yields `1` and `{"a": 2}`.
 */
import { LineError } from "../util/files/text-file.ts";

const NESTING_MAX = 1_000;
export const VALUE_LENGTH_MAX = 16_777_216;

export interface ScannedValue {
  /** Valid JSON. */
  readonly text: string;
  readonly line: number;
}

export class JsonSyntaxError extends LineError {
  /** Where the broken value begins. */
  readonly firstLine: number;

  constructor(at: { readonly line: number; readonly column: number; readonly firstLine: number }, expected: string) {
    super(at.line, `expected ${expected} at column ${at.column}`);
    this.firstLine = at.firstLine;
  }
}

/**
 * A "text" is a JSON string, and a "word" is a number, true, false or null. "comment star" is after a `*` in a comment.
 */
type Token = "none" | "text" | "escape" | "hex" | "word" | "slash" | "line comment" | "comment" | "comment star";
type Next = "value" | "name" | "colon" | "comma";

const WORD = /^(?:true|false|null|-?(?:0|[1-9]\d*)(?:\.\d+)?(?:[eE][+-]?\d+)?)$/;
const IS_IN_WORD = Uint8Array.from({ length: 128 }, (_, code) => Number(/[\w.+-]/.test(String.fromCharCode(code))));
/** The next character that is not just part of a text. */
const SPECIAL = /["\\]|[^ -\uffff]/g;
const A_VALUE = "a value (a text needs double quotes)";

/** The loop is for speed: most words are whole numbers. */
function isWord(word: string): boolean {
  let digits = 0;
  while (digits < word.length && word.charCodeAt(digits) >= 0x30 && word.charCodeAt(digits) <= 0x39) digits++;
  return (digits === word.length && word[0] !== "0") || WORD.test(word);
}

export class JsonScanner {
  readonly #opensLists: boolean;
  /** The closing brackets of what is open, the innermost last. */
  readonly #open: string[] = [];
  /** Values at this depth are returned. */
  #depth = 0;
  #next: Next = "value";
  #token: Token = "none";
  #word = "";
  #hexLeft = 0;
  #line = 1;
  #afterReturn = false;
  /**
   * The input that is still needed, and the offset of its first character. Offsets count from the start of the input.
   */
  #held = "";
  #heldFrom = 0;
  /** The offset of the present character. */
  #at = 0;
  #lineFrom = 0;
  #tokenFrom = 0;
  /** The offset of a comma that nothing has followed yet, or -1. It is cut out if a closing bracket comes next. */
  #commaAt = -1;
  /** The offset at which the last returned value ended. */
  #lastEnd = 0;
  /** Where the value that is being read begins; null between values. */
  #value: { readonly from: number; readonly line: number } | null = null;
  /** The comments, trailing commas and odd spaces in that value. */
  #cuts: [from: number, to: number][] = [];
  /** A complete value that has not been yielded yet. */
  #found: ScannedValue | null = null;

  /** With `opensLists`, the items of an outermost list are returned in place of the list. */
  constructor({ opensLists }: { readonly opensLists: boolean }) {
    this.#opensLists = opensLists;
  }

  /** @throws LineError, after the values before the fault. */
  *scan(piece: string): Generator<ScannedValue> {
    const from = this.#at;
    if (this.#value === null) {
      this.#held = "";
      this.#heldFrom = from;
    }
    this.#held += piece;
    for (let index = 0; index < piece.length;) {
      index = this.#nextValue(piece, index, from);
      if (this.#found === null) continue;
      yield this.#found;
      this.#found = null;
    }
    this.#at = from + piece.length;
    this.#checkLength(this.#at);
    if (this.#value === null || this.#value.from <= this.#heldFrom) return;
    this.#held = this.#held.slice(this.#value.from - this.#heldFrom);
    this.#heldFrom = this.#value.from;
  }

  /** @throws LineError if the input ends within a value. */
  *end(): Generator<ScannedValue> {
    if (this.#token === "word") yield* this.scan(" ");
    if (this.#token === "line comment") this.#token = "none";
    if (this.#token === "none" && this.#open.length === 0) return;
    const closing =
      this.#token === "none" ? `"${this.#open.at(-1)}"` : this.#token.startsWith("comment") ? "*/" : "more";
    throw this.#fault(`${closing} before the end`);
  }

  /** Reads until a value or the piece ends, and returns that index. `from` is the offset of the piece. */
  #nextValue(piece: string, start: number, from: number): number {
    let index = start;
    while (index < piece.length && this.#found === null) {
      if (this.#token === "text") {
        SPECIAL.lastIndex = index;
        index = SPECIAL.test(piece) ? SPECIAL.lastIndex - 1 : piece.length;
      } else if (this.#token === "word") {
        const first = index;
        while (index < piece.length && IS_IN_WORD[piece.charCodeAt(index)] === 1) index++;
        if (index > first) this.#word += piece.slice(first, index);
      }
      this.#at = from + index;
      if (index < piece.length && this.#take(piece[index]!)) index++;
    }
    return index;
  }

  /** Returns false if the character only ended a word, and must be taken again. */
  #take(character: string): boolean {
    switch (this.#token) {
      case "none":
        this.#takeBetweenTokens(character);
        break;
      case "text":
        if (character === "\\") this.#token = "escape";
        else if (character === '"') this.#endText();
        else throw this.#fault("a closing quote (write line breaks and tabs in a text as \\n and \\t)");
        break;
      case "escape":
        if (!'"\\/bfnrtu'.includes(character)) throw this.#fault("a valid escape (write a backslash as \\\\)");
        this.#token = character === "u" ? "hex" : "text";
        this.#hexLeft = 4;
        break;
      case "hex":
        if (!/[\da-f]/i.test(character)) throw this.#fault("four hex digits after \\u (write a backslash as \\\\)");
        if (--this.#hexLeft === 0) this.#token = "text";
        break;
      case "word":
        if (!isWord(this.#word)) throw this.#fault(A_VALUE, this.#tokenFrom);
        this.#endValue(this.#at);
        return false;
      case "slash":
        if (character !== "/" && character !== "*") throw this.#fault(this.#expected, this.#tokenFrom);
        this.#token = character === "/" ? "line comment" : "comment";
        break;
      case "line comment":
        if (character === "\n" || character === "\r") this.#endComment(this.#at);
        break;
      case "comment":
      case "comment star":
        if (character === "/" && this.#token === "comment star") this.#endComment(this.#at + 1);
        else this.#token = character === "*" ? "comment star" : "comment";
    }
    if (character === "\r" || (character === "\n" && !this.#afterReturn)) this.#line++;
    if (character === "\r" || character === "\n") this.#lineFrom = this.#at + 1;
    this.#afterReturn = character === "\r";
    return true;
  }

  #takeBetweenTokens(character: string): void {
    if (character === " " || character === "\n" || character === "\r" || character === "\t") return;
    const next = this.#next;
    const closing = this.#open[this.#open.length - 1];
    this.#tokenFrom = this.#at;
    if (character === ":" && next === "colon") this.#next = "value";
    else if (character === "," && next === "comma") this.#takeComma(closing);
    else if (character === closing && (next === "comma" || next === (closing === "}" ? "name" : "value")))
      this.#close();
    else if (character === '"' && next === "name") {
      this.#token = "text";
      this.#commaAt = -1;
    } else if (character === "/") this.#token = "slash";
    else if (character === "#") this.#token = "line comment";
    // Other spaces, byte order marks, and the end-of-file mark that `copy` appends.
    else if (character === "\x1a" || ((character < " " || character > "~") && /\s/.test(character)))
      this.#cut(this.#at, this.#at + 1);
    else if (next === "value" || closing === undefined) this.#beginValue(character);
    else throw this.#fault(this.#expected);
  }

  #takeComma(closing: string | undefined): void {
    this.#next = closing === "}" ? "name" : "value";
    this.#commaAt = this.#at;
  }

  #beginValue(character: string): void {
    this.#commaAt = -1;
    this.#next = "value";
    if (character === "[" && this.#opensLists && this.#open.length === 0) this.#depth = 1;
    else this.#value ??= { from: this.#at, line: this.#line };
    if (character === "{" || character === "[") {
      if (this.#open.push(character === "{" ? "}" : "]") - this.#depth > NESTING_MAX)
        throw new LineError(this.#line, `expected at most ${NESTING_MAX} levels of nesting, got more`);
      if (character === "{") this.#next = "name";
    } else if (character === '"') this.#token = "text";
    else if (IS_IN_WORD[character.charCodeAt(0)] === 1) {
      this.#token = "word";
      this.#word = character;
    } else throw this.#fault(A_VALUE);
  }

  #close(): void {
    if (this.#commaAt >= 0) this.#cut(this.#commaAt, this.#commaAt + 1);
    this.#commaAt = -1;
    this.#open.pop();
    if (this.#value === null) {
      // The outermost list, whose items were returned one by one, has ended.
      this.#depth = 0;
      this.#next = "comma";
    } else this.#endValue(this.#at + 1);
  }

  #endText(): void {
    if (this.#next === "name") {
      this.#token = "none";
      this.#next = "colon";
    } else this.#endValue(this.#at + 1);
  }

  #endComment(to: number): void {
    this.#token = "none";
    this.#cut(this.#tokenFrom, to);
  }

  #cut(from: number, to: number): void {
    if (this.#value !== null) this.#cuts.push([from, to]);
  }

  #endValue(to: number): void {
    this.#token = "none";
    this.#next = "comma";
    if (this.#open.length > this.#depth) return;
    this.#checkLength(to);
    let text = "";
    let from = this.#value!.from;
    for (const [cutFrom, cutTo] of [...this.#cuts.sort(([a], [b]) => a - b), [to, to] as const]) {
      text += this.#held.slice(from - this.#heldFrom, cutFrom - this.#heldFrom);
      from = cutTo;
    }
    this.#found = { text, line: this.#value!.line };
    this.#value = null;
    this.#cuts = [];
    this.#lastEnd = to;
  }

  #checkLength(to: number): void {
    if (to - (this.#value?.from ?? this.#lastEnd) <= VALUE_LENGTH_MAX) return;
    const line = this.#value?.line ?? this.#line;
    throw new LineError(line, `expected a JSON value of at most ${VALUE_LENGTH_MAX} characters, got more`);
  }

  get #expected(): string {
    const comma = this.#open.length === 0 ? A_VALUE : `"," or "${this.#open.at(-1)}"`;
    return { value: A_VALUE, name: "a name in double quotes", colon: '":"', comma }[this.#next];
  }

  #fault(expected: string, at: number = this.#at): JsonSyntaxError {
    const line = this.#line;
    const column = at - this.#lineFrom + 1;
    return new JsonSyntaxError({ line, column, firstLine: this.#value?.line ?? line }, expected);
  }
}
