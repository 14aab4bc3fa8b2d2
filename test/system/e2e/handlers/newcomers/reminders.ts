import { defineTasks } from "vouch";

const service = process.env.SERVICE_URL;

export default defineTasks<{ to: string; text: string }>({
  topic: "reminders",
  onUnknown: "execute",

  async execute({ reference, payload }, { signal }) {
    const headers = { "Idempotency-Key": encodeURIComponent(reference) };
    const body = JSON.stringify({ to: payload.to, text: payload.text, reference });
    signal.throwIfAborted();
    const response = await fetch(`${service}/sms`, { method: "POST", headers, body, signal });
    if (!response.ok) throw new Error("the SMS was not sent", { cause: response });
  },
});
