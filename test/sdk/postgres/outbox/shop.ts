/** `shop.ts URL COUNT`: an application that places orders until COUNT transactions have begun, and rolls back every third. */
import { Pool } from "pg";
import { enqueue } from "../../../../src/sdk/postgres/index.ts";

const [connectionString, count] = process.argv.slice(2);
const pool = new Pool({ connectionString });

/** The transactions of one clerk do not overlap, and have keys that no other clerk uses. */
async function work(clerk: number): Promise<void> {
  const tx = await pool.connect();
  for (;;) {
    const id = Number((await tx.query("SELECT nextval('begun') AS id")).rows[0].id);
    if (id > Number(count)) return tx.release();
    const key = `${clerk}-${id % 10}`;
    await tx.query("BEGIN");
    await tx.query("INSERT INTO orders VALUES ($1, $2)", [id, key]);
    await enqueue(tx, "mails", id, { key });
    await Bun.sleep(Math.random() * 40);
    await tx.query(id % 3 === 0 ? "ROLLBACK" : "COMMIT");
  }
}

await Promise.all([0, 1, 2, 3].map(work));
await pool.end();
