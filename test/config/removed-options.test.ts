/** The options that `retry` has replaced are refused wherever they are given, with what to write instead. */
import { expect, test } from "bun:test";
import { writeFileSync } from "node:fs";
import { join } from "node:path";
import { loadOptions, type Sources, variableWarnings } from "../../src/config/load.ts";
import { nodeOptions } from "../../src/config/option-table.ts";
import { startTestCell } from "../../src/sdk/testing/index.ts";
import { temporaryFolder } from "../support/servers/processes.ts";

const { path: folder } = await temporaryFolder("vouch-removed");

function violationsOf(sources: Partial<Sources>): readonly string[] {
  return loadOptions(nodeOptions, { argv: [], environment: {}, ...sources }).violations;
}

function refusal(source: string): string {
  return expect.stringMatching(new RegExp(`^${source}: was removed; .*(as in retry: \\{|retry lasts)`));
}

test.each([
  ["attemptsMax", "--attempts-max", "VOUCH_ATTEMPTS_MAX"],
  ["retryBackoffMs", "--retry-backoff-ms", "VOUCH_RETRY_BACKOFF_MS"],
  ["retryBackoffMaxMs", "--retry-backoff-max-ms", "VOUCH_RETRY_BACKOFF_MAX_MS"],
  ["outageMaxMs", "--outage-max-ms", "VOUCH_OUTAGE_MAX_MS"],
  ["checkRetryMs", "--check-retry-ms", "VOUCH_CHECK_RETRY_MS"],
])("%s is refused as a flag, in code, as a variable, in a file and by a test cell", async (key, flag, variable) => {
  const path = join(folder, `${key}.json`);
  writeFileSync(path, JSON.stringify({ [key]: 5 }));
  const environment = { [variable]: "5" };
  expect(violationsOf({ argv: [flag, "5", "--config", path], inCode: { [key]: 5 }, environment })).toEqual(
    [flag, key, variable, `${key} in .*`].map(refusal),
  );
  expect(variableWarnings(nodeOptions, environment)).toEqual([]);
  const tasks = { topic: "payments", onUnknown: "execute", execute() {} } as const;
  const error = await startTestCell(tasks, { [key]: 5 }).catch((thrown: unknown) => thrown);
  expect(error).toMatchObject({ violations: [refusal(key)] });
});

test("an empty variable counts as not given, and a misspelt flag is not taken for a removed one", () => {
  expect(violationsOf({ environment: { VOUCH_ATTEMPTS_MAX: "" } })).toEqual([]);
  expect(violationsOf({ argv: ["--attempts-mx=5"] })).toEqual(["--attempts-mx: no such option"]);
});
