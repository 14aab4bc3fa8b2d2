/** R32a in whole cells: an urgent task that a node sends passes a backlog beyond the read-ahead. */
import { beforeAll, expect, spyOn, test } from "bun:test";
import { loadKeyHash } from "../../../native-ish/key-hash.ts";
import { createClient } from "../../../src/sdk/client/client.ts";
import type { Task } from "../../../src/tasks/definition/define.ts";
import { BYPASSED_HEADER } from "../../../src/tasks/records/headers.ts";
import { VouchError } from "../../../src/util/errors.ts";
import { findsOnlySuccesses } from "../../support/checks.ts";
import { vouch } from "./advice/terminal.ts";
import { nodeUrls, runApplication } from "./http.ts";
import { FIRST_TOPIC } from "./partition-numbers.ts";
import { type CellPlan, inDefaultCell, readLetters } from "./receivers/default-cell.ts";
import type { Simulation } from "./simulation.ts";
import { SimulatedProducer } from "./task-log/producer.ts";

beforeAll(loadKeyHash);

const PER_SECOND = 50;
const SMALL = { spanMax: 64 };

interface Start {
  readonly at: number;
  readonly task: Task<number>;
}

interface Campaign {
  readonly cell: Simulation;
  readonly starts: readonly Start[];
  readonly startsOf: (id: string) => Start[];
  /** Sends an urgent task through the node with this index. Returns when the send began. */
  readonly send: (id: string, payload: number, node?: number) => number;
  readonly placeholders: () => number;
}

interface Plan extends Partial<CellPlan> {
  readonly mails: number;
  readonly keys?: object;
  readonly execute?: (task: Task<number>, context: { send: (...args: unknown[]) => Promise<unknown> }) => unknown;
}

/** Calls `use` while the mails wait in the topic's only partition. */
function inCampaign({ mails, keys, execute, ...plan }: Plan, use: (campaign: Campaign) => void): void {
  const starts: Start[] = [];
  let cell: Simulation;
  const definition = {
    topic: FIRST_TOPIC,
    onUnknown: "park",
    check: findsOnlySuccesses,
    limits: { perSecond: PER_SECOND },
    execute(task: Task<number>, context: never) {
      starts.push({ at: cell.now, task });
      return execute?.(task, context);
    },
    ...keys,
  };
  const prepare = (prepared: Simulation): void => void (cell = prepared);
  inDefaultCell(
    { definitions: [definition], partitions: 1, hasHttp: true, hasOperator: true, prepare, ...plan },
    () => {
      for (let n = 0; n < mails; n++) cell.produce(0, `mail${n}`, n);
      cell.advance(2_000);
      use({
        cell,
        starts,
        startsOf: (id) => starts.filter(({ task }) => task.id === id),
        send(id, payload, node = 0) {
          const at = cell.now;
          runApplication(cell, async () => {
            const client = createClient({ node: nodeUrls(cell)[node]! });
            await client.send(FIRST_TOPIC, payload, { id, key: "alice", urgent: true });
            await client.close();
          });
          return at;
        },
        placeholders: () => cell.kafka.log[0]!.filter(({ headers }) => BYPASSED_HEADER in headers).length,
      });
    },
  );
}

function finish({ cell }: Campaign, ms: number): void {
  expect(cell.until(() => cell.committed[0] === cell.kafka.log[0]!.length, ms, 500)).toBeTrue();
  cell.advance(500);
  expect(readLetters(cell, "parked")).toEqual([]);
}

