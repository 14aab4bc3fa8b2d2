import { expect } from "bun:test";
import { $ } from "bun";
import { needs, program } from "../../support/needs.ts";
import { blocks, section } from "../docs/markdown.ts";
import { read } from "./files.ts";
import { container, podSpec, statefulSet } from "./manifest.ts";

needs(program("jq")).test(
  "the manual's one-off pod has a node's settings, but no probes, labels or restarts",
  async () => {
    const [commands] = blocks(section(read("docs/operate/kubernetes.md"), "A command while no pod runs"), "sh");
    const filter = /jq '([^']+)'/.exec(commands!)![1]!;
    const { startupProbe: _startup, livenessProbe: _liveness, readinessProbe: _readiness, ...settings } = container;
    expect(await $`jq ${filter} < ${Response.json({ spec: statefulSet })}`.json()).toEqual({
      apiVersion: "v1",
      kind: "Pod",
      metadata: { name: "vouch-once" },
      spec: {
        ...podSpec,
        restartPolicy: "Never",
        containers: [{ ...settings, args: ["recover", "/tasks/payments.ts"] }],
      },
    });
  },
);
