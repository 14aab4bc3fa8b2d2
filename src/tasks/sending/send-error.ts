/** The error of a failed send, and helpers that throw it for bad input. */
import { type ErrorCode, VouchError } from "../../util/errors.ts";
import { shown, isJsonObject } from "../../util/values.ts";

export interface SendFacts {
  readonly ids?: readonly string[];
  readonly mayBeStored?: boolean;
  readonly unconfirmed?: readonly number[];
  readonly cause?: unknown;
}

/** A send has failed. Sending the same tasks with the same ids again is always safe. */
export class SendError extends VouchError {
  /**
   * The ids of all tasks of the call, in their order, also the generated ones. Empty if the client refused the input.
   */
  readonly ids: readonly string[];
  /** The first of `ids`. */
  readonly id: string | undefined;
  /** False: no task of the call is stored. True: any of them may be stored, now or a little later, and then runs. */
  readonly mayBeStored: boolean;
  /** The indexes of the call's tasks that are not known to be stored, in rising order. All others are stored. */
  readonly unconfirmed: readonly number[];

  constructor(code: ErrorCode, message: string, facts: SendFacts = {}) {
    const { ids = [], mayBeStored = false, unconfirmed = [...ids.keys()], cause } = facts;
    super(code, message, { cause });
    this.name = "SendError";
    this.ids = ids;
    this.id = ids[0];
    this.mayBeStored = mayBeStored;
    this.unconfirmed = unconfirmed;
  }
}

/**
 * Returns what `check` makes of each task of a `sendMany`. `at` names the task in errors, as `tasks[3].`. If one task
 * is refused, none is sent. So all are unconfirmed, and a caller who keeps only the unconfirmed tasks loses none.
 */
export function checkAll<Checked>(
  tasks: unknown,
  options: readonly string[],
  check: (payload: unknown, options: object, at: string) => Checked,
): Checked[] {
  if (!Array.isArray(tasks)) throw badInput("tasks", "a list", shown(tasks));
  const fields = ["payload", ...options];
  try {
    return Array.from(tasks, (task, index) => {
      const { payload, ...given } = knownFields(`tasks[${index}]`, task, fields);
      return check(payload, given, `tasks[${index}].`);
    });
  } catch (error) {
    if (!(error instanceof SendError)) throw error;
    throw new SendError(error.code, error.message, { unconfirmed: [...tasks.keys()], cause: error.cause });
  }
}

/** Returns the error for a wrong argument or field, which `what` names. Nothing has been sent. */
export function badInput(what: string, expected: string, got: string): SendError {
  return new SendError("usage", `${what}: expected ${expected}, got ${got}`);
}

/**
 * Returns `given`. @throws SendError for an unknown field: a misspelt `id` or `runAt` would run a task twice or early.
 */
export function knownFields(what: string, given: unknown, known: readonly string[]): Readonly<Record<string, unknown>> {
  if (!isJsonObject(given)) throw badInput(what, "an object", shown(given));
  for (const name of Object.keys(given))
    if (!known.includes(name)) throw badInput(what, `only ${known.join(", ")}`, shown(name));
  return given;
}

export function checkedBoolean(what: string, given: unknown = false): boolean {
  if (typeof given === "boolean") return given;
  throw badInput(what, "true or false", shown(given));
}
