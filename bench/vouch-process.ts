import { readFileSync } from "node:fs";
import { join } from "node:path";
import { childEnvironment } from "../src/cli/demo/cell.ts";
import type { NodeStatus } from "../src/inspect/node-status.ts";

const ROOT = join(import.meta.dir, "..");

/** Returns null while the node does not answer. `url`: its HTTP address. */
export async function statusOf(url: string): Promise<NodeStatus | null> {
  const answer = await fetch(`${url}/status`).catch(() => null);
  return answer?.ok === true ? ((await answer.json()) as NodeStatus) : null;
}

/** The resident memory of a process: now, or at its peak ("VmHWM"). */
export function megabytesOf(pid: number, field: "VmRSS" | "VmHWM" = "VmRSS"): number {
  const [, kilobytes = "0"] =
    new RegExp(`${field}:\\s+(\\d+)`).exec(readFileSync(`/proc/${pid}/status`, "latin1")) ?? [];
  return Number(kilobytes) / 1_024;
}

/** Runs `vouch` commands in one folder. Their standard error goes to the file `log` in it. */
export class VouchProcesses {
  readonly #folder: string;

  constructor(folder: string) {
    this.#folder = folder;
  }

  start(args: readonly string[]): AsyncDisposable & { readonly process: Bun.Subprocess } {
    const process = Bun.spawn([globalThis.process.execPath, "run", join(ROOT, "node.ts"), ...args], {
      cwd: this.#folder,
      env: childEnvironment({}),
      stdio: ["ignore", "ignore", Bun.file(join(this.#folder, "log"))],
    });
    return {
      process,
      async [Symbol.asyncDispose]() {
        process.kill("SIGTERM");
        await process.exited;
      },
    };
  }

  /** Waits until the command has ended. */
  async run(args: readonly string[]): Promise<void> {
    const code = await this.start(args).process.exited;
    if (code !== 0)
      throw new Error(`vouch ${args[0]} ended with ${code}:\n${readFileSync(join(this.#folder, "log"), "utf8")}`);
  }
}
