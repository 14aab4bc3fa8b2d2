/** The node's HTTP port. It answers before the node has started, so that a waiting node can say what it waits for. */
import { isUtf8 } from "node:buffer";
import { type Address, formatAddress } from "../config/option-types.ts";
import { describeError, listenError } from "../support/errors.ts";
import type { NodeMetrics } from "./metrics.ts";
import { type HistoryPage, type HistoryQuestion, parseHistoryPath } from "../inspect/history.ts";
import { type NodeStatus, readiness, readinessNotes, startingText } from "../inspect/node-status.ts";
import type { NodeTaskAnswer, TaskQuestion } from "../inspect/task/task-answer.ts";
import { escapedJson } from "../support/escape.ts";

export interface HttpOptions {
  readonly listen: Address;
  /** Returns null while the node is starting. */
  readonly status: () => NodeStatus | null;
  readonly task?: (question: TaskQuestion) => Promise<NodeTaskAnswer | null>;
  readonly history?: (question: HistoryQuestion) => Promise<HistoryPage | null>;
  /** What a starting node waits for; "" if unknown. */
  readonly startingOn?: () => string;
  readonly metrics: NodeMetrics;
  /** Why this process must be restarted; "" if it need not be. */
  readonly dead?: () => string;
}

export interface HttpServer extends AsyncDisposable {
  readonly port: number;
}

const PATHS = ["/livez", "/readyz", "/metrics", "/status", "/task?id=…", "/history"];

const REQUEST_BYTES_MAX = 4_096;
const IDLE_SECONDS = 10;

/** @throws VouchError "configuration" when the address cannot be opened. */
export function openHttp(options: HttpOptions): HttpServer {
  let server: ReturnType<typeof Bun.serve>;
  try {
    server = Bun.serve({
      hostname: options.listen.host,
      port: options.listen.port,
      idleTimeout: IDLE_SECONDS,
      maxRequestBodySize: REQUEST_BYTES_MAX,
      development: false,
      // Otherwise `development: false` would let two processes open the same port, and each request could reach either
      // of them.
      reusePort: false,
      routes: {
        "/livez": { GET: () => livez(options.dead?.() ?? "") },
        "/readyz": { GET: () => readyz(options.status(), options.startingOn?.() ?? "") },
        "/status": { GET: () => status(options.status(), options.startingOn?.() ?? "") },
        "/metrics": { GET: () => metrics(options) },
        "/task": { GET: (request) => withQuery(request, (asked) => task(options, asked)) },
        "/history": { GET: (request) => withQuery(request, (asked) => history(options, asked)) },
      },
      fetch: (request) =>
        request.method === "GET" ? json(404, { error: "not found", paths: PATHS }) : json(405, { error: "only GET" }),
      error: (error) => json(500, { error: describeError(error) }),
    });
  } catch (error) {
    throw listenError("http-listen", formatAddress(options.listen), error);
  }
  return { port: server.port ?? options.listen.port, [Symbol.asyncDispose]: () => server.stop(true) };
}

function json(code: number, body: unknown): Response {
  const headers = { "content-type": "application/json;charset=utf-8", "cache-control": "no-store" };
  return new Response(escapedJson(body), { status: code, headers });
}

/** `URLSearchParams` replaces bytes that are not UTF-8, so the answer would be about another task. */
async function withQuery(request: Request, answer: (asked: URLSearchParams) => Promise<Response>): Promise<Response> {
  const { search, searchParams } = new URL(request.url);
  const runs = search.match(/(%[\da-f]{2})+/gi) ?? [];
  if (runs.every((run) => isUtf8(Buffer.from(run.replaceAll("%", ""), "hex")))) return answer(searchParams);
  return json(400, { error: "the query: expected UTF-8, got other bytes" });
}

function livez(reason: string): Response {
  return json(reason === "" ? 200 : 503, { ok: reason === "", reason });
}

function readyz(node: NodeStatus | null, startingOn: string): Response {
  const checks = readiness(node, startingOn);
  const ok = checks.every((check) => check.ok);
  return json(ok ? 200 : 503, {
    ok,
    role: node?.core.role ?? "starting",
    waitingFor: node?.core.waitingFor ?? startingOn,
    checks,
    notes: readinessNotes(node),
  });
}

function status(node: NodeStatus | null, startingOn: string): Response {
  return node === null ? json(503, { error: startingText(startingOn) }) : json(200, node);
}

async function task({ task: query, startingOn }: HttpOptions, asked: URLSearchParams): Promise<Response> {
  const id = asked.get("id") ?? "";
  if (id === "") {
    const expected = "/task?id=<task id, or topic:partition:offset>, and &topic=<name> to look in one topic only";
    return json(400, { error: `which task? expected ${expected}` });
  }
  const answer = (await query?.({ id, topic: asked.get("topic") ?? "" })) ?? null;
  return answer === null ? json(503, { error: startingText(startingOn?.() ?? "") }) : json(200, answer);
}

async function history({ history: read, startingOn }: HttpOptions, asked: URLSearchParams): Promise<Response> {
  const question = parseHistoryPath(asked, Date.now());
  if (typeof question === "string") return json(400, { error: question });
  const page = (await read?.(question)) ?? null;
  return page === null ? json(503, { error: startingText(startingOn?.() ?? "") }) : json(200, page);
}

async function metrics(options: HttpOptions): Promise<Response> {
  const text = await options.metrics.scrape(options.status());
  return new Response(text, { headers: { "content-type": options.metrics.contentType, "cache-control": "no-store" } });
}
