/** A bad deploy is rolled back gracefully while its tasks still fail. Each dead letter must have its error. */
import { beforeAll, expect, test } from "bun:test";
import { loadKeyHash } from "../../../../native-ish/key-hash.ts";
import { FIRST_TOPIC } from "../partition-numbers.ts";
import type { Task } from "../../../../src/tasks/definition/define.ts";
import { inDefaultCell, PARTITIONS, readLetters } from "../receivers/default-cell.ts";
import { vouch } from "./terminal.ts";
import { findsOnlySuccesses } from "../../../support/checks.ts";

beforeAll(loadKeyHash);

const CHECKED = { check: findsOnlySuccesses, effectSettleMs: 2_000, retry: { delaysMs: [] } };

test.each([
  ["one by one, with a check [long]", [["a"], ["b"], ["c"]], CHECKED, 50],
  ["all at once, with a check [long]", [["a", "b", "c"]], CHECKED, 50],
  ["one by one, with handlers that outlast the rebalance", [["a"], ["b"], ["c"]], { retry: { delaysMs: [] } }, 3_000],
  ["one by one, with retries [long]", [["a"], ["b"], ["c"]], { ...CHECKED, retry: { delaysMs: [200] } }, 50],
  ["one by one, with parked tasks [long]", [["a"], ["b"], ["c"]], { onError: "unknown" }, 50],
  ["all at once, with an order [long]", [["a", "b", "c"]], { ...CHECKED, order: "key" }, 3_000],
])("the nodes are replaced %s", (_, waves, options, handlerMs) => {
  let isBadVersion: () => boolean;
  const execute = async ({ id, payload }: Task<number>): Promise<void> => {
    await Bun.sleep(handlerMs);
    if (payload % 2 === 0 && isBadVersion()) throw new TypeError(`the total of ${id} is undefined`);
  };
  inDefaultCell(
    { definitions: [{ topic: FIRST_TOPIC, onUnknown: "park", onError: "retry", execute, ...options }], nodes: 3 },
    (cell) => {
      const deployedAt = cell.now;
      isBadVersion = () => cell.time.current!.startedAt < deployedAt;
      for (let i = 0; i < 2 * 253; i++)
        cell.time.after(20 * i, () => cell.produce((i >> 1) % PARTITIONS, `t${i}`, i, { key: `k${i}` }));
      cell.advance(7_000);
      for (const names of waves) {
        for (const name of names) cell.drain(name);
        expect(cell.until(() => !names.some((name) => cell.isAlive(name)), 60_000)).toBe(true);
        for (const name of names) cell.start(name);
        expect(cell.until(() => cell.inSync.length === 3 && cell.groupMembers.length === 3, 60_000)).toBe(true);
      }
      const isCommitted = () => cell.log.every((records, partition) => cell.committed[partition] === records.length);
      expect(cell.until(isCommitted, 120_000)).toBe(true);
      cell.advance(5_000);

      const letters = [...readLetters(cell, "dead"), ...readLetters(cell, "parked")];
      expect(letters.length).toBeGreaterThan(50);
      expect(letters.filter(({ error }) => error === "")).toHaveLength(0);
      expect(vouch(cell, "rerun", FIRST_TOPIC, "--error", "is undefined", "--dry-run", "--json").text).toContain(
        `"total":${letters.length},`,
      );
    },
  );
});
