/** The `shop.ts` of the `onFailed` examples. `calls` is the code of `checkStock`, `pack`, `refund` and `hasRefund`. */
export function shopModule(calls: string): string {
  return `import { DatabaseSync } from "node:sqlite";
    ${calls}
    const database = new DatabaseSync(import.meta.dirname + "/shop.sqlite");
    export const sql = async (texts, ...values) => database.prepare(texts.join("?")).all(...values);
    await sql\`pragma synchronous = off\`;
    await sql\`create table if not exists orders (id text primary key, state text default 'new', refund_task text)\`;
    async function shipUnlessRefunded(id, item) {
      await checkStock(item);
      const [order] = await sql\`update orders set state = 'shipped' where id = \${id} and state <> 'refunded' returning id\`;
      if (order !== undefined) await pack(id);
      return order !== undefined;
    }
    export const orders = { shipUnlessRefunded, ship: async (id, item) => void (await shipUnlessRefunded(id, item)) };
    export const payments = { refund, hasRefund };`;
}
