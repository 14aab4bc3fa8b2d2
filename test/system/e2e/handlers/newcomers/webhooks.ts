import { defineTasks } from "vouch";

const service = process.env.SERVICE_URL;

export default defineTasks<{ url: string; event: string }>({
  topic: "webhooks",
  onUnknown: "park",
  onError: "retry",

  async execute({ reference, payload }, { signal }) {
    const body = JSON.stringify({ event: payload.event, reference });
    signal.throwIfAborted();
    const response = await fetch(new URL(payload.url, service), { method: "POST", body, signal });
    if (!response.ok) throw new Error("the webhook failed", { cause: response });
  },
});
