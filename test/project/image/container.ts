/** Runs an image without a container engine, in its own name spaces for processes and mounts. */
import { readFileSync } from "node:fs";
import { join } from "node:path";
import { type ChildProcess, startProcess } from "../../support/servers/processes.ts";
import type { ImageConfig } from "./buildah.ts";

const DEFAULT_PATH = "/usr/local/sbin:/usr/local/bin:/usr/sbin:/usr/bin:/sbin:/bin";
const PID_WAIT_MS = 10_000;
const POLL_MS = 10;

const ENTER = `
set -e
root=$1 data=$2 tasks=$3; shift 3
mount --bind "$root" "$root"
mount --bind "$data" "$root/data"
mount --bind "$tasks" "$root/tasks" && mount -o remount,bind,ro "$root/tasks"
mount -t tmpfs -o mode=755 tmpfs "$root/dev"
for device in null zero full random urandom; do : > "$root/dev/$device"; mount --bind "/dev/$device" "$root/dev/$device"; done
mount -o remount,bind,ro "$root"
exec "$@"
`;

export interface ContainerOptions {
  readonly image: ImageConfig;
  readonly root: string;
  readonly data: string;
  readonly tasks: string;
  readonly environment?: Readonly<Record<string, string>>;
  readonly workingDirectory?: string;
}

export interface Container extends AsyncDisposable {
  readonly name: string;
  /** The pid on this machine. Inside the container the process has the pid 1. */
  readonly pid: number;
  output(): string;
  readonly exited: Promise<number>;
  kill(signal: NodeJS.Signals): void;
}

/** Kill running containers at exit, because their processes have another user and outlive this process. */
const alive = new Set<Container>();
process.on("exit", () => {
  for (const container of alive) container.kill("SIGKILL");
});

export async function startContainer(
  name: string,
  options: ContainerOptions,
  argv: readonly string[],
  entry: readonly string[] = options.image.entrypoint,
): Promise<Container> {
  const { image, root, data, tasks } = options;
  const [user = "", group = user] = image.user.split(":");
  const where = [`--root=${root}`, `--wd=${options.workingDirectory ?? image.workingDirectory}`, "--mount-proc"];
  const identity = ["--setuid", user, "--setgid", group];
  const enter = ["unshare", "--pid", "--fork", ...where, ...identity, "--", ...entry, ...argv];
  const variables = { PATH: DEFAULT_PATH, HOME: "/", ...pairs(image.environment), ...options.environment };
  const environment = Object.entries(variables).map(([key, value]) => `${key}=${value}`);
  const command = [
    "unshare",
    "--mount",
    "env",
    "-i",
    ...environment,
    "sh",
    "-c",
    ENTER,
    "container",
    root,
    data,
    tasks,
  ];
  const child = startProcess(name, [...command, ...enter]);
  const pid = await processOne(child);
  const container: Container = {
    name,
    pid,
    output: () => child.output(),
    exited: child.exited.finally(() => alive.delete(container)),
    kill(signal) {
      // Check the process first: another process may have this pid by now.
      if (child.alive() && isProcessOne(pid)) process.kill(pid, signal);
    },
    async [Symbol.asyncDispose]() {
      container.kill("SIGKILL");
      await container.exited;
    },
  };
  alive.add(container);
  return container;
}

export async function runContainer(
  name: string,
  options: ContainerOptions,
  argv: readonly string[],
  entry?: readonly string[],
): Promise<{ readonly code: number; readonly output: string }> {
  await using container = await startContainer(name, options, argv, entry);
  return { code: await container.exited, output: container.output() };
}

export async function processOne(child: ChildProcess): Promise<number> {
  for (let waitedMs = 0; waitedMs < PID_WAIT_MS && child.alive(); waitedMs += POLL_MS) {
    let pid: number | null = child.pid;
    while (pid !== null && !isProcessOne(pid)) pid = childOf(pid);
    if (pid !== null) return pid;
    await Bun.sleep(POLL_MS);
  }
  throw new Error(`${child.name}: no process 1 within ${PID_WAIT_MS} ms\n${child.output()}`);
}

/** The last number in "NSpid", as in "4711 1", is the pid inside the container. */
export function isProcessOne(pid: number): boolean {
  return /^\d+\s+1$/.test(statusOf(pid, "NSpid"));
}

export function statusOf(pid: number, key: string): string {
  return new RegExp(`^${key}:\\t(.*)$`, "m").exec(textOf(`/proc/${pid}/status`))?.[1] ?? "";
}

export function rootMount(pid: number): string {
  const lines = textOf(`/proc/${pid}/mountinfo`).split("\n");
  return lines.map((line) => line.split(" ")).findLast((fields) => fields[4] === "/")?.[5] ?? "";
}

/** The node below `unshare` and the init process. It must have no child of its own. */
export function innermostProcess(pid: number): number {
  const child = childOf(pid);
  return child === null ? pid : innermostProcess(child);
}

export function childOf(pid: number): number | null {
  const first =
    textOf(join("/proc", String(pid), "task", String(pid), "children"))
      .trim()
      .split(" ")[0] ?? "";
  return first === "" ? null : Number(first);
}

function textOf(path: string): string {
  try {
    return readFileSync(path, "utf8");
  } catch {
    return "";
  }
}

function pairs(list: readonly string[]): Record<string, string> {
  return Object.fromEntries(list.map((pair) => [pair.slice(0, pair.indexOf("=")), pair.slice(pair.indexOf("=") + 1)]));
}
