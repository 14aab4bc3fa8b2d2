/** What a replay says about what it has done, what it has not, and where it can do harm (J17). */
import { beforeAll, expect, test } from "bun:test";
import { loadKeyHash } from "../../../../native-ish/key-hash.ts";
import { countNotAsAsked } from "../../../../src/cli/operate/act/outcome-text.ts";
import { FailedForGood } from "../../../../src/definitions.ts";
import { reportText } from "../../../../src/admin/text/task-text.ts";
import { ORDERED } from "../receivers/default-cell.ts";
import { idsOf, inShop, now } from "./shop.ts";

beforeAll(loadKeyHash);

test("a replay under the bad code is not called done, and the answer's advice pays the rest once", () => {
  inShop({}, async (shop) => {
    const since = now();
    await shop.send(idsOf("good", 100));
    const { until } = await shop.badDeploy(() => shop.send(idsOf("bad", 100)));
    await shop.badDeploy(() => shop.replay({ since, until }));

    const repeated = await shop.replay({ since, until });
    expect([repeated.outcomes, countNotAsAsked(repeated)]).toEqual([{ checked: 200 }, 0]);
    expect(repeated.text).toContain("100 ran in an earlier replay");
    expect(repeated.text).toContain("the check was not asked now");
    expect(repeated.text).not.toContain("done already");

    const advised = { since, until: /repeat with --until (\S+Z)/.exec(repeated.text)![1]! };
    expect((await shop.replay({ ...advised, dryRun: true })).text).toBe(
      "200 would be replayed; 200 tasks found; each runs only if the topic's check finds no effect of it. " +
        "The dry run has not asked the check, so it also counts the tasks that went well",
    );
    const last = await shop.replay(advised);
    expect([last.text, last.outcomes]).toEqual(["100 executed, 100 done already", { executed: 100, checked: 300 }]);
    expect([shop.paid.length, new Set(shop.paid).size]).toEqual([200, 200]);
  });
});

test.each([{ didNotHappen: true }, { again: true }])("a repeat with %j advises ids, and no longer period", (word) => {
  inShop({ config: { journalIds: "hashed" } }, async (shop) => {
    const period = { ...(await shop.badDeploy(() => shop.send(["pay"]))), ...word };
    await shop.badDeploy(() => shop.replay(period));
    const { text } = await shop.replay(period);
    expect(text).toStartWith("1 ran in an earlier replay");
    expect(text).not.toContain("--until");
    await shop.replay({ ids: [/name the ids of the replays, such as '(\S+)'/.exec(text)![1]!], ...word });
    expect(shop.paid).toEqual(["pay"]);
  });
});

test.each([
  ["Smith & Sons", "vouch task 'Smith & Sons~vouch-replay-1'"],
  ["$(date) it's", String.raw`vouch task '$(date) it'\''s~vouch-replay-1'`],
  ["-7", "vouch task -- '-7~vouch-replay-1'"],
])("after a failed replay of %s, the next one prints a command that a shell can take", (id, command) => {
  inShop({}, async (shop) => {
    await shop.badDeploy(() => shop.send([id]));
    shop.before = () => Promise.reject(new FailedForGood("declined"));
    await shop.replay({ ids: [id] });
    expect((await shop.replay({ ids: [id] })).tasks[0]!.text).toContain(`see \`${command}\``);
  });
});

test.each(["dead", "parked"] as const)("a task whose replay is %s says so beside its state", (state) => {
  inShop({}, async (shop) => {
    await shop.badDeploy(() => shop.send(["pay"]));
    Object.assign(shop, {
      before: () => Promise.reject(new FailedForGood("declined")),
      cannotTell: state === "parked",
    });
    await shop.replay({ ids: ["pay"] });
    const story = await shop.client.task("pay");
    expect([story.state, reportText(story).split("\n")[0]]).toEqual([
      "executed",
      `pay: executed, but its replay is ${state}: look at pay~vouch-replay-1.`,
    ]);
    Object.assign(shop, { before() {}, cannotTell: false });
    await shop.act({ action: "rerun", ids: ["pay~vouch-replay-1"] });
    expect(reportText(await shop.client.task("pay"))).toStartWith("pay: executed, so there is nothing to do.\n");
  });
});

test("the dry run of --again says that it repeats the good tasks too", () => {
  inShop({}, async (shop) => {
    const period = await shop.badDeploy(() => shop.send(["pay"]));
    expect((await shop.replay({ ...period, dryRun: true })).text).not.toContain("take care");
    expect((await shop.replay({ ...period, dryRun: true, again: true })).text).toContain(
      "also of those that went well",
    );
  });
});

test("in an ordered topic, the dry run and the answer warn that a replay can undo newer tasks", () => {
  inShop({ definition: () => ORDERED }, async (shop) => {
    const period = await shop.badDeploy(() => shop.send(["active"], { key: "ann" }));
    await shop.send(["cancelled"], { key: "ann" });
    for (const dryRun of [true, false])
      expect((await shop.replay({ ...period, dryRun })).text).toContain(
        "after the newer tasks of its key, so it can undo them",
      );
  });
});
