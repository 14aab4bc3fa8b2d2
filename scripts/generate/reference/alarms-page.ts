/** Writes docs/reference/alarms.md from the table of alarms. */
import { ALARM_NAMES, type AlarmName, ALARMS } from "../../../src/admin/api/alarms.ts";

const HEAD = `# Alarms

<!-- "npm run generate" writes this page from src/admin/api/alarms.ts. -->

A node raises an alarm when something needs an operator. The alarm shows in the metric \`vouch_alarm{alarm=…}\`, in a log
line with the field \`alarm\`, in \`vouch status\`, and in the field \`raised\` of \`/status\`. It ends when its cause is gone.`;

export function alarmsText(): string {
  return `${[HEAD, ...ALARM_NAMES.flatMap(paragraphsOf)].join("\n\n")}\n`;
}

function paragraphsOf(name: AlarmName): readonly string[] {
  const { cause, messages = [], advice, moreAdvice = "" } = ALARMS[name];
  const toDo = `${advice.replace("{errors}", "")} ${moreAdvice}`.trim();
  const quotes = messages.map((message) => `- ${message}`).join("\n");
  return [`## \`${name}\``, cause, quotes, `**To do:** ${toDo}`].filter((text) => text !== "");
}
