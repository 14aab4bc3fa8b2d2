const DEFINITION = /^#{2,4} ([RGCJK]\d+[a-z]?): /gm;
/** "C1" alone is a row of docs/internals/failure-matrix.md. The rule is cited as "rule C1" or "rules C1 to C3". */
const CITATION = /\b(?:[RGJ]\d+[a-z]?\b|rules? C\d+\b(?:(?:, | and | to |-)C\d+\b)*)/g;

export function definedRules(page: string): string[] {
  return [...page.matchAll(DEFINITION)].map((match) => match[1]!);
}

export function undefinedCitations(text: string, defined: ReadonlySet<string>): string[] {
  return [...text.matchAll(CITATION)].flatMap(({ 0: citation, index }) => {
    const missing = (citation.match(/[RGCJ]\d+[a-z]?/g) ?? []).filter((rule) => !defined.has(rule));
    if (missing.length === 0) return [];
    const line = text.slice(0, index).split("\n").length;
    return missing.map((rule) => `line ${line}: ${rule}`);
  });
}
