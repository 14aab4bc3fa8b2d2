/** R23e: a returned error parks its task, so it counts towards the circuit breaker. */
import { beforeAll, expect, test } from "bun:test";
import { loadKeyHash } from "../../../../native-ish/key-hash.ts";
import { batched } from "../../../../src/tasks/batches/batched.ts";
import { FIRST_TOPIC } from "../partition-numbers.ts";
import { inDefaultCell, readLetters } from "./default-cell.ts";
import { ERRORS } from "./outage.ts";

beforeAll(loadKeyHash);

test.each(["drop", "execute"] as const)(
  "a batch returns an error for each task, under %p: the circuit breaker saves the backlog",
  (onUnknown) => {
    const execute = batched(async (tasks) => {
      await Bun.sleep(20);
      return Promise.allSettled(tasks.map(async () => ERRORS.refused()));
    });
    inDefaultCell({ definitions: [{ topic: FIRST_TOPIC, onUnknown, onError: "retry", execute }] }, (cell) => {
      for (let i = 0; i < 1_000; i++) cell.produce(0, `order-${i}`, i);
      cell.advance(10_000);
      expect(readLetters(cell, "parked").length).toBeWithin(20, 100);
    });
  },
);
