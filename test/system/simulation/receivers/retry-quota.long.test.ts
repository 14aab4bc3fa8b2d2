/** The price of `retry`: a rate limit's 429s use attempts. A backlog of 20,000 meets a quota of 1,000 a minute. */
import { beforeAll, expect, setDefaultTimeout, test } from "bun:test";
import { loadKeyHash } from "../../../../native-ish/key-hash.ts";
import { playQuota } from "./quota.ts";

beforeAll(loadKeyHash);
setDefaultTimeout(900_000);

const delaysMs = [1_000, 10_000, 60_000, 300_000];

test.each([
  ["30 attempts", { retry: { delaysMs, attempts: 30 } }, false],
  ["5 attempts", { retry: { delaysMs } }, true],
  ["5 attempts and a limit", { retry: { delaysMs }, limits: { perSecond: 16 } }, false],
])("a backlog against a quota, with %s", (name, keys, hasDead) => {
  const options = { onError: "retry", ...keys };
  const { dead, requests, doneAfter, ...rest } = playQuota({
    hasCheck: false,
    keys: 0,
    tasks: 20_000,
    isBulk: false,
    options,
  });
  console.log(`${name}: ${dead} dead, ${requests} requests, ended after ${doneAfter} s`);
  expect({ ...rest, hasDead: dead > 0 }).toMatchObject({ parked: 0, waiting: 0, effects: 1, hasDead });
});
