/** The entry point of the process in which a test cell's node runs. Its argument is the folder for its files. */
import { rmSync } from "node:fs";
import { whyBunIsTooOld } from "../../../util/bun-version.ts";
import type { Message } from "../channel.ts";
import { SkippingClock } from "./clock.ts";
import { TestNode } from "./test-node.ts";

const tooOld = whyBunIsTooOld();
if (tooOld !== "") {
  process.stderr.write(tooOld);
  process.exit(1);
}

const folder = process.argv[2]!;
const node = new TestNode(folder, new SkippingClock());

process.on("message", (message) => node.test.receive(message as Message));
// The test's process may end without closing the cell.
for (const event of ["disconnect", "SIGINT", "SIGTERM", "SIGHUP"]) process.on(event, () => process.exit());
process.on("exit", () => rmSync(folder, { recursive: true, force: true }));
