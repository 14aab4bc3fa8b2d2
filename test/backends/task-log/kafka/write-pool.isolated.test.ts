/** A client connects only when it is used, so these tests need no broker. */
import { afterEach, beforeEach, expect, jest, test } from "bun:test";
import type { KafkaClient } from "../../../../src/backends/task-log/kafka/client/client.ts";
import { WritePool } from "../../../../src/backends/task-log/kafka/produce/write-pool.ts";

let pool: WritePool;
let borrowed: KafkaClient[];

beforeEach(() => {
  jest.useFakeTimers();
  pool = new WritePool({ brokers: ["127.0.0.1:1"], clientId: "test", onWarning: () => undefined });
  borrowed = [];
});

afterEach(() => {
  pool.closeSockets();
  jest.useRealTimers();
});

async function pass(ms: number): Promise<void> {
  for (let passedMs = 0; passedMs < ms; passedMs += 10) {
    jest.advanceTimersByTime(10);
    for (let hops = 0; hops < 10; hops++) await Promise.resolve();
  }
}

function borrow(count: number): void {
  for (let i = 0; i < count; i++) void Promise.resolve(pool.borrow()).then((client) => borrowed.push(client));
}

test("bursts of 20 sends, minutes apart, use the same three clients", async () => {
  const used = new Set<KafkaClient>();
  for (let burst = 0; burst < 3; burst++) {
    borrow(20);
    for (let sent = 0; sent < 20;) {
      await pass(200);
      for (const client of borrowed.splice(0)) {
        used.add(client);
        pool.giveBack(client);
        sent++;
      }
    }
    jest.advanceTimersByTime(120_000);
  }
  expect(used.size).toBe(3);
});

test.each([
  [15, 3],
  [310, 1],
])("%d idle seconds after 20 sends were stuck, the pool is down to %d", async (seconds, left) => {
  borrow(20);
  await pass(3_000);
  const before = borrowed.splice(0);
  for (const client of before) pool.giveBack(client);
  jest.advanceTimersByTime(seconds * 1_000);
  borrow(20);
  await pass(100);
  expect(borrowed.filter((client) => before.includes(client))).toHaveLength(left);
});

test("behind 19 stuck sends, the next gets a client within three seconds, and later ones at once", async () => {
  borrow(20);
  await pass(3_000);
  expect(borrowed).toHaveLength(20);
  borrow(1);
  await pass(30);
  expect(borrowed).toHaveLength(21);
});

test("when the pool closes, no send goes on waiting", async () => {
  borrow(200);
  pool.closeSockets();
  await pass(10);
  expect(borrowed).toHaveLength(200);
});
