/** Builds images without a container engine and without an image registry. Needs root. */
import { cpSync, existsSync, mkdirSync, readFileSync, symlinkSync } from "node:fs";
import { cp, mkdir, rename, rm } from "node:fs/promises";
import { basename, join } from "node:path";
import { PROJECT } from "./compose-file.ts";

/** What mmdebstrap puts into each base image. */
const RUN_BASE = ["--variant=extract", "--include=base-files,coreutils,dash,libc6"];
const BUILD_BASE = ["--variant=apt"];
const CACHE = join(PROJECT, ".cache");
const CERTIFICATES = "/etc/ssl/certs/ca-certificates.crt";
const COMMAND_MS = 420_000;

export interface ImageConfig {
  readonly user: string;
  readonly environment: readonly string[]; // NAME=value
  readonly entrypoint: readonly string[];
  readonly command: readonly string[];
  readonly workingDirectory: string;
  readonly volumes: readonly string[];
  readonly healthCheck: readonly string[]; // the command, without the leading CMD
  readonly stopSignal: string;
}

export async function command(argv: readonly string[], cwd: string = PROJECT): Promise<string> {
  const child = Bun.spawn([...argv], { cwd, stdin: "ignore", stdout: "pipe", stderr: "pipe", timeout: COMMAND_MS });
  const [out, err, code] = await Promise.all([child.stdout.text(), child.stderr.text(), child.exited]);
  if (code !== 0) throw new Error(`${argv.join(" ")}: exit code ${code}\n${(out + err).slice(-6_000)}`);
  return out;
}

export class ImageStore implements AsyncDisposable {
  readonly #folder: string;
  readonly #mounted: string[] = [];

  /** `folder` is deleted when the store is disposed of. */
  constructor(folder: string) {
    this.#folder = folder;
  }

