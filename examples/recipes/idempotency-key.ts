// Before you copy this, read docs/tasks/recipes.md#a-service-that-takes-an-idempotency-key
import { defineTasks } from "vouch";

const gateway = process.env.GATEWAY_URL ?? "http://127.0.0.1:7603";

export default defineTasks<{ to: string; text: string }>({
  topic: "messages",
  onUnknown: "execute",

  async execute(task, { signal }) {
    const headers = { "Idempotency-Key": encodeURIComponent(task.reference) };
    signal.throwIfAborted();
    const response = await fetch(`${gateway}/messages`, {
      method: "POST",
      headers,
      body: JSON.stringify(task.payload),
      signal,
    });
    if (!response.ok) throw new Error("the message was not sent", { cause: response });
  },
});
