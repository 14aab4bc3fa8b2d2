import { expect, test } from "bun:test";
import type OffsetManager from "kafkajs/src/consumer/offsetManager";
import { commitInGeneration } from "../../../../src/backends/task-log/kafka/group/commit.ts";
import { bodyOf } from "./fetch-bytes.ts";

const CODES: Record<string, number> = { "": 0, ILLEGAL_GENERATION: 22, TOPIC_AUTHORIZATION_FAILED: 29 };

/** A group coordinator that responds to successive requests with these errors; "" means success. */
function group(...answers: string[]): { membership: OffsetManager; sizes: number[] } {
  const sizes: number[] = [];
  const exchange = async (request: unknown) => {
    const body = bodyOf(request);
    sizes.push(body.readInt32BE(16 + body.readInt16BE(14))); // the partitions of the first topic
    return { errorCode: CODES[answers[sizes.length - 1] ?? ""] };
  };
  const getCoordinator = async () => ({ connectionPool: { pool: [{ exchange }] } });
  const membership = { groupId: "g", generationId: 1, memberId: "m", getCoordinator } as unknown as OffsetManager;
  return { membership, sizes };
}

const commits = Array.from({ length: 300 }, (_, partition) => ({
  topic: "wide",
  partition,
  position: 1,
  metadata: "m".repeat(4_000),
}));

test("the offsets of 300 partitions go in three requests", async () => {
  const { membership, sizes } = group();
  expect(await commitInGeneration(membership, 1, commits)).toEqual({ outcome: "committed" });
  expect(sizes.length).toBe(3);
  expect(sizes.reduce((sum, size) => sum + size, 0)).toBe(300);
});

test("R14: if only a later request is refused, the outcome is unknown, since the earlier ones were committed", async () => {
  const partly = group("", "ILLEGAL_GENERATION");
  expect(await commitInGeneration(partly.membership, 1, commits)).toMatchObject({ outcome: "unknown" });
  expect(partly.sizes.length).toBe(2);
  const refused = group("ILLEGAL_GENERATION");
  expect(await commitInGeneration(refused.membership, 1, commits)).toMatchObject({ outcome: "refused" });
  expect(refused.sizes.length).toBe(1);
});

test("if commits to one topic are forbidden, the other topics are still committed", async () => {
  const two = ["allowed", "forbidden"].map((topic) => ({ topic, partition: 0, position: 1, metadata: "" }));
  const forbidden = "TOPIC_AUTHORIZATION_FAILED";
  const { membership } = group(forbidden, "", forbidden);
  expect(await commitInGeneration(membership, 1, two)).toEqual({ outcome: "committed", without: ["forbidden"] });
  expect(await commitInGeneration(group(forbidden).membership, 1, two.slice(1))).toMatchObject({ outcome: "unknown" });
});
