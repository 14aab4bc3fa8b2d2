// Before you copy this, read docs/tasks/payloads.md#cloudevents
import { defineTasks, parseJson, type TaskRecord } from "vouch";
import { handle } from "./shop.ts";

function isStructured({ headers }: TaskRecord): boolean {
  return /^application\/cloudevents/i.test(String(headers["content-type"]));
}

function attribute(record: TaskRecord, name: string): string {
  const value = isStructured(record)
    ? parseJson<Record<string, string>>(record.value)[name]
    : record.headers[`ce_${name}`]?.toString();
  if (!value) throw new Error(`the event has no ${name}`);
  return value;
}

export default defineTasks({
  topic: "events",
  filter: (record) => attribute(record, "type") === "com.example.order.paid",
  taskId: (record) => `${attribute(record, "source")} ${attribute(record, "id")}`,
  decode: (record) =>
    isStructured(record) ? parseJson<{ data: unknown }>(record.value).data : parseJson(record.value),
  // The same event has other bytes in the other mode.
  onConflict: "drop",
  onError: "unknown",
  onUnknown: "park",
  async execute({ payload, reference }) {
    await handle(reference, payload);
  },
});
