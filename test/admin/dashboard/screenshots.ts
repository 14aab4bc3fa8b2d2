/**
 * `bun run test/admin/dashboard/screenshots.ts FOLDER [readme]`: pictures of each view of a real cell on the embedded log.
 * Each is light and dark, wide and narrow; first of an empty cell, then of one with 100,000 failures.
 * docs/operate has its `task.png` and `dashboard.png`, and as search.png its `search-wide-light.png`. With `readme`, it
 * makes only the first two.
 */
import { join } from "node:path";
import { NARROW, openBrowser, Tab, WIDE } from "./browser.ts";
import { shootCheckedPayment } from "./checked-payment.ts";
import { shootWorkingCell } from "./working-cell.ts";
import { openShop, overviewOf, send, type ShopTask, tasksOf } from "./shop.ts";

const folder = process.argv[2];
if (folder === undefined) throw new Error("expected a folder for the pictures, got no argument");

await shootCheckedPayment(join(folder, "task.png"));
await shootWorkingCell(join(folder, "dashboard.png"));
if (process.argv[3] === "readme") process.exit(0);

const FAILURES = { first: 2_013, all: 100_000 };
const ODD_ID = `<script>alert(1)</script>\u202e${"a-very-long-id-".repeat(14)}`;
const CURVE_MS = 70_000;

await using cell = await openShop({
  embedded: true,
  nodes: 0,
  defaultTiming: true,
  topics: ["payments", "webhooks", "mails"],
  plainTopicNames: true,
});
const node = (await cell.addNodes(3, { identity: { cell: "shop" } }))[0]!;
await using browser = await openBrowser();
await using tab = await Tab.open(await browser.newContext({ viewport: WIDE }), node.url);

async function shoot(name: string, text: string | RegExp): Promise<void> {
  await tab.shows(text);
  const fullPage = !(await tab.dialog.isVisible());
  for (const [size, viewport] of Object.entries({ narrow: NARROW, wide: WIDE })) {
    await tab.page.setViewportSize(viewport);
    for (const colorScheme of ["dark", "light"] as const) {
      await tab.page.emulateMedia({ colorScheme });
      await tab.page.screenshot({ path: join(folder!, `${name}-${size}-${colorScheme}.png`), fullPage });
    }
  }
}

await shoot("empty-overview", "All well");
await tab.follow("payments");
await shoot("empty-topic", "No task is dead or parked");
await tab.go("failed");
await shoot("empty-failed", "is dead or parked");
await tab.go("task", { id: "payment-77" });
await shoot("empty-task", "no node has such a task");

const mail = {
  to: "ines@example.org",
  ms: 120,
  error: "451 4.7.1 greylisted, try again later",
  fails: "for now",
  succeedsAt: 3,
} as const;
await send(
  cell,
  "payments",
  tasksOf(2, () => ({ id: "user-4711", mail })),
);
await tab.go("task", { id: "user-4711" });
await shoot("parent", /duplicate.*Follow-ups/);
await tab.follow("user-4711~");
await shoot("story", "at attempt 3");

const jo = "jo.lindqvist@example.org";
const bounce = { to: jo, error: "550 5.1.1 no such mailbox", succeedsAt: 100 };
await send(cell, "payments", [
  { id: "order-16", key: jo, ms: 40 },
  { id: "refund-jo", key: jo, fails: "unknown", error: "the bank did not answer in 30 s" },
  { id: "order-17", key: jo, ms: 80, mail: { to: jo, ms: 30, mail: bounce } },
  { id: `${"a-very-long-id-".repeat(14)}1`, key: `<b>${"a-very-long-key-".repeat(30)}` },
  { id: "order-18", key: Uint8Array.of(255, 0, 1) },
  { id: "order-19", key: "\u001b[2J\u202eevil" },
]);
await send(cell, "mails", [{ id: "reminder-jo", key: jo, runAt: Date.now() + 86_400_000 }]);
await tab.go("task", { id: "order-17", topic: "payments" });
await shoot("follow-ups", "1 dead");
await tab.go("task", { id: jo });
await shoot("search", "6 tasks in");
await tab.go("key", { key: jo, topic: "mails" });
await shoot("key", "3 tasks in");
await tab.go("list", { state: "finished" });
await shoot("finished", "order-19");
await tab.page.goto("about:blank");

