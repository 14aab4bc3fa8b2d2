/** What the tests with a real Prometheus or promtool share. */

export function program(name: "prometheus" | "promtool"): string {
  const path = Bun.which(name);
  if (path !== null) return path;
  throw new Error(
    `this test needs "${name}" on the PATH. On Debian or Ubuntu: apt-get install --no-install-recommends prometheus (from Debian 13 on also promtool)`,
  );
}

const VARIABLES = { cell: "payments", group: "vouch", job: ".*", namespace: ".*", topic: ".+", __rate_interval: "1m" };

/** Fills in the variables as Grafana does. */
export function filled(query: string, chosen: Partial<typeof VARIABLES> = {}): string {
  const values: Record<string, string> = { ...VARIABLES, ...chosen };
  return query.replaceAll(/\$(\w+)/g, (_, name: string) => values[name]!);
}
