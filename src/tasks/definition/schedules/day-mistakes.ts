/** Recognises two common mistakes in the days of a valid cron expression, and says what to write instead. */
import { CronPattern } from "croner";

const WEEK_DAYS = 7;
/** February has 28 days in most years. */
const MONTH_DAYS = [31, 28, 31, 30, 31, 30, 31, 31, 30, 31, 30, 31];

/** Returns null if the days look intended. The fields of `cron` are separated by single spaces. */
export function describeDayMistake(cron: string): string | null {
  if (cron.startsWith("@")) return null;
  const [day = "", , weekday = ""] = cron.split(" ").slice(-3);
  const pattern = new CronPattern(cron);
  return describeDaysOrWeekday(pattern, weekday) ?? describeMissingDay(pattern, day);
}

/**
 * Cron runs if the day or the weekday matches. So "0 9 1-7 * SAT" is not the first Saturday: it runs about ten times a
 * month. Single days beside a weekday, as in "0 0 1 * MON", are taken to be meant that way.
 */
function describeDaysOrWeekday({ day, starDOM, starDOW, useAndLogic }: CronPattern, weekday: string): string | null {
  if (starDOM || starDOW || useAndLogic) return null;
  const rangeStarts = [...day.keys()].filter((index) => day[index] && day[index + 1] && !day[index - 1]);
  if (rangeStarts.length === 0) return null;
  const mistake = "a day runs if its number or its weekday matches, not only if both do";
  if (day.every(Boolean)) return `${mistake}. For the weekday alone, write * as the day`;
  // From the 23rd on, a range is nearer to the last week than to the fourth.
  const weeks = rangeStarts.map((index) => (index >= 22 ? "L" : Math.round(index / WEEK_DAYS) + 1));
  const meant = weekday.split(",").flatMap((each) => weeks.map((week) => `${each.replace(/#.*|L$/i, "")}#${week}`));
  return `${mistake}. For a weekday in one week of the month, write * as the day, and ${meant.join(",")} as the weekday`;
}

/** "0 0 31 * *" is not the end of each month: it skips the shorter ones. "28-31" and "0 0 29 2 *" are no mistakes. */
function describeMissingDay({ day, month, lastDayOfMonth }: CronPattern, dayField: string): string | null {
  const lateDays = dayField.split(",").flatMap((each) => /^(29|30|31)/.exec(each)?.[1] ?? []);
  const firstLateDay = Math.min(...lateDays.map(Number));
  const lengths = MONTH_DAYS.filter((_, index) => month[index]);
  const shorter = lengths.filter((length) => length < firstLateDay);
  const hasDay28 = Boolean(day[27]);
  if (lateDays.length === 0 || lastDayOfMonth || hasDay28 || shorter.length === 0 || lengths.length === 1) return null;
  return `day ${firstLateDay} is skipped in ${shorter.length} of its ${lengths.length} months. For the last day of each month, write L`;
}
