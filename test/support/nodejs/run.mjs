/**
 * `node run.mjs run MODULE… FLAG…`: what `vouch run` does, with the public `runWorker` of the package in Node.js. So
 * tests and benchmarks start such a node as they start any other.
 */
import { readFileSync } from "node:fs";
import { registerHooks } from "node:module";
import { runWorker } from "vouch";

// Some task modules of the tests import the sources. A user's module gets the package's classes.
registerHooks({
  resolve: (name, context, next) => next(name.endsWith("/src/definitions.ts") ? "vouch" : name, context),
});

const [modules, ...flags] = process.argv.slice(3).join("\0").split("\0--");
const options = {};
for (const [flag, value] of flags.map((each) => each.split(/[\0=](.*)/s))) {
  const key = flag.replace(/-(.)/g, (_, letter) => letter.toUpperCase());
  if (key === "config") Object.assign(options, JSON.parse(readFileSync(value, "utf8")));
  else options[key] = value === undefined || (/^\d+$/.test(value) ? Number(value) : value);
}
const importAll = () => Promise.all(modules.split("\0").map(async (file) => (await import(file)).default));

await runWorker(async () => (await importAll()).flat(), options);
