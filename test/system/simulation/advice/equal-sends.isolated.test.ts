/** The search by key counts the executions of an id rightly, also when `<topic>.later` and the dedup index forget. */
import { beforeAll, expect, test } from "bun:test";
import { loadKeyHash } from "../../../../native-ish/key-hash.ts";
import type { FoundTask } from "../../../../src/admin/api/task-search.ts";
import { NothingHappened } from "../../../../src/index.ts";
import { FIRST_TOPIC } from "../partition-numbers.ts";
import { inDefaultCell } from "../receivers/default-cell.ts";
import type { Simulation } from "../simulation.ts";
import { DAY_MS, ID } from "./incident.ts";
import { vouch } from "./terminal.ts";

beforeAll(loadKeyHash);

function send(cell: Simulation, delayMs: number): void {
  cell.produce(0, ID, 100, { key: "ann", delayMs });
  cell.advance(5_000);
}

/** The outcome of each send, the oldest first, once Kafka has deleted the records of `<topic>.later`. */
function search(cell: Simulation): string[] {
  for (const log of cell.kafka.brokers.topics.partitions(`${FIRST_TOPIC}.later`).slice(1)) log.start = log.end;
  const lines = vouch(cell, "list", FIRST_TOPIC, "--key", "ann", "--json").text.match(/^\{.*/gm)!;
  return lines
    .map((line) => JSON.parse(line) as FoundTask)
    .map(({ outcome, state }) => outcome ?? state)
    .toReversed();
}

test("an id that is cancelled five times, sent again, and succeeds at its third attempt, is executed once", () => {
  const execute = (_: unknown, { attempt }: { attempt: number }): void => {
    if (attempt < 3) throw new NothingHappened("the bank is closed");
  };
  const retry = { attempts: 5, delaysMs: [60_000] };
  inDefaultCell(
    { definitions: [{ topic: FIRST_TOPIC, onUnknown: "park", onError: "retry", retry, execute }], hasOperator: true },
    (cell) => {
      for (let left = 5; left > 0; left--) {
        send(cell, DAY_MS);
        vouch(cell, "cancel", FIRST_TOPIC, ID);
      }
      send(cell, 60_000);
      cell.advance(240_000);
      const outcomes = search(cell);
      expect([outcomes.indexOf("executed"), outcomes.lastIndexOf("executed")]).toEqual([5, 5]);
    },
  );
});

test("a delayed send that ran before the dedup window forgot its id is not called a duplicate of the next", () => {
  const paid: string[] = [];
  const definitions = [
    { topic: FIRST_TOPIC, onUnknown: "park", onError: "retry", execute: ({ id }: FoundTask) => void paid.push(id) },
  ];
  inDefaultCell({ definitions, hasOperator: true, world: { remember: 10 } }, (cell) => {
    send(cell, 60_000);
    cell.advance(90_000);
    for (let other = 0; other < 100; other++) {
      cell.produce(0, `other-${other}`, 1, { key: "bob" });
      cell.advance(1_000);
    }
    send(cell, 0);
    expect(paid.filter((id) => id === ID)).toHaveLength(2);
    expect(search(cell)).toEqual(["unknown", "executed"]);
  });
});
