/** Writes the levels of the overview's table of alarms into the alerting rules, and into the page that lists those. */
import { ALARM_NAMES, ALARMS } from "../../../src/admin/api/alarms.ts";

const WARNINGS = ALARM_NAMES.filter((alarm) => ALARMS[alarm].level !== "error");

export function alertsText(path: string): Promise<string> {
  return replaceIn(path, /(?<=if match "\^\().*?(?=\)\$")/, WARNINGS.join("|"));
}

export function monitoringText(path: string): Promise<string> {
  return replaceIn(
    path,
    /(?<=Its warnings are\n)[^.]*/,
    WARNINGS.map((alarm) => `\`${alarm}\``)
      .join(", ")
      .replace(/(.{90,}?) /g, "$1\n"),
  );
}

async function replaceIn(path: string, place: RegExp, list: string): Promise<string> {
  const text = await Bun.file(path).text();
  if (!place.test(text)) throw new Error(`${path}: expected a list of alarms at ${place}, found none`);
  return text.replace(place, list);
}
