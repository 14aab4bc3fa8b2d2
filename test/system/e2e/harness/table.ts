import { table as columnsOf, wrap } from "../../../../src/admin/text/layout.ts";
import type { CaseResult, Finding } from "./case.ts";

const DONE_WIDTH = 48;
const ERROR_WIDTH = 110;

type Row = readonly string[];

const HEADINGS: Row = ["case", "what was done", "figure", "expected", "got", "seconds", ""];

export function table(results: readonly CaseResult[]): string {
  return [columnsOf(HEADINGS, results.flatMap(block), Infinity), ...results.flatMap(trouble)].join("\n");
}

function block({ name, title, done, findings, seconds, passed }: CaseResult): Row[] {
  const left = wrap(done === "" ? title : done, "", DONE_WIDTH).split("\n");
  const rows = Array.from({ length: Math.max(left.length, findings.length) }, (_, index): Row => {
    const first = index === 0;
    const end = first ? [seconds.toFixed(1), passed ? "pass" : "FAIL"] : ["", ""];
    return [first ? name : "", left[index] ?? "", ...figure(findings[index]), ...end];
  });
  return [["", "", "", "", "", "", ""], ...rows];
}

function figure(finding: Finding | undefined): Row {
  if (finding === undefined) return ["", "", ""];
  return [finding.what, finding.expected, `${finding.got}${finding.holds ? "" : "  <- wrong"}`];
}

function trouble({ name, error, folder }: CaseResult): string[] {
  if (folder === "") return [];
  const why = error === "" ? [] : [wrap(`${name} ended early: ${error}`, "", ERROR_WIDTH)];
  return ["", ...why, `${name}: logs of the nodes and the record of effects are in ${folder}`];
}
