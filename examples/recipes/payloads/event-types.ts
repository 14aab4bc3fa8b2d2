// Before you copy this, read docs/tasks/payloads.md#several-event-types
import { defineTasks, parseJson } from "vouch";
import { z } from "zod";
import { handle } from "./shop.ts";

const Event = z.discriminatedUnion("type", [
  z.object({ type: z.literal("paid"), order: z.string(), cents: z.int() }),
  z.object({ type: z.literal("cancelled"), order: z.string(), why: z.string() }),
]);

export default defineTasks({
  topic: "order-events",
  filter: ({ value }) => value !== null && ["paid", "cancelled"].includes(parseJson<{ type: string }>(value).type),
  taskId({ value }) {
    const { type, order } = parseJson<z.input<typeof Event>>(value);
    return `${type}:${order}`;
  },
  schema: Event,
  onError: "unknown",
  onUnknown: "park",
  async execute({ payload, reference }) {
    await handle(reference, payload.type === "paid" ? payload.cents : payload.why);
  },
});
