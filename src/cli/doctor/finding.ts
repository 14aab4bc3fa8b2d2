/** A finding is one line of the report of `vouch doctor`. Every check returns a list of them. */
import { ConfigurationError, describeError, TO_DO } from "../../util/errors.ts";

/** "rights" has the findings about Kafka ACLs. These words are printed, so they are public. */
export type Area = "files" | "kafka" | "rights" | "topics" | "group" | "zookeeper";

/** With a "problem" a node does not start, cannot do all its work, or can lose tasks. With a "warning" it works. */
export type Level = "ok" | "unchecked" | "warning" | "problem";

export interface Finding {
  readonly level: Level;
  readonly area: Area;
  readonly message: string;
  /** "" if there is nothing to do. */
  readonly remedy: string;
}

/** Makes a finding. If `text` ends in "; to do: …", as many messages of a node do, that part replaces `remedy`. */
export function finding(level: Level, area: Area, text: string, remedy: string = ""): Finding {
  const at = text.indexOf(TO_DO);
  if (at < 0) return { level, area, message: text, remedy };
  return { level, area, message: text.slice(0, at), remedy: text.slice(at + TO_DO.length) };
}

/** Turns what `check` throws into problems, so that the other checks go on. */
export async function runCheck(
  area: Area,
  what: string,
  check: () => readonly Finding[] | Promise<readonly Finding[]>,
): Promise<readonly Finding[]> {
  try {
    return await check();
  } catch (error) {
    if (error instanceof ConfigurationError) return error.violations.map((text) => finding("problem", area, text));
    return [finding("problem", area, `${what}: ${describeError(error)}`)];
  }
}
