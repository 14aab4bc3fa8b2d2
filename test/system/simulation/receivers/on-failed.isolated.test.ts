/** The handler and `onFailed` share a database, which is read-only for a while. */
import { beforeAll, expect, test } from "bun:test";
import { loadKeyHash } from "../../../../native-ish/key-hash.ts";
import { FIRST_TOPIC } from "../partition-numbers.ts";
import { inDefaultCell, QUICK_RETRY, readLetters } from "./default-cell.ts";

beforeAll(loadKeyHash);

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
