/**
 * Collects the alarms that are raised now, for `status`, `/readyz` and the metric `vouch_alarm`, and logs when each
 * begins and ends. The other files of this folder are its sources. An alarm only informs: it changes nothing.
 */
import type { AlarmName, RaisedAlarm } from "../../../admin/api/alarms.ts";
import type { LogFields, RuntimeLog } from "../../../util/log.ts";

/** A cause of an alarm. Its source returns it for as long as it holds. */
export interface Condition extends RaisedAlarm {
  /** Returns the log line for the end of the alarm. */
  readonly over: (subject: string) => string;
  readonly fields?: LogFields;
  /** When this value changes, the alarm is logged again. A change of the message alone is not logged. */
  readonly occurrence?: unknown;
}

/** `messages` are pairs of subject and message, or the one message of an alarm without subjects. "" raises no alarm. */
export function toConditions(
  alarm: AlarmName,
  messages: string | Iterable<readonly [string, string]>,
  over: (subject: string) => string,
): Condition[] {
  const bySubject = typeof messages === "string" ? [["", messages] as const] : [...messages];
  return bySubject.flatMap(([subject, message]) => (message === "" ? [] : { alarm, subject, message, over }));
}

export class Alarms {
  readonly #log: RuntimeLog;
  readonly #conditions: () => readonly Condition[];
  readonly #loggedBySource: () => readonly RaisedAlarm[];
  #logged = new Map<string, Condition>();

  /** `loggedBySource` returns the alarms of components that do their own logging, with details that only they have. */
  constructor(log: RuntimeLog, conditions: () => readonly Condition[], loggedBySource = (): RaisedAlarm[] => []) {
    this.#log = log;
    this.#conditions = conditions;
    this.#loggedBySource = loggedBySource;
  }

  get raised(): readonly RaisedAlarm[] {
    const logged = this.#conditions().map(({ alarm, subject, message }) => ({ alarm, subject, message }));
    return [...logged, ...this.#loggedBySource()];
  }

  /** Logs the conditions that have ended or begun since the last call. */
  logChanges(): void {
    const before = this.#logged;
    this.#logged = new Map(this.#conditions().map((each) => [`${each.alarm} ${each.subject}`, each]));
    for (const [key, { alarm, subject, over }] of before)
      if (!this.#logged.has(key)) this.#log("info", over(subject), { alarm, over: true });
    for (const [key, { alarm, message, fields, occurrence }] of this.#logged)
      if (!before.has(key) || before.get(key)!.occurrence !== occurrence)
        this.#log("error", message, { alarm, ...fields });
  }
}
