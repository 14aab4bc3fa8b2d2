/**
 * Runs the manifest's container as a kubelet would, without one. It makes a bridge, so the process that uses it must be
 * in a network namespace of its own.
 */
import { $ } from "bun";
import {
  chmodSync,
  chownSync,
  existsSync,
  mkdirSync,
  mkdtempSync,
  readFileSync,
  readlinkSync,
  renameSync,
  symlinkSync,
  writeFileSync,
} from "node:fs";
import { networkInterfaces, tmpdir } from "node:os";
import { join } from "node:path";
import { formatAddress } from "../../../src/util/address.ts";
import { INIT_FLAGS } from "../image/init.ts";
import { type ChildProcess, startProcess, waitUntil } from "../../support/servers/processes.ts";
import { container, environmentOf, podSpec, portNamed, type Resource } from "./manifest.ts";

const { runAsUser, runAsGroup, fsGroup } = podSpec["securityContext"];
const ENTRY_POINT = ["/tini", ...INIT_FLAGS, "/vouch"];
const IMAGE_VARIABLES = { VOUCH_DATA_DIR: "/data" };

const mountPathOf = (volume: { readonly name: string }): string =>
  container["volumeMounts"].find((mount: Resource) => mount["name"] === volume.name).mountPath;

export class Network {
  readonly #isIpv6: boolean;
  #hosts = 1;

  constructor(isIpv6: boolean) {
    this.#isIpv6 = isIpv6;
  }

  /** Where the servers listen. */
  get gateway(): string {
    return this.#addressOf(1);
  }

  async open(): Promise<void> {
    if (Object.keys(networkInterfaces()).length > 0) throw new Error("expected a new network namespace");
    await $`ip link set lo up && ip link add pods type bridge && ip link set pods up`;
    await $`ip address add ${this.#withPrefix(this.gateway)} dev pods`;
  }

  /** Gives the namespace of that process an address that no other has had. */
  async connect(pid: number): Promise<string> {
    const number = ++this.#hosts;
    const address = this.#addressOf(number);
    await $`ip link add pod${number} type veth peer name eth0 netns ${pid} && ip link set pod${number} master pods up`;
    const inside = ["nsenter", "--net", `--target=${pid}`, "ip"];
    await $`${inside} address add ${this.#withPrefix(address)} dev eth0`;
    await $`${inside} link set lo up && ${inside} link set eth0 up`;
    return address;
  }

  #addressOf(number: number): string {
    return this.#isIpv6 ? `fd00:7::${number}` : `10.7.0.${number}`;
  }

  #withPrefix(address: string): string[] {
    return this.#isIpv6 ? [`${address}/64`, "nodad"] : [`${address}/24`];
  }
}

/** Writes or replaces a Secret in the root of the pods. Like Kubernetes, it swaps one link for all its files. */
export function writeSecret(root: string, name: string, files: Readonly<Record<string, string>>): void {
  const volume = podSpec["volumes"].find(({ secret }: Resource) => secret?.secretName === name);
  const folder = join(root, mountPathOf(volume));
  const version = `..${crypto.randomUUID()}`;
  mkdirSync(join(folder, version), { recursive: true });
  for (const [key, text] of Object.entries(files)) {
    writeFileSync(join(folder, version, key), text, { mode: volume.secret.defaultMode });
    chownSync(join(folder, version, key), 0, fsGroup);
    if (!existsSync(join(folder, key))) symlinkSync(join("..data", key), join(folder, key));
  }
  symlinkSync(version, join(folder, "..new"));
  renameSync(join(folder, "..new"), join(folder, "..data"));
}

export interface Surroundings {
  readonly network: Network;
  /** Has the executable, the task module and the Secrets. */
  readonly root: string;
  /** The values of lines that the manifest asks to change. */
  readonly changes: Readonly<Record<string, string>>;
  readonly probeTls: { readonly ca: string; readonly serverName: string };
}

export class Pod {
  readonly name: string;
  readonly address: string;
  /** Of the newest container. */
  process: ChildProcess;
  readonly #emptyDir = mkdtempSync(join(tmpdir(), "empty-dir-"));
  readonly #sandbox: ChildProcess;
  readonly #world: Surroundings;

