import { expect, test } from "bun:test";
import { join } from "node:path";
import { z } from "zod";
import type { TaskDefinition } from "../../../src/tasks/definition/define.ts";
import type { OutgoingRecord, TaskRecord } from "../../../src/backends/task-log/task-log.ts";
import { withHints } from "../../../src/tasks/decoding/hints.ts";
import { anchors } from "../../project/docs/markdown.ts";
import { record } from "../../node/handlers/support.ts";
import { EmbeddedCell, tasksOf } from "../../support/embedded-cell.ts";
import { ROOT } from "../loading/recipes.ts";
import {
  binaryEvent,
  change,
  committed,
  envelope,
  outboxEvent,
  structuredEvent,
  wireFormat,
} from "../loading/support.ts";

const ID = { "task-id": "a" };

/** A record, a definition, and the sections of docs/tasks/payloads.md that the hints name. */
const CASES: readonly (readonly [OutgoingRecord, Partial<TaskDefinition>, ...string[]])[] = [
  [binaryEvent("/shop", "1", {}), {}, "cloudevents"],
  [structuredEvent("/shop", "1", {}), {}, "cloudevents"],
  [{ value: structuredEvent("/shop", "1", {}).value }, {}, "cloudevents"],
  [outboxEvent("e-1", "{}"), {}, "debeziums-outbox"],
  [change("c", "1", 200), { taskId: "key" }, "debeziums-change-events"],
  [{ value: envelope(change("c", "1", 200).value) }, {}, "debeziums-change-events", "kafka-connects-envelope"],
  [{ value: envelope('{"id":1}') }, { schema: z.object({ id: z.int() }) }, "kafka-connects-envelope"],
  [{ value: wireFormat(1, [2]) }, {}, "a-schema-registry"],
  [{ key: "k", value: null }, { taskId: { header: "id" } }, "tombstones"],
  [{ value: '{"id":1,"source":"web","payload":2}' }, {}],
  [{ value: "{}", headers: { ...ID, id: "e-1" } }, {}],
  [{ value: envelope('{"id":1}') }, { schema: z.object({ payload: z.object({ id: z.int() }) }) }],
  [binaryEvent("/shop", "1", {}), { filter: () => false }],
];

test("each form gets one hint for its topic, unless the definition handles it", async () => {
  await using cell = await EmbeddedCell.open();
  const [first, ...more] = CASES.map(([, definition], i) => ({ ...definition, topic: `t${i}` }));
  for (const [i, [each]] of CASES.entries()) await cell.produce(`t${i}`, [each, each, each]);
  await cell.start(tasksOf(first, ...more), { doubtIntervalMs: 50 });
  for (const i of CASES.keys()) await committed(cell, `t${i}`, 3);
  const sectionsOf = (topic: string): string[] =>
    cell.logged.flatMap(
      ({ message }) => new RegExp(`^topic ${topic}: .*payloads\\.md#(.+)\\)$`).exec(message!)?.[1] ?? [],
    );
  const expected = CASES.map(([, , ...sections]) => sections);
  expect(CASES.map((_, i) => sectionsOf(`t${i}`))).toEqual(expected);
  expect(anchors(await Bun.file(join(ROOT, "docs/tasks/payloads.md")).text())).toEqual(
    expect.arrayContaining(expected.flat()),
  );
});

test("after the first records, one in a thousand is read, and none if no hint can apply", () => {
  const readsOf = (definition: Partial<TaskDefinition>): number => {
    const { hints } = withHints(tasksOf(definition)[0]!, () => undefined);
    let reads = 0;
    const counted: TaskRecord = Object.defineProperty(record(0), "value", { get: () => (reads++, Buffer.from("{}")) });
    for (let batch = 0; batch < 1_000; batch++) hints!.delivered(Array(100).fill(counted), new Map());
    return reads;
  };
  expect(readsOf({})).toBe(100 + 99);
  expect(readsOf({ taskId: { header: "id" }, decode: () => 1 })).toBe(0);
});
