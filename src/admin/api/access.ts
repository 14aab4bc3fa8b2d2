/** The response of `GET /access`: what this caller may do. The dashboard and the command line request it. */

/** What the dashboard sends in place of a token until the user has typed one. */
export const NO_TOKEN = "none";

/** The start of a refusal that no token can lift, because the node has none. */
export const ONLY_LOCAL = "without --admin-token-file, this node answers only callers on its own machine: ";

export interface Access {
  /** True if the node has an admin token. A caller without it gets 401. */
  readonly needsToken: boolean;
  /** Whether the caller may run actions. With the admin token, or locally, this also lets it see payloads. */
  readonly mayAct: boolean;
  /** Only for a caller with the read token, who sees keys and payloads but may not act. */
  readonly isReader?: true;
  /** Why the caller may not act, and what would allow it; "" if it may. */
  readonly why: string;
}

/** Not for a caller with the client token, who may act but sees no payloads. */
export function maySeePayloads({ mayAct, isReader }: Access): boolean {
  return mayAct || isReader === true;
}
