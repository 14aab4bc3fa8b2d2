import { expect, test } from "bun:test";
import { startTestCell } from "../../../../src/sdk/testing/index.ts";
import { example, run } from "./examples.ts";

const DAY_MS = 86_400_000;

test("the nightly report runs once a day, with its scheduled time", async () => {
  const { default: reports } = await run(example("schedules", "Europe/Berlin"));
  const lines: string[] = [];
  const logger = { ...console, info: (line: string) => void lines.push(line) };
  await using cell = await startTestCell(reports, { logger, timeoutMs: 60_000 });
  const [first] = await cell.skip(DAY_MS + 3_600_000);
  expect(first).toMatchObject({ result: "executed", id: expect.stringMatching(/^nightly:.*T0[12]:00:00Z$/) });
  expect(lines[0]).toContain(first!.id.slice("nightly:".length, -1));
});
