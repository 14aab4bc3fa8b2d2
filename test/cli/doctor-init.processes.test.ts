import { expect } from "bun:test";
import { needs, PID_NAMESPACE, UNSHARE } from "../support/needs.ts";
import { VOUCH } from "../support/program.ts";
import { Project } from "./dev/project.ts";

const OPTIONS = "payments.ts --node-id a --single-node --data-dir data --peer-listen 127.0.0.1:0";
const RUN = `"$@" run ${OPTIONS}`;
const DOCTOR = `"$@" doctor ${OPTIONS}`;
const WARNING = /warning .*the kill timer is off, because process 1.*tini/s;

/** Runs a shell as process 1, and returns its standard output. */
async function inContainer(script: string): Promise<string> {
  const container = [...UNSHARE, "--pid", "--fork", "--kill-child", "--mount-proc"];
  await using project = new Project([...container, "sh", "-c", script, "sh", ...VOUCH]);
  project.write(
    "payments.ts",
    'export default { topic: "payments", onUnknown: "park", onError: "retry", execute() {} };',
  );
  return (await project.vouch([])).out;
}

needs(PID_NAMESPACE).test("the doctor warns as process 1, and not under another process", async () => {
  expect(await inContainer(`exec ${DOCTOR}`)).toMatch(WARNING);
  const underInit = await inContainer(`${DOCTOR}; exit`);
  expect(underInit).toContain("can be written");
  expect(underInit).not.toContain("kill timer");
});

needs(PID_NAMESPACE).test("the doctor warns beside a node that is process 1", async () => {
  const beside = `until grep -qs "the kill timer is off" log; do sleep 0.1; done; ${DOCTOR}; kill 1`;
  expect(await inContainer(`(${beside}) & exec ${RUN} 2>log`)).toMatch(WARNING);
});
