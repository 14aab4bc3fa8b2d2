/** E-mails through a server that cannot say what it sent. A mail that may have been sent is parked for a person. */
import { defineTasks, FailedForGood, NothingHappened } from "vouch";

interface Email {
  readonly to: string;
  readonly subject: string;
}

const server = process.env["MAIL_URL"] ?? "http://127.0.0.1:7610";
const patienceMs = 1_000;

export default defineTasks<Email>({
  topic: "emails",
  startAt: "earliest", // also run the tasks that are in the topic before the first start

  async execute(task, { signal }) {
    signal.throwIfAborted();
    // After a time-out or a lost connection the mail may have been sent, so it is parked. If the server could not be
    // reached at all, the task is tried again.
    const response = await fetch(`${server}/messages`, {
      method: "POST",
      body: JSON.stringify(task.payload),
      redirect: "manual", // the error of a second request says nothing about the first
      headers: { connection: "close" }, // a reused connection that the server has just closed would park the mail
      keepalive: false, // Bun would still take a connection that other code has left open
      signal: AbortSignal.any([signal, AbortSignal.timeout(patienceMs)]),
    }).catch((error) => {
      const { syscall } = error.cause?.errors?.[0] ?? error.cause ?? error; // Node.js wraps the error of each address
      throw ["getaddrinfo", "connect"].includes(syscall) ? new NothingHappened("not sent", { cause: error }) : error;
    });
    if (response.ok) return;
    const answer = `${response.status} ${await response.text()}`;
    // The server, or a gateway, refuses these before the work. The `cause` gives Vouch the status and its `Retry-After`.
    if ([401, 403, 404, 429].includes(response.status)) throw new NothingHappened(answer, { cause: response });
    if ([400, 422].includes(response.status)) throw new FailedForGood(answer); // such as no such mailbox
    throw new Error(answer, { cause: response }); // a 500, or a proxy's 502 or 503, can come after the mail was sent
  },

  // There is no `check`, because the server cannot say what it sent. "park" lets a person decide. "execute" would send
  // some mails twice: good enough for reminders. "drop" would leave some mails unsent: good enough for greetings.
  onUnknown: "park",
  onError: "unknown", // any other error may have come after the mail
  retry: { attempts: 30, delaysMs: [500, 1_000, 2_000, 10_000, 60_000, 300_000] }, // for two hours
});
