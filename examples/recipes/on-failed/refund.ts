// Before you copy this, read docs/tasks/on-failed.md#a-refund
import { defineTasks, FailedForGood } from "vouch";
import { orders, payments, sql } from "./shop.ts";

export default [
  defineTasks<{ item: string }>({
    topic: "orders",
    onError: "unknown",
    onUnknown: "park",
    async execute({ id, payload }) {
      const isShipped = await orders.shipUnlessRefunded(id, payload.item);
      if (!isShipped) throw new FailedForGood("this order is refunded");
    },
    async onFailed({ id, outcome, reason }, { send }) {
      if (outcome !== "dead" || reason === "invalid") return;
      await send("refunds", id);
      return "close";
    },
  }),
  defineTasks<string>({
    topic: "refunds",
    onUnknown: "park",
    async execute({ id, payload: order }, { signal }) {
      // This UPDATE succeeds again for the same task, but never for another task.
      const [claimed] = await sql`update orders set state = 'refunded', refund_task = ${id}
        where id = ${order} and state <> 'shipped' and coalesce(refund_task, ${id}) = ${id} returning id`;
      if (claimed === undefined) return;
      if (await payments.hasRefund(order)) return; // refunded by hand, or before refund_task existed
      signal.throwIfAborted();
      await payments.refund(order, signal);
    },
    async check({ id, payload: order }) {
      const [owed] = await sql`select id from orders
        where id = ${order} and state <> 'shipped' and coalesce(refund_task, ${id}) = ${id}`;
      if (owed === undefined) return "executed"; // this task has nothing to do
      return (await payments.hasRefund(order)) ? "executed" : "not-executed";
    },
  }),
];
