import { defineTasks } from "vouch";

const service = process.env.SERVICE_URL;

export default defineTasks<{ name: string; plan: string }>({
  topic: "accounts",
  onUnknown: "park",

  async execute({ reference, payload }, { signal }) {
    const body = JSON.stringify({ plan: payload.plan, reference });
    signal.throwIfAborted();
    const response = await fetch(`${service}/accounts/${encodeURIComponent(payload.name)}`, {
      method: "PUT",
      body,
      signal,
    });
    // 409 too: the name may have been taken by our own earlier attempt, the check finds out
    if (!response.ok) throw new Error("the account was not opened", { cause: response });
  },

  async check({ reference, payload }) {
    const response = await fetch(`${service}/accounts/${encodeURIComponent(payload.name)}`);
    if (response.status === 404) return "not-executed";
    if (!response.ok) throw new Error("the accounts service cannot say", { cause: response });
    const account = (await response.json()) as { reference?: string };
    return account.reference === reference ? "executed" : "not-executed";
  },
});
