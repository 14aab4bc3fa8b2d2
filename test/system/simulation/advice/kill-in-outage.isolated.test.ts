/** The tasks of a killed node are in doubt, like duplicates. That must not become the reason why others wait. */
import { beforeAll, expect, test } from "bun:test";
import { loadKeyHash } from "../../../../native-ish/key-hash.ts";
import { WaitFinder } from "../../../../src/node/inspect/why-waits.ts";
import { FIRST_TOPIC } from "../partition-numbers.ts";
import { inDefaultCell, PARTITIONS } from "../receivers/default-cell.ts";

beforeAll(loadKeyHash);

test("after a kill during an outage, 1,634 tasks wait because the topic is failing [long]", () => {
  async function execute(): Promise<void> {
    await Bun.sleep(20);
    throw Object.assign(new Error("connect ECONNREFUSED"), { code: "ECONNREFUSED" });
  }
  const definitions = [{ topic: FIRST_TOPIC, onUnknown: "execute", onError: "retry", execute }];
  inDefaultCell({ definitions, nodes: 3 }, (cell) => {
    for (let i = 0; i < 1_634; i++) cell.produce(i % PARTITIONS, `mail-${i}`, 1);
    cell.advance(3_000);
    cell.kill("c");
    const { state } = cell.nodes.get("a")!.core!.member;
    const reasons = new Set<string | undefined>();
    let hasMetDoubts = false;
    for (let step = 0; step < 100; step++) {
      cell.advance(37);
      const partitions = [...state.partitions.values()];
      hasMetDoubts ||= partitions.some(({ claims }) => claims.hasMostlyRepeats);
      reasons.add(new WaitFinder(state, state.ctx.now).ofTopic(partitions)?.reason);
    }
    expect([hasMetDoubts, reasons.has("failing"), reasons.has("repeats")]).toEqual([true, true, false]);
  });
});
