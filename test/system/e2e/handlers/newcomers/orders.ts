import { defineTasks } from "vouch";

const service = process.env.SERVICE_URL;

async function isDone(step: string, reference: string): Promise<boolean> {
  const response = await fetch(`${service}/${step}/${encodeURIComponent(reference)}`);
  if (response.ok) return true;
  if (response.status === 404) return false;
  throw new Error(`${step}: cannot say`, { cause: response });
}

export default defineTasks<{ account: string; cents: number; article: string }>({
  topic: "orders",
  onUnknown: "park",

  async execute({ reference, payload }, { signal }) {
    const { account, cents, article } = payload;
    const steps = { payments: { reference, account, cents }, shipments: { reference, article } };
    for (const [step, body] of Object.entries(steps)) {
      if (await isDone(step, reference)) continue;
      signal.throwIfAborted();
      const response = await fetch(`${service}/${step}`, { method: "POST", body: JSON.stringify(body), signal });
      if (!response.ok) throw new Error(`${step} failed`, { cause: response });
    }
  },

  check: async ({ reference }) => ((await isDone("shipments", reference)) ? "executed" : "not-executed"),
});
