import { expect, test } from "bun:test";
import { join } from "node:path";
import { type GroupFacts, GroupStore, type Membership } from "../../../src/backends/task-log/embedded/group-store.ts";
import { temporaryFolder } from "../../support/servers/processes.ts";

const facts: GroupFacts = { partitionCounts: new Map([["t", 4]]), fence: 0 };

class TestClock {
  id = "first start";
  #nowMs = 1_000;

  nowMs(): number {
    return this.#nowMs;
  }

  advance(durationMs: number): void {
    this.#nowMs += durationMs;
  }

  /** The machine reboots: the boot id changes, and the clock starts again. */
  restart(): void {
    this.id = "second start";
    this.#nowMs = 10;
  }
}

interface Groups extends AsyncDisposable {
  readonly clock: TestClock;
  readonly store: GroupStore;
}

async function openGroups(...members: Membership[]): Promise<Groups> {
  const folder = await temporaryFolder("vouch-groups");
  const clock = new TestClock();
  const store = await GroupStore.open(join(folder.path, "groups.sqlite"), clock);
  for (const member of members) await store.join(member, facts);
  const dispose = async (): Promise<void> => {
    store.close();
    await folder.remove();
  };
  return { clock, store, [Symbol.asyncDispose]: dispose };
}

function membership(memberId: string): Membership {
  return { groupId: "g", memberId, topics: ["t"], sessionTimeoutMs: 1_000, rebalanceTimeoutMs: 5_000 };
}

const a = membership("a");
const b = membership("b");

test("the first member begins group generation 1 with all partitions", async () => {
  await using groups = await openGroups(a);
  expect(await groups.store.view("g", "a")).toEqual({
    state: "member",
    generation: 1,
    owned: new Map([["t", [0, 1, 2, 3]]]),
  });
  expect(await groups.store.view("g", "b")).toEqual({ state: "unknown" });
});

test("a second member waits until the first has joined again", async () => {
  await using groups = await openGroups(a, b);
  expect(await groups.store.view("g", "a")).toEqual({ state: "rejoin" });
  expect(await groups.store.view("g", "b")).toEqual({ state: "joining" });
  await groups.store.join(a, facts);
  expect(await groups.store.view("g", "a")).toMatchObject({ state: "member", generation: 2 });
  expect(await groups.store.view("g", "b")).toMatchObject({ state: "member", generation: 2 });
});

test("a member that is alive and does not join again is removed at the deadline", async () => {
  await using groups = await openGroups(a, b);
  for (let elapsedMs = 0; elapsedMs < 4_500; elapsedMs += 500) {
    groups.clock.advance(500);
    await groups.store.heartbeat(a, facts);
    expect(await groups.store.heartbeat(b, facts)).toEqual({ state: "joining" });
  }
  groups.clock.advance(500);
  expect(await groups.store.heartbeat(b, facts)).toMatchObject({ state: "member", generation: 2 });
  expect(await groups.store.heartbeat(a, facts)).toEqual({ state: "unknown" });
});

test("a member without heartbeats is removed after its session time-out, and the group rebalances", async () => {
  await using groups = await openGroups(a, b);
  await groups.store.join(a, facts);
  groups.clock.advance(900);
  expect(await groups.store.heartbeat(b, facts)).toMatchObject({ state: "member", generation: 2 });
  groups.clock.advance(200);
  expect(await groups.store.heartbeat(b, facts)).toEqual({ state: "rejoin" });
  expect(await groups.store.view("g", "a")).toEqual({ state: "unknown" });
});

test("a member that was silent for long keeps its partitions if no other member removed it", async () => {
  await using groups = await openGroups(a);
  groups.clock.advance(60_000);
  expect(await groups.store.heartbeat(a, facts)).toMatchObject({ state: "member", generation: 1 });
});

test("after a restart of the machine the group's former members and their deadline no longer count", async () => {
  await using groups = await openGroups();
  groups.clock.advance(10_000_000);
  await groups.store.join(a, facts);
  await groups.store.join(membership("old"), facts);
  groups.clock.restart();
  await groups.store.join(b, facts);
  expect(await groups.store.view("g", "b")).toMatchObject({ state: "member", generation: 2 });
  await groups.store.join(membership("c"), facts);
  for (let elapsedMs = 0; elapsedMs <= 5_000; elapsedMs += 500) {
    groups.clock.advance(500);
    await groups.store.heartbeat(b, facts);
    await groups.store.heartbeat(membership("c"), facts);
  }
  expect(await groups.store.view("g", "c")).toMatchObject({ state: "member", generation: 3 });
});

test("group generations continue above those of the commits, also in a new file", async () => {
  await using groups = await openGroups();
  await groups.store.join(a, { ...facts, fence: 41 });
  expect(await groups.store.view("g", "a")).toMatchObject({ generation: 42 });
});

test("the group rebalances when one of its topics is created", async () => {
  await using groups = await openGroups();
  const none: GroupFacts = { partitionCounts: new Map([["other", 1]]), fence: 0 };
  await groups.store.join(a, none);
  expect(await groups.store.heartbeat(a, none)).toEqual({ state: "member", generation: 1, owned: new Map() });
  expect(await groups.store.heartbeat(a, facts)).toEqual({ state: "rejoin" });
});

test("the group generation rises when the last member leaves", async () => {
  await using groups = await openGroups(a);
  await groups.store.leave("g", "a", facts);
  await groups.store.join(b, facts);
  expect(await groups.store.view("g", "b")).toMatchObject({ state: "member", generation: 3 });
});

test("without a boot id, the members from before a reboot are removed, and one with a long session is not", async () => {
  await using groups = await openGroups();
  groups.clock.id = "";
  groups.clock.advance(60_000);
  await groups.store.join(a, facts);
  groups.clock.advance(-60_000);
  await groups.store.join({ ...b, sessionTimeoutMs: 3_600_000 }, facts);
  expect(await groups.store.view("g", "b")).toMatchObject({ state: "member", generation: 2 });
});
