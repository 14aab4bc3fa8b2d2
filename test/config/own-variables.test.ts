import { expect, test } from "bun:test";
import { loadCommands } from "../../src/cli/commands.ts";
import { loadOptions, variableWarnings } from "../../src/config/load.ts";
import { environmentName } from "../../src/config/option.ts";
import { postOptions } from "../../src/config/post-options.ts";
import { nodeOptions } from "../../src/config/option-table.ts";

test("each command warns of an application's own VOUCH_ variables, and refuses a near miss", async () => {
  const own = ["VOUCH_URL", "VOUCH_SECRET", "VOUCH_ENABLED"];
  const environment = Object.fromEntries([...own, "VOUCH_KAFKA_GRUOP_ID"].map((name) => [name, "1"]));
  for (const { options } of await loadCommands()) {
    expect(variableWarnings(options, environment).map((line) => line.split(" ")[0])).toEqual(own);
    const { violations } = loadOptions(options, { argv: [], environment });
    expect(violations).toEqual([expect.stringContaining("did you mean VOUCH_KAFKA_GROUP_ID?")]);
  }
});

test("the VOUCH_ form of a variable wins, also over the file of a secret", () => {
  const environment = {
    KAFKA_GROUP_ID: "shop",
    VOUCH_KAFKA_GROUP_ID: "tasks",
    KAFKA_BROKERS: "k:9092",
    VOUCH_ZOOKEEPER_CONNECT: "z:2181",
    ZOOKEEPER_AUTH_FILE: "of-the-shop",
    VOUCH_ZOOKEEPER_AUTH: "vouch:secret",
  };
  expect(loadOptions(nodeOptions, { argv: [], environment })).toMatchObject({
    violations: [],
    values: { kafkaGroupId: "tasks", kafkaBrokers: ["k:9092"], zookeeper: "z:2181", zookeeperAuth: "vouch:secret" },
  });
  expect(variableWarnings(nodeOptions, environment)).toEqual([]);
});

test("one environment with the variables of all commands serves each of them", async () => {
  const commands = await loadCommands();
  const environment: Record<string, string> = {};
  for (const [key, entry] of commands.flatMap(({ options }) => Object.entries(options))) {
    if (entry.flagOnly === true || key in nodeOptions || key in postOptions) continue;
    const value = ["12", "true", "15m", "dead", "http://n1:8080"].find((each) => entry.type.parse(each).ok);
    environment[environmentName(key, entry)] = value!;
  }
  expect(environment).toMatchObject({ VOUCH_PARTITIONS: "12", VOUCH_NODES: "12", VOUCH_COUNT: "12" });
  const answers = commands.flatMap(({ name, options }) =>
    [...loadOptions(options, { argv: [], environment }).violations, ...variableWarnings(options, environment)].map(
      (text) => `${name}: ${text}`,
    ),
  );
  expect(
    answers.filter((text) => !/: VOUCH_(AT|LIMIT|SINCE|UNTIL) is ignored: this command has only/.test(text)),
  ).toEqual([]);
  expect(answers).toContain("trigger: VOUCH_AT is ignored: this command has only the flag --at");
});

test("another command's variable with a value that it cannot have is still a near miss", async () => {
  const { options } = (await loadCommands()).find(({ name }) => name === "status")!;
  const { violations } = loadOptions(options, { argv: [], environment: { VOUCH_NODES: "http://n1:8080" } });
  expect(violations).toEqual([expect.stringContaining("did you mean VOUCH_NODE?")]);
});
