/** What `coalesce` accepts, which ids count as generated, and the warnings about the others (R30). */
import { expect, test } from "bun:test";
import { outgoingTask } from "../../../src/tasks/sending/outgoing-task.ts";
import { hasChecksum } from "../../../src/tasks/records/generated-id.ts";
import { MisuseMonitor } from "../../../src/node/coalescing/misuse-monitor.ts";
import { resolveTasks } from "../../../src/tasks/loading/resolve.ts";

const resolve = (more: object) =>
  resolveTasks([
    { name: "test", exported: { topic: "sync", onUnknown: "park", onError: "retry", execute() {}, ...more } },
  ])[0]!;

test.each<[object, string]>([
  [{ coalesce: "yes" }, 'coalesce: expected true, false or { gatherMs }, got "yes"'],
  [{ coalesce: {} }, "got no gatherMs"],
  [{ coalesce: { delayMs: 5 } }, 'coalesce: unknown key "delayMs"; known is gatherMs'],
  [{ coalesce: { gatherMs: -1 } }, "coalesce.gatherMs: expected"],
  [{ coalesce: true, order: "key", retry: { delaysMs: [] } }, 'coalesce cannot work with order: "key"'],
  [{ coalesce: true, taskId: "key" }, 'coalesce cannot work with taskId: "key"'],
  [{ coalesce: true, limits: { perKey: { concurrency: 2 } } }, "coalesce runs one task of a key at a time"],
])("%j is refused", (more, message) => {
  expect(() => resolve(more)).toThrow(message);
});

test("a key runs one task at a time and keeps its rate, and false changes nothing", () => {
  const { limits } = resolve({ coalesce: true, limits: { concurrency: 5, perKey: { perSecond: 2 } } });
  expect(limits).toEqual({ concurrency: 5, perKey: { concurrency: 1, perSecond: 2 } });
  const plain = resolve({ coalesce: false });
  expect([plain.coalesce, plain.limits]).toEqual([undefined, undefined]);
});

test("a generated id is a version-4 UUID that counts as generated only in its topic", () => {
  const { id } = outgoingTask(1, {}, "", "sync");
  expect(id).toMatch(/^[\da-f]{8}-[\da-f]{4}-4[\da-f]{3}-[89ab][\da-f]{3}-[\da-f]{12}$/);
  expect([hasChecksum(id, "sync"), hasChecksum(id, "payments")]).toEqual([true, false]);
});

test("the checksum stays as clients have written it", () => {
  expect(hasChecksum("00000000-0000-4000-8000-00005e205e22", "sync")).toBe(true);
});

test("a chosen id and a missing key each get one warning in ten minutes", () => {
  const warnings: string[] = [];
  let nowMs = 0;
  const monitor = new MisuseMonitor({ now: () => nowMs, log: (_, message) => void warnings.push(message) });
  for (; nowMs <= 600_000; nowMs += 1_000)
    for (const kind of ["coalescible", "exempt", "chosen-id", "no-key"] as const) monitor.recordRun("sync", kind);
  const both = [expect.stringContaining("an id of its own"), expect.stringContaining("no key")];
  expect(warnings).toEqual([...both, ...both]);
});
