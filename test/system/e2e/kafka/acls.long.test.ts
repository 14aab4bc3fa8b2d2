/** Each ACL of the documented table is revoked in turn, on a broker that denies by default. */
import { afterAll, expect, test } from "bun:test";
import { formatAcl } from "../../../../src/backends/task-log/acls.ts";
import { TICK_MS } from "../../../support/cluster-servers.ts";
import { NODE_USER, SecuredJob, SENDER_USER } from "../../../support/secured-job.ts";
import { aclOf, documentedAcls, startSecuredKafka } from "../../../support/servers/secured-kafka.ts";
import { secretOf } from "../../../support/servers/token-service.ts";
import { startZooKeeper } from "../../../support/servers/zookeeper.ts";

const [secured, zookeeper] = await Promise.all([
  startSecuredKafka({ users: [NODE_USER, SENDER_USER] }),
  startZooKeeper({ tickMs: TICK_MS }),
]);
afterAll(() => Promise.all([secured[Symbol.asyncDispose](), zookeeper.stop()]));

const as = (user: string) => ({
  kafkaBrokers: secured.kafka.saslBrokers,
  kafkaSaslMechanism: "plain",
  kafkaSaslUsername: user,
  kafkaSaslPassword: secretOf(user),
});
const ALL = documentedAcls("job", "job").map((right, at) => ({ ...right, at, title: formatAcl(right) }));

/** The ACLs that doctor says are missing. */
function named(out: string): string[] {
  return [...out.matchAll(/lacks the ACL (\w+ on \w+ [\w.]+)/g)].map((match) => match[1]!);
}

test.each(ALL)("without $title, doctor and a node that starts name this ACL", async ({ at, needed, operation }) => {
  await using job = new SecuredJob(secured, zookeeper.address);
  const rights = documentedAcls(job.name, job.name);
  const right = rights[at]!;
  await job.prepare(rights.toSpliced(at, 1).map(aclOf));
  const { code, out } = await job.doctor(as(NODE_USER));
  expect(named(out)).toEqual([formatAcl(right)]);
  expect(code).toBe(needed === "advised" ? 0 : 1);

  const node = await job.start(as(NODE_USER));
  const texts: Record<string, RegExp> = {
    Create: new RegExp(`allow this user Create on ${right.name},`),
    DescribeConfigs: new RegExp(`settings of ${right.name} cannot be read.*lacks the ACL DescribeConfigs`),
  };
  const text = texts[operation] ?? new RegExp(`lacks the ACL ${formatAcl(right)},`);
  await job.until(String(text), () => text.test(node.log()), needed !== "advised");
  if (needed !== "advised") return;
  await using client = job.client(as(SENDER_USER));
  await job.send(client, 3);
  await job.expectEachOnce();
});

test.each(ALL.filter(({ needed }) => needed === "always"))(
  "$title is taken away while a node runs: it is named, nothing is lost, and the work goes on when it is back",
  async ({ at }) => {
    await using job = new SecuredJob(secured, zookeeper.address);
    const rights = documentedAcls(job.name, job.name);
    const right = rights[at]!;
    await job.prepare(rights.toSpliced(at, 1).map(aclOf));
    const takeAway = await secured.allow(NODE_USER, [aclOf(right)]);
    const node = await job.start(as(NODE_USER));
    await using client = job.client(as(SENDER_USER));
    await job.send(client, 5);
    await job.until("the first tasks are done", () => job.done.length === 5);
    const raised = async (): Promise<string[] | undefined> =>
      (await node.status())?.raised?.flatMap(({ alarm, subject }) => (alarm === "rights" ? [subject] : []));

    await takeAway();
    await job.send(client, 10);
    await job.send(client, 2, "retries");
    await client.send(job.name, "dies", { id: "dies" });
    await job.until("the alarm", async () => (await raised())?.join() === formatAcl(right));
    expect(node.log()).toContain(`the Kafka user lacks the ACL ${formatAcl(right)},`);
    expect(named((await job.doctor(as(NODE_USER))).out)).toContain(formatAcl(right));
    // The ACL is not only listed, but used. No task of this job is parked.
    if (!right.name.endsWith(".parked")) await job.until("a refusal", () => /authoriz/i.test(node.log()));

    await secured.allow(NODE_USER, [aclOf(right)]);
    await job.send(client, 5);
    await job.until("the end of the alarm", async () => (await raised())?.length === 0);
    await job.until("the dead letter", async () => (await job.count(`${job.name}.dead`)) > 0);
    await job.expectEachOnce();
  },
);

test("the advised ACLs are revoked while a node runs: it logs each, raises no alarm, and keeps working", async () => {
  await using job = new SecuredJob(secured, zookeeper.address);
  const rights = documentedAcls(job.name, job.name);
  const advised = rights.filter(({ needed }) => needed === "advised");
  await job.prepare(rights.filter((right) => !advised.includes(right)).map(aclOf));
  const takeAway = await secured.allow(NODE_USER, advised.map(aclOf));
  const node = await job.start(as(NODE_USER));
  await job.until("the node is ready", async () => (await node.readyz()).code === 200);
  await takeAway();
  await job.until("all are named", () => advised.every((right) => named(node.log()).includes(formatAcl(right))));
  await using client = job.client(as(SENDER_USER));
  await job.send(client, 5, "retries");
  await client.send(job.name, "dies", { id: "dies" });
  await job.until("the dead letter", async () => (await job.count(`${job.name}.dead`)) > 0);
  expect((await node.status())?.raised?.map(({ alarm }) => alarm)).not.toContain("rights");
  await job.expectEachOnce();
});

test("a sender that may only read gets an error that names the missing ACL", async () => {
  await using job = await new SecuredJob(secured, zookeeper.address).prepare();
  await using client = job.client(as(NODE_USER));
  expect(await client.send(job.name, 1).catch(String)).toContain(`allow this user Write on topic ${job.name}`);
  expect(named((await job.doctor(as(NODE_USER), "--sends-to", job.name)).out)).toEqual([`Write on topic ${job.name}`]);
});
