/**
 * Cancels, reschedules, triggers and looks up the tasks of a test cell. It uses the client's own code and the node's
 * HTTP port, so a test gets the answers that an application or an operator gets. It runs in the node's process, where a
 * test's fake timers and its mock of `fetch` do not reach.
 */
import { Nodes } from "../../client/nodes.ts";
import { type ClientSettings, clientSettings } from "../../client/options.ts";
import { StatusCalls } from "../../client/status-calls.ts";
import { type Change, type ChangeResult, Changes, fetchStory } from "../../client/task-actions.ts";
import { RESULTS_REQUEST_LIMITS } from "../../../admin/api/task-results.ts";
import { bytesOf, resultsRequest } from "../../client/waits.ts";
import { asAsked } from "../../client/with-error.ts";
import type { ActionProgress, ActionRequest, TaskActionResult } from "../../../admin/api/actions.ts";
import { idForUrl } from "../../../admin/requests/id-for-url.ts";
import type { PolledStatus } from "../../../admin/api/polled-status.ts";
import type { TaskResult } from "../../../admin/api/task-answer.ts";
import type { TaskStory } from "../../../admin/api/task-story.ts";
import type { TaskName } from "../../../tasks/records/task-id.ts";
import { split } from "../../../backends/task-log/split.ts";
import { VouchError } from "../../../util/errors.ts";
import type { TickRequest } from "../messages.ts";

/** A longer timer would fire at once. */
const TIMEOUT_MS_MAX = 2_000_000_000;

export interface ResultQuestion extends TaskName {
  readonly withError: boolean;
}

export interface FoundResult {
  readonly result: TaskResult | null;
  /** The answer at a timeout, if the id's last try has ended and another of its records is delayed. */
  readonly knownEnd: TaskResult | null;
}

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

  /** `settleMs`: how long the change may have to wait for late effects, beside the time of any call. */
  change(change: Change, isStored: boolean, settleMs: number): Promise<ChangeResult> {
    const timeoutMs = Math.min(this.#settings.timeoutMs + settleMs, TIMEOUT_MS_MAX);
    return this.#changes.make(change, isStored, performance.now() + timeoutMs);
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

  status(name: TaskName, withError: boolean): Promise<PolledStatus> {
    return this.#statuses.ask(name, withError);
  }

  task(name: TaskName): Promise<TaskStory> {
    return fetchStory(this.#nodes, name, performance.now() + this.#settings.timeoutMs);
  }

  /** Answers in the order of `names`. */
  async results(names: readonly ResultQuestion[]): Promise<readonly FoundResult[]> {
    const found: FoundResult[] = [];
    const asked = names.map(({ topic, id, withError }, index) => ({ topic, id: idForUrl(id), withError, index }));
    for (const [topic, all] of Map.groupBy(asked, ({ topic }) => topic)) {
      for (const some of split(all, bytesOf, RESULTS_REQUEST_LIMITS)) {
        const { results, knownEnds } = await this.#nodes.requestOnce(resultsRequest(topic, some));
        for (const [at, { index, withError }] of some.entries()) {
          const take = (answer?: TaskResult | null): TaskResult | null => (answer ? asAsked(answer, withError) : null);
          found[index] = { result: take(results[at]), knownEnd: take(knownEnds?.[at]) };
        }
      }
    }
    return found;
  }
}
