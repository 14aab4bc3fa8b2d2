/**
 * The header with which the client, the command line and the dashboard mark their POSTs. It has the time of the
 * request, in milliseconds since 1970. It tells a node that this caller closes the connection only to give up.
 */
export const SENT_AT_HEADER = "vouch-sent-at";
