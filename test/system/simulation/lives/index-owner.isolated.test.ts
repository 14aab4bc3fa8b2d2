/** When a node asks the owner of `<topic>.later`, and when it stops waiting for the answer. */
import { beforeAll, expect, type Mock, test } from "bun:test";
import { loadKeyHash } from "../../../../native-ish/key-hash.ts";
import { FailedForGood } from "../../../../src/tasks/errors/outcome-errors.ts";
import type { TaskStory } from "../../../../src/admin/api/task-story.ts";
import { readJson } from "../../../support/typed.ts";
import { nodeUrls } from "../http.ts";
import { FIRST_TOPIC } from "../partition-numbers.ts";
import { idsOf, inShop, type Shop } from "../replays/shop.ts";

beforeAll(loadKeyHash);

/** The simulation has replaced `fetch`. */
const network = () => fetch as unknown as Mock<(url: URL | string, init: RequestInit) => Promise<Response>>;
const countRequests = (part: string): number =>
  network().mock.calls.filter(([url]) => String(url).includes(part)).length;

/** One task is dead, and so many wait that there is a snapshot. Returns the owner's name, and another node's URL. */
async function fill(shop: Shop, reminders: number = 1_600): Promise<{ owner: string; url: string }> {
  const { cell } = shop;
  shop.before = () => Promise.reject(new FailedForGood("declined"));
  await shop.send(["dead"]);
  await shop.send(idsOf("reminder", reminders), { delayMs: 86_400_000 });
  await Bun.sleep(10_000);
  const urls = nodeUrls(cell);
  const replies = await Promise.all(urls.map((url) => fetch(`${url}/task/entries?topic=${FIRST_TOPIC}&failures`, {})));
  const owner = replies.findIndex(({ ok }) => ok);
  return { owner: cell.names[owner]!, url: urls[(owner + 1) % urls.length]! };
}

test("a wait for a task that runs for some seconds asks no other node", () =>
  inShop({ nodes: 2 }, async (shop) => {
    const { client } = shop;
    shop.before = () => Bun.sleep(3_000);
    await client.send(FIRST_TOPIC, 1, { id: "healthy" });
    expect(await client.wait(FIRST_TOPIC, "healthy")).toMatchObject({ outcome: "executed" });
    expect(countRequests("/tasks/status/share")).toBe(0);
  }));

test("the owner of a small partition is frozen: the first story is complete", () =>
  inShop({ nodes: 3 }, async (shop) => {
    const { owner, url } = await fill(shop);
    shop.cell.stop(owner);
    const story = await readJson<TaskStory>(fetch(`${url}/task/story?id=dead`, {}));
    expect(story).toMatchObject({ open: [{ error: "FailedForGood: declined" }], troubles: [] });
  }));

test("the owner of a large partition is frozen: its snapshot makes the first story complete", () =>
  inShop({ nodes: 3 }, async (shop) => {
    const { owner, url } = await fill(shop, 5_500);
    // These come after the snapshot.
    await shop.send(["new"]);
    await shop.client.cancel(FIRST_TOPIC, "reminder-9");
    await Bun.sleep(5_000);
    shop.cell.stop(owner);
    const ids = ["dead", "reminder-7", "new", "reminder-9"];
    const stories = await Promise.all(ids.map((id) => readJson<TaskStory>(fetch(`${url}/task/story?id=${id}`, {}))));
    expect(stories).toMatchObject([
      { state: "dead", open: [{ error: "FailedForGood: declined" }], troubles: [] },
      { state: "later", open: [{ kind: "delayed" }], troubles: [] },
      { state: "dead", open: [{ error: "FailedForGood: declined" }], troubles: [] },
      { state: "cancelled", open: [], troubles: [] },
    ]);
  }));
