import { expect, test } from "bun:test";
import * as fc from "fast-check";
import { coPartitionNumber } from "../../../src/core/protocol/identity.ts";
import {
  assignSticky,
  type GroupMember,
  type PartitionsByTopic,
} from "../../../src/backends/task-log/sticky-assignment.ts";

function member(
  memberId: string,
  topics: readonly string[],
  owned: PartitionsByTopic = new Map(),
  generation = 1,
): GroupMember {
  return { memberId, topics, owned, generation };
}

const claims = (memberId: string, partitions: readonly number[], generation = 1): GroupMember =>
  member(memberId, ["t"], new Map([["t", partitions]]), generation);

function assigned(members: readonly GroupMember[], count: number): Record<string, readonly number[]> {
  const dealt = assignSticky(members, new Map([["t", count]]));
  return Object.fromEntries([...dealt].map(([id, topics]) => [id, topics.get("t") ?? []]));
}

function namesOf(assigned: PartitionsByTopic | undefined): string[] {
  return [...(assigned ?? [])].flatMap(([topic, partitions]) => partitions.map((partition) => `${topic}#${partition}`));
}

const groups = fc.record({
  counts: fc.dictionary(fc.constantFrom("a", "b", "constructor"), fc.integer({ min: 0, max: 12 })),
  steps: fc.array(
    fc.array(
      fc.record({
        id: fc.integer({ min: 0, max: 5 }),
        topics: fc.uniqueArray(fc.constantFrom("a", "b", "constructor"), { minLength: 1 }),
      }),
      { maxLength: 6 },
    ),
    { minLength: 1, maxLength: 4 },
  ),
});

test("however the members change, every partition has one owner, which has subscribed to its topic", async () => {
  await fc.assert(
    fc.property(groups, ({ counts, steps }) => {
      const partitionCounts = new Map(Object.entries(counts));
      let last = new Map<string, PartitionsByTopic>();
      for (const step of steps) {
        const byId = new Map(step.map(({ id, topics }) => [`m${id}`, topics]));
        const members = [...byId].map(([id, topics]) => member(id, topics, last.get(id)));
        last = assignSticky(members, partitionCounts);
        const owned = [...last.values()].flatMap(namesOf).sort();
        const expected = [...partitionCounts]
          .filter(([topic]) => members.some(({ topics }) => topics.includes(topic)))
          .flatMap(([topic, count]) => Array.from({ length: count }, (_, partition) => `${topic}#${partition}`))
          .sort();
        expect(owned).toEqual(expected);
        for (const { memberId, topics } of members) {
          expect([...(last.get(memberId)?.keys() ?? [])].every((topic) => topics.includes(topic))).toBe(true);
        }
      }
    }),
  );
});

test("with equal subscriptions the shares differ by one at most, and no more partitions move than needed", async () => {
  await fc.assert(
    fc.property(
      fc.integer({ min: 0, max: 30 }),
      fc.array(fc.integer({ min: 1, max: 7 }), { minLength: 1 }),
      (count, sizes) => {
        let last = new Map<string, PartitionsByTopic>();
        for (const size of sizes) {
          const members = Array.from({ length: size }, (_, id) => member(`m${id}`, ["t"], last.get(`m${id}`)));
          const next = assignSticky(members, new Map([["t", count]]));
          const lengths = [...next.values()].map((assigned) => namesOf(assigned).length);
          expect(Math.max(...lengths) - Math.min(...lengths)).toBeLessThanOrEqual(1);
          for (const { memberId } of members) {
            const before = namesOf(last.get(memberId));
            const kept = namesOf(next.get(memberId)).filter((name) => before.includes(name)).length;
            expect(kept).toBeGreaterThanOrEqual(Math.min(before.length, Math.floor(count / size)));
          }
          last = next;
        }
      },
    ),
  );
});

test("the same members in another order get the same partitions", () => {
  const members = [member("x", ["t"]), member("y", ["t", "u"]), member("z", ["u"])];
  const counts = new Map([
    ["t", 5],
    ["u", 4],
  ]);
  const assigned = assignSticky(members, counts);
  expect(assignSticky(members.toReversed(), counts)).toEqual(assigned);
});

test.each([
  [
    "a first assignment is balanced",
    [claims("b", []), claims("a", []), claims("c", [])],
    { a: [0, 3, 6], b: [1, 4], c: [2, 5] },
  ],
  ["balanced members keep everything", [claims("a", [1, 3]), claims("b", [0, 2])], { a: [1, 3], b: [0, 2] }],
  [
    "a new member gets only the excess of the others",
    [claims("a", [0, 1, 2, 3, 4, 5]), claims("b", [])],
    { a: [0, 1, 2], b: [3, 4, 5] },
  ],
  [
    "free partitions go to the members with the fewest",
    [claims("a", [0, 1]), claims("c", [5])],
    { a: [0, 1, 3], c: [2, 4, 5] },
  ],
  ["an owner of an older group generation loses", [claims("a", [0, 1], 3), claims("b", [0, 1], 5)], { a: [1], b: [0] }],
  ["an owner of a newer group generation wins", [claims("a", [0, 1], 5), claims("b", [0, 1], 3)], { a: [0], b: [1] }],
])("%s", (_, members, expected) => {
  expect(assigned(members, Object.values(expected).flat().length)).toEqual(expected);
});

