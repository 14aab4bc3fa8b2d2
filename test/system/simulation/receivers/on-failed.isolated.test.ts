/** `onFailed` on whole nodes with the default options. */
import { beforeAll, expect, test } from "bun:test";
import { loadKeyHash } from "../../../../native-ish/key-hash.ts";
import { vouch } from "../advice/terminal.ts";
import { FIRST_TOPIC, NEW_TOPIC } from "../partition-numbers.ts";
import { inDefaultCell, PARTITIONS, QUICK_RETRY, readLetters } from "./default-cell.ts";

beforeAll(loadKeyHash);

// The handler and `onFailed` share a database, which is read-only for a while.
test("five orders that die in a failover of 12 s are all marked", () => {
  const marked: string[] = [];
  let isReadOnly = true;
  const write = ({ id }: { id: string }): void => {
    if (isReadOnly) throw new Error("cannot execute UPDATE in a read-only transaction");
    marked.push(id);
  };
  const definitions = [
    { topic: FIRST_TOPIC, onUnknown: "park", onError: "retry", retry: QUICK_RETRY, execute: write, onFailed: write },
  ];
  inDefaultCell({ definitions }, (cell) => {
    const ids = ["a", "b", "c", "d", "e"];
    for (const id of ids) cell.produce(0, id, 1);
    cell.advance(12_000);
    isReadOnly = false;
    cell.advance(30_000);
    expect([readLetters(cell, "dead").length, marked.sort()]).toEqual([5, ids]);
  });
});

test("the story of a task whose topic only shares its dead-letter topic names no onFailed and no filter", () => {
  const shared = { onUnknown: "park", onError: "retry", retry: QUICK_RETRY, deadTopic: "shop.dead" };
  const execute = (): Promise<void> => Promise.reject(new Error("no"));
  const definitions = [
    { ...shared, topic: FIRST_TOPIC, execute },
    { ...shared, topic: NEW_TOPIC, execute, onFailed() {} },
  ];
  inDefaultCell({ definitions }, (cell) => {
    cell.produce(0, "without", 1);
    cell.produce(PARTITIONS, "with", 1);
    cell.advance(12_000);
    expect(vouch(cell, "task", "with").text).toContain("onFailed: 1 finished");
    const { text } = vouch(cell, "task", "without");
    expect(text).toContain("dead after 5 failed attempts");
    expect(text).not.toMatch(/onFailed|filter/);
  });
});
