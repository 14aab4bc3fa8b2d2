/**
 * Parses times as programs print them. A form that can mean two times, such as 01/02/2027 or the zone CST, is refused.
 */

const TIME = String.raw`(?<time>\d\d:\d\d(?::\d\d(?:[.,]\d+)?)?)`;
const ZONE = String.raw`(?:(?<utc>Z|UTC|GMT)|(?:UTC|GMT)?(?<offset>[+-]\d\d:?\d\d)|(?<hours>[+-]\d\d))`;
/** After the offset, Java, JavaScript and Go add the zone's name. The offset counts. */
const NAME = String.raw`(?:\[[\w/+:-]+\]| \([^()]+\)|(?<=[+-]\d{4}) [\w+-]{3,5}(?: m=[+-][\d.]+)?)?`;
const WEEKDAY = "(?<weekday>[a-z]{3})";
const MONTH = "(?<month>[a-z]{3})";
const DAY = String.raw`(?<day>\d\d?)`;
const YEAR = String.raw`(?<year>\d{4})`;

const FORMS: readonly RegExp[] = [
  String.raw`(?<year>\d{4}|[+-]\d{6})-(?<month>\d\d)-(?<day>\d\d)(?:[T ]${TIME}(?: ?${ZONE}${NAME})?)?`,
  `${WEEKDAY} ${MONTH} +${DAY} ${TIME} ${ZONE} ${YEAR}`, // java.util.Date, and `date`
  `${WEEKDAY} ${MONTH} ${DAY} ${YEAR} ${TIME} ${ZONE}${NAME}`, // JavaScript's Date
  `${WEEKDAY}, ${DAY} ${MONTH} ${YEAR} ${TIME} ${ZONE}`, // HTTP and mail
].map((form) => new RegExp(`^${form}$`, "i"));

/** What `toISOString` prints, as in each record of `<topic>.later`. */
const CANONICAL = /^\d{4}-\d\d-\d\dT\d\d:\d\d:\d\d\.\d{3}Z$/;

export const MONTHS: readonly string[] = "jan feb mar apr may jun jul aug sep oct nov dec".split(" ");
const WEEKDAYS = "sun mon tue wed thu fri sat".split(" ");

/** Returns milliseconds since 1970, or NaN if the text is no time or its date does not exist. Without a zone: UTC. */
export function parseIsoTime(text: string): number {
  return parseWithDefaultZone(text, "Z");
}

/** Like `parseIsoTime`, but a time without a zone is NaN. */
export function parseZonedTime(text: string): number {
  return parseWithDefaultZone(text, null);
}

function parseWithDefaultZone(text: string, defaultZone: string | null): number {
  if (CANONICAL.test(text)) {
    const date = new Date(text);
    if (date.getUTCDate() === Number(text.slice(8, 10))) return date.getTime();
  }
  let parts: Readonly<Record<string, string | undefined>> | undefined;
  for (const form of FORMS) parts ??= form.exec(text.trim())?.groups;
  if (parts === undefined) return Number.NaN;
  const { year, month = "", day = "", weekday, time = "00:00", utc, offset, hours } = parts;
  const zone = utc ? "Z" : offset ? `${offset.slice(0, 3)}:${offset.slice(-2)}` : hours ? `${hours}:00` : defaultZone;
  const monthNumber = weekday === undefined ? month : String(MONTHS.indexOf(month.toLowerCase()) + 1);
  const date = `${year}-${monthNumber.padStart(2, "0")}-${day.padStart(2, "0")}`;
  const midnight = new Date(`${date}T00:00Z`);
  // `Date.parse` reads 30 February as a day in March.
  if (zone === null || midnight.getUTCDate() !== Number(day)) return Number.NaN;
  if (weekday !== undefined && WEEKDAYS[midnight.getUTCDay()] !== weekday.toLowerCase()) return Number.NaN;
  return Date.parse(`${date}T${time.replace(",", ".")}${zone}`);
}