test.each<readonly [string, Plan]>([
  ["350 mails", { mails: 350, nodes: 2, world: SMALL }],
  ["50,000 mails [long]", { mails: 50_000, nodes: 3 }],
  // By the time that the cell reaches the placeholders, it has forgotten their ids.
  ["more mails than the dedup window has ids [long]", { mails: 6_000, world: { ...SMALL, remember: 1_000 } }],
])("an urgent task that any node sends starts within a second, and once, behind %s", (_, plan) => {
  inCampaign(plan, (campaign) => {
    const { cell, starts, startsOf, send } = campaign;
    const ids = Array.from({ length: 2 * cell.names.length }, (_, n) => `reset${n}`);
    for (const [n, id] of ids.entries()) {
      const sentAt = send(id, n, n % cell.names.length);
      cell.advance(1_000);
      expect(startsOf(id)[0]!.at - sentAt).toBeLessThan(1_000);
    }
    finish(campaign, (1_100 * plan.mails) / PER_SECOND + 5_000);
    expect(campaign.placeholders()).toBe(ids.length);
    const all = plan.mails + ids.length;
    expect([starts.length, new Set(starts.map(({ task }) => task.id)).size]).toEqual([all, all]);
    // No five seconds have more starts than the limit allows, with a fifth of a second for each node's tokens.
    const most = Math.ceil(PER_SECOND * (5 + (cell.names.length + 1) / 5));
    expect(starts.filter(({ at }, n) => (starts[n + most]?.at ?? Infinity) - at < 5_000)).toEqual([]);
  });
});

test("a follow-up, a retry and a promotion pass the backlog too, and a dead task stays dead", () => {
  const execute: Plan["execute"] = async ({ id }, context) => {
    if (id === "parent") await context.send(FIRST_TOPIC, 2, { id: "child", urgent: true });
    if (id === "broken") throw new Error("no such address");
  };
  const keys = { check: undefined, onError: "retry", retry: { attempts: 2, delaysMs: [200] } };
  inCampaign({ mails: 300, world: SMALL, keys, execute }, (campaign) => {
    const { cell, startsOf, send } = campaign;
    const count = (): number[] => ["parent", "child", "broken", "mail299", "mail0"].map((id) => startsOf(id).length);
    send("parent", 1);
    send("parent", 1);
    send("broken", 1);
    send("mail299", 299);
    send("mail0", 0);
    cell.advance(1_000);
    expect(count()).toEqual([1, 1, 2, 1, 1]);
    finish(campaign, 10_000);
    expect([count(), readLetters(cell, "dead").length]).toEqual([[1, 1, 2, 1, 1], 1]);
    expect(vouch(cell, "task", "broken").text).toMatch(/sent as urgent: tasks:0:30\d\n/);
  });
});

test.each([
  ["succeeds at once", 0],
  ["waits for a retry, dies and is rerun [long]", 2],
])(
  "the story, the search by key and a replay find the payload of a task that %s, although `.later` is compacted",
  (_, failures) => {
    let runs = 0;
    const execute = ({ id }: Task<number>): void => {
      if (id === "reset" && runs++ < failures) throw new Error("no such address");
    };
    const filter = ({ offset }: { offset: number }): boolean => offset < 10_000;
    const keys = { check: undefined, onError: "retry", retry: { attempts: 2, delaysMs: [6_000] }, filter };
    inCampaign({ mails: 300 + 400 * failures, world: SMALL, keys, execute }, ({ cell, startsOf, send }) => {
      send("reset", 4711);
      if (failures > 0) {
        cell.advance(8_000);
        expect(vouch(cell, "rerun", FIRST_TOPIC, "reset").text).toContain("1 executed");
      }
      cell.advance(500);
      for (const log of cell.kafka.brokers.topics.partitions(`${FIRST_TOPIC}.later`).slice(1))
        for (const record of log.records) Object.assign(record, { isGap: true });
      expect(vouch(cell, "task", "reset").text).toMatch(/sent as urgent to tasks[^]*\| 4711/);
      expect(vouch(cell, "list", FIRST_TOPIC, "--key", "alice").text).toMatch(/^executed .* reset .*\n1 task in/);
      expect(vouch(cell, "replay", FIRST_TOPIC, "reset", "--again").text).toContain("1 executed");
      const offset = cell.kafka.log[0]!.length - 1;
      expect(cell.committed[0]).toBeLessThan(offset);
      expect(startsOf("reset")).toHaveLength(failures + 2);
      for (const { task } of startsOf("reset"))
        expect([task.payload, task.offset, BYPASSED_HEADER in task.headers]).toEqual([4711, offset, false]);
    });
  },
);

