/** The services that the web server and the handler share. */
import { Injectable, Module } from "@nestjs/common";
import { Pool, type PoolClient } from "pg";
import { TABLE_SQL } from "vouch/postgres";
import { z } from "zod";

export const Deposit = z.object({ account: z.string().min(1), cents: z.int().positive() });

@Injectable()
export class Database {
  readonly pool: Pool = new Pool({
    connectionString: process.env.DATABASE_URL,
    max: 10,
    connectionTimeoutMillis: 5000,
  }).on("error", console.error);

  async onModuleInit(): Promise<void> {
    // In one query, the lock of TABLE_SQL also keeps two processes from creating `accounts` at once.
    await this.pool.query(`${TABLE_SQL} CREATE TABLE IF NOT EXISTS accounts (id text PRIMARY KEY, cents bigint)`);
  }

  onApplicationShutdown(): Promise<void> {
    return this.pool.end();
  }
}

@Injectable()
export class Ledger {
  constructor(private readonly database: Database) {}

  async book(tx: PoolClient, { account, cents }: z.infer<typeof Deposit>): Promise<void> {
    const sql = "INSERT INTO accounts VALUES ($1, $2) ON CONFLICT (id) DO UPDATE SET cents = accounts.cents + $2";
    await tx.query(sql, [account, cents]);
  }

  async balance(account: string): Promise<number> {
    const { rows } = await this.database.pool.query("SELECT cents FROM accounts WHERE id = $1", [account]);
    return Number(rows[0]?.cents ?? 0);
  }
}

@Module({ providers: [Database, Ledger], exports: [Ledger] })
export class LedgerModule {}
