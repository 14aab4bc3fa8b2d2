/**
 * A worker whose handler does not await a call that fails. The arguments are its data directory, the event to which it
 * listens, and whether it removes that listener again.
 */
import { setTimeout as sleep } from "node:timers/promises";
import { startNode } from "vouch";
import { createClient } from "vouch/client";

const [dataDir, event, removes] = process.argv.slice(2);
const node = await startNode(
  { singleNode: true, dataDir, peerListen: "127.0.0.1:0", httpListen: "127.0.0.1:0" },
  {
    topic: "payments",
    onUnknown: "park",
    onError: "unknown",
    execute: () =>
      void sleep(10).then(() => {
        throw new Error("402 refused");
      }),
  },
);
const listener = (error) => event === "uncaughtException" && node.blame(error);
process.on(event, listener);
if (removes) process.off(event, listener);

while (node.status().core.role !== "leader") await sleep(20);
const client = createClient({ node: `http://${node.httpAddress}` });
await client.send("payments", {}, { id: "pay-7" });
const findAlarm = () => node.status().raised.find(({ alarm }) => alarm === "stray-errors");
while (findAlarm() === undefined) await sleep(20);
console.log(`alarm: ${findAlarm().message}`);
await Promise.all([client.close(), node.stop()]);
console.log(`listeners: ${process.listenerCount("unhandledRejection")}`);
