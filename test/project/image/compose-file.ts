import { join } from "node:path";

export const PROJECT = join(import.meta.dir, "../../..");

export interface ComposeService {
  readonly profiles?: readonly string[];
  readonly image?: string;
  readonly restart?: string;
  readonly build?: { readonly context: string; readonly target: string };
  readonly command?: readonly string[];
  readonly working_dir?: string;
  readonly environment?: Readonly<Record<string, string | number>>;
  readonly ports?: readonly string[];
  readonly volumes?: readonly string[];
  readonly depends_on?: Readonly<Record<string, { readonly condition: string }>>;
  readonly stop_grace_period?: string;
  readonly healthcheck?: { readonly test: readonly string[] };
  readonly read_only?: boolean;
}

export interface ComposeFile {
  readonly services: Readonly<Record<string, ComposeService>>;
  readonly volumes: Readonly<Record<string, unknown>>;
}

export async function readCompose(): Promise<ComposeFile> {
  return Bun.YAML.parse(await Bun.file(join(PROJECT, "compose.yaml")).text()) as ComposeFile;
}

/** The services that `docker compose --profile …` starts. Without that flag, the profile is "". */
export function servicesOf(compose: ComposeFile, profile = ""): [string, ComposeService][] {
  return Object.entries(compose.services).filter(([, { profiles }]) => profiles?.includes(profile) ?? true);
}

export function nodeServices(compose: ComposeFile, profile = ""): [string, ComposeService][] {
  return servicesOf(compose, profile).filter(([, service]) => service.build !== undefined);
}

/** The commands that `test/project/image/main.ts` runs. Each node command of `compose.yaml` must be in this list. */
export const NODE_COMMANDS: readonly (readonly string[])[] = [["run", "/tasks/payments.ts"]];

export const HEALTH_CHECKS: readonly { readonly command: readonly string[]; readonly route: string }[] = [
  { command: ["/usr/local/bin/vouch", "health", "--ready"], route: "/readyz" },
  { command: ["/usr/local/bin/vouch", "health"], route: "/livez" },
  { command: ["bun", "run", "--no-env-file", "/vouch/node.ts", "health"], route: "/livez" },
];
