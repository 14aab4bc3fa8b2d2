// Before you copy this, read docs/tasks/postgres.md#orms
import { PrismaPg } from "@prisma/adapter-pg";
import { PrismaClient } from "@prisma/client";
import { enqueue } from "vouch/postgres";

const adapter = new PrismaPg({ connectionString: process.env.DATABASE_URL, connectionTimeoutMillis: 5000 });
const prisma = new PrismaClient({ adapter });
// The SQL text is a constant, and your values are its parameters, so $executeRawUnsafe is safe here.
const outbox = (tx) => ({ query: (text, values) => tx.$executeRawUnsafe(text, ...values) });

export const placeOrder = (id, email) =>
  prisma.$transaction(async (tx) => {
    await tx.orders.create({ data: { id, email } });
    await enqueue(outbox(tx), "mails", { order: id }, { key: email });
  });
