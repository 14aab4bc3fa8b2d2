/** Asks nodes over HTTP. A failure becomes an answer with an `error`, never an exception. */
import type { MemberInfo } from "../coordinator/coordinator.ts";
import { describeError } from "../support/errors.ts";

export interface NodeReply {
  readonly nodeId: string;
  readonly url: string;
  readonly body: unknown;
  readonly error: string;
}

export async function askMembersFor(
  members: readonly MemberInfo[],
  path: string,
  timeoutMs: number,
): Promise<readonly NodeReply[]> {
  return Promise.all(
    members.map(async ({ nodeId, httpAddress }) => {
      if (httpAddress === "") return { nodeId, url: "", body: null, error: "this node has no HTTP port" };
      return { ...(await askUrlFor(`http://${httpAddress}`, path, timeoutMs)), nodeId };
    }),
  );
}

export async function askUrlFor(url: string, path: string, timeoutMs: number): Promise<NodeReply> {
  const failed = (error: string): NodeReply => ({ nodeId: "", url, body: null, error });
  try {
    const response = await fetch(new URL(path, url), { signal: AbortSignal.timeout(timeoutMs) });
    if (!response.ok) return failed(await refusalOf(response));
    const body: unknown = await response.json();
    if (typeof body !== "object" || body === null) return failed(`${path} answered no object`);
    return { nodeId: "", url, body, error: "" };
  } catch (error) {
    return failed(failureText(error, url, timeoutMs));
  }
}

/** `fetch` does not name the address of a refused connection, so this text does. */
function failureText(error: unknown, url: string, timeoutMs: number): string {
  if (error instanceof DOMException && error.name === "TimeoutError") return `no answer within ${timeoutMs} ms`;
  const code = typeof error === "object" && error !== null && "code" in error ? String(error.code) : "";
  if (code === "ConnectionRefused" || code === "ECONNREFUSED") return `no program listens at ${new URL(url).host}`;
  return describeError(error);
}

async function refusalOf(response: Response): Promise<string> {
  const body = (await response.json().catch(() => null)) as { readonly error?: unknown } | null;
  const why = typeof body?.error === "string" ? `: ${body.error}` : "";
  return `answered ${response.status}${why}`;
}
