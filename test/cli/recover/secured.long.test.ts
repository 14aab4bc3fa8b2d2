import { expect, test } from "bun:test";
import { AclOperationTypes, AclResourceTypes } from "kafkajs";
import { AUTHORIZER, forbid } from "../../support/acls.ts";
import { startServers } from "../../support/cluster-servers.ts";
import { adminOf } from "../../support/foreign-client.ts";
import { newCell, refused } from "./real-cell.ts";

test("a retired topic without its ACLs is refused, and the error names them", async () => {
  await using stack = new AsyncDisposableStack();
  const servers = await startServers(undefined, { properties: AUTHORIZER });
  for (const server of [servers.kafka, servers.zookeeper]) stack.use(server);
  const cell = await newCell(stack, "kafka", { servers });
  const node = await cell.start();
  await cell.send(cell.mails, ["mail"]);
  await cell.committed();
  await cell.stop(node);
  await cell.recreate(cell.orders);

  const admin = stack.use(await adminOf(servers));
  const retired = [cell.mails, `${cell.mails}.later`];
  const allows = await Promise.all(
    retired.map((name) => forbid(admin, AclOperationTypes.ALL, AclResourceTypes.TOPIC, name)),
  );
  await cell.until("the ACLs", async () => !(await admin.listTopics()).some((name) => retired.includes(name)));
  const withAdvice = refused(3, `lacks the ACL Read on topic ${retired[0]}, and Read on topic ${retired[1]}.`);
  expect(await cell.recover("--yes")).toMatchObject(withAdvice);
  await cell.loseRecords();
  expect(await cell.vouch("recover", cell.modules[0]!)).toMatchObject(refused(3, `Read on topic ${cell.mails}.`));

  await Promise.all(allows.map((allow) => allow()));
  await cell.until("the recovery", async () => (await cell.recover("--yes")).code === 0);
});
