/** A handler does not await its request. Its task counts as executed, so an operator must learn of the failure. */
import { expect, test } from "bun:test";
import { join } from "node:path";
import { runHere } from "../../cli/run-here.ts";
import { EmbeddedCell } from "../../support/embedded-cell.ts";
import { NODEJS_IS_LONG } from "../../support/nodejs/runtimes.ts";
import { VOUCH } from "../../support/program.ts";
import { makeProject } from "../../support/project.ts";
import { startProcess, temporaryFolder, waitUntil } from "../../support/servers/processes.ts";
import { runModule } from "./running-module.ts";

const IDS = [...Array.from({ length: 9 }, (_, n) => `order-2027-${n}`), "the tenth's order"];

/** Each topic is one way to leave an error behind. In the last two, the handler knows of it. */
const moduleFor = (url: string): string => `
  import { setTimeout as sleep } from "node:timers/promises";
  import axios from "axios";
  import { batched } from "vouch";
  async function pay({ id }) {
    const response = await fetch("${url}pay", { method: "POST", body: id });
    if (!response.ok) throw new Error("the provider answered " + response.status);
  }
  const check = async ({ id }) => (await fetch("${url}check", { method: "POST", body: id })).text();
  export default Object.entries({
    checked: { check, execute: (task) => void pay(task) },
    unchecked: { execute: (task) => void pay(task) },
    lingering: { execute: (task) => (pay(task), sleep(500)) },
    batches: { execute: batched((tasks) => void pay(tasks[0]), { size: 10, waitMs: 1_000 }) },
    unreachable: { execute: () => void fetch("${url}loop", { redirect: "error" }) },
    axios: { execute: () => void axios.post("${url}pay", "", { proxy: false }) },
    passed: { execute: (task) => void Promise.all([(async () => pay(task))()]).then(console.log) },
    callbacks: { execute: () => void setTimeout(() => JSON.parse("{")) },
    patient: {
      async execute() {
        const mail = Promise.reject(new Error("no mail"));
        await sleep(200);
        await mail.catch(() => {});
      },
    },
    failing: { retry: { attempts: 1, delaysMs: [0] }, execute: (task) => (pay(task), Promise.reject(new Error("no"))) },
  }).map(([topic, own]) => ({ topic, onUnknown: "park", onError: "unknown", ...own }));`;

