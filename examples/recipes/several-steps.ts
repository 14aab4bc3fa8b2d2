// Before you copy this, read docs/tasks/recipes.md#several-steps
import { defineTasks, type Task } from "vouch";

const shop = process.env.SHOP_URL ?? "http://127.0.0.1:7602";
type Order = { account: string; cents: number };

async function isDone(step: string, task: Task<Order>): Promise<boolean> {
  const response = await fetch(`${shop}/${step}/${encodeURIComponent(task.reference)}`);
  if (response.ok) return true;
  if (response.status === 404) return false;
  throw new Error(`${step}: the shop cannot say`, { cause: response });
}

export default defineTasks<Order>({
  topic: "orders",
  onUnknown: "park",

  async execute(task, { signal }) {
    for (const step of ["charge", "ship"]) {
      if (await isDone(step, task)) continue;
      const body = JSON.stringify({ ...task.payload, reference: task.reference });
      signal.throwIfAborted();
      const response = await fetch(`${shop}/${step}`, { method: "POST", body, signal });
      if (!response.ok) throw new Error(`${step} failed`, { cause: response });
    }
  },

  check: async (task) => ((await isDone("ship", task)) ? "executed" : "not-executed"),
});
