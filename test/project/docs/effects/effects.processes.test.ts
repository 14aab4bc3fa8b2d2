/** People copy the manual's task modules, so each meets a second send, a rerun and a crash. See `trial.ts`. */
import { expect, test } from "bun:test";
import { join } from "node:path";
import { BUN, RUNTIMES } from "../../../support/nodejs/runtimes.ts";
import { temporaryProject } from "../../../support/project.ts";
import { freePort, startProcess } from "../../../support/servers/processes.ts";
import type { Fault } from "./faults.ts";
import {
  codeOf,
  type Module,
  modulesIn,
  read,
  WITHOUT_SERVERS,
  ROOT,
  timesIn,
  WITH_NEST,
  WITH_POSTGRES,
} from "./modules.ts";
import { expectEachEffectOnce, expectOneRunEach } from "./trial.ts";

const FILES = [
  "README.md",
  "docs/**/*.md",
  "examples/*/tasks.ts",
  "examples/*/src/tasks.ts",
  "examples/recipes/**/*.{ts,js}",
];
/** Their handlers only leave a mark, such as a log line, to show another feature. */
const WITHOUT_EFFECT = [
  "docs/operate/changes.md",
  "docs/operate/monitoring.md",
  "docs/tasks/outbox.md",
  "docs/tasks/schedules.md",
];
const SAMPLES = ["readme", "row", "several-steps", "refund", "bulk-api", "emails-example", "webhooks-example"];

async function run(modules: Record<string, Module>, runtime = BUN): Promise<void> {
  await using project = await temporaryProject("vouch-effects");
  await expectEachEffectOnce(project.path, modules, runtime);
}

const filesIn = (patterns: readonly string[]): string[] =>
  patterns.flatMap((each) => [...new Bun.Glob(each).scanSync(ROOT)]);

test("each module that has an effect is in a trial", () => {
  const tried = [WITHOUT_SERVERS, WITH_POSTGRES, WITH_NEST].flatMap((group) => Object.values(group).map(codeOf));
  const untried = filesIn(FILES).filter((file) => modulesIn(file).some((code) => !tried.includes(code)));
  expect(untried.filter((file) => !WITHOUT_EFFECT.includes(file))).toEqual([]);
});

test("no example, and no task module of the manual, uses what only Bun has", () => {
  const examples = filesIn(["examples/**/*.{ts,js}"]).filter((file) => !/node_modules|\/dist\//.test(file));
  const usesBun = (code: string): boolean =>
    /\bBun\.\w|["/]bun[":]|import\.meta\.(dir|path|file)\b|\btimeout: false/.test(code) ||
    (code.includes("keepalive: false") && !code.includes('connection: "close"')); // Node.js ignores the first
  expect(examples.filter((file) => usesBun(read(file)))).toEqual([]);
  expect(filesIn(FILES).filter((file) => modulesIn(file).some(usesBun))).toEqual([]);
});

test.each(RUNTIMES)("on %s, each module runs a task that is sent twice once", async (_, runtime) => {
  await using project = await temporaryProject("vouch-effects");
  await expectOneRunEach(project.path, WITHOUT_SERVERS, runtime);
});

test("a module of each kind has each effect once", () =>
  run(Object.fromEntries(SAMPLES.map((name) => [name, WITHOUT_SERVERS[name]!]))));

test.each(RUNTIMES)("[long] on %s, all modules have each effect once", (_, runtime) => run(WITHOUT_SERVERS, runtime));

test("[long] the service in Python has each effect once", async () => {
  const service = `http://127.0.0.1:${await freePort()}`;
  await using python = startProcess("python", ["python3", join(ROOT, "examples/python/service.py")], {
    env: { SERVICE_URL: service },
  });
  await python.waitForOutput(/listens/, 60_000);
  const count = async (fault: Fault) =>
    timesIn(/cents +(\d+)/.exec(await (await fetch(`${service}/report`)).text())![1], fault);
  await run({ python: { ...WITHOUT_SERVERS["http-handler"]!, service, count } });
});

test("[long] the trial finds the repeats at a service that ignores its idempotency key", async () => {
  const { idempotentBy: _, ...careless } = WITHOUT_SERVERS["idempotency-key"]!;
  const error = await run({ careless }).catch(String);
  for (const fault of ["bad-gateway", "killed-after", "killed-during"]) expect(error).toContain(`${fault}: 2`);
});
