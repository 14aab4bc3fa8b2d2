import { expect, test } from "bun:test";
import { idForUrl } from "../../src/admin/requests/id-for-url.ts";
import { boundedTaskId, hashedTaskId } from "../../src/tasks/records/task-id.ts";
import { EmbeddedCell, LOCAL, tasksOf } from "../support/embedded-cell.ts";
import { runHere } from "./run-here.ts";

test("a long id is asked for by the digest that the cell has", () => {
  for (let length = 513; length < 650; length++)
    expect(idForUrl("x".repeat(length))).toBe(boundedTaskId("x".repeat(length)));
  expect(idForUrl(`${"t".repeat(249)}:10:1000000`)).toEndWith(":10:1000000");
});

test("task and close find a very long id, and a binary UUID by its usual spelling", async () => {
  const ids = ["é".repeat(5_000), "F81D4FAE-7DEC-11D0-A765-00A0C91E6BF6", "00000000-0000-0000-0000-000000000001"];
  const stored = ids.map((id, index) => (index === 0 ? id : Buffer.from(id.replaceAll("-", ""), "hex")));
  await using cell = await EmbeddedCell.open();
  await cell.produce(
    "orders",
    stored.map((id) => ({ value: "0", headers: { "task-id": id } })),
  );
  const tasks = tasksOf({
    retry: { attempts: 1, delaysMs: [] },
    execute: () => Promise.reject(new Error("no such account")),
  });
  const node = ["--node", (await cell.start(tasks, { httpListen: LOCAL })).httpAddress];
  for (const id of ids) {
    let story = { id: "", state: "", open: [] };
    for (; story.state !== "dead" || story.open.length === 0; await Bun.sleep(50))
      story = JSON.parse((await runHere(["task", id, "--json", ...node])).out) as typeof story;
    expect(story.id).toBe(id);
  }
  const { code, out } = await runHere(["close", "orders", ...ids, "--did-not-happen", ...node]);
  expect([code, out]).toEqual([0, expect.stringContaining("3")]);
});

test("an id that ends in many suffixes of replays is digested like any long id", () => {
  for (const count of [20, 50_000]) {
    const id = "a" + "~vouch-replay-1".repeat(count);
    for (const stored of [boundedTaskId(id), hashedTaskId(id)]) expect(stored).toMatch(/^sha256:[\da-f]{64}$/);
  }
});
