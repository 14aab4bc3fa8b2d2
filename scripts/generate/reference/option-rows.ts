/** Formats options as a Markdown table, for the generated pages on configuration and on the command line. */
import { environmentNames, flagName, type Option, type OptionTable } from "../../../src/config/option.ts";
import { codeCell, markdownTable } from "./markdown-table.ts";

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

/** A node's options. Few of them have a range, so it follows the default instead of having a column. */
export function optionTable(table: OptionTable): string {
  const rows = Object.entries(table).map(([key, entry]) => {
    const [flag = "", variables = "", keys = "", fallback = "", range = "", meaning = ""] = optionRow(key, entry);
    return [flag, variables, keys, withRange(fallback, range), meaning];
  });
  return markdownTable(["flag", "environment", "key", "default", "meaning"], rows);
}

/** A command's options. Its page states once how a key follows from a flag, and that an option is off by default. */
export function commandOptionTable(table: OptionTable): string {
  const rows = Object.entries(table).map(([key, entry]) => {
    const [flag = "", variables = "", , fallback = "", range = "", meaning = ""] = optionRow(key, entry);
    const isOff = range === "" && (fallback === "none" || fallback === "`false`");
    return [
      variables === "" ? flag : `${flag}, ${variables}`,
      isOff ? meaning : `${meaning}. Default: ${withRange(fallback, range)}`,
    ];
  });
  return markdownTable(["option", "meaning"], rows);
}

function withRange(fallback: string, range: string): string {
  return range === "" ? fallback : `${fallback} (${range})`;
}
