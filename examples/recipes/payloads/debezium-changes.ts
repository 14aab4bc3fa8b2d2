// Before you copy this, read docs/tasks/payloads.md#debeziums-change-events
import { defineTasks, parseJson } from "vouch";
import { handle } from "./shop.ts";

interface Customer {
  id: number | bigint;
  email?: string;
}

interface Change {
  op: "c" | "u" | "d" | "r";
  before: Customer | null;
  after: Customer | null;
  source: { lsn: number | bigint };
}

export default defineTasks<Change>({
  topic: "shop.public.customers",
  // A tombstone follows each delete. "r" is a row of a snapshot, not a change.
  filter: ({ value }) => value !== null && parseJson<Change>(value).op !== "r",
  taskId({ key, value }) {
    const { op, source } = parseJson<Change>(value);
    if (key === null) throw new Error("the table needs a primary key");
    return `${source.lsn}:${op}:${key.toString()}`;
  },
  onConflict: "drop",
  onError: "unknown",
  onUnknown: "park",
  async execute({ payload: { op, before, after }, reference }) {
    await handle(reference, { op, row: after ?? before });
  },
});
