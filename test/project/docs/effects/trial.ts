/**
 * Runs task modules as they are printed, side by side on one node, through each fault of `faults.ts`:
 *
 * 1. The tasks are sent, and the node gets SIGKILL when each has ended or stands at its point of the crash.
 * 2. After a restart, an operator reruns the dead tasks, and the parked ones whose effect is missing.
 * 3. All tasks are sent once more.
 *
 * Each task must then have had each of its effects once, and each check must have found the task that had no fault.
 */
import { expect } from "bun:test";
import { readFileSync } from "node:fs";
import { join } from "node:path";
import { createClient } from "../../../../src/sdk/client/index.ts";
import { openEmbeddedTaskLog } from "../../../../src/backends/task-log/embedded/embedded-task-log.ts";
import type { TaskLog } from "../../../../src/backends/task-log/task-log.ts";
import { TEST_TIMING } from "../../../support/cluster-servers.ts";
import { BUN, type Runtime } from "../../../support/nodejs/runtimes.ts";
import { type ChildProcess, startProcess, waitUntil } from "../../../support/servers/processes.ts";
import { type Fault, FAULTS, type Step } from "./faults.ts";
import { codeOf, type Module, withAddresses } from "./modules.ts";
import { Receiver } from "./receiver.ts";

const LIMIT_MS = 90_000;
const NODE = {
  ...TEST_TIMING,
  nodeId: "n1",
  singleNode: true,
  dataDir: "data",
  peerListen: "127.0.0.1:0",
  httpListen: "127.0.0.1:0",
  concurrency: 1_000,
  handlerTimeoutMs: LIMIT_MS,
};

type Modules = Record<string, Module>;

interface Subject {
  /** Its topic in the trial, and its folder. */
  readonly name: string;
  readonly module: Module;
  readonly receiver: Receiver;
}

/** `folder` must have the packages that the modules import. */
export async function expectEachEffectOnce(folder: string, modules: Modules, runtime = BUN): Promise<void> {
  await using trial = new Trial(folder, modules, runtime);
  await trial.install();
  await trial.runUntilCrash();
  await trial.recover();
  await trial.sendAgain();
  await trial.expectCounts(FAULTS);
}

/** The short form: each module gets one task twice, and the node is stopped. */
export async function expectOneRunEach(folder: string, modules: Modules, runtime: Runtime): Promise<void> {
  await using trial = new Trial(folder, modules, runtime);
  await trial.install();
  await trial.runWithoutFaults();
  await trial.expectCounts(["sent-twice"]);
}

class Trial implements AsyncDisposable {
  readonly #stack = new AsyncDisposableStack();
  readonly #folder: string;
  readonly #runtime: Runtime;
  readonly #subjects: readonly Subject[];
  readonly #topics: readonly string[];
  readonly #log: TaskLog;
  #node!: ChildProcess;
  #url = "";

