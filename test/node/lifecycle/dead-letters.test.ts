/**
 * Dead letters that operators redrive, and the headers that handlers see (J6, J8). These tests run whole nodes on the
 * embedded log.
 */
import { expect, test } from "bun:test";
import { openEmbeddedTaskLog } from "../../../src/backends/task-log/embedded/embedded-task-log.ts";
import type { TaskDefinition } from "../../../src/tasks/definition/define.ts";
import { FailedForGood, OutcomeUnknown } from "../../../src/tasks/errors/outcome-errors.ts";
import { mergeTask } from "../../../src/admin/task-state/task-merge.ts";
import type { RunningNode } from "../../../src/node/lifecycle/node.ts";
import type { OutgoingRecord } from "../../../src/backends/task-log/task-log.ts";
import { type FoundRecord, readTopicOf } from "../../support/read-topic.ts";
import { EmbeddedCell, tasksOf } from "../../support/embedded-cell.ts";
import { until } from "../../support/until.ts";

type Headers = Readonly<Record<string, string>>;
type Step = "fails" | "dies" | "unknown";

const RUN = { "vouch-decision": "run" };
/** Each retry goes through `.later`. */
const RETRIES = { retry: { attempts: 5, delaysMs: [20] }, effectSettleMs: 0 };
const OPTIONS = { retryInPlaceMs: 1, doubtIntervalMs: 50 };

/** A handler that takes these steps with the task whose payload is 0, and succeeds in all other runs. */
class Service {
  readonly runs: { readonly id: string; readonly headers: Headers }[] = [];
  readonly effects: string[] = [];
  readonly #steps: Step[];

  constructor(...steps: Step[]) {
    this.#steps = steps;
  }

  readonly execute: TaskDefinition["execute"] = ({ id, headers, payload }) => {
    this.runs.push({ id, headers: textsOf(headers) });
    const step = payload === 0 ? this.#steps.shift() : undefined;
    if (step === "fails") throw new Error("not now");
    if (step === "dies") throw new FailedForGood("never");
    if (step === "unknown") throw new OutcomeUnknown("no answer");
    this.effects.push(id);
  };

  start(cell: EmbeddedCell, group = "vouch", more: Partial<TaskDefinition> = {}): Promise<RunningNode> {
    const tasks = tasksOf({ execute: this.execute, ...RETRIES, ...more });
    return cell.start(tasks, { ...OPTIONS, cell: group, kafkaGroupId: group, nodeId: group });
  }
}

function textsOf(headers: Readonly<Record<string, Buffer>>): Headers {
  return Object.fromEntries(Object.entries(headers).map(([name, bytes]) => [name, bytes.toString()]));
}

async function readDeadLetters(cell: EmbeddedCell, topic: string, count = 0): Promise<FoundRecord[]> {
  const log = openEmbeddedTaskLog({ directory: cell.path });
  let letters: FoundRecord[] = [];
  await until(async () => (letters = await readTopicOf(log, topic)).length >= count, { everyMs: 20 });
  await log.close();
  return letters;
}

function back({ value, headers }: FoundRecord, more: Headers = {}, without: readonly string[] = []): OutgoingRecord {
  const kept = Object.entries(headers).filter(([name]) => !without.some((start) => name.startsWith(start)));
  return { value, headers: { ...Object.fromEntries(kept), ...more } };
}

/** Waits until the group has committed every record of the topic. */
async function committed(cell: EmbeddedCell, group = "vouch"): Promise<void> {
  const log = openEmbeddedTaskLog({ directory: cell.path });
  const isDone = async (): Promise<boolean> =>
    (await log.admin().groupOffsets(group, "orders")).every(({ committed: at, logEnd }) => at === logEnd);
  await until(isDone, { everyMs: 20 });
  await log.close();
}

const warnings = ({ logged }: EmbeddedCell): string => JSON.stringify(logged.filter(({ level }) => level === "warn"));

