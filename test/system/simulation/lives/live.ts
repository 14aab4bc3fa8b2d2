/** Runs many lives side by side in one cell, because an idle node costs more CPU than a life does. */
import type { Task, TaskDefinition } from "../../../../src/tasks/definition/define.ts";
import { NothingHappened } from "../../../../src/tasks/errors/outcome-errors.ts";
import { createClient } from "../../../../src/sdk/client/client.ts";
import type { Action, ActionProgress } from "../../../../src/admin/api/actions.ts";
import { readHeaderText } from "../../../../src/tasks/records/headers.ts";
import { nodeUrls, runApplication } from "../http.ts";
import { FIRST_TOPIC as TOPIC, NEW_TOPIC } from "../partition-numbers.ts";
import { inDefaultCell, QUICK_RETRY } from "../receivers/default-cell.ts";
import type { Simulation } from "../simulation.ts";
import type { FollowUp } from "./follow-ups.ts";
import { DELAY_MS, Payment, SEND_HEADER, type Shop } from "./payment.ts";
import { type Incident, type Life, type Setting, settleMsOf } from "./plans.ts";

const UNFINISHED: readonly string[] = ["waiting", "delayed", "running", "retrying"];
const REST_WITHIN_MS = 600_000;
const FOR_ALL_EVERY_MS = 20_000;
const OPTIONS: Readonly<Record<Setting["keys" | "retries"], Partial<TaskDefinition<number>>>> = {
  plain: {},
  spread: {},
  ordered: { order: "key" },
  limited: { limits: { perKey: { concurrency: 1 } } },
  quick: { retry: QUICK_RETRY },
  "two attempts": { retry: { delaysMs: [200] } },
  slow: { retry: { delaysMs: [500, 3_000, 15_000] } },
};

/** Returns one payment for each life. */
export function live(setting: Setting, lives: readonly Life[]): Payment[] {
  const byId = new Map<string, Payment>();
  const { nodes, clocksMs } = setting;
  const definitions = [define(setting, byId), defineFollowUps(setting, byId)];
  return inDefaultCell({ definitions, nodes, clocksMs, hasHttp: true }, (cell) =>
    runApplication(cell, async () => {
      const shop: Shop = {
        setting,
        client: createClient({ node: nodeUrls(cell) }),
        act: (action, topic) => act(cell, action, topic),
        now: () => cell.now,
        atBank: (afterMs, book) => void cell.time.after(afterMs, book),
        forAll: commandsForAll(cell, setting, byId),
        isBankDown: false,
      };
      const payments = lives.map((life, index) => new Payment(`pay-${index}`, life, shop));
      for (const payment of payments) byId.set(payment.id, payment);
      cell.kafka.onSideTopicWrite = ({ kind, reason, letter: { taskId, headers } }) => {
        const send = Number(readHeaderText(headers, SEND_HEADER));
        if (kind === "later") return;
        byId.get(taskId)?.note({ type: "dead letter", send });
        byId.get(taskId)?.note(`  reason: ${reason}`);
      };
      const suffer = async (): Promise<void> => {
        for (const incident of setting.incidents) {
          for (const payment of payments) payment.note(`THE CELL: ${incident}`);
          await cause(incident, cell, shop);
        }
      };
      const takeSteps = async (payment: Payment, index: number): Promise<void> => {
        for (const step of lives[index]!.steps) await payment.take(step);
      };
      await Promise.all([suffer(), ...payments.map(takeSteps)]);
      await shop.act({ action: "resume" });
      await Promise.all(payments.map((payment) => payment.take("check works")));
      await rest(payments, shop, DELAY_MS + 5_000);
      // A doubt that the cell has lost does no harm until the id comes again.
      await Promise.all(payments.map((payment) => payment.take("send")));
      await rest(payments, shop, 10_000);
      return payments;
    }),
  );
}

function define(setting: Setting, byId: ReadonlyMap<string, Payment>): object {
  const { hasCheck, keys, retries } = setting;
  const definition: TaskDefinition<number> = {
    topic: TOPIC,
    onUnknown: "park",
    effectSettleMs: settleMsOf(setting),
    execute: (task, context) => byId.get(task.id)?.execute(task, context) ?? executeSecondId(task),
    onFailed: ({ id, outcome }) => byId.get(id.split("~")[0]!)?.onFailed(outcome),
    ...(hasCheck && { check: (task) => byId.get(task.id)?.check(task) ?? "not-executed" }),
    ...(!hasCheck && { onError: "retry" }),
  };
  return { ...definition, ...OPTIONS[keys], ...OPTIONS[retries] };
}

