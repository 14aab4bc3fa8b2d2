import { join } from "node:path";
import type { RehearsalReport } from "../../../../src/cli/rehearse/report.ts";
import { VOUCH } from "../../../support/program.ts";
import { temporaryFolder } from "../../../support/servers/processes.ts";
import { Provider } from "./provider.ts";
import { BARE_ENVIRONMENT } from "../../../support/environment.ts";

export const ROOT = join(import.meta.dir, "../../../..");
export const CHECKS = join(import.meta.dir, "checks.ts");
export const PAYLOAD = ["--payload", '{"account":"anna"}'];
export const QUICK = ["--effect-settle-ms", "500", "--later-ms", "200"];

export interface Rehearsed {
  readonly code: number;
  readonly out: string;
  readonly err: string;
  readonly booked: readonly string[];
}

export interface Surroundings {
  readonly vouch?: readonly string[];
  readonly environment?: Readonly<Record<string, string>>;
  readonly files?: Readonly<Record<string, string>>;
}

/** Runs the command in an empty folder, beside a provider of its own. */
export async function rehearse(argv: readonly string[], more: Surroundings = {}): Promise<Rehearsed> {
  await using provider = new Provider();
  await using folder = await temporaryFolder("vouch-rehearse");
  for (const [name, text] of Object.entries(more.files ?? {})) await Bun.write(join(folder.path, name), text);
  const child = Bun.spawn([...(more.vouch ?? VOUCH), "rehearse", ...argv], {
    cwd: folder.path,
    env: { ...BARE_ENVIRONMENT, PROVIDER_URL: provider.url, ...more.environment },
    stdio: ["ignore", "pipe", "pipe"],
  });
  const [code, out, err] = await Promise.all([child.exited, child.stdout.text(), child.stderr.text()]);
  return { code, out, err, booked: provider.booked };
}

/** The exit code, the verdict, and the kinds of the findings. */
export function verdictOf({ code, out, err }: Rehearsed): readonly (number | string)[] {
  if (out === "") return [code, err];
  const { verdict, samples } = JSON.parse(out) as RehearsalReport;
  return [code, verdict, ...new Set(samples.flatMap(({ findings }) => findings.map(({ kind }) => kind)).sort())];
}
