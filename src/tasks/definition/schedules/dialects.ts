/**
 * Recognises cron expressions of AWS and Quartz, so that Vouch can refuse them or warn. They look like Vouch's, but
 * mean other times. Both dialects need a `?` as the day or as the weekday.
 */

const WEEKDAYS = ["SUN", "MON", "TUE", "WED", "THU", "FRI", "SAT"];
const FIELD_ENDS = ["59", "23", "31", "12", "SAT"];

/**
 * Returns the expression that means the same times in Vouch, or null if `cron` is not from AWS. The six fields of AWS
 * end with a year, while Vouch's six begin with a second.
 */
export function fromAws(cron: string): string | null {
  const fields = cron
    .trim()
    .replace(/^cron\((.*)\)$/, "$1")
    .split(/\s+/);
  if (fields.length !== 6 || (fields[2] !== "?" && fields[4] !== "?")) return null;
  return [...fields.slice(0, 4), withWeekdayNames(fields[4]!)]
    .map((field, index) => field.replace("?", "*").replace(/(?<=^|,)(\w+)\//g, `$1-${FIELD_ENDS[index]}/`))
    .join(" ");
}

/**
 * Returns the weekdays that Quartz would read, if the expression may be from Quartz and they differ from Vouch's.
 * Spring has the same form and numbers the days as Vouch does, so such an expression can only cause a warning.
 */
export function weekdayInQuartz(cron: string): string | null {
  const [day, , weekday = ""] = cron.split(" ").slice(-3);
  const named = withWeekdayNames(weekday);
  return day === "?" && named !== weekday && !weekday.includes("0") ? named : null;
}

/** Replaces numbers with names as AWS and Quartz count them: 1 is Sunday. A number after `#` or `/` is no weekday. */
function withWeekdayNames(field: string): string {
  return field === "L" ? "SAT" : field.replace(/(?<![#/\d])[1-7]/g, (digit) => WEEKDAYS[Number(digit) - 1]!);
}
