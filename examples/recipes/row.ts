// Before you copy this, read docs/tasks/recipes.md#a-row-in-a-database
import { SQL } from "bun";
import { defineTasks } from "vouch";

const sql = new SQL(process.env.DATABASE_URL ?? "sqlite://shop.sqlite"); // also postgres:// and mysql://
await sql`pragma busy_timeout = 5000`; // SQLite only: delete this line for another database
const exactText = /mysql|mariadb/.test(sql.options.adapter ?? "") ? "varbinary(512)" : "text";
await sql.unsafe(`create table if not exists done (task ${exactText} primary key)`);
await sql`create table if not exists deposits (account varchar(200), cents integer)`;

export default defineTasks<{ account: string; cents: number }>({
  topic: "deposits",
  onUnknown: "execute",

  async execute({ reference, payload }) {
    await sql.begin(async (transaction) => {
      const [found] = await transaction`select task from done where task = ${reference}`;
      if (found !== undefined) return;
      await transaction`insert into done values (${reference})`;
      await transaction`insert into deposits values (${payload.account}, ${payload.cents})`;
    });
  },
});
