import { sharedServers } from "../../support/cluster-servers.ts";
import { taskLogConformance } from "./task-log.ts";
import { serviceFromSpec } from "./task-log-spec.ts";

taskLogConformance("Kafka", async () => {
  const { kafka } = await sharedServers();
  return serviceFromSpec({ kind: "kafka", brokers: [kafka.brokers] }, () => Promise.resolve());
});
