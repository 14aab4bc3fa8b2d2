/** Which requests the check of the ACLs sends. The long tests in test/system/e2e/kafka cover a real broker's responses. */
import { expect, test } from "bun:test";
import type Broker from "kafkajs/src/broker";
import { createErrorFromCode } from "kafkajs/src/protocol/error";
import { API_KEY, ERROR } from "../../../src/backends/task-log/kafka/client/kafkajs-hooks.ts";
import { checkAcls } from "../../../src/backends/task-log/kafka/inspection/acl-check.ts";
import type { Acl } from "../../../src/backends/task-log/acls.ts";

const DESCRIBE = 1 << 8;
const DESCRIBE_CONFIGS = 1 << 10;
const GROUP_ID_NOT_FOUND = 69;

test("settings are requested only where the metadata does not show the ACL, because a broker logs each refusal", async () => {
  const byTopic = new Map([
    ["open", DESCRIBE | DESCRIBE_CONFIGS],
    ["shy", DESCRIBE],
    ["hidden", 0],
  ]);
  const asked: string[] = [];
  const broker = {
    versions: { [API_KEY.metadata]: { minVersion: 0, maxVersion: 12 }, [API_KEY.describeConfigs]: {} },
    lookupRequest:
      () =>
      ({ resources }: { resources: readonly { name: string }[] }) => {
        asked.push(...resources.map(({ name }) => name));
        return { request: {}, response: { decode() {} } };
      },
    connectionPool: {
      send: async () => ({
        byTopic,
        resources: asked.map((name) => ({
          resourceName: name,
          errorCode: name === "shy" || name === "untold" ? ERROR.topicForbidden : ERROR.none,
        })),
      }),
    },
  } as unknown as Broker;
  const rights = ["open", "shy", "hidden", "untold"].map((name): Acl => {
    return { operation: "DescribeConfigs", type: "topic", name, needed: "advised", without: "" };
  });
  const destination: Acl = { operation: "Write", type: "topic", name: "mails", needed: "always", without: "" };

  const verdicts = await checkAcls(broker, [...rights, destination]);
  expect([...verdicts.values()]).toEqual(["granted", "denied", "granted", "denied", "unknown"]);
  expect(asked).toEqual(["hidden", "untold"]);
});

test("GROUP_ID_NOT_FOUND for a new group counts as a granted ACL", async () => {
  const broker = { heartbeat: () => Promise.reject(createErrorFromCode(GROUP_ID_NOT_FOUND)) } as unknown as Broker;
  const right: Acl = { operation: "Read", type: "group", name: "new", needed: "always", without: "" };
  expect([...(await checkAcls(broker, [right])).values()]).toEqual(["granted"]);
});
