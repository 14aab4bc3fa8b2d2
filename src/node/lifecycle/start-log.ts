/** The lines that frame a node's start in its log: what starts, and that it is ready. */
import type { Role } from "../../core/protocol/effects.ts";
import type { MissingTimer } from "../handlers/watchdog/kill-timer.ts";
import type { NodeStatus } from "../../admin/api/node-status.ts";
import { readiness } from "../../admin/cell-health/readiness.ts";
import type { RuntimeOptions } from "./options.ts";

type Options = Pick<RuntimeOptions, "version" | "nodeId" | "cell" | "tasks" | "log">;

/** Every start passes through some of these. If a node stays in one, `WaitNotice` logs the reason. */
const JOINING_ROLES: ReadonlySet<Role> = new Set(["observer", "candidate", "learner", "activating"]);

export function logStart({ version, nodeId, cell, tasks, log }: Options, missing?: MissingTimer): void {
  const gap = missing?.isUnsupported
    ? `; no kill timer ends it if it freezes, because ${missing.cause}: ${missing.remedy}`
    : "";
  log("info", `vouch ${version} starts node ${nodeId} of cell ${cell}, for ${topicsText(tasks)}${gap}`, {});
  if (missing && !missing.isUnsupported) log("warn", missingTimerWarning(missing), {});
}

function missingTimerWarning({ cause, remedy }: MissingTimer): string {
  return `the kill timer is off, because ${cause}. After a long freeze, a handler can repeat an effect; to do: ${remedy}`;
}

export class StartLog {
  readonly #options: Options;
  #phase: "joining" | "joined" | "ready" = "joining";

  constructor(options: Options) {
    this.#options = options;
  }

  logRole(role: Role, epoch: number): void {
    if (this.#phase === "joining") {
      if (JOINING_ROLES.has(role)) return;
      this.#phase = "joined";
    }
    this.#options.log("info", `now ${role}`, { role, epoch });
  }

  /** Logs one line at the first call at which the node has joined and is ready. `url` is "" without an HTTP port. */
  logIfReady(node: { status(): NodeStatus | null }, url: string): void {
    if (this.#phase !== "joined" || !readiness(node.status()).every(({ ok }) => ok)) return;
    this.#phase = "ready";
    const dashboard = url === "" ? "" : `; the dashboard is at ${url}`;
    this.#options.log("info", `ready for the tasks of ${topicsText(this.#options.tasks)}${dashboard}`, {});
  }
}

function topicsText(tasks: Options["tasks"]): string {
  return tasks.map(({ topic }) => topic).join(", ");
}
