/** The queries of the dashboard, the alerts and the page on monitoring. */
import { readFileSync } from "node:fs";
import { join } from "node:path";
import { blocks } from "../docs/markdown.ts";

export const ROOT = join(import.meta.dir, "../../..");

export function read(path: string): string {
  return readFileSync(join(ROOT, path), "utf8");
}

interface Dashboard {
  readonly panels: readonly {
    readonly type: string;
    readonly title: string;
    readonly datasource?: { readonly uid: string };
    readonly targets?: readonly { readonly expr: string; readonly legendFormat: string }[];
  }[];
  readonly templating: { readonly list: readonly { name: string; type: string; query: string; regex?: string }[] };
}

interface Alert {
  readonly alert: string;
  readonly expr: string;
  readonly labels: { readonly severity: string };
  readonly annotations: Readonly<Record<"summary" | "action" | "docs", string>>;
}

export const DASHBOARD = JSON.parse(read("deploy/grafana.json")) as Dashboard;

export const PANEL_QUERIES = DASHBOARD.panels.flatMap(({ title, targets = [] }) =>
  targets.map((target) => ({ title, ...target })),
);

export const ALERTS = (Bun.YAML.parse(read("deploy/alerts.yaml")) as { groups: { rules: Alert[] }[] }).groups.flatMap(
  ({ rules }) => rules,
);

export const AUTOSCALING_QUERY = (
  Bun.YAML.parse(
    blocks(read("docs/operate/kubernetes.md"), "yaml").find((block) => block.includes("ScaledObject"))!,
  ) as {
    spec: { triggers: { metadata: { query: string } }[] };
  }
).spec.triggers[0]!.metadata.query;
