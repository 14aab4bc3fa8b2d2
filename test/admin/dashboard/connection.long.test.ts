/** The page and its node: the token, a proxy, a hidden tab, and a node that stops answering. */
import { afterAll, beforeAll, expect, test } from "bun:test";
import { join } from "node:path";
import type { Browser } from "playwright-core";
import type { LiveCell } from "../../system/e2e/harness/cell.ts";
import { waitUntil } from "../../support/servers/processes.ts";
import { vouch } from "../../support/vouch-command.ts";
import { openBrowser, Tab, WIDE } from "./browser.ts";
import { openShop, send, tasksOf } from "./shop.ts";

const ONE_NODE = {
  embedded: true,
  nodes: 1,
  plainTopicNames: true,
  defaultTiming: true,
  options: { singleNode: true },
};

let browser: Browser;
beforeAll(async () => {
  browser = await openBrowser();
});
afterAll(() => browser.close());

async function openTab(url: string): Promise<Tab> {
  return Tab.open(await browser.newContext({ viewport: WIDE }), url);
}

/** Serves the cell's node below `/vouch/`, and counts the streams of events that are open. */
function proxyOf(cell: LiveCell): { readonly url: string; streams(): number } & Disposable {
  let streams = 0;
  const server = Bun.serve({
    hostname: "127.0.0.1",
    port: 0,
    fetch({ url, signal }) {
      const { pathname, search } = new URL(url);
      if (!pathname.startsWith("/vouch/")) return new Response(null, { status: 404 });
      if (pathname === "/vouch/events") {
        streams++;
        signal.addEventListener("abort", () => streams--);
      }
      const headers = { "x-forwarded-for": "127.0.0.1" };
      return fetch(`${cell.nodes[0]!.url}${pathname.slice("/vouch".length)}${search}`, { headers, signal });
    },
  });
  return { url: `${server.url.href}vouch/`, streams: () => streams, [Symbol.dispose]: () => void server.stop(true) };
}

test("the page asks for the token, sends it only in a header, and keeps it only for the tab", async () => {
  const token = "a-token-for-this-test-0123456789";
  await using cell = await openShop({ ...ONE_NODE, nodes: 0 });
  const adminTokenFile = join(cell.folder, "token");
  await Bun.write(adminTokenFile, `${token}\n`);
  const node = await cell.startNode({ options: { adminTokenFile } });
  await cell.waitFor("a node that is ready", async () => (await node.readyz()).code === 200);
  await send(cell, "webhooks", [{ id: "hook-1", error: "gone", secret: "in the payload" }]);

  await using tab = await openTab(`${node.url}/#/task?id=hook-1`);
  const urls: string[] = [];
  tab.page.on("request", (request) => urls.push(request.url()));
  await tab.page.getByLabel("Admin token").fill("another-token-0123456789");
  await tab.press("Open");
  await tab.shows("did not accept");
  expect(await tab.problems()).toEqual([]);
  await tab.page.getByLabel("Admin token").fill(token);
  await tab.press("Open");
  await tab.shows("in the payload");

  cell.fixHandlers();
  await tab.page.reload();
  await tab.press("Run again");
  await tab.page.getByLabel("Your name").fill("Ada");
  await tab.press("Run it again");
  await tab.shows("1 ran", tab.dialog);
  expect(cell.effectsOf("hook-1")).toHaveLength(1);

  const kept = JSON.stringify(await tab.page.context().storageState());
  expect([...urls, kept].filter((text) => text.includes(token))).toEqual([]);
  await using another = await Tab.open(tab.page.context(), node.url);
  await another.shows("This node needs its token");
  expect([...tab.faults, ...tab.failedLoads.filter((text) => !text.includes("403"))]).toEqual([]);
});

test("behind a proxy with basic authentication, an operator enters the password once, then the token, and acts", async () => {
  const token = "a-token-for-this-test-0123456789";
  await using cell = await openShop({ ...ONE_NODE, nodes: 0 });
  const adminTokenFile = join(cell.folder, "token");
  await Bun.write(adminTokenFile, token);
  const node = await cell.startNode({ options: { adminTokenFile } });
  await cell.waitFor("a node that is ready", async () => (await node.readyz()).code === 200);
  const challenged: string[] = [];
  using proxy = Bun.serve({
    hostname: "127.0.0.1",
    port: 0,
    fetch({ url, method, headers, body, signal }) {
      const { pathname, search } = new URL(url);
      if (headers.get("authorization") === `Basic ${btoa("ops:secret")}`)
        return fetch(node.url + pathname + search, { method, headers, body, signal, decompress: false });
      challenged.push(pathname);
      return new Response(null, { status: 401, headers: { "www-authenticate": 'Basic realm="ops"' } });
    },
  });
  const context = await browser.newContext({ httpCredentials: { username: "ops", password: "secret" } });
  await using tab = await Tab.open(context, `${proxy.url.href}#/topic?name=payments`);
  await tab.page.getByLabel("Admin token").fill(token);
  await tab.press("Open");
  await tab.press("Trigger");
  await tab.dialog.getByLabel("An extra run").check();
  await tab.page.getByLabel("Your name").fill("Ada");
  await tab.press("Trigger it");
  await tab.shows("1 triggered", tab.dialog);
  expect(challenged).toEqual(["/"]);

  await using bookmarked = await openTab(`http://ops:secret@${proxy.url.host}/`);
  await bookmarked.shows("This node needs its token");
});

