import { describe, expect, spyOn, test } from "bun:test";
import { coreSettings, nodeConfig, parameterSet } from "../../src/config/node-config.ts";
import type { NodeConfig } from "../../src/config/option-table.ts";
import { relationViolations } from "../../src/config/relations.ts";
import { filterParameters } from "../../src/core/protocol/filter-size.ts";
import type { TopicSettings } from "../../src/core/protocol/settings.ts";
import { ConfigurationError } from "../../src/util/errors.ts";

const defaults = nodeConfig({ dataDir: "/nowhere", nodeId: "n1" });

function violations(changes: Partial<NodeConfig>): string[] {
  return relationViolations({ ...defaults, ...changes });
}

describe("timing relations (R12, R17)", () => {
  test("the defaults fulfil all relations", () => {
    expect(violations({})).toEqual([]);
  });

  // Each row: the option that the error names, the last valid value, the first invalid value.
  const borders: readonly [string, Partial<NodeConfig>, Partial<NodeConfig>][] = [
    ["--isolation-grace-ms", { isolationGraceMs: 11_500 }, { isolationGraceMs: 11_499 }],
    ["--quarantine-margin-ms", { quarantineMarginMs: 1_150 }, { quarantineMarginMs: 1_149 }],
    ["--isolate-after-ms", { isolateAfterMs: 15_000 }, { isolateAfterMs: 14_999 }],
    ["--unclean-start-after-ms", { uncleanStartAfterMs: 16_500 }, { uncleanStartAfterMs: 16_499 }],
    ["--kafka-session-ms", { kafkaSessionMs: 15_001 }, { kafkaSessionMs: 15_000 }],
    ["--heartbeat-ms", { heartbeatMs: 1_000 }, { heartbeatMs: 1_001 }],
    ["--in-sync-eviction-ms", { inSyncEvictionMs: 3_000 }, { inSyncEvictionMs: 2_999 }],
    ["--check-quorum-ms", { checkQuorumMs: 3_000 }, { checkQuorumMs: 2_999 }],
    ["--kafka-heartbeat-ms", { kafkaHeartbeatMs: 6_000 }, { kafkaHeartbeatMs: 6_001 }],
    ["--kafka-rebalance-ms", { kafkaRebalanceMs: 18_000 }, { kafkaRebalanceMs: 17_999 }],
    ["--table-slots-max", { tableSlotsMax: 20_000 }, { tableSlotsMax: 19_999 }],
    ["--claim-batch-max", { uncommittedSpanMax: 1_024 }, { uncommittedSpanMax: 1_023 }],
    ["--doubt-page-max", { doubtfulMax: 1_024 }, { doubtfulMax: 1_023 }],
  ];
  test.each(borders)("%s is refused beyond its limit", (name, holding, broken) => {
    expect(violations(holding)).toEqual([]);
    const found = violations(broken);
    expect(found).toHaveLength(1);
    expect(found[0]).toContain(name);
  });

  test("a lease longer than a third of the coordinator's session counts as that third", () => {
    const found = violations({
      leaseMs: 6_000,
      isolateAfterMs: 30_000,
      uncleanStartAfterMs: 30_000,
      inSyncEvictionMs: 6_000,
      isolationGraceMs: 11_000,
    });
    expect(found).toHaveLength(1);
    expect(found[0]).toContain("a leader's death must not abort running handlers");
    expect(found[0]).toEndWith("expected at least 13500 ms, got 13000 ms");
  });

  test("all violations are reported at once, each with the expected and the given value", () => {
    const found = violations({ isolationGraceMs: 1_000, isolateAfterMs: 1, uncleanStartAfterMs: 1, kafkaSessionMs: 1 });
    expect(found.length).toBeGreaterThanOrEqual(4);
    for (const violation of found) expect(violation).toMatch(/expected (at least|more than) \d+ ms, got \d+ ms$/);
  });
});

