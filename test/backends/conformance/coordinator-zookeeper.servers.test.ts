import { startZooKeeper } from "../../support/servers/zookeeper.ts";
import { coordinatorConformance } from "./coordinator.ts";
import { zooKeeperService } from "./coordinator-services.ts";

coordinatorConformance("zookeeper", async () => zooKeeperService(await startZooKeeper({ tickMs: 100 })));
