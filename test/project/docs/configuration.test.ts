import { expect, test } from "bun:test";
import { nodeConfig } from "../../../src/config/node-config.ts";
import { nodeOptions } from "../../../src/config/option-table.ts";
import { integer } from "../../../src/config/option-types.ts";
import { REFERENCE_FILES } from "../../../scripts/generate/reference/configuration.ts";
import { optionRow } from "../../../scripts/generate/reference/option-rows.ts";

test("the files that are written from the code are up to date; if not: npm run generate", async () => {
  for (const [path, text] of REFERENCE_FILES) expect((await Bun.file(path).text()) === (await text()), path).toBe(true);
});

test("each number whose default differs with Kafka alone states both defaults", () => {
  const withZooKeeper = nodeConfig({ kafkaBrokers: "k1", zookeeper: "z1" });
  const withKafka = nodeConfig({ kafkaBrokers: "k1", coordinator: "kafka" });
  const keys = Object.keys(nodeOptions) as (keyof typeof nodeOptions)[];
  const stated = keys.flatMap((key) => {
    const [usual, longer] = [withZooKeeper[key], withKafka[key]];
    if (typeof usual !== "number" || typeof longer !== "number" || usual === longer) return [];
    return [{ key, text: `${longer} with --coordinator kafka, or else ${usual}` }];
  });
  expect(stated.length).toBeGreaterThan(0);
  for (const { key, text } of stated) expect(nodeOptions[key], key).toHaveProperty("defaultText", text);
});

test("a row has flag, variable, key, default, range and meaning; a secret's row also names the options for its file", () => {
  const entry = { type: integer(1), default: 7, unit: "ms", description: "a | b", group: "G" } as const;
  expect(optionRow("someWaitMs", entry)).toEqual([
    "`--some-wait-ms N`",
    "`VOUCH_SOME_WAIT_MS`",
    "`someWaitMs`",
    "`7`",
    "from 1 ms",
    "a \\| b",
  ]);
  expect(optionRow("zookeeperAuth", nodeOptions.zookeeperAuth).slice(0, 3)).toEqual([
    "`--zookeeper-auth-file FILE`",
    "`ZOOKEEPER_AUTH`, `ZOOKEEPER_AUTH_FILE`",
    "`zookeeperAuth`, `zookeeperAuthFile`",
  ]);
});
