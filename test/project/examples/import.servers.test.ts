/** Starts examples/import with a small file, and watches its page in Chromium. */
import { expect, test } from "bun:test";
import { runHere } from "../../cli/run-here.ts";
import { openBrowser, Tab, WIDE } from "../../admin/dashboard/browser.ts";
import { ROOT } from "./follow-readme.ts";
import { BUN, NODEJS } from "../../support/nodejs/runtimes.ts";

const REPORT = "998 rows were imported, and 2 failed.";

test.each([
  ["Node.js", NODEJS],
  ["Bun", BUN],
])(
  "the page follows an import to its report, and says when its server has stopped, on %s [long]",
  async (_, { program }) => {
    const env = { ...process.env, ROWS: "1000", PORT: "0" };
    await using example = Bun.spawn([program, "examples/import/src/main.ts"], { cwd: ROOT, env });
    const printed = new TextDecoder().decode((await example.stdout.getReader().read()).value);
    const [page, node] = printed.match(/http:\S+/g)!;
    const act = async (...command: string[]) =>
      expect(await runHere([...command, "--node", node!])).toMatchObject({ code: 0 });
    await using browser = await openBrowser();
    await using tab = await Tab.open(await browser.newContext({ viewport: WIDE }), page);
    const bars = () =>
      tab.page.evaluate<number[]>("[...document.querySelectorAll('progress')].map((bar) => bar.value)");

    await tab.shows(REPORT);
    await tab.shows(/302.*Invalid email.*802.*the directory does not know/);
    expect(await tab.problems()).toEqual([]);

    await act("pause", "import-rows", "--why", "test");
    await tab.press("Import again");
    await tab.shows(/done.*rows\s*0 of 1,000.*waits for the last row/s);
    expect(await bars()).toEqual([1, 0]);
    await act("resume", "import-rows");
    await tab.shows(REPORT);
    expect([await bars(), tab.faults, tab.failedLoads]).toEqual([[1, 1], [], []]);

    example.kill("SIGINT");
    expect(await example.exited).toBe(0);
    await tab.shows("The server does not answer");
  },
);

test("the page says why a given file cannot be read [long]", async () => {
  const command = [process.execPath, "examples/import/src/main.ts", "package.json"];
  await using example = Bun.spawn(command, { cwd: ROOT, env: { ...process.env, PORT: "0" } });
  const printed = new TextDecoder().decode((await example.stdout.getReader().read()).value);
  await using browser = await openBrowser();
  await using tab = await Tab.open(await browser.newContext({ viewport: WIDE }), /http:\S+/.exec(printed)![0]);
  await tab.shows("The file cannot be imported: expected a header");
});