test("a cancel ends a task that has bypassed the backlog of a paused topic, by its id or with all that wait [long]", () => {
  inCampaign({ mails: 300, world: SMALL }, (campaign) => {
    const { cell, startsOf, send } = campaign;
    vouch(cell, "pause", FIRST_TOPIC, "--why", "a wrong template");
    for (const id of ["first", "second"]) send(id, 1);
    expect(campaign.placeholders()).toBe(2);
    expect(vouch(cell, "cancel", FIRST_TOPIC, "first").text).toContain("1 cancelled");
    vouch(cell, "cancel", FIRST_TOPIC, "--waiting");
    send("third", 1);
    vouch(cell, "resume", FIRST_TOPIC);
    finish(campaign, 10_000);
    expect(["first", "second", "third"].map((id) => startsOf(id).length)).toEqual([0, 0, 1]);
  });
});

test.each([
  ["is late", false],
  ["is lost [long]", true],
])("a task that has died does not run again from the backlog, if the answer to its second write %s", (_, isLost) => {
  const execute: Plan["execute"] = ({ id }) => {
    if (id === "broken") throw new Error("no such address");
  };
  const keys = { check: undefined, onError: "retry", retry: { attempts: 1, delaysMs: [200] } };
  inCampaign({ mails: 300, world: SMALL, keys, execute }, (campaign) => {
    // oxlint-disable-next-line typescript/unbound-method
    const { send } = SimulatedProducer.prototype;
    let isFirst = true;
    using _spy = spyOn(SimulatedProducer.prototype, "send").mockImplementation(async function (
      this: SimulatedProducer,
      topic,
      records,
      onAcknowledged,
    ) {
      if (!topic.endsWith(".later") || !isFirst) return send.call(this, topic, records, onAcknowledged);
      isFirst = false;
      await send.call(this, topic, records);
      if (isLost) throw new VouchError("unavailable", "the request has timed out");
      await new Promise((resolve) => setTimeout(resolve, 2_000));
    });
    campaign.send("broken", 1);
    campaign.cell.advance(500);
    const runs = campaign.startsOf("broken").length;
    finish(campaign, 10_000);
    expect(campaign.cell.kafka.log[0]!.length - campaign.placeholders()).toBe(300);
    expect(campaign.startsOf("broken")).toHaveLength(isLost ? runs : 1);
  });
});

test("a node that dies between the two writes has not answered, so the client sends the task again [long]", () => {
  inCampaign(
    { mails: 600, nodes: 3, world: SMALL, keys: { check: undefined, onError: "retry", onUnknown: "execute" } },
    (campaign) => {
      const { cell, startsOf, placeholders } = campaign;
      const [victim, other] = [0, 1, 2].filter((index) => cell.names[index] !== cell.owner[0]) as [number, number];
      const killAtPlaceholder = (): void => {
        if (placeholders() > 0) cell.kill(cell.names[victim]!);
        else cell.time.after(0.05, killAtPlaceholder);
      };
      killAtPlaceholder();
      const answer = runApplication(cell, () => {
        const client = createClient({ node: nodeUrls(cell)[victim]!, timeoutMs: 500 });
        return client
          .send(FIRST_TOPIC, 1, { id: "reset", key: "alice", urgent: true })
          .catch((error: unknown) => error);
      });
      expect([answer, placeholders(), startsOf("reset")]).toMatchObject([{ mayBeStored: true }, 1, []]);
      campaign.send("reset", 1, other);
      finish(campaign, 90_000);
      expect(startsOf("reset")).toHaveLength(1);
      if (victim === 0) cell.start(cell.names[0]!);
      cell.advance(10_000);
      expect(vouch(cell, "list", FIRST_TOPIC, "--key", "alice").text).toMatch(/^executed .*\nunknown .* no row of it/);
    },
  );
});
