/**
 * Decides whether a request comes from the node's own machine. Without an admin token, only those are answered. A
 * page of a foreign site also runs on that machine, in the operator's browser. So the headers that a browser sets must
 * show that the request is not from such a page.
 */
import { isLoopback } from "../../../util/address.ts";
import { shown } from "../../../util/values.ts";

const PROXY_HEADERS = ["forwarded", "x-forwarded-for", "x-forwarded-host", "x-forwarded-proto", "x-real-ip", "via"];
const HOST = /^(?:\[(?<ipv6>[^\]]+)\]|(?<name>[^:]+))(?::\d{1,5})?$/;

export type Scheme = "http" | "https";

/** Returns why the request does not count as local, or "" if it does. */
export function whyNotLocal(listenHost: string, headers: Headers, scheme: Scheme = "http"): string {
  if (!isLoopback(listenHost)) return `this node listens on ${listenHost}, which other machines can reach`;
  const proxied = PROXY_HEADERS.find((name) => headers.has(name));
  if (proxied !== undefined) return `the request came through a proxy (it has the header ${proxied})`;

  // After DNS rebinding, the foreign page and the node have the same origin. Only the name in `Host` reveals that. The
  // port is not compared with the node's, because a tunnel may use another one.
  const host = headers.get("host") ?? "";
  const { ipv6, name } = HOST.exec(host)?.groups ?? {};
  if (!isLoopback(ipv6 ?? name ?? "")) return `Host: expected localhost, 127.0.0.1 or [::1], got ${shown(host)}`;

  const origin = headers.get("origin");
  const own = `${scheme}://${host.toLowerCase().replace(scheme === "http" ? /:80$/ : /:443$/, "")}`;
  if (origin !== null && origin.toLowerCase() !== own) return `Origin: expected ${own} or none, got ${shown(origin)}`;

  // A browser sends no `Origin` for an image, a script or a link.
  const site = headers.get("sec-fetch-site") ?? "none";
  if (site !== "none" && site !== "same-origin") return `Sec-Fetch-Site: expected same-origin, got ${shown(site)}`;
  return "";
}
