/** `vouch abort` as a user types it, with nodes in processes of their own. */
import { expect, test } from "bun:test";
import { freePorts } from "../../../../../src/cli/demo/cell.ts";
import { Project } from "../../../../cli/dev/project.ts";
import { VOUCH } from "../../../../support/program.ts";
import { waitUntil } from "../../../../support/servers/processes.ts";

const EXPORTS = `import { appendFileSync } from "node:fs";
appendFileSync("pids", process.pid + "\\n");
export default {
  topic: "exports", onUnknown: "execute", effectSettleMs: 100, handlerTimeoutMs: 300_000,
  execute: ({ payload }, { signal }) => new Promise((_, reject) => {
    appendFileSync("runs", process.pid + "\\n");
    signal.onabort = () => (payload.dies ? setTimeout(() => process.kill(process.pid, "SIGKILL"), 2_000) : reject(signal.reason));
  }),
};`;

test("vouch dev shows an abort, and who made it", async () => {
  await using project = new Project();
  project.write("exports.ts", EXPORTS);
  const dev = project.dev(["exports.ts"]);
  await dev.next("Ctrl-C stops");
  await project.vouch(["produce", "exports"], '{"id":"e","value":{}}');
  await waitUntil("the export's start", () => project.lines("runs").length > 0, 90_000);
  expect(await project.vouch(["abort", "exports", "e", "--by", "ann"])).toMatchObject({ code: 0 });
  await dev.next("parked");
  expect(dev.log).toMatch(/parked +e .*aborted by ann/);
});

test("the node dies before its aborted handler has ended: another node answers that the task may run again", async () => {
  await using project = new Project();
  project.write("exports.ts", EXPORTS);
  const cell = ["--data-dir", project.path("data")];
  expect(await project.vouch(["produce", "exports", ...cell], '{"id":"e","value":{"dies":true}}')).toMatchObject({
    code: 0,
  });
  const nodes = freePorts(3).map((port) => {
    const own = ["--node-id", `n${port}`, "--peer-listen", "127.0.0.1:0", "--http-listen", `127.0.0.1:${port}`];
    const options = { cwd: project.folder, env: project.environment, stdout: "ignore", stderr: "ignore" } as const;
    return {
      url: `http://127.0.0.1:${port}`,
      pid: Bun.spawn([...VOUCH, "run", "exports.ts", ...cell, ...own], options).pid,
    };
  });
  const isReady = ({ url }: { url: string }) =>
    fetch(`${url}/readyz`).then(
      ({ ok }) => ok,
      () => false,
    );
  for (const node of nodes) await waitUntil("a ready node", () => isReady(node), 90_000);
  await waitUntil("the export's start", () => project.lines("runs").length > 0, 90_000);
  const { url } = nodes.find(({ pid }) => String(pid) !== project.lines("runs")[0])!;
  const { out } = await project.vouch(["abort", "exports", "e", "--node", url, "--json"]);
  const text = expect.stringContaining("may run again");
  expect(JSON.parse(out).tasks).toMatchObject([{ outcome: "unconfirmed", mayStillRun: true, text }]);
});
