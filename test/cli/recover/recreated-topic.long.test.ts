/** A topic is created again and recovered: what becomes of cancels, of its side topics, and of a replay. */
import { expect, test } from "bun:test";
import { newCell, numbered, type RealCell } from "./real-cell.ts";
import { recoverAtOnce } from "./stories.ts";
import { findsOnlySuccesses } from "../../support/checks.ts";

const HOUR_MS = 3_600_000;

/** Starts a node for which the delayed tasks are due, and waits until it has ended `last`, which is due after them. */
async function runDueTasks(cell: RealCell): Promise<void> {
  await cell.start();
  await cell.send(cell.orders, ["last"], Date.now() + 4_000);
  await cell.hasRun(["last"]);
  await cell.until("the due records", async () => {
    const [, ...due] = await cell.admin.groupOffsets(cell.name, `${cell.orders}.later`);
    return due.every(({ committed, logEnd }) => committed === logEnd);
  });
}

test.each([
  ["an empty topic", "reminder", 0],
  ["new tasks at the same offsets, and no ids", "plain-reminder", 30],
])("cancel --waiting ends the delayed tasks of the old topic, with %s", async (_, prefix, added) => {
  await using stack = new AsyncDisposableStack();
  const cell = await newCell(stack, "kafka");
  let node = await cell.start(HOUR_MS);
  await cell.send(cell.orders, numbered(prefix, 30), Date.now(), "K");
  await cell.send(cell.orders, ["of-another-key"], Date.now(), "L");
  await cell.committed();
  await cell.stop(node);
  await cell.recreate(cell.orders);
  await recoverAtOnce(cell);
  node = await cell.start(HOUR_MS, true);
  if (added > 0) await cell.send(cell.orders, numbered(`${prefix}-new`, added), Date.now(), "K");
  await cell.committed([cell.orders]);
  const answer = await cell.operate("cancel", cell.orders, "--waiting", "--delayed", "--key", "K");
  await cell.send(cell.orders, ["after-the-cancel"], Date.now(), "K");
  await cell.stop(node);
  await runDueTasks(cell);
  expect(cell.ran.toSorted()).toEqual(["after-the-cancel", "last", "of-another-key"]);
  expect(answer).toMatchObject({ code: 0, out: expect.stringContaining(`${30 + added} cancelled`) });
});

test.each(["stopped --force", "--waiting --delayed --key K"])(
  "a task in doubt that `cancel %s` has stopped stays stopped through two recoveries",
  async (argv) => {
    await using stack = new AsyncDisposableStack();
    let isDown = true;
    const cell = await newCell(stack, "kafka", {
      definition: {
        retry: { attempts: 3, delaysMs: [1_800_000] },
        execute({ payload }) {
          if (isDown) throw new Error("timed out");
          cell.ran.push(payload as string);
        },
        check(task, context) {
          if (isDown) throw new Error("the check is down");
          return findsOnlySuccesses(task, context);
        },
      },
    });
    const node = await cell.start(HOUR_MS, true);
    await cell.send(cell.orders, ["stopped"], undefined, "K");
    await cell.send(cell.orders, ["not-stopped"], undefined, "L");
    await cell.committed();
    expect((await cell.operate("cancel", cell.orders, ...argv.split(" "))).out).toContain("no further attempt");
    await cell.stop(node);
    for (const _ of [1, 2]) {
      await cell.recreate(cell.orders);
      await recoverAtOnce(cell);
    }
    isDown = false;
    await cell.send(cell.orders, ["new"], Date.now() + 3_500, "K");
    expect(await cell.operate("resume", cell.orders)).toMatchObject({ code: 0 });
    await runDueTasks(cell);
    await cell.hasRun(["not-stopped"]);
    expect(cell.ran.toSorted()).toEqual(["last", "new", "not-stopped"]);
  },
);

test.each(["missing", "created by a node"])("the plan says what is gone if the side topics are %s", async (state) => {
  await using stack = new AsyncDisposableStack();
  const cell = await newCell(stack, "kafka", { definition: { check: findsOnlySuccesses } });
  const [later, dead] = [`${cell.orders}.later`, `${cell.orders}.dead`];
  const node = await cell.start();
  await cell.send(cell.orders, ["old"]);
  await cell.send(cell.orders, numbered("delayed", 3), Date.now() + HOUR_MS);
  await cell.committed();
  await cell.stop(node);
  await cell.deleteTopics(later, dead);
  await cell.recreate(cell.orders);
  if (state !== "missing") await cell.stop(await cell.start());
  await cell.send(cell.orders, ["new"]);
  const { out } = await cell.recover("--yes");
  expect(out).toMatch(new RegExp(`${later} .*(delayed tasks and retries are gone|has lost 3 waiting tasks)`, "i"));
  expect(out).toMatch(new RegExp(`${dead} .*dead tasks are gone`, "i"));
  expect(out).not.toContain("keeps the d");

  await cell.start(0, true);
  await cell.send(cell.orders, ["new-delayed"], Date.now() + 3_500);
  await cell.hasRun(["new", "new-delayed"]);
  const replay = await cell.operate("replay", cell.orders, "old");
  expect(replay.out + replay.err).toContain("before the topic was moved or created again");
});
