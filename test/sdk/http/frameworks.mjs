/** Prints the URLs of one handler. The task t-1 throws its value, and any other waits for its abort. */
import { once } from "node:events";
import express from "express";
import Fastify from "fastify";
import { createHandler } from "vouch/http";

const tasks = {
  topic: "orders",
  onUnknown: "park",
  decode: ({ value }) => value.toString(),
  check: () => "executed",
  async execute({ id, payload }, { signal }) {
    if (id === "t-1") throw new Error(payload);
    console.log(`began ${id}`);
    await once(signal, "abort");
  },
};
const handler = createHandler(tasks, { secret: process.argv[2], logger: { error() {} } });

const server = express()
  .use("/first", handler)
  .use("/raw", express.raw({ type: "*/*" }), handler)
  .use("/kept", express.json({ verify: (request, _, bytes) => (request.rawBody = bytes) }), handler)
  .use("/parsed", express.json(), handler)
  .listen(0, "127.0.0.1");
await once(server, "listening");
const fastify = await Fastify()
  .all("/first", { onRequest: handler }, handler)
  .all("/parsed", handler)
  .listen({ port: 0, host: "127.0.0.1" });
const urls = ["first", "raw", "kept", "parsed"].map((path) => `http://127.0.0.1:${server.address().port}/${path}`);
console.log(JSON.stringify([...urls, `${fastify}/first`, `${fastify}/parsed`]));