  static async start(name: string, world: Surroundings): Promise<Pod> {
    const sandbox = startProcess(`the sandbox of ${name}`, ["unshare", "--net", "sleep", "infinity"]);
    const networkOf = (pid: number | "self"): string => readlinkSync(`/proc/${pid}/ns/net`);
    await waitUntil("the namespace", () => networkOf(sandbox.pid) !== networkOf("self"), 30_000);
    return new Pod(name, await world.network.connect(sandbox.pid), sandbox, world);
  }

  private constructor(name: string, address: string, sandbox: ChildProcess, world: Surroundings) {
    this.name = name;
    this.address = address;
    this.#sandbox = sandbox;
    this.#world = world;
    chmodSync(this.#emptyDir, 0o777);
    this.process = this.#run(container["args"]);
  }

  get url(): string {
    return `https://${formatAddress({ host: this.address, port: portNamed("http") })}`;
  }

  async passes(probe: "startupProbe" | "livenessProbe" | "readinessProbe"): Promise<boolean> {
    if (!this.process.alive()) throw new Error(`${this.name} has ended:\n${this.process.output()}`);
    const { httpGet, timeoutSeconds } = container[probe];
    const host = formatAddress({ host: this.address, port: portNamed(httpGet.port) });
    const request = { tls: this.#world.probeTls, proxy: false, signal: AbortSignal.timeout(timeoutSeconds * 1_000) };
    return fetch(`${httpGet.scheme ?? "HTTP"}://${host}${httpGet.path}`, request).then(
      (response) => response.ok,
      () => false,
    );
  }

  /** Like `kubectl exec … vouch`. */
  async exec(...argv: string[]): Promise<{ readonly code: number; readonly output: string }> {
    const child = this.#run(argv);
    return { code: await child.exited, output: child.output() };
  }

  /** Returns the exit code, or -1 if the grace period was too short. The address is gone afterwards. */
  async delete(): Promise<number> {
    this.#signal("SIGTERM");
    const timer = setTimeout(() => this.process.kill("SIGKILL"), podSpec["terminationGracePeriodSeconds"] * 1_000);
    const code = await this.process.exited;
    clearTimeout(timer);
    await this.#sandbox.stop();
    return code;
  }

  /** Kills the container, and starts a new one with the same address and volumes. */
  async crash(): Promise<void> {
    this.#signal("SIGKILL");
    await this.process.exited;
    this.process = this.#run(container["args"]);
  }

  #signal(signal: "SIGTERM" | "SIGKILL"): void {
    const { pid } = this.process;
    process.kill(Number(readFileSync(`/proc/${pid}/task/${pid}/children`, "utf8")), signal);
  }

  /** Under the init process, without root, on a read-only root, and with a host name that nobody resolves. */
  #run(argv: readonly string[]): ChildProcess {
    const given = { ...environmentOf(this.name, this.address), ...this.#world.changes };
    const variables = { PATH: process.env["PATH"], ...IMAGE_VARIABLES, ...given };
    const dataPath = mountPathOf(podSpec["volumes"].find(({ emptyDir }: Resource) => emptyDir !== undefined));
    const enter = [
      `hostname ${this.name}`,
      'mount --bind -o ro "$0" "$0"',
      `mount --bind "${this.#emptyDir}" "$0${dataPath}"`,
      'mount -t proc proc "$0/proc"',
      'mount --bind /dev/null "$0/dev/null"',
      `exec setpriv --no-new-privs chroot --userspec=${runAsUser}:${runAsGroup} --groups=${fsGroup} "$0" "$@"`,
    ];
    const env = ["env", "-i", ...Object.entries(variables).map(([name, value]) => `${name}=${value}`)];
    const network = ["nsenter", "--net", `--target=${this.#sandbox.pid}`];
    const apart = ["unshare", "--mount", "--uts", "--pid", "--fork", "sh", "-c", enter.join(" && ")];
    return startProcess(this.name, [...env, ...network, ...apart, this.#world.root, ...ENTRY_POINT, ...argv]);
  }
}
