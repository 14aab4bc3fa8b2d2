/** Replays beside older releases, and the step of docs/operate/upgrading-older.md before a rollback. Needs the repository's history. */
import { expect, test } from "bun:test";
import { namesOf } from "../../../../system/releases/cell.ts";
import { badDeploy, openLedgerCell, paymentsOf, startNodes, vouch } from "./ledger-cell.ts";

test("beside 0.8.0 a replay is refused, and after the manual's step a rollback repeats no effect", async () => {
  await using cell = await openLedgerCell("replay-rollback", null);
  const { name } = cell;
  const old = { root: await cell.checkOut("adf35ac9") };
  const [[node], [older]] = await Promise.all([startNodes(cell, ["n1"]), startNodes(cell, ["n2"], old)]);
  const [good, bad] = [paymentsOf("good", 10), paymentsOf("bad", 10)];
  const period = await badDeploy(cell, () => cell.send([...good, ...bad]));
  for (const asked of [node!, older!]) {
    const { code, err } = await vouch(asked, "replay", name, ...period);
    expect([code, err]).toEqual([3, expect.stringContaining("replay needs this version of Vouch on all nodes")]);
  }

  older!.kill("SIGTERM");
  await older!.exited;
  await startNodes(cell, ["n2"]);
  expect((await vouch(node!, "replay", name, "bad-0", "good-0")).outcomes).toEqual({ executed: 1, checked: 1 });
  await vouch(node!, "pause", name, "--why", "a rollback");
  expect((await vouch(node!, "replay", name, ...period)).outcomes).toEqual({ checked: 2, pending: 18 });
  expect((await vouch(node!, "cancel", name, "--reruns")).outcomes).toEqual({ cancelled: 18 });
  await vouch(node!, "resume", name);
  await cell.waitFor("the end of the replays", async () => {
    const { code, out } = await vouch(node!, "list", name, "--state", "running,waiting,delayed,in-doubt");
    return code === 0 && !out.includes("~vouch-");
  });
  await cell.stop("SIGTERM");

  await startNodes(cell, ["n1", "n2"], old);
  const last = paymentsOf("last", 2);
  await cell.send([...good, ...bad, ...last]);
  const paid = namesOf([...good, bad[0]!, ...last]);
  const expected = [...paid, ...paid.map((each) => `receipt of ${each}`)];
  await cell.settled(expected);
  await cell.waitFor("the records of the replays", async () =>
    (await cell.offsets(`${name}.later`)).slice(1).every(({ committed, logEnd }) => (committed ?? 0) === logEnd),
  );
  expect(namesOf(cell.paid()).sort()).toEqual(expected.sort());
}, 600_000);

test("beside 0.9.0 a forced cancel stops a waiting replay, and says what it cannot promise; 0.9.0 reads its rows", async () => {
  await using cell = await openLedgerCell("late-cancels", null);
  const { name } = cell;
  const old = { root: await cell.checkOut("61217003") };
  const [[node], [older]] = await Promise.all([startNodes(cell, ["n1"]), startNodes(cell, ["n2"], old)]);
  const bad = paymentsOf("bad", 3);
  const period = await badDeploy(cell, () => cell.send(bad));
  await vouch(node!, "pause", name, "--why", "a test");
  await vouch(node!, "replay", name, "bad-0");
  expect((await vouch(node!, "cancel", name, "bad-0", "--force")).tasks![0]!.text).toMatch(
    /all nodes are upgraded; its replay .* is taken back/,
  );
  await vouch(node!, "resume", name);

  older!.kill("SIGTERM");
  await older!.exited;
  await startNodes(cell, ["n2"]);
  await vouch(node!, "cancel", name, "bad-0", "bad-1", "--force");
  expect((await vouch(node!, "replay", name, ...period)).outcomes).toEqual({ executed: 1 });
  await cell.stop("SIGTERM");

  const [first] = await startNodes(cell, ["n1", "n2"], old);
  const last = paymentsOf("last", 2);
  await cell.send([...bad, ...last]);
  const expected = namesOf([bad[2]!, ...last]).flatMap((each) => [each, `receipt of ${each}`]);
  await cell.settled(expected);
  expect(namesOf(cell.paid()).sort()).toEqual(expected.sort());
  expect((await vouch(first!, "task", "bad-1")).state as string).toBe("executed");
}, 600_000);
