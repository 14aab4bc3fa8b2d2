import { mkdirSync } from "node:fs";
import { join } from "node:path";
import { type ClusterServers, startServers, TICK_MS } from "../../../support/cluster-servers.ts";
import { type KafkaOptions, type KafkaServer, startKafka } from "../../../support/servers/kafka.ts";
import type { Finding } from "./case.ts";
import { type CellOptions, LiveCell } from "./cell.ts";
import { interestingLines } from "./log-lines.ts";

export interface WorldOptions {
  readonly folder: string;
  readonly small: boolean;
  readonly timed: boolean;
  readonly program: string;
  readonly servers: () => Promise<ClusterServers>;
  readonly say: (message: string) => void;
  readonly onMeasured?: () => void;
}

export class World implements AsyncDisposable {
  readonly findings: Finding[] = [];
  readonly #options: WorldOptions;
  readonly #cells: LiveCell[] = [];
  readonly #servers: AsyncDisposable[] = [];
  #done = "";

  constructor(options: WorldOptions) {
    this.#options = options;
  }

  get done(): string {
    return this.#done;
  }

  /** The cell has no nodes yet, and its tasks have no check unless the options name one. */
  async cell(options: CellOptions = {}): Promise<LiveCell> {
    const { small, program, say } = this.#options;
    const folder = join(this.folder, `cell-${this.#cells.length + 1}`);
    mkdirSync(folder);
    const servers = options.embedded ? undefined : (options.servers ?? (await this.#options.servers()));
    const own = { nodes: 0, folder, program, say, servers, tasks: { check: "none", ...options.tasks } } as const;
    const cell = await LiveCell.open({ defaultTiming: !small, ...options, ...own });
    this.#cells.push(cell);
    return cell;
  }

  async ownServers(options: KafkaOptions = {}): Promise<ClusterServers> {
    const servers = await startServers(TICK_MS, options);
    this.#servers.push(servers.kafka, servers.zookeeper);
    return servers;
  }

  async ownKafka(): Promise<KafkaServer> {
    const kafka = await startKafka();
    this.#servers.push(kafka);
    return kafka;
  }

  get folder(): string {
    return this.#options.folder;
  }

  say(message: string): void {
    this.#options.say(message);
  }

  /** From here on the case only waits, so other cases may run beside it. */
  measured(): void {
    this.#options.onMeasured?.();
  }

  /** Sets the sentence that the table of results shows for this case. */
  did(sentence: string): void {
    this.#done = sentence;
    this.say(sentence);
  }

  note(what: string, got: string | number): void {
    this.#find({ what, expected: "", got: shown(got), holds: true });
  }

  expectEqual(what: string, got: string | number, expected: string | number): void {
    this.#find({ what, expected: shown(expected), got: shown(got), holds: got === expected });
  }

  expectAtMost(what: string, got: number, most: number): void {
    this.#find({ what, expected: `at most ${shown(most)}`, got: shown(got), holds: got <= most });
  }

  expectAtLeast(what: string, got: number, least: number): void {
    this.#find({ what, expected: `at least ${shown(least)}`, got: shown(got), holds: got >= least });
  }

  expectMatch(what: string, got: string, pattern: RegExp): void {
    const found = pattern.exec(got);
    this.#find({ what, expected: String(pattern), got: found?.[0] ?? got, holds: found !== null });
  }

  /** For figures that depend on how fast the machine is. The gate only notes them. */
  get speed(): Pick<World, "expectAtMost" | "expectAtLeast"> {
    const note = (what: string, got: number): void => this.note(what, got);
    return this.#options.timed ? this : { expectAtMost: note, expectAtLeast: note };
  }

  #find(finding: Finding): void {
    this.findings.push(finding);
    const { what, expected, got, holds } = finding;
    this.say(`${holds ? "ok" : "NOT OK"}: ${what} ${got}${expected === "" ? "" : ` (expected ${expected})`}`);
  }

  async noteTasks(): Promise<void> {
    for (const cell of this.#cells) {
      const { produced, executed, twice, parked, reasons } = await cell.count();
      const aside = parked === 0 ? "" : ` (${reasons})`;
      this.note("so far", `${executed} of ${produced} executed, ${twice} twice, ${parked} parked${aside}`);
    }
  }

  lastLines(): string {
    const readLines = (cell: LiveCell): string[] =>
      cell.nodes.map((node) => interestingLines(node.name, cell.logLines([node])));
    return this.#cells.flatMap(readLines).join("\n");
  }

  async [Symbol.asyncDispose](): Promise<void> {
    for (const cell of this.#cells) await cell[Symbol.asyncDispose]();
    await Promise.all(this.#servers.map((server) => server[Symbol.asyncDispose]()));
  }
}

function shown(value: string | number): string {
  return typeof value === "number" ? value.toLocaleString("en-US", { maximumFractionDigits: 1 }) : value;
}
