/** Runs a task module with `vouch run`, in the folder of an embedded cell. */
import { join } from "node:path";
import type { EmbeddedCell } from "../../support/embedded-cell.ts";
import { VOUCH } from "../../support/program.ts";
import { freePort, waitUntil } from "../../support/servers/processes.ts";
import { BUN } from "../../support/nodejs/runtimes.ts";

/** `files` must have `tasks.ts`. `shell` is a script that starts the node with `exec "$@"`. */
export async function runModule(
  { path }: EmbeddedCell,
  files: Record<string, string>,
  shell = 'exec "$@"',
  runtime = BUN,
) {
  for (const [name, text] of Object.entries(files)) await Bun.write(join(path, name), text);
  const address = `127.0.0.1:${await freePort()}`;
  const flags = `--single-node --start-at earliest --effect-settle-ms 0 --peer-listen 127.0.0.1:0 --http-listen ${address}`;
  const node = Bun.spawn(
    ["sh", "-c", shell, "sh", ...runtime.vouch, "run", join(path, "tasks.ts"), "--data-dir", path, ...flags.split(" ")],
    {
      cwd: path,
      stderr: Bun.file(join(path, "log")),
    },
  );
  const read = (name: string): Promise<string> =>
    Bun.file(join(path, name))
      .text()
      .catch(() => "");
  return {
    read,
    address,
    exited: node.exited,
    command: (...argv: string[]): Promise<string> => Bun.$`${VOUCH} ${argv} --node ${address}`.cwd(path).text(),
    /** Waits until a file of the folder has `count` times the `text`. Fails if the node has exited. */
    async waitFor(name: string, text: string, count = 1): Promise<void> {
      const isOver = async () => node.exitCode !== null || (await read(name)).split(text).length > count;
      await waitUntil(`${count} times "${text}" in ${name}`, isOver, 60_000);
      if (node.exitCode !== null) throw new Error(`the node has exited with ${node.exitCode}:\n${await read("log")}`);
    },
    async [Symbol.asyncDispose](): Promise<void> {
      node.kill();
      await node.exited;
    },
  };
}
