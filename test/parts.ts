/**
 * What `npm test`, `test:all`, `test:fast` and `test:long` run. Each suite is a list of stages. The lanes of a stage run
 * side by side if two cores are free, and the parts of a lane one after another.
 */
import { Glob } from "bun";
import { readFileSync } from "node:fs";
import { basename, join } from "node:path";
import { isBasic } from "./support/runner/basic-files.ts";

export interface Part {
  readonly name: string;
  /** The arguments of `bun`. */
  readonly argv: readonly string[];
  /** The test files that follow `argv`. Without them, the part is one test: its exit code decides. */
  readonly files?: readonly string[];
  /** Only the tests whose titles match are run. */
  readonly titles?: RegExp;
  readonly environment?: Readonly<Record<string, string>>;
  /** Variables that only save time, so the command that repeats a failure leaves them out. */
  readonly tuning?: Readonly<Record<string, string>>;
  /** The npm script that knows this part by its name. The default is `test:long`. */
  readonly script?: string;
  readonly needsNoServers?: boolean;
  /** Ends a part that hangs. */
  readonly limitMinutes: number;
}

export type Lane = readonly Part[];
export type Suite = readonly (readonly Lane[])[];

/** A file's name says what it needs, as in `outbox.servers.test.ts`. CONTRIBUTING.md explains each suffix. */
type Suffix = "" | "isolated" | "processes" | "servers" | "long";

export const TEST_FILES: readonly string[] = [...new Glob("test/**/*.test.ts").scanSync(".")].sort();

export function filesWith(suffix: Suffix): string[] {
  return TEST_FILES.filter((file) => basename(file).split(".").slice(1, -2).join(".") === suffix);
}

const plain = filesWith("");
const isolated = filesWith("isolated");
const processes = filesWith("processes");
const longTests = filesWith("long");

// The files with servers make three parts, so that the two lanes of the gate take about equally long.
const {
  cases = [],
  e2e = [],
  servers = [],
} = Object.groupBy(filesWith("servers"), (file) => {
  if (file === "test/system/e2e/cases.servers.test.ts") return "cases";
  if (file === "test/backends/conformance/nodejs.servers.test.ts") return "e2e";
  return file.startsWith("test/system/e2e/") && !file.startsWith("test/system/e2e/kafka/") ? "e2e" : "servers";
});

const dependOnBroker = [...e2e, ...servers, ...longTests].filter((file) =>
  /e2e\/kafka\/(offsets|topics|dead-letter-topics|damaged-log|java)|odd-records|s07|s10|task-log-kafka|initial-delay/.test(
    file,
  ),
);

/** The files of the gate that have one of the texts. */
function having(...texts: readonly string[]): string[] {
  return [...e2e, ...servers, ...processes, ...isolated, ...plain].filter((file) => {
    const source = readFileSync(file, "utf8");
    return texts.some((text) => source.includes(text));
  });
}

/** `test:long` runs the tests that have this tag in their titles, and the gate runs all others. */
const TAG = "[long]";
const TAGGED = /\[long\]/;
const UNTAGGED = /^(?!.*\[long\])/;

/** These files take longest in their parts. They start first, so that no process is left alone with one. */
export const STARTS_FIRST =
  /\/(crash|requirements|slow-node|models|checkpoints|failover|misbehaving|releases\/embedded|broker-limits|executable\/build|page|nodejs)\.(?!long)/;

export const EXECUTABLE = join(import.meta.dir, "../.cache/executable/vouch");

const TEST = ["test"];
const IN_TWO = [...TEST, "--parallel=2"];
const IN_THREE = [...TEST, "--parallel=3"];
/** Each of the two processes loads and compiles the source once for all its files. */
const SHARING = [...IN_TWO, "--no-isolate"];
/** Bun would run 20 concurrent tests of a file at once. So many cells starve each other until their sessions expire. */
const FEW_AT_ONCE = [...SHARING, "--max-concurrency=3"];

/**
 * Most code of the gate runs for seconds, too short to pay for Bun's optimizing compilers. So they wait ten times as
 * long as by default, and inline less. The part `long-tests` keeps the defaults.
 */
const LATE_COMPILERS = {
  BUN_JSC_thresholdForOptimizeAfterWarmUp: "10000",
  BUN_JSC_thresholdForOptimizeAfterLongWarmUp: "10000",
  BUN_JSC_thresholdForOptimizeSoon: "10000",
  BUN_JSC_thresholdForFTLOptimizeAfterWarmUp: "640000",
  BUN_JSC_maximumInliningDepth: "2",
};

const GATE_TUNING = { TEST_EXECUTABLE: EXECUTABLE, ...LATE_COMPILERS };

/** The simulation makes much garbage, and none of its tests measures memory. So it is collected less often. */
const SIMULATION_TUNING = { ...GATE_TUNING, BUN_JSC_largeHeapSize: String(256 * 2 ** 20) };

const basic = new Set([...plain, ...isolated, ...processes].filter(isBasic));
const inBasic = (files: readonly string[]): string[] => files.filter((file) => basic.has(file));
const inRest = (files: readonly string[]): string[] => files.filter((file) => !basic.has(file));

