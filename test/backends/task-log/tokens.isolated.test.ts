import { afterAll, afterEach, expect, setSystemTime, test } from "bun:test";
import { writeFileSync } from "node:fs";
import { join } from "node:path";
import { inspect } from "node:util";
import { createClient } from "../../../src/sdk/client/index.ts";
import { clientSettings } from "../../../src/sdk/client/options.ts";
import type { VouchError } from "../../../src/util/errors.ts";
import { kafkaAccess } from "../../../src/backends/task-log/kafka/access/kafka-access.ts";
import { tokenLogin } from "../../../src/backends/task-log/kafka/access/logins.ts";
import { TokenCache } from "../../../src/backends/task-log/kafka/access/token-cache.ts";
import type { TokenSource } from "../../../src/backends/task-log/kafka/access/token.ts";
import { openKafkaTaskLog } from "../../../src/backends/task-log/kafka/index.ts";
import { newAuthority } from "../../support/certificates.ts";
import { temporaryFolder } from "../../support/servers/processes.ts";
import { secretOf, TokenService } from "../../support/servers/token-service.ts";
import { until } from "../../support/until.ts";

const folder = await temporaryFolder("vouch-tokens");
afterAll(() => folder.remove());
afterEach(() => {
  setSystemTime();
});

const skip = (seconds: number): void => {
  setSystemTime(Date.now() + seconds * 1_000);
};
const failureOf = (source: TokenSource): Promise<VouchError> =>
  source.token().then(
    () => Promise.reject(new Error("there is a token")),
    (error: VouchError) => error,
  );

function sourceOf(options: object): TokenSource {
  const settings = clientSettings({ kafkaBrokers: "a:1", kafkaSaslMechanism: "oauthbearer", ...options });
  return kafkaAccess(settings, "--kafka", { listener: () => {} }).login!.tokens!;
}

function clientOf({ url }: TokenService, more: object = {}): TokenSource {
  const client = { kafkaOauthClientId: "shop", kafkaOauthClientSecret: secretOf("shop") };
  return sourceOf({ kafkaOauthTokenUrl: url, ...client, ...more });
}

function file(name: string, text: string): string {
  writeFileSync(join(folder.path, name), text);
  return join(folder.path, name);
}

test("many logins share one token, which is renewed in the middle of its life", async () => {
  using service = new TokenService();
  const source = clientOf(service, { kafkaOauthScope: "a b", kafkaOauthAudience: "kafka" });
  const tokens = await Promise.all(Array.from({ length: 20 }, () => source.token()));
  skip(1_700);
  tokens.push(await source.token());
  expect([...new Set(tokens.map(({ value }) => value))]).toEqual(service.issued);
  expect(service.requests.map(String)).toEqual(["grant_type=client_credentials&scope=a+b&audience=kafka"]);
  skip(200);
  source.renewIfDue!();
  await until(async () => (await source.token()).value === service.issued[1], { timeoutMs: 10_000 });
});

test("while the service is down the old token serves until it expires, and the service is not flooded", async () => {
  using service = new TokenService();
  const source = clientOf(service);
  const first = await source.token();
  service.fault = () => new Response("<html>", { status: 503 });
  skip(3_000);
  for (let i = 0; i < 20; i++) expect(await source.token()).toBe(first);
  expect([service.requests.length, source.lastError]).toEqual([2, expect.stringContaining("gave no token: HTTP 503")]);
  skip(700);
  expect(await failureOf(source)).toMatchObject({ retriable: true });
  service.fault = null;
  skip(5);
  expect([(await source.token()).value, source.lastError]).toEqual([service.issued[1]!, null]);
});

test("a token that a broker has refused is replaced after a pause", async () => {
  using service = new TokenService();
  const source = clientOf(service);
  const first = await source.token();
  source.refused!(first);
  expect([await source.token(), service.requests.length]).toEqual([first, 1]);
  skip(6);
  await until(async () => (await source.token()) !== first, { timeoutMs: 10_000 });
});

test("a service that wants the secret in the body gets it there", async () => {
  using service = new TokenService();
  service.reads = "body";
  const source = clientOf(service);
  await source.token();
  skip(3_500);
  await source.token();
  expect(service.requests.map((form) => form.has("client_secret"))).toEqual([false, true, true]);
});

const refusal = (error: string, status = 400): Response => Response.json({ error }, { status });

test.each<[string, boolean, Response, Response]>([
  ["HTTP 503", true, refusal("invalid_client", 401), refusal("down", 503)],
  ["temporarily_unavailable", true, refusal("temporarily_unavailable"), refusal("temporarily_unavailable")],
  ["invalid_scope", false, refusal("invalid_client", 401), refusal("invalid_scope")],
  ["invalid_scope", false, refusal("invalid_scope"), refusal("invalid_client", 401)],
])("another error of the service is not taken for a wrong secret: %s", async (message, retriable, toHeader, toBody) => {
  using service = new TokenService();
  service.fault = (request) => (request.headers.has("authorization") ? toHeader : toBody);
  expect(await failureOf(clientOf(service))).toMatchObject({ retriable, message: expect.stringContaining(message) });
});

test.each(["kafkaOauthTokenFile", "kafkaOauthProvider"])("a token in the place of %s is not shown", (option) => {
  using service = new TokenService();
  expect(() => sourceOf({ [option]: service.token("shop") })).toThrow(
    /- --kafka-oauth-[a-z-]+: expected the path of a file, got its content$/,
  );
});

