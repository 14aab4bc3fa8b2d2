/** Formats Markdown lists, and tables with aligned columns, for the generated reference pages. */

export function markdownTable(headings: readonly string[], rows: readonly (readonly string[])[]): string {
  const widths = headings.map((heading, column) =>
    Math.max(3, heading.length, ...rows.map((row) => (row[column] ?? "").length)),
  );
  const line = (cells: readonly string[]): string =>
    `| ${widths.map((width, column) => (cells[column] ?? "").padEnd(width)).join(" | ")} |`;
  return [line(headings), line(widths.map((width) => "-".repeat(width))), ...rows.map(line)].join("\n");
}

/** A list item for each name and its meaning. Outside a table, a bar needs no escape. */
export function markdownList(items: readonly (readonly string[])[]): string {
  return items.map(([name, meaning]) => `- ${name}: ${meaning}.`.replaceAll("\\|", "|")).join("\n");
}

export function codeCell(text: string): string {
  return text === "" ? "" : `\`${text.replaceAll("|", "\\|")}\``;
}