test("after a deploy with a bug, the headline shows the error without a click", async () => {
  await using cell = await openShop(ONE_NODE);
  await send(
    cell,
    "payments",
    tasksOf(60, (index) => ({ id: `p-${index}`, error: "no column iban" })),
  );
  await using tab = await openTab(cell.nodes[0]!.url);
  await tab.shows("no column iban", tab.page.locator(".health details[open]"));
});

test("a task whose node was killed during its run is in doubt, and does not wait", async () => {
  const options = { effectSettleMs: 60_000 };
  await using cell = await openShop({ ...ONE_NODE, topics: ["payments"], nodes: 3, options });
  await send(
    cell,
    "payments",
    tasksOf(3, (index) => ({ id: `p-${index}`, ms: 60_000 })),
  );
  await cell.started(3);
  const [victim] = await cell.followers();
  await using tab = await openTab((await cell.leader()).url);
  const [partition] = (await cell.owners()).get(victim!.name)!;
  await victim!.kill();
  await tab.go("task", { id: `p-${partition}` });
  expect(await tab.page.textContent(".task-headline b")).toBe("in doubt");
});

test("with the read token, the page shows keys, payloads and progress, and searches, but offers no action", async () => {
  await using cell = await openShop({ ...ONE_NODE, nodes: 0 });
  const options = { adminTokenFile: join(cell.folder, "admin"), readTokenFile: join(cell.folder, "read") };
  await Bun.write(options.adminTokenFile, "admin-0123456789abcdef");
  await Bun.write(options.readTokenFile, "read-0123456789abcdef");
  const node = await cell.startNode({ options });
  await cell.waitFor("a node that is ready", async () => (await node.readyz()).code === 200);
  await send(cell, "payments", [
    { id: "dead", key: "ines", error: "gone", secret: "in the payload" },
    { id: "later", key: "ines", runAt: Date.now() + 86_400_000 },
    { id: "export", key: "ines", report: { pages: 40, waitsAfter: [30] } },
  ]);
  await using tab = await openTab(node.url);
  await tab.page.getByLabel("read token").fill("read-0123456789abcdef");
  await tab.press("Open");
  await tab.shows("this tab has the read token");
  for (const [view, query, text] of [
    ["task", { id: "dead" }, "in the payload"],
    ["task", { id: "export" }, "75 % page 30 of 40"],
    ["list", {}, /ines.*75 %.*later/],
    ["key", { key: "ines" }, "export"],
    ["failed", {}, "gone"],
    ["topic", { name: "payments" }, "leap-day"],
  ] as const) {
    await tab.go(view, query);
    await tab.shows(text, tab.page.locator("main"));
    const actions = tab.page.locator("main button", { hasNotText: /^(Search|Copy|\d+ h$)/ });
    expect(await actions.allInnerTexts()).toEqual([]);
    expect(await tab.problems()).toEqual([]);
  }
  expect(tab.faults).toEqual([]);
});

test("a reader's copied command has the token's flag, and the reader signs out to act", async () => {
  await using cell = await openShop({ ...ONE_NODE, nodes: 0 });
  const options = { adminTokenFile: join(cell.folder, "admin"), readTokenFile: join(cell.folder, "read") };
  await Bun.write(options.adminTokenFile, "admin-0123456789abcdef");
  await Bun.write(options.readTokenFile, "read-0123456789abcdef");
  const node = await cell.startNode({ options });
  await cell.waitFor("a node that is ready", async () => (await node.readyz()).code === 200);
  await using tab = await openTab(node.url);
  const signIn = async (token: string): Promise<void> => {
    await tab.page.getByLabel("read token").fill(token);
    await tab.press("Open");
  };
  await signIn("read-0123456789abcdef");
  await tab.shows("this tab has the read token");
  await tab.picture("reader");
  await tab.go("topic", { name: "webhooks" });
  await tab.shows(/^0 tasks ended/, tab.page.locator(".legend"));
  const { x, y, width } = (await tab.page.getByRole("slider").boundingBox())!;
  await tab.page.mouse.move(x + width / 10, y + 20);
  await tab.page.mouse.down();
  await tab.page.mouse.move(x + width + 10, y + 20, { steps: 3 });
  await tab.page.mouse.up();
  const [, ...argv] = (await tab.page.locator(".replay-offer code").innerText()).split(" ");
  expect(argv).toContain("TOKEN_FILE");
  expect(await vouch(argv.map((word) => (word === "TOKEN_FILE" ? options.adminTokenFile : word)))).toMatchObject({
    code: 0,
  });
  await tab.press("Sign out");
  await tab.shows("This node needs its token");
  expect(await tab.page.evaluate<string>("JSON.stringify(sessionStorage)")).not.toContain("0123456789");
  await signIn("admin-0123456789abcdef");
  await tab.page.getByRole("button", { name: "Pause" }).first().waitFor();
  expect(tab.faults).toEqual([]);
});

