/** `GET /list/count` in a cell that loses a node. */
import { beforeAll, expect, test } from "bun:test";
import { loadKeyHash } from "../../../../native-ish/key-hash.ts";
import { nodeUrls, runApplication } from "../http.ts";
import { FIRST_TOPIC } from "../partition-numbers.ts";
import { inDefaultCell, PARTITIONS } from "../receivers/default-cell.ts";

beforeAll(loadKeyHash);

test("after a kill, each task without an id counts once", () => {
  // The first task of each partition holds its commit back, so the next owner reads the finished ones again.
  const execute = ({ payload }: { payload: number }) => (payload < PARTITIONS ? Bun.sleep(2_000) : undefined);
  const definitions = [{ topic: FIRST_TOPIC, onUnknown: "execute", execute }];
  inDefaultCell({ definitions, nodes: 3, hasHttp: true }, (cell) => {
    for (let n = 0; n < 40; n++) {
      cell.produce(n % PARTITIONS, null, n);
      cell.advance(20);
    }
    cell.kill("b");
    cell.advance(10_000);
    const count = runApplication(cell, async () => (await fetch(`${nodeUrls(cell)[0]}/list/count?prefix=`, {})).json());
    expect(count).toMatchObject({ complete: true, topics: [{ tasks: { total: 40, executed: 40 } }] });
  });
});
