/** The example of docs/operate/monitoring.md, with the packages that it names, in each form in which Vouch is installed. */
import { afterAll, beforeAll, expect, test } from "bun:test";
import { existsSync, mkdtempSync, readFileSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { buildExecutable } from "../../../scripts/build.ts";
import { blocks } from "../docs/markdown.ts";
import { waitUntil } from "../../support/servers/processes.ts";

const PROJECT = join(import.meta.dir, "../../..");
const SECTION = readFileSync(join(PROJECT, "docs/operate/monitoring.md"), "utf8").split("## Traces")[1]!;
const INSTALL = ["npm", "install", "--silent", "--prefer-offline", "--no-audit", "--no-fund"];
const NODE = ["--data-dir", "data", "--single-node", "--peer-listen", "127.0.0.1:0", "--http-listen", "off"];
const LIMIT_MS = 180_000;
const TASKS = 5;

interface OtlpSpan {
  readonly name: string;
  readonly spanId: string;
  readonly parentSpanId?: string;
}

interface OtlpRequest {
  readonly resourceSpans?: readonly { readonly scopeSpans: readonly { readonly spans: readonly OtlpSpan[] }[] }[];
}

let project = "";
beforeAll(async () => {
  project = mkdtempSync(join(tmpdir(), "vouch-traces-"));
  writeFileSync(join(project, "package.json"), '{ "name": "user", "type": "module", "private": true }');
  writeFileSync(join(project, "tasks.ts"), blocks(SECTION, "ts")[0]!);
  await done([...INSTALL, .../`npm install ([^`]+)`/.exec(SECTION)![1]!.split(" ")], project);
});
afterAll(() => rmSync(project, { recursive: true, force: true }));

async function done(command: string[], cwd: string): Promise<string> {
  const child = Bun.spawn(command, { cwd, stdout: "pipe", stderr: "pipe", timeout: LIMIT_MS });
  const [out, err, code] = await Promise.all([child.stdout.text(), child.stderr.text(), child.exited]);
  if (code !== 0) throw new Error(`${command.join(" ")}: exit code ${code}\n${out}${err}`);
  return out.trim();
}

async function expectSpans(vouch: readonly string[]): Promise<void> {
  const spans: OtlpSpan[] = [];
  using collector = Bun.serve({
    hostname: "127.0.0.1",
    port: 0,
    async fetch(request) {
      const { resourceSpans = [] } = (await request.json()) as OtlpRequest;
      spans.push(...resourceSpans.flatMap(({ scopeSpans }) => scopeSpans.flatMap((scope) => scope.spans)));
      return Response.json({});
    },
  });
  const cwd = mkdtempSync(join(project, "run-"));
  await done([...vouch, "produce", "payments", "--count", String(TASKS), "--data-dir", "data"], cwd);
  const env = {
    PATH: process.env["PATH"] ?? "",
    OTEL_EXPORTER_OTLP_ENDPOINT: collector.url.origin,
    OTEL_EXPORTER_OTLP_PROTOCOL: "http/json",
    OTEL_BSP_SCHEDULE_DELAY: "3600000", // so only the stop of the node exports spans
  };
  await using node = Bun.spawn([...vouch, "run", "../tasks.ts", ...NODE], { cwd, env, stderr: "pipe" });
  const charged = join(cwd, "charged");
  const isOver = (): boolean =>
    node.exitCode !== null || (existsSync(charged) && readFileSync(charged, "utf8").match(/\n/g)?.length === TASKS);
  await waitUntil("the tasks", isOver, 60_000);
  node.kill("SIGTERM");
  expect([await node.stderr.text(), await node.exited]).toEqual([expect.stringContaining('"drained"'), 0]);
  const attempts = spans.filter(({ name }) => name === "process payments").map(({ spanId }) => spanId);
  const parents = spans.filter(({ name }) => name === "charge").map(({ parentSpanId }) => parentSpanId!);
  expect(attempts).toHaveLength(TASKS);
  expect(parents.toSorted()).toEqual(attempts.toSorted());
}

test("the sources", () => expectSpans([process.execPath, join(PROJECT, "node.ts")]));

test("the executable", async () => {
  const executable = join(project, "vouch");
  await buildExecutable(executable);
  await expectSpans([executable]);
});

test("the installed package", async () => {
  await done(["npm", "pack", "--silent", "--pack-destination", project], PROJECT);
  await done([...INSTALL, ...new Bun.Glob("*.tgz").scanSync(project)], project);
  await expectSpans([join(project, "node_modules/.bin/vouch")]);
});
