/** A node's real HTTP port and route for actions, with responses that the test supplies. */
import type { ActionProgress, ActionRequest } from "../../src/admin/api/actions.ts";
import { type HttpOptions, type HttpServer, openHttp } from "../../src/node/operations/http/server.ts";
import type { Call, Route } from "../../src/node/operations/http/route.ts";
import type { NodeMetrics } from "../../src/node/operations/metrics/metrics.ts";
import type { AdminServices } from "../../src/node/operations/admin-services.ts";
import { actionsRoute } from "../../src/node/operations/actions/route.ts";
import { nodeStatus } from "../admin/api/node-fixture.ts";
import type { CommandResult } from "../support/vouch-command.ts";
import { runHere } from "./run-here.ts";
import { partialFake } from "../support/typed.ts";

export type Script = (request: ActionRequest, signal: AbortSignal) => AsyncIterable<Partial<ActionProgress>>;

export class ScriptedNode implements AsyncDisposable {
  readonly requests: ActionRequest[] = [];
  readonly #server: HttpServer;

  constructor(script: Script | null, options: Partial<HttpOptions> = {}) {
    const { requests } = this;
    async function* run(request: ActionRequest, signal: AbortSignal): AsyncGenerator<ActionProgress> {
      requests.push(request);
      const { action, topic, dryRun = false } = request;
      const plain = { action, topic, dryRun, total: 0, sent: 0, outcomes: {}, tasks: [], state: "done", text: "Done." };
      for await (const line of script?.(request, signal) ?? [{}]) yield { ...plain, ...line } as ActionProgress;
    }
    const operator = partialFake<AdminServices>({ node: { names: { topics: ["payments"] } }, act: run });
    const actions: Route = { ...actionsRoute, respond: (call: Call) => actionsRoute.respond(call, operator) };
    this.#server = openHttp({
      listen: { host: "127.0.0.1", port: 0 },
      status: () => nodeStatus(),
      metrics: {} as NodeMetrics,
      routes: [actions],
      ...options,
    });
  }

  get address(): string {
    return `127.0.0.1:${this.#server.port}`;
  }

  /** Runs a command that finds this node as the node on its machine. */
  run(...argv: readonly string[]): Promise<CommandResult> {
    return runHere(argv, { VOUCH_HTTP_LISTEN: this.address });
  }

  async [Symbol.asyncDispose](): Promise<void> {
    await this.#server[Symbol.asyncDispose]();
  }
}