  constructor(folder: string, modules: Modules, runtime: Runtime) {
    this.#runtime = runtime;
    this.#folder = folder;
    this.#log = this.#stack.adopt(openEmbeddedTaskLog({ directory: join(folder, "data") }), (log) => log.close());
    this.#subjects = Object.entries(modules).map(([name, module]) => ({
      name,
      module,
      receiver: this.#stack.use(new Receiver(module.idempotentBy)),
    }));
    this.#topics = this.#subjects.flatMap(({ name, module }) => [name, ...(module.followUps ?? [])]);
  }

  async install(): Promise<void> {
    for (const subject of this.#subjects)
      for (const [file, code] of Object.entries(filesOf(subject)))
        await Bun.write(join(this.#folder, subject.name, file), code);
    for (const topic of this.#topics) await this.#log.admin().createTopic(topic, 1);
    await Bun.write(join(this.#folder, "node.json"), JSON.stringify(NODE));
    await Bun.write(join(this.#folder, "steps"), "");
  }

  async runWithoutFaults(): Promise<void> {
    await this.#send(["sent-twice", "sent-twice"]);
    await this.#start("first");
    await this.#waitForEffects(["sent-twice"]);
    await this.#stop();
  }

  /** Sends in rounds, so that no task shares a batch with another task's faulty request. */
  async runUntilCrash(): Promise<void> {
    const hasReturned = (subject: Subject, fault: Fault): boolean =>
      this.#lastStep(subject, fault)?.hasReturned === true;
    const hasEffect = async (subject: Subject, fault: Fault) => (await this.#count(subject, fault)).some(Boolean);
    await this.#send(["sent-twice", "sent-twice", "dead-at-first"]);
    await this.#start("first");
    await this.#waitForEach(["sent-twice"], hasEffect);
    await this.#send(["bad-gateway"]);
    await this.#waitForCommits();
    await this.#send(["killed-before", "killed-after"]);
    await this.#waitForEach(["killed-before", "killed-after"], hasReturned);
    await this.#send(["killed-during"]);
    await this.#waitForEach(["killed-after", "killed-during"], hasEffect);
    this.#node.kill("SIGKILL");
    await this.#node.exited;
  }

  async recover(): Promise<void> {
    await this.#start("second");
    await this.#waitForCommits();
    const client = this.#stack.adopt(createClient({ node: this.#url }), (each) => each.close());
    const review = async (subject: Subject, fault: Fault): Promise<void> => {
      const { topic, id } = this.#lastStep(subject, fault)!;
      const { outcome } = await client.wait(topic, id, { timeoutMs: LIMIT_MS });
      if (outcome === "executed") return;
      if (outcome === "parked" && (await this.#count(subject, fault)).some(Boolean)) return;
      const body = JSON.stringify({
        action: "rerun",
        topic,
        ids: [id],
        by: "test",
        didNotHappen: outcome === "parked",
      });
      const headers = { "content-type": "application/json" };
      const response = await fetch(`${this.#url}/actions`, { method: "POST", headers, body });
      expect(response.status, await response.text()).toBe(200);
    };
    await Promise.all(this.#subjects.flatMap((subject) => FAULTS.map((fault) => review(subject, fault))));
    // Otherwise the second send could make up for a lost effect.
    await this.#waitForEffects(FAULTS);
  }

  async sendAgain(): Promise<void> {
    await this.#send(FAULTS);
    await this.#stop();
  }

  async expectCounts(faults: readonly Fault[]): Promise<void> {
    const wrong: string[] = [];
    for (const subject of this.#subjects)
      for (const fault of faults) {
        const counts = await this.#count(subject, fault);
        if (!Bun.deepEquals(counts, Array(subject.module.steps ?? 1).fill(1)))
          wrong.push(`${subject.name}, ${fault}: ${counts.join()}`);
      }
    expect(wrong).toEqual([]);
    expect(this.#steps().filter(({ answer = "executed" }) => answer !== "executed")).toEqual([]);
  }

  #steps(): Step[] {
    return Bun.JSONL.parse(readFileSync(join(this.#folder, "steps"), "utf8")) as Step[];
  }

  [Symbol.asyncDispose](): Promise<void> {
    return this.#stack.disposeAsync();
  }

  async #start(life: "first" | "second"): Promise<void> {
    const argv = [
      ...this.#runtime.vouch,
      "run",
      ...this.#subjects.map(({ name }) => `${this.#folder}/${name}/trial.ts`),
      "--config",
      "node.json",
    ];
    const env = { LIFE: life, NODE_ENV: "production" };
    this.#node = this.#stack.use(startProcess("node", argv, { cwd: this.#folder, env }));
    const address = /"httpAddress":"([^"]+)"/;
    await this.#node.waitForOutput(address, LIMIT_MS);
    this.#url = `http://${address.exec(this.#node.output())![1]}`;
  }

  async #stop(): Promise<void> {
    await this.#waitForCommits();
    this.#node.kill("SIGTERM");
    expect(await this.#node.exited, this.#node.output()).toBe(0);
  }

  async #send(faults: readonly Fault[]): Promise<void> {
    const producer = this.#log.producer();
    for (const { name, module, receiver } of this.#subjects) {
      const records = faults.map((fault) => {
        const payload = module.payload(fault, receiver.url);
        const value = payload instanceof Uint8Array ? payload : JSON.stringify(payload);
        return { key: fault, value, headers: { fault, "task-id": fault, ...module.headers?.(fault) } };
      });
      await producer.send(name, records);
    }
  }

  #lastStep({ name }: Subject, fault: Fault): Step | undefined {
    return this.#steps().findLast((step) => step.topic === name && step.fault === fault);
  }

  async #count({ name, module, receiver }: Subject, fault: Fault): Promise<number[]> {
    return module.count === undefined ? receiver.count(fault) : [await module.count(fault, join(this.#folder, name))];
  }

  async #waitForEach(
    faults: readonly Fault[],
    holds: (subject: Subject, fault: Fault) => boolean | Promise<boolean>,
  ): Promise<void> {
    for (const subject of this.#subjects)
      for (const fault of faults) await this.#waitFor(`${subject.name}, ${fault}`, () => holds(subject, fault));
  }

  #waitForEffects(faults: readonly Fault[]): Promise<void> {
    return this.#waitForEach(faults, async (subject, fault) => {
      return (await this.#count(subject, fault)).filter(Boolean).length >= (subject.module.steps ?? 1);
    });
  }

  async #waitForCommits(): Promise<void> {
    const admin = this.#log.admin();
    for (const topic of this.#topics)
      await this.#waitFor(`the commits of ${topic}`, async () =>
        (await admin.groupOffsets("vouch", topic)).every(
          ({ committed, logEnd }) => logEnd === 0 || committed === logEnd,
        ),
      );
  }

  #waitFor(what: string, condition: () => boolean | Promise<boolean>): Promise<void> {
    return waitUntil(() => `${this.#node.output().slice(-5_000)}\n${what}`, condition, LIMIT_MS);
  }
}

function filesOf({ name, module, receiver }: Subject): Record<string, string> {
  const addresses = { url: receiver.url, database: `${name}/shop.sqlite`, ...module };
  const files = {
    ...module.files,
    "tasks.ts": `${module.before ?? ""}\n${codeOf(module)}\n${module.after ?? ""}`,
    "receiver.ts": `export const url = process.env.RECEIVER_URL;
      export async function post(path, reference, what) {
        const response = await fetch(url + path, { method: "POST", body: JSON.stringify({ reference, what }) });
        if (!response.ok) throw new Error("the request has failed", { cause: response });
      }
      export async function has(path, reference) {
        const response = await fetch(url + path + "?reference=" + encodeURIComponent(reference));
        return (await response.json()).length > 0;
      }`,
    "trial.ts": `import { withFaults } from "${import.meta.dir}/faults.ts";
      import * as exported from "./tasks.ts";
      const find = (topic) => Object.values(exported).flat().find((each) => each.topic === topic);
      const followUps = ${JSON.stringify(module.followUps ?? [])}.map((topic) => withFaults(find(topic), topic));
      export default [withFaults(find("${module.topic}"), "${name}"), ...followUps];`,
  };
  return Object.fromEntries(Object.entries(files).map(([file, code]) => [file, withAddresses(code, addresses)]));
}
