/** A test file's name says what it needs. Only the file's own text is searched, not that of its helpers. */
import { expect, test } from "bun:test";
import { readdirSync, readFileSync } from "node:fs";
import { BASIC, FAST, FAST_PATHS, filesWith, firstSeedOf, GATE, LONG, REST, type Suite, TEST_FILES } from "../parts.ts";
import { importsOf, LEFT_OUT, SAMPLES } from "../support/runner/basic-files.ts";
import { TEST_TIMEOUT_MS } from "../support/timeout.ts";

function filesOf(stages: Suite): string[] {
  return stages.flat(2).flatMap(({ files = [] }) => files);
}

function matching(files: readonly string[], pattern: RegExp): string[] {
  return files.filter((file) => file !== "test/project/parts.test.ts" && pattern.test(readFileSync(file, "utf8")));
}

test("each test file has a known suffix: it is long, or in exactly one part of the gate", () => {
  expect([...filesOf(GATE), ...filesWith("long")].sort()).toEqual([...TEST_FILES]);
  expect([...filesOf(BASIC), ...filesOf(REST)]).toEqual(filesOf(GATE));
});

test("npm test has tests that import from each folder of src, and simulates S1 to S13", () => {
  const basic = filesOf(BASIC);
  const imported = basic.flatMap(importsOf);
  const folders = readdirSync("src").filter((name) => !name.includes("."));
  expect(folders.filter((name) => !imported.some((path) => path.startsWith(`src/${name}/`)))).toEqual([]);
  const simulated = basic.filter((file) => file.startsWith("test/system/simulation/"));
  for (let number = 1; number <= 13; number++) expect(matching(simulated, new RegExp(`"S${number}: `))).not.toEqual([]);
});

test("no file of npm test starts a program of a system package", () => {
  const startsProgram = /(spawn(Sync)?\(\["|\$`)(git|java|openssl|ps|python3|tar)\b|\bUNSHARE\b/;
  expect(matching(filesOf(BASIC), startsProgram)).toEqual([]);
});

test("a file of npm test that uses bash or /proc says that it needs them", () => {
  const users = matching(filesOf(BASIC), /(\["|\$`)bash\b|Sync\(["`]\/proc\//);
  expect(matching(users, /needs\((LINUX|program\("bash"\))/)).toEqual(users);
});

test("each path that npm test takes or leaves out has a file", () => {
  expect([...SAMPLES, ...LEFT_OUT].filter((path) => !TEST_FILES.some((file) => file.startsWith(path)))).toEqual([]);
});

test("no file lowers the timeout of its tests", () => {
  const lowers = (file: string): boolean =>
    readFileSync(file, "utf8")
      .matchAll(/^(?:setDefaultTimeout\(|\}, )([\d_]+)\);/gm)
      .some(([, ms]) => Number(ms!.replaceAll("_", "")) < TEST_TIMEOUT_MS);
  expect(TEST_FILES.filter(lowers)).toEqual([]);
});

test("the scheduled workflow runs each part of test:long", () => {
  const part = LONG.flat(2).map(({ name }) => name);
  const workflow = Bun.YAML.parse(readFileSync(".github/workflows/long.yml", "utf8"));
  expect(workflow).toMatchObject({ jobs: { long: { strategy: { matrix: { part } } } } });
});

test("the scheduled workflow installs the programs that only the long tests need", () => {
  const packages = /apt-get install (.*)/.exec(readFileSync(".github/workflows/long.yml", "utf8"))![1]!.split(" ");
  expect(packages).toContainValues(["buildah", "iproute2", "jq", "mmdebstrap", "prometheus", "redis-server", "tini"]);
});

test("test:long simulates no seed of the night before", () => {
  const { argv } = LONG.flat(2).find(({ name }) => name === "seeds")!;
  const valueOf = (flag: string): number => Number(argv[argv.indexOf(flag) + 1]);
  const yesterday = firstSeedOf(new Date(performance.timeOrigin - 86_400_000));
  expect(valueOf("--from")).toBeGreaterThanOrEqual(yesterday + valueOf("--seeds"));
});

test("a file that starts a server is named *.servers.test.ts or *.long.test.ts", () => {
  const others = [...filesWith(""), ...filesWith("isolated"), ...filesWith("processes")];
  const startsServer = /\b(sharedServers|start\w*(Servers|Kafka|ZooKeeper|Ensemble|Postgres)\w*)\(/;
  expect(matching(others, startsServer)).toEqual([]);
});

test("a file of the gate that replaces global state does not share its globals", () => {
  const replacesGlobals = /useFakeTimers|setSystemTime|spyOn|otel-sdk|process\.env\[.*\] = /;
  expect(matching([...filesWith(""), ...filesWith("servers")], replacesGlobals)).toEqual([]);
});

test("the files of the simulation share a process, so their spies end with their block", () => {
  const outlivesItsTest = /useFakeTimers|setSystemTime|(?<!using \w+ = )spyOn\(|otel-sdk|process\.env\[.*\] = /;
  const simulated = filesWith("isolated").filter((file) => file.startsWith("test/system/simulation/"));
  expect(matching(simulated, outlivesItsTest)).toEqual([]);
});

test("a file that runs the simulation, which replaces clocks and timers, has a suffix", () => {
  const plain = filesWith("").filter((file) => file.startsWith("test/system/simulation/"));
  expect(plain).toEqual(["test/system/simulation/mutations/list.test.ts"]); // only reads the sources
});

test("test:fast has each file of test/core, and a file for each of its paths", () => {
  const fast = filesOf(FAST);
  expect(TEST_FILES.filter((file) => file.startsWith("test/core/") && !fast.includes(file))).toEqual([]);
  expect(FAST_PATHS.filter((path) => !fast.some((file) => file.startsWith(path)))).toEqual([]);
});
