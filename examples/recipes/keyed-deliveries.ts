// Before you copy this, read docs/tasks/retries.md#topics-without-a-key-for-each-receiver
import { defineTasks } from "vouch";

type Webhook = { url: string };
declare function deliver(webhook: Webhook, signal: AbortSignal): Promise<void>;

export default [
  defineTasks<Webhook>({
    topic: "events",
    onUnknown: "execute", // a repeated follow-up is a duplicate
    async execute({ payload }, { send }) {
      await send("deliveries", payload, { key: new URL(payload.url).host });
    },
  }),
  defineTasks<Webhook>({
    topic: "deliveries",
    onError: "unknown", // let `deliver` throw NothingHappened for a refusal
    onUnknown: "park",
    limits: { perKey: { concurrency: 10 } },
    execute: ({ payload }, { signal }) => deliver(payload, signal),
  }),
];
