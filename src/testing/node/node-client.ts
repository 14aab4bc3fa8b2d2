/**
 * Cancels, reschedules, triggers and looks up the tasks of a test cell. It uses the client's own code and the node's
 * HTTP port, so a test gets the answers that an application or an operator gets. It runs in the node's process, where a
 * test's fake timers and its mock of `fetch` do not reach.
 */
import { Nodes } from "../../client/nodes.ts";
import { type ClientSettings, clientSettings } from "../../client/options.ts";
import { StatusCalls } from "../../client/status-calls.ts";
import { type Change, type ChangeResult, Changes } from "../../client/task-actions.ts";
import type { ActionProgress, ActionRequest, TaskActionResult } from "../../http-api/actions.ts";
import type { PolledStatus } from "../../http-api/polled-status.ts";
import type { TaskName } from "../../records/task-id.ts";
import { VouchError } from "../../util/errors.ts";
import type { TickRequest } from "../messages.ts";

/** A longer timer would fire at once. */
const TIMEOUT_MS_MAX = 2_000_000_000;

export class NodeClient {
  readonly #settings: ClientSettings;
  readonly #nodes: Nodes;
  readonly #changes: Changes;
  readonly #statuses: StatusCalls;

  constructor(httpAddress: string, adminToken: string, timeoutMs: number) {
    const settings = clientSettings({ node: `http://${httpAddress}`, adminToken });
    this.#settings = { ...settings, timeoutMs: Math.min(timeoutMs, TIMEOUT_MS_MAX) };
    this.#nodes = new Nodes(this.#settings);
    // No other process sends to a test cell, so "not-found" is final at once.
    this.#changes = new Changes(this.#nodes, 0);
    this.#statuses = new StatusCalls(this.#settings);
  }

  change(change: Change, isStored: boolean): Promise<ChangeResult> {
    return this.#changes.make(change, isStored, performance.now() + this.#settings.timeoutMs);
  }

  /** The outcome is "triggered", or "checked" if the tick has succeeded before. @throws VouchError if it is refused */
  async trigger(request: TickRequest): Promise<TaskActionResult> {
    const body: ActionRequest = { action: "trigger", ...request, by: "a test" };
    const { state, tasks, text } = await this.#nodes.requestOnce({
      path: "actions",
      body,
      read: (last) => ("tasks" in last ? (last as unknown as ActionProgress) : undefined),
      timeoutMs: this.#settings.timeoutMs,
    });
    if (state !== "done") throw new VouchError("refused", text);
    return tasks[0]!;
  }

  status(name: TaskName): Promise<PolledStatus> {
    return this.#statuses.ask(name);
  }
}
