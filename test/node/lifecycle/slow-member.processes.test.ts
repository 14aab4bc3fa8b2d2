/** A member of the in-sync set that does not respond delays every verdict. */
import { expect, test } from "bun:test";
import { LiveCell } from "../../system/e2e/harness/cell.ts";

test("M10: while a member does not answer, the leader raises an alarm that names it", async () => {
  await using cell = await LiveCell.open({
    supervise: "all",
    embedded: true,
    nodes: 3,
    partitions: 3,
    options: { verdictAlarmMs: 200, inSyncEvictionMs: 2_500 },
  });
  const leader = await cell.leader();
  const member = cell.nodes.find((node) => node !== leader)!;
  const partition = (await leader.status())!.core.partitions[0]!.pid % 65_536;
  await cell.pauseEmbedded(member);
  try {
    for (let i = 0; i < 20; i++) await cell.produce([{ partition, id: `t${i}` }]);
    await cell.waitFor("the alarm", () => leader.log().includes('"alarm":"verdicts"'));
    const line = leader
      .log()
      .split("\n")
      .find((each) => each.includes('"alarm":"verdicts"'))!;
    const { level, message } = JSON.parse(line) as { level: string; message: string };
    expect(level).toBe("error");
    expect(message).toMatch(
      /^no verdict for \d\.\d s \(alarm at 0\.2 s\): each waits for the leader and for the slowest/,
    );
    expect(message).toMatch(new RegExp(`now ${member.name}, which is \\d+ changes? behind`));
    await cell.waitFor("it is over", () => leader.log().includes('"over":true'));
    expect(leader.log()).toContain("verdicts come within 0.2 s again");
    const text = await (await fetch(`${leader.url}/metrics`)).text();
    expect(text).toContain('vouch_alarm{alarm="verdicts"} 0');
  } finally {
    member.continue();
  }
});
