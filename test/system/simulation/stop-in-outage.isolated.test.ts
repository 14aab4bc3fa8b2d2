/** All nodes stop cleanly while Kafka, which is also their coordinator, is away for some seconds. */
import { beforeAll, expect, test } from "bun:test";
import { loadKeyHash } from "../../../native-ish/key-hash.ts";
import { underLoad } from "./failover.ts";

beforeAll(loadKeyHash);

const LOAD = { coordinator: "kafka", perSecond: 20, handlerMs: 3_000, hasUnnamedTasks: true } as const;

test("R22: the group is back before the leader: the last commits wait for the table, and nothing is parked", () => {
  underLoad({ ...LOAD, settings: { hasCheck: false } }, (loaded) => {
    const { cell } = loaded;
    const setReach = (reaches: boolean) => {
      for (const name of cell.names)
        for (const what of ["log", "coordinator"] as const) cell.setReach(name, what, reaches);
    };
    for (const name of cell.names) {
      cell.fault("drain", name);
      cell.drain(name);
    }
    cell.advance(2_000);
    for (const name of cell.names) cell.fault("cut-log", name);
    setReach(false);
    cell.advance(8_000);
    setReach(true);
    expect(cell.until(() => !cell.names.some((name) => cell.isAlive(name)), 60_000)).toBe(true);
    for (const name of cell.names) cell.start(name);
    loaded.finish();
    expect(loaded.events("set-aside").map(({ taskId }) => taskId)).toEqual([]);
  });
});