describe("an option that is not given", () => {
  const load = (given: Partial<NodeConfig>): NodeConfig => nodeConfig({ dataDir: "/nowhere", nodeId: "n1", ...given });

  test.each<[Partial<NodeConfig>, Partial<NodeConfig>]>([
    [{ leaseMs: 2_000, kafkaSessionMs: 30_000 }, {}],
    [
      { leaseMs: 10_000 },
      {
        isolateAfterMs: 22_000,
        uncleanStartAfterMs: 23_500,
        kafkaSessionMs: 22_001,
        inSyncEvictionMs: 10_000,
        checkQuorumMs: 10_000,
      },
    ],
    [{ leaseMs: 1_000 }, { heartbeatMs: 333, isolationGraceMs: 12_500 }],
    [{ kafkaSessionMs: 90_000 }, { kafkaRebalanceMs: 90_000 }],
    [{ kafkaRebalanceMs: 15_000 }, { kafkaSessionMs: 15_000, leaseMs: 2_999 }],
    [{ tableSlotsMax: 500 }, { uncommittedSpanMax: 500, claimBatchMax: 500 }],
    [{ doubtfulMax: 10 }, { doubtPageMax: 10 }],
  ])("follows from %j only where its default would be refused", (given, derived) => {
    expect(load(given)).toEqual({ ...defaults, ...given, ...derived });
  });

  test("follows when any one time is raised", () => {
    for (const key of Object.keys(defaults).filter((name) => name.endsWith("Ms")))
      for (const ms of [20_000, 100_001, 900_000]) expect(load({ [key]: ms })).toMatchObject({ [key]: ms });
  });

  test.each([
    [{ leaseMs: 10_000, kafkaSessionMs: 18_000 }, "expected more than 22000 ms, got 18000 ms"],
    [{ kafkaSessionMs: 13_000 }, "expected more than 15000 ms, got 13000 ms"],
  ])("is not named in the error if no value fits %j", (given, text) => {
    expect(() => load(given)).toThrow(expect.objectContaining({ violations: [expect.stringContaining(text)] }));
  });
});

describe("with Kafka as the coordinator", () => {
  const onKafka = { coordinator: "kafka", kafkaBrokers: ["a:1"], dataDir: "/nowhere", nodeId: "n1" } as const;
  const longer = {
    isolationGraceMs: 42_000,
    aloneGraceMs: 12_000,
    quarantineMarginMs: 1_800,
    kafkaSessionMs: 48_000,
    isolateAfterMs: 45_000,
    uncleanStartAfterMs: 46_800,
  };

  test("the grace grows by 30 s, and the times that depend on it follow", () => {
    expect(nodeConfig(onKafka)).toEqual({ ...defaults, ...onKafka, ...longer });
  });

  test("the 30 s come on top of a grace that other options have raised", () => {
    const { isolationGraceMs } = nodeConfig({ dataDir: "/nowhere", sessionMs: 20_000 });
    expect(nodeConfig({ ...onKafka, sessionMs: 20_000 })).toMatchObject({
      isolationGraceMs: isolationGraceMs + 30_000,
      aloneGraceMs: isolationGraceMs,
    });
  });

  test.each([{ singleNode: true }, { minInSync: 1 }])(
    "a node that may work alone has only the long grace: %j",
    (given) => {
      const { isolationGraceMs, aloneGraceMs } = nodeConfig({ ...onKafka, ...given });
      expect([isolationGraceMs, aloneGraceMs]).toEqual([42_000, undefined]);
    },
  );

  test("a given long grace, with its margin and session, only takes the short grace away", () => {
    const { aloneGraceMs: _, ...before } = nodeConfig(onKafka);
    expect(
      nodeConfig({ ...onKafka, isolationGraceMs: 42_000, quarantineMarginMs: 1_800, kafkaSessionMs: 48_000 }),
    ).toEqual(before);
  });

  test("a given grace brings the usual times back", () => {
    expect(nodeConfig({ ...onKafka, isolationGraceMs: 12_000 })).toEqual({ ...defaults, ...onKafka });
  });

  test("any other given time stays, or is refused", () => {
    for (const key of Object.keys(defaults).filter((name) => name.endsWith("Ms")))
      expect(nodeConfig({ ...onKafka, [key]: 100_001 })).toMatchObject({ [key]: 100_001 });
    expect(() => nodeConfig({ ...onKafka, kafkaSessionMs: 18_000 })).toThrow("expected more than 45000 ms, got 18000");
  });

  test("the brokers are needed, and ZooKeeper is refused", () => {
    expect(() => nodeConfig({ coordinator: "kafka", dataDir: "/nowhere" })).toThrow("expected kafkaBrokers");
    expect(() => nodeConfig({ ...onKafka, zookeeper: "z:1" })).toThrow("a cell has one coordinator");
  });

  test("the error for a forgotten ZooKeeper names it as the other way", () => {
    expect(violations({ kafkaBrokers: ["a:1"] })[0]).toMatch(/ZOOKEEPER_CONNECT.*--coordinator kafka/);
  });
});

