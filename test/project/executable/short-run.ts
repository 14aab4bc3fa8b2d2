/** What each installed form of Vouch must pass: it serves its page, and runs once what a Node.js client sends twice. */
import assert from "node:assert/strict";
import { readFileSync } from "node:fs";
import { join } from "node:path";
import { $ } from "bun";
import { waitUntil } from "../../support/servers/processes.ts";

const ROOT = join(import.meta.dir, "../../..");
const WAIT_MS = 60_000;

/** The arguments of `vouch` that create the topic. */
export const CREATE_TOPIC = ["produce", "t", "--count", "1"];

const SEND = `
  import { createClient } from "vouch/client";
  const client = createClient({ node: process.argv[1] });
  const endsAt = Date.now() + ${WAIT_MS};
  for (const state of ["executed", "duplicate"]) {
    await client.send("t", { cents: 500 }, { id: "order-1" });
    while (!(await client.task("order-1")).records.some((record) => record.state === state)) {
      if (Date.now() > endsAt) throw new Error("no record is " + state);
      await new Promise((resolve) => setTimeout(resolve, 100));
    }
  }
  await client.close();
`;

export function shortTasks(effects: string): string {
  return `
    import { appendFileSync } from "node:fs";
    import { defineTasks } from "vouch";
    export default defineTasks<{ readonly cents: number }>({
      topic: "t",
      onUnknown: "park",
      onError: "retry",
      execute({ id, payload }) { appendFileSync(${JSON.stringify(effects)}, id + " " + payload.cents + "\\n"); },
    });
  `;
}

export interface ShortRun {
  /** The HTTP address of a node that runs `shortTasks`, after `CREATE_TOPIC`. It may still be starting. */
  readonly address: string;
  readonly effects: string;
  /** The folder whose `vouch/client` sends. */
  readonly project?: string;
}

export async function shortRun({ address, effects, project = ROOT }: ShortRun): Promise<void> {
  const url = `http://${address}`;
  const isReady = (): Promise<boolean> =>
    fetch(`${url}/readyz`).then(
      ({ ok }) => ok,
      () => false,
    );
  await waitUntil("the node is ready", isReady, WAIT_MS);
  assert.match(await (await fetch(url)).text(), /page\.js/);
  const script = await (await fetch(`${url}/page.js`)).text();
  const stored = readFileSync(join(ROOT, "lib/dashboard/script.txt"), "utf8");
  const minifying = { loader: "js", minifyWhitespace: true, minify: true } as const;
  const compact = new Bun.Transpiler(minifying).transformSync(stored);
  assert.ok(script === compact, "the page has another script");
  assert.match(await (await fetch(`${url}/preact.js`)).text(), / as render\b/);
  await $`node --input-type=module -e ${SEND} ${url}`.cwd(project);
  assert.deepEqual(readFileSync(effects, "utf8").match(/^order-.*/gm), ["order-1 500"]);
}
