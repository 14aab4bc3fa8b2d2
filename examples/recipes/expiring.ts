// Before you copy this, read docs/tasks/recipes.md#a-task-that-expires
import { defineTasks, FailedForGood } from "vouch";

const sms = process.env.SMS_URL ?? "http://127.0.0.1:7604";

export default defineTasks<{ to: string; code: string; expiresAtMs: number }>({
  topic: "codes",
  onUnknown: "park",

  async execute({ reference, payload: { to, code, expiresAtMs } }, { signal }) {
    if (Date.now() >= expiresAtMs) throw new FailedForGood("expired");
    signal.throwIfAborted();
    const body = JSON.stringify({ reference, to, code });
    const response = await fetch(`${sms}/messages`, { method: "POST", body, signal });
    if (!response.ok) throw new Error("the code may not have been sent", { cause: response });
  },

  // The check ignores the deadline: the code may have been sent before the deadline passed.
  async check({ reference }, { signal }) {
    const response = await fetch(`${sms}/messages?reference=${encodeURIComponent(reference)}`, { signal });
    if (!response.ok) throw new Error("the provider cannot say", { cause: response });
    const messages = (await response.json()) as { reference: string }[];
    return messages.some((message) => message.reference === reference) ? "executed" : "not-executed";
  },
});
