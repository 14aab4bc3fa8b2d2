/** What a task's page and `vouch task` say first, about the tasks of a node that was killed once. */
import { afterAll, afterEach, beforeAll, expect, test } from "bun:test";
import type { TaskStory } from "../../../src/admin/api/task-story.ts";
import { Shell } from "../../cli/help/shell.ts";
import { TEST_TIMING } from "../../support/cluster-servers.ts";
import { until } from "../../support/until.ts";
import { openBrowser, Tab, WIDE } from "./browser.ts";

const TASKS = `import { defineTasks, FailedForGood, NothingHappened, OutcomeUnknown } from "vouch";

const base = { onUnknown: "park", onError: "retry", effectSettleMs: 0 };
let checks = 0;
export default [
  defineTasks({ ...base, topic: "mails", execute: () => new Promise(() => console.log("sending")) }),
  defineTasks({ ...base, topic: "syncs", coalesce: true, onError: "retry", onUnknown: "execute", execute() {} }),
  defineTasks({
    ...base,
    topic: "payments",
    retry: { attempts: 4, delaysMs: [3_600_000] },
    onError: "unknown",
    execute({ payload }) {
      if (payload.isDeclined) throw new FailedForGood("declined at 2030-01-01 00:00:00 UTC");
      if (payload.fails) throw new NothingHappened("HTTP 401");
    },
  }),
  defineTasks({
    ...base,
    topic: "refunds",
    order: "key", // so its task stays in place while the check is silent, and does not move between the checks
    retry: { attempts: 5, delaysMs: [1] },
    execute() {
      throw new OutcomeUnknown("the bank is silent");
    },
    check() {
      if (++checks <= 12) throw new Error("HTTP 503 for request r" + checks);
      return "executed";
    },
  }),
];
`;

const PAYLOAD = '{"to":"emma@example.com","n":12345678901234567890,"at":"2030-01-01 00:00:00 UTC"}';
const LONG_ID = `order-${"0123456789".repeat(15)}`;
/** The name of the topic `payments.later` is no state. */
const OTHER_STATES = /(?<!\.)\blater\b|delayed/i;

const opened = new AsyncDisposableStack();
const shell = opened.use(new Shell({ "tasks.ts": TASKS, "quick.json": JSON.stringify(TEST_TIMING) }));
let tab: Tab;

const produce = (topic: string, ...tasks: object[]): Promise<string> =>
  shell.run(`echo '${JSON.stringify(tasks)}' | vouch produce ${topic} --partitions 1`);
const told = async (id: string): Promise<string> => shell.run(`vouch task ${id}`);
const sentenceOf = (text: string): string => text.split("\n\n")[0]!.replaceAll(/\s+/g, " ");

async function open(id: string, state: TaskStory["state"], sentence: string | RegExp): Promise<void> {
  const story = async (): Promise<TaskStory> =>
    (await fetch(`http://${shell.httpAddress}/task/story?id=${id}`)).json() as Promise<TaskStory>;
  const isUnresolved = ["later", "dead", "parked"].includes(state);
  await until(() => story().then((found) => found.state === state && found.open.length > 0 === isUnresolved), {
    everyMs: 100,
  });
  await tab.go("task", { id });
  await tab.shows(sentence, tab.page.locator(".summary > :first-child"));
}

beforeAll(async () => {
  shell.environment["VOUCH_DATA_DIR"] = "data";
  await Promise.all([
    produce("mails", { id: "mail-1", text: PAYLOAD }),
    produce("syncs"),
    produce("payments"),
    produce("refunds"),
  ]);
  const run = "vouch run tasks.ts --single-node --check-backoff-ms 1";
  const killed = shell.start(`${run} --config quick.json`);
  await killed.prints(/sending/);
  await killed.stop("SIGKILL");
  shell.start(run);
  const [browser] = await Promise.all([openBrowser().then((each) => opened.use(each)), shell.untilReady()]);
  await produce("syncs", { key: "acme", value: {} }, { key: "acme", value: {} });
  await produce("refunds", { id: "refund-1", key: "anna", value: {} });
  await produce(
    "payments",
    { id: LONG_ID, value: { fails: true } },
    { id: "declined", value: { isDeclined: true } },
    { id: "planned", value: {}, runAt: "2100-01-01T00:00:00Z" },
  );
  const options = { viewport: WIDE, timezoneId: "Asia/Tokyo", permissions: ["clipboard-read"] };
  tab = await Tab.open(await browser.newContext(options), `http://${shell.httpAddress}`);
});
afterEach(() => expect([...tab.faults.splice(0), ...tab.failedLoads.splice(0)]).toEqual([]));
afterAll(() => opened.disposeAsync());

