import { temporaryFolder } from "../../support/servers/processes.ts";
import { taskLogConformance } from "./task-log.ts";
import { serviceFromSpec } from "./task-log-spec.ts";

taskLogConformance(
  "embedded",
  async () => {
    const folder = await temporaryFolder("vouch-task-log");
    return serviceFromSpec({ kind: "embedded", directory: folder.path }, () => folder.remove());
  },
  { hasServers: false },
);