test.concurrent(
  "a handler and a check see the same headers after `.later` as before, so a successor runs",
  async () => {
    await using cell = await EmbeddedCell.open();
    const headers = { "task-id": "step-1", trace: "t", "vouch-due": "the user's own" };
    await cell.produce("orders", [{ value: "0", headers }]);
    const service = new Service("fails", "fails");
    const others: Headers[] = [];
    await service.start(cell, "vouch", {
      decode: (record) => (others.push(textsOf(record.headers)), Number(record.value)),
      check: (task) => (others.push(textsOf(task.headers)), service.effects.length > 0 ? "executed" : "not-executed"),
    });
    await until(() => service.effects.length === 1 && others.length >= 9);
    expect(service.runs.map((run) => run.headers)).toEqual([headers, headers, headers]);
    expect(others).toEqual(Array(9).fill(headers)); // 2 checks and a sample, and `decode` before each of these and each run
    await cell.produce("orders", [{ value: "0", headers: { ...service.runs[2]!.headers, "task-id": "step-2" } }]);
    await committed(cell);
    expect(service.effects).toEqual(["step-1", "step-2"]);
  },
);

test.concurrent.each([[{ "task-id": "step-2" }], [{}]])(
  "the successor of a redriven dead letter is a new task, with the headers %j",
  async (more) => {
    await using cell = await EmbeddedCell.open();
    await cell.produce("orders", [{ value: "0" }]);
    const service = new Service("unknown");
    await service.start(cell);
    await cell.produce("orders", [back((await readDeadLetters(cell, "orders.parked", 1))[0]!, RUN)]);
    await committed(cell);
    expect(service.runs[1]!.headers).toMatchObject({ "vouch-reason": "unknown" });
    await cell.produce("orders", [{ value: "0", headers: { ...service.runs[1]!.headers, ...more } }]);
    await committed(cell);
    expect(new Set(service.effects).size).toBe(2);
  },
);

test.concurrent(
  "a module that reads `.dead` in another group sees the dead letter's headers, also after a retry",
  async () => {
    await using cell = await EmbeddedCell.open();
    await cell.produce("orders", [{ value: "0" }]);
    await new Service("dies").start(cell);
    const [{ headers }] = (await readDeadLetters(cell, "orders.dead", 1)) as [FoundRecord];
    const reader = new Service("fails");
    await reader.start(cell, "review", { topic: "orders.dead", taskId: { header: "vouch-origin" } });
    await until(() => reader.effects.length === 1);
    expect(reader.runs).toEqual(Array(2).fill({ id: "orders:0:0", headers }));
  },
);

test.concurrent(
  "a redriven dead letter with a second task id is parked and reported if its first id was executed",
  async () => {
    await using cell = await EmbeddedCell.open();
    await cell.produce("orders", [{ value: "0", headers: { "task-id": "step-1" } }]);
    const service = new Service("dies");
    await service.start(cell);
    const [letter] = (await readDeadLetters(cell, "orders.dead", 1)) as [FoundRecord];
    await cell.produce("orders", [back(letter)]);
    await committed(cell);
    expect(warnings(cell)).not.toContain("two task ids");
    await cell.produce("orders", [back(letter, { "task-id": "step-2" })]);
    await committed(cell);
    expect(await readDeadLetters(cell, "orders.parked")).toMatchObject([{ headers: { "vouch-reason": "conflict" } }]);
    expect(warnings(cell)).toContain("a record has two task ids: ");
    expect(service.effects).toEqual(["step-1"]);
  },
);

