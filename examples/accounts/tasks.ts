/** Entries on bank accounts: in order for each account, and within the bank's limits on any number of nodes. */
import { defineTasks, FailedForGood, NothingHappened } from "vouch";

interface Entry {
  /** Counts the entries of one account, so that the bank's report can tell their order. */
  readonly number: number;
  readonly cents: number;
}

const bank = process.env["BANK_URL"] ?? "http://127.0.0.1:7650";

export default defineTasks<Entry>({
  topic: "entries",
  startAt: "earliest",

  order: "key", // the record's key is the account
  limits: {
    concurrency: 8, // of all nodes together
    perSecond: 100,
    perKey: { perSecond: 20 }, // a busy account leaves most of that to the others
  },

  async execute(task, { signal }) {
    const body = JSON.stringify({ reference: task.reference, account: task.key?.toString(), ...task.payload });
    signal.throwIfAborted();
    const response = await fetch(`${bank}/entries`, { method: "POST", body, redirect: "manual", signal });
    if (response.ok) return;
    const answer = `${response.status} ${await response.text()}`;
    if (response.status === 429) throw new NothingHappened(answer, { cause: response }); // the account waits
    if (response.status === 422) throw new FailedForGood(answer); // a dead letter: the account goes on
    throw new Error(answer, { cause: response });
  },

  async check({ reference }, { signal }) {
    // Look for the entry, not at the balance: later entries of the account may have been booked too.
    const response = await fetch(`${bank}/entries?reference=${encodeURIComponent(reference)}`, { signal });
    if (!response.ok) throw new Error(`the bank cannot say: ${response.status}`);
    const entries = (await response.json()) as { reference: string }[];
    return entries.some((entry) => entry.reference === reference) ? "executed" : "not-executed";
  },

  onUnknown: "park",
  retry: { attempts: 65, delaysMs: [200, 1_000, 2_000, 10_000, 60_000] }, // for an hour, in which the account waits
});