test("the partitions of each topic, and all together, are spread evenly, however often the nodes restart", () => {
  const topics = ["a", "b", "c"];
  const counts = new Map(topics.map((topic) => [topic, 13]));
  let last = new Map<string, PartitionsByTopic>();
  const join = (ids: readonly string[]): void => {
    last = assignSticky(
      ids.map((id) => member(id, topics, last.get(id))),
      counts,
    );
  };
  for (let round = 0; round < 8; round++) {
    const nodes = Array.from({ length: 4 }, (_, index) => `n${index}-${round + (index < round % 4 ? 1 : 0)}`);
    join(nodes.filter((_, index) => index !== round % 4));
    join(nodes);
    const sizes = nodes.map((id) => topics.map((topic) => last.get(id)?.get(topic)?.length ?? 0));
    for (const ofTopics of sizes) for (const size of ofTopics) expect([3, 4]).toContain(size);
    for (const ofTopics of sizes) expect([9, 10]).toContain(ofTopics.reduce((sum, size) => sum + size, 0));
  }
});

test("R28: if one member asks for it, each partition has the owner of its co-partition, even after the topic has grown", async () => {
  const step = fc.record({ ids: fc.uniqueArray(fc.nat(5), { minLength: 1 }), gained: fc.nat(2) });
  await fc.assert(
    fc.property(fc.nat(9), fc.integer({ min: 1, max: 12 }), fc.array(step), (partitions, due, steps) => {
      let last = new Map<string, PartitionsByTopic>();
      for (const { ids, gained } of steps) {
        partitions += gained;
        const counts = new Map(Object.entries({ t: partitions, later: 1 + due }));
        const group = (): GroupMember[] =>
          ids.map((id, place) => ({
            ...member(`m${id}`, ["t", "later"], last.get(`m${id}`)),
            coPartitionedTopics: place === 0 ? [["t", "later"]] : [],
          }));
        last = assignSticky(group(), counts);
        const owned = [...last.values()].flatMap(namesOf);
        expect([owned.length, new Set(owned).size]).toEqual([partitions + 1 + due, partitions + 1 + due]);
        for (const own of last.values())
          for (const partition of own.get("t") ?? [])
            expect(own.get("later")).toContain(coPartitionNumber(partition, due));
        const working = [...last.values()].filter((own) => own.has("t"));
        expect(working).toHaveLength(Math.min(ids.length, partitions, due));
        expect(assignSticky(group(), counts)).toEqual(last);
      }
    }),
  );
});

test("new tasks and due tasks are each spread evenly over all topics, whatever the side topics are called", async () => {
  const sizes = fc.array(fc.integer({ min: 3, max: 12 }), { minLength: 1, maxLength: 10 });
  const steps = fc.array(fc.uniqueArray(fc.nat(40), { minLength: 1, maxLength: 30, size: "max" }), { maxLength: 3 });
  await fc.assert(
    fc.property(sizes, steps, fc.boolean(), fc.boolean(), (sizes, steps, hasOwnNames, isOld) => {
      const topics = sizes.flatMap((size, i) => [
        { name: `t${i}`, role: "tasks", count: size, from: 0, to: size - 1 },
        {
          name: `t${i}${hasOwnNames ? "-wait" : ".later"}`,
          role: "later",
          count: isOld ? 4 : size + 2,
          from: 1,
          to: isOld ? 3 : size,
        },
        { name: `t${i}${hasOwnNames ? "-dlq" : ".dead"}`, role: "failures", count: size },
      ]);
      const counts = new Map(topics.map(({ name, count }) => [name, count]));
      const roles = new Map(hasOwnNames ? topics.map(({ name, role }) => [name, role]) : []);
      let last = new Map();
      for (const ids of steps) {
        const group = () => ids.map((id) => member(`m${id}`, [...counts.keys()], last.get(`m${id}`)));
        last = assignSticky(group(), counts, roles);
        for (const kind of ["tasks", "later"]) {
          const withTasks = (own) =>
            topics.flatMap(({ name, role, from, to }) =>
              (own.get(name) ?? []).filter((each) => role === kind && each >= from && each <= to),
            );
          const shares = [...last.values()].map((own) => withTasks(own).length);
          expect(Math.max(...shares) - Math.min(...shares)).toBeLessThanOrEqual(1);
        }
        expect(assignSticky(group(), counts, roles)).toEqual(last);
      }
    }),
  );
});

test("a node that joins 29 others takes partitions of tasks from them, and they pass none among themselves", () => {
  const counts = new Map(Array.from({ length: 10 }, (_, i) => [`t${i}`, 6]));
  const ids = Array.from({ length: 30 }, (_, i) => `n${i}`);
  const assign = (present, last) =>
    assignSticky(
      present.map((id) => member(id, [...counts.keys()], last.get(id))),
      counts,
    );
  let last = assign(ids, new Map());
  for (const restarted of ids) {
    const before = assign(
      ids.filter((id) => id !== restarted),
      last,
    );
    last = assign(ids, before);
    for (const [id, owned] of before) expect(namesOf(owned)).toEqual(expect.arrayContaining(namesOf(last.get(id))));
  }
});
