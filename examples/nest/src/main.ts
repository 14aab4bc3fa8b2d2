/** The web server. It sends deposits as tasks, and `worker.ts` runs them. */
import { BadRequestException, Body, Controller, Module, Param, Put } from "@nestjs/common";
import { NestFactory } from "@nestjs/core";
import { createClient } from "vouch/client";
import { Deposit, Ledger, LedgerModule } from "./ledger";
import type tasks from "./tasks";

@Controller("deposits")
class DepositController {
  private readonly client = createClient<typeof tasks>({ node: process.env.VOUCH_NODE ?? "http://127.0.0.1:7480" });

  constructor(private readonly ledger: Ledger) {}

  @Put(":id")
  async deposit(@Param("id") id: string, @Body() body: unknown): Promise<{ outcome: string; balance: number }> {
    const { data, error } = Deposit.safeParse(body);
    if (error !== undefined) throw new BadRequestException(error.issues);
    await this.client.send("deposits", data, { id });
    const { outcome } = await this.client.wait("deposits", id, { timeoutMs: 60_000 });
    return { outcome, balance: await this.ledger.balance(data.account) };
  }

  onApplicationShutdown(): Promise<void> {
    return this.client.close();
  }
}

@Module({ imports: [LedgerModule], controllers: [DepositController] })
class WebModule {}

async function main(): Promise<void> {
  const app = await NestFactory.create(WebModule);
  await app.enableShutdownHooks().listen(process.env.PORT ?? 7610, "127.0.0.1");
}

void main();
