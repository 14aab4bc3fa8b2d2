/**
 * The header with which the client says that it would rather try another node than wait for one that has lost its
 * connection to Kafka. Such a node then answers 503, and has done nothing. Without the header it does what it can.
 */
export const FAIL_OVER_HEADER = "vouch-fail-over";
