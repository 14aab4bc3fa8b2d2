/**
 * Bundles `src/admin/dashboard` into the script and the style sheet that a node serves. The results are in git, because Vouch
 * runs from its sources without a build step, and a bundled program has no sources. Preact is not part of the bundle.
 */
import { join } from "node:path";
import { withRelativeImports } from "../../src/node/operations/dashboard/preact-files.ts";

const ROOT = join(import.meta.dir, "../..");
const GENERATED_NOTICE = "Made from src/admin/dashboard by `npm run generate`; do not edit it here.";
const JSX_IMPORT = `import { createElement, Fragment as JsxFragment } from "preact";
var bareElement = (type, ...children) => createElement(type, null, ...children);`;
const JSX_PRAGMAS = "/** @jsxRuntime classic @jsx createElement @jsxFrag JsxFragment */";

/**
 * Calls of `createElement` need no key "children", which makes the served script much smaller. Only a pragma overrules
 * the `jsx` of tsconfig.json, which the type check needs.
 */
const CLASSIC_JSX: Bun.BunPlugin = {
  name: "classic JSX",
  setup(build) {
    build.onLoad({ filter: /\.tsx$/ }, async ({ path }) => ({
      contents: `${JSX_PRAGMAS}\n${await Bun.file(path).text()}`,
      loader: "tsx",
    }));
  },
};

/** Returns the content of each generated file, by its path. */
export async function pageTexts(): Promise<Map<string, string>> {
  // Remove the bundler's comments with the paths of the sources, because they depend on the working directory.
  const script = withRelativeImports(shortened(await bundled("main.tsx", { minify: false }))).replace(
    /^\/\/ .*\n/gm,
    "",
  );
  const style = await bundled("styles/page.css", { minify: true });
  return new Map([
    [join(ROOT, "lib/dashboard/script.txt"), `/* ${GENERATED_NOTICE} */\n${script.replaceAll("/* @__PURE__ */ ", "")}`],
    [join(ROOT, "lib/dashboard/style.txt"), `/* ${GENERATED_NOTICE} */\n${style}`],
  ]);
}

/**
 * Saves what the minifier leaves: the `null` of each element without attributes, the import of Preact's hooks that each
 * source file has, and the words `const` and `function`. The functions come first, because they are no longer hoisted.
 */
function shortened(script: string): string {
  const hookImport = /^import \{ (.*) \} from "preact\/hooks";\n/gm;
  const names = [...script.matchAll(hookImport)].flatMap(([, some]) => some!.split(", "));
  const hooks = new Set(names.map((name) => name.split(" as ")[0]!));
  // The bundler has numbered them: `useState as useState2`.
  const numbered = new RegExp(`\\b(${[...hooks].join("|")})\\d+\\b`, "g");
  const rest = script
    .replace(hookImport, "")
    .replace(numbered, "$1")
    .replace(/\bcreateElement\(("\w+"|[A-Z]\w*), null\b/g, "bareElement($1")
    .replace(/^( *(?:for (?:await )?\()?)const /gm, "$1let ");
  const declaration = /^(async )?function (\w+)(\([^]*?\)) (\{$[^]*?^\})\n/gm;
  const arrows = [...rest.matchAll(declaration)].map(
    ([, async = "", name, parameters, body]) => `let ${name} = ${async}${parameters} => ${body};\n`,
  );
  return `import { ${[...hooks].join(", ")} } from "preact/hooks";\n${arrows.join("")}${rest.replace(declaration, "")}`;
}

async function bundled(entry: string, { minify }: { readonly minify: boolean }): Promise<string> {
  const { outputs } = await Bun.build({
    entrypoints: [join(ROOT, "src/admin/dashboard", entry)],
    target: "browser",
    packages: "external",
    minify,
    plugins: [CLASSIC_JSX],
    ...(entry.endsWith(".tsx") && { banner: JSX_IMPORT }),
  });
  return outputs[0]!.text();
}
