// Before you copy this, read docs/tasks/recipes.md#a-row-in-a-database
import { DatabaseSync } from "node:sqlite";
import { defineTasks } from "vouch";

const database = new DatabaseSync(process.env.DATABASE_FILE ?? "shop.sqlite", { timeout: 5_000 });
database.exec("create table if not exists done (task text primary key)"); // varbinary(512) in MySQL
database.exec("create table if not exists deposits (account varchar(200), cents integer)");

export default defineTasks<{ account: string; cents: number }>({
  topic: "deposits",
  onUnknown: "execute",

  execute({ reference, payload }) {
    database.exec("begin immediate");
    try {
      if (database.prepare("select task from done where task = ?").get(reference) !== undefined) return;
      database.prepare("insert into done values (?)").run(reference);
      database.prepare("insert into deposits values (?, ?)").run(payload.account, payload.cents);
      database.exec("commit");
    } finally {
      if (database.isTransaction) database.exec("rollback");
    }
  },
});
