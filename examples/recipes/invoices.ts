// Before you copy this, read docs/tasks/recipes.md#retry-for-days-cancel-when-paid
import { defineTasks, NothingHappened } from "vouch";

const DAY = 86_400_000;
const cards = process.env.CARDS_URL ?? "http://127.0.0.1:7607";

export default defineTasks<{ cents: number }>({
  topic: "invoices",
  onUnknown: "park",
  retry: { delaysMs: [60_000, DAY, 3 * DAY, 7 * DAY] }, // the first, short delay is for brief outages

  async execute({ reference, payload }, { signal }) {
    const body = JSON.stringify({ ...payload, reference });
    signal.throwIfAborted();
    const response = await fetch(`${cards}/charges`, { method: "POST", body, redirect: "manual", signal });
    if (response.status === 402) throw new NothingHappened("the card was declined", { cause: response });
    if (!response.ok) throw new Error("the card may have been charged", { cause: response });
  },

  async check({ reference }, { signal }) {
    const response = await fetch(`${cards}/charges?reference=${encodeURIComponent(reference)}`, { signal });
    if (!response.ok) throw new Error("the provider cannot say", { cause: response });
    const charges = (await response.json()) as { reference: string }[];
    return charges.some((charge) => charge.reference === reference) ? "executed" : "not-executed";
  },
});
