import { describe, expect, test } from "bun:test";
import { readTopicOf } from "../../support/read-topic.ts";
import { type PaymentCell, RELEASES } from "./cell.ts";
import { expectOpensWhole, expectPaidOnce, FIXTURES, lettersIn, namesToPay } from "./opens-whole.ts";
import { type Fixture, nameOf, restore } from "./stored.ts";

/** The first three releases differ most in their formats. The gate opens the last one on Kafka. */
const IN_GATE = RELEASES.slice(0, 3);

for (const fixture of FIXTURES) {
  const mark = fixture.end === "killed" && IN_GATE.includes(fixture.release) ? "" : " [long]";
  test.concurrent(
    `the embedded files of ${nameOf(fixture)} open whole: each task is paid once, and the letters stay${mark}`,
    () => expectOpensWhole(fixture, null),
  );
}

test.concurrent("a parked letter of 5c06555 that is sent back is checked first, and a dead one runs", async () => {
  await using cell = await restore({ release: "5c06555", end: "drained" }, null);
  for (const kind of ["parked", "dead"]) {
    const letters = await readTopicOf(cell.log, `${cell.name}.${kind}`);
    const named = letters.filter(({ headers }) => "task-id" in headers);
    await cell.log.producer().send(cell.name, named);
  }
  cell.startAlone();
  await cell.settled(["dead-2"]);
  expect(cell.paid().map(({ name }) => name)).not.toContain("parked-2");
  expect(await lettersIn(cell, "parked")).toEqual(["parked-1", "parked-2", "parked-2"]);
});

test.concurrent(
  "the letters of b037386 name no group: sent back twice, with a decision if they are parked, each runs once [long]",
  async () => {
    const fixture: Fixture = { release: "b037386", end: "drained" };
    await using cell = await restore(fixture, null);
    for (const kind of ["parked", "dead"]) {
      const decision: Record<string, string> = kind === "parked" ? { "vouch-decision": "run" } : {};
      const letters = await readTopicOf(cell.log, `${cell.name}.${kind}`);
      const back = letters.map(({ value, headers }) => ({ value, headers: { ...headers, ...decision } }));
      await cell.log.producer().send(cell.name, [...back, ...back]);
    }
    cell.startAlone();
    const names = ["dead-1", "dead-2", "parked-1", "parked-2"];
    await cell.settled(names);
    const paid = cell.paid().map(({ name }) => name);
    expect(paid.filter((name) => names.includes(name)).sort()).toEqual(names);
  },
);

describe("a task that a commit of 5c06555 names keeps its old id", () => {
  const KILLED: Fixture = { release: "5c06555", end: "killed" };
  const OLD_ID = /^5c06555-killed:\d:\d+$/;
  const idOf = (cell: PaymentCell, wanted: string) => cell.paid().find(({ name }) => name === wanted)?.id;

  test.concurrent(
    "after a second crash has replaced that commit, and after a retry in .later; a new task gets a new id [long]",
    async () => {
      await using cell = await restore(KILLED, null);
      cell.startTwo({ stage: "silent" });
      const isReplaced = async () => (await cell.offsets()).every(({ metadata }) => metadata.startsWith("v3|"));
      await cell.waitFor("new commits", isReplaced);
      await cell.stop("SIGKILL");
      await cell.send([{ name: "new" }]);
      cell.startTwo({ stage: "flaky", options: { retryInPlaceMs: 1 } });
      const names = [...namesToPay(KILLED), "new"];
      await cell.settled(names);
      expectPaidOnce(cell, names);
      expect((await readTopicOf(cell.log, `${cell.name}.later`)).length).toBeGreaterThan(0);
      expect(idOf(cell, "unsent-1")).toMatch(OLD_ID);
      expect(idOf(cell, "new")).toMatch(/^5c06555-killed@\w+:0:\d+$/);
    },
  );

  test.concurrent("in its dead letter, which runs once under that id when it is sent back twice", async () => {
    await using cell = await restore(KILLED, null);
    cell.startAlone("refusing");
    await cell.settled();
    await cell.stop("SIGTERM");
    const letters = await readTopicOf(cell.log, `${cell.name}.dead`);
    const { value, headers } = letters.find((each) => Buffer.from(each.value!).includes("unsent-1"))!;
    expect(headers["vouch-task-id"]).toMatch(OLD_ID);
    await cell.log.producer().send(
      cell.name,
      [0, 1].map((partition) => ({ partition, value, headers })),
    );
    cell.startAlone();
    await cell.settled(["unsent-1"]);
    const paid = cell.paid().filter(({ name }) => name === "unsent-1");
    expect(paid).toEqual([{ name: "unsent-1", id: headers["vouch-task-id"]! }]);
  });
});