function defineFollowUps(setting: Setting, byId: ReadonlyMap<string, Payment>): TaskDefinition<FollowUp> {
  return {
    topic: NEW_TOPIC,
    onUnknown: "park",
    effectSettleMs: settleMsOf(setting),
    execute: ({ payload }) => byId.get(payload.parentId)!.followUps!.execute(payload),
    check: ({ payload }) => byId.get(payload.parentId)!.followUps!.check(payload),
  };
}

/** The period is as generous as can be, so only a check makes it safe. */
function commandsForAll(cell: Simulation, { hasCheck }: Setting, byId: ReadonlyMap<string, Payment>): Shop["forAll"] {
  const since = new Date(Date.now()).toISOString();
  const nextAtMs = { "rerun all": 0, period: 0 };
  return async (step) => {
    if (cell.now < nextAtMs[step] || (step === "period" && !hasCheck)) return;
    nextAtMs[step] = cell.now + FOR_ALL_EVERY_MS;
    for (const payment of byId.values()) payment.noteCommandForAll(step);
    const until = new Date(Date.now()).toISOString();
    try {
      await act(cell, step === "period" ? { action: "replay", since, until } : { action: "rerun", all: true });
    } finally {
      for (const payment of byId.values()) payment.noteCommandForAll("command ended");
    }
  };
}

/** It is refused for a while. So it can be cancelled, and in an ordered topic the first id waits behind it. */
function executeSecondId({ timestampMs }: Task<number>): void {
  if (Date.now() < timestampMs + 10_000) throw new NothingHappened("not yet", { retryAfterMs: 4_000 });
}

export async function act(cell: Simulation, action: Action, topic: string = TOPIC): Promise<ActionProgress> {
  const url = nodeUrls(cell)[Math.floor(Math.random() * cell.names.length)]!;
  const body = JSON.stringify({ ...action, topic, by: "ann" });
  const response = await fetch(`${url}/actions`, {
    method: "POST",
    headers: { "content-type": "application/json" },
    body,
  });
  const text = await response.text();
  if (!response.ok) throw new Error(text);
  return JSON.parse(text.trimEnd().split("\n").at(-1)!) as ActionProgress;
}

async function cause(incident: Incident, cell: Simulation, shop: Shop): Promise<void> {
  if (incident === "outage") {
    shop.isBankDown = true;
    await Bun.sleep(40_000);
    shop.isBankDown = false;
  } else if (incident === "pause") {
    await shop.act({ action: "pause", why: "maintenance" });
    await Bun.sleep(10_000);
    await shop.act({ action: "resume" });
  } else if (incident !== "calm") {
    await Bun.sleep(Math.random() * 3_000);
    const node = cell.coordinator.leader?.nodeId ?? cell.names[0]!;
    // The node's own process must do this, and not the application's.
    cell.time.after(0, () => (incident === "kill" ? cell.kill(node) : cell.drain(node)), cell.processOf(node));
    while (cell.isAlive(node)) await Bun.sleep(100);
    cell.time.after(0, () => cell.start(node));
    do await Bun.sleep(500);
    while (cell.nodes.get(node)!.running === null);
  }
  await Bun.sleep(5_000);
}

/** Waits until no task is said to be unfinished, and the bank has had no call for `quietMs`. Then asks about each id. */
async function rest(payments: readonly Payment[], { client, now }: Shop, quietMs: number): Promise<void> {
  const beganAtMs = now();
  let busyAtMs = beganAtMs;
  while (now() < Math.min(busyAtMs + quietMs, beganAtMs + REST_WITHIN_MS)) {
    await Bun.sleep(5_000);
    const statuses = await Promise.all(payments.map(({ id }) => client.status(TOPIC, id)));
    if (statuses.some(({ state }, index) => isBusy(payments[index]!, state))) busyAtMs = now();
    busyAtMs = Math.max(busyAtMs, ...payments.map(({ lastCallAtMs }) => lastCallAtMs));
  }
  await Promise.all(payments.map((payment) => payment.askAtRest()));
}

/** A call of `onFailed` that has waited long for another record can come minutes after that one's end. */
function isBusy({ facts }: Payment, state: string): boolean {
  if (state === "dead" || state === "parked") return !facts.some(({ type }) => type === "onFailed");
  return UNFINISHED.includes(state);
}
