import { SQL } from "bun";
import { defineTasks } from "vouch";

const sql = new SQL(process.env.DATABASE_URL!);
await sql`pragma busy_timeout = 5000`;
await sql`create table if not exists done (task varchar(200) primary key)`;
await sql`create table if not exists balances (account varchar(200) primary key, cents integer not null)`;

export default defineTasks<{ account: string; cents: number }>({
  topic: "bookings",
  onUnknown: "execute",

  async execute({ reference, payload }) {
    await sql.begin(async (transaction) => {
      const [found] = await transaction`select task from done where task = ${reference}`;
      if (found !== undefined) return;
      await transaction`insert into done values (${reference})`;
      await transaction`
        insert into balances (account, cents) values (${payload.account}, ${payload.cents})
        on conflict (account) do update set cents = balances.cents + excluded.cents`;
    });
  },
});