test.each(NODEJS_IS_LONG)(
  "the provider refuses ten requests that nobody awaits: the stories say so, and the alarm's command pays each once, on %s",
  async (_, runtime) => {
    const paid: string[] = [];
    let refuses = true;
    using provider = Bun.serve({
      hostname: "127.0.0.1",
      port: 0,
      async fetch(request) {
        const id = await request.text();
        if (request.url.endsWith("/loop")) return Response.redirect(request.url);
        if (request.url.endsWith("/check")) return new Response(paid.includes(id) ? "executed" : "not-executed");
        if (!refuses) paid.push(id);
        return new Response("", { status: refuses ? 402 : 200 });
      },
    });
    const alarmed = ["checked", "unchecked", "lingering", "batches", "unreachable", "axios", "passed", "callbacks"];
    await using cell = await EmbeddedCell.open();
    makeProject(cell.path);
    for (const topic of ["patient", "failing", ...alarmed])
      await cell.produce(
        topic,
        IDS.map((id) => ({ key: null, value: "{}", headers: { "task-id": id } })),
      );
    const files = { "tasks.ts": moduleFor(provider.url.href) };
    const storyOf = async (topic: string, ...where: string[]): Promise<string> =>
      (await runHere(["task", IDS[3]!, "--topic", topic, ...where])).out;
    const STORY = /attempt 1: something that it did not await has\s+failed on .*\n.*the provider answered 402/;
    {
      await using node = await runModule(cell, files, undefined, runtime);
      for (const topic of alarmed) await node.waitFor("log", `of ${topic} ended as executed`);
      const readStatus = async (): Promise<string> => (await fetch(`http://${node.address}/status`)).text();
      for (const topic of alarmed) {
        const hasAll = async () => (await readStatus()).includes(`10 tasks of ${topic} ended as executed`);
        await waitUntil(`ten tasks in the alarm of ${topic}`, hasAll, 60_000);
      }
      expect(await node.read("log")).toMatch(/"taskId":"order-2027-3".*nobody awaited it: the provider answered 402/);
      for (const topic of ["checked", "lingering", "batches", "failing"])
        expect(await storyOf(topic, "--node", node.address)).toMatch(STORY);
      expect(await storyOf("patient", "--node", node.address)).not.toContain("no mail");
      // The check is right about these tasks, so it must not count as blind.
      const isBelieved = async () => !(await readStatus()).includes("check-misses");
      await waitUntil("the end of the doubt about the check", isBelieved, 60_000);
    }
    expect(await storyOf("unchecked", "--data-dir", cell.path)).toMatch(STORY);

    refuses = false;
    await Bun.file(join(cell.path, "log")).delete();
    await using node = await runModule(cell, files, undefined, runtime);
    await node.waitFor("log", "ended as executed", alarmed.length);
    expect(await storyOf("checked", "--node", node.address)).toMatch(STORY);
    const { out } = await runHere(["status", "--node", node.address]);
    expect(out).not.toMatch(/All well|tasks of (patient|failing) ended/);
    const log = await node.read("log");
    for (const topic of ["unchecked", "checked"]) {
      const { raised } = (await (await fetch(`http://${node.address}/status`)).json()) as {
        raised: Record<string, string>[];
      };
      const command = /`(vouch replay .*)`/.exec(raised.find(({ subject }) => subject === topic)!["message"]!)![1]!;
      expect(log).toContain(JSON.stringify(command).slice(1, -1));
      paid.length = 0;
      await Bun.$`sh -c ${`vouch() { ${VOUCH.join(" ")} "$@"; }; VOUCH_NODE=${node.address} ${command}`}`.quiet();
      await waitUntil("ten payments", () => paid.length >= IDS.length, 60_000);
      expect(paid.toSorted()).toEqual(IDS);
    }
  },
);

async function runWorker(runtime: string, ...listening: string[]): Promise<{ code: number; output: string }> {
  await using folder = await temporaryFolder("vouch-worker");
  const command = [runtime, join(import.meta.dir, "stray-worker.mjs"), folder.path, ...listening];
  await using worker = startProcess("worker", command, { cwd: import.meta.dir });
  return { code: await worker.exited, output: worker.output() };
}

test.concurrent.each([
  ["node", "uncaughtException", 0],
  ["node", "unhandledRejection", 1],
  ["bun", "unhandledRejection", 1],
])("startNode on %s, beside a listener of %s, raises the alarm and leaves no listener", async (runtime, event, own) => {
  const { code, output } = await runWorker(runtime === "bun" ? process.execPath : runtime, event);
  expect(output).toMatch(/^alarm: 1 task of payments .*402 refused.*vouch replay payments pay-7 --did-not-happen/m);
  expect(output).toContain(`listeners: ${own}`);
  expect(code).toBe(0);
});

test.concurrent("startNode on Node.js names the task, and lets a process without a listener end", async () => {
  const { code, output } = await runWorker("node", "unhandledRejection", "removes");
  expect(output).toMatch(/"taskId":"pay-7".*nobody awaited it: 402 refused/);
  expect(output).not.toContain("alarm: ");
  expect(code).toBe(1);
});

// While a program awaits at its top level, Bun prints the rejection and goes on, and later exits with 1.
test.concurrent("startNode on Bun raises the alarm without a listener, and Bun still gets the rejection", async () => {
  const { code, output } = await runWorker(process.execPath, "unhandledRejection", "removes");
  expect(output).toMatch(/^error: 402 refused/m);
  expect(output).toContain("alarm: 1 task of payments");
  expect(code).toBe(1);
});
