import { NestFactory } from "@nestjs/core";
import { postgresTasks } from "vouch/postgres";
import { Database, Deposit, Ledger, LedgerModule } from "./ledger";

export default postgresTasks({
  topic: "deposits",
  schema: Deposit,
  concurrency: 10,
  handlerTimeoutMs: 30_000,
  setup: () => NestFactory.createApplicationContext(LedgerModule, { abortOnError: false }),
  close: (app) => app.close(),
  pool: (app) => app.get(Database).pool,
  execute: (task, tx, { app }) => app.get(Ledger).book(tx, task.payload),
});
