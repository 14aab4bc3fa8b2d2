/** The coordinator that needs only Kafka: on a real broker, and on the embedded task log. */
import { sharedServers } from "../../support/cluster-servers.ts";
import { temporaryFolder } from "../../support/servers/processes.ts";
import { coordinatorConformance } from "./coordinator.ts";
import { kafkaService } from "./coordinator-services.ts";

// The gate has the failures in virtual time, in `test/system/simulation/kafka-coordinator.isolated.test.ts`.
coordinatorConformance(
  "Kafka",
  async () => {
    const { kafka } = await sharedServers();
    return kafkaService({ brokers: [kafka.brokers] }, () => Promise.resolve());
  },
  "failures [long]",
);

coordinatorConformance("Kafka's, on the embedded task log [long]", async () => {
  const folder = await temporaryFolder("vouch-coordinator");
  return kafkaService({ directory: folder.path }, () => folder.remove());
});
