/** Formats options as a Markdown table, for the generated pages on configuration and on the command line. */
import { environmentNames, flagName, type Option, type OptionTable } from "../../../src/config/option.ts";
import { codeCell, markdownTable } from "./markdown-table.ts";

const HEADINGS = ["flag", "environment", "key", "default", "range", "meaning"];
/** This range is left out of the tables, because the configuration page states it once. */
const USUAL_RANGE = "1 to 2147483647";

export function optionRow(key: string, entry: Option<unknown>): readonly string[] {
  const { type, secret, unit = "", description, defaultText } = entry;
  const flag = `--${flagName(key, entry)}`;
  const optional = type.optionalValue === undefined ? "" : `[=${type.optionalValue}]`;
  const value = secret === true ? " FILE" : type.placeholder === "" ? optional : ` ${type.placeholder}`;
  const listed = (names: readonly string[]): string =>
    entry.flagOnly === true ? "" : names.map((name) => codeCell(name)).join(", ");
  const preset = type.format(entry.default);
  const fallback = defaultText ?? (preset === "" ? "none" : codeCell(preset));
  return [
    codeCell(`${flag}${value}`),
    listed(environmentNames(key, entry)),
    listed(secret === true ? [key, `${key}File`] : [key]),
    fallback,
    type.range === USUAL_RANGE ? "" : `${type.range ?? ""} ${unit}`.trim(),
    description.replaceAll("|", "\\|"),
  ];
}

/** Leaves out the columns that are empty. */
export function optionTable(table: OptionTable): string {
  const rows = Object.entries(table).map(([key, entry]) => optionRow(key, entry));
  const filled = (cells: readonly string[]) => cells.filter((_, column) => rows.some((row) => row[column] !== ""));
  return markdownTable(filled(HEADINGS), rows.map(filled));
}
