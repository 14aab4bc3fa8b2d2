import { expect } from "bun:test";
import { join } from "node:path";
import { needs, NETWORK_NAMESPACE, PID_NAMESPACE, ROOT_USER } from "../../support/needs.ts";

const inNetwork = needs(ROOT_USER, PID_NAMESPACE, NETWORK_NAMESPACE);

inNetwork.test(
  "PostgreSQL frees the locks of a lost client within 20 s, whatever its transaction was doing",
  async () => {
    const apart = ["unshare", "--net", "--pid", "--fork", "--kill-child", "--mount-proc"];
    const waitedMs = await Bun.$`${apart} ${process.execPath} ${join(import.meta.dir, "lost-client.ts")}`.json();
    console.log(waitedMs);
    for (const state of ["idle", "answering", "querying"]) expect(waitedMs[state]).toBeWithin(5_000, 20_000);
  },
);