test("behind a proxy, the page of a node on loopback says why it gets no answer, and asks for no token", async () => {
  await using cell = await openShop(ONE_NODE);
  using proxy = proxyOf(cell);
  await using tab = await openTab(proxy.url);
  await tab.shows(/answers only callers on its own machine: the request came through a proxy/);
  expect(await tab.page.getByLabel("Admin token").count()).toBe(0);
});

test("behind a proxy's prefix the page works, says why it may not act, and streams only while visible", async () => {
  const open = { insecure: true, httpListen: { host: "0.0.0.0", port: 0 }, advertiseHost: "127.0.0.1" };
  await using cell = await openShop({ ...ONE_NODE, options: { ...ONE_NODE.options, ...open } });
  using proxy = proxyOf(cell);
  await send(cell, "webhooks", [{ id: "hook-1", error: "gone", secret: "in the payload" }]);
  await using tab = await openTab(proxy.url);
  await tab.follow("1 dead");
  await tab.follow("gone");
  await tab.follow("hook-1");
  await tab.shows("The payload needs a token");
  await tab.shows(/not act: .*--admin-token-file/);
  expect(await tab.page.locator("main button:enabled").count()).toBe(0);
  expect(await tab.problems()).toEqual([]);

  // A headless browser never hides a tab.
  const hide = (isHidden: boolean): Promise<unknown> =>
    tab.page.evaluate(`Object.defineProperty(document, "hidden", { value: ${isHidden}, configurable: true });
      document.dispatchEvent(new Event("visibilitychange"))`);
  expect(proxy.streams()).toBe(1);
  await hide(true);
  await waitUntil("the end of the stream", () => proxy.streams() === 0, 30_000);
  await hide(false);
  await waitUntil("a new stream", () => proxy.streams() === 1, 30_000);

  await tab.go("nothing");
  await tab.shows("No such view");
  await tab.go("topic", { name: "__proto__" });
  await tab.shows("No such topic");
  expect([...tab.faults, ...tab.failedLoads]).toEqual([]);
});

test("a node freezes with its connections open: the page says so, and goes on when the node does", async () => {
  await using cell = await openShop(ONE_NODE);
  await using tab = await openTab(cell.nodes[0]!.url);
  await tab.shows("Live from n1");
  cell.nodes[0]!.pause();
  await tab.shows("Lost contact with n1");
  cell.nodes[0]!.continue();
  await tab.shows("Live from n1");
  expect(tab.faults).toEqual([]);
});

test("a slow rerun is stopped, a second one breaks off with its node, and a third runs the rest", async () => {
  await using cell = await openShop(ONE_NODE);
  const tasks = tasksOf(200, (index) => ({ id: `hook-${index}`, error: "gone" }));
  await send(cell, "webhooks", tasks);
  await using tab = await openTab(`${cell.nodes[0]!.url}/#/failed`);
  await tab.shows("200 unresolved failures");
  cell.fixHandlers();
  const rerun = async (rate: string): Promise<void> => {
    await tab.press("Run again");
    if (tab.actions.length === 0) await tab.page.getByLabel("Your name").fill("Ada");
    await tab.page.getByLabel("Tasks per second").fill(rate);
    await tab.dialog.getByRole("button", { name: /^Run/ }).dblclick();
    await tab.shows(/\d+ ran/, tab.dialog);
  };

  await rerun("2");
  expect(await tab.dialog.getByRole("progressbar").getAttribute("max")).toBe("200");
  await tab.press("Stop");
  await tab.press("Done");
  await rerun("2");
  await cell.nodes[0]!.kill();
  await tab.shows("safe to do this again", tab.dialog);
  await tab.press("Done");
  await cell.restartAll();
  await rerun("");
  await tab.press("Done");
  await tab.shows("No task is dead or parked");
  expect(tab.actions).toHaveLength(3);
  expect(tasks.filter(({ id }) => cell.effectsOf(id).length !== 1)).toEqual([]);
  expect(tab.faults).toEqual([]);
});
