import { expect, test } from "bun:test";
import { damage } from "../../../support/damage.ts";
import { withCell } from "../harness/cell.ts";
import { javaClient } from "../outside/java-client.ts";

const CODECS = ["none", "gzip", "snappy", "lz4", "zstd"];
const SOUND = CODECS.length;
const EACH = 300;

test("a damaged batch stops its partition until it is repaired, and the others go on [long]", async () => {
  await withCell({ nodes: 0, partitions: CODECS.length + 1 }, async (cell) => {
    const { topic, servers } = cell;
    const { brokers } = servers.kafka;
    const steps = [...CODECS, "lz4"].map((codec, partition) => {
      return ["records", `${topic}:${partition}`, codec, String(EACH), `${partition}-`];
    });
    await javaClient(brokers, ...steps);
    const damages = await Promise.all(CODECS.map((_, partition) => damage(servers.kafka, topic, partition, "middle")));

    await cell.addNodes(2);
    await cell.waitFor("what stands before the damage, committed", async () => {
      const offsets = await cell.offsets();
      return damages.every(({ offset }, partition) => offsets[partition]?.committed === offset);
    });
    for (const [partition, { offset }] of damages.entries()) {
      expect(offset).toBeGreaterThan(0);
      expect(offset).toBeLessThan(EACH);
      expect(cell.output()).toContain(
        `${topic}/${partition} reads no further: the task log cannot be read from offset ${offset} on`,
      );
    }
    // The node logs similar lines only once. So its log may give the reason for only one of the damaged partitions.
    const where = damages.map(
      ({ offset }, partition) => `${topic}[#/]${partition} [^"]*record batch at offset ${offset}`,
    );
    expect(cell.output()).toMatch(
      new RegExp(`(${where.join("|")}) cannot be read: its checksum does not fit its bytes`),
    );
    await javaClient(brokers, ["records", `${topic}:${SOUND}`, "zstd", "50", "late-"]);
    await cell.waitFor("the sound partition's end", async () => {
      const sound = (await cell.offsets())[SOUND];
      return sound?.logEnd === EACH + 50 && sound.committed === sound.logEnd;
    });
    const readable = damages.reduce((total, { offset }) => total + offset, 0);
    expect(cell.executed().length).toBe(readable + EACH + 50);

    await Promise.all(damages.map((each) => each.repair()));
    await cell.settled();
    expect(cell.executed().length).toBe(EACH * (CODECS.length + 1) + 50);
    expect(new Set(cell.executed()).size).toBe(cell.executed().length);
    expect(cell.counter("parked")).toBe(0);
  });
});
