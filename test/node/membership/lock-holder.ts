/** A process that takes the lock at the path in its arguments, does what a handler may do, and waits to be killed. */
import { readFileSync } from "node:fs";
import { NodeLock } from "../../../src/node/membership/node-lock.ts";
import { lockFile } from "../../../src/util/files/locked-file.ts";

const path = process.argv[2]!;
const options = { path, lockFile, bootId: "first", kernelBootId: "kernel", leaseMs: 3_000, log: () => {} };
NodeLock.take(options)!.onSession({ id: "01", password: "02", timeoutMs: 6_000 });

await Bun.sleep(1);
Bun.gc(true);
readFileSync(path);
await Bun.file(path).text();
// This child outlives the process, and must not inherit the lock.
const child = Bun.spawn(["sh", "-c", "echo; exec sleep 60"], { stdio: ["ignore", "pipe", "ignore"] });
// `spawn` can return before the child's exec has closed its copy of the descriptor.
await child.stdout.getReader().read();
console.log(`locked, child ${child.pid}.`);
await child.exited;
