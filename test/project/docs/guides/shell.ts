/** Runs the shell blocks of docs/tasks, and a node for them to talk to. A test cell has no HTTP port. */
import type { NodeConfig } from "../../../../src/config/option-table.ts";
import { type Client, createClient } from "../../../../src/sdk/client/index.ts";
import { resolveTasks } from "../../../../src/tasks/loading/resolve.ts";
import { EmbeddedCell, LOCAL } from "../../../support/embedded-cell.ts";
import { VOUCH } from "../../../support/program.ts";

export interface GuideNode extends AsyncDisposable {
  readonly url: string;
  readonly cell: EmbeddedCell;
  readonly client: Client;
  /** Runs a shell block in the node's data folder. Its `vouch` asks this node. */
  readonly shell: (code: string, variables?: Readonly<Record<string, string>>) => Promise<string>;
}

/** Returns the output of a shell block, in which `vouch` is this repository's command. Throws if a line fails. */
export async function shell(code: string, cwd: string, variables: Readonly<Record<string, string>>): Promise<string> {
  const script = `vouch() { ${VOUCH.map((word) => `'${word}'`).join(" ")} "$@"; }\n${code}`;
  const env = { ...process.env, ...variables };
  const child = Bun.spawn(["sh", "-ec", script], { cwd, env, stdout: "pipe", stderr: "pipe" });
  const output = (await Promise.all([child.stdout.text(), child.stderr.text()])).join("");
  if ((await child.exited) !== 0) throw new Error(`${code}exited with ${child.exitCode}:\n${output}`);
  return output;
}

/** Starts one node in this process, in real time. `tasks` is a definition or a list. */
export async function startGuideNode(tasks: unknown, options: Partial<NodeConfig> = {}): Promise<GuideNode> {
  await using stack = new AsyncDisposableStack();
  const cell = stack.use(await EmbeddedCell.open());
  const node = await cell.start(resolveTasks([{ name: "guide", exported: tasks }]), { httpListen: LOCAL, ...options });
  const url = `http://${node.httpAddress}`;
  const client = createClient({ node: url });
  stack.defer(() => client.close());
  const owned = stack.move();
  return {
    url,
    cell,
    client,
    shell: (code, variables) => shell(code, cell.path, { VOUCH_NODE: url, ...variables }),
    [Symbol.asyncDispose]: () => owned.disposeAsync(),
  };
}
