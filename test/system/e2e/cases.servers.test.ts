import { expect, test } from "bun:test";
import { sharedServers } from "../../support/cluster-servers.ts";
import { runCase } from "./harness/run.ts";
import { table } from "./harness/table.ts";
import { gateCases } from "./list.ts";

for (const one of gateCases) {
  const run = async (): Promise<void> => {
    const told: string[] = [];
    const say = (message: string): void => void told.push(message);
    const result = await runCase(one, { small: true, timed: false, servers: sharedServers, say });
    if (!result.passed) console.error([...told, "", table([result])].join("\n"));
    expect(result.passed).toBe(true);
  };
  test.concurrent(`${one.name}: ${one.title}`, run, 300_000);
}
