/** Checks compose.yaml and the Dockerfile without running them. test/project/image runs them. */
import { describe, expect, test } from "bun:test";
import { symlinkSync } from "node:fs";
import { join } from "node:path";
import { $ } from "bun";
import { container } from "./deploy/manifest.ts";
import { loadNodeConfig } from "../../src/config/node-config.ts";
import { nodeOptions } from "../../src/config/option-table.ts";
import { environmentName } from "../../src/config/option.ts";
import { openHttp } from "../../src/node/operations/http/server.ts";
import type { NodeMetrics } from "../../src/node/operations/metrics/metrics.ts";
import { HEALTH_CHECKS, NODE_COMMANDS, nodeServices, PROJECT, readCompose, servicesOf } from "./image/compose-file.ts";
import { temporaryFolder } from "../support/servers/processes.ts";

const compose = await readCompose();
const nodes = nodeServices(compose);
const nodesOnKafka = nodeServices(compose, "kafka-alone");
const dockerfile = await Bun.file(join(PROJECT, "Dockerfile")).text();
const ENVIRONMENT_NAMES = new Set(Object.entries(nodeOptions).map(([key, entry]) => environmentName(key, entry)));

function durationMs(text: string | undefined): number {
  const seconds = /^(\d+)s$/.exec(text ?? "")?.[1];
  if (seconds === undefined) throw new Error(`not a number of seconds: ${text}`);
  return Number(seconds) * 1_000;
}

test("compose.yaml has Kafka, ZooKeeper and three nodes", () => {
  expect(servicesOf(compose).map(([name]) => name)).toEqual(["n1", "n2", "n3", "kafka", "zookeeper"]);
  expect(nodes.map(([name]) => name)).toEqual(["n1", "n2", "n3"]);
});

test("its profile kafka-alone has only Kafka and three nodes", () => {
  expect(servicesOf(compose, "kafka-alone").map(([name]) => name)).toEqual(["k1", "k2", "k3", "kafka"]);
});

test("every service restarts, the servers keep their data in named volumes, and no two builds share a tag", () => {
  for (const { restart } of Object.values(compose.services)) expect(restart).toBe("unless-stopped");
  const { kafka, zookeeper } = compose.services;
  const mounts = [...kafka!.volumes!, ...zookeeper!.volumes!].map((volume) => volume.split(":"));
  expect(mounts.map(([, path]) => path)).toEqual([String(kafka!.environment!["KAFKA_LOG_DIRS"]), "/data", "/datalog"]);
  expect(compose.volumes).toContainKeys(mounts.map(([name]) => name!));
  expect(new Set(nodes.map(([name, { image }]) => image ?? name)).size).toBe(nodes.length);
});

describe.each([...nodes, ...nodesOnKafka])("node %s of compose.yaml", (name, service) => {
  const environment = Object.fromEntries(
    Object.entries(service.environment ?? {}).map(([key, value]) => [key, String(value)]),
  );

  test("has an environment that a node accepts", () => {
    const isKnown = (key: string): boolean =>
      ENVIRONMENT_NAMES.has(key) || ENVIRONMENT_NAMES.has(key.replace(/_FILE$/, ""));
    expect(Object.keys(environment).filter((key) => !isKnown(key))).toEqual([]);
    const argv = service.command!.slice(1);
    const { config } = loadNodeConfig({ argv, environment, positionals: ["<tasks.ts>", "[more.ts…]"] });
    expect(config.nodeId).toBe(name);
    expect(config.adminTokenFile).toStartWith("/tasks/");
    expect(config).toMatchObject({ cellSecretFile: "/tasks/cell-secret", insecure: false });
    // The node listens on all addresses, so it must tell the other nodes its name.
    expect(config.advertiseHost).toBe(name);
    expect(service.ports!.join()).toMatch(new RegExp(`^127\\.0\\.0\\.1:\\d+:${config.httpListen!.port}$`));
    const stopMsMax = config.handlerTimeoutMs + config.abortGraceMs + config.drainTimeoutMs;
    expect(durationMs(service.stop_grace_period)).toBeGreaterThan(stopMsMax);
  });

  test("finds its servers by the names of their services", () => {
    const kafka = environment["KAFKA_BROKERS"]!;
    expect(compose.services["kafka"]!.environment!["KAFKA_ADVERTISED_LISTENERS"]).toBe(`PLAINTEXT://${kafka}`);
    expect(kafka).toMatch(/^kafka:/);
    const isOnKafka = service.profiles!.includes("kafka-alone");
    if (isOnKafka) expect(environment["VOUCH_COORDINATOR"]).toBe("kafka");
    else expect(environment["ZOOKEEPER_CONNECT"]).toMatch(/^zookeeper:/);
    expect(Object.keys(service.depends_on!).toSorted()).toEqual(isOnKafka ? ["kafka"] : ["kafka", "zookeeper"]);
    for (const { condition } of Object.values(service.depends_on!)) expect(condition).toBe("service_healthy");
  });

  test("uses a command and a health check that the image test runs", () => {
    expect(NODE_COMMANDS).toContainEqual([...service.command!]);
    const [kind, ...check] = service.healthcheck!.test;
    expect(kind).toBe("CMD");
    expect(HEALTH_CHECKS.map(({ command }) => command)).toContainEqual(check);
  });

  test("is a target of the Dockerfile with a read-only root and declared volumes", () => {
    expect(dockerfile).toMatch(new RegExp(`^FROM .* AS ${service.build!.target}$`, "m"));
    expect(service.read_only).toBe(true);
    for (const volume of service.volumes!) {
      const [source = "", , mode] = volume.split(":");
      if (source === ".") expect(mode).toBe("ro");
      else expect(Object.keys(compose.volumes)).toContain(source);
    }
  });
});

