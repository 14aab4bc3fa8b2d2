/** Serves the dashboard's static files. They need no token, because they contain nothing about the cell. */
import type { Route } from "../http/route.ts";
import { PREACT_FILES } from "./preact-files.ts";
import script from "../../../../lib/dashboard/script.txt";
import style from "../../../../lib/dashboard/style.txt";

const SHELL = `<!doctype html>
<html lang="en">
  <head>
    <meta charset="utf-8">
    <meta name="viewport" content="width=device-width, initial-scale=1">
    <title>Vouch</title>
    <link rel="icon" href="icon.svg">
    <link rel="stylesheet" href="page.css">
    ${PREACT_FILES.map(([name]) => `<link rel="modulepreload" href="${name}">`).join("\n    ")}
    <script type="module" src="page.js"></script>
  </head>
  <body><noscript>This page needs JavaScript. The command <code>vouch status</code> does not.</noscript></body>
</html>
`;

const ICON = `<svg xmlns="http://www.w3.org/2000/svg" viewBox="0 0 24 24">
  <rect width="24" height="24" rx="6" fill="#3451d1"/>
  <path d="m6.5 10 4.5 7.5 6.5-11" fill="none" stroke="#fff" stroke-width="2.6" stroke-linecap="round" stroke-linejoin="round"/>
</svg>
`;

/** `minify` also shortens the names. The transpiler has that option of the bundler, although its type lacks it. */
const MINIFYING = { loader: "js", minifyWhitespace: true, minify: true } as const;

let compactScript: string | undefined;

/** The stored script is made to be read. A browser gets it minified. */
export function getCompactScript(): string {
  return (compactScript ??= new Bun.Transpiler(MINIFYING).transformSync(script));
}

function file(path: string, type: string, text: string | (() => string)): Route {
  return {
    path,
    access: "open",
    respond: () =>
      new Response(typeof text === "string" ? text : text(), { headers: { "content-type": `${type};charset=utf-8` } }),
  };
}

export const PAGE_ROUTES: readonly Route[] = [
  file("/", "text/html", SHELL),
  file("/page.js", "text/javascript", getCompactScript),
  ...PREACT_FILES.map(([name, text]) => file(`/${name}`, "text/javascript", text)),
  file("/page.css", "text/css", style),
  file("/icon.svg", "image/svg+xml", ICON),
];
