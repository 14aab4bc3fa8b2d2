/**
 * What `npm test` and `npm run test:long` run. Each is a list of stages. The lanes of a stage run side by side if
 * two cores are free, and the parts of a lane one after another.
 */
import { Glob } from "bun";
import { readFileSync } from "node:fs";

export interface Part {
  readonly name: string;
  /** The arguments of `bun`. */
  readonly argv: readonly string[];
  /** The test files that follow `argv`. Without them, the part is one test: its exit code decides. */
  readonly files?: readonly string[];
  readonly environment?: Readonly<Record<string, string>>;
  readonly needsNoServers?: boolean;
  /** Ends a part that hangs. */
  readonly limitMinutes: number;
}

export type Lane = readonly Part[];

const untaken = new Set([...new Glob("test/**/*.test.ts").scanSync(".")].sort());

/** A file belongs to the first call that matches it. */
function take(pattern: RegExp): string[] {
  const files = [...untaken].filter((file) => pattern.test(file));
  for (const file of files) untaken.delete(file);
  return files;
}

const longCases = take(/^test\/cases\/cases\.long\./);
const longTests = take(/\.long\.test\.ts$/);
const cases = take(/^test\/cases\/cases\./);
const requirements = take(/^test\/requirements\//);
const servers = take(/^test\/(?!simulation\/).*(kafka|zookeeper|servers|any-cluster\/)/);
const processes = take(/cli\/(demo|run|cli|bad-|misread)|releases\/|several-processes|slow-member|conformance/);
const fast = take(/./);

const dependOnBroker = [...requirements, ...servers, ...longTests].filter((file) =>
  /meddling-(offsets|topics)|misbehaving-(records|side-topics)|s07|s10|task-log-kafka|any-cluster\/java/.test(file),
);

const judgeSpeed = [...requirements, ...servers, ...processes, ...fast].filter((file) =>
  readFileSync(file, "utf8").includes("support/speed.ts"),
);

const TEST = ["test", "--timeout=240000"];
const IN_TWO = [...TEST, "--parallel=2"];
/** Each of the two processes starts its servers once for all its files. */
const SHARING_SERVERS = [...IN_TWO, "--no-isolate"];

/**
 * `fast` computes, so it runs alone. The others often wait for sessions and leases to end. Two lanes of them fill two
 * cores: with a third, nodes are starved for longer than the tests' short leases.
 */
export const GATE: readonly (readonly Lane[])[] = [
  [[{ name: "fast", argv: IN_TWO, files: fast, needsNoServers: true, limitMinutes: 10 }]],
  [
    [
      { name: "requirements", argv: SHARING_SERVERS, files: requirements, limitMinutes: 20 },
      { name: "processes", argv: IN_TWO, files: processes, needsNoServers: true, limitMinutes: 10 },
    ],
    [
      { name: "cases", argv: [...TEST, "--max-concurrency=2"], files: cases, limitMinutes: 20 },
      { name: "servers", argv: SHARING_SERVERS, files: servers, limitMinutes: 20 },
    ],
  ],
];

function script(name: string, limitMinutes: number, ...argv: readonly string[]): Part {
  return { name, argv: ["run", "--silent", ...argv], limitMinutes };
}

function onKafka(name: string, version: string): Part {
  const environment = { TEST_KAFKA_VERSION: version };
  return { name, argv: SHARING_SERVERS, files: dependOnBroker, environment, limitMinutes: 20 };
}

/** Only the lanes of one stage can share two cores: the other parts judge speed, or compute on both. */
export const LONG: readonly (readonly Lane[])[] = [
  [
    [
      { ...script("mutations", 60, "mutations", "--json"), needsNoServers: true },
      { ...script("seeds", 60, "simulate", "--seeds", "2000", "--json"), needsNoServers: true },
      script("waiting-cases", 60, "cases", "--only", "waiting", "--at-once", "5"),
    ],
  ],
  [
    [{ name: "long-tests", argv: SHARING_SERVERS, files: longTests, limitMinutes: 40 }, onKafka("kafka-3.9", "3.9.1")],
    [
      { name: "small-cases", argv: [...TEST, "--max-concurrency=2"], files: longCases, limitMinutes: 30 },
      onKafka("kafka-4.4", "4.4.0"),
      script("images", 20, "test/image/main.ts"),
    ],
  ],
  [
    [
      { name: "speed", argv: TEST, files: judgeSpeed, environment: { TEST_SPEED: "true" }, limitMinutes: 10 },
      script("busy-cases", 60, "cases", "--only", "busy"),
      script("scheduler-cases", 20, "cases", "--only", "scheduler", "--at-once", "6"),
      script("chaos", 20, "chaos", "--minutes", "3", "--seed", "1", "--json"),
    ],
  ],
];
