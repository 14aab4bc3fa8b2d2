/**
 * Some handlers misbehave. All other tasks run once. A task whose handler keeps failing ends in `.dead` or `.parked`,
 * with the reason.
 */
import { afterAll, beforeAll, describe, expect, test } from "bun:test";
import { LiveCell } from "../harness/cell.ts";
import type { TaskWork } from "../harness/tasks.ts";
import type { CheckTrick, HandlerTrick } from "../harness/tricks.ts";

const PARTITIONS = 6;
const UNKNOWN_MAX = 2;
const ATTEMPTS_MAX = 2;
const CHECKS_MAX = 2;
const EFFECT_SETTLE_MS = 1_200;
/** With jitter the delay is 3.2 to 4 s, which is longer than the lease. */
const BACKOFF_MS = 3_200;
const HANG_MAX_MS = 3_000;
const ALL = Array.from({ length: PARTITIONS }, (_, partition) => partition);

let cell: LiveCell;

function openCell(checkTimeoutMs: number): Promise<LiveCell> {
  return LiveCell.open({
    supervise: "all",
    embedded: true,
    topics: ["jobs"],
    plainTopicNames: true,
    tasks: { ignoresSignal: true, retry: { attempts: ATTEMPTS_MAX, delaysMs: [BACKOFF_MS] } },
    partitions: PARTITIONS,
    options: {
      handlerTimeoutMs: 800,
      abortGraceMs: 300,
      hangMaxMs: HANG_MAX_MS,
      retryInPlaceMs: 1.5 * BACKOFF_MS + 200,
      effectSettleMs: EFFECT_SETTLE_MS,
      unknownMax: UNKNOWN_MAX,
      checkTimeoutMs,
      checkAttemptsMax: CHECKS_MAX,
      checkBackoffMs: 400,
    },
  });
}

// A check that times out on a busy machine would be asked once more than the tests expect.
beforeAll(async () => void (cell = await openCell(60_000)));

afterAll(async () => cell?.[Symbol.asyncDispose]());

let batches = 0;

const produceInnocents = (): Promise<string[]> => cell.produceMany(`innocent-${++batches}`, 2 * PARTITIONS, { ms: 20 });

function expectOnceEach(ids: readonly string[]): void {
  expect(cell.judgement(ids)).toMatchObject({ executed: ids.length, executedTwice: 0, lost: 0, tokensFell: 0 });
}

/** Returns headers by task id. A node that dies while it writes a record may leave two copies. */
async function foundIn(kind: "dead" | "parked"): Promise<Map<string, Readonly<Record<string, string>>>> {
  const found = new Map<string, Readonly<Record<string, string>>>();
  for (const { headers } of await cell.readSideTopic(kind)) {
    const id = headers["task-id"] ?? "";
    for (const name of ["vouch-origin", "vouch-reason"])
      expect(found.get(id)?.[name] ?? headers[name]).toBe(headers[name]);
    found.set(id, headers);
  }
  return found;
}

/** Waits until these tasks are dead or parked. Returns the headers of all records of that topic by task id. */
async function foundAllIn(
  kind: "dead" | "parked",
  ids: readonly string[],
): Promise<Map<string, Readonly<Record<string, string>>>> {
  let found = await foundIn(kind);
  const areFound = async (): Promise<boolean> => {
    found = await foundIn(kind);
    return ids.every((id) => found.has(id));
  };
  await cell.waitFor(`${ids.join()} to be ${kind}`, areFound, 60_000);
  return found;
}

const checksOf = (id: string): number => cell.checks().filter(({ taskId }) => taskId === id).length;

