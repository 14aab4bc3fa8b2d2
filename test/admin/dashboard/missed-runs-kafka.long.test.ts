/** Three nodes on Kafka miss the runs of a schedule. With SCREENSHOTS=FOLDER, this also saves pictures of the views. */
import { expect, test } from "bun:test";
import { existsSync, readFileSync } from "node:fs";
import { join } from "node:path";
import { LiveCell } from "../../system/e2e/harness/cell.ts";
import { openBrowser, Tab, WIDE } from "./browser.ts";

const ZONE = "Asia/Katmandu";

test("every missed run of five outages is found and done from the page, once each [long]", async () => {
  await using cell = await LiveCell.open({ modules: [join(import.meta.dir, "seconds-module.ts")], partitions: 3 });
  const file = join(cell.folder, "runs");
  const ran = (): number[] =>
    existsSync(file) ? (readFileSync(file, "utf8").match(/(?<=often:).+/g) ?? []).map(Date.parse) : [];
  const runsAgain = async (): Promise<void> => {
    const now = Date.now();
    await cell.waitFor("later runs", () => ran().some((ms) => ms > now + 1_000), 120_000);
  };
  await runsAgain();
  for (let pauses = 0; pauses < 4; pauses++) {
    await cell.ask("pause", cell.topic, "--why", "an outage");
    await Bun.sleep(4_000);
    await cell.ask("resume", cell.topic);
    await runsAgain();
  }
  await cell.drainCleanly();
  await Bun.sleep(3_000);
  await cell.restartAll();
  await cell.ready();
  const upMs = Date.now();
  await cell.waitFor("more than five later runs", () => ran().filter((ms) => ms > upMs).length > 8, 120_000);
  const firstMs = Math.min(...ran());
  const notRun = (): number[] => {
    const done = new Set(ran());
    const all = Array.from({ length: Math.floor((upMs - firstMs) / 1_000) + 4 }, (_, i) => firstMs + 1_000 * i);
    return all.filter((ms) => !done.has(ms));
  };
  const missed = notRun();
  expect(missed.filter((ms, i) => ms !== missed[i - 1]! + 1_000).length).toBeGreaterThanOrEqual(5);

  await using browser = await openBrowser();
  const context = await browser.newContext({ viewport: WIDE, timezoneId: ZONE });
  const [ada, bob] = [await Tab.open(context, cell.nodes[0]!.url), await Tab.open(context, cell.nodes[1]!.url)];
  const shows = (count: number): Promise<void> => ada.shows(`Missed: ${count} runs`, ada.page.locator(".scheduled"));
  const choiceOf = (tab: Tab, ms: number) => tab.dialog.locator(`.choice:has([datetime="${idTime(ms)}"])`).last();
  await shows(missed.length);
  await ada.page.locator(".scheduled").scrollIntoViewIfNeeded();
  await ada.picture("missed-overview");

  // Bob's dialog stays open, and so goes on offering the runs that Ada does.
  for (const tab of [bob, ada]) {
    await tab.page.bringToFront();
    await tab.press("Run missed");
    await tab.shows(`That is ${missed.length} runs`, tab.dialog);
  }
  const times = await ada.dialog.locator(".missed-runs time").all();
  expect(await Promise.all(times.map((time) => time.getAttribute("datetime")))).toEqual(missed.map(idTime).reverse());
  expect(await ada.problems()).toEqual([]);
  await ada.picture("missed-dialog");
  const shownTime = await choiceOf(ada, missed[1]!).locator("time").innerText();
  await choiceOf(ada, missed[0]!).click();
  await ada.confirm("Trigger it");
  await ada.shows("1 triggered", ada.dialog);
  await ada.press("Done");
  await shows(missed.length - 1);

  await ada.press("Run missed");
  await ada.dialog.getByLabel("The regular run of another past time").check();
  await ada.dialog.getByLabel("Its time").fill(shownTime);
  await ada.press("Show the tick");
  await ada.shows(`often:${idTime(missed[1]!)} is the tick`, ada.dialog);
  await ada.press("Trigger it");
  await ada.shows("1 triggered", ada.dialog);
  await ada.press("Done");
  await cell.waitFor("the two oldest runs", () => notRun().length === missed.length - 2);

  await ada.press("Run missed");
  for (const tab of [ada, bob]) await tab.dialog.getByLabel("All missed runs").check();
  await Promise.all([ada.confirm("Trigger it"), bob.confirm("Trigger it")]);
  for (const tab of [ada, bob]) await tab.dialog.getByRole("button", { name: "Done" }).waitFor();
  await ada.picture("missed-result");
  await ada.press("Done");
  await cell.waitFor("every missed run", () => notRun().length === 0);
  await ada.page.getByRole("button", { name: "Run missed" }).waitFor({ state: "detached" });
  await runsAgain();
  expect([ran().length - new Set(ran()).size, ada.faults, bob.faults]).toEqual([0, [], []]);
}, 600_000);

function idTime(ms: number): string {
  return new Date(ms).toISOString().replace(".000Z", "Z");
}
