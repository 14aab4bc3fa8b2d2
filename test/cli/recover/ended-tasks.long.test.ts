/** `vouch recover` without offsets: the forms of `ended-tasks.ts` that `recover.servers.test.ts` leaves out. */
import { decode, encode } from "@msgpack/msgpack";
import { expect, test } from "bun:test";
import { FailedForGood, NothingHappened } from "../../../src/tasks/errors/outcome-errors.ts";
import { endedTasks } from "./ended-tasks.ts";
import { newCell, numbered, type RealCell } from "./real-cell.ts";

/** Leaves the journal as 0.8.0 writes it: no record names a topic's id. */
async function removeIdentities(cell: RealCell): Promise<void> {
  const name = `${cell.name}.journal`;
  const records = (await cell.readValues(name)).map((value) => {
    const { identity: _, revision: __, ...fields } = decode(value) as Record<string, unknown>;
    return { value: encode(fields) };
  });
  await cell.recreate(name);
  await cell.log.producer().send(name, records);
}

test("with a check and a producer's transactions, no dead, closed or cancelled task runs", () =>
  endedTasks("zookeeper", { hasCheck: true }));

test.each([false, true])("without a check, only the unfinished tasks are parked; an open task: %p", (hasOpenTask) =>
  endedTasks("kafka", { hasCheck: false, hasOpenTask }),
);

test("with hashed ids, of which the cell has forgotten most, no ended task runs", () =>
  endedTasks("kafka", { hasCheck: true, hasOpenTask: true, node: { journalIds: "hashed", remember: 16 } }));

test.each(["readable", "hashed"] as const)("with a journal of 0.8.0 and %s ids, no ended task runs", (journalIds) =>
  endedTasks("zookeeper", { hasCheck: true, node: { journalIds }, afterStop: removeIdentities }),
);

test("on a mirror whose journal is of 0.8.0, the plan warns that it cannot tell", async () => {
  await using stack = new AsyncDisposableStack();
  const cell = await newCell(stack, "kafka");
  const node = await cell.start();
  await cell.send(cell.orders, numbered("plain", 100));
  await cell.committed();
  await cell.stop(node);
  await cell.loseRecords();
  expect((await cell.recover()).out).not.toContain("mirror");

  const commit = (await cell.admin.groupCommits(cell.name)).find(({ topic }) => topic === cell.orders)!;
  await removeIdentities(cell);
  await cell.recreate(cell.orders);
  await cell.send(cell.orders, numbered("plain", 100));
  await cell.admin.replaceCommits!(cell.name, [{ ...commit, position: 80 }]);
  expect((await cell.recover()).out).toMatch(/If it is a mirror, DO NOT GO ON.*RUN AGAIN.*changes\.md/);
});

test("15,000 ended tasks behind an unfinished one stay ended, also after a repeated command and a restart", async () => {
  await using stack = new AsyncDisposableStack();
  let checks = 0;
  let isBroken = true;
  const cell = await newCell(stack, "kafka", {
    definition: {
      order: "key",
      retry: { attempts: 2, delaysMs: [3_600_000] },
      execute({ payload }) {
        if (isBroken && /dead/.test(payload as string)) throw new FailedForGood("declined");
        if (isBroken && payload === "open") throw new NothingHappened("try later");
        cell.ran.push(payload as string);
      },
      check: (_, { isSample }) => (isSample ? "executed" : (checks++, "not-executed")),
    },
  });
  const names = numbered("plain", 15_000).map((name, i) => (i % 100 === 1 ? `${name}-dead` : name));
  let node = await cell.start();
  await cell.send(cell.orders, ["open"], undefined, "its-key");
  await cell.send(cell.orders, names);
  await cell.until("the tasks", () => cell.ran.length === 14_850);
  await cell.until("the deaths", async () => (await cell.readValues(`${cell.orders}.dead`)).length === 150);
  await cell.stop(node);
  await cell.loseRecords();
  await cell.loseOffsets();
  isBroken = false;
  expect((await cell.recover("--yes")).out).toContain("1 record in doubt");
  // What a command leaves that dies after it has written the commits.
  await cell.loseRecords();
  expect(await cell.recover("--yes")).toMatchObject({ code: 0 });
  node = await cell.start();
  await cell.stop(node);
  expect(await cell.operate("resume", cell.orders)).toMatchObject({ code: 0 });
  await cell.start();
  await cell.committed([cell.orders]);
  expect({ ran: cell.ran.slice(14_850), checks }).toEqual({ ran: ["open"], checks: 1 });
});
