// Before you copy this, read docs/tasks/batches.md#one-request-for-each-task
import { batched, defineTasks } from "vouch";

export default defineTasks<{ url: string; body: string }>({
  topic: "webhooks",
  onError: "retry", // each task makes one request, so a refusal means that nothing happened
  onUnknown: "park",
  execute: batched((tasks, context) => {
    const signal = AbortSignal.any([context.signal, AbortSignal.timeout(10_000)]);
    const headers = { connection: "close" };
    const options = { method: "POST", headers, keepalive: false, redirect: "manual", signal } as const;
    return Promise.allSettled(tasks.map(({ payload: { url, body } }) => fetch(url, { ...options, body })));
  }),
});