test("R23a: a handler throws something odd: its task is tried again, and then it is dead, with a readable error text", async () => {
  const texts: Partial<Record<HandlerTrick, string>> = {
    "throws-string": "the provider said no",
    "throws-nothing": "a non-error was thrown: undefined",
    "throws-nil": "a non-error was thrown: null",
    "throws-symbol": "a non-error was thrown: Symbol(no)",
    "throws-bigint": "a non-error was thrown: 7",
    "throws-hostile-text": "a non-error was thrown: something that has no text",
    "throws-proxy": "something was thrown that has no text",
    "throws-error-without-text": "something was thrown that has no text",
    "throws-its-own-cause": "round",
    "rejects-nothing": "a non-error was thrown: undefined",
  };
  const { restarts } = cell;
  const tricks = Object.keys(texts) as HandlerTrick[];
  await cell.produce(
    tricks.map((handler, index) => ({ partition: index % PARTITIONS, id: handler, work: { handler } })),
  );
  const innocents = await produceInnocents();
  await cell.settled();
  expectOnceEach(innocents);
  const dead = await foundIn("dead");
  for (const id of tricks) {
    expect(cell.starts(id)).toHaveLength(ATTEMPTS_MAX);
    expect(cell.effectsOf(id)).toEqual([]);
    const attempts = { "vouch-reason": "attempts", "vouch-attempts": String(ATTEMPTS_MAX) };
    expect(dead.get(id)).toMatchObject({ ...attempts, "vouch-error": `Error: ${texts[id]}` });
  }
  expect(cell.output()).toContain("a task is dead: every attempt failed; its record is in jobs.dead");
  for (const id of tricks) expect(checksOf(id)).toBe(ATTEMPTS_MAX);
  expect(cell.restarts).toBe(restarts);
});

test("R23b: a timer of a handler throws, and the check decides about its task", async () => {
  const { restarts } = cell;
  await cell.produce([{ partition: 0, id: "timer", work: { handler: "throws-in-a-timer" } }]);
  const innocents = await produceInnocents();
  await cell.settled();
  expectOnceEach(["timer", ...innocents]);
  expect(checksOf("timer")).toBe(1);
  expect(cell.output()).toContain("thrown in a timer of a handler");
  expect(cell.restarts).toBe(restarts);
});

test("R23b: a callback of a handler throws while the handler waits for its bank, and the task does not run beside it", async () => {
  const { restarts } = cell;
  const ms = HANG_MAX_MS - 500; // longer than the abort's grace time and `effectSettleMs` together
  await cell.produce([{ partition: 0, id: "emitter", work: { handler: "emits-an-error", runs: 1, ms } }]);
  await cell.waitFor("its check", () => checksOf("emitter") > 0, 60_000);
  await cell.settled();
  expect(cell.starts("emitter")).toHaveLength(1);
  expectOnceEach(["emitter"]);
  expect(cell.restarts).toBe(restarts);
});

test("a handler leaves a rejected promise, and the node logs it and goes on", async () => {
  const { restarts } = cell;
  await cell.produce([{ partition: 0, id: "floating", work: { handler: "leaves-a-rejection" } }]);
  await cell.settled();
  expectOnceEach(["floating"]);
  expect(cell.output()).toContain(
    "a promise was rejected and nobody awaited it: a rejection that nobody handles; to do: await every promise",
  );
  expect(cell.restarts).toBe(restarts);
});

async function produceFailing(name: string): Promise<string[]> {
  const ids = await cell.produceMany(name, PARTITIONS, { handler: "says-nothing-happened", runs: 1 });
  await cell.waitFor("every first attempt", () => ids.every((id) => cell.starts(id).length >= 1));
  return ids;
}

test("R10, R23a: the leader dies while tasks wait for their second attempt, and each second attempt is made once [long]", async () => {
  const leader = await cell.leader();
  const before = cell.checks().length;
  const ids = await produceFailing("leader");
  const mine = cell
    .effects()
    .filter(({ kind, node, taskId }) => kind === "start" && node === leader.name && ids.includes(taskId));
  expect(mine.length).toBeGreaterThan(0);
  await leader.kill();
  await cell.settled();
  expectOnceEach(ids);
  for (const id of ids) expect(cell.starts(id)).toHaveLength(2);
  // The living nodes report their attempts, so only the dead leader's tasks need a check.
  const leaders = new Set(mine.map(({ taskId }) => taskId));
  const checked = cell.checks().slice(before);
  expect(checked.filter(({ taskId }) => !leaders.has(taskId))).toEqual([]);
  await cell.ready();
});

test("R22, R23a: a node drains while its tasks wait for their second attempt, and other processes make it [long]", async () => {
  const leader = await cell.leader();
  const [drained] = cell.nodes.filter((node) => node !== leader);
  const before = cell.checks().length;
  const ids = await produceFailing("drained");
  const moved = ids.filter((id) => cell.starts(id)[0]?.node === drained!.name);
  expect(moved.length).toBeGreaterThan(0);
  expect(await drained!.drain()).toBe(0);
  await cell.settled();
  expectOnceEach(ids);
  for (const id of ids) expect(cell.starts(id)).toHaveLength(2);
  // The supervisor starts the node again, so its next process may get some of these tasks.
  for (const id of moved) expect(cell.effectsOf(id)[0]?.pid).not.toBe(cell.starts(id)[0]!.pid);
  expect(cell.checks()).toHaveLength(before);
  await cell.ready();
});

