import { afterAll, expect, test } from "bun:test";
import { createPrivateKey, X509Certificate } from "node:crypto";
import { copyFileSync, readFileSync, writeFileSync } from "node:fs";
import { type AddressInfo, createServer as createPlainServer, type Server, type Socket } from "node:net";
import { join } from "node:path";
import { connect, createServer } from "node:tls";
import { NodeTrust } from "../../src/admin/requests/node-trust.ts";
import { tlsCause } from "../../src/util/files/tls-cause.ts";
import { TlsFiles, type TlsPaths } from "../../src/util/files/tls-files.ts";
import { type Certificate, newAuthority } from "../support/certificates.ts";
import { temporaryFolder } from "../support/servers/processes.ts";

const folder = await temporaryFolder("vouch-tls");
afterAll(() => folder.remove());

const [authority, foreign] = await Promise.all([newAuthority(folder.path), newAuthority(folder.path, "foreign")]);
const [one, two, expired, elsewhere, stranger] = await Promise.all([
  authority.issue("one"),
  authority.issue("two"),
  authority.issue("old", { days: -1 }),
  authority.issue("elsewhere", { names: "DNS:elsewhere.invalid" }),
  foreign.issue("stranger"),
]);
const read = (path: string): string => readFileSync(path, "utf8");
const open = (paths: Partial<TlsPaths>, told: (string | null)[] = []): TlsFiles =>
  new TlsFiles({ prefix: "--x", caFile: "", certFile: "", keyFile: "", ...paths }, (trouble) => told.push(trouble));

let written = 0;
function file(content: string | Buffer): string {
  const path = join(folder.path, `file-${++written}`);
  writeFileSync(path, content);
  return path;
}

const encrypted = {
  ...one,
  keyFile: file(
    createPrivateKey(read(one.keyFile)).export({
      type: "pkcs8",
      format: "pem",
      cipher: "aes-256-cbc",
      passphrase: "pw",
    }),
  ),
};

test.each<[string, Partial<TlsPaths>]>([
  ["expected a certificate in PEM, got PRIVATE KEY", { caFile: one.keyFile }],
  ["expected a private key in PEM, got CERTIFICATE; name its file with --x-key-file", { certFile: one.certFile }],
  ["expected --x-cert-file as well", { keyFile: one.keyFile }],
  ["expected xCertFile as well", { prefix: "x", keyFile: one.keyFile }],
  ["got a binary file (DER", { caFile: file(new X509Certificate(read(one.certFile)).raw) }],
  ["got PEM in Base64", { caFile: file(btoa(read(one.certFile))) }],
  ["got an empty file", { caFile: file("") }],
  ["a BEGIN line without its END line", { caFile: file(read(one.certFile) + read(two.certFile).slice(0, 99)) }],
  ["got a damaged one as number 2", { caFile: file(read(one.certFile) + read(two.certFile).replace("MII", "")) }],
  ["expected the key of CN=one", { ...one, keyFile: two.keyFile }],
  ["the certificate CN=old expired at", expired],
  ["expected a key that is not encrypted", encrypted],
  ["the key is encrypted: expected --x-key-password-file", { ...encrypted, keyPassword: () => "" }],
  ["--x-key-password-file does not decrypt the key", { ...encrypted, keyPassword: () => "wrong" }],
])("a wrong file is refused: %s", (message, paths) => {
  expect(() => open(paths)).toThrow(message);
});

test.each([
  ["PEM", read(one.keyFile)],
  ["PEM in Base64", btoa(read(one.keyFile))],
])("a key in the place of its path is not shown: %s", (_, keyFile) => {
  expect(() => open({ ...one, keyFile })).toThrow(/- --x-key-file: expected the path of a file, got its content$/);
});

