/** A cell whose nodes run `payments.ts`, each with the sources of a release or with today's. */
import { existsSync, mkdirSync, readFileSync, symlinkSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { $ } from "bun";
import pg from "pg";
import { openEmbeddedTaskLog } from "../../../src/backends/task-log/embedded/embedded-task-log.ts";
import { openKafkaTaskLog } from "../../../src/backends/task-log/kafka/index.ts";
import type { GroupOffset, TaskAdmin, TaskLog } from "../../../src/backends/task-log/task-log.ts";
import { type ClusterServers, TEST_TIMING } from "../../support/cluster-servers.ts";
import { startPostgres } from "../../support/servers/postgres.ts";
import {
  type ChildProcess,
  startProcess,
  temporaryFolder,
  type TemporaryFolder,
  waitUntil,
} from "../../support/servers/processes.ts";
import type { Payment, Stage } from "./payments.ts";
import { VOUCH } from "../../support/program.ts";

export const RELEASES = [
  "5c06555",
  "b037386",
  "d1532716",
  "61f8ac31",
  "c224502f",
  "f9b7fdda",
  "97e5ecfb",
  "fb77264e",
  "adf35ac9",
  "61217003",
  "9b92cfe8",
  "541f94a94",
] as const;
export type Release = (typeof RELEASES)[number];
/** The only release whose nodes share a cell with today's. */
export const LAST_RELEASE: Release = RELEASES.at(-1)!;

/** Whether the release can run `features.ts`. */
export function hasFeatures(release: Release): boolean {
  return RELEASES.indexOf(release) >= RELEASES.indexOf("d1532716");
}

/** Whether the release can run `format-4-tasks.ts`. */
export function hasFormat4(release: Release): boolean {
  return RELEASES.indexOf(release) >= RELEASES.indexOf("61f8ac31");
}

/** Whether the release can run `format-5-tasks.ts`, and without ZooKeeper. */
export function hasFormat5(release: Release): boolean {
  return RELEASES.indexOf(release) >= RELEASES.indexOf("c224502f");
}

/** Whether the release can run `format-6-tasks.ts`. */
export function hasFormat6(release: Release): boolean {
  return RELEASES.indexOf(release) >= RELEASES.indexOf("f9b7fdda");
}

/** Whether the release can run `format-7-tasks.ts`. */
export function hasFormat7(release: Release): boolean {
  return RELEASES.indexOf(release) >= RELEASES.indexOf("97e5ecfb");
}

/** Whether the release can run `format-8-tasks.ts`. */
export function hasFormat8(release: Release): boolean {
  return RELEASES.indexOf(release) >= RELEASES.indexOf("fb77264e");
}

/** Whether the release can run `format-9-tasks.ts`. */
export function hasFormat9(release: Release): boolean {
  return RELEASES.indexOf(release) >= RELEASES.indexOf("adf35ac9");
}

/** Whether the release can run `format-10-tasks.ts`. */
export function hasFormat10(release: Release): boolean {
  return RELEASES.indexOf(release) >= RELEASES.indexOf("61217003");
}

/** Whether the release can run `format-11-tasks.ts`. */
export function hasFormat11(release: Release): boolean {
  return RELEASES.indexOf(release) >= RELEASES.indexOf("9b92cfe8");
}

/** Whether the release can run `format-12-tasks.ts`. */
export function hasFormat12(release: Release): boolean {
  return RELEASES.indexOf(release) >= RELEASES.indexOf("541f94a94");
}

export const TODAY = join(import.meta.dir, "../../..");
export const PARTITIONS = 2;
const WAIT_MS = 90_000;

/** Prefers an executable that has been built there, because it starts much faster. */
export function vouchIn(root: string): string[] {
  if (root === TODAY) return VOUCH;
  return existsSync(join(root, "vouch")) ? [join(root, "vouch")] : [process.execPath, join(root, "node.ts")];
}

export interface NewPayment extends Payment {
  readonly id?: string;
  readonly key?: string;
  readonly runAt?: number;
  readonly isUrgent?: true;
  /** Makes the record large. */
  readonly padding?: string;
}

export function namesOf(payments: readonly Payment[]): string[] {
  return payments.map(({ name }) => name);
}

export function headersOf({ id, runAt, isUrgent }: NewPayment): Record<string, string> {
  return {
    ...(id === undefined ? {} : { "task-id": id }),
    ...(runAt === undefined ? {} : { "run-at": String(runAt) }),
    ...(isUrgent && { "run-first": "true" }),
  };
}

export function partitionOf({ key }: NewPayment, index: number): number {
  return key === undefined ? index % PARTITIONS : 0;
}

export interface NodeSetting {
  readonly stage?: Stage;
  /** The folder with the sources. */
  readonly root?: string;
  readonly options?: Readonly<Record<string, unknown>>;
  /** The path of a module that replaces all of the cell's own. */
  readonly module?: string;
  readonly variables?: Readonly<Record<string, string>>;
}

export function addressOf(node: ChildProcess): string | undefined {
  return /"httpAddress":"([^"]+)"/.exec(node.output())?.[1];
}

