import { expect, test } from "bun:test";
import { Project, WAIT_MS } from "./project.ts";

function moduleWith(more: string): string {
  return `import { appendFileSync } from "node:fs";
import { defineTasks, Snooze } from "vouch";
import { version } from "./lib/version.ts";

appendFileSync("pids", process.pid + "\\n");

export default defineTasks({
  topic: "payments",
  onUnknown: "park",
  retry: { delaysMs: [3_600_000] },
  ${more}
  async execute({ id }) {
    appendFileSync("runs", id + " " + version + "\\n");
    if (id === "snoozes") throw new Snooze(3_600_000);
    if (version === "v1" && id === "fails") throw new Error("a bug");
  },
});
`;
}

test.concurrent.each([
  ["in .later", 'onError: "retry",'],
  ["in doubt", 'check: () => "not-executed", effectSettleMs: 100,'],
  ["in its order", 'onError: "retry", order: "key",'],
])(
  "a save makes a retry due that waits %s for an hour, and neither a snoozed nor a delayed task",
  async (_, more) => {
    await using project = new Project();
    project.write("payments.ts", moduleWith(more));
    const dev = project.dev();
    await dev.next("Ctrl-C stops");
    await dev.send({ id: "delayed", value: {}, runAt: new Date(Date.now() + 3_600_000).toISOString() });
    await dev.send({ id: "snoozes", key: "a", value: {} }, { id: "fails", key: "b", value: {} });
    await dev.next("attempt 1 of 2: a bug");
    if (!more.includes("order")) await dev.next("delayed    fails");
    project.write("lib/version.ts", 'export const version = "v2";');
    await dev.next("executed   fails");
    expect(dev.log).not.toContain("keep their times");
    await dev.send({ id: "last", key: "c", value: {} });
    await dev.next("executed   last");
    expect(await dev.stop()).toBe(0);
    expect(project.lines("runs").toSorted()).toEqual(["fails v1", "fails v2", "last v2", "snoozes v1"]);
  },
  WAIT_MS,
);
