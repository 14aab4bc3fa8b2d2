/** deploy/kubernetes.yaml, and what Kubernetes makes of it for a pod. */
import { join } from "node:path";

export const ROOT = join(import.meta.dir, "../../..");

// oxlint-disable-next-line no-explicit-any
export type Resource = Record<string, any>;

export const resources = Bun.YAML.parse(await Bun.file(join(ROOT, "deploy/kubernetes.yaml")).text()) as Resource[];
export const specsOf = (kind: string): Resource[] =>
  resources.filter((each) => each["kind"] === kind).map((each) => each["spec"]);
export const statefulSet: Resource = specsOf("StatefulSet")[0]!;
export const podSpec: Resource = statefulSet["template"].spec;
export const container: Resource = podSpec["containers"][0];

export function portNamed(name: string): number {
  return container["ports"].find((port: Resource) => port["name"] === name).containerPort;
}

/** With the variables of the Service `vouch-http`, which Kubernetes adds. */
export function environmentOf(name: string, address: string): Record<string, string> {
  const fields: Record<string, string> = { "metadata.name": name, "status.podIP": address };
  const given = container["env"].map((each: Resource) => [
    each["name"],
    each["value"] ?? fields[each["valueFrom"].fieldRef.fieldPath],
  ]);
  return {
    VOUCH_HTTP_SERVICE_HOST: "10.96.0.7",
    VOUCH_HTTP_SERVICE_PORT: "7480",
    VOUCH_HTTP_SERVICE_PORT_HTTPS: "7480",
    VOUCH_HTTP_PORT: "tcp://10.96.0.7:7480",
    VOUCH_HTTP_PORT_7480_TCP: "tcp://10.96.0.7:7480",
    VOUCH_HTTP_PORT_7480_TCP_ADDR: "10.96.0.7",
    VOUCH_HTTP_PORT_7480_TCP_PORT: "7480",
    VOUCH_HTTP_PORT_7480_TCP_PROTO: "tcp",
    ...Object.fromEntries(given),
  };
}
