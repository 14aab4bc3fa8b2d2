import { expect, test } from "bun:test";
import { join } from "node:path";
import { freePorts } from "../../../src/cli/demo/cell.ts";
import { Debugger } from "../../support/debugger.ts";
import { VOUCH } from "../../support/program.ts";
import { type Dev, Project } from "./project.ts";

const INSTALLED = [join(import.meta.dir, "../../../bin/vouch")];
const ANY_PORT = "127.0.0.1:0";
/** Beyond the lease and the grace (16 s), both sessions (18 s), and the handler's time limit. */
const PAUSE_MS = 19_000;

const MODULE = `import { appendFileSync } from "node:fs";
import { setTimeout } from "node:timers/promises";
import { version } from "./lib/version.ts";

appendFileSync("pids", process.pid + "\\n");

export default {
  topic: "payments",
  onUnknown: "park",
  onError: "retry",
  handlerTimeoutMs: 3_000,
  async execute({ id, payload }, { attempt, signal, log, send }) {
    const beganAtMs = performance.now();
    const sent = payload.sends && send("payments", {}, { id: "follow-up" });
    if (payload.stops) debugger;
    if (performance.now() - beganAtMs > 3_000) throw new Error("the pause counts towards the deadline of the send");
    await sent;
    signal.throwIfAborted();
    if (payload.spawns) log.info("the child says " + Bun.spawnSync(["sh", "-c", "echo [$BUN_INSPECT]"]).stdout);
    await setTimeout(payload.ms ?? 50, null, { signal });
    appendFileSync("paid", [id, attempt, version].join(" ") + "\\n");
  },
};
`;

function newProject(program: readonly string[] = VOUCH): Project {
  const project = new Project(program);
  project.write("payments.ts", MODULE);
  return project;
}

/** Always uses the first address of the log. */
async function attachTo(dev: Dev): Promise<Debugger> {
  await dev.next(" at ws");
  return Debugger.attach(/ws(\+unix)?:\/\/\S+/.exec(dev.log)![0]);
}

test.concurrent(
  "after a long stop at a breakpoint, tasks end in their first attempt, and time limits still hold [long]",
  async () => {
    await using project = newProject();
    const dev = project.dev(["--inspect=" + ANY_PORT, "payments.ts"]);
    using attached = await attachTo(dev);
    await dev.next("Ctrl-C stops");
    const startLength = dev.log.length;
    // The response can come after the pause.
    const sent = dev.send(
      { id: "before", value: {} },
      { id: "stops", value: { stops: true, sends: true } },
      { id: "after", value: {} },
    );
    await attached.stayFor(PAUSE_MS);
    await sent;
    for (let count = 0; count < 4; count++) await dev.next("executed");
    expect(project.lines("paid").sort()).toEqual(["after 1 v1", "before 1 v1", "follow-up 1 v1", "stops 1 v1"]);
    expect(dev.log.slice(startLength)).not.toMatch(/failed|unknown|parked|aborted|session|event loop/);

    await dev.send({ id: "slow", value: { ms: 600_000 } });
    await dev.next("failed     slow  attempt 1 of 30: the handler ran longer");
    expect((await project.vouch(["task", "stops"])).out).toStartWith("stops: executed");
    expect(await dev.stop()).toBe(0);
  },
);

test.concurrent(
  "after a kill -9 at a breakpoint, tasks run again, and the line of the parked id has its command [long]",
  async () => {
    await using project = newProject();
    const argv = ["payments.ts", "--inspect=" + ANY_PORT, "--effect-settle-ms=0", "--data-dir=my data"];
    const killed = project.dev(argv);
    using attached = await attachTo(killed);
    await killed.next("Ctrl-C stops");
    const task = { id: "it's", value: { stops: true } };
    await project.vouch(["produce", "payments", "--data-dir=my data"], JSON.stringify(task));
    await attached.paused();
    // Without its supervisor, nobody has seen the node die. So the next one waits for the whole quarantine.
    killed.process.kill("SIGKILL");
    process.kill(Number(project.lines("pids")[0]), "SIGKILL");
    await killed.closed;

    const dev = project.dev(argv);
    await dev.next("Ctrl-C stops");
    await dev.send({ id: "next", value: {} });
    await dev.next("parked     it's");
    await dev.send(task);
    await dev.next("parked     it's");
    const [, command] = [...dev.log.matchAll(/to run it: vouch (.*)/g)][1]!;
    await Bun.$`sh -c ${`"$@" ${command}`} sh ${VOUCH}`.cwd(project.folder).env(project.environment).quiet();
    await dev.next("executed   it's");
    expect(project.lines("paid").sort()).toEqual(["it's 1 v1", "next 1 v1"]);
  },
);