test("the docs say how to make each secret file of compose.yaml, and git ignores it", async () => {
  const read = (name: string): Promise<string> => Bun.file(join(PROJECT, name)).text();
  const files = Object.entries(nodes[0]![1].environment!).filter(([key]) => key.endsWith("_FILE"));
  expect(files).toHaveLength(2);
  for (const name of files.map(([, path]) => String(path).replace("/tasks/", ""))) {
    expect(await read("docs/operate/deploying.md")).toContain(`openssl rand -hex 32 > ${name}\n`);
    expect((await read(".gitignore")).split("\n")).toContain(`/${name}`);
  }
});

test.each(["", "kafka-alone"])("the nodes of profile '%s' differ only in name and port", (profile) => {
  const shared = nodeServices(compose, profile).map(([, { environment, ...service }]) => {
    const { VOUCH_NODE_ID: _id, VOUCH_ADVERTISE_HOST: _host, ...rest } = environment!;
    return { ...service, ports: [], environment: rest };
  });
  for (const each of shared) expect(each).toEqual(shared[0]!);
});

describe("health checks", () => {
  test("of the Dockerfile are run by the image test", () => {
    const lines = dockerfile.split("\n").filter((line) => line.startsWith("HEALTHCHECK"));
    expect(lines.length).toBe(2);
    for (const line of lines) {
      const command = JSON.parse(line.slice(line.indexOf("CMD ") + 4)) as string[];
      expect(HEALTH_CHECKS.map((each) => each.command)).toContainEqual(command);
    }
  });

  test("ask for routes that a node has", async () => {
    const listen = { host: "127.0.0.1", port: 0 };
    await using server = openHttp({ listen, status: () => null, metrics: {} as NodeMetrics });
    for (const { route } of HEALTH_CHECKS) {
      const { status } = await fetch(`http://127.0.0.1:${server.port}${route}`);
      expect({ route, known: status !== 404 }).toEqual({ route, known: true });
    }
  });
});

test("both images start the node under the init process, and no deployment replaces their entry point", () => {
  const starts = [...dockerfile.matchAll(/^ENTRYPOINT (.*)$/gm)].map(([, form]) => JSON.parse(form!).slice(0, 3));
  expect(starts).toEqual(Array(2).fill(["/usr/local/bin/tini", "-s", "--"]));
  for (const service of Object.values(compose.services)) expect(service).not.toHaveProperty("entrypoint");
  expect(container).not.toHaveProperty("command");
});

test("the Dockerfile takes its base images as arguments, sets a numeric user and starts the node without a shell", () => {
  const from = [...dockerfile.matchAll(/^FROM (\S+)/gm)].map((match) => match[1]!);
  expect(from).toEqual(["${BUILD_BASE}", "packages", "${BASE}", "${BASE}"]);
  expect([...dockerfile.matchAll(/^USER (.*)$/gm)].map((match) => match[1])).toEqual(["10001:10001", "10001:10001"]);
  for (const [, form] of dockerfile.matchAll(/^ENTRYPOINT (.*)$/gm)) expect(JSON.parse(form!)).toBeArray();
});

test("the image `sources` gets a command vouch, which the Dockerfile's own step makes", async () => {
  await using folder = await temporaryFolder("vouch-command");
  const step = /^RUN (mkdir \/command .*)$/m.exec(dockerfile)![1]!;
  const inFolder = step.replaceAll(" /command", ` ${folder.path}/command`).replaceAll(/(?<=[ !])\/vouch/g, folder.path);
  await $`cp node.ts package.json ${folder.path}`.cwd(PROJECT);
  for (const name of ["src", "node_modules"]) symlinkSync(join(PROJECT, name), join(folder.path, name));
  await $`sh -c ${inFolder}`.cwd(folder.path);
  expect(await $`${folder.path}/command/vouch status --help`.cwd("/").text()).toStartWith("Usage: vouch status");
  expect(dockerfile).toContain("COPY --from=packages /command /usr/local/bin\n");
});
