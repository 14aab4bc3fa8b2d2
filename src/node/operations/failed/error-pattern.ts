/**
 * Replaces the parts of an error message that differ from task to task, so that failures with one cause form one group.
 * For example, "order 4711 not found" becomes "order <n> not found".
 */
import { shortened } from "../../../util/errors.ts";

const LENGTH_MAX = 200;
/** A shorter task id without a digit can be a word of the error. */
const ID_LENGTH_MIN = 4;

/** A number after one of these words names a kind of error: 404 and 500 have different causes, and different cures. */
const CODE = String.raw`\b(?:HTTP(?:/[\d.]+)?|status(?:[ _]?code)?|code|errno|SQLSTATE|answered|responded(?: with)?|returned)["']?[ :=]{0,3}`;

/** At each point of the text, the first rule that matches is applied. With null, the matched text is kept. */
const RULES: readonly (readonly [pattern: string, instead: string | null])[] = [
  // Bun and Node.js quote the faulty source code, which is the same for all tasks. Node.js also quotes a computed
  // property, so one that looks like an id is left to the other rules.
  [String.raw`\((?:evaluating|near) '.*'\)|(?:^\S+ is not a function\. )?\(In '.*' is `, null],
  [String.raw`\((?:reading|setting) '[A-Za-z_$#]*\d?'\)`, null],
  [String.raw`Cannot destructure property '[^']*'(?: of '[^']*')?|'[\w$]+' before initialization`, null],
  [String.raw`(?=[-\d])(?<=${CODE})-?\d{3,5}\b(?![-.:]\w)`, null],
  // Such as "503 Service Unavailable" or "ORA-00001:".
  [String.raw`\b[45]\d\d (?=[A-Z][a-z]+\b)|^[45]\d\d\b(?= |$)|\b[A-Z]{2,5}-\d{5}(?=:)`, null],
  [String.raw`"\w{1,40}" ?:`, null], // a name in JSON
  [String.raw`"(?:[^"\\]|\\.)*"|(?<!\w)'[^']*'(?!\w)`, '"…"'],
  [String.raw`(?<=\bhttps?://[^\s/?]{1,100})[/?][^\s"',;)]*[^\s"',;).:]`, "/…"], // the host says which service failed
  [String.raw`\b[\w.+-]{1,64}@[\w-]+(?:\.[\w-]+)+`, "<address>"],
  [String.raw`\b\d{4}-\d\d-\d\d(?:[T ]\d\d:\d\d(?::\d\d(?:\.\d+)?)?(?:Z|[+-]\d\d:?\d\d)?)?\b`, "<time>"],
  [String.raw`\b[A-Z][a-z]{2},? (?:\d\d [A-Z][a-z]{2}|[A-Z][a-z]{2} \d\d) \d{4} \d\d:\d\d:\d\d`, "<time>"],
  [String.raw`\b\d\d:\d\d:\d\d(?:\.\d+)?\b(?!:)`, "<time>"],
  [
    String.raw`\b\d{1,3}(?:\.\d{1,3}){3}(?::\d+)?\b|\[?\b(?:[\da-f]{1,4}::?){2,7}[\da-f]{1,4}\b(?:\]:\d+)?`,
    "<address>",
  ],
  [String.raw`\b[\da-fA-F]{8}(?:-[\da-fA-F]{4}){3}-[\da-fA-F]{12}\b|\b0x[\da-fA-F]+\b`, "<id>"],
  [String.raw`(?<![A-Za-z\d])\d+(?:[.,]\d+)*(?=(?:ms|s|m|h|[kKMG]i?B)?(?![A-Za-z\d]))`, "<n>"],
  [String.raw`(?<![A-Za-z\d])(?:(?=[A-Za-z]*\d)[A-Za-z\d]{7,}|[a-f]{8,}\b)`, "<id>"],
  [String.raw`\d+`, "<n>"],
];

const ANY_RULE = new RegExp(RULES.map(([pattern]) => `(${pattern})`).join("|"), "g");
/** Matches a list of equal placeholders, which is shortened to one. */
const LIST = /(<n>|<id>|"…")(?:, ?\1)+/g;

/** `error` has the form "Class: message". The class is kept as it is. */
export function toErrorPattern(error: string, taskId: string): string {
  const name = /^[\w$.]{1,100}: /.exec(error)?.[0] ?? "";
  const message = withoutId(shortened(error.slice(name.length), 5 * LENGTH_MAX), taskId).replace(
    ANY_RULE,
    placeholderFor,
  );
  const pattern = (name + message.replace(LIST, "$1").replace(/\s+/g, " ")).trim();
  return shortened(pattern, LENGTH_MAX);
}

export function hasPlaceholder(text: string): boolean {
  return /<(?:n|id|time|address)>|…/.test(text);
}

/** Each rule is one capture group of `ANY_RULE`, so the group that matched identifies the rule. */
function placeholderFor(found: string, ...groups: readonly unknown[]): string {
  return RULES[groups.indexOf(found)]![1] ?? found;
}

/** Replaces the task's own id. An id that is a plain number is left for the rules, which turn every number into <n>. */
function withoutId(message: string, taskId: string): string {
  if (/^\d*$/.test(taskId) || (taskId.length < ID_LENGTH_MIN && !/\d/.test(taskId))) return message;
  const isInWord = (at: number): boolean => /[A-Za-z\d]/.test(message[at] ?? "");
  return message.replaceAll(taskId, (_, at: number) =>
    isInWord(at - 1) || isInWord(at + taskId.length) ? taskId : "<id>",
  );
}
