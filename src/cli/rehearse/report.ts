/** The result of `vouch rehearse`, as JSON and as text for a terminal. */
import { wrap } from "../../admin/text/layout.ts";
import { escapeText } from "../../util/escape.ts";
import type { Finding } from "../../sdk/testing/rehearsal/findings.ts";
import type { TopicFacts } from "../../sdk/testing/rehearsal/protocol.ts";
import type { SampleResult, Trial } from "../../sdk/testing/rehearsal/rehearsal.ts";

/** What `vouch rehearse --json` prints. */
export interface RehearsalReport {
  /** The worst verdict of a sample. "no-check": there was nothing to rehearse. */
  readonly verdict: SampleResult["verdict"] | "no-check";
  /** The prefix of the ids of all tasks that the rehearsal has run. */
  readonly idPrefix: string;
  readonly samples: readonly SampleResult[];
  readonly skipped: readonly { readonly topic: string; readonly why: string }[];
}

const RISKS: Readonly<Record<Finding["risk"], string>> = {
  twice: "A task can run twice",
  lost: "A task can be lost",
  "no-answer": "A task in doubt gets no answer",
};

export function buildReport(
  idPrefix: string,
  samples: readonly SampleResult[],
  topics: readonly TopicFacts[],
): RehearsalReport {
  const verdicts = ["wrong", "inconclusive", "passed"] as const;
  const skipped = topics
    .filter(({ topic }) => !samples.some((sample) => sample.topic === topic))
    .map(({ topic, hasCheck, onUnknown }) => ({
      topic,
      why: hasCheck ? "it has no sample" : `it has no check; after a crash, onUnknown "${onUnknown}" decides`,
    }));
  const verdict = verdicts.find((worst) => samples.some((sample) => sample.verdict === worst)) ?? "no-check";
  return { verdict, idPrefix, samples, skipped };
}

export function paragraph(text: string, indent = ""): string {
  return `${wrap(indent + text, indent)}\n`;
}

export function trialLine({ moment, answers }: Trial): string {
  return `  ${escapeText(moment)}: ${answers[0] === answers[1] ? answers[0] : answers.join(", later ")}\n`;
}

export function sampleText({ topic, verdict, runs, findings, notes }: SampleResult, kills: number): string {
  const headline = {
    passed: `PASSED: no fault found in the check of ${topic}`,
    wrong: `WRONG: the check of ${topic} is not safe`,
    inconclusive: `INCONCLUSIVE: the check of ${topic} could not be judged`,
  }[verdict];
  return [
    paragraph(`${headline} (${runs} ${runs === 1 ? "run" : "runs"}, ${kills} killed).`),
    ...findings.map(findingText),
    ...notes.map((note) => paragraph(note, "  ")),
  ].join("\n");
}

function findingText({ kind, risk, seen, change, count, taskId }: Finding): string {
  const often = count > 1 ? `, ${count} times` : "";
  const lines = [`${seen} (Task ${taskId})`, `To do: ${change}`].map((line) => paragraph(line, "    "));
  return `  ${RISKS[risk]} (${kind}${often}):\n${lines.join("")}`;
}
