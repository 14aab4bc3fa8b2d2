/** Webhooks: some receivers can tell whether they have an event, others cannot. Each kind has its own topic. */
import { defineTasks, FailedForGood, NothingHappened, type Task, type TaskContext } from "vouch";

interface Webhook {
  readonly url: string;
  readonly lookUp?: string; // `<lookUp>?id=<event id>` answers with a list of the receiver's events that have this id
  readonly event: unknown;
}

const patienceMs = 1_000;
/** A receiver may be down for about four hours. Its events delay no others if their Kafka key is the receiver. */
const retry = { attempts: 30, delaysMs: [500, 1_000, 2_000, 10_000, 60_000, 600_000] };

export default [
  defineTasks<Webhook>({
    topic: "webhooks",
    startAt: "earliest", // also run the tasks that are in the topic before the first start
    execute: deliver,
    async check(task, { signal }) {
      if (task.payload.lookUp === undefined) return "unknown"; // events without `lookUp` belong in "webhooks-blind"
      const response = await fetch(`${task.payload.lookUp}?id=${encodeURIComponent(task.id)}`, { signal });
      if (!response.ok) throw new Error(`the receiver cannot say: ${response.status}`); // the check runs again later
      const events = (await response.json()) as { id: string }[];
      return events.some(({ id }) => id === task.id) ? "executed" : "not-executed";
    },
    onUnknown: "park",
    retry,
  }),
  // These cannot be asked, so an event in doubt is parked. If they all ignore a repeated `webhook-id`, use "execute".
  defineTasks<Webhook>({
    topic: "webhooks-blind",
    startAt: "earliest",
    execute: deliver,
    onError: "unknown",
    onUnknown: "park",
    retry,
  }),
];

async function deliver(task: Task<Webhook>, { signal }: TaskContext): Promise<void> {
  signal.throwIfAborted();
  const response = await fetch(task.payload.url, {
    method: "POST",
    headers: { "webhook-id": task.id, connection: "close" }, // the id is the same in every attempt
    keepalive: false, // Bun needs this too: a reused connection may be closing, which would put the event in doubt
    body: JSON.stringify(task.payload.event),
    redirect: "manual", // the answer to a second request says nothing about the first
    signal: AbortSignal.any([signal, AbortSignal.timeout(patienceMs)]),
  }).catch((error) => {
    const { syscall } = error.cause?.errors?.[0] ?? error.cause ?? error; // Node.js wraps the error of each address
    throw ["getaddrinfo", "connect"].includes(syscall) ? new NothingHappened("not sent", { cause: error }) : error;
  });
  if (response.ok) return;
  // A webhook's secret is the end of its path, and a receiver may repeat that in words that Vouch does not know.
  const secret = new URL(task.payload.url).pathname.split("/").findLast((part) => part.length >= 8) ?? "…";
  const answer = `${response.status} ${(await response.text()).replaceAll(secret, "…")}`;
  if ([425, 429].includes(response.status)) throw new NothingHappened(answer, { cause: response }); // not taken now
  if ([400, 401, 403, 404, 405, 410, 413, 422].includes(response.status)) throw new FailedForGood(answer);
  throw new Error(answer, { cause: response }); // a redirect, or a proxy's 503, can come after the event was taken
}
