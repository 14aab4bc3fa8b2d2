import { mkdtempSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import type { ClusterServers } from "../../../support/cluster-servers.ts";
import type { AnyCase, CaseResult } from "./case.ts";
import { World } from "./world.ts";

export interface RunOptions {
  readonly small: boolean;
  /** If false, figures of speed are shown and not judged. */
  readonly timed?: boolean;
  readonly keep?: boolean;
  /** Replaces numbers of the case's size, such as `{ tasks: 100 }`. */
  readonly changes?: Readonly<Record<string, number>>;
  /** The path of the `node.ts` to test, which may belong to an older version. */
  readonly program?: string;
  readonly servers: () => Promise<ClusterServers>;
  readonly say: (message: string) => void;
  readonly onMeasured?: () => void;
}

/** Does not throw when the case fails: the result has the error. */
export async function runCase(one: AnyCase, options: RunOptions): Promise<CaseResult> {
  const folder = mkdtempSync(join(tmpdir(), `vouch-case-${one.name}-`));
  const result = await runIn(folder, one, options);
  const keeps = options.keep === true || !result.passed;
  if (!keeps) rmSync(folder, { recursive: true, force: true });
  return { ...result, folder: keeps ? folder : "" };
}

async function runIn(folder: string, one: AnyCase, options: RunOptions): Promise<Omit<CaseResult, "folder">> {
  const { name, title } = one;
  const small = options.small && one.small !== undefined;
  const { timed = true, changes = {}, program = "node.ts", servers, say, onMeasured } = options;
  const began = performance.now();
  await using world = new World({ folder, small, timed, program, servers, say, onMeasured });
  let error = "";
  try {
    await one.run(world, { ...(small ? one.small! : one.full), ...changes } as never);
  } catch (thrown) {
    error = thrown instanceof Error ? thrown.message : String(thrown);
    say(`${name} ended early: ${error}`);
    await world.noteTasks().catch(() => say("what became of its tasks cannot be said: the servers do not answer"));
  }
  const seconds = (performance.now() - began) / 1_000;
  const { findings, done } = world;
  const passed = error === "" && findings.length > 0 && findings.every(({ holds }) => holds);
  if (!passed) say(`${name} failed\n${world.lastLines()}`);
  return { name, title, done, findings, seconds, passed, error };
}
