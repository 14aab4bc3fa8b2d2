/**
 * The option `withError` of `status` and `wait`. An error can quote a secret, and applications pass whole answers on to
 * browsers. Calls share requests, so a call that has not asked for the error must not get it by another's request.
 */
import { shown } from "../../util/values.ts";
import { badInput, knownFields } from "../../tasks/sending/send-error.ts";

export function checkedWithError(given: unknown = false): boolean {
  if (typeof given !== "boolean") throw badInput("withError", "true or false", shown(given));
  return given;
}

/** Returns `withError`. A number is ignored, so that a bound `status` can be given to `ids.map`. */
export function readStatusOptions(options: unknown): boolean {
  if (typeof options === "number") return false;
  return checkedWithError(knownFields("options", options ?? {}, ["withError"])["withError"]);
}

export function asAsked<Answer extends { readonly error?: string }>(answer: Answer, withError: boolean): Answer {
  if (withError || answer.error === undefined) return answer;
  const { error: _, ...rest } = answer;
  return rest as Answer;
}

/** The part of a request's body. */
export function errorRequest(calls: readonly { readonly withError: boolean }[]): { readonly withError?: true } {
  return calls.some(({ withError }) => withError) ? { withError: true } : {};
}
