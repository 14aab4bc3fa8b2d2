import { defineTasks } from "vouch";

const service = process.env.SERVICE_URL;

export default defineTasks<{ cents: number }>({
  topic: "refunds",
  onUnknown: "park",

  async execute(task, { signal }) {
    const body = JSON.stringify({ reference: task.reference, cents: task.payload.cents });
    signal.throwIfAborted();
    const response = await fetch(`${service}/refunds`, { method: "POST", body, signal });
    if (!response.ok) throw new Error("the refund failed", { cause: response });
  },

  async check(task) {
    const response = await fetch(`${service}/refunds?reference=${encodeURIComponent(task.reference)}`);
    if (!response.ok) throw new Error("cannot look up the refund", { cause: response });
    const refunds = (await response.json()) as unknown[];
    return refunds.length > 0 ? "executed" : "not-executed";
  },
});
