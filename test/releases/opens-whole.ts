/** What must be true after today's code has worked on a fixture. */
import { expect } from "bun:test";
import type { ClusterServers } from "../support/cluster-servers.ts";
import { readTopicOf } from "../support/read-topic.ts";
import { type PaymentCell, RELEASES } from "./cell.ts";
import { BACKLOG, DELAYED, FINISHED, type Fixture, IN_FLIGHT, restore } from "./stored.ts";

export const FIXTURES: readonly Fixture[] = RELEASES.flatMap((release) => [
  { release, end: "drained" },
  { release, end: "killed" },
]);

export function namesToPay({ release, end }: Fixture): string[] {
  const finished = FINISHED.filter(({ fault }) => fault === undefined);
  const payments = [finished, release === "5c06555" ? [] : DELAYED, end === "killed" ? IN_FLIGHT : [], BACKLOG];
  return payments.flat().map(({ name }) => name);
}

export async function lettersIn(cell: PaymentCell, kind: "dead" | "parked"): Promise<string[]> {
  const letters = await readTopicOf(cell.log, `${cell.name}.${kind}`);
  return letters.map(({ value }) => JSON.parse(Buffer.from(value!).toString()).name as string).toSorted();
}

export function expectPaidOnce(cell: PaymentCell, names: readonly string[]): void {
  expect(
    cell
      .paid()
      .map(({ name }) => name)
      .toSorted(),
  ).toEqual(names.toSorted());
}

export async function expectOpensWhole(fixture: Fixture, servers: ClusterServers | null): Promise<void> {
  await using cell = await restore(fixture, servers);
  // Only a release with a journal remembers its task ids beyond a full stop.
  if (fixture.release !== "5c06555") await cell.send([{ name: "paid-3", id: "invoice-3" }]);
  await cell.send([{ name: "new" }]);
  if (fixture.end === "killed") cell.startTwo();
  else cell.startAlone();
  const names = [...namesToPay(fixture), "new"];
  await cell.settled(names);
  // The set of open copies is built from the journal.
  if (fixture.release !== "5c06555")
    await cell.waitFor("two dead and two parked tasks are open", async () => {
      return (await cell.metrics("vouch_letters_open")).map((line) => line.split(" ")[1]).join() === "2,2";
    });
  // A busy machine raises these two alarms.
  expect(cell.output().match(/.*"alarm":"(?!event-loop|verdicts).*/g)).toBeNull();
  expect(new Set(await cell.stop("SIGTERM"))).toEqual(new Set([0]));
  expectPaidOnce(cell, names);
  expect(await lettersIn(cell, "dead")).toEqual(["dead-1", "dead-2"]);
  expect(await lettersIn(cell, "parked")).toEqual(["parked-1", "parked-2"]);
}
