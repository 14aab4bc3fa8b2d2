import { describe, expect, test } from "bun:test";
import { hostname } from "node:os";
import { addressWarnings, advertisedAddress } from "../../src/config/advertised.ts";
import { loadOptions, variableWarnings } from "../../src/config/load.ts";
import { loadNodeConfig } from "../../src/config/node-config.ts";
import { option } from "../../src/config/option.ts";
import { integer } from "../../src/config/option-types.ts";
import { formatAddress } from "../../src/util/address.ts";

function configOf(flags: string, environment: Record<string, string> = {}) {
  const argv = ["--data-dir", "data", "--insecure", ...flags.split(" ").filter(Boolean)];
  return loadNodeConfig({ argv, environment }).config;
}

const EVERYWHERE = "--peer-listen 0.0.0.0:7400 --http-listen :7480";
const BOTH_FAMILIES = "--peer-listen [::]:7400 --http-listen [::]:7480";

test.each<readonly [flags: string, machine: readonly string[], peer: string, http: string]>([
  ["", ["10.0.0.5"], "127.0.0.1:7400", "127.0.0.1:7480"],
  [EVERYWHERE, ["10.0.0.5", "fd00::5", "169.254.0.9"], "10.0.0.5:7400", "10.0.0.5:7480"],
  [EVERYWHERE, ["10.0.0.5", "172.17.0.1"], `${hostname()}:7400`, `${hostname()}:7480`],
  [EVERYWHERE, [], `${hostname()}:7400`, `${hostname()}:7480`],
  [BOTH_FAMILIES, ["fe80::1", "fd00::5"], "[fd00::5]:7400", "[fd00::5]:7480"],
  [BOTH_FAMILIES, ["fd00::5", "10.0.0.5"], "10.0.0.5:7400", "10.0.0.5:7480"],
  ["--peer-listen 10.0.0.5:7400 --http-listen :7480", ["10.0.0.5", "172.17.0.1"], "10.0.0.5:7400", "10.0.0.5:7480"],
  ["--peer-listen [fd00::5]:7400 --http-listen :7480", ["10.0.0.5", "fd00::5"], "[fd00::5]:7400", "10.0.0.5:7480"],
  [`${EVERYWHERE} --advertise-host n1`, ["10.0.0.5"], "n1:7400", "n1:7480"],
  [`${EVERYWHERE} --advertise-host 0.0.0.0`, ["10.0.0.5"], "10.0.0.5:7400", "10.0.0.5:7480"],
  [`${EVERYWHERE} --advertise-host [fd00::5]`, [], "[fd00::5]:7400", "[fd00::5]:7480"],
  ["--peer-listen 0.0.0.0:7400 --advertise-host n1", [], "n1:7400", "127.0.0.1:7480"],
  ["--advertise-host tunnel", [], "tunnel:7400", "tunnel:7480"],
])("with %j on a machine with %j, a node advertises %s and %s", (flags, machine, peer, http) => {
  const config = configOf(flags);
  const advertised = [config.peerListen, config.httpListen!].map((port) => advertisedAddress(config, port, machine));
  expect(advertised.map(formatAddress)).toEqual([peer, http]);
});

test("a node that advertises an IPv6 address listens on IPv6 too", () => {
  const { peerListen, httpListen } = configOf(EVERYWHERE, { VOUCH_ADVERTISE_HOST: "fd00::5" });
  expect([peerListen.host, httpListen!.host]).toEqual(["::", "::"]);
  expect(configOf(EVERYWHERE, { VOUCH_ADVERTISE_HOST: "10.0.0.5" }).peerListen.host).toBe("0.0.0.0");
  expect(configOf("--advertise-host ::1").peerListen.host).toBe("127.0.0.1");
});

test("a port that the other machines cannot reach gets a warning", () => {
  expect(addressWarnings(configOf("--peer-listen 0.0.0.0:7400 --advertise-host n1"))).toEqual([
    expect.stringContaining(
      "--http-listen 127.0.0.1:7480 is a loopback address, so nodes on other machines cannot ask",
    ),
  ]);
  expect(addressWarnings(configOf("--advertise-host n1"))).toEqual([
    expect.stringContaining("other nodes are told to connect to n1, but --peer-listen 127.0.0.1:7400 is a loopback"),
  ]);
  for (const flags of ["", EVERYWHERE, "--advertise-host 127.0.0.2", "--peer-listen :7400 --http-listen off"])
    expect(addressWarnings(configOf(flags))).toEqual([]);
});

