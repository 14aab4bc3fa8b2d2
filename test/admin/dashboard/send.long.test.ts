/** The form of `vouch dev`. With SCREENSHOTS=FOLDER, this also saves pictures of it. */
import { expect, test } from "bun:test";
import { PAYMENTS, Project } from "../../cli/dev/project.ts";
import { NARROW, openBrowser, Tab, WIDE } from "./browser.ts";

test("a task from the form runs and shows, also as a duplicate, delayed, dead, and after a restart", async () => {
  await using project = new Project();
  const decode = 'decode: ({ value }) => (appendFileSync("values", value + "\\n"), JSON.parse(value)),';
  project.write("payments.ts", PAYMENTS.replace("retry:", `${decode}\nretry:`));
  const dev = project.dev();
  await using browser = await openBrowser();
  await dev.next("Ctrl-C stops");
  await using tab = await Tab.open(await browser.newContext({ viewport: WIDE }), dev.url);
  const { page } = tab;
  const picture = async (name: string): Promise<void> => {
    const folder = process.env["SCREENSHOTS"];
    if (folder !== undefined) await page.screenshot({ path: `${folder}/send-${name}.png`, fullPage: true });
  };
  const send = async (id: string, payload: string, delay = ""): Promise<void> => {
    await page.getByLabel("Task id", { exact: true }).fill(id);
    await page.getByLabel("Payload").fill(payload);
    await page.getByLabel("Delay").fill(delay);
    await tab.press("Send");
  };
  const timeline = page.locator(".timeline");

  await tab.follow("Send a task");
  await send("order-1", '{ "account": ');
  await tab.shows("The payload is not JSON", page.getByRole("alert"));
  expect(await tab.problems()).toEqual([]);
  await send("order-1", '{\n  "account": 12345678901234567891,\n  "note": "two  words"\n}');
  await tab.shows("executed by dev", timeline);
  expect(project.lines("values")).toEqual(['{"account":12345678901234567891,"note":"two  words"}']);
  await tab.go("list");
  await tab.shows("order-1", page.locator("main table"));
  expect(await tab.problems()).toEqual([]);
  await tab.follow("Overview");
  await tab.follow("Send a task");
  await tab.press("Send");
  await tab.shows("duplicate", timeline);
  await picture("duplicate");

  await send("<b>order-2</b>", '{"refuses":"no such account"}');
  await tab.shows("no such account", page.locator("pre"));
  await tab.shows("Stored as <b>order-2</b>");
  expect(await tab.problems()).toEqual([]);

  // The second click comes after the node's answer, as a slow hand's does.
  await page.getByLabel("Task id", { exact: true }).fill("");
  await page.getByLabel("Payload").fill("{}");
  await page.getByRole("button", { name: "Send" }).click();
  await tab.shows("Stored as task-");
  const spareId = await page.locator(".notice .id").innerText();
  await page.mouse.down({ clickCount: 2 });
  await page.mouse.up({ clickCount: 2 });
  await tab.shows("executed by dev", timeline);

  await page.getByLabel("Payload").fill('{"by":"keyboard"}');
  await page.getByLabel("Task id", { exact: true }).focus();
  const answered = page.waitForResponse("**/tasks");
  await page.keyboard.down("Enter");
  await answered;
  await page.keyboard.down("Enter"); // held down
  await page.keyboard.up("Enter");
  await page.keyboard.press("Enter");
  await page.locator(".notice .id").filter({ hasNotText: spareId }).waitFor();
  const secondId = await page.locator(".notice .id").innerText();
  await tab.shows("executed by dev", timeline);

  await send("", "{}", "7200");
  await tab.shows("Due in 2 h");
  await page.setViewportSize(NARROW);
  await page.emulateMedia({ colorScheme: "dark" });
  await picture("delayed");
  expect([...tab.faults, ...tab.failedLoads]).toEqual([]);

  project.write("lib/version.ts", "export const version = ;");
  await tab.shows("Lost contact");
  expect(await page.getByRole("button", { name: "Send" }).isDisabled()).toBe(true);
  project.write("lib/version.ts", 'export const version = "v2";');
  await send("order-3", "{}");
  await tab.shows("executed by dev", timeline);
  expect(project.lines("paid")).toEqual(["order-1 v1", `${spareId} v1`, `${secondId} v1`, "order-3 v2"]);
  expect(tab.faults).toEqual([]);
});
