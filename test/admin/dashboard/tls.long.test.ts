import { expect, test } from "bun:test";
import { createHash, X509Certificate } from "node:crypto";
import { EmbeddedCell, LOCAL, tasksOf } from "../../support/embedded-cell.ts";
import { newAuthority } from "../../support/certificates.ts";
import { openBrowser, Tab, WIDE } from "./browser.ts";

test("over TLS, the page is live and pauses a topic", async () => {
  await using cell = await EmbeddedCell.open();
  await cell.produce("orders", []);
  const { certFile: httpCertFile, keyFile: httpKeyFile } = await (await newAuthority(cell.path)).issue("a");
  const node = await cell.start(tasksOf(), { httpListen: LOCAL, httpCertFile, httpKeyFile });
  const key = new X509Certificate(await Bun.file(httpCertFile).text()).publicKey.export({
    type: "spki",
    format: "der",
  });
  await using browser = await openBrowser([
    `--ignore-certificate-errors-spki-list=${createHash("sha256").update(key).digest("base64")}`,
  ]);
  await using tab = await Tab.open(await browser.newContext({ viewport: WIDE }), `https://${node.httpAddress}`);
  await tab.shows("Live from a");
  await tab.go("topic", { name: "orders" });
  await tab.press("Pause");
  for (const field of await tab.dialog.getByRole("textbox").all()) await field.fill("Ada");
  await tab.page.keyboard.press("Enter");
  await tab.shows(/Ada paused /);
  expect([tab.faults, tab.failedLoads]).toEqual([[], []]);
});
