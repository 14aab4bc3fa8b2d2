import { expect, test } from "bun:test";
import packageJson from "../../../package.json" with { type: "json" };
import { pageTexts } from "../../../scripts/generate/dashboard.ts";
import { openHttp } from "../../../src/node/operations/http/server.ts";
import { NodeMetrics } from "../../../src/node/operations/metrics/metrics.ts";
import { PAGE_ROUTES } from "../../../src/node/operations/dashboard/routes.ts";
import { vitals } from "../api/node-fixture.ts";

test("the files of the page are up to date; if not: npm run generate", async () => {
  for (const [path, text] of await pageTexts()) expect((await Bun.file(path).text()) === text, path).toBe(true);
});

test("the page's script has no copy of Preact, and each script imports only files of the page", async () => {
  const listen = { host: "127.0.0.1", port: 0 };
  const metrics = new NodeMetrics(vitals());
  await using server = openHttp({ listen, status: () => null, metrics, routes: PAGE_ROUTES });
  const imports: Record<string, string[]> = {};
  for (const { path } of PAGE_ROUTES.filter(({ path }) => path.endsWith(".js"))) {
    const script = await (await fetch(`http://127.0.0.1:${server.port}${path}`)).text();
    imports[path] = [
      ...new Set(new Bun.Transpiler({ loader: "js" }).scanImports(script).map(({ path }) => path)),
    ].sort();
  }
  expect(imports).toEqual({
    "/page.js": ["./preact-hooks.js", "./preact.js"],
    "/preact.js": [],
    "/preact-hooks.js": ["./preact.js"],
  });
});

test("the page is type-checked against the Preact that it runs with", () => {
  expect(packageJson.dependencies["vouch-preact"]).toBe(`npm:preact@${packageJson.devDependencies.preact}`);
});

test("the shell names each file by a relative path, and all of them have less than 150 KB", async () => {
  const listen = { host: "127.0.0.1", port: 0 };
  await using server = openHttp({
    listen,
    status: () => null,
    metrics: new NodeMetrics(vitals()),
    routes: PAGE_ROUTES,
  });
  const get = (path: string): Promise<Response> => fetch(`http://127.0.0.1:${server.port}/${path}`);
  const shell = await (await get("")).text();
  const named = [...shell.matchAll(/(?:src|href)="([^"]*)"/g)].map(([, path]) => path!);
  expect(["", ...named].map((path) => `/${path}`).toSorted()).toEqual(PAGE_ROUTES.map(({ path }) => path).toSorted());
  const files = await Promise.all(named.map(get));
  expect(files.map(({ status }) => status)).toEqual(named.map(() => 200));
  const sizes = await Promise.all(files.map(async (file) => (await file.bytes()).length));
  expect(sizes.reduce((sum, size) => sum + size, shell.length)).toBeLessThan(150_000);
});
