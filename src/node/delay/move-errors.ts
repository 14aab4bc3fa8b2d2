/**
 * Logs when due tasks cannot move, and when they can again. The restart of a broker gives every `<topic>.later` the same
 * error, so topics that fail alike share one line at the beginning, and one at the end.
 */
import { listText } from "../../admin/text/words.ts";
import type { RuntimeLog } from "../../util/log.ts";

interface Incident {
  readonly cause: string;
  readonly failing: Set<string>;
  readonly recovered: Set<string>;
}

export class MoveErrorLog {
  readonly #log: RuntimeLog;
  readonly #byTopic = new Map<string, Incident>();

  constructor(log: RuntimeLog) {
    this.#log = log;
  }

  failed(name: string, message: string): void {
    if (this.#byTopic.has(name)) return;
    const cause = message.replaceAll(name, "");
    const known = this.#byTopic.values().find((each) => each.cause === cause);
    const incident = known ?? { cause, failing: new Set<string>(), recovered: new Set<string>() };
    incident.failing.add(name);
    this.#byTopic.set(name, incident);
    if (known === undefined) this.#log("error", message, { alarm: "later" });
  }

  works(name: string): void {
    this.#byTopic.get(name)?.recovered.add(name);
    this.forget(name);
  }

  /** This node no longer moves the topic's records. */
  forget(name: string): void {
    const incident = this.#byTopic.get(name);
    if (incident === undefined) return;
    const { failing, recovered } = incident;
    this.#byTopic.delete(name);
    failing.delete(name);
    if (failing.size > 0 || recovered.size === 0) return;
    const verb = recovered.size === 1 ? "works" : "work";
    this.#log("info", `${listText([...recovered])} ${verb} again`, { alarm: "later", over: true });
  }
}
