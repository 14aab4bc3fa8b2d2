/** What three idle nodes with `--coordinator kafka` ask of three brokers. The manual quotes the line that this prints. */
import { expect, test } from "bun:test";
import { configure } from "../../../support/foreign-client.ts";
import { startKafkaCluster } from "../../../support/servers/kafka.ts";
import { startZooKeeper } from "../../../support/servers/zookeeper.ts";
import { API, KafkaRelay } from "../../../backends/task-log/kafka/relay.ts";
import { withCell } from "../harness/cell.ts";

const IDLE_SECONDS = 10;

test("the cell's topic lacks in-sync replicas for 30 s: at most 44 new connections and 21 producer ids", async () => {
  using stack = new DisposableStack();
  const relays: KafkaRelay[] = [];
  const requests: number[] = [];
  const NODES = (port: number): Promise<number> => {
    const relay = stack.use(new KafkaRelay());
    relay.onRequest = (request) => void requests.push(request.readInt16BE(4));
    relays.push(relay);
    return relay.listen(port);
  };
  const sum = (count: "connections" | "connectionsEver"): number => relays.reduce((all, each) => all + each[count], 0);
  await using cluster = await startKafkaCluster({ brokers: 3, proxied: { NODES } });
  await using zookeeper = await startZooKeeper({}); // only the harness wants one
  const servers = { kafka: cluster.servers[0]!, zookeeper };
  await withCell({ servers, nodes: 0, defaultTiming: true, options: { coordinator: "kafka" } }, async (cell) => {
    await cell.addNodes(3, { identity: { kafkaBrokers: relays.map(({ brokers }) => brokers).join() } });
    await cell.load(60);
    await cell.settled();
    await Bun.sleep(10_000);
    requests.length = 0;
    await Bun.sleep(IDLE_SECONDS * 1_000);
    console.log(
      `idle: ${sum("connections")} connections, ${Math.round(requests.length / IDLE_SECONDS)} requests a second`,
    );

    const requireInSync = (replicas: number): Promise<void> =>
      configure(servers, `${cell.name}.cell`, { "retention.ms": -1, "min.insync.replicas": replicas });
    await cluster.servers[2]!.kill("SIGTERM");
    await Bun.sleep(5_000);
    await requireInSync(3);
    const before = sum("connectionsEver");
    requests.length = 0;
    await Bun.sleep(30_000);
    const connections = sum("connectionsEver") - before;
    const producerIds = requests.filter((api) => api === API.initProducerId).length;
    console.log(`without replicas: ${connections} new connections, ${producerIds} producer ids`);
    expect(cell.output()).toContain(`bring the replicas of ${cell.name}.cell back`);
    expect(connections).toBeLessThanOrEqual(44);
    expect(producerIds).toBeLessThanOrEqual(21);

    await requireInSync(2);
    await cell.load(60);
    await cell.settled(120_000);
    expect(cell.judgement()).toMatchObject({ executed: 120, executedTwice: 0, lost: 0 });
  });
}, 480_000);
