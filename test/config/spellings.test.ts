/** Values and files as people write them. */
import { describe, expect, test } from "bun:test";
import { writeFileSync } from "node:fs";
import { join } from "node:path";
import { loadOptions } from "../../src/config/load.ts";
import { nodeOptions } from "../../src/config/option-table.ts";
import {
  futureMoment,
  moment,
  parseFutureMoment,
  parsePastMoment,
  nodeUrl,
  perSecond,
} from "../../src/config/option-types.ts";
import { parseTime } from "../../src/tasks/records/later.ts";
import { temporaryFolder } from "../support/servers/processes.ts";

const { path: folder } = await temporaryFolder("vouch-spellings");
type Key = keyof typeof nodeOptions;

test.each<[Key, unknown, string[]]>([
  [
    "kafkaBrokers",
    ["a:9092", "b:9092"],
    ["PLAINTEXT://a:9092,plaintext://b", '"a:9092,b:9092"', "a, b,", '["a","b"]', "a:9092 b:9092", "'a';'b'"],
  ],
  ["kafkaBrokers", ["[::1]:9092"], ["[::1]", "[::1]:9092"]],
  ["zookeeper", "a:1,b/x", ['"a:1, b/x"', "zk://a:1,b/x", "a:1,b/x,"]],
  ["leaseMs", 90_000, ["90s", "1m30s", "1.5 min", "90000ms", "PT1M30S", "90_000", "'90 Seconds'"]],
  ["hangMaxMs", 3_960_000, ["1.1h", "3,960,000"]],
  ["recordBytesMax", 256_000_000, ["256MB", "0.256 gb"]],
  ["recordBytesMax", 268_435_456, ["256MiB", "256Mi"]],
  ["kafkaTls", true, ["True", "YES", "on", '"true"\r']],
  ["kafkaTls", false, ["False", "no", "OFF"]],
  ["logLevel", "warn", ["WARN", "Warning"]],
  ["kafkaSaslMechanism", "scram-sha-256", ["SCRAM-SHA-256", "SCRAM_SHA_256"]],
  ["httpListen", { host: "0.0.0.0", port: 7400 }, [":7400", "http://0.0.0.0:7400/"]],
  ["cell", "eu", ['"eu"', "eu\r"]],
  ["kafkaSaslPassword", '"a" ', ['"a" ']],
])("%s reads %j in each spelling", (key, value, spellings) => {
  for (const spelling of spellings) expect<unknown>(nodeOptions[key].type.parse(spelling)).toEqual({ ok: true, value });
});

test.each<[Key, string[]]>([
  ["kafkaBrokers", ["SSL://a:9093", "SASL_PLAINTEXT://a:9092", "http://a:9092", "9092", "a b", "a,,b", ",", "a:"]],
  ["leaseMs", ["1M", "1h30", "30s1m", "1,000", "1.000", "0.5ms", "2h", "s", "P1M", "5MB"]],
  ["recordBytesMax", ["256M", "1,5MB", "30s"]],
  ["concurrency", ["5s", "1,000"]],
  ["peerListen", ["7400", ":"]],
])("%s refuses what is wrong or can mean two things", (key, spellings) => {
  expect(spellings.filter((spelling) => nodeOptions[key].type.parse(spelling).ok)).toEqual([]);
});

test("a rate can have a unit, and a node's address needs no scheme", () => {
  const rates = ["5", "5/s", "30/min", "0/s", "11/s"].map((text) => perSecond(10).parse(text));
  expect(rates.map((rate) => rate.ok && rate.value)).toEqual([5, 5, 0.5, false, false]);
  expect(nodeUrl.parse("localhost:7480")).toEqual({ ok: true, value: "http://localhost:7480" });
  expect(nodeUrl.parse("proxy:443").ok).toBe(false);
});

