// Before you copy this, read docs/tasks/payloads.md#debeziums-outbox
import { defineTasks, parseJson } from "vouch";
import { handle } from "./shop.ts";

export default defineTasks({
  topic: "outbox.event.order",
  taskId: { header: "id" },
  decode({ value }) {
    const event = parseJson(value);
    return typeof event === "string" ? parseJson(event) : event;
  },
  onError: "unknown",
  onUnknown: "park",
  async execute({ payload, reference }) {
    await handle(reference, payload);
  },
});
