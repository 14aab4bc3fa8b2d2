export function blocks(text: string, language: string): string[] {
  return [...text.matchAll(new RegExp(`^\`\`\`${language}\\n([\\s\\S]*?)^\`\`\`$`, "gm"))].map((match) => match[1]!);
}

/** Returns the text below a heading, with its subsections. */
export function section(text: string, heading: string): string {
  const found = new RegExp(`^(#+) ${RegExp.escape(heading)}\\n`, "m").exec(text);
  if (found === null) throw new Error(`expected the heading "${heading}"`);
  return text.slice(found.index + found[0].length).split(new RegExp(`^#{2,${found[1]!.length}} `, "m"))[0]!;
}

/** Returns the cells of each table, by row. The first row has the headings. */
export function tables(text: string): string[][][] {
  const cellsOf = (line: string): string[] => line.split(/ *\| */).slice(1, -1);
  return [...text.matchAll(/^\|.*(\n\|.*)+/gm)].map(([table]) => table.split("\n").toSpliced(1, 1).map(cellsOf));
}

export function commandLines(text: string): string[] {
  const spans = text.replace(/^```[\s\S]*?^```$/gm, "").matchAll(/`([^`\n]+)`/g);
  const lines = blocks(text, "sh").flatMap((block) => block.split("\n"));
  return [...lines.map((line) => line.replace(/(^|\s)#.*$/, "")), ...[...spans].map((match) => match[1]!)];
}

/** Returns the arguments of each command line that calls this program. */
export function ownCommands(text: string): string[][] {
  return commandLines(text).flatMap((line) =>
    [...line.matchAll(/(?:bun run node\.ts|dist\/vouch|exec n1 vouch|(?:^ *|\| )vouch)(?= )([^|&>;]*)/g)].map((match) =>
      (match[1]!.match(/(?:"[^"]*"|\S)+/g) ?? []).map((word) => word.replaceAll('"', "").replaceAll("$n", "1")),
    ),
  );
}

export interface Link {
  readonly path: string; // "": the same document
  readonly anchor: string; // "": the whole document
}

export function links(text: string): Link[] {
  return [...text.matchAll(/\]\((?!https?:)([^)]+)\)/g)].map((match) => {
    const [path = "", anchor = ""] = match[1]!.split("#");
    return { path, anchor };
  });
}

/** Returns the anchors that GitHub makes from the headings. */
export function anchors(text: string): string[] {
  const headings = text.replace(/^```[\s\S]*?^```$/gm, "").matchAll(/^#+ (.+)$/gm);
  return [...headings].map((match) =>
    match[1]!
      .replace(/\]\([^)]*\)/g, "")
      .toLowerCase()
      .replace(/[^\p{L}\p{N}\s_-]/gu, "")
      .replaceAll(" ", "-"),
  );
}
