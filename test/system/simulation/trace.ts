/**
 * Turns the history of a run into readable lines. Each line has one letter per node. L: leads, +: runs, s: is stopped,
 * x: is dead, .: has not started.
 */
import type { HistoryEvent, HistoryEventOf, Violation } from "./history.ts";

const LAST_NOTES_MS = 5_000;

/**
 * Returns a filter for the events that concern the violation: those of the tasks that its message names, and those of
 * the whole cell. If the message names no task, the last log lines are shown too.
 */
function concerns(violation: Violation, events: readonly HistoryEvent[]): (event: HistoryEvent) => boolean {
  const names = new Set(violation.message.match(/[\w-]+(:[\w-]+)*/g));
  const isNamed = (taskId: string, record: string): boolean => names.has(taskId) || names.has(record);
  const tasks = new Set<string>();
  const records: HistoryEventOf<"produced">[] = [];
  for (const event of events)
    if (event.type === "produced" && isNamed(event.taskId, `${event.partition}:${event.offset}`))
      tasks.add(event.taskId);
  const runs = new Set<number>();
  const checks = new Set<number>();
  for (const event of events) {
    if (!("taskId" in event) || !tasks.has(event.taskId)) continue;
    if (event.type === "produced") records.push(event);
    else if (event.type === "handler-start") runs.add(event.run);
    else if (event.type === "check-start" || event.type === "sample-start") checks.add(event.check);
  }
  const notesFrom = tasks.size > 0 ? Infinity : events.at(-1)!.at - LAST_NOTES_MS;
  return (event) => {
    if ("taskId" in event) return tasks.has(event.taskId);
    if (event.type === "handler-end") return runs.has(event.run);
    if (event.type === "check-end" || event.type === "sample-end") return checks.has(event.check);
    if (event.type === "note") return event.at >= notesFrom;
    if (event.type !== "committed") return true;
    const [low, high] = [event.before ?? 0, event.position].toSorted((a, b) => a - b) as [number, number];
    return records.some(({ partition, offset }) => partition === event.partition && offset >= low && offset < high);
  };
}

class NodeStates {
  readonly #states = new Map<string, string>();
  #leader = "";

  constructor(events: readonly HistoryEvent[]) {
    const names = events.flatMap((event) => (event.type === "process" ? [event.node] : []));
    for (const name of names.toSorted()) this.#states.set(name, ".");
  }

  take(event: HistoryEvent): void {
    if (event.type === "leads") this.#leader = event.node;
    if (event.type !== "process") return;
    const isDead = event.what === "killed" || event.what === "exited";
    this.#states.set(event.node, isDead ? "x" : event.what === "stopped" ? "s" : "+");
    if (isDead && this.#leader === event.node) this.#leader = "";
  }

  get text(): string {
    return [...this.#states].map(([name, state]) => (state === "+" && name === this.#leader ? "L" : state)).join("");
  }
}

function describeEvent(event: HistoryEvent): string {
  switch (event.type) {
    case "produced": {
      const more = `${event.isTroubled ? ", troubled" : ""}${event.runAt > 0 ? `, to run at ${event.runAt} ms` : ""}`;
      return `record ${event.partition}:${event.offset} is task ${event.taskId}${more}`;
    }
    case "fault":
      return `FAULT ${event.kind} ${event.node} ${event.detail}`;
    case "heal":
      return `heals ${event.kind} ${event.node} ${event.detail}`;
    case "state-lost":
      return `${event.node}: the grant table is lost`;
    case "quiet":
      return "no more faults from here on";
    case "process":
      return `${event.node}: process ${event.pid} ${event.what} ${event.detail}`;
    case "handler-start": {
      const token = `token ${event.epoch}.${event.grantNumber}`;
      const record = `record ${event.partition}:${event.offset}`;
      return `${event.node}: STARTS ${event.taskId}, run ${event.run}, ${record}, ${token}, attempt ${event.attempt}`;
    }
    case "effect":
      return `EFFECT of ${event.taskId} by run ${event.run}`;
    case "handler-end":
      return `run ${event.run} ends: ${event.outcome}`;
    case "batch-join":
      return `${event.node}: ${event.taskId}, record ${event.partition}:${event.offset}, joins a batch`;
    case "check-start":
      return `${event.node}: checks ${event.taskId} for ${event.isForCancel ? "the cancel of " : ""}record ${event.partition}:${event.offset} (check ${event.check})`;
    case "sample-start":
      return `${event.node}: tests the check on ${event.taskId} (check ${event.check})`;
    case "sample-end":
      return `check ${event.check} says ${event.answer}`;
    case "check-end":
      return `check ${event.check} says ${event.answer}; in truth ${event.truth ? "executed" : "not executed"} at that moment`;
    case "set-aside":
      return `${event.node}: ${event.kind} ${event.taskId}, record ${event.partition}:${event.offset} (${event.reason})`;
    case "dropped":
      return `${event.node}: drops ${event.taskId}, record ${event.partition}:${event.offset} (${event.reason})`;
    case "committed": {
      const who = event.node === "" ? "another client" : event.node;
      return `${who}: commits partition ${event.partition} at ${event.position}, was ${event.before ?? "nothing"}`;
    }
    case "trimmed":
      return `${event.node}: DELETES [${event.from}, ${event.to}) of partition ${event.partition}`;
    case "alarm":
      return `${event.node}: alarm ${event.code}${event.partition >= 0 ? ` in partition ${event.partition}` : ""}: ${event.message}`;
    case "role":
      return `${event.node}: ${event.role}, epoch ${event.epoch}`;
    case "leads":
      return `${event.node}: LEADS epoch ${event.epoch}`;
    case "action":
      return `${event.node}: ${event.action} of ${event.topic} by ${event.by} ${event.state}: ${event.message}`;
    case "pause":
      return `${event.topic} is ${event.action.toUpperCase()}D by ${event.by || "the loss of the record"}`;
    case "limit":
      return `${event.topic} is LIMITED by ${event.by}: ${event.perSecond ?? "any"} per second, ${event.concurrency ?? "any"} at a time`;
    case "pause-entry":
      return `the journal has the change by ${event.by}`;
    case "decision":
      return `record ${event.partition}:${event.offset} is the decision ${event.action} of ${event.taskId} by ${event.by}`;
    case "row": {
      const { decision } = event;
      const answers = decision === undefined ? "" : ` (${decision.action} of ${decision.partition}:${decision.offset})`;
      return `row of ${event.taskId}, record ${event.partition}:${event.offset}: ${event.end}${answers}`;
    }
    case "note":
      return `${event.node}: ${event.message}`;
    case "violation":
      return `VIOLATION ${event.message}`;
  }
}

/** Returns one line for each event that concerns the violation. null: one line for every event. */
export function story(events: readonly HistoryEvent[], concerning: Violation | null): string[] {
  const isShown = concerning === null ? () => true : concerns(concerning, events);
  const strip = new NodeStates(events);
  return events.flatMap((event) => {
    strip.take(event);
    return isShown(event)
      ? [`${(event.at / 1_000).toFixed(4).padStart(10)}  ${strip.text}  ${describeEvent(event)}`]
      : [];
  });
}
