import { expect, test } from "bun:test";
import { mkdtempSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { buildExecutable } from "../../../scripts/build.ts";
import { isAlive, Project } from "../../cli/dev/project.ts";

test("the executable's `dev` runs a task, restarts on a save, and leaves a folder that `task` can read", async () => {
  using cleanUp = new DisposableStack();
  const folder = cleanUp.adopt(mkdtempSync(join(tmpdir(), "vouch-built-")), (path) =>
    rmSync(path, { recursive: true }),
  );
  await buildExecutable(join(folder, "vouch"));
  await using project = new Project([join(folder, "vouch")]);
  const dev = project.dev();
  await dev.next("Ctrl-C stops");
  await project.vouch(["produce", "payments"], '{"id":"a","value":{}}');
  await dev.next("executed   a");
  project.write("lib/version.ts", 'export const version = "v2";');
  await dev.next("working on payments");
  await dev.send({ id: "b", value: {} });
  await dev.next("executed   b");
  expect(await dev.stop()).toBe(0);
  expect(project.lines("paid")).toEqual(["a v1", "b v2"]);
  expect(project.lines("pids").map(Number).filter(isAlive)).toEqual([]);
  expect((await project.vouch(["task", "b"])).out).toStartWith("b: executed");
});
