/** The requests with which a leader deletes finished records. The embedded log has none. */
import { expect, test } from "bun:test";
import { codeOf, type Group, range, type Suite } from "./task-log-member.ts";

const HOUR_MS = 3_600_000;

function produceAged(g: Group, partition: number, nowMs: number, hours: readonly number[]): Promise<void> {
  const records = hours.map((age, index) => ({ partition, value: String(index), timestampMs: nowMs - age * HOUR_MS }));
  return g.producer.send(g.topic, records);
}

export function trimming({ group }: Suite): void {
  test("the old records end at the first young one, also if older ones follow it", async () => {
    await using g = await group(3);
    const nowMs = Date.now();
    await Promise.all([produceAged(g, 0, nowMs, [5, 4, 1, 6, 0]), produceAged(g, 1, nowMs, [5, 4])]);
    expect(await g.admin.trimming!.findOldRecords(g.topic, nowMs - HOUR_MS)).toEqual([
      { logStart: 0, end: 2, isWholeLog: false },
      { logStart: 0, end: 2, isWholeLog: true },
      { logStart: 0, end: 0, isWholeLog: true },
    ]);
  });

  test("a deletion moves the start of its partition, never back, and not beyond the end", async () => {
    await using g = await group(2);
    await Promise.all([g.produce(0, 10), g.produce(1, 10)]);
    const remove = (end: number): Promise<void> => g.admin.trimming!.deleteRecords(g.topic, new Map([[0, end]]));
    await remove(7);
    await remove(3);
    expect(await codeOf(remove(11))).toStartWith("VouchError");
    expect(await g.admin.trimming!.findOldRecords(g.topic, 0)).toEqual([
      { logStart: 7, end: 7, isWholeLog: false },
      { logStart: 0, end: 0, isWholeLog: false },
    ]);
    const member = await g.join();
    await g.untilRead(member, 0, 3);
    expect(member.offsets(0)).toEqual(range(7, 10));
  });

  test("a group is listed with its commits after its last member has left", async () => {
    await using g = await group(2);
    await g.produce(1, 5);
    const member = await g.join();
    await g.untilRead(member, 1, 5);
    await member.commit(member.generation(), 1, 4, "four");
    await member.stop();
    const admin = g.admin.trimming!;
    expect(await admin.listGroups()).toContain(g.groupId);
    expect(await admin.visibleCommits(g.groupId)).toEqual([
      { topic: g.topic, partition: 1, position: 4, metadata: "four" },
    ]);
    expect(await admin.visibleCommits(`${g.groupId}-missing`)).toEqual([]);
  });

  test("the present log epoch has no end, and one that the log never had ends at -1", async () => {
    await using g = await group(2);
    await Promise.all([g.produce(0, 5), g.produce(1, 5)]);
    const logEpochs = new Map([0, 9].entries());
    expect([...(await g.admin.trimming!.findEpochEnds(g.topic, logEpochs))]).toEqual([[1, -1]]);
  });
}
