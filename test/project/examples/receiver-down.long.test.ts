/** Webhooks: one receiver is down for a while. In production that can be an hour; here it is 10 s. */
import { expect, test } from "bun:test";
import type { TaskDefinition } from "../../../src/index.ts";
import { resolveTasks } from "../../../src/tasks/loading/resolve.ts";
import { EmbeddedCell } from "../../support/embedded-cell.ts";
import { freePorts, waitUntil } from "../../support/servers/processes.ts";

const DOWN_MS = 10_000;
const TO_THE_DEAD = 3_000;
const TO_OTHERS = 200;
const LATE_MS_MAX = 5_000;

interface Event {
  readonly sentAtMs: number;
}

test("webhooks: a receiver is down: its events wait, arrive once when it is back, and delay no others", async () => {
  const [alive, dead] = await freePorts(2);
  const late: number[] = [];
  const taken = new Map<string, number>();
  const receive = (port: number): ReturnType<typeof Bun.serve> =>
    Bun.serve({
      hostname: "127.0.0.1",
      port,
      async fetch(request) {
        const asked = new URL(request.url).searchParams.get("id");
        if (asked !== null) return Response.json(taken.has(asked) ? [{ id: asked }] : []);
        const id = request.headers.get("webhook-id") ?? "";
        const { sentAtMs } = (await request.json()) as Event;
        taken.set(id, (taken.get(id) ?? 0) + 1);
        if (port === alive) late.push(Date.now() - sentAtMs);
        return new Response("taken");
      },
    });
  using _others = receive(alive!);
  const { default: exported } = (await import("../../../examples/webhooks/tasks.ts")) as {
    readonly default: readonly TaskDefinition[];
  };
  await using cell = await EmbeddedCell.open();
  const send = (port: number, name: string, count: number): Promise<void> =>
    cell.produce(
      "webhooks",
      Array.from({ length: count }, (_, index) => ({
        partition: index % 6,
        key: `127.0.0.1:${port}`, // as the example's README advises
        headers: { "task-id": `${name}-${index}` },
        value: JSON.stringify({
          url: `http://127.0.0.1:${port}/`,
          lookUp: `http://127.0.0.1:${port}/events`,
          event: { sentAtMs: Date.now() } satisfies Event,
        }),
      })),
      6,
    );
  await send(dead!, "dead", TO_THE_DEAD);
  const tasks = resolveTasks([{ name: "webhooks", exported }]);
  const more = { singleNode: false, minInSync: 2, concurrency: 20, retryInPlaceMs: 1_000 };
  const nodes = await Promise.all(["a", "b", "c"].map((nodeId) => cell.start(tasks, { ...more, nodeId })));
  await waitUntil("the nodes to work", () => nodes.every((node) => node.status()?.groupJoined === true), 30_000);

  const began = performance.now();
  for (let i = 0; performance.now() - began < DOWN_MS; i++) {
    await send(alive!, `alive-${i}`, TO_OTHERS / 20);
    await Bun.sleep(DOWN_MS / 20);
  }
  const sent = taken.size;
  await waitUntil("the other events", () => late.length >= sent && late.length >= TO_OTHERS / 2, LATE_MS_MAX);
  expect(Math.max(...late)).toBeLessThan(LATE_MS_MAX);
  expect([...taken.keys()].filter((id) => id.startsWith("dead"))).toEqual([]);

  using _back = receive(dead!);
  const arrived = (): boolean =>
    taken.keys().reduce((sum, id) => sum + Number(id.startsWith("dead")), 0) === TO_THE_DEAD;
  await waitUntil("the events of the receiver that was down", arrived, 90_000);
  expect([...taken.values()].filter((times) => times !== 1)).toEqual([]);
});
