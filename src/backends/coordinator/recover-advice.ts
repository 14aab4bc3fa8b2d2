/** The first advice of each error and alarm about a loss that `vouch recover` repairs. Steps by hand come after it. */
export const RECOVER_ADVICE = "stop all nodes, and run vouch recover with their arguments";
