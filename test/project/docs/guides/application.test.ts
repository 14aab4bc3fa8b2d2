/** test/project/examples/nest.long.test.ts runs the blocks with NestJS and with pino. */
import { expect, test } from "bun:test";
import { join } from "node:path";
import { temporaryProject } from "../../../support/project.ts";
import { example } from "./examples.ts";
import { shell } from "./shell.ts";

/** A schedule supplies the task, whose handler then stops the worker. */
const PAYMENTS = `const seen: string = [process.env.SMTP_PASSWORD, process.env.VOUCH_CONCURRENCY].join(" ");
  let runs = 0;
  export default {
    topic: "payments",
    onUnknown: "execute",
    schedules: { often: { cron: "* * * * * *" } },
    execute() {
      console.log("the module has seen", seen);
      if (++runs === 1) process.kill(process.pid, "SIGTERM");
    },
  };`;

test("[long] the worker loads .env before its module, runs a task in Node.js, and drains on a signal", async () => {
  await using project = await temporaryProject("vouch-guides");
  await Bun.write(join(project.path, "worker.mjs"), example("application", "runWorker"));
  await Bun.write(join(project.path, ".env"), example("application", "SMTP_PASSWORD"));
  await Bun.write(join(project.path, "payments.ts"), PAYMENTS);
  const ports = { VOUCH_HTTP_LISTEN: "127.0.0.1:0", VOUCH_PEER_LISTEN: "127.0.0.1:0" };
  const output = await shell(example("application", "node worker.mjs"), project.path, ports);
  expect(output).toContain("the module has seen pa$word 20");
});
