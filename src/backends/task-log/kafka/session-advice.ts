/** What to do if the brokers refuse the consumer group's session timeout. For a node's error and `vouch doctor`. */
export const SHORTER_SESSION_ADVICE =
  "lower --kafka-session-ms, which must stay above --lease-ms + --isolation-grace-ms. With --coordinator kafka, " +
  "--isolation-grace-ms 12000 on all nodes lowers it to 18000; an outage of Kafka then aborts handlers after 15 s";

/** Kafka's error does not say which of its limits was broken. */
export function sessionAdvice(sessionMs: number): string {
  return (
    `--kafka-session-ms is ${sessionMs}; to do: if the brokers' group.min.session.timeout.ms is higher, raise it. ` +
    `If their group.max.session.timeout.ms is lower, ${SHORTER_SESSION_ADVICE}`
  );
}