const errorOf = (index: number): string => {
  if (index % 50 === 0) return `the signature of event ${crypto.randomUUID()} has expired`;
  return index % 7 === 0 ? `shop ${index % 90} has no endpoint` : `POST /hooks/${index} answered 410 Gone`;
};
const hook = (index: number): ShopTask => ({
  id: index === 0 ? ODD_ID : `hook-${index}`,
  key: `shop-${index % 90}`,
  event: "order.paid",
  order: { id: index, cents: 4_990 },
  error: errorOf(index),
});

async function failHooks(from: number, to: number): Promise<void> {
  await send(
    cell,
    "webhooks",
    tasksOf(to - from, (index) => hook(from + index)),
  );
  const areDead = async (): Promise<boolean> =>
    (await overviewOf(node)).topics.some(({ open }) => open?.dead.count === to);
  await cell.waitFor(`${to} dead tasks`, areDead, 600_000);
}

await send(
  cell,
  "payments",
  tasksOf(14, (index) => ({ id: `refund-${index}`, fails: "unknown", error: "the bank did not answer in 30 s" })),
);
await send(
  cell,
  "mails",
  tasksOf(320, (index) => ({
    id: `reminder-${index}`,
    key: `user-${index}@example.org`,
    runAt: Date.now() + 86_400_000,
  })),
);
await failHooks(0, FAILURES.first);

let isFeeding = true;
const feeding = (async (): Promise<void> => {
  for (let round = 0; isFeeding; round++, await Bun.sleep(500)) {
    const count = Math.round(60 + 25 * Math.sin(round / 16));
    const many = (name: string, share: number, ms: number) =>
      tasksOf(Math.round(count * share), (index) => ({ id: `${name}-${100 * round + index}`, ms }));
    await send(cell, "payments", many("payment", 1, 600));
    await send(cell, "webhooks", many("event", 0.3, 400));
    await send(cell, "mails", many("mail", 0.1, 900));
  }
})();
await Bun.sleep(CURVE_MS);

await tab.page.goto(node.url);
const failing = failHooks(FAILURES.first, FAILURES.all);
await shoot("failing-overview", "attempts in webhooks fail");
await failing;
await shoot("overview", "100,000 dead in webhooks");
await tab.go("topic", { name: "webhooks" });
await shoot("topic", "attempts failed");
await tab.go("failed");
await shoot("failed", "100,016 unresolved failures");
await tab.follow("Decide for each task");
await tab.page.getByLabel("Select refund-1", { exact: true }).check();
await tab.page.getByLabel("Select refund-2", { exact: true }).check();
await shoot("selection", "2 selected");
await tab.press("They did not: run 2");
await shoot("rerun", "none of them happened");
await tab.press("Back");
await tab.go("failed");
await tab.follow("Gone");
await shoot("group", "Next page");
await tab.press("Close tasks");
await shoot("close", "It happened");
await tab.press("Back");
await tab.go("list");
await shoot("lists", "reminder-");
await tab.go("list", { topic: "mails", state: "delayed", prefix: "reminder-1" });
await shoot("list", "Searched");
await tab.go("task", { id: "hook-1" });
await shoot("task", "Payload");
await tab.go("task", { id: ODD_ID });
await shoot("odd-task", "Payload");
await tab.go("task", { id: "reminder-7" });
await shoot("delayed-task", "Cancel task");
await tab.press("Run now");
await shoot("run-now", "Run it now");
await tab.press("Back");

await tab.go("failed");
await tab.press("Run again", tab.page.getByRole("listitem").filter({ hasText: "signature" }));
await tab.page.getByLabel("Your name").fill("Ada");
await tab.page.getByLabel("Tasks per second").fill("200");
await tab.press(/^Run [\d,]+ again$/, tab.dialog);
await shoot("progress", "failed again");
await tab.press(/Stop|Done/);

await tab.go("topic", { name: "mails" });
await tab.press("Pause");
await tab.page.getByLabel("Why?").fill("the mail server moves");
await tab.press("Pause it");
await tab.press("Done");
await send(cell, "mails", [{ id: "newsletter-1" }]);
await tab.go("task", { id: "newsletter-1" });
await shoot("waiting-task", "Cancel task");
await tab.go("");
await shoot("paused-overview", "Resume mails");
await cell.nodes[2]!.kill();
await shoot("trouble", "no answer");
await node.kill();
await shoot("lost", "Lost contact");
isFeeding = false;
await feeding;
