import { describe, expect, test } from "bun:test";
import { coreSettings, nodeConfig, parameterSet } from "../../../../src/config/node-config.ts";
import { runHere } from "../../../cli/run-here.ts";
import { helloTo, judgeHello, type PeerIdentity } from "../../../../src/node/peers/links/handshake.ts";
import { PROTOCOL_VERSION } from "../../../../src/node/peers/wire/limits.ts";
import { identity } from "./support.ts";

const me = identity("a");
const OTHER_CLUSTER = { clusterUuid: "d".repeat(32) };

/** The reason for this node's log, and the one that is sent to the peer. Both are empty if the hello is accepted. */
function judge(
  other: PeerIdentity,
  meant: { nodeId: string; bootId: string } = me,
): { reason: string; peerReason: string } {
  const frame = { type: "hello", version: PROTOCOL_VERSION, hello: helloTo(other, meant) } as const;
  const judged = judgeHello(me, frame, null);
  return judged.accepted ? { reason: "", peerReason: "" } : judged;
}

describe("handshake", () => {
  test("accepts a peer of the same cell, cluster and parameters, in any order", () => {
    expect(judge(identity("b")).reason).toBe("");
    expect(judge(identity("b", { parameters: me.parameters.toReversed() })).reason).toBe("");
  });

  test("a stranger gets the same response, whether its cell, its cluster or its incarnation is wrong", () => {
    const wrong = [
      judge(identity("b", { cell: "other" })),
      judge(identity("b", OTHER_CLUSTER)),
      judge(identity("b"), { nodeId: "a", bootId: "f".repeat(32) }),
      judge(identity("b"), { nodeId: "x", bootId: me.bootId }),
      judge(identity("a", { cell: "other" })),
      judge(identity("b", { ...OTHER_CLUSTER, parameters: [] })),
    ];
    expect(new Set(wrong.map(({ peerReason }) => peerReason))).toEqual(
      new Set(["it is not the node that was meant; its log says why"]),
    );
  });

  test("R19: a refusal names the parameters that differ; only this node's log has the values", () => {
    const [topics, span] = me.parameters;
    const otherTopics = { name: "topics", value: "bills" };
    const otherSpan = { name: "span", value: "10000" };
    for (const [parameters, reason] of [
      [[topics!, otherSpan], 'parameter span: a has "20000", b has "10000"'],
      [[topics!], 'parameter span: a has "20000", b has none'],
      [[topics!, span!, { name: "seed", value: "1" }], 'parameter seed: a has none, b has "1"'],
      [
        [otherTopics, otherSpan],
        'parameter topics: a has "orders", b has "bills"; parameter span: a has "20000", b has "10000"',
      ],
    ] as const) {
      const advice = reason.includes("span") ? "; give all nodes the same --uncommitted-span-max" : "";
      expect(judge(identity("b", { parameters })).reason).toBe(reason + advice);
    }
    const { peerReason } = judge(identity("b", { parameters: [otherSpan] }));
    expect(peerReason).toBe(
      "different parameters: topics, span; the log of a has both values; give all nodes the same --uncommitted-span-max",
    );
  });

  test("R19: for each parameter of a node, the refusal names a flag that exists", async () => {
    const config = nodeConfig({ dataDir: "unused" });
    const { out: help } = await runHere(["run", "--help", "all"]);
    for (const { name } of parameterSet(coreSettings(config, [], "", ""), config)) {
      const parameters = [...me.parameters.filter((own) => own.name !== name), { name, value: "other" }];
      const [flag = `a flag for ${name}`] = /--[a-z-]+$/.exec(judge(identity("b", { parameters })).peerReason) ?? [];
      expect(help).toContain(`\n  ${flag} `);
    }
  });

  test("R19: a refusal names the cell, the cluster or the version that differs", () => {
    expect(judge(identity("b", { cell: "other" })).reason).toBe('cell: a has "main", b has "other"');
    expect(judge(identity("b", OTHER_CLUSTER)).reason).toContain('b has "dddd');
    const frame = { type: "hello", version: PROTOCOL_VERSION + 1, hello: null } as const;
    const advice = "stop all nodes of the cell, then start them all with the same version of Vouch";
    expect(judgeHello(me, frame, null)).toEqual({
      accepted: false,
      reason: `protocol version: a speaks ${PROTOCOL_VERSION}, its peer ${PROTOCOL_VERSION + 1}; ${advice}`,
      peerReason: `it speaks protocol version ${PROTOCOL_VERSION}, not ${PROTOCOL_VERSION + 1}; ${advice}`,
    });
  });

  test("R2: a node refuses a peer that means another incarnation, and a peer that it did not mean to dial", () => {
    expect(judge(identity("b"), { nodeId: "a", bootId: "f".repeat(32) }).reason).toContain("not a/ffff");
    expect(judge(identity("b"), { nodeId: "x", bootId: me.bootId }).reason).toContain("not x/");
    const found = identity("b");
    const frame = { type: "accepted", version: PROTOCOL_VERSION, hello: helloTo(found, me) } as const;
    expect(judgeHello(me, frame, found).accepted).toBe(true);
    expect(judgeHello(me, frame, { nodeId: "b", bootId: "e".repeat(32) }).accepted).toBe(false);
    expect(judgeHello(me, frame, { nodeId: "c", bootId: found.bootId }).accepted).toBe(false);
  });

  test("a node refuses itself, and another node with its own id", () => {
    expect(judge(identity("a", { bootId: "9".repeat(32) })).reason).toContain("used twice");
    expect(judge(me).reason).toBe("this is myself");
  });
});