test("an encrypted key, a key beside its certificate, and a bundle from Windows are read", () => {
  const expected = open(one).options();
  expect(open({ ...encrypted, keyPassword: () => "pw" }).options()).toEqual(expected);
  expect(open({ certFile: file(read(one.keyFile) + read(one.certFile)) }).options()).toEqual(expected);
  const bundle = read(expired.certFile) + read(authority.certFile);
  const files = open({ caFile: file(`\ufeff# ours\n${bundle}`.replaceAll("\n", "\r\n  ")) });
  expect([files.options().ca, files.problems()]).toEqual([bundle, []]);
});

test("the old pair stays while only the certificate is replaced", async () => {
  const paths = { certFile: file(read(one.certFile)), keyFile: file(read(one.keyFile)) };
  const told: (string | null)[] = [];
  const files = open(paths, told);
  const first = files.options();
  copyFileSync(two.certFile, paths.certFile);
  while (files.problems().length === 0) await Bun.sleep(20);
  expect(files.options()).toBe(first);
  copyFileSync(two.keyFile, paths.keyFile);
  while (files.problems().length > 0) await Bun.sleep(20);
  expect(files.options()).toEqual(open(two).options());
  expect(told).toEqual([null, expect.stringContaining("expected the key of CN=two"), null]);
});

test("a certificate is reported as expiring in the last tenth of its life", () => {
  const after = (days: number): string[] => open(one).problems(Date.now() + days * 86_400_000);
  expect(after(26)).toEqual([]);
  expect(after(28)).toEqual([expect.stringContaining("the certificate CN=one expires at")]);
  expect(after(31)).toEqual([expect.stringContaining("the certificate CN=one expired at")]);
});

const hangUp = (socket: Socket): void => void socket.on("error", () => {}).end("HTTP/1.1 400 Bad Request\r\n\r\n");
const serve = ({ certFile, keyFile }: Certificate, requestCert = false): Server =>
  createServer({ cert: read(certFile), key: read(keyFile), ca: read(authority.certFile), requestCert }, hangUp);

test.each<[string, () => Server]>([
  ["is not signed by an authority in --x-ca-file", () => serve(stranger)],
  ["is for another name", () => serve(elsewhere)],
  ["has expired", () => serve(expired)],
  ["wants a client certificate", () => serve(one, true)],
  ["does not speak TLS at this port", () => createPlainServer(hangUp)],
])("the cause of a failed connection is named: %s", async (cause, newServer) => {
  const server = newServer();
  await new Promise<void>((resolve) => server.listen(0, "127.0.0.1", resolve));
  const files = open({ caFile: authority.certFile });
  const socket = connect({ host: "127.0.0.1", port: (server.address() as AddressInfo).port, ...files.options() });
  const error = await new Promise((resolve) => socket.on("error", resolve).on("close", resolve).resume());
  server.close();
  expect(tlsCause(error, files)).toContain(cause);
});

test("an intermediate authority is trusted without its root, and the root's other certificates are not", async () => {
  const middle = await newAuthority(folder.path, "middle", authority);
  const files = open({ caFile: middle.certFile });
  const trust = new NodeTrust({ files, serverName: "" });
  const failures = async ({ certFile, keyFile }: Certificate): Promise<unknown[]> => {
    const tls = { cert: read(certFile), key: read(keyFile) };
    using server = Bun.serve({ hostname: "127.0.0.1", port: 0, tls, fetch: () => new Response() });
    const socket = connect({ host: "127.0.0.1", port: server.port!, ...files.options() });
    const error = await new Promise((resolve) => socket.on("error", resolve).on("secureConnect", resolve));
    socket.destroy();
    const asked = await trust.fetch(server.url, { proxy: false }).catch((thrown: Error) => thrown);
    return [tlsCause(error, files), asked instanceof Error ? asked.message : null];
  };
  expect(await failures(await middle.issue("below"))).toEqual([null, null]);
  expect(await failures(one)).toEqual(Array(2).fill(expect.stringContaining("is not signed by an authority in")));
});
