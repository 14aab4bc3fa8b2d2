/** Nodes that run one job against a secured broker, as a user that has exactly the documented ACLs. */
import { expect } from "bun:test";
import { readFileSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { type Client, createClient } from "../../src/sdk/client/index.ts";
import { openKafkaTaskLog } from "../../src/backends/task-log/kafka/index.ts";
import { runHere } from "../cli/run-here.ts";
import { nodeFlags, TestNode } from "./cluster-node.ts";
import { TEST_TIMING } from "./cluster-servers.ts";
import { adminOf, createTaskTopics } from "./foreign-client.ts";
import { readTopicOf } from "./read-topic.ts";
import { freePorts, waitUntil } from "./servers/processes.ts";
import { nodeAcls, type SecuredKafka } from "./servers/secured-kafka.ts";
import type { CommandResult } from "./vouch-command.ts";
import { secretOf } from "./servers/token-service.ts";

export const NODE_USER = "node";
export const SENDER_USER = "sender";
export const WAIT_MS = 120_000;

/** A task is done when its id is in the ledger. The payload says how it fails. */
const moduleText = (topic: string, ledger: string): string => `
import { appendFileSync, readFileSync } from "node:fs";
export default {
  topic: "${topic}", startAt: "earliest", onUnknown: "park", retry: { attempts: 2, delaysMs: [1500] },
  check: ({ id }) => (readFileSync("${ledger}", "utf8").split("\\n").includes(id) ? "executed" : "not-executed"),
  execute({ id, payload }, { attempt }) {
    if (payload === "dies" || (payload === "retries" && attempt === 1)) throw new Error("declined");
    appendFileSync("${ledger}", id + "\\n");
  },
};`;

let jobs = 0;

export class SecuredJob implements AsyncDisposable {
  /** Of the topic, the group and the cell. */
  readonly name = `job${++jobs}`;
  readonly nodes: TestNode[] = [];
  readonly #secured: SecuredKafka;
  readonly #zookeeper: string;
  readonly #expected: string[] = [];

  constructor(secured: SecuredKafka, zookeeper: string) {
    this.#secured = secured;
    this.#zookeeper = zookeeper;
  }

  /** Writes a file of this job, and returns its path. */
  file(name: string, content: string | Buffer): string {
    writeFileSync(this.#path(name), content);
    return this.#path(name);
  }

  async prepare(rights = nodeAcls(this.name, this.name)): Promise<this> {
    await using admin = await adminOf(this.#secured);
    await createTaskTopics(admin, [{ topic: this.name, numPartitions: 4 }]);
    if (rights.length > 0) await this.#secured.allow(NODE_USER, rights);
    await this.#secured.allow(SENDER_USER, [["WRITE", "TOPIC", this.name]]);
    return this;
  }

  /** `options` are keys of a configuration file. */
  async start(options: object, count = 1): Promise<TestNode> {
    const { name } = this;
    const module = this.file("tasks.ts", moduleText(name, this.file("ledger", "")));
    const own = { cell: name, kafkaGroupId: name, zookeeper: this.#zookeeper, retryInPlaceMs: 100, logLevel: "debug" };
    for (let i = 1; i <= count; i++) {
      const [nodeId, [peerPort = 0, httpPort = 0]] = [`${name}-n${i}`, await freePorts(2)];
      const all = { ...TEST_TIMING, ...own, nodeId, singleNode: count === 1, ...options };
      const argv = ["node.ts", "run", module, ...nodeFlags(this.#secured.folder, nodeId, all, [peerPort, httpPort])];
      this.nodes.push(new TestNode({ name: nodeId, argv, environment: {}, peerPort, httpPort }));
    }
    return this.nodes[0]!;
  }

  /** `vouch doctor` with the options of such a node. It waits long, because the machine can be busy. */
  doctor(options: object, ...flags: string[]): Promise<CommandResult> {
    const { name } = this;
    const module = this.file("doctor.ts", moduleText(name, this.#path("ledger")));
    const all = { cell: name, kafkaGroupId: name, zookeeper: this.#zookeeper, timeoutMs: 15_000, ...options };
    return runHere(["doctor", module, "--config", this.file("doctor.json", JSON.stringify(all)), ...flags]);
  }

  client(options: object): Client & AsyncDisposable {
    const client = createClient({ timeoutMs: WAIT_MS, ...options });
    return { ...client, [Symbol.asyncDispose]: client.close };
  }

  /** Sends each task twice. */
  async send(client: Client, count: number, payload = "works"): Promise<void> {
    const tasks = Array.from({ length: count }, (_, i) => ({ id: `t${this.#expected.length + i}`, payload }));
    this.#expected.push(...tasks.map(({ id }) => id));
    await client.sendMany(this.name, [...tasks, ...tasks]);
  }

  /** Sends until the result is disposed. */
  load(client: Client): AsyncDisposable {
    let goesOn = true;
    const sending = (async () => {
      for (; goesOn; await Bun.sleep(50)) await this.send(client, 5);
    })();
    sending.catch(() => undefined);
    return { [Symbol.asyncDispose]: () => ((goesOn = false), sending) };
  }

  get done(): string[] {
    return readFileSync(this.#path("ledger"), "utf8").split("\n").slice(0, -1);
  }

  async until(what: string, condition: () => boolean | Promise<boolean>, mayEnd = false): Promise<void> {
    const holds = (): boolean | Promise<boolean> => {
      if (!mayEnd && this.nodes.some((node) => node.endedByItself)) throw new Error("a node has ended");
      return condition();
    };
    await waitUntil(what, holds, WAIT_MS, 100).catch((error: Error) => {
      throw new Error(`${error.message}\n${this.nodes.map((node) => node.logTail()).join("\n")}`);
    });
  }

  progress(): Promise<void> {
    const goal = this.#expected.length + 50;
    return this.until("new tasks are done", () => this.done.length >= goal);
  }

  async count(topic: string): Promise<number> {
    const log = openKafkaTaskLog({ brokers: [this.#secured.kafka.brokers], clientId: "test", onWarning: () => {} });
    await using _ = { [Symbol.asyncDispose]: () => log.close() };
    return (await readTopicOf(log, topic)).length;
  }

  /** Also drains the nodes, so that no second run can still come. */
  async expectEachOnce(): Promise<void> {
    await this.until("all tasks are done", () => new Set(this.done).size >= this.#expected.length);
    await this.expectNoSecret();
    expect(await Promise.all(this.nodes.map((node) => node.drain()))).toEqual(this.nodes.map(() => 0));
    expect(this.done.toSorted()).toEqual(this.#expected.toSorted());
  }

  /** Every wrong secret of a test has "hush" in it. */
  async expectNoSecret(): Promise<void> {
    const signatures = this.#secured.tokens.issued.map((token) => token.split(".")[2]!);
    const secrets = [secretOf(NODE_USER).slice(0, 6), "hush", "PRIVATE KEY-----", ...signatures];
    for (const node of this.nodes) {
      const pages = ["status", "metrics", "readyz"].map((path) =>
        fetch(`${node.url}/${path}`).then((answer) => answer.text(), String),
      );
      const shown = [node.log(), ...(await Promise.all(pages))].join("\n");
      expect(secrets.filter((secret) => shown.includes(secret))).toEqual([]);
    }
  }

  async [Symbol.asyncDispose](): Promise<void> {
    await Promise.all(this.nodes.map((node) => node.stop()));
  }

  #path(name: string): string {
    return join(this.#secured.folder, `${this.name}-${name}`);
  }
}
