/** The exports of the package "vouch" in Node.js. They are those of `index.ts`, which has their types. */
export * from "./definitions.ts";
export { runWorker, startNode } from "./sdk/nodejs/start-node.ts";
