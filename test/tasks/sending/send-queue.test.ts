import { expect, test } from "bun:test";
import { type Destination, type Identified, SendQueue } from "../../../src/tasks/sending/send-queue.ts";
import type { SendError } from "../../../src/tasks/sending/send-error.ts";
import { TopicRefusedError, VouchError } from "../../../src/util/errors.ts";
import { until } from "../../support/until.ts";

const LONG_MS = 60_000;
const task = (id: string | null, value = "1"): Identified => ({ id, value });
const failureOf = (sent: Promise<unknown>) =>
  sent.then(
    () => null,
    (error: SendError) => error,
  );
const never = (): Promise<never> => new Promise(() => undefined);

function open(more: Partial<Destination<Identified>> = {}, bytesMax = 1e9) {
  const writes: (string | null)[][] = [];
  const send = async (topic: string, tasks: readonly Identified[]): Promise<void> => {
    writes.push(tasks.map(({ id }) => id));
    await more.send?.(topic, tasks);
  };
  return { writes, queue: new SendQueue({ close: async () => undefined, ...more, send }, { bytesMax }) };
}

test("concurrent sends share writes and keep their order, and close waits for them", async () => {
  const { queue, writes } = open({ send: () => Bun.sleep(1) });
  const ids = Array.from({ length: 2_500 }, (_, i) => `t${i}`);
  const sent = Promise.all(ids.map((id) => queue.send("a", [task(id)], LONG_MS)));
  await queue.close();
  expect(writes.map(({ length }) => length)).toEqual([1_000, 1_000, 500]);
  expect(writes.flat()).toEqual(ids);
  expect((await sent).flat()).toEqual(ids);
});

test("a write that fails is repeated with the same ids, unless a record has none", async () => {
  let failures = 2;
  const { queue, writes } = open({
    send: async () => (failures-- > 0 ? Promise.reject(new VouchError("unavailable", "away")) : undefined),
  });
  const [named, nameless] = [queue.send("a", [task("x")], LONG_MS), failureOf(queue.send("a", [task(null)], LONG_MS))];
  expect(await named).toEqual(["x"]);
  expect(await nameless).toMatchObject({ mayBeStored: true, retriable: true });
  expect(writes).toEqual([["x", null], ["x"], ["x"]]);
});

test("a task that the log refuses fails no other send", async () => {
  const { queue, writes } = open({
    async send(_, tasks) {
      if (tasks.some(({ id }) => id === "t77")) throw new VouchError("task-log", "too large");
    },
  });
  const ends = await Promise.all(
    Array.from({ length: 500 }, (_, i) => failureOf(queue.send("a", [task(`t${i}`)], LONG_MS))),
  );
  expect(ends.filter(Boolean)).toMatchObject([{ id: "t77", retriable: false }]);
  expect(writes.length).toBeLessThan(40);
});

test("a send ends at its deadline, says whether it may be stored, and holds up no other topic", async () => {
  const { queue } = open({
    prepare: async (topic) => (topic === "unreachable" ? never() : undefined),
    send: async (topic) => (topic === "silent" ? never() : undefined),
  });
  const ends = ["unreachable", "silent"].map((topic) => failureOf(queue.send(topic, [task("x"), task("y")], 20)));
  expect(await queue.send("well", [task("z")], LONG_MS)).toEqual(["z"]);
  expect(await Promise.all(ends)).toMatchObject([
    { ids: ["x", "y"], mayBeStored: false, message: "2 tasks for unreachable are not stored: no success within 20 ms" },
    { ids: ["x", "y"], mayBeStored: true, retriable: true },
  ]);
  await queue.close();
});

test("a task that was reported as not stored is not written when the log comes back", async () => {
  const back = Promise.withResolvers<void>();
  const { queue, writes } = open({ prepare: () => back.promise });
  expect(await failureOf(queue.send("a", [task("late")], 1))).toMatchObject({ mayBeStored: false });
  const next = queue.send("a", [task("next")], LONG_MS);
  back.resolve();
  await next;
  expect(writes).toEqual([["next"]]);
});

test("a full queue refuses at once, and has room again after a failure", async () => {
  const known = Promise.withResolvers<void>();
  const { queue } = open({ prepare: async (topic) => (topic === "missing" ? known.promise : undefined) }, 1_000);
  const first = failureOf(queue.send("missing", [task("x", "v".repeat(900))], LONG_MS));
  expect(await failureOf(queue.send("a", [task("y")], LONG_MS))).toMatchObject({
    mayBeStored: false,
    retriable: true,
  });
  known.reject(new TopicRefusedError("no such topic"));
  expect(await first).toMatchObject({ mayBeStored: false, retriable: false });
  expect(await queue.send("a", [task("y")], LONG_MS)).toEqual(["y"]);
});

test("a send that is abandoned while it waits for its turn, or for a retry, is not written", async () => {
  const first = Promise.withResolvers<void>();
  const { queue, writes } = open({ send: async () => (writes.length === 1 ? first.promise : undefined) });
  let hasLeft = false;
  const send = (id: string) => failureOf(queue.send("a", [task(id)], LONG_MS, async () => hasLeft));
  const retried = send("retried");
  await until(() => writes.length === 1);
  const [queued, kept] = [send("queued"), queue.send("a", [task("kept")], LONG_MS)];
  hasLeft = true;
  first.reject(new VouchError("unavailable", "away"));
  expect(await Promise.all([retried, queued, kept])).toMatchObject([
    { mayBeStored: true },
    { mayBeStored: false },
    ["kept"],
  ]);
  expect(writes).toEqual([["retried"], ["kept"]]);
});

test("a write is given up when the last of its sends has timed out", async () => {
  const givenUp: string[] = [];
  const { queue } = open({ send: never, giveUp: (topic) => void givenUp.push(topic) });
  const patient = failureOf(queue.send("shared", [task("x")], LONG_MS));
  await Promise.all(["shared", "alone"].map((topic) => failureOf(queue.send(topic, [task("y")], 20))));
  expect(givenUp).toEqual(["alone"]);
  await Promise.all([queue.abort("the test ends"), patient]);
});
