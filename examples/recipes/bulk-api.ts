// Before you copy this, read docs/tasks/batches.md#when-the-service-refuses-a-call
import { batched, defineTasks, NothingHappened, Snooze } from "vouch";

export default defineTasks<{ email: string }>({
  topic: "contacts",
  onError: "unknown",
  onUnknown: "park",
  execute: batched(async (tasks, { signal }) => {
    const body = JSON.stringify(tasks.map(({ payload }) => payload));
    const response = await fetch("https://crm.example/contacts/bulk", {
      method: "POST",
      body,
      headers: { connection: "close" },
      keepalive: false,
      redirect: "manual",
      signal,
    }).catch((error) => {
      const { syscall } = error.cause?.errors?.[0] ?? error.cause ?? error; // Node.js wraps the error of each address
      if (!["getaddrinfo", "connect"].includes(syscall)) throw error;
      return new NothingHappened("not sent", { cause: error });
    });
    if (response instanceof NothingHappened) return tasks.map(() => response);
    if (response.ok) return undefined;
    if (response.status !== 429) throw new Error("the import has failed", { cause: response });
    // Return the snooze for each task. A thrown one may be true of only some, and would leave all in doubt.
    const snooze = new Snooze(1_000 * (Number(response.headers.get("retry-after")) || 1));
    return tasks.map(() => snooze);
  }),
});
