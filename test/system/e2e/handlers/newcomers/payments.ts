import { defineTasks } from "vouch";

const service = process.env.SERVICE_URL;

export default defineTasks<{ account: string; cents: number }>({
  topic: "payments",
  onUnknown: "park",

  async execute(task, { signal }) {
    const body = JSON.stringify({ ...task.payload, reference: task.reference });
    signal.throwIfAborted();
    const response = await fetch(`${service}/payments`, {
      method: "POST",
      body,
      signal: AbortSignal.any([signal, AbortSignal.timeout(500)]),
    });
    if (!response.ok) throw new Error("the payment failed", { cause: response });
  },

  async check(task) {
    const response = await fetch(`${service}/payments/${encodeURIComponent(task.reference)}`);
    if (response.ok) return "executed";
    if (response.status === 404) return "not-executed";
    throw new Error("the bank cannot say", { cause: response });
  },
});
