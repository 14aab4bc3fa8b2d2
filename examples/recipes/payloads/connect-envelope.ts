// Before you copy this, read docs/tasks/payloads.md#kafka-connects-envelope
import { defineTasks, parseJson } from "vouch";
import { z } from "zod";
import { handle } from "./shop.ts";

const unwrap = <T>(bytes: Uint8Array | null): T => parseJson<{ payload: T }>(bytes).payload;

export default defineTasks({
  topic: "invoices",
  filter: ({ value }) => value !== null,
  taskId: ({ value }) => unwrap<{ id: number | bigint }>(value).id,
  decode: ({ value }) => unwrap(value),
  schema: z.object({ id: z.coerce.bigint(), cents: z.int() }),
  onError: "unknown",
  onUnknown: "park",
  async execute({ payload, reference }) {
    await handle(reference, payload);
  },
});
