/** The probes, the metrics and the status. They respond before the node has started, to show what it waits for. */
import type { NodeStatus } from "../../../admin/api/node-status.ts";
import { readiness, readinessNotes, startingText } from "../../../admin/cell-health/readiness.ts";
import { CONTENT_TYPE } from "../metrics/exposition.ts";
import type { NodeMetrics } from "../metrics/metrics.ts";
import { json, type Route } from "./route.ts";

export interface NodeState {
  /** Returns null while the node is starting. */
  readonly status: () => NodeStatus | null;
  /** What a starting node waits for; "" if unknown. */
  readonly startingOn?: () => string;
  readonly metrics: NodeMetrics;
  /** Why this process must be restarted; "" if it need not be. */
  readonly dead?: () => string;
}

export function nodeRoutes({ status, metrics, startingOn = () => "", dead = () => "" }: NodeState): readonly Route[] {
  const scrape = (): Response => new Response(metrics.scrape(status()), { headers: { "content-type": CONTENT_TYPE } });
  const showStatus = (): Response => {
    const node = status();
    return node === null ? json({ error: startingText(startingOn()), isStarting: true }, 503) : json(node);
  };
  return [
    { path: "/livez", usage: "/livez", access: "open", respond: () => livez(dead()) },
    { path: "/readyz", usage: "/readyz", access: "open", respond: () => readyz(status(), startingOn()) },
    { path: "/metrics", usage: "/metrics", access: "open", respond: scrape },
    { path: "/status", usage: "/status", access: "read", unlimited: true, respond: showStatus },
    { path: "/access", usage: "/access", access: "read", respond: ({ access }) => json(access) },
  ];
}

function livez(reason: string): Response {
  return json({ ok: reason === "", reason }, reason === "" ? 200 : 503);
}

function readyz(node: NodeStatus | null, startingOn: string): Response {
  const checks = readiness(node, startingOn);
  const ok = checks.every((check) => check.ok);
  const role = node?.core.role ?? "starting";
  const waitingFor = node?.core.waitingFor ?? startingOn;
  return json({ ok, role, waitingFor, checks, notes: readinessNotes(node) }, ok ? 200 : 503);
}
