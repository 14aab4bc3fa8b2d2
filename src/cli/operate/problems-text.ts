/** The beginning of `vouch status`: the headline, and each problem once, with what to do about it. */
import type { Problem } from "../../admin/api/overview.ts";
import { wrap } from "../../admin/text/layout.ts";
import { escapeText } from "../../util/escape.ts";
import type { NextCommand } from "./next-command.ts";

const INDENT = "  ";
/** Advice can end with a command. Only the end counts, because the rest can quote an error. */
const COMMAND = /(To [a-z ]+): vouch ([a-z]+)((?: [\w.,:-]+)*)$/;
/** The first sentence of the alarm `topic-fails` ends with a quoted error. */
const UP_TO_ERROR = /^[^"]*"(.*)"\. /s;

/** `headline` can join the texts of several problems. Their advice follows it, and then the other problems. */
export function problemLines(headline: string, problems: readonly Problem[], next: NextCommand): string[] {
  const isInHeadline = ({ text }: Problem): boolean => `. ${headline}. `.includes(`. ${text}. `);
  return [
    wrap(headline),
    ...problems.filter(isInHeadline).flatMap((problem) => adviceLines(problem, next)),
    ...problems
      .filter((problem) => !isInHeadline(problem))
      .flatMap((problem) => [wrap(problem.text), ...adviceLines(problem, next)]),
  ];
}

/** A command gets a line of its own, which is never broken, so that it can be copied. */
function adviceLines({ detail, advice, failing }: Problem, next: NextCommand): string[] {
  const command = COMMAND.exec(advice);
  const texts = [failing ? withoutRepeat(detail, advice) : detail, advice.slice(0, command?.index)].filter(
    (text) => text !== "",
  );
  const lines = texts.map((text) => wrap(INDENT + text));
  if (command === null) return lines;
  const [, purpose, name, words] = command;
  return [...lines, escapeText(`${INDENT}${purpose}: ${next(name!, [], words!.split(" ").slice(1))}`)];
}

/** Leaves out a sentence that only repeats the problem's text, and the error that its advice quotes. */
function withoutRepeat(detail: string, advice: string): string {
  const [sentence = "", error = ""] = UP_TO_ERROR.exec(detail) ?? [];
  return advice.includes(error) ? detail.slice(sentence.length) : detail;
}
