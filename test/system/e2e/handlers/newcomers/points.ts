import { defineTasks } from "vouch";

const service = process.env.SERVICE_URL;

export default defineTasks<{ customer: string; points: number }>({
  topic: "points",
  onUnknown: "park",

  async execute(task, { signal }) {
    const body = JSON.stringify({ ...task.payload, reference: task.reference });
    signal.throwIfAborted();
    const response = await fetch(`${service}/points`, { method: "POST", body, signal });
    if (!response.ok) throw new Error("the points were not given", { cause: response });
  },

  async check(task) {
    const response = await fetch(`${service}/points/${encodeURIComponent(task.reference)}`);
    if (response.ok) return "executed";
    if (response.status === 404) return "not-executed";
    throw new Error("the service cannot say", { cause: response });
  },
});
