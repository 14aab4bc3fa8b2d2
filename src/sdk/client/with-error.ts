/**
 * The option `withError` of `status` and `wait`. An error can quote a secret, and applications pass whole answers on to
 * browsers. Calls share requests, so a call that has not asked for the error must not get it by another's request.
 */

export function asAsked<Answer extends { readonly error?: string }>(answer: Answer, withError: boolean): Answer {
  if (withError || answer.error === undefined) return answer;
  const { error: _, ...rest } = answer;
  return rest as Answer;
}

/** The part of a request's body. */
export function errorRequest(calls: readonly { readonly withError: boolean }[]): { readonly withError?: true } {
  return calls.some(({ withError }) => withError) ? { withError: true } : {};
}
