import { expect, test } from "bun:test";
import { createClient } from "../../../../../src/sdk/client/index.ts";
import { openKafkaTaskLog } from "../../../../../src/backends/task-log/kafka/index.ts";
import { runHere } from "../../../../cli/run-here.ts";
import { withCell } from "../../../../system/e2e/harness/cell.ts";
import { readTopicOf } from "../../../../support/read-topic.ts";

const EARLIER = 8_000;
const MORE = 60;
/** More than a node reads ahead, so that the markers stay. */
const AHEAD = 25_000;

test("after 8,000 cancels by id, ten more a second succeed, and write less than 1 MB a second", async () => {
  await withCell({ partitions: 1, defaultTiming: true, options: { coordinator: "kafka" } }, async (cell) => {
    await using stack = new AsyncDisposableStack();
    const kafka = { brokers: [cell.servers.kafka.brokers], clientId: "test", onWarning: () => undefined };
    const log = stack.adopt(openKafkaTaskLog(kafka), (open) => open.close());
    const node = cell.alive()[0]!.url;
    const client = stack.adopt(createClient({ node }), (open) => open.close());
    const cancel = (id: string) => client.cancel(cell.topic, id).then(({ outcome }) => outcome, String);
    const writtenBytes = async () =>
      (await readTopicOf(log, `${cell.name}.cell`)).reduce((sum, { value }) => sum + value!.length, 0);
    const act = async (...argv: string[]) =>
      expect(await runHere([...argv, "--node", node])).toMatchObject({ code: 0 });
    await act("pause", cell.topic, "--why", "a wrong import");
    await cell.produceMany("right", AHEAD);
    const wrong = await cell.produceMany("wrong", EARLIER + MORE);
    while (wrong.length > MORE) await act("cancel", cell.topic, ...wrong.splice(0, 1_000));

    const before = await writtenBytes();
    const outcomes = await Promise.all(wrong.map((id, n) => Bun.sleep(100 * n).then(() => cancel(id))));
    const bytesPerCancel = ((await writtenBytes()) - before) / MORE;
    console.log(`${Math.round(bytesPerCancel)} bytes per cancel`);
    expect(outcomes).toEqual(Array(MORE).fill("cancelled"));
    expect(bytesPerCancel).toBeLessThan(100_000);
  });
}, 300_000);

test.each([
  ["zookeeper", false],
  ["kafka", true],
] as const)("with %s, 5,000 cancels with a reason each succeed behind a backlog; force: %p", (coordinator, force) =>
  withCell({ partitions: 1, defaultTiming: true, options: { coordinator } }, async (cell) => {
    await using stack = new AsyncDisposableStack();
    const node = cell.alive()[0]!.url;
    const client = stack.adopt(createClient({ node }), (open) => open.close());
    expect(await runHere(["pause", cell.topic, "--why", "a backlog", "--node", node])).toMatchObject({ code: 0 });
    await cell.produceMany("staying", AHEAD);
    const ids = await cell.produceMany("leaving", 5_000);

    const began = performance.now();
    const cancel = (id: string) => client.cancel(cell.topic, id, { force, why: `the customer of ${id} has left` });
    const outcomes = await Promise.all(ids.map((id) => cancel(id).then(({ outcome }) => outcome, String)));
    console.log(`5,000 cancels took ${Math.round(performance.now() - began)} ms`);
    expect(new Set(outcomes)).toEqual(new Set(["cancelled"]));
  }),
);