test("a machine named localhost that listens on several addresses is told to advertise one of them", () => {
  expect(addressWarnings(configOf(EVERYWHERE), { host: "localhost", port: 7400 })).toEqual([
    expect.stringMatching(/told to connect to localhost, .* give --advertise-host$/),
  ]);
});

test("--unique-node-id gives each process an id of its own, and without it even localhost stays as it is", () => {
  const ids = [1, 2].map(() => configOf("--node-id localhost", { VOUCH_UNIQUE_NODE_ID: "true" }).nodeId);
  expect(ids).toEqual([expect.stringMatching(/^localhost-[\da-f]{8}$/), expect.not.stringMatching(ids[0]!)]);
  expect(configOf(`--node-id ${"n".repeat(64)} --unique-node-id`).nodeId).toMatch(/^n{55}-[\da-f]{8}$/);
  expect(configOf("--node-id localhost").nodeId).toBe("localhost");
});

test.each(["n1:7400", "http://n1", "$(POD_IP)", "10.0.0.5,fd00::5", "[fd00::5]:7400", "fe80::1%eth0"])(
  "--advertise-host %s is refused",
  (host) => {
    expect(() => configOf(`--advertise-host ${host}`)).toThrow("expected one host name or IP address, without a port");
  },
);

describe("the variables that Kubernetes sets for a Service", () => {
  const linksOf = (service: string, address: string, protocol: string): Record<string, string> => {
    const url = `${protocol}://${formatAddress({ host: address, port: 9090 })}`;
    const port = `${service}_PORT_9090_${protocol.toUpperCase()}`;
    return {
      [`${service}_SERVICE_HOST`]: address,
      [`${service}_SERVICE_PORT`]: "9090",
      [`${service}_SERVICE_PORT_HTTP_ALT`]: "9090",
      [`${service}_PORT`]: url,
      [port]: url,
      [`${port}_PROTO`]: protocol,
      [`${port}_PORT`]: "9090",
      [`${port}_ADDR`]: address,
    };
  };

  test.each([
    ["VOUCH", "10.96.0.7", "tcp"],
    ["VOUCH_METRICS", "10.96.0.7", "tcp"],
    ["VOUCH_HTTP", "fd00::7", "udp"],
    ["VOUCH_PAYMENTS_0", "10.96.0.7", "sctp"],
    ["KAFKA", "10.96.0.7", "tcp"],
  ])("%s at %s over %s change nothing", (service, address, protocol) => {
    expect(configOf("", linksOf(service, address, protocol))).toEqual(configOf(""));
  });

  test("are not taken for an option of the same name", () => {
    const table = { statsPort: option({ type: integer(1), default: 1, group: "", description: "" }) };
    const load = (environment: Record<string, string>) => loadOptions(table, { argv: [], environment });
    expect(load(linksOf("VOUCH_STATS", "10.96.0.7", "tcp"))).toMatchObject({
      values: { statsPort: 1 },
      violations: [],
    });
    expect(load({ VOUCH_STATS_PORT: "9090" }).values.statsPort).toBe(9090);
  });

  test("do not hide the warning about VOUCH_HTTP_PORT=7480", () => {
    const environment = { ...linksOf("VOUCH_METRICS", "10.96.0.7", "tcp"), VOUCH_HTTP_PORT: "7480" };
    expect(variableWarnings({}, environment)).toEqual([expect.stringContaining("VOUCH_HTTP_PORT is ignored")]);
  });

  test.each([["VOUCH_PEER_LISTN", "tcp://10.0.0.1:7400"]])("do not hide the error about %s=%s", (name, value) => {
    const environment = { ...linksOf("VOUCH_METRICS", "10.96.0.7", "tcp"), [name]: value };
    expect(() => configOf("", environment)).toThrow(`1 configuration error:\n  - ${name}: no such option`);
  });
});