async function get(node: ChildProcess, route: string): Promise<Response | undefined> {
  const address = addressOf(node);
  return address === undefined ? undefined : fetch(`http://${address}${route}`);
}

export class PaymentCell implements AsyncDisposable {
  /** The name of the cell, of its consumer group and of its topic. */
  readonly name: string;
  readonly folder: string;
  readonly dataDir: string;
  readonly ledger: string;
  readonly servers: ClusterServers | null;
  nodes: ChildProcess[] = [];
  /** The nodes also run `features.ts`. */
  hasFeatures = false;
  /** The URL of PostgreSQL. With one, the nodes also run `format-4-tasks.ts`. */
  database: string | null = null;
  /** The nodes also run `format-5-tasks.ts`, and keep lock files beside servers. */
  hasFormat5 = false;
  /** The nodes also run `format-6-tasks.ts`. */
  hasFormat6 = false;
  /** The nodes also run `format-7-tasks.ts`. */
  hasFormat7 = false;
  /** The nodes also run `format-8-tasks.ts`. */
  hasFormat8 = false;
  /** The nodes also run `format-9-tasks.ts`. */
  hasFormat9 = false;
  /** The nodes also run `format-10-tasks.ts`. */
  hasFormat10 = false;
  /** The nodes also run `format-11-tasks.ts`. */
  hasFormat11 = false;
  /** The nodes also run `format-12-tasks.ts`. */
  hasFormat12 = false;
  /** The command that runs today's nodes. */
  vouch: readonly string[] = VOUCH;
  /** The coordinator of a cell with servers. */
  coordinator: "zookeeper" | "kafka" = "zookeeper";
  readonly #folder: TemporaryFolder;
  readonly #resources = new AsyncDisposableStack();
  #log: TaskLog | null = null;
  #admin: TaskAdmin | null = null;

  private constructor(name: string, folder: TemporaryFolder, servers: ClusterServers | null) {
    this.name = name;
    this.#folder = folder;
    this.folder = folder.path;
    this.dataDir = join(folder.path, "data");
    this.ledger = join(folder.path, "ledger.jsonl");
    this.servers = servers;
    writeFileSync(this.ledger, "");
  }

  /** Without servers, the cell uses the embedded log and coordinator. */
  static async open(name: string, servers: ClusterServers | null): Promise<PaymentCell> {
    return new PaymentCell(name, await temporaryFolder("vouch-release"), servers);
  }

  get log(): TaskLog {
    return (this.#log ??=
      this.servers === null
        ? openEmbeddedTaskLog({ directory: this.dataDir })
        : openKafkaTaskLog({ brokers: [this.servers.kafka.brokers], clientId: this.name, onWarning: () => {} }));
  }

