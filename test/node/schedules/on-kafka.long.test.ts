import { expect, test } from "bun:test";
import { existsSync, readdirSync, readFileSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { withCell } from "../../system/e2e/harness/cell.ts";

const modules = [join(import.meta.dir, "ticking-tasks.ts")];

test("each tick runs once although leaders are killed and ids are forgotten, and a dead one can be rerun", async () => {
  await withCell({ modules, partitions: 3, supervise: "all", options: { remember: 10 } }, async (cell) => {
    const done = (): string[] =>
      readdirSync(cell.folder).flatMap((file) => (file.startsWith("done-") ? file.slice(5) : []));
    const times = (): number[] => done().map((id) => Date.parse(id.slice("often:".length)));
    const goesOn = async (): Promise<void> => {
      const now = Date.now();
      await cell.waitFor("a later tick", async () => {
        await cell.produceMany(`other-${performance.now()}`, 30);
        return times().some((ms) => ms > now + 4_000);
      });
    };
    await goesOn();
    writeFileSync(join(cell.folder, "fail"), "");
    await cell.waitFor("a dead tick", async () => (await cell.ask("failed")).includes("no data"));
    await cell.ask("rerun", cell.topic, "--all");

    writeFileSync(join(cell.folder, "die"), "");
    await cell.waitFor("the sender's death", () => cell.restarts > 0);
    await goesOn();
    await cell.ready();
    await goesOn();
    await (await cell.leader()).kill();
    await goesOn();

    const [first, last] = [Math.min(...times()), Math.max(...times())];
    const expected = (last - first) / 2_000 + 1;
    await cell.waitFor("every tick in between", () => times().filter((ms) => ms <= last).length === expected);
    await cell.produce([{ id: "keyed", key: "ticks" }]);
    const keyed = join(cell.folder, "keyed");
    await cell.waitFor("a record with the ticks' key", () => existsSync(keyed) && readFileSync(keyed).length > 0);
    const partition = readFileSync(keyed, "utf8");
    for (const id of done().filter((each) => Date.parse(each.slice("often:".length)) < last))
      expect([id, readFileSync(join(cell.folder, `done-${id}`), "utf8")]).toEqual([id, `${partition}\n`]);
    expect((await cell.ask("status")).replace(/\s+/g, " ")).toContain("the schedule often (*/2 * * * * * in UTC)");
  });
});