test("a wrong secret is refused and not shown, and the next one in its file is used", async () => {
  using service = new TokenService();
  const source = clientOf(service, { kafkaOauthClientSecret: { file: file("secret", "hush+1\n") } });
  const error = await failureOf(source);
  expect([error.code, error.message]).toEqual(["refused", expect.stringContaining("shop (HTTP 401: invalid_client")]);
  expect(inspect(error)).not.toContain("hush");
  file("secret", secretOf("shop"));
  await until(() => (skip(5), source.token().then(Boolean, () => false)), { timeoutMs: 10_000 });
});

test.each<[string, () => Response]>([
  ["expected JSON with access_token", () => new Response("access_token=hush")],
  ["not sent to a redirect", () => Response.redirect("http://127.0.0.1:1/", 307)],
  ["expected at most 1048576 bytes", () => new Response("hush".repeat(300_000))],
  ["got white space", () => Response.json({ access_token: "Bearer hush" })],
])("a bad response is reported, and the request is tried again: %s", async (message, fault) => {
  using service = new TokenService();
  service.fault = fault;
  const error = await failureOf(clientOf(service));
  expect([error.retriable, error.message]).toEqual([true, expect.stringContaining(message)]);
  expect(error.message).not.toContain("hush");
});

test("the service's certificate needs its authority, which may be an intermediate one", async () => {
  const authority = await newAuthority(folder.path, "middle", await newAuthority(folder.path));
  using service = new TokenService(await authority.issue("tokens"));
  expect((await failureOf(clientOf(service))).message).toContain("name its authority with --kafka-oauth-ca-file");
  expect(service.requests).toEqual([]);
  expect((await clientOf(service, { kafkaOauthCaFile: authority.certFile }).token()).value).toBe(service.issued[0]!);
});

test("a source that never answers is given up", async () => {
  const signals: AbortSignal[] = [];
  const source = new TokenCache("it", (signal) => (signals.push(signal), new Promise(() => {})), 10);
  expect(await failureOf(source)).toMatchObject({
    retriable: true,
    message: "it gave no token: no answer within 10 ms",
  });
  expect(signals).toMatchObject([{ aborted: true }]);
});

test("a task log that closes aborts the running token request, and sends no other", async () => {
  const signals: AbortSignal[] = [];
  const source = new TokenCache("it", (signal) => (signals.push(signal), new Promise(() => {})), 600_000);
  const login = tokenLogin(source, "it", {});
  const log = openKafkaTaskLog({ brokers: ["127.0.0.1:1"], clientId: "test", onWarning: () => {}, login });
  const failure = failureOf(source);
  await log.close();
  expect(signals).toMatchObject([{ aborted: true }]);
  await failure;
  skip(60);
  await failureOf(source);
  expect(signals).toHaveLength(1);
});

test("a client that closes aborts the running token request, which would keep its program alive", async () => {
  // No error; the versions of SaslHandshake and SaslAuthenticate; no throttling. Then a client asks for its token.
  const versions = Buffer.from("0000" + "00000002" + "001100000001" + "002400000001" + "00000000", "hex");
  const answer = (request: Buffer): Buffer =>
    Buffer.concat([Buffer.of(0, 0, 0, 4 + versions.length), request.subarray(8, 12), versions]);
  using broker = Bun.listen({
    hostname: "127.0.0.1",
    port: 0,
    socket: { data: (socket, request) => void socket.write(answer(request)) },
  });
  const signals: AbortSignal[] = [];
  const client = createClient({
    kafkaBrokers: `127.0.0.1:${broker.port}`,
    kafkaSaslMechanism: "oauthbearer",
    kafkaOauthProvider: (signal) => (signals.push(signal), new Promise(() => {})),
    timeoutMs: 200,
  });
  await client.send("jobs", { value: 1 }).catch(() => undefined);
  await until(() => signals.length > 0, { timeoutMs: 10_000 });
  await client.close();
  expect(signals[0]!.reason).toMatchObject({ message: "the client is closed" });
});

test("a token file is read again, and an expired token in it is named", async () => {
  using service = new TokenService();
  const source = sourceOf({ kafkaOauthTokenFile: file("token", `${service.token("shop", { exp: 60 })}\n`) });
  expect((await failureOf(source)).message).toEndWith("/token expired at 1970-01-01T00:01:00.000Z");
  file("token", "opaque");
  await until(() => source.token().then(Boolean, () => false), { timeoutMs: 10_000 });
});

test("a provider returns a string, or a token with its expiry; a module can export such a provider", async () => {
  const expiresAt = new Date(Date.now() + 60_000);
  const tokenOf = (kafkaOauthProvider: unknown): Promise<object> => sourceOf({ kafkaOauthProvider }).token();
  expect(await tokenOf(async () => ({ token: "a", expiresAt }))).toEqual({ value: "a", expiresAtMs: +expiresAt });
  expect(await tokenOf(file("good.ts", 'export default () => "b";'))).toEqual({ value: "b", expiresAtMs: Infinity });
});

test.each<[string, boolean, unknown]>([
  ["gave no token: no credentials", true, () => Promise.reject(new Error("no credentials"))],
  ["expected a text or { token, expiresAt }, got { value }", false, () => ({ value: "hush" })],
  ["expired at 1970-", true, () => ({ token: "hush", expiresAt: Date.now() / 1_000 })],
  ["expected a valid Date", false, () => ({ token: "hush", expiresAt: "soon" })],
  ["expected a function as the default export, got undefined", false, file("named.ts", "export const a = 1;")],
  ["the module cannot be loaded: broken", false, file("throws.ts", 'throw new Error("broken");')],
])("a bad function is named: %s", async (message, retriable, kafkaOauthProvider) => {
  const error = await failureOf(sourceOf({ kafkaOauthProvider }));
  expect([error.retriable, error.message]).toEqual([retriable, expect.stringContaining(message)]);
  expect(error.message).not.toContain("hush");
});