  get admin(): TaskAdmin {
    return (this.#admin ??= this.log.admin());
  }

  /** Needs the release in the history of this clone. */
  async checkOut(release: Release): Promise<string> {
    const root = join(this.folder, release);
    if (existsSync(root)) return root;
    mkdirSync(root);
    const paths = ["node.ts", "package.json", "native-ish", "src", ...(hasFormat4(release) ? ["lib"] : [])];
    await $`git -C ${TODAY} archive ${release} ${paths} | tar -x -C ${root}`;
    symlinkSync(join(TODAY, "node_modules"), join(root, "node_modules"));
    return root;
  }

  async startDatabase(sql: string): Promise<void> {
    this.database = await startPostgres(this.#resources);
    await this.query(sql);
  }

  async query(sql: string): Promise<Record<string, unknown>[]> {
    const client = new pg.Client({ connectionString: this.database! });
    await client.connect();
    try {
      return (await client.query(sql)).rows;
    } finally {
      await client.end();
    }
  }

  start(
    nodeId: string,
    { stage = "working", root = TODAY, options, module, variables }: NodeSetting = {},
  ): ChildProcess {
    const { name, servers, coordinator, dataDir } = this;
    const place =
      servers === null
        ? { dataDir }
        : {
            kafkaBrokers: servers.kafka.brokers,
            ...(coordinator === "kafka" ? { coordinator } : { zookeeper: servers.zookeeper.address }),
            ...(this.hasFormat5 && { dataDir }),
          };
    const ports = { peerListen: "127.0.0.1:0", httpListen: "127.0.0.1:0" };
    const times = { ...TEST_TIMING, checkBackoffMs: 50, handlerTimeoutMs: WAIT_MS, checkTimeoutMs: WAIT_MS };
    const config = join(this.folder, `${nodeId}.json`);
    const names = { nodeId, cell: name, kafkaGroupId: name };
    writeFileSync(config, JSON.stringify({ ...times, ...place, ...ports, ...names, ...options }));
    const modules = [
      "payments.ts",
      ...(this.hasFeatures ? ["features.ts"] : []),
      ...(this.database === null ? [] : ["format-4-tasks.ts"]),
      ...(this.hasFormat5 ? ["format-5-tasks.ts"] : []),
      ...(this.hasFormat6 ? ["format-6-tasks.ts"] : []),
      ...(this.hasFormat7 ? ["format-7-tasks.ts"] : []),
      ...(this.hasFormat8 ? ["format-8-tasks.ts"] : []),
      ...(this.hasFormat9 ? ["format-9-tasks.ts"] : []),
      ...(this.hasFormat10 ? ["format-10-tasks.ts"] : []),
      ...(this.hasFormat11 ? ["format-11-tasks.ts"] : []),
      ...(this.hasFormat12 ? ["format-12-tasks.ts"] : []),
    ].map((file) => join(import.meta.dir, file));
    const command = [
      ...(root === TODAY ? this.vouch : vouchIn(root)),
      "run",
      ...(module === undefined ? modules : [module]),
      "--config",
      config,
    ];
    const env = {
      NODE_ENV: "production",
      LEDGER: this.ledger,
      STAGE: stage,
      TOPIC: name,
      DATABASE_URL: this.database ?? "",
      ...variables,
    };
    const node = startProcess(nodeId, command, { cwd: root, env });
    this.nodes.push(node);
    return node;
  }

  startAlone(stage: Stage = "working"): ChildProcess {
    return this.start("n1", { stage, options: { singleNode: true } });
  }

  startTwo(setting: NodeSetting = {}): void {
    for (const nodeId of ["n1", "n2"]) this.start(nodeId, setting);
  }

  /** Returns the exit codes. */
  async stop(signal: "SIGTERM" | "SIGKILL"): Promise<number[]> {
    const nodes = this.nodes.splice(0);
    for (const node of nodes) node.kill(signal);
    return Promise.all(nodes.map((node) => node.exited));
  }

  output(): string {
    return this.nodes.map((node) => node.output()).join("");
  }

  async isReady(node: ChildProcess): Promise<boolean> {
    return (await get(node, "/readyz"))?.ok === true;
  }

  /** The lines of `/metrics` of all nodes that begin with `name`. */
  async metrics(name: string): Promise<string[]> {
    const pages = await Promise.all(this.nodes.map(async (node) => (await get(node, "/metrics"))?.text() ?? ""));
    return pages.flatMap((page) => page.split("\n").filter((line) => line.startsWith(name)));
  }

  /** The JSON of a route of the node that started last. */
  async ask(route: string): Promise<unknown> {
    return (await get(this.nodes.at(-1)!, route))?.json();
  }

  /** Runs a command of the sources in `root` against the node that started last. */
  command(argv: readonly string[], root = TODAY): $.ShellPromise {
    const node = `http://${addressOf(this.nodes.at(-1)!)}`;
    const by = ["status", "task", "list", "failed", "history"].includes(argv[0]!) ? [] : ["--by", "operator"];
    return $`${vouchIn(root)} ${argv} ${by} --node ${node} --timeout-ms 30000`.cwd(root).quiet();
  }

  async send(payments: readonly NewPayment[], topic = this.name): Promise<void> {
    const producer = this.log.producer();
    const records = payments.map((payment, index) => ({
      partition: partitionOf(payment, index),
      key: payment.key ?? null,
      value: JSON.stringify({ name: payment.name, fault: payment.fault }),
      headers: headersOf(payment),
    }));
    await producer.send(topic, records);
    await producer.close();
  }

  paid(): { readonly name: string; readonly id: string }[] {
    const lines = readFileSync(this.ledger, "utf8").split("\n").slice(0, -1);
    return lines.map((line) => JSON.parse(line));
  }

  offsets(topic: string = this.name): Promise<readonly GroupOffset[]> {
    return this.admin.groupOffsets(this.name, topic);
  }

  async waitFor(what: string, condition: () => boolean | Promise<boolean>): Promise<void> {
    await waitUntil(what, condition, WAIT_MS, 100).catch((error: unknown) => {
      throw new Error(`${String(error)}\n${this.output()}`);
    });
  }

  waitForPayments(payments: readonly Payment[]): Promise<void> {
    return this.waitFor("the payments", () => namesOf(payments).every((name) => namesOf(this.paid()).includes(name)));
  }

  async stateOf(topic: string, id: string): Promise<string> {
    return (await this.command(["task", id, "--topic", topic, "--json"]).nothrow().json()).state;
  }

  waitForState(topic: string, id: string, state: string): Promise<void> {
    return this.waitFor(`${id} is ${state}`, async () => (await this.stateOf(topic, id)) === state);
  }

  /** Waits until the topic is committed to its end, and the ledger has these payments. */
  settled(names: readonly string[] = [], topic = this.name): Promise<void> {
    return this.waitFor("every task is finished", async () => {
      const paid = new Set(this.paid().map(({ name }) => name));
      if (!names.every((name) => paid.has(name))) return false;
      return (await this.offsets(topic)).every(({ committed, logEnd }) => committed === logEnd);
    });
  }

  async closeLog(): Promise<void> {
    await this.#admin?.close();
    await this.#log?.close();
    [this.#admin, this.#log] = [null, null];
  }

  async [Symbol.asyncDispose](): Promise<void> {
    await this.stop("SIGKILL");
    await this.closeLog();
    await this.#resources.disposeAsync();
    await this.#folder.remove();
  }
}