test.concurrent(
  "two services share a topic and its `.later`, and each skips the other's redriven and requeued records",
  async () => {
    await using cell = await EmbeddedCell.open();
    const values = ["0", "1"].map((value) => ({ value }));
    await cell.produce("orders", values);
    const [billing, mail] = [new Service("fails", "unknown", "dies"), new Service("fails", "fails")];
    const [, node] = await Promise.all([billing.start(cell, "billing"), mail.start(cell, "mail")]);
    await cell.produce("orders", [back((await readDeadLetters(cell, "orders.parked", 1))[0]!, RUN)]);
    await cell.produce("orders", [back((await readDeadLetters(cell, "orders.dead", 1))[0]!)]);
    await until(() => billing.effects.length >= 2 && mail.effects.length >= 2);
    await Promise.all([committed(cell, "billing"), committed(cell, "mail")]);
    expect([billing.runs.length, billing.effects.length, mail.runs.length, mail.effects.length]).toEqual([5, 2, 4, 2]);
    const question = { id: "orders:0:2", topic: "" };
    await until(async () => (await node.task(question))!.journal.ends.length > 0, { everyMs: 20 });
    const answer = await node.task(question);
    const report = mergeTask(question, [{ nodeId: "mail", url: "", error: "", answer }], null);
    expect(report.state).toBe("passed-by");
    expect(report.text).toContain(
      "a dead letter of another consumer group (header vouch-group), so mail did not run it",
    );
    expect(node.status()!.core.tasksDropped.passedBy).toBe(2);
  },
);

test.concurrent("a service whose own run is in doubt does not follow the decision of another", async () => {
  await using cell = await EmbeddedCell.open();
  await cell.produce("orders", [{ value: "0", headers: { "task-id": "o-1" } }]);
  const [billing, mail] = [new Service("unknown"), new Service("unknown")];
  await Promise.all([billing.start(cell, "billing"), mail.start(cell, "mail")]);
  const letters = await readDeadLetters(cell, "orders.parked", 2);
  const letter = letters.find(({ headers }) => headers["vouch-group"] === "billing") ?? letters[0]!;
  await cell.produce("orders", [back(letter, RUN)]);
  await Promise.all([committed(cell, "billing"), committed(cell, "mail")]);
  expect([billing.effects, mail.effects]).toEqual([["o-1"], []]);
});

const IDS: readonly (readonly [string, Headers])[] = [
  ["with an id", { "task-id": "o-1" }],
  ["without an id", {}],
];
const WAYS: readonly (readonly [what: string, steps: readonly Step[], without: readonly string[]])[] = [
  ["was parked after two retries", ["fails", "fails", "unknown"], []],
  ["fails twice after the decision", ["unknown", "fails", "fails"], []],
  ["has lost vouch-task-id [long]", ["fails", "unknown"], ["vouch-task-id"]],
  ["has lost vouch-origin [long]", ["unknown"], ["vouch-origin"]],
  ["has lost both", ["fails", "unknown", "fails"], ["vouch-task-id", "vouch-origin"]],
];

for (const [which, headers] of IDS) {
  for (const [what, steps, without] of WAYS) {
    test.concurrent(`J8: one decision runs a task ${which} that ${what}, and a second does nothing`, async () => {
      await using cell = await EmbeddedCell.open();
      await cell.produce("orders", [{ value: "0", headers }]);
      const service = new Service(...steps);
      await service.start(cell);
      const decided = back((await readDeadLetters(cell, "orders.parked", 1))[0]!, RUN, without);
      await cell.produce("orders", [decided]);
      await until(async () => service.effects.length > 0 || (await readDeadLetters(cell, "orders.parked")).length > 1, {
        everyMs: 20,
      });
      expect(service.effects).toEqual([service.runs[0]!.id]);
      await cell.produce("orders", [decided]);
      await committed(cell);
      expect(service.runs).toHaveLength(steps.length + 1);
      expect(warnings(cell).includes("a redriven dead letter lacks ")).toBe(without.length > 0);
    });
  }
}

test.concurrent("J8: a decision is used up when its run ends unknown in `.later`", async () => {
  await using cell = await EmbeddedCell.open();
  await cell.produce("orders", [{ value: "0" }]);
  const service = new Service("unknown", "fails", "unknown");
  await service.start(cell);
  const decided = back((await readDeadLetters(cell, "orders.parked", 1))[0]!, RUN);
  await cell.produce("orders", [decided]);
  const [, second] = await readDeadLetters(cell, "orders.parked", 2);
  await cell.produce("orders", [decided, back(second!)]);
  await committed(cell);
  expect(await readDeadLetters(cell, "orders.parked")).toHaveLength(4);
  expect(service.runs).toHaveLength(3);
});
