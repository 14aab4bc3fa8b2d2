/** The look-up before a call of `onFailed` takes a round trip for each busy partition, which can add up to seconds. */
import { beforeAll, expect } from "bun:test";
import { loadKeyHash } from "../../../../native-ish/key-hash.ts";
import type { Task, TaskFailure } from "../../../../src/tasks/definition/define.ts";
import { FailedForGood, Snooze } from "../../../../src/tasks/errors/outcome-errors.ts";
import { firstInGate } from "../../../support/first-in-gate.ts";
import { FIRST_TOPIC } from "../partition-numbers.ts";
import { inDefaultCell } from "../receivers/default-cell.ts";

beforeAll(loadKeyHash);

firstInGate([
  [48, 40],
  [2, 300],
])(
  "with %d busy partitions, %d ms away, a call is made soon, or waits for its id's other record",
  (partitions, latencyMs) => {
    const calls: string[] = [];
    const runs = [new Snooze(600_000), new FailedForGood("sold out")];
    const definition = {
      topic: FIRST_TOPIC,
      onUnknown: "park",
      onError: "retry",
      async execute({ id }: Task<unknown>) {
        if (id === "once") throw new FailedForGood("sold out");
        if (id === "twice") throw runs.shift();
        await Bun.sleep(4_000);
      },
      onFailed: ({ id }: TaskFailure) => void calls.push(id),
    };
    inDefaultCell({ definitions: [definition], partitions, hasHttp: true }, (cell) => {
      let sent = 0;
      const work = (ms: number): void => {
        for (let elapsedMs = 0; elapsedMs < ms; elapsedMs += 3_000) {
          for (let partition = 0; partition < partitions; partition++) cell.produce(partition, `other-${sent++}`, 1);
          cell.advance(3_000);
        }
      };
      Object.assign(cell.kafka.settings, { latencyMs: [latencyMs, latencyMs] });
      cell.produce(0, "twice", 1);
      work(12_000);
      for (const id of ["once", "twice"]) cell.produce(0, id, 1);
      work(30_000);
      const early = [...calls];
      work(60_000);
      expect({ runs, early, calls }).toEqual({ runs: [], early: ["once"], calls: ["once"] });
    });
  },
);