test("R12: an effect takes place 500 ms after its node was killed, and the check is asked later", async () => {
  const leader = await cell.leader();
  const owners = await Promise.all(ALL.map((partition) => cell.owner(partition)));
  const place = owners.findIndex((node) => node !== leader);
  const elsewhere = owners.indexOf(leader);
  const task = { id: "courier", work: { courierMs: 500, handler: "never-ends", runs: 1 } } as const;
  await cell.produce([{ partition: place, ...task }]);
  await cell.waitFor("its run", () => cell.starts("courier").length === 1);
  // The leader gets a second record of the same task. This record must wait for the first one.
  await cell.produce([{ partition: elsewhere, ...task }]);
  await cell.waitFor("the doubt", async () => (await leader.status())?.core.doubtful === 1);
  const diedAt = performance.now();
  await owners[place]!.kill();
  expect(cell.effectsOf("courier")).toEqual([]);
  await cell.waitFor("the check", () => cell.checks().some(({ taskId }) => taskId === "courier"));
  const checkedAfterMs = performance.now() - diedAt;
  await cell.settled();
  expect(cell.starts("courier").map(({ node }) => node)).toEqual([owners[place]!.name]);
  expect(cell.effectsOf("courier").map(({ node }) => node)).toEqual([owners[place]!.name]);
  expect(checkedAfterMs).toBeGreaterThan(EFFECT_SETTLE_MS - 100); // the clocks of the processes differ a little
  await cell.ready();
});

test("R20: checks throw or answer nonsense: they are asked again, and only their valid answers count [long]", async () => {
  const texts: Partial<Record<CheckTrick, string>> = {
    throws: '"error":"the provider is down"',
    "throws-nothing": "a non-error was thrown: undefined",
    "rejects-hostile": "something was thrown that has no text",
    "answers-true": "it answered boolean, expected",
    "answers-yes": 'it answered "yes", expected',
    "answers-nothing": "it answered undefined, expected",
    "answers-an-object": "it answered object, expected",
    "answers-hostile": "no property of this may be read",
    "says-unknown": "", // a valid answer, so there is no error to find
  };
  const tricks = Object.keys(texts) as CheckTrick[];
  const work = { handler: "says-unknown", runs: 1, checkRecovers: true } as const;
  await cell.produce(tricks.map((check) => ({ partition: 3, id: `check-${check}`, work: { ...work, check } })));
  const innocents = await produceInnocents();
  await cell.waitFor("their runs", () => tricks.every((check) => cell.starts(`check-${check}`).length === 1));
  await cell.settled();
  expectOnceEach(innocents);
  const parked = await foundAllIn(
    "parked",
    tricks.map((check) => `check-${check}`),
  );
  for (const check of tricks) {
    const id = `check-${check}`;
    expect(cell.starts(id)).toHaveLength(1);
    expect(cell.effectsOf(id)).toEqual([]);
    if (check === "says-unknown") expect(checksOf(id)).toBe(CHECKS_MAX);
    else expect(checksOf(id)).toBeGreaterThan(CHECKS_MAX);
    expect(parked.get(id)).toMatchObject({ "vouch-reason": "unknown" });
    expect(cell.output().replaceAll('\\"', '"')).toContain(texts[check]!);
  }
});

