import { expect, test } from "bun:test";
import { RecentMap } from "../../../src/core/collections/recent-map.ts";
import { TaskMemory } from "../../../src/tasks/batches/task-memory.ts";

test("two functions keep the same id apart, and share one limit", () => {
  const shared = new RecentMap<string, string>(100);
  const [mails, texts] = [new TaskMemory(shared), new TaskMemory(shared)];
  mails.set("order-1", "mail");
  texts.set("order-1", "text");
  expect([mails.get("order-1"), texts.get("order-1")]).toEqual(["mail", "text"]);
  for (let n = 2; n <= 101; n++) texts.set(`order-${n}`, "text");
  expect([mails.get("order-1"), texts.get("order-101")]).toEqual([undefined, "text"]);
});
