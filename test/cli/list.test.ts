import { expect, test } from "bun:test";
import { runHere } from "./run-here.ts";

test("a list that fails midway still prints the warnings of the states before", async () => {
  using node = Bun.serve({
    hostname: "127.0.0.1",
    port: 0,
    fetch: ({ url }) =>
      url.includes("state=finished")
        ? Response.json({ error: "no broker" }, { status: 503 })
        : Response.json({ tasks: [], next: null, searched: "some", troubles: ["no node reads partition 2"] }),
  });
  const { code, err } = await runHere(["list", "--node", node.url.origin]);
  expect([code, err.match(/no node reads|no broker/g)]).toEqual([3, ["no node reads", "no broker"]]);
});

test("a retrying task is printed once, although the list of its state has it too", async () => {
  const task = { topic: "payments", id: "pay-7", text: "waits for its check", at: null, attempts: 1, isRetrying: true };
  const sends = ["payments:0:1", "payments:0:2"].map((origin) => ({ ...task, origin }));
  using node = Bun.serve({
    hostname: "127.0.0.1",
    port: 0,
    fetch: ({ url }) => {
      const tasks = url.includes("state=retrying") ? sends.slice(0, 1) : sends;
      return Response.json({ tasks, next: null, searched: "all", troubles: [] });
    },
  });
  const { out, err } = await runHere(["list", "--state", "retrying,in-doubt", "--json", "--node", node.url.origin]);
  expect(out.match(/payments:0:\d/g)).toEqual(["payments:0:1", "payments:0:2"]);
  expect(err).toContain("in-doubt: 2 tasks, 2 of them retrying");
});
