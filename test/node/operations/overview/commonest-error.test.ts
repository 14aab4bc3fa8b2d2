import { expect, test } from "bun:test";
import type { Overview } from "../../../../src/admin/api/overview.ts";
import { EmbeddedCell, LOCAL, tasksOf } from "../../../support/embedded-cell.ts";
import { firstInGate } from "../../../support/first-in-gate.ts";
import { waitUntil } from "../../../support/servers/processes.ts";
import { readJson } from "../../../support/typed.ts";

interface Order {
  readonly number: number;
  readonly customer?: { readonly email: string };
}

function refuse(message: string): never {
  throw new Error(message);
}

firstInGate<[string, (order: Order) => unknown]>([
  [
    "Error: the provider answered 429 for order <n>",
    ({ number }) => refuse(`the provider answered 429 for order ${number}`),
  ],
  ["Error: the provider says 429", () => refuse("the provider says 429")],
  ["TypeError: undefined is not an object (evaluating 'order.customer.email')", (order) => order.customer!.email],
])("the headline names the commonest error, and no open route does: %s", async (error, fail) => {
  await using cell = await EmbeddedCell.open();
  await cell.produce(
    "orders",
    Array.from({ length: 100 }, (_, number) => ({ value: JSON.stringify({ number }) })),
  );
  const tasks = tasksOf({
    concurrency: 1,
    retry: { attempts: 5, delaysMs: [600_000] },
    execute({ payload }) {
      const order = payload as Order;
      if (order.number % 4 === 3) refuse("a rarer error, which comes last");
      if (order.number % 4 !== 0 && order.number !== 1) fail(order);
    },
  });
  const node = await cell.start(tasks, { httpListen: LOCAL });
  await waitUntil("all failures", () => node.status()!.topicStatus![0]!.failedAttempts === 74, 60_000);
  const get = (path: string): Promise<Response> => fetch(`http://${node.httpAddress}${path}`);
  const { sentence } = await readJson<Overview>(get("/overview"));
  expect(sentence).toBe(`74 % of the attempts in orders fail, most often with ${error}`);
  for (const path of ["/metrics", "/readyz", "/livez"]) expect(await (await get(path)).text()).not.toContain(error);
});

test("the error of six tasks that wait five minutes for a retry outlasts a restart", async () => {
  await using cell = await EmbeddedCell.open();
  await cell.produce(
    "orders",
    Array.from({ length: 6 }, () => ({ value: "1" })),
  );
  const tasks = tasksOf({ retry: { attempts: 5, delaysMs: [300_000] }, execute: () => refuse("the bank is down") });
  for (let starts = 0; starts < 2; starts++) {
    const node = await cell.start(tasks, { httpListen: LOCAL });
    const showsError = async (): Promise<boolean> => {
      const [topic] = (await readJson<Overview>(fetch(`http://${node.httpAddress}/overview`))).topics;
      return topic?.retryingDelayed === 6 && topic.error === "Error: the bank is down";
    };
    await waitUntil("the error", showsError, 60_000, 50);
    await node.stop();
  }
});

test("while the check's service is down, the topic quotes the check's error, and not the handler's", async () => {
  await using cell = await EmbeddedCell.open();
  await cell.produce("orders", [{ value: "1" }]);
  let isDown = true;
  const tasks = tasksOf({
    effectSettleMs: 0,
    execute: () => refuse("the bank answered 500"),
    check: () => (isDown ? refuse("the ledger answered 503\n") : "executed"),
  });
  const node = await cell.start(tasks, { httpListen: LOCAL });
  const isQuoted = async () => {
    const { topics } = await readJson<Overview>(fetch(`http://${node.httpAddress}/overview`));
    return topics[0]!.waits.some((text) => /^The check of orders fails with "the ledger answered 503.+"$/.test(text));
  };
  await waitUntil("the check's error", isQuoted, 60_000);
  isDown = false;
  await waitUntil("the task's end", () => node.status()!.core.doubtsSettled.checkedExecuted === 1, 60_000);
  expect(await isQuoted()).toBe(false);
});

test("the errors of a check do not count as those of the attempts", async () => {
  await using cell = await EmbeddedCell.open();
  await cell.produce(
    "orders",
    Array.from({ length: 12 }, () => ({ value: "1" })),
  );
  let checks = 0;
  const tasks = tasksOf({
    effectSettleMs: 0,
    execute: () => refuse("the bank is down"),
    check() {
      checks++;
      return refuse("the ledger is down");
    },
  });
  const node = await cell.start(tasks, { httpListen: LOCAL });
  await waitUntil("more checks than attempts", () => checks >= 24, 60_000);
  const { sentence } = await readJson<Overview>(fetch(`http://${node.httpAddress}/overview`));
  expect(sentence).toBe("All attempts in orders fail, most often with Error: the bank is down");
});