test.concurrent.each([
  ["a Unix socket", (folder: string) => `ws+unix://${folder}/debug.sock`],
  ["a port", () => `ws://${ANY_PORT}/vouch`],
])(
  "BUN_INSPECT reaches only the node, and a save at a breakpoint restarts it at the same address: %s [long]",
  async (_, addressIn) => {
    await using project = newProject(INSTALLED);
    project.environment["BUN_INSPECT"] = `${addressIn(project.folder)}?wait=1`;
    const dev = project.dev();
    delete project.environment["BUN_INSPECT"];
    using first = await attachTo(dev);
    await dev.next("Ctrl-C stops");
    await project.vouch(["produce", "payments"], '{"id":"a","value":{"stops":true,"spawns":true}}');
    await first.paused();
    project.write("lib/version.ts", 'export const version = "v2";');
    await dev.next("if the node is at a breakpoint");
    await first.stayFor(0);
    await dev.next("the child says []");
    await dev.next("waiting for a debugger");
    using second = await attachTo(dev);
    await dev.next("working on");
    await Promise.all([dev.send({ id: "b", value: { stops: true } }), second.stayFor(0)]);
    await dev.next("executed   b");
    expect(project.lines("paid")).toEqual(["a 1 v1", "b 1 v2"]);
    expect(await dev.stop()).toBe(0);
  },
);

test.concurrent("a check that stops for longer than the session is asked once [long]", async () => {
  await using project = newProject();
  const check = `async check() { debugger; await setTimeout(200); return "executed"; }, checkTimeoutMs: 3_000,`;
  project.write("payments.ts", MODULE.replace("handlerTimeoutMs: 3_000,", `handlerTimeoutMs: 1_000, ${check}`));
  const dev = project.dev(["payments.ts", "--inspect=" + ANY_PORT, "--effect-settle-ms=0"]);
  using attached = await attachTo(dev);
  await dev.next("Ctrl-C stops");
  await Promise.all([dev.send({ id: "a", value: { ms: 600_000 } }), attached.stayFor(PAUSE_MS)]);
  // A second call would stay at the breakpoint.
  await dev.next("checked    a");
  expect(await dev.stop()).toBe(0);
});

test.concurrent("a supervisor that Bun has started with BUN_INSPECT leaves the port to its node", async () => {
  await using project = newProject();
  project.environment["BUN_INSPECT"] = `127.0.0.1:${freePorts(1)[0]}`;
  const dev = project.dev();
  using attached = await attachTo(dev);
  await dev.next("Ctrl-C stops");
  await Promise.all([dev.send({ id: "a", value: { stops: true } }), attached.stayFor(0)]);
  await dev.next("executed   a");
  expect(project.lines("paid")).toEqual(["a 1 v1"]);
});

test.concurrent("--inspect-brk stops before a module is loaded", async () => {
  await using project = newProject();
  const dev = project.dev(["payments.ts", "--inspect-brk=" + ANY_PORT]);
  using attached = await attachTo(dev);
  await attached.paused();
  expect(project.lines("pids")).toEqual([]);
  await attached.stayFor(0);
  await dev.next("working on");
});

test.concurrent("a taken port is refused, and Ctrl-C ends the wait for a debugger", async () => {
  await using project = newProject();
  using taken = Bun.listen({ hostname: "127.0.0.1", port: 0, socket: { data() {} } });
  const { err } = await project.vouch(["dev", "payments.ts", `--inspect=127.0.0.1:${taken.port}`]);
  expect(err).toContain(`--inspect 127.0.0.1:${taken.port} cannot be opened`);
  const dev = project.dev(["payments.ts", "--inspect-wait=" + ANY_PORT]);
  await dev.next("waiting for a debugger");
  expect([await dev.stop(), project.lines("pids")]).toEqual([0, []]);
});
