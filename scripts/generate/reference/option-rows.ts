/** Formats options as a Markdown list, for the generated pages on configuration and on the command line. */
import {
  environmentName,
  environmentNames,
  flagName,
  formatDefault,
  type Option,
  type OptionTable,
} from "../../../src/config/option.ts";
import { codeCell, markdownList } from "./markdown-table.ts";

/** This range is left out of the tables, because the configuration page states it once. */
const USUAL_RANGE = "1 to 2147483647";

export function optionRow(key: string, entry: Option<unknown>): readonly string[] {
  const { type, secret, unit = "", description, defaultText } = entry;
  const flag = `--${flagName(key, entry)}`;
  const optional = type.optionalValue === undefined ? "" : `[=${type.optionalValue}]`;
  const value = secret === true ? " FILE" : type.placeholder === "" ? optional : ` ${type.placeholder}`;
  const listed = (names: readonly string[]): string =>
    entry.flagOnly === true ? "" : names.map((name) => codeCell(name)).join(", ");
  const preset = formatDefault(entry);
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

/** A node's options. Their page says how a variable and a key follow from a flag, so an item names only the exceptions. */
export function optionList(table: OptionTable): string {
  const items = Object.entries(table).map(([key, entry]) => {
    const [flag = "", variables = "", , fallback = "", range = "", meaning = ""] = optionRow(key, entry);
    const names = [
      flag,
      ...(variables === codeCell(environmentName(key)) ? [] : [variables]),
      ...(entry.secret === true ? [codeCell(key)] : []),
    ];
    return [names.join(", "), withDefault(meaning, fallback, range)];
  });
  return markdownList(items);
}

/** A command's options. Not all of them have a variable, so each variable is named. */
export function commandOptionList(table: OptionTable): string {
  const items = Object.entries(table).map(([key, entry]) => {
    const [flag = "", variables = "", , fallback = "", range = "", meaning = ""] = optionRow(key, entry);
    return [variables === "" ? flag : `${flag}, ${variables}`, withDefault(meaning, fallback, range)];
  });
  return markdownList(items);
}

/** Both pages state once that an option without a default is off. */
function withDefault(meaning: string, fallback: string, range: string): string {
  if (range !== "") return `${meaning}. Default: ${fallback} (${range})`;
  return fallback === "none" || fallback === "`false`" ? meaning : `${meaning}. Default: ${fallback}`;
}
