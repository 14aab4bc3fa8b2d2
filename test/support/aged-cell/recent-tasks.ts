/** Tasks of every kind, which the real nodes of an aged cell run. `vouch task` is then asked about each. */
import type { TaskProducer } from "../../../src/backends/task-log/task-log.ts";
import { waitUntil } from "../servers/processes.ts";

const PATIENCE_MS = 90_000;
const DAY_MS = 86_400_000;

export const RECENT_TOPIC = "jobs";

/** The state in which each task is left, by its id. */
export const RECENT_TASKS = {
  duplicate: "executed",
  retrying: "later",
  snoozed: "later",
  dead: "dead",
  closed: "closed",
  rerun: "dead",
  parked: "parked",
  cancelled: "cancelled",
  replayed: "executed",
} as const;

type Errors = Pick<typeof import("../../../src/index.ts"), "FailedForGood" | "OutcomeUnknown" | "Snooze">;

/** The errors are those of the release that runs the topic. */
export function defineRecentTopic(errors: Errors) {
  const execute = ({ id }: { readonly id: string }): void => endAsNamed(id, errors);
  const retry = { attempts: 3, delaysMs: [DAY_MS] };
  return { topic: RECENT_TOPIC, execute, retry, onError: "retry", onUnknown: "park" } as const;
}

function endAsNamed(id: string, { FailedForGood, OutcomeUnknown, Snooze }: Errors): void {
  if (id === "retrying") throw new Error("the bank is down");
  if (id === "snoozed") throw new Snooze(DAY_MS);
  if (id === "parked") throw new OutcomeUnknown("no answer");
  if (["dead", "closed", "rerun"].includes(id)) throw new FailedForGood("the card was declined");
}

export interface RunningCell {
  readonly producer: Pick<TaskProducer, "send">;
  /** Runs `vouch`, and returns its output. */
  readonly vouch: (args: readonly string[]) => Promise<string>;
}

export async function runRecentTasks({ producer, vouch }: RunningCell): Promise<void> {
  const untilState = (id: string, state: string): Promise<unknown> => {
    const hasState = async (): Promise<boolean> => JSON.parse(await vouch(["task", id, "--json"])).state === state;
    return waitUntil(`${id} to be ${state}`, hasState, PATIENCE_MS, 200);
  };
  const records = [...Object.keys(RECENT_TASKS), "duplicate"].map((id) => ({
    value: "{}",
    headers: { "task-id": id, ...(id === "cancelled" && { "run-at": String(Date.now() + DAY_MS) }) },
  }));
  await producer.send(RECENT_TOPIC, records);
  for (const [id, state, action, ...flags] of [
    ["closed", "dead", "close", "--did-not-happen"],
    ["rerun", "dead", "rerun"],
    ["cancelled", "later", "cancel"],
    ["replayed", "executed", "replay", "--did-not-happen"],
  ] as const) {
    await untilState(id, state);
    await vouch([action, RECENT_TOPIC, id, ...flags]);
  }
  await untilState("replayed~vouch-replay-1", "executed");
  for (const [id, state] of Object.entries(RECENT_TASKS)) await untilState(id, state);
}