test("a task that waits for its next attempt is retrying, and nothing else [long]", async () => {
  await open(LONG_ID, "later", /^retrying after 1 failed attempt: it goes on by itself at [^U]+\.$/);
  await tab.shows("HTTP 401", tab.page.locator(".timeline"));
  expect(await tab.page.innerText("main")).not.toMatch(OTHER_STATES);
  expect(await tab.page.innerText("main")).not.toContain("UTC");
  expect(await tab.problems()).toEqual([]);
  const text = await told(LONG_ID);
  expect(sentenceOf(text)).toMatch(/: retrying after 1 failed attempt: it goes on by itself at .* UTC\.$/);
  expect(text.replaceAll(/^ {2}\| .*/gm, "")).not.toMatch(OTHER_STATES);
});

test("a dead task that had no effect says what to do, and running it again is the default", async () => {
  await open("declined", "dead", "dead, because its handler gave up: fix the cause and run it again, or close it.");
  expect(await tab.page.locator("main button.main").allInnerTexts()).toEqual([expect.stringMatching(/again/)]);
  await tab.shows("declined at 2030-01-01 00:00:00 UTC", tab.page.locator(".timeline code"));
});

test("a coalesced task is not called a duplicate", async () => {
  const sentence = "coalesced into a run with the same key and payload, so there is nothing to do.";
  await open("syncs:0:1", "duplicate", sentence);
  expect(await tab.page.innerText("main")).not.toMatch(/duplicate|UTC/i);
  expect(sentenceOf(await told("syncs:0:1"))).toBe(`syncs:0:1: ${sentence}`);
});

test("checks that fail alike have one entry, which opens to show them all", async () => {
  await open("refund-1", "checked", "executed, as its check has found, so there is nothing to do.");
  const entry = tab.page.locator(".timeline li").filter({ hasText: "gave no answer" });
  expect(await entry.count()).toBe(1);
  expect(await entry.locator("code:visible").allInnerTexts()).toEqual(["Error: HTTP 503 for request r12"]);
  await entry.getByText(/^12 checks since/).press("Enter");
  await entry.getByText("Error: HTTP 503 for request r1", { exact: true }).waitFor();
  expect(await tab.problems()).toEqual([]);
  const text = await told("refund-1");
  expect(text.match(/HTTP 503/g)).toHaveLength(1);
  expect(text).toMatch(/\(12\s+checks\s+since/);
});

test("each page has its times in the browser's zone, also in the node's sentences, and names that zone once", async () => {
  await open("planned", "later", "delayed: it starts by itself at 1 Jan 2100, 09:00:00.");
  const views = [
    ["task", { id: "planned" }, "1 Jan 2100, 09:00:00"],
    ["list", { topic: "payments", state: "delayed" }, "planned"],
    ["list", { topic: "syncs", state: "finished" }, "coalesced"],
    ["key", { key: "acme" }, /back to \d/],
    ["", {}, "payments"],
  ] as const;
  for (const [view, query, shown] of views) {
    await tab.go(view, query);
    await tab.shows(shown, tab.page.locator("main"));
    const text = await tab.page.innerText("body");
    expect(text).not.toMatch(/UTC|verdict|effectSettleMs/);
    expect(text.match(/Asia\/Tokyo/g)).toHaveLength(1);
  }
});

test("a mail that a kill has parked is interrupted, and neither answer is the default", async () => {
  const sentence =
    "interrupted, as by a crash of its node, and now parked: find out whether it had its effect, then close it or run it again.";
  await open("mail-1", "parked", sentence);
  expect(await tab.page.locator(".summary button").count()).toBe(2);
  expect(await tab.page.locator("main button.main").count()).toBe(0);
  expect(sentenceOf(await told("mail-1"))).toBe(`mail-1: ${sentence}`);
  expect(await tab.problems()).toEqual([]);
});

test("the payload follows the sentence, and the keyboard copies it as it was sent", async () => {
  await tab.shows("emma@example.com", tab.page.locator(".summary + section pre"));
  await tab.page.getByRole("button", { name: "Copy" }).press("Enter");
  await tab.shows("Copied");
  expect(await tab.page.evaluate("navigator.clipboard.readText()")).toBe(PAYLOAD);
});
