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
      redirect: "manual", // the answer to a second request says nothing about the first
      signal: AbortSignal.any([signal, AbortSignal.timeout(patienceMs)]),
    });
    if (response.ok) return;
    const answer = `${response.status} ${await response.text()}`;
    // A rate limit refuses before the work. The `cause` gives Vouch the status and its `Retry-After`.
    if (response.status === 429) throw new NothingHappened(answer, { cause: response });
    if (response.status === 422) throw new FailedForGood(answer); // such as a closed account: a dead letter at once
    // A proxy can send any 5xx, also a 503, after the payment was booked. `check` finds out.
    throw new Error(answer, { cause: response });
  },

  async check({ reference }, { signal }) {
    // Ask the provider's ledger itself. A replica or a cache may not know the payment yet.
    const response = await fetch(`${provider}/payments?reference=${encodeURIComponent(reference)}`, { signal });
    // A 404 proves nothing, because a gateway without a route sends one too. After an error, the check runs again.
    if (!response.ok) throw new Error(`the provider cannot say: ${response.status}`);
    const payments = (await response.json()) as { reference: string }[];
    return payments.some((payment) => payment.reference === reference) ? "executed" : "not-executed";
  },

  onUnknown: "park", // if the check gets no answer for too long, a person decides
  retry: { attempts: 30, delaysMs: [500, 1_000, 2_000, 10_000, 60_000, 300_000] }, // for two hours
});
