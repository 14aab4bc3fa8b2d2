import { expect, test } from "bun:test";
import { dirname, join } from "node:path";
import { addressWarnings, advertisedAddress } from "../../../src/config/advertised.ts";
import { loadNodeConfig } from "../../../src/config/node-config.ts";
import { environmentName } from "../../../src/config/option.ts";
import { nodeOptions } from "../../../src/config/option-table.ts";
import { container, environmentOf, podSpec, portNamed, ROOT, specsOf, statefulSet } from "./manifest.ts";

/** The password's file is read at once, and only a pod has it. */
function configOf(address: string) {
  const environment = { ...environmentOf("vouch-0", address), ZOOKEEPER_AUTH_FILE: "" };
  return loadNodeConfig({ argv: container["args"].slice(1), environment, positionals: ["<tasks.ts>"] }).config;
}

test.each(["10.1.2.3", "fd00::3"])("a pod at %s advertises that address, with the ports that it declares", (host) => {
  const config = configOf(host);
  expect(config).toMatchObject({ nodeId: "vouch-0", insecure: false });
  expect([config.peerListen, config.httpListen!].map((listen) => advertisedAddress(config, listen))).toEqual([
    { host, port: portNamed("peer") },
    { host, port: portNamed("http") },
  ]);
  expect(addressWarnings(config)).toEqual([]);
});

test("without ZooKeeper, as the manifest's comment says, a pod can drain, and no allowed stall fails its probe", () => {
  const { ZOOKEEPER_CONNECT: _servers, ZOOKEEPER_AUTH_FILE: _auth, ...rest } = environmentOf("vouch-0", "10.1.2.3");
  const { config } = loadNodeConfig({ argv: [], environment: { ...rest, VOUCH_COORDINATOR: "kafka" } });
  const stopMs = config.handlerTimeoutMs + config.abortGraceMs + config.drainTimeoutMs;
  expect(podSpec["terminationGracePeriodSeconds"] * 1_000).toBeGreaterThan(stopMs);
  const { periodSeconds, failureThreshold } = container["livenessProbe"];
  expect(periodSeconds * (failureThreshold - 1) * 1_000).toBeGreaterThan(config.leaseMs + config.isolationGraceMs);
});

test("each variable is an option, and each file is in a mounted Secret that the image's user can read", async () => {
  const options = Object.entries(nodeOptions).map(([key, entry]) => environmentName(key, entry));
  for (const { name, value } of container["env"]) {
    expect(options.includes(name) || options.includes(name.replace(/_FILE$/, "")), name).toBe(true);
    if (!name.endsWith("_FILE")) continue;
    const mount = container["volumeMounts"].find(
      ({ mountPath }: { mountPath: string }) => mountPath === dirname(value),
    );
    expect(podSpec["volumes"]).toContainEqual({
      name: mount.name,
      secret: expect.objectContaining({ secretName: expect.any(String), defaultMode: 0o440 }),
    });
  }
  const { runAsUser, fsGroup } = podSpec["securityContext"];
  expect(await Bun.file(join(ROOT, "Dockerfile")).text()).toContain(`USER ${runAsUser}:${fsGroup}\n`);
});

test("the image's data folder outlasts a container, so that its successor finds the lock file", async () => {
  expect(await Bun.file(join(ROOT, "Dockerfile")).text()).toContain("ENV VOUCH_DATA_DIR=/data\n");
  expect(container["volumeMounts"]).toContainEqual({ name: "data", mountPath: "/data" });
  expect(podSpec["volumes"]).toContainEqual({ name: "data", emptyDir: {} });
});

test("pods start together, enough of them stay, and each has time to drain", () => {
  const { minInSync, handlerTimeoutMs, abortGraceMs, drainTimeoutMs } = configOf("10.1.2.3");
  expect(statefulSet["podManagementPolicy"]).toBe("Parallel");
  const { maxUnavailable } = specsOf("PodDisruptionBudget")[0]!;
  expect(statefulSet["replicas"] - maxUnavailable).toBeGreaterThanOrEqual(minInSync);
  const graceMs = podSpec["terminationGracePeriodSeconds"] * 1_000;
  expect(graceMs).toBeGreaterThan(handlerTimeoutMs + abortGraceMs + drainTimeoutMs);
});

test("every selector selects the pods, and only they reach the peer port", () => {
  const matchLabels = statefulSet["template"].metadata.labels;
  const [policy] = specsOf("NetworkPolicy");
  for (const { selector } of specsOf("Service")) expect(selector).toEqual(matchLabels);
  for (const { selector } of [statefulSet, ...specsOf("PodDisruptionBudget")])
    expect(selector).toEqual({ matchLabels });
  for (const { labelSelector } of podSpec["topologySpreadConstraints"]) expect(labelSelector).toEqual({ matchLabels });
  expect(policy!["podSelector"]).toEqual({ matchLabels });
  expect(policy!["ingress"].filter((rule: object) => JSON.stringify(rule).includes('"peer"'))).toEqual([
    { from: [{ podSelector: { matchLabels } }], ports: [{ port: "peer" }, { port: "http" }] },
  ]);
});

test("pods that are not ready can be reached and evicted", () => {
  for (const service of specsOf("Service")) expect(service["publishNotReadyAddresses"]).toBe(true);
  expect(specsOf("PodDisruptionBudget")).toMatchObject([{ unhealthyPodEvictionPolicy: "AlwaysAllow" }]);
});

test("the manual's ScaledObject scales the manifest's StatefulSet", async () => {
  const read = (path: string): Promise<string> => Bun.file(join(ROOT, path)).text();
  const [example] = /apiVersion: keda[^`]+/.exec(await read("docs/operate/kubernetes.md"))!;
  const { spec } = Bun.YAML.parse(example) as { spec: { scaleTargetRef: Record<string, string> } };
  const { kind, name } = spec.scaleTargetRef;
  expect(await read("deploy/kubernetes.yaml")).toContain(`kind: ${kind}\nmetadata:\n  name: ${name}\n`);
});

test("the headless Service has both ports, under names that keep a mesh from parsing them as plain HTTP", () => {
  expect(specsOf("Service").find((service) => service["clusterIP"] === "None")!["ports"]).toEqual([
    { name: "tcp-peer", port: portNamed("peer"), targetPort: "peer" },
    { name: "https", port: portNamed("http"), targetPort: "http" },
  ]);
});