describe("the size of the memory of task ids", () => {
  const sized = (changes: Partial<NodeConfig>) =>
    filterParameters(coreSettings({ ...defaults, ...changes }, [], "u", "b").filter);

  test("--filter-false-positive-rate is refused beyond its limit, also with the most ids", () => {
    const most = { remember: 50_000_000, filterFalsePositiveRate: 5e-8 };
    expect(violations(most)).toEqual([]);
    expect(sized(most).blocks).toBeGreaterThan(0);
    const broken = { ...most, filterFalsePositiveRate: 4.9e-8 };
    expect(violations(broken)).toEqual([
      expect.stringContaining("--filter-false-positive-rate must be at least a few"),
    ]);
    expect(() => sized(broken)).toThrow();
  });

  test("more ids than the memory holds are refused", () => {
    const memory = spyOn(process, "constrainedMemory").mockReturnValue(512 * 1024 * 1024);
    const found = violations({ remember: 50_000_000 });
    memory.mockRestore();
    expect(found).toEqual([expect.stringMatching(/lower --remember: expected at most 512 MiB, got \d+ MiB$/)]);
  });

  test("a platform that reports no memory limit has the machine's memory", () => {
    using memory = spyOn(process, "constrainedMemory").mockReturnValue(0);
    expect(violations({})).toEqual([]);
    expect(memory).toHaveBeenCalled();
  });
});

describe("options that need each other", () => {
  test("Kafka without ZooKeeper is refused, and ZooKeeper without Kafka", () => {
    for (const half of [{ kafkaBrokers: ["a:1"] }, { zookeeper: "z:1" }]) {
      const found = violations(half);
      expect(found).toHaveLength(1);
      expect(found[0]).toContain("--kafka-brokers");
      expect(found[0]).toContain("--zookeeper");
    }
    expect(violations({ kafkaBrokers: ["a:1"], zookeeper: "z:1", dataDir: "" })).toEqual([]);
  });

  test("without servers, a data directory is required", () => {
    expect(violations({ dataDir: "" })[0]).toContain("--data-dir");
  });

  test("a peer port on another address than loopback needs a secret or --insecure", () => {
    for (const host of ["127.0.0.1", "127.1.2.3", "::1", "localhost"]) {
      expect(violations({ peerListen: { host, port: 1 } })).toEqual([]);
    }
    for (const host of ["0.0.0.0", "10.0.0.1", "127.example.com", "::"]) {
      expect(violations({ peerListen: { host, port: 1 } })[0]).toStartWith(
        "peers are not authenticated: expected --cell-secret-file or VOUCH_CELL_SECRET, --peer-listen on a loopback address, or --insecure where only peers reach it; got ",
      );
      expect(violations({ peerListen: { host, port: 1 }, insecure: true })).toEqual([]);
      expect(violations({ peerListen: { host, port: 1 }, cellSecretFile: "secret" })).toEqual([]);
    }
  });

  test("R3: any cell may set --min-in-sync to 1, and a single node must", () => {
    expect(violations({ minInSync: 1 })).toEqual([]);
    expect(violations({ minInSync: 2, singleNode: true })[0]).toContain("--min-in-sync 1");
    expect(violations({ minInSync: 1, singleNode: true })).toEqual([]);
    expect(nodeConfig({ dataDir: "/nowhere", singleNode: true }).minInSync).toBe(1);
  });

  test("wrong options in code are refused like those on the command line", () => {
    expect(() => nodeConfig({ dataDir: "" })).toThrow(ConfigurationError);
    expect(() => nodeConfig({ dataDir: "/nowhere", leaseMilliseconds: 3 } as Partial<NodeConfig>)).toThrow(
      "no such option",
    );
  });
});

describe("the settings of the core", () => {
  const topic = (name: string, more: Partial<TopicSettings> = {}): TopicSettings => ({
    ...defaults,
    startAt: "earliest",
    name,
    topicGeneration: 1,
    partitions: 1,
    laterPartitions: 0,
    onUnknown: "park",
    onConflict: "park",
    hasCheck: true,
    ...more,
  });

  test("the filter has room for the task ids that are remembered", () => {
    const settings = coreSettings(defaults, [topic("a")], "c".repeat(32), "boot");
    expect(settings.filter).toEqual({
      remember: 4_000_000,
      generations: 5,
      capacityPerGeneration: 1_250_000,
      falsePositiveRate: 0.001,
      seed: 0,
    });
  });

  test("R19: the parameter set changes with each option that all nodes must share, and with no other", () => {
    const set = (changes: Partial<NodeConfig>): string => {
      const config = { ...defaults, ...changes };
      const settings = coreSettings(config, [topic("a")], "u", "boot");
      return JSON.stringify(parameterSet(settings, config));
    };
    const base = set({});
    expect(set({ nodeId: "other", concurrency: 7, remember: 5, dataDir: "/elsewhere" })).toBe(base);
    const different = [
      set({ filterSeed: 1 }),
      set({ journalTopic: "other" }),
      set({ filterFalsePositiveRate: 0.01 }),
      set({ uncommittedSpanMax: 10_000 }),
      set({ kafkaGroupId: "other" }),
      set({ dedupEpoch: 1 }),
      set({ leaseMs: 2_999 }),
      set({ isolationGraceMs: 12_001 }),
      set({ quarantineMarginMs: 1_501 }),
      set({ minInSync: 3 }),
    ];
    expect(new Set([base, ...different]).size).toBe(different.length + 1);
  });
});
