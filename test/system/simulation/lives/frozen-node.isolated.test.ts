/** A frozen node holds up only the polls whose answers may depend on it. */
import { beforeAll, expect, test } from "bun:test";
import { loadKeyHash } from "../../../../native-ish/key-hash.ts";
import type { Task } from "../../../../src/tasks/definition/define.ts";
import { FailedForGood, Snooze } from "../../../../src/tasks/errors/outcome-errors.ts";
import { createClient } from "../../../../src/sdk/client/index.ts";
import { nodeUrls, runApplication } from "../http.ts";
import { FIRST_TOPIC } from "../partition-numbers.ts";
import { inDefaultCell } from "../receivers/default-cell.ts";
import type { Simulation } from "../simulation.ts";

beforeAll(loadKeyHash);

const [RUNS, SUCCEEDS, DIES, SNOOZES] = [0, 1, 2, 3];
const definition = {
  topic: FIRST_TOPIC,
  onUnknown: "park",
  onError: "retry",
  limits: { perKey: { concurrency: 1 } },
  async execute({ payload }: Task<number>) {
    if (payload === DIES) throw new FailedForGood("sold out");
    if (payload === SNOOZES) throw new Snooze(600_000);
    if (payload === RUNS) await Bun.sleep(25_000);
  },
};

interface Scene {
  readonly cell: Simulation;
  readonly frozen: string;
  /** Of a healthy node that has none of the tasks. */
  readonly url: string;
  readonly timed: <T>(ask: () => Promise<T>) => Promise<T & { readonly ms: number }>;
}

/** Each task's id is its state. The ids "… again" have a second record, which runs on the frozen node. */
function withFrozen(who: "leader" | "member", play: (scene: Scene) => Promise<void>): void {
  inDefaultCell({ definitions: [definition], nodes: 3, hasHttp: true }, (cell) => {
    const frozen = cell.names.find((name) => (cell.nodes.get(name)!.core!.leader !== null) === (who === "leader"))!;
    const [owner, asked] = cell.names.filter((name) => name !== frozen);
    const send = (node: string, id: string, payload: number, key = id): number =>
      cell.produce(cell.owner.indexOf(node), id, payload, { key });
    for (const id of ["running", "waiting"]) send(owner!, id, RUNS, "one key");
    for (const id of ["dead", "dead again"]) send(owner!, id, DIES);
    for (const id of ["delayed", "delayed again"]) send(owner!, id, SNOOZES);
    send(owner!, "executed", SUCCEEDS);
    cell.advance(3_000);
    for (const id of ["dead again", "delayed again", "there"]) send(frozen, id, RUNS);
    cell.advance(2_000);
    send(owner!, "there", RUNS);
    cell.advance(1_000);
    cell.stop(frozen);
    const timed: Scene["timed"] = async (ask) => {
      const askedAt = cell.now;
      return { ...(await ask()), ms: cell.now - askedAt };
    };
    runApplication(cell, () => play({ cell, frozen, url: nodeUrls(cell)[cell.names.indexOf(asked!)]!, timed }));
  });
}

test.each(["member", "leader"] as const)("a frozen %s does not slow the polls of tasks that it cannot run", (who) => {
  withFrozen(who, async ({ url, timed }) => {
    const client = createClient({ node: url });
    for (const [state, msMax] of Object.entries({ running: 20, executed: 20, waiting: 100, delayed: 100 })) {
      const { ms, ...status } = await timed(() => client.status(FIRST_TOPIC, state));
      expect(status).toEqual({ state, progress: null } as typeof status);
      expect(ms).toBeLessThan(msMax);
      await Bun.sleep(60);
    }
  });
});

test("a poll that must wait for the frozen node does not hold up those of other clients", () => {
  withFrozen("member", async ({ url, timed }) => {
    const dead = createClient({ node: url }).status(FIRST_TOPIC, "dead");
    const client = createClient({ node: url });
    for (let i = 0; i < 10; i++)
      expect((await timed(() => client.status(FIRST_TOPIC, "running"))).ms).toBeLessThan(150);
    expect(await dead).toMatchObject({ state: "dead", troubles: [expect.stringContaining("gave no answer")] });
  });
});

test("a node that is late by 700 ms is waited for if it runs any record of the id", () => {
  withFrozen("member", async ({ cell, frozen, url }) => {
    cell.time.after(700, () => cell.continue(frozen), null);
    const client = createClient({ node: url });
    const ask = async (id: string): Promise<void> => {
      const [status, story] = await Promise.all([client.status(FIRST_TOPIC, id), client.task(id)]);
      expect([id, status.state, story.records[0]!.live?.runsOn]).toEqual([id, "running", frozen]);
    };
    await Promise.all(["there", "dead again", "delayed again"].map(ask));
  });
});

test("the page of a task does not wait for the frozen node, and says that it is missing", () => {
  withFrozen("member", async ({ url, timed }) => {
    const client = createClient({ node: url });
    const states = { running: "in-flight", waiting: "in-flight", delayed: "later", executed: "executed" };
    for (const [id, state] of Object.entries(states)) {
      const story = await timed(() => client.task(id));
      expect(story).toMatchObject({ state, complete: false });
      expect(story.ms).toBeLessThan(500);
    }
  });
});

test("a client with several URLs leaves the frozen node during its first poll", () => {
  withFrozen("member", async ({ cell, timed }) => {
    const pollTwice = async (): Promise<number> => {
      const client = createClient({ node: nodeUrls(cell) });
      const first = await timed(() => client.status(FIRST_TOPIC, "running"));
      expect((await timed(() => client.status(FIRST_TOPIC, "running"))).ms).toBeLessThan(100);
      return first.ms;
    };
    // Each client begins with a random node.
    expect(Math.max(...(await Promise.all(Array.from({ length: 40 }, pollTwice))))).toBeWithin(250, 400);
  });
});
