// Before you copy this, read docs/tasks/on-failed.md#sentry
import * as Sentry from "@sentry/node";
import { defineTasks } from "vouch";
import { sendInvoice } from "./invoices.ts";

const UNWANTED = [
  "Http", // would send Sentry the node's HTTP requests, with the payloads of tasks
  "OnUncaughtException", // the node decides whether the process must end
  "Dedupe", // would drop a task's event if the task before it had the same error
];

Sentry.init({
  dsn: process.env.SENTRY_DSN,
  transportOptions: { bufferSize: 1_000 }, // well above --concurrency, or events are dropped
  integrations: (all) => all.filter(({ name }) => !UNWANTED.includes(name)),
});

function inScope<T>(id: string, work: () => T): T {
  return Sentry.withIsolationScope((scope) => {
    scope.clearBreadcrumbs().setTags({ topic: "invoices", task: id });
    return work();
  });
}

export default defineTasks<{ customer: string }>({
  topic: "invoices",
  onError: "unknown",
  onUnknown: "park",
  execute: ({ id, payload }) => inScope(id, () => sendInvoice(payload.customer)),
  async onFailed({ id, outcome, error }) {
    inScope(id, () => Sentry.captureException(error, { tags: { outcome } }));
    if (!(await Sentry.flush(10_000))) throw new Error("Sentry has not answered");
  },
  close: () => Sentry.close(2_000),
});
