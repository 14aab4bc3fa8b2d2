/** Payments through a provider that can say whether it has booked a payment. */
import { defineTasks, FailedForGood, NothingHappened } from "vouch";

interface Payment {
  readonly account: string;
  readonly cents: number;
}

const provider = process.env["PROVIDER_URL"] ?? "http://127.0.0.1:7600";
const patienceMs = 1_000;

export default defineTasks<Payment>({
  topic: "payments",
  startAt: "earliest", // also run the tasks that are in the topic before the first start

  async execute(task, { signal }) {
    // The reference is the same in every attempt, on every node. `check` asks the provider about it.
    const body = JSON.stringify({ ...task.payload, reference: task.reference });
    signal.throwIfAborted();
    const response = await fetch(`${provider}/payments`, {
      method: "POST",
      body,
      signal: AbortSignal.any([signal, AbortSignal.timeout(patienceMs)]),
    });
    if (response.ok) return;
    const answer = `${response.status} ${await response.text()}`;
    // The provider promises that it booked nothing. The `cause` gives Vouch the status and its `Retry-After`.
    if ([429, 503].includes(response.status)) throw new NothingHappened(answer, { cause: response });
    if (response.status < 500) throw new FailedForGood(answer); // such as an unknown account: a dead letter at once
    throw new Error(answer, { cause: response }); // the payment may be booked or not: `check` finds out
  },

  async check(task, { signal }) {
    // Ask the provider's ledger itself. A replica or a cache may not know the payment yet.
    const response = await fetch(`${provider}/payments/${encodeURIComponent(task.reference)}`, { signal });
    if (response.ok) return "executed";
    if (response.status === 404) return "not-executed";
    throw new Error(`the provider cannot say: ${response.status}`); // the check runs again later
  },

  onUnknown: "park", // if the check gets no answer for too long, a person decides
  retry: { attempts: 30, delaysMs: [500, 1_000, 2_000, 10_000, 60_000, 300_000] }, // for two hours
});
