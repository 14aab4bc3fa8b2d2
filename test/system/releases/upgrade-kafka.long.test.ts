/** The steps of docs/operate/upgrading.md, with running nodes of each release. Needs the history of the repository. */
import { expect, test } from "bun:test";
import { sharedServers } from "../../support/cluster-servers.ts";
import { hasFeatures, namesOf, type NewPayment, PARTITIONS, PaymentCell } from "./cell.ts";
import { expectPaidOnce, lettersIn } from "./opens-whole.ts";
import { FEATURE_SUFFIXES, IN_FLIGHT, PAUSED } from "./stored.ts";

const TEST_MS = 600_000;
const options = { startAt: "earliest", retryInPlaceMs: 500 };

/** Sends tasks without an id, with an id and a duplicate, and delayed ones. Returns a function that stops it. */
function sendSteadily(cell: PaymentCell): () => Promise<string[]> {
  const names: string[] = [];
  let isOver = false;
  const sending = (async () => {
    for (let round = 0; !isOver; round++) {
      const named = { name: `named-${round}`, id: `named-${round}` };
      const delayed = { name: `delayed-${round}`, runAt: Date.now() + 3_000 };
      const payments: NewPayment[] = [{ name: `plain-${round}` }, named, delayed];
      await cell.send([...payments, named]);
      names.push(...payments.map(({ name }) => name));
      for (const kind of cell.hasFeatures ? ["ordered", "limited"] : []) {
        await cell.send([{ name: `${kind}-${round}`, key: "account" }], `${cell.name}-${kind}`);
        names.push(`${kind}-${round}`);
      }
      await Bun.sleep(100);
    }
  })();
  return async () => {
    isOver = true;
    await sending;
    return names;
  };
}

test.each([
  ["b037386", "zookeeper"],
  ["d1532716", "zookeeper"],
  ["61f8ac31", "zookeeper"],
  ["c224502f", "zookeeper"],
  ["c224502f", "kafka"],
  ["f9b7fdda", "zookeeper"],
  ["f9b7fdda", "kafka"],
  ["97e5ecfb", "zookeeper"],
  ["97e5ecfb", "kafka"],
  ["fb77264e", "zookeeper"],
  ["fb77264e", "kafka"],
  ["adf35ac9", "zookeeper"],
  ["adf35ac9", "kafka"],
  ["61217003", "zookeeper"],
  ["61217003", "kafka"],
] as const)(
  "a cell of %s on %s is upgraded node by node under load, and old nodes read what new ones stored",
  async (release, coordinator) => {
    await using cell = await PaymentCell.open(`rolling-${release}-${coordinator}`, await sharedServers());
    cell.coordinator = coordinator;
    await cell.admin.createTopic(cell.name, PARTITIONS);
    cell.hasFeatures = hasFeatures(release);
    for (const suffix of cell.hasFeatures ? FEATURE_SUFFIXES : [])
      await cell.admin.createTopic(cell.name + suffix, PARTITIONS);
    const old = { root: await cell.checkOut(release), options };
    const nodes = new Map(["n1", "n2", "n3"].map((id) => [id, cell.start(id, old)]));
    const replace = async (id: string, setting: object): Promise<void> => {
      nodes.get(id)!.kill("SIGTERM");
      expect(await nodes.get(id)!.exited).toBe(0);
      const node = cell.start(id, setting);
      nodes.set(id, node);
      await cell.waitFor(`${id} is ready`, () => cell.isReady(node));
    };
    for (const node of nodes.values()) await cell.waitFor("the old cell", () => cell.isReady(node));
    if (cell.hasFeatures) {
      await cell.command(["pause", `${cell.name}-paused`, "--why", "an upgrade"], old.root);
      await cell.send(PAUSED, `${cell.name}-paused`);
    }
    const stopSending = sendSteadily(cell);
    for (const id of nodes.keys()) await replace(id, { options });
    // Every record is now of today's code. An old node can still be restarted in the middle of a rollout, and can lead.
    for (const id of nodes.keys()) await replace(id, old);
    for (const id of nodes.keys()) await replace(id, { options });
    const names = await stopSending();
    await cell.settled(names);
    expect(cell.output().match(/.*(unreadable|refused|is not a \w+'s record).*/g)).toBeNull();
    await cell.stop("SIGTERM");
    expectPaidOnce(cell, names);
    const isOrdered = (name: string): boolean => name.startsWith("ordered-");
    expect(namesOf(cell.paid()).filter(isOrdered)).toEqual(names.filter(isOrdered));
    expect([await lettersIn(cell, "dead"), await lettersIn(cell, "parked")]).toEqual([[], []]);
  },
  TEST_MS,
);

for (const place of ["Kafka", "the embedded log"]) {
  test(
    `on ${place}, new nodes wait beside running nodes of 5c06555, and pay nothing twice when these are killed`,
    async () => {
      await using cell = await PaymentCell.open("full-stop", place === "Kafka" ? await sharedServers() : null);
      await cell.admin.createTopic(cell.name, PARTITIONS);
      const old = { root: await cell.checkOut("5c06555"), stage: "release" as const };
      const oldNodes = ["old1", "old2"].map((id) => cell.start(id, old));
      await cell.send([{ name: "first" }, { name: "second" }]);
      await cell.settled();
      cell.startTwo();
      await cell.waitFor("the warning", () => cell.output().includes("needs a full stop"));
      await cell.send(IN_FLIGHT);
      await cell.waitFor("the handlers", () => IN_FLIGHT.every(({ name }) => cell.output().includes(`hangs: ${name}`)));
      for (const node of oldNodes) node.kill("SIGKILL");
      const names = ["first", "second", ...IN_FLIGHT.map(({ name }) => name)];
      await cell.settled(names);
      expectPaidOnce(cell, names);
    },
    TEST_MS,
  );
}
