import { expect, test } from "bun:test";
import { GrantPhase } from "../../../src/core/protocol/messages.ts";
import { lookUpTask } from "../../../src/node/inspect/find-task.ts";
import { OneCore } from "../../core/support.ts";
import { putEntry } from "../../support/entries.ts";

test("of thousands of records with one task id, 100 are reported", () => {
  const { core, now } = new OneCore("n1");
  const table = core.replica.table.partition(0);
  for (let offset = 0; offset < 5_000; offset++)
    putEntry(table, offset, { phaseByte: GrantPhase.executed, hi: 7, lo: 8 });
  const ids = [{ topic: 0, id: "a", hashHi: 7, hashLo: 8, asked: true }];
  expect(lookUpTask(core, { ids, record: null }, now).records).toHaveLength(100);
});
