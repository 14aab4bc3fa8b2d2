/** Nodes as on ECS or Cloud Run: all have the same name, and get their secrets only in environment variables. */
import { expect, test } from "bun:test";
import { randomBytes } from "node:crypto";
import { $ } from "bun";
import { createClient } from "../../../src/sdk/client/index.ts";
import { addressOf, PARTITIONS, PaymentCell } from "../../system/releases/cell.ts";
import { VOUCH } from "../../support/program.ts";

const [secret, otherSecret, admin, read, client] = [1, 2, 3, 4, 5].map(() => randomBytes(32).toString("hex"));
const variables = {
  VOUCH_CELL_SECRET: secret!,
  VOUCH_ADMIN_TOKEN: admin!,
  VOUCH_READ_TOKEN: read!,
  VOUCH_CLIENT_TOKEN: client!,
  VOUCH_UNIQUE_NODE_ID: "true",
};

test.concurrent(
  "nodes named localhost form a cell, each token has its rights, and no output shows a secret",
  async () => {
    await using cell = await PaymentCell.open("platform", null);
    await cell.admin.createTopic(cell.name, PARTITIONS);
    const nodes = [1, 2].map(() => cell.start("localhost", { variables }));
    for (const node of nodes) await cell.waitFor("the cell", () => cell.isReady(node));
    const url = `http://${addressOf(nodes[0]!)}`;
    let shown = "";
    const exitCodeOf = async (environment: Record<string, string>, ...argv: string[]): Promise<number> => {
      const { exitCode, stdout, stderr } = await $`${VOUCH} ${argv} --node ${url}`.env(environment).nothrow().quiet();
      shown += `${stdout.toString()}${stderr.toString()}`;
      return exitCode;
    };

    const sender = createClient({ node: url, clientToken: client! });
    await sender.send(cell.name, { name: "first" }, { id: "first" });
    await sender.close();
    await cell.settled(["first"]);
    expect((await fetch(`${url}/status`)).status).toBe(401);
    expect(await exitCodeOf({ VOUCH_READ_TOKEN: read! }, "status", "--json")).toBe(0);
    expect(await exitCodeOf({ VOUCH_READ_TOKEN: read! }, "pause", cell.name, "--why", "a test")).not.toBe(0);
    expect(await exitCodeOf(variables, "pause", cell.name, "--why", "a test")).toBe(0);

    const stranger = cell.start("localhost", { variables: { ...variables, VOUCH_CELL_SECRET: otherSecret! } });
    await cell.waitFor("the refusal", () => stranger.output().includes("did not accept this node's proof"));
    shown += cell.output() + (await cell.metrics("")).join();
    expect([secret, otherSecret, admin, read, client].filter((each) => shown.includes(each!))).toEqual([]);
  },
);

test.concurrent(
  "a node whose id is in use names --unique-node-id, and with that option it stands by or joins",
  async () => {
    await using cell = await PaymentCell.open("one-name", null);
    await cell.admin.createTopic(cell.name, PARTITIONS);
    const options = { singleNode: true };
    const first = cell.start("localhost", { options });
    await cell.waitFor("the first node", () => cell.isReady(first));
    const twin = cell.start("localhost", { options });
    const successor = cell.start("localhost", { options, variables: { VOUCH_UNIQUE_NODE_ID: "true" } });
    await cell.waitFor("the advice", () => twin.output().includes("or all --unique-node-id"));
    await cell.waitFor("the successor", () => cell.isReady(successor));
  },
);
