/** A user's folder with a task module and the manual's `worker.mjs`, and its node on the embedded log. */
import { mkdirSync, readFileSync, symlinkSync } from "node:fs";
import { join } from "node:path";
import { runHere } from "../../cli/run-here.ts";
import { blocks } from "../../project/docs/markdown.ts";
import { EmbeddedCell } from "../../support/embedded-cell.ts";
import { BARE_ENVIRONMENT } from "../../support/environment.ts";
import { VOUCH } from "../../support/program.ts";
import { waitUntil } from "../../support/servers/processes.ts";

const ROOT = join(import.meta.dir, "../../..");
const WAIT_MS = 120_000;

export const WORKER_SOURCE = blocks(readFileSync(join(ROOT, "docs/tasks/application.md"), "utf8"), "js")[0]!;

export const COMMAND = [...VOUCH, "run", "payments.ts"];
export const WORKER = ["node", "worker.mjs"];
export const WORKER_ON_BUN = [process.execPath, "worker.mjs"];
/** A hurried user's worker. The module runs before `runWorker` is called. */
export const IMPORTING_WORKER = ["node", "importing.mjs"];

const FILES = {
  "package.json": '{ "type": "module" }',
  "worker.mjs": WORKER_SOURCE,
  "importing.mjs": 'import { runWorker } from "vouch"; import tasks from "./payments.ts"; await runWorker(tasks);',
};

/** The text of a task module. Its code can `say` a line, and wait `until` a file exists. */
export function moduleWith(keys: string, head = ""): { "payments.ts": string } {
  return {
    "payments.ts": `import { appendFileSync, existsSync } from "node:fs";
      import { setTimeout as sleep } from "node:timers/promises";
      const say = (...words) => appendFileSync("said", words.join(" ") + "\\n");
      const until = async (file) => { while (!existsSync(file)) await sleep(20); };
      ${head};
      export default { topic: "payments", onUnknown: "park", onError: "unknown", startAt: "earliest", execute() {}, ${keys} };`,
  };
}

export interface Start {
  readonly files: Readonly<Record<string, string | Buffer>>;
  /** How many tasks the topic has. Their payloads are 0, 1 and so on. */
  readonly tasks?: number;
  readonly variables?: Readonly<Record<string, string | undefined>>;
}

export type Application = Awaited<ReturnType<typeof startApplication>>;

export async function startApplication(command: readonly string[], { files, tasks = 0, variables }: Start) {
  const cell = await EmbeddedCell.open();
  const inFolder = (name: string): string => join(cell.path, name);
  mkdirSync(inFolder("node_modules"));
  symlinkSync(ROOT, inFolder("node_modules/vouch"));
  for (const [name, text] of Object.entries({ ...FILES, said: "", log: "", ...files }))
    await Bun.write(inFolder(name), text);
  const produce = (count: number): Promise<void> =>
    cell.produce(
      "payments",
      Array.from({ length: count }, (_, n) => ({ key: null, value: `${n}` })),
    );
  if (tasks > 0) await produce(tasks);
  const env = {
    ...BARE_ENVIRONMENT,
    VOUCH_SINGLE_NODE: "true",
    VOUCH_DATA_DIR: cell.path,
    VOUCH_PEER_LISTEN: "127.0.0.1:0",
    VOUCH_HTTP_LISTEN: "off",
    ...variables,
  };
  const child = Bun.spawn([...command], { cwd: cell.path, env, stdout: "ignore", stderr: Bun.file(inFolder("log")) });
  const read = (name: string): string => readFileSync(inFolder(name), "utf8");
  const isAlive = (): boolean => child.exitCode === null && child.signalCode === null;
  return {
    pid: child.pid,
    exited: child.exited,
    isAlive,
    produce,
    read,
    inFolder,
    kill: (signal: NodeJS.Signals): void => child.kill(signal),
    said: (): string[] => read("said").split("\n").slice(0, -1),
    write: (name: string, text = ""): Promise<number> => Bun.write(inFolder(name), text),
    /** Waits until a file of the folder has `count` times the `text`. Fails if the process ends without that. */
    async waitFor(name: string, text: string, count = 1): Promise<void> {
      const isThere = (): boolean => read(name).split(text).length > count;
      await waitUntil(`${count} times "${text}" in ${name}`, () => isThere() || !isAlive(), WAIT_MS);
      if (!isThere()) throw new Error(`expected "${text}" in ${name}, but the process has ended:\n${read("log")}`);
    },
    /** What the stopped node has left: the offset that it committed, and the list of parked tasks. */
    async left(): Promise<{ committed: number; parked: string }> {
      const [partition] = await cell.offsets("payments");
      const { out } = await runHere(["list", "--state", "parked", "--data-dir", cell.path]);
      return { committed: partition?.committed ?? 0, parked: out };
    },
    async [Symbol.asyncDispose](): Promise<void> {
      child.kill("SIGKILL");
      await child.exited;
      await cell[Symbol.asyncDispose]();
    },
  };
}