  async buildah(...argv: readonly string[]): Promise<string> {
    const storage = ["--root", join(this.#folder, "storage"), "--runroot", join(this.#folder, "run")];
    return (await command(["buildah", ...storage, "--storage-driver", "vfs", ...argv])).trim();
  }

  /** The product runs on `vouch-base`. The image `vouch-build-base` also has apt, Node and npm. */
  async makeBases(): Promise<void> {
    await this.buildah("commit", "-q", "--rm", await this.#debianContainer(RUN_BASE), "vouch-base");
    const container = await this.#debianContainer(BUILD_BASE);
    const root = await this.buildah("mount", container);
    await addNode(root, this.#folder);
    if (existsSync(CERTIFICATES)) {
      mkdirSync(join(root, "etc/ssl/certs"), { recursive: true });
      cpSync(CERTIFICATES, join(root, CERTIFICATES), { dereference: true });
      const names = ["NODE_EXTRA_CA_CERTS", "npm_config_cafile"];
      await this.buildah("config", ...names.flatMap((name) => ["--env", `${name}=${CERTIFICATES}`]), container);
    }
    await this.buildah("umount", container);
    await this.buildah("commit", "-q", container, "vouch-build-base");
    await this.buildah("rm", container);
  }

  async #debianContainer(contents: readonly string[]): Promise<string> {
    const container = await this.buildah("from", "scratch");
    await this.buildah("add", "-q", container, await debianFiles(contents), "/");
    return container;
  }

  async build(target: string, commit: string): Promise<void> {
    const bases = ["BASE=localhost/vouch-base", "BUILD_BASE=localhost/vouch-build-base", `COMMIT=${commit}`];
    await this.#build(target, PROJECT, ["--target", target, ...bases.flatMap((base) => ["--build-arg", base])]);
  }

  /** Builds the Dockerfile in `folder`. The base images stand for its first image, which has Node.js, and for Debian's. */
  async buildOnNode(image: string, folder: string): Promise<void> {
    await this.buildah("tag", "localhost/vouch-base", "debian:bookworm-slim");
    await this.#build(image, folder, ["--from", "localhost/vouch-build-base"]);
  }

  async #build(image: string, folder: string, options: readonly string[]): Promise<void> {
    const argv = ["--format", "docker", "--isolation", "chroot", "--pull-never", "-t", image];
    const npmCache = (await command(["npm", "config", "get", "cache"])).trim();
    mkdirSync(npmCache, { recursive: true });
    const cache = ["--volume", `${npmCache}:/root/.npm`];
    await this.buildah("build", ...argv, ...options, ...cache, folder);
  }

  async config(image: string): Promise<ImageConfig> {
    const { Docker } = JSON.parse(await this.buildah("inspect", "--type", "image", image)) as {
      Docker: { config: Record<string, unknown> & { Healthcheck?: { Test: string[] } } };
    };
    const list = (value: unknown): string[] => (Array.isArray(value) ? (value as string[]) : []);
    return {
      user: String(Docker.config["User"]),
      environment: list(Docker.config["Env"]),
      entrypoint: list(Docker.config["Entrypoint"]),
      command: list(Docker.config["Cmd"]),
      workingDirectory: String(Docker.config["WorkingDir"]),
      volumes: Object.keys((Docker.config["Volumes"] as object | undefined) ?? {}),
      healthCheck: list(Docker.config.Healthcheck?.Test).slice(1),
      stopSignal: String(Docker.config["StopSignal"]),
    };
  }

  async mount(image: string): Promise<{ readonly container: string; readonly root: string }> {
    const container = await this.buildah("from", "--pull-never", image);
    this.#mounted.push(container);
    return { container, root: await this.buildah("mount", container) };
  }

  async run(container: string, argv: readonly string[]): Promise<string> {
    return this.buildah("run", "--isolation", "chroot", container, "--", ...argv);
  }

  async [Symbol.asyncDispose](): Promise<void> {
    for (const container of this.#mounted.splice(0)) {
      await this.buildah("umount", container);
      await this.buildah("rm", container);
    }
    await rm(this.#folder, { recursive: true, force: true });
  }
}

/** The files must fit this machine's Debian release, because `addNode` adds Node.js with this machine's libraries. */
async function debianFiles(contents: readonly string[]): Promise<string> {
  const release = /^VERSION_CODENAME=(\w+)$/m.exec(readFileSync("/etc/os-release", "utf8"))?.[1] ?? "bookworm";
  const target = join(CACHE, `debian-${release}-${Bun.hash(contents.join()).toString(16)}.tar`);
  if (existsSync(target)) return target;
  await mkdir(CACHE, { recursive: true });
  const unfinished = `${target}.${process.pid}.tar`;
  await command(["mmdebstrap", "--mode=root", ...contents, release, unfinished]);
  await rename(unfinished, target);
  return target;
}

async function addNode(root: string, folder: string): Promise<void> {
  const node = (await command(["node", "--print", "process.execPath"])).trim();
  const libraries = [...(await command(["ldd", node])).matchAll(/(\/\S+) \(0x/g)].map((match) => match[1]!);
  for (const library of libraries) {
    // This machine may have it in a folder that the image's loader does not search.
    const copy = join(root, "usr/lib", basename(library));
    if (!existsSync(join(root, library))) cpSync(library, copy, { dereference: true });
  }
  await cp(node, join(root, "usr/local/bin/node"));
  const npm = join(folder, "npm");
  await mkdir(npm, { recursive: true });
  await command([
    "npm",
    "install",
    "--silent",
    "--prefer-offline",
    "--no-audit",
    "--no-fund",
    "--prefix",
    npm,
    "npm@12",
  ]);
  await cp(join(npm, "node_modules/npm"), join(root, "usr/local/lib/node_modules/npm"), { recursive: true });
  symlinkSync("../lib/node_modules/npm/bin/npm-cli.js", join(root, "usr/local/bin/npm"));
  if (!existsSync(join(root, "usr/bin/env"))) symlinkSync("../../bin/env", join(root, "usr/bin/env"));
}
