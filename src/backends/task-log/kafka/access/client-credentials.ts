/**
 * Fetches SASL/OAUTHBEARER tokens from an OAuth 2 token service, with the grant type `client_credentials` (RFC 6749,
 * section 4.4). `kafka-access.ts` puts a `TokenCache` in front of it.
 */
import { Agent as HttpAgent, type IncomingMessage, request as httpRequest } from "node:http";
import { Agent as HttpsAgent, request as httpsRequest } from "node:https";
import { withUsualHeaders } from "../../../../util/direct-fetch.ts";
import { describeError, VouchError } from "../../../../util/errors.ts";
import { tlsCause } from "../../../../util/files/tls-cause.ts";
import type { TlsFiles } from "../../../../util/files/tls-files.ts";
import { HOST_LOOKUP } from "../../../../util/host-lookup.ts";
import type { FetchToken } from "./token-cache.ts";
import { type Token, parseToken, withoutSecrets } from "./token.ts";
import { parseObjectOrEmpty } from "../../../../util/values.ts";

const RESPONSE_BYTES_MAX = 1_048_576;
const REFUSAL_STATUSES = [400, 401, 403];
/** OAuth error codes of temporary failures. Some services send them with status 400, which is otherwise a refusal. */
const TRANSIENT_ERRORS = /^(temporarily_unavailable|server_error|slow_down)$/;

export interface ClientCredentials {
  readonly url: URL;
  readonly clientId: string;
  readonly secret: () => string;
  readonly scope: string;
  readonly audience: string;
  readonly tls: TlsFiles;
}

/**
 * By the RFC, every service accepts the client id and the secret in the Authorization header, but some accept them only
 * in the body. So after a refusal the other way is tried, and the way that worked is used first from then on.
 */
export function clientCredentialsGrant(client: ClientCredentials): FetchToken {
  let inBody = false;
  return async (signal) => {
    try {
      return await requestToken(client, inBody, signal);
    } catch (thrown) {
      if (!(thrown instanceof VouchError)) throw thrown;
      // If both ways fail, either response may hold the real reason. So the error quotes both, unless they are equal.
      const token = await requestToken(client, !inBody, signal).catch((other: unknown) => {
        const why = `${thrown.message}; with the secret in the ${inBody ? "header" : "body"}: ${describeError(other)}`;
        if (!(other instanceof VouchError)) throw new Error(why);
        throw other.message === thrown.message ? thrown : new VouchError("refused", why);
      });
      inBody = !inBody;
      return token;
    }
  };
}

/** @throws VouchError `refused` if the service rejects the client; a plain Error if a retry may help */
async function requestToken(client: ClientCredentials, inBody: boolean, signal: AbortSignal): Promise<Token> {
  const { clientId, scope, audience } = client;
  const secret = client.secret();
  const basic = Buffer.from(`${encodeURIComponent(clientId)}:${encodeURIComponent(secret)}`).toString("base64");
  const form = new URLSearchParams({
    grant_type: "client_credentials",
    ...(scope === "" ? {} : { scope }),
    ...(audience === "" ? {} : { audience }),
    ...(inBody ? { client_id: clientId, client_secret: secret } : {}),
  });
  const askedAtMs = Date.now();
  const response = await post(client, form, inBody ? {} : { authorization: `Basic ${basic}` }, signal);
  const json = parseObjectOrEmpty(await readBody(response));
  const { statusCode: status = 0 } = response;
  const value = json["access_token"];
  const lifeS = Number(json["expires_in"]);
  if (status === 200 && typeof value === "string")
    return parseToken(value, lifeS > 0 ? askedAtMs + lifeS * 1_000 : undefined);
  const errorParts = [`HTTP ${status}`, json["error"], json["error_description"]].filter(
    (it) => typeof it === "string",
  );
  const inForm = String(new URLSearchParams({ secret })).slice("secret=".length);
  const why = withoutSecrets(errorParts.join(": "), [basic, inForm, encodeURIComponent(secret), secret]);
  if (REFUSAL_STATUSES.includes(status) && !TRANSIENT_ERRORS.test(String(json["error"])))
    throw new VouchError("refused", `it refused client ${clientId} (${why})`);
  if (status >= 300 && status < 400)
    throw new Error(`${why}, and the secret is not sent to a redirect's target; configure the final URL`);
  throw new Error(status === 200 ? `expected JSON with access_token, got another answer (${why})` : why);
}

function post(
  { url, tls }: ClientCredentials,
  form: URLSearchParams,
  more: Readonly<Record<string, string>>,
  signal: AbortSignal,
): Promise<IncomingMessage> {
  const body = String(form);
  const own = {
    ...more,
    accept: "application/json",
    "content-type": "application/x-www-form-urlencoded",
    "content-length": String(body.length),
  };
  const headers = Object.fromEntries(withUsualHeaders(own));
  // A new agent for each request keeps no connection open, and uses the current contents of the CA file.
  const [request, agent] =
    url.protocol === "https:" ? [httpsRequest, new HttpsAgent({ ...tls.options() })] : [httpRequest, new HttpAgent()];
  return new Promise((resolve, reject) => {
    request(url, { method: "POST", headers, signal, agent, ...HOST_LOOKUP }, resolve)
      .on("error", (error: NodeJS.ErrnoException) => {
        reject(new Error(tlsCause(error, tls) ?? (describeError(error) || error.code)));
      })
      .end(body);
  });
}

async function readBody(response: IncomingMessage): Promise<string> {
  let text = "";
  for await (const chunk of response.setEncoding("utf8")) {
    text += chunk as string;
    if (text.length > RESPONSE_BYTES_MAX) throw new Error(`expected at most ${RESPONSE_BYTES_MAX} bytes, got more`);
  }
  return text;
}
