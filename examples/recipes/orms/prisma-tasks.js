// Before you copy this, read docs/tasks/postgres.md#orms
import { PrismaPg } from "@prisma/adapter-pg";
import { PrismaClient } from "@prisma/client";
import { defineTasks } from "vouch";

const adapter = new PrismaPg({ connectionString: process.env.DATABASE_URL, connectionTimeoutMillis: 5000 });
const prisma = new PrismaClient({ adapter });

export default defineTasks({
  topic: "deposits",
  concurrency: 10,
  onUnknown: "execute", // a second run finds the row
  execute: ({ reference, payload }) =>
    prisma.$transaction(async (tx) => {
      const inserted = await tx.$executeRaw`
        INSERT INTO vouch_tasks (service, reference) VALUES ('shop', ${reference}) ON CONFLICT DO NOTHING`;
      if (inserted === 0) return;
      await tx.accounts.update({ where: { id: payload.account }, data: { cents: { increment: payload.cents } } });
    }),
});
