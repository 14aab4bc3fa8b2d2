import { expect, test } from "bun:test";
import { FailingKeys } from "../../../src/tasks/batches/failing-keys.ts";

const shop = { task: { key: Buffer.from("shop") } };
const bank = { task: { key: Buffer.from("bank") } };
const keyless = { task: { key: null } };

test.each([
  ["a timeout", new DOMException("too slow", "TimeoutError")],
  ["a 504", new Response(null, { status: 504 })],
])("after %s, a key gets a call of its own until it succeeds", (_, error) => {
  const keys = new FailingKeys();
  keys.failed(shop.task, error);
  keys.failed(keyless.task, error);
  expect(keys.split([shop, bank, keyless])).toEqual([[bank, keyless], [shop]]);
  keys.succeeded(shop.task);
  expect(keys.split([shop, bank])).toEqual([[shop, bank]]);
});

test.each([
  ["a 429", new Response(null, { status: 429 })],
  ["a bug", new TypeError("undefined is not an object")],
])("%s splits no batch", (_, error) => {
  const keys = new FailingKeys();
  keys.failed(shop.task, error);
  expect(keys.split([shop, bank])).toEqual([[shop, bank]]);
});
