/** The cell's secret and the tokens in environment variables. `container-platform.processes.test.ts` runs such nodes. */
import { expect, test } from "bun:test";
import { inspect } from "node:util";
import { secretSource } from "../../src/config/load.ts";
import { loadNodeConfig, nodeConfig } from "../../src/config/node-config.ts";
import { FILE_FOLLOWERS } from "../../src/node/lifecycle/node.ts";
import { FileMonitor } from "../../src/util/files/file-monitor.ts";

const SECRET = "hush".repeat(8);
const VARIABLES = ["VOUCH_CELL_SECRET", "VOUCH_ADMIN_TOKEN", "VOUCH_READ_TOKEN", "VOUCH_CLIENT_TOKEN"];
const ALL = Object.fromEntries(VARIABLES.map((name, index) => [name, SECRET + index]));

function refusalOf(environment: Record<string, string>, ...argv: string[]): string {
  try {
    const { config } = loadNodeConfig({ argv: ["--data-dir", "unused", ...argv], environment });
    for (const follow of FILE_FOLLOWERS) follow(config, new FileMonitor(() => {}), () => {});
    return "";
  } catch (error) {
    expect(inspect(error)).not.toContain("hush");
    return String(error);
  }
}

test("a secret in a variable is enough for a peer port that is not loopback, and a printed configuration lacks it", () => {
  expect(refusalOf(ALL, "--peer-listen", "0.0.0.0:7400")).toBe("");
  const config = nodeConfig({ dataDir: "unused" }, ALL);
  expect(inspect(config, { depth: null }) + JSON.stringify(config)).not.toContain("hush");
});

test.each(VARIABLES)("an error about %s names it, and shows no part of its value", (name) => {
  expect(refusalOf({ ...ALL, [name]: "hush" })).toMatch(new RegExp(`${name}: expected .* 4 characters`));
  expect(refusalOf({ ...ALL, [name]: " \n" })).toContain(`${name}: expected a secret, got only white space`);
  expect(refusalOf({ ...ALL, [`${name}_FILE`]: "file" })).toContain(`${name} and ${name}_FILE: expected one of them`);
  const flag = `--${name.slice("VOUCH_".length).toLowerCase().replace("_", "-")}`;
  expect(refusalOf({}, flag, SECRET)).toContain(
    `does not belong on the command line: expected ${flag}-file or ${name}`,
  );
});

test("tokens in variables must differ, and a variable can hold two cell secrets and end in a line break", () => {
  expect(refusalOf({ ...ALL, VOUCH_READ_TOKEN: ALL["VOUCH_ADMIN_TOKEN"]! })).toContain(
    "VOUCH_READ_TOKEN: expected VOUCH_ADMIN_TOKEN with another token too, got the same token",
  );
  expect(refusalOf({ VOUCH_CELL_SECRET: `${SECRET}a\n${SECRET}b\n`, VOUCH_ADMIN_TOKEN: `${SECRET}\n` })).toBe("");
});

test("a file that is given in code wins over the variable, and an empty variable counts as not given", () => {
  const sourceIn = (...given: Parameters<typeof nodeConfig>) => secretSource(nodeConfig(...given), "adminTokenFile");
  expect(sourceIn({ dataDir: "unused", adminTokenFile: "file" }, ALL)).toBe("file");
  expect(sourceIn({ dataDir: "unused" }, { VOUCH_ADMIN_TOKEN: "", VOUCH_ADMIN_TOKEN_FILE: "file" })).toBe("file");
});
