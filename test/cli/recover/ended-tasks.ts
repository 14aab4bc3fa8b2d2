/** A cell that has dead, closed and cancelled tasks loses its records and its offsets. None of them may run afterwards. */
import { expect } from "bun:test";
import type { TaskDefinition } from "../../../src/tasks/definition/define.ts";
import { FailedForGood, NothingHappened, OutcomeUnknown } from "../../../src/tasks/errors/outcome-errors.ts";
import { clientOf } from "../../support/foreign-client.ts";
import { type CellOptions, type Kind, newCell, numbered, type RealCell } from "./real-cell.ts";

export interface Variant extends CellOptions {
  readonly hasCheck: boolean;
  /** An unfinished task lies before all others: it has an order, and so waits for its retry in its partition. */
  readonly hasOpenTask?: boolean;
  readonly afterStop?: (cell: RealCell) => Promise<void>;
}

const HOUR_MS = 3_600_000;

async function sendInTransaction(cell: RealCell, name: string, end: "commit" | "abort"): Promise<void> {
  const options = { transactionalId: crypto.randomUUID(), maxInFlightRequests: 1, idempotent: true };
  const producer = clientOf(cell.servers).producer(options);
  await producer.connect();
  const transaction = await producer.transaction();
  await transaction.send({ topic: cell.orders, messages: [{ value: JSON.stringify(name) }] });
  await transaction[end]();
  await producer.disconnect();
}

export async function endedTasks(kind: Kind, { hasCheck, hasOpenTask = false, ...variant }: Variant): Promise<void> {
  await using stack = new AsyncDisposableStack();
  let isBroken = true;
  const failed: string[] = [];
  const definition: Partial<TaskDefinition> = {
    execute({ payload }) {
      const name = payload as string;
      if (isBroken && /dead|closed/.test(name)) throw new FailedForGood("declined");
      if (isBroken && name === "open") throw new NothingHappened("try later");
      if (isBroken && name === "marked") throw new OutcomeUnknown("timed out");
      cell.ran.push(name);
    },
    onFailed({ payload }) {
      failed.push(payload as string);
      return (payload as string).includes("by-on-failed") ? "close" : undefined;
    },
    ...(hasCheck && { check: ({ payload }) => (cell.ran.includes(payload as string) ? "executed" : "not-executed") }),
    ...(hasOpenTask && { order: "key", onError: "unknown", retry: { attempts: 2, delaysMs: [HOUR_MS] } }),
  };
  const cell = await newCell(stack, kind, { ...variant, definition });
  const act = async (command: string, ...argv: string[]): Promise<void> =>
    expect(await cell.operate(command, cell.orders, ...argv)).toMatchObject({ code: 0 });
  const done = [...numbered("done", 50), ...numbered("plain-done", 49)];
  const [closed, cancelled, forced] = [numbered("closed", 10), numbered("cancelled", 5), numbered("forced", 5)];
  const [dead, byOnFailed] = [
    [...numbered("dead", 5), ...numbered("plain-dead", 5)],
    numbered("closed-by-on-failed", 5),
  ];
  const deadLater = [...numbered("dead-later", 3), ...numbered("closed-later", 2)];

  const node = await cell.start(0, true);
  await sendInTransaction(cell, "in-transaction", "commit");
  await sendInTransaction(cell, "aborted", "abort");
  if (hasOpenTask) await cell.send(cell.orders, ["open"], undefined, "its-key");
  await cell.send(cell.orders, cancelled, Date.now() + HOUR_MS);
  await cell.send(cell.orders, deadLater, Date.now() + 3_500);
  await cell.send(cell.orders, [...done, ...dead, ...closed, ...byOnFailed]);
  const deaths = dead.length + closed.length + byOnFailed.length + deadLater.length;
  await cell.until("the deaths", () => failed.length >= deaths);
  await cell.hasRun(done);
  await act("close", ...closed, "closed-later-0", "closed-later-1", "--did-not-happen");
  await act("cancel", ...cancelled);
  if (!hasCheck) {
    await cell.send(cell.orders, ["marked"]);
    await cell.until("the parked task", () => failed.includes("marked"));
    await cell.operate("cancel", cell.orders, "marked", "--force", "--close-dead");
  }
  await act("pause", "--why", "test");
  await cell.send(cell.orders, forced);
  await act("cancel", ...forced, "--force");
  await cell.committed(hasOpenTask ? [`${cell.orders}.dead`] : [cell.orders, `${cell.orders}.dead`]);
  await cell.stop(node);
  await variant.afterStop?.(cell);
  await cell.loseRecords();
  await cell.loseOffsets();
  isBroken = false;
  await cell.send(cell.orders, ["meanwhile"]);

  const open = hasOpenTask ? ["open", "meanwhile"] : ["meanwhile"];
  const { out } = await cell.recover("--yes");
  cell.logged.length = 0;
  await act("resume");
  await cell.start(0, true);
  await cell.send(cell.orders, ["last"]);
  await cell.hasRun(["last"]);
  await cell.committed([cell.orders]);
  await cell.until("the due records", async () => {
    const [, ...due] = await cell.admin.groupOffsets(cell.name, `${cell.orders}.later`);
    return due.every(({ committed, logEnd }) => (committed ?? 0) === logEnd);
  });
  const parked = (await cell.readValues(`${cell.orders}.parked`)).map((value) => JSON.parse(String(value)) as string);
  expect({ ran: cell.ran.toSorted(), parked: new Set(parked) }).toEqual({
    ran: [...done, "in-transaction", "last", ...(hasCheck ? open : [])].toSorted(),
    parked: new Set(hasCheck ? [] : [...open, "marked"]),
  });
  if (!hasCheck) expect(out).toContain(`PARKED (at most ${open.length} task`);
  expect(cell.alarms().filter((alarm) => alarm !== "offsets-lost")).toEqual([]);

  const listed = hasCheck ? "13 dead tasks" : `13 dead tasks and ${open.length + 1} parked tasks`;
  await cell.until("the list", async () => (await cell.operate("failed", cell.orders)).out.includes(listed));
  cell.ran.length = 0;
  await act("rerun", "--all", "--did-not-happen");
  expect(cell.ran.toSorted()).toEqual([...dead, ...numbered("dead-later", 3), ...(hasCheck ? [] : open)].toSorted());
}
