/** What docs/operate/kubernetes.md prints must fit the manifest. These tests need no cluster. */
import { expect, test } from "bun:test";
import { loadNodeConfig } from "../../../src/config/node-config.ts";
import { blocks, section } from "../docs/markdown.ts";
import { AUTOSCALING_QUERY, read } from "./files.ts";
import { container, environmentOf, podSpec, type Resource, statefulSet } from "./manifest.ts";

const PAGE = read("docs/operate/kubernetes.md");

function yamlBelow(heading: string): Resource {
  return Bun.YAML.parse(blocks(section(PAGE, heading), "yaml")[0]!) as Resource;
}

test("a pod waits only for the Secret that every cell needs", () => {
  const required = podSpec["volumes"].filter(({ secret }: Resource) => secret !== undefined && !secret.optional);
  expect(required.map(({ secret }: Resource) => secret.secretName)).toEqual(["vouch-cell"]);
});

test("deploy/ is a base for kustomize, and the overlay gives its nodes the Kafka coordinator", () => {
  expect(Bun.YAML.parse(read("deploy/kustomization.yaml"))).toMatchObject({ resources: ["kubernetes.yaml"] });
  const overlay = yamlBelow("Kustomize");
  expect(container["image"]).toStartWith(`${overlay["images"][0].name}:`);
  const patch = Bun.YAML.parse(overlay["patches"][0].patch) as Resource;
  expect(read("deploy/kubernetes.yaml")).toContain(
    `kind: ${patch["kind"]}\nmetadata:\n  name: ${patch["metadata"].name}\n`,
  );
  const [patched] = patch["spec"].template.spec.containers;
  expect(patched.name).toBe(container["name"]);
  const environment = environmentOf("vouch-0", "10.1.2.3");
  for (const { name, value, $patch } of patched.env) {
    if ($patch === "delete") delete environment[name];
    else environment[name] = value;
  }
  expect(Object.keys(environment).filter((name) => name.startsWith("ZOOKEEPER_"))).toEqual([]);
  expect(loadNodeConfig({ argv: [], environment }).config.coordinator).toBe("kafka");
});

test("the PodMonitor scrapes the pods' HTTP port, under the job that the query for autoscaling names", () => {
  const { selector, podMetricsEndpoints } = yamlBelow("The Prometheus operator")["spec"];
  expect(selector.matchLabels).toEqual(statefulSet["template"].metadata.labels);
  const [{ port, scheme, tlsConfig, relabelings }] = podMetricsEndpoints;
  expect(container["readinessProbe"].httpGet).toMatchObject({ port, scheme: scheme.toUpperCase() });
  const { name, key } = tlsConfig.ca.secret;
  expect(PAGE).toContain(`kubectl create secret generic ${name} --from-file=http/${key} `);
  const [{ targetLabel, replacement }] = relabelings;
  expect(new Set(AUTOSCALING_QUERY.match(/(?<={).*?(?=})/g))).toEqual(new Set([`${targetLabel}="${replacement}"`]));
});
