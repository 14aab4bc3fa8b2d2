/** For `vouch/postgres`: decides what an error of PostgreSQL means for the task and for its connection. */
import { flagAsUncounted, isFailedForGood, NothingHappened, snoozeMsOf } from "../../tasks/errors/outcome-errors.ts";
import { causeChain, codeOf } from "../../util/errors.ts";

export const SQLSTATE = {
  notSupported: "0A000",
  activeTransaction: "25001",
  readOnly: "25006",
  inFailedTransaction: "25P02",
  serializationFailure: "40001",
  deadlock: "40P01",
  undefinedTable: "42P01",
  lockNotAvailable: "55P03",
} as const;

/** The pause after a conflict is random up to this, so that the same transactions do not meet again. */
const CONFLICT_PAUSE_MAX_MS = 200;

/** Also looks at the causes, because libraries such as drizzle wrap the errors of pg. */
export function hasSqlState(thrown: unknown, ...states: readonly string[]): boolean {
  return causeChain(thrown).some((error) => states.includes(codeOf(error)));
}

export function isConflict(thrown: unknown): boolean {
  return hasSqlState(thrown, SQLSTATE.serializationFailure, SQLSTATE.deadlock);
}

/** A hot standby refuses a serializable transaction as not supported, before any write could fail. */
export function mayComeFromStandby(thrown: unknown): boolean {
  return hasSqlState(thrown, SQLSTATE.readOnly, SQLSTATE.notSupported);
}

/** PostgreSQL has rolled the transaction back in favour of another. The failure uses no attempt. */
export function conflictError(cause: unknown): NothingHappened {
  const retryAfterMs = 1 + Math.random() * CONFLICT_PAUSE_MAX_MS;
  return flagAsUncounted(new NothingHappened("the transaction lost a conflict with another", { cause, retryAfterMs }));
}

/**
 * Returns the error with which a run ends after its handler or its COMMIT has thrown. `queryError` is the last error of
 * a query on `tx`: the handler may have caught it, and thrown another.
 */
export function chooseRunError(thrown: unknown, queryError: unknown): unknown {
  if (isFailedForGood(thrown) || snoozeMsOf(thrown) !== null) return thrown;
  if (isConflict(thrown)) return conflictError(thrown);
  if (isConflict(queryError)) return conflictError(queryError);
  if (hasSqlState(thrown, SQLSTATE.activeTransaction))
    return new Error("tx is in a transaction already; for its isolation level, set the key isolation", {
      cause: thrown,
    });
  return thrown;
}
