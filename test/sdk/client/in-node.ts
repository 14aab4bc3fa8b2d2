/** Runs a program in real Node.js, with the client of `lib`. */
import { expect } from "bun:test";
import { join } from "node:path";

const ROOT = join(import.meta.dir, "../../..");
const CLIENT = JSON.stringify(join(ROOT, "lib/client.cjs"));

/** `program` has `createClient`, `SendError` and `require`. Returns what it returns. The process must end by itself. */
export async function runInNode(
  folder: string,
  format: "esm" | "cjs",
  program: string,
  environment: Readonly<Record<string, string>> = {},
): Promise<unknown> {
  const extension = format === "esm" ? "mjs" : "cjs";
  const head =
    format === "esm"
      ? `import { createClient, SendError } from ${CLIENT}; import { createRequire } from "node:module";
         const require = createRequire(import.meta.url);`
      : `const { createClient, SendError } = require(${CLIENT});`;
  const file = join(folder, `program.${extension}`);
  await Bun.write(
    file,
    `${head}\n(async () => { ${program} })().then((result) => console.log(JSON.stringify(result)));`,
  );
  const child = Bun.spawn(["node", file], {
    env: { ...process.env, ...environment, NODE_PATH: join(ROOT, "node_modules") },
    stderr: "pipe",
    timeout: 220_000,
  });
  const [out, errors, code] = await Promise.all([child.stdout.text(), child.stderr.text(), child.exited]);
  expect({ code, errors }).toEqual({ code: 0, errors: "" });
  return JSON.parse(out);
}
