/** What a kill without a restart costs the tasks that did not run at that moment. The options are the defaults. */
import { beforeAll, expect, test } from "bun:test";
import { loadKeyHash } from "../../../native-ish/key-hash.ts";
import { firstInGate } from "../../support/first-in-gate.ts";
import { underLoad } from "./failover.ts";
import { parkedByKill, type Work } from "./traffic.ts";

beforeAll(loadKeyHash);

const VICTIMS = ["member", "leader"] as const;

for (const coordinator of ["zookeeper", "kafka"] as const)
  for (const others of [0, 10])
    firstInGate([...VICTIMS])(
      `R13: a key goes on within 1 s if its %s is killed 50 ms after its task; ${coordinator}, ${others} others run${others > 0 === (coordinator === "kafka") ? " [long]" : ""}`,
      (victim) => {
        underLoad({ coordinator, settings: { isOrdered: true } }, (loaded) => {
          const { cell } = loaded;
          const node = loaded[victim];
          const partition = cell.owner.indexOf(node);
          loaded.finish();
          cell.produce(partition, "last", 1, { key: "account" });
          cell.advance(280);
          // Beside many running tasks, a node collects outcomes for a moment.
          for (let i = 0; i < others; i++) cell.produce(partition, `other-${i}`, 1, { key: `other-${i}` });
          expect(cell.until(() => cell.runsByTask.get("last")?.[0]?.outcome === "success", 1_000, 1)).toBe(true);
          cell.advance(49);
          cell.fault("kill", node);
          cell.kill(node);
          cell.produce(partition, "next", 1, { key: "account" });
          cell.advance(1_000);
          expect(cell.runsByTask.has("next")).toBe(true);
        });
      },
    );

const BACKLOG: Work = { tasks: 2_500, handlerMs: 300, slots: 100, hasCheck: false };
const BACKLOGS: Record<string, Work> = {
  even: BACKLOG,
  uneven: { ...BACKLOG, isUneven: true, hasDelays: true },
  ordered: { ...BACKLOG, isUneven: true, settings: { isOrdered: true, keys: 500 } },
};

for (const [name, work] of Object.entries(BACKLOGS))
  test.each([
    ["member", 2_000, ""],
    ["leader", 2_130, " [long]"],
    ["member", 1_260, " [long]"],
    ["leader", 700, " [long]"],
  ] as const)(
    `R21: ${name} tasks of 300 ms: the kill of a %s after %d ms parks at most 10 that never started%s`,
    (victim, afterMs) => {
      expect(parkedByKill(work, afterMs, victim)).toBeLessThanOrEqual(10);
    },
  );

test("R21: slow responses of the leader do not make a kill park more than 10 tasks that never started [long]", () => {
  const work: Work = { ...BACKLOG, tasks: 4_000, isUneven: true, settings: { latencyMs: [3, 6] } };
  expect(parkedByKill(work, 2_500, "member")).toBeLessThanOrEqual(10);
});