describe("times", () => {
  test.each([
    "2026-12-27 06:00:00 UTC",
    "2026-12-27 07:00:00+01",
    "2026-12-27 07:00:00.000 +0100",
    "2026-12-27t06:00:00,0z",
    "2026-12-27T07:00+01:00[Europe/Paris]",
    "2026-12-27T06:00Z[UTC]",
    "2026-12-27 07:00:00 +0100 CET m=+0.01",
    "Sun Dec 27 06:00:00 UTC 2026",
    "Sun Dec 27 07:00:00 GMT+01:00 2026",
    "Sun Dec 27 2026 01:00:00 GMT-0500 (Eastern Standard Time)",
    "Sun, 27 Dec 2026 06:00:00 GMT",
    "1798351200000",
  ])("%s is the same as run-at, --at and --since", (text) => {
    expect([parseTime(text), parseFutureMoment(text, 0), parsePastMoment(text, 0)]).toEqual(
      Array(3).fill(Date.UTC(2026, 11, 27, 6)),
    );
  });

  test.each([
    "Sun Dec 27 06:00:00 CST 2026",
    "Mon Dec 27 06:00:00 UTC 2026",
    "2026-12-27 06:00 PM",
    "01/02/2027",
    "90",
  ])("%s is no time", (text) => expect([parseTime(text), parseFutureMoment(text, 0)]).toEqual([Number.NaN, null]));

  test("run-at needs a zone", () => expect(parseTime("2026-12-27 06:00:00")).toBeNaN());

  test("a duration points into the past or the future, as its option says", () => {
    expect(["1h30m", "in 90 minutes", "+1.5h"].map((text) => parseFutureMoment(text, 0))).toEqual(
      Array(3).fill(5_400_000),
    );
    expect(["1h30m", "90 min ago"].map((text) => parsePastMoment(text, 0))).toEqual([-5_400_000, -5_400_000]);
    expect([futureMoment.parse("1h ago").ok, moment.parse("in 1h").ok]).toEqual([false, false]);
  });
});

function loaded(content: string | Buffer, argv: string[] = [], environment: Record<string, string> = {}) {
  const path = join(folder, "config.json");
  writeFileSync(path, content);
  return loadOptions(nodeOptions, { argv: ["--config", path, ...argv], environment });
}

describe("--config", () => {
  const clean = '{"dataDir":"a//b,}","kafkaBrokers":["k:1"]}';

  test.each([
    `\ufeff${clean}\r\n`,
    Buffer.from(`\ufeff${clean}`, "utf16le"),
    '// a node\n{"dataDir": /* " */ "a//b,}", # here\n"kafkaBrokers":["k:1",], // last\n}',
  ])("a file with a BOM, in UTF-16 or with comments is read like the clean one (%#)", (content) => {
    expect(loaded(content)).toEqual(loaded(clean));
    expect(loaded(content).values.dataDir).toBe("a//b,}");
  });

  test.each([
    ['{\n"kafkaSaslPassword": hunter2}', "line 2: expected a value (a text needs double quotes) at column 22"],
    ['{"kafkaSaslPassword": "a"hunter2"}', 'line 1: expected "," or "}"'],
    ["KAFKA_SASL_PASSWORD=hunter2", "line 1: expected a value"],
    ['[{"kafkaSaslPassword":"hunter2"}]', "line 1: expected a JSON object with option names as keys, got a list"],
    ['{"kafkaSaslMechanism":{"password":"hunter2"}}', "got an object"],
    ['{"kafkaBrokers":["kafka://me:hunter2@k:1"]}', 'got ["kafka://…@k:1"]'],
    ["{}\n{}", "line 2: expected one JSON object"],
  ])("%j is refused with its cause, and without the secret", (content, cause) => {
    const { violations } = loaded(content);
    expect(violations).toEqual([expect.stringContaining(cause)]);
    expect(violations[0]).not.toContain("hunter2");
  });

  test("a file that is too deep or too large is refused", () => {
    expect(loaded(`{"cell":${"[".repeat(100_000)}`).violations[0]).toContain("line 1: expected at most 1000 levels");
    expect(loaded(" ".repeat(1_048_577)).violations[0]).toContain("expected at most 1048576 bytes");
  });
});

test("the password after a misspelt flag is not shown", () => {
  expect(loaded("{}", ["--kafka-sasl-pasword", "hunter2"]).violations.join()).not.toContain("hunter2");
});

test("a switch can have a value", () => {
  expect(loaded("{}", ["--kafka-tls=True", "--insecure=false"]).values).toMatchObject({
    kafkaTls: true,
    insecure: false,
  });
});

test("a node accepts the options that the commands share, but no node id as VOUCH_NODE", () => {
  const environment = { VOUCH_NODE: "http://127.0.0.1:7480", VOUCH_JSON: "1", VOUCH_TIMEOUT_MS: "5s" };
  expect(loaded('{"json":true}', [], environment).violations).toEqual([]);
  expect(loaded("{}", [], { VOUCH_NODE: "n1" }).violations.join()).toContain("did you mean VOUCH_NODE_ID?");
});