test("R20, R21: a check hangs: it is asked again, onUnknown decides, and a restart frees its slots [long]", async () => {
  await using own = await openCell(400);
  await own.produce([
    { partition: 3, id: "stuck", work: { handler: "says-unknown", runs: 1, check: "hangs", checkRecovers: true } },
  ]);
  await own.waitFor("its parking", async () => (await own.readSideTopic("parked")).length > 0, 60_000);
  const [parked] = await own.readSideTopic("parked");
  expect(parked!.headers).toMatchObject({ "task-id": "stuck", "vouch-reason": "unknown" });
  expect(own.starts("stuck")).toHaveLength(1);
  expect(own.checks().length).toBeGreaterThanOrEqual(CHECKS_MAX);
  const areFree = async (): Promise<boolean> =>
    (await Promise.all(own.nodes.map((node) => node.status()))).every((status) => status?.core.checksRunning === 0);
  await own.waitFor("the restart", async () => own.restarts > 0 && (await areFree()), 60_000);
  expect(own.output()).toContain("it ran longer than 400 ms");
  expect(own.output()).toMatch(/slots for checks are taken by checks that hang \(the check of jobs:3:\d+ hangs/);
  await own.ready();
});

test("R23f: a handler ignores its signal: the node goes on with all other tasks, and is restarted later [long]", async () => {
  const { restarts } = cell;
  await cell.produce([{ partition: 0, id: "deaf", work: { handler: "ignores-its-signal" } }]);
  const innocents = await produceInnocents();
  await cell.settled();
  expectOnceEach(innocents);
  expect(cell.restarts).toBe(restarts);
  // A node that joins can take the partition during an attempt. That run then ends unknown, and uses up no attempt.
  await cell.restartOnlyAt(cell.nodes.length - ATTEMPTS_MAX);
  const dead = await foundAllIn("dead", ["deaf"]);
  expect(dead.get("deaf")).toMatchObject({ "vouch-reason": "attempts" });
  expect(cell.starts("deaf")).toHaveLength(ATTEMPTS_MAX);
  expect(cell.effectsOf("deaf")).toEqual([]);
  expect(cell.restarts).toBe(restarts + ATTEMPTS_MAX);
  expect(cell.output()).toMatch(
    /handler slots are taken by handlers that hang \(the handler of jobs:0:\d+ hangs: it has run for .*\): this process must/,
  );
  await cell.ready();
});

/** Each row has handlers that misbehave at the same time, with the text that the nodes must print. */
const dying: readonly (readonly [name: string, tricks: Partial<Record<HandlerTrick | "check-blocks", RegExp>>])[] = [
  [
    "a handler that blocks the event loop [long]",
    {
      blocks: watchdogSays(
        "the handler of jobs:\\d:\\d+ .*the event loop has stood still for \\d+ ms; .* To do: do not compute",
      ),
    },
  ],
  [
    "a handler that calls process.exit [long]",
    {
      "exits-with-0":
        /vouch: this process ends while the handler of jobs:\d:\d+ ran, and nobody stopped the node: .* To do: /,
    },
  ],
  [
    "a handler that kills its process, and a check that blocks the event loop [long]",
    {
      "check-blocks": watchdogSays("the check of jobs:\\d:\\d+ neither ended in its time"),
      "kills-itself": /a task is parked: its runs took their process down/,
    },
  ],
];

function watchdogSays(what: string): RegExp {
  return new RegExp(`vouch watchdog: ${what}`);
}

describe("R23g: a task that takes down its process is parked as poison, and all others run once:", () => {
  test.each(dying)("%s", async (_, tricks) => {
    const names = Object.keys(tricks) as (HandlerTrick | "check-blocks")[];
    if (names.includes("check-blocks")) {
      // The check's time must run out before the lease does. This row is the last, so no other test gets this cell.
      await cell[Symbol.asyncDispose]();
      cell = await openCell(400);
    }
    const work = (name: HandlerTrick | "check-blocks"): TaskWork =>
      name === "check-blocks" ? { handler: "kills-itself", runs: 1, check: "blocks" } : { handler: name };
    const earlier = await foundIn("parked");
    const before = await produceInnocents();
    await cell.produce(names.map((id, index) => ({ partition: (index * 2) % PARTITIONS, id, work: work(id) })));
    const after = await produceInnocents();
    await cell.settled(100_000);
    const parked = await foundAllIn("parked", names);
    expect(new Set(parked.keys())).toEqual(new Set([...earlier.keys(), ...names]));
    expectOnceEach([...before, ...after]);
    for (const id of names) {
      expect(cell.effectsOf(id)).toEqual([]);
      // Allow one more run, because the leader cannot know whether the killed node had started the task.
      expect(cell.starts(id).length).toBeLessThanOrEqual(1 + UNKNOWN_MAX);
      expect(parked.get(id)).toMatchObject({ "vouch-reason": "poison" });
      expect(cell.output()).toMatch(tricks[id]!);
    }
    await cell.ready();
  });
});
