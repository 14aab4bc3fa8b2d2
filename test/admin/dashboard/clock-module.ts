/** The payments of `deploy-module.ts`, on a node whose wall clock is ahead. */
const aheadMs = Number(process.env["CLOCK_AHEAD_MS"]);
const realNow = Date.now;
Date.now = () => realNow() + aheadMs;

export { default } from "./deploy-module.ts";
