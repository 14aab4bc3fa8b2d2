/**
 * Cancels, reschedules and looks up the tasks of a test cell. It uses the client's own code and the node's HTTP port, so
 * a test gets the answers that an application gets. It runs in the node's process, where a test's fake timers and its
 * mock of `fetch` do not reach.
 */
import { Nodes } from "../../client/nodes.ts";
import { type ClientSettings, clientSettings } from "../../client/options.ts";
import { StatusCalls } from "../../client/status-calls.ts";
import { type Change, type ChangeResult, Changes } from "../../client/task-actions.ts";
import type { PolledStatus } from "../../http-api/polled-status.ts";
import type { TaskName } from "../../records/task-id.ts";

/** A longer timer would fire at once. */
const TIMEOUT_MS_MAX = 2_000_000_000;

export class NodeClient {
  readonly #settings: ClientSettings;
  readonly #changes: Changes;
  readonly #statuses: StatusCalls;

  constructor(httpAddress: string, adminToken: string, timeoutMs: number) {
    const settings = clientSettings({ node: `http://${httpAddress}`, adminToken });
    this.#settings = { ...settings, timeoutMs: Math.min(timeoutMs, TIMEOUT_MS_MAX) };
    // No other process sends to a test cell, so "not-found" is final at once.
    this.#changes = new Changes(new Nodes(this.#settings), 0);
    this.#statuses = new StatusCalls(this.#settings);
  }

  change(change: Change, isStored: boolean): Promise<ChangeResult> {
    return this.#changes.make(change, isStored, performance.now() + this.#settings.timeoutMs);
  }

  status(name: TaskName): Promise<PolledStatus> {
    return this.#statuses.ask(name);
  }
}
