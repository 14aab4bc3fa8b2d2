/** Cells of real processes with `--cell-secret-file`. Tasks run all the time, and in the end each has run once. */
import { expect, test } from "bun:test";
import { randomBytes } from "node:crypto";
import { existsSync, readFileSync, renameSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { CHALLENGE_BYTES, MAGIC } from "../../src/node/peers/links/proof.ts";
import { RawSocket } from "../node/peers/links/support.ts";
import { TestNode } from "../support/cluster-node.ts";
import { helloFrame, strangerIdentity } from "../support/raw-peer.ts";
import { freePorts, temporaryFolder, type TemporaryFolder, waitUntil } from "../support/servers/processes.ts";
import { vouch } from "../support/vouch-command.ts";

const WAIT_MS = 60_000;
const TASKS = 1_000;
const [OLD, NEW, WRONG] = [1, 2, 3].map(() => randomBytes(32).toString("hex")) as [string, string, string];

class SecretCell implements AsyncDisposable {
  readonly #root: TemporaryFolder;
  readonly #nodes: TestNode[] = [];

  private constructor(root: TemporaryFolder) {
    this.#root = root;
  }

  static async open(): Promise<SecretCell> {
    const cell = new SecretCell(await temporaryFolder("vouch-secrets"));
    // The tasks are slow until the file `hurry` exists, so that they outlast whatever the test does.
    writeFileSync(
      cell.path("tasks.ts"),
      `import { appendFileSync, existsSync } from "node:fs";
       export default {
         topic: "jobs",
         onUnknown: "park",
         onError: "retry",
         async execute(task) {
           if (!existsSync(${JSON.stringify(cell.path("hurry"))})) await Bun.sleep(700);
           appendFileSync(${JSON.stringify(cell.path("effects"))}, task.id + "\\n");
         },
       };`,
    );
    const produced = await vouch(["produce", "jobs", "--count", String(TASKS), "--data-dir", cell.path("data")]);
    expect(produced.code).toBe(0);
    return cell;
  }

  path(name: string): string {
    return join(this.#root.path, name);
  }

  giveSecrets(name: string, ...secrets: string[]): void {
    writeFileSync(this.path("next"), `${secrets.join("\n")}\n`);
    renameSync(this.path("next"), this.path(`${name}.secret`));
  }

  async start(name: string, secrets: string[], ...more: string[]): Promise<TestNode> {
    const [peerPort = 0, httpPort = 0] = await freePorts(2);
    const argv = ["node.ts", "run", this.path("tasks.ts"), "--node-id", name, "--data-dir", this.path("data"), ...more];
    argv.push("--concurrency", "4", "--peer-listen", `127.0.0.1:${peerPort}`, "--http-listen", `127.0.0.1:${httpPort}`);
    if (secrets.length > 0) {
      this.giveSecrets(name, ...secrets);
      argv.push("--cell-secret-file", this.path(`${name}.secret`));
    }
    const node = new TestNode({ name, argv, environment: {}, httpPort, peerPort });
    this.#nodes.push(node);
    return node;
  }

  until(what: string, condition: () => boolean | Promise<boolean>): Promise<void> {
    return waitUntil(what, condition, WAIT_MS).catch((error: unknown) => {
      throw new Error(`${String(error)}\n${this.#nodes.map((node) => node.logTail()).join("\n")}`);
    });
  }

  logs(node: TestNode, text: string): Promise<void> {
    return this.until(`"${text}" in the log of ${node.name}`, () => node.log().includes(text));
  }

  async works(nodes: readonly TestNode[]): Promise<void> {
    await this.until("all nodes in the in-sync set", async () => {
      const statuses = await Promise.all(nodes.map((node) => node.status()));
      return statuses.every((status) => status?.core.member === true);
    });
    const before = this.#effects().length;
    await this.until("one more task", () => this.#effects().length > before);
  }

  async finish(): Promise<void> {
    writeFileSync(this.path("hurry"), "");
    await this.until("every task", () => new Set(this.#effects()).size === TASKS);
    const shown: string[] = [];
    for (const node of this.#nodes.filter((each) => each.alive())) {
      for (const route of ["status", "metrics", "readyz"])
        shown.push(await (await fetch(`${node.url}/${route}`)).text());
    }
    shown.push(...this.#nodes.map((node) => node.log()));
    for (const file of new Bun.Glob("coordinator*").scanSync({ cwd: this.path("data"), absolute: true }))
      shown.push(readFileSync(file, "latin1"));
    expect([OLD, NEW, WRONG].filter((secret) => shown.join().includes(secret.slice(0, 16)))).toEqual([]);
    expect(this.#effects()).toHaveLength(TASKS);
  }

  async [Symbol.asyncDispose](): Promise<void> {
    await Promise.all(this.#nodes.map((node) => node.stop()));
    await this.#root.remove();
  }

  #effects(): string[] {
    return existsSync(this.path("effects")) ? readFileSync(this.path("effects"), "utf8").split("\n").slice(0, -1) : [];
  }
}

async function livesOf(nodes: readonly TestNode[]): Promise<unknown[]> {
  const statuses = await Promise.all(nodes.map((node) => node.status()));
  return statuses.map((status) => [status!.core.incarnation, status!.core.epoch]);
}

/** Returns the connections that stay half-open. */
async function knockAsStrangers(cell: SecretCell, node: TestNode): Promise<Disposable> {
  const address = `127.0.0.1:${node.spec.peerPort}`;
  const bootId = (await node.status())!.core.incarnation.split("/")[1]!;
  const hello = helloFrame(strangerIdentity(cell.path("data"), "jobs"), { nodeId: node.name, bootId });
  const wrongProof = Buffer.concat([MAGIC, randomBytes(200)]);
  const halfOpen = new DisposableStack();
  for (let round = 0; round < 20; round++) {
    halfOpen.use(await RawSocket.open(address)).write(wrongProof.subarray(0, 5 * round));
    for (const bytes of [hello, wrongProof, randomBytes(4_096)]) {
      using socket = await RawSocket.open(address);
      socket.write(bytes);
      await socket.closed;
      expect(socket.bytes.length).toBeLessThanOrEqual(bytes === wrongProof ? CHALLENGE_BYTES : 0);
    }
  }
  return halfOpen;
}

test("unauthenticated peers connect and the secret is replaced under load: no election, and each task runs once", async () => {
  await using cell = await SecretCell.open();
  const nodes = await Promise.all(["a", "b"].map((name) => cell.start(name, [OLD])));
  await cell.works(nodes);
  const before = await livesOf(nodes);
  using strangers = new DisposableStack();
  for (const node of nodes) strangers.use(await knockAsStrangers(cell, node));
  for (const node of nodes) cell.giveSecrets(node.name, OLD, NEW);
  for (const node of nodes) await cell.logs(node, "the cell's secrets have changed");
  for (const node of nodes) cell.giveSecrets(node.name, NEW);
  await cell.until("the end of the old link", () =>
    nodes.some((node) => node.log().includes("its secret was removed")),
  );
  await cell.finish();
  expect(await livesOf(nodes)).toEqual(before);
  for (const node of nodes) {
    expect(node.log().split("was not accepted").length).toBeLessThan(20);
    const { edges } = (await node.status())!;
    expect(edges["proofsRefused"]).toBeGreaterThanOrEqual(40);
    expect(edges["unsealedLinks"]).toBe(0);
  }
});

test("nodes with a wrong secret or none say so, and the cell works although one of them was its first leader [long]", async () => {
  await using cell = await SecretCell.open();
  const wrong = await cell.start("wrong", [WRONG]);
  await cell.logs(wrong, "wrong leads epoch");
  const nodes = await Promise.all(["a", "b", "c"].map((name) => cell.start(name, [OLD])));
  await cell.logs(wrong, "it proved no secret that is in this node's --cell-secret-file");
  await cell.logs(wrong, ", which are enough for a cell: leaving the leadership to them");
  await cell.works(nodes);
  const none = await cell.start("none", []);
  await cell.logs(
    wrong,
    ": it did not accept this node's proof: do the --cell-secret-file of both nodes have a secret in common?",
  );
  await cell.logs(none, ": it needs the cell's secret, and this node has no --cell-secret-file");
  expect((await none.readyz()).text).toContain("no --cell-secret-file");

  const roles = await Promise.all(nodes.map(async (node) => (await node.status())!.core.role));
  const [leader] = nodes.splice(roles.indexOf("leader"), 1);
  expect(await leader!.drain()).toBe(0);
  await cell.works(nodes);
  for (const node of [wrong, none]) expect(node.log()).not.toContain("in-sync set: " + node.name);

  cell.giveSecrets("wrong", OLD);
  await cell.works([...nodes, wrong]);
  cell.giveSecrets("wrong", NEW.slice(0, 20));
  await cell.logs(wrong, "got a line of 20 characters");
  await cell.works([...nodes, wrong]);
  await cell.finish();
});

test("a running cell goes from --insecure to a secret by two rolling restarts [long]", async () => {
  await using cell = await SecretCell.open();
  const nodes = await Promise.all(["a", "b", "c"].map((name) => cell.start(name, [], "--insecure")));
  await cell.works(nodes);
  const early = await cell.start("early", [NEW]);
  await cell.logs(
    early,
    ": it has no --cell-secret-file; give it one, or this node --insecure until all nodes have one",
  );
  await early.drain();
  for (const flags of [["--insecure"], []]) {
    for (const [at, old] of nodes.entries()) {
      expect(await old.drain()).toBe(0);
      const node = await cell.start(old.name, [NEW], ...flags);
      nodes[at] = node;
      await cell.works(nodes);
      expect(node.log().includes("this node accepts peers without the cell's secret")).toBe(flags.length > 0);
      if (at === 0) expect(node.log().includes("a link is not sealed")).toBe(flags.length > 0);
    }
  }
  await cell.finish();
  for (const node of nodes) expect((await node.status())!.edges["unsealedLinks"]).toBe(0);
});

test("a node does not start with a file that has no valid secret [long]", async () => {
  await using cell = await SecretCell.open();
  const node = await cell.start("a", [OLD.slice(0, 20)]);
  expect(await node.exited).not.toBe(0);
  expect(node.log()).toMatch(/--cell-secret-file \S+: expected one or two lines/);
  expect(node.log()).not.toContain(OLD.slice(0, 16));
});
