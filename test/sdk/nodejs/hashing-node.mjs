/** A node whose 100 handlers hash in the thread pool, each for a second or so. The argument has its options. */
import { pbkdf2 } from "node:crypto";
import { promisify } from "node:util";
import { startNode } from "vouch";

await startNode(JSON.parse(process.argv[2]), {
  topic: "passwords",
  onUnknown: "park",
  onError: "unknown",
  concurrency: 100,
  handlerTimeoutMs: 600_000,
  async execute({ id }) {
    console.log(`begun: ${id}`);
    await promisify(pbkdf2)(id, "salt", 1_000_000, 32, "sha512");
  },
});