// The simulation restores the globals that it replaces, so its files can share a process and its compiled code.
const { simulated = [], moreIsolated = [] } = Object.groupBy(inRest(isolated), (file) =>
  file.startsWith("test/system/simulation/") ? "simulated" : "moreIsolated",
);

/** `npm test`. Its parts compute, so each runs alone, and a third process fills its gaps. */
export const BASIC: Suite = [
  [
    [
      fromSources("plain", [...IN_THREE, "--no-isolate"], inBasic(plain)),
      fromSources("isolated", IN_THREE, inBasic([...isolated, ...processes])),
    ],
  ],
];

/**
 * What the gate runs after `npm test`. `more-plain` mostly waits for nodes, and `virtual-time` computes meanwhile. The
 * parts of the second stage often wait for sessions and leases to end. Two lanes of them fill two cores: with a third,
 * nodes are starved for longer than the tests' leases. The last files of `servers` leave the cores mostly idle, so the
 * random simulation and the lint run beside them.
 */
export const REST: Suite = [
  [
    [
      { ...quick("more-plain", [...IN_THREE, "--no-isolate"], inRest(plain)), needsNoServers: true },
      { ...quick("more-isolated", IN_TWO, moreIsolated), needsNoServers: true },
    ],
    [{ ...quick("virtual-time", SHARING, simulated), tuning: SIMULATION_TUNING, needsNoServers: true }],
  ],
  [
    [
      { ...quick("processes", IN_TWO, inRest(processes)), needsNoServers: true },
      quick("e2e", SHARING, e2e),
      { ...script("simulation", 20, "simulate", "--minutes", "0.25", "--json"), needsNoServers: true },
      { ...script("lint", 20, "lint"), needsNoServers: true },
    ],
    [quick("cases", [...TEST, "--max-concurrency=2"], cases), quick("servers", SHARING, servers)],
  ],
];

/** `test:all`. */
export const GATE: Suite = [...BASIC, ...REST];

/** `test:fast` must answer within a minute on two cores, and `test/core` takes most of that. */
export const FAST_PATHS: readonly string[] = [
  "test/core/",
  "test/node/inspect/",
  "test/admin/cell-health/",
  "test/admin/task-state/",
  "test/admin/text/",
  "test/project/docs/rules.test.ts",
  "test/project/parts.test.ts",
  "test/system/simulation/mutations/list.test.ts",
];

const fast = plain.filter((file) => FAST_PATHS.some((path) => file.startsWith(path)));

export const FAST: Suite = [[[{ ...fromSources("fast", SHARING, fast), script: "test:fast" }]]];

function quick(name: string, argv: readonly string[], files: readonly string[]): Part {
  return { name, argv, files, titles: UNTAGGED, tuning: GATE_TUNING, script: "test:all", limitMinutes: 60 };
}

/** Such a part starts too few processes to pay for building the executable. */
function fromSources(name: string, argv: readonly string[], files: readonly string[]): Part {
  return { ...quick(name, argv, files), tuning: LATE_COMPILERS, script: "test", needsNoServers: true };
}

function script(name: string, limitMinutes: number, ...argv: readonly string[]): Part {
  return { name, argv: ["run", "--silent", ...argv], limitMinutes };
}

function onKafka(name: string, version: string): Part {
  const environment = { TEST_KAFKA_VERSION: version };
  return { name, argv: SHARING, files: dependOnBroker, environment, limitMinutes: 30 };
}

/** Each day (in UTC) has its own 10,000 seeds. A failure prints its command with the seed, so it can be repeated. */
export function firstSeedOf(date: Date): number {
  return 10_000 * Math.floor(date.getTime() / 86_400_000);
}

const seed = String(firstSeedOf(new Date()));

/**
 * One part runs at a time. Each judges speed, or fills both cores by itself: side by side, `long-tests` and
 * `tagged-tests` starve each other's nodes until leases and timeouts run out.
 */
export const LONG: Suite = [
  [
    [
      { ...script("mutations", 60, "mutations", "--json"), needsNoServers: true },
      { ...script("seeds", 60, "simulate", "--from", seed, "--seeds", "2000", "--json"), needsNoServers: true },
      { ...script("fuzz", 15, "fuzz", "--from", seed, "--minutes", "2"), needsNoServers: true },
      script("waiting-cases", 75, "cases", "--only", "waiting", "--at-once", "5"),
      { name: "long-tests", argv: FEW_AT_ONCE, files: longTests, limitMinutes: 120 },
      {
        name: "tagged-tests",
        argv: FEW_AT_ONCE,
        files: having(TAG, "support/first-in-gate.ts"),
        titles: TAGGED,
        tuning: GATE_TUNING,
        limitMinutes: 120,
      },
      onKafka("kafka-3.9", "3.9.1"),
      onKafka("kafka-4.4", "4.4.0"),
      script("images", 30, "test/project/image/main.ts"),
      {
        name: "speed",
        argv: TEST,
        files: having("support/speed.ts"),
        environment: { TEST_SPEED: "true" },
        limitMinutes: 10,
      },
      script("busy-cases", 60, "cases", "--only", "busy"),
      script("scheduler-cases", 20, "cases", "--only", "scheduler", "--at-once", "6"),
      script("chaos", 20, "chaos", "--minutes", "3", "--seed", seed, "--rate", "50", "--json"),
    ],
  ],
];
