import { expect, test } from "bun:test";
import { runHere } from "./run-here.ts";

test.each([
  "status",
  "task a",
  "history",
  "list",
  "failed",
  "rerun payments a",
  "cancel payments a",
  "pause payments --why deploy",
  "resume payments",
])("%s keeps the path of --node", async (command) => {
  const paths: string[] = [];
  using proxy = Bun.serve({
    hostname: "127.0.0.1",
    port: 0,
    fetch: ({ url }) => (paths.push(new URL(url).pathname), new Response("", { status: 404 })),
  });
  for (const end of ["", "/", "/#/failed"]) {
    await runHere([...command.split(" "), "--node", `${proxy.url.origin}/eu/staging${end}`]);
    expect(new Set(paths.splice(0).map((path) => /^\/eu\/staging\/\w/.test(path)))).toEqual(new Set([true]));
  }
});
