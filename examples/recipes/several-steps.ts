// Before you copy this, read docs/tasks/recipes.md#several-steps
import { defineTasks, type Task } from "vouch";

const shop = process.env.SHOP_URL ?? "http://127.0.0.1:7602";
type Order = { account: string; cents: number };

async function isDone(step: string, { reference }: Task<Order>, signal: AbortSignal): Promise<boolean> {
  const response = await fetch(`${shop}/${step}?reference=${encodeURIComponent(reference)}`, { signal });
  if (!response.ok) throw new Error(`${step}: the shop cannot say`, { cause: response });
  const done = (await response.json()) as { reference: string }[];
  return done.some((each) => each.reference === reference);
}

export default defineTasks<Order>({
  topic: "orders",
  onUnknown: "park",

  async execute(task, { signal }) {
    for (const step of ["charge", "ship"]) {
      if (await isDone(step, task, signal)) continue;
      const body = JSON.stringify({ ...task.payload, reference: task.reference });
      signal.throwIfAborted();
      const response = await fetch(`${shop}/${step}`, { method: "POST", body, signal });
      if (!response.ok) throw new Error(`${step} failed`, { cause: response });
    }
  },

  check: async (task, { signal }) => ((await isDone("ship", task, signal)) ? "executed" : "not-executed"),
});
