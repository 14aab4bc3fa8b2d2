/** `task` and `history` on the folders that the releases have left. */
import { afterAll, expect, test } from "bun:test";
import { mkdtempSync, readdirSync, readFileSync, rmSync, statSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import type { TaskStory } from "../../src/admin/api/task-story.ts";
import { runHere } from "./run-here.ts";

const root = mkdtempSync(join(tmpdir(), "vouch-stored-"));
afterAll(() => rmSync(root, { recursive: true }));

async function unpacked(name: string): Promise<string> {
  const folder = mkdtempSync(join(root, name));
  await Bun.$`tar -xzf ${join(import.meta.dir, "../system/releases/fixtures", `${name}.tar.gz`)} -C ${folder} --no-same-owner`;
  return join(folder, "data");
}

function contentsOf(folder: string): unknown[] {
  const paths = readdirSync(folder).map((name) => join(folder, name));
  return [
    statSync(folder).mtimeMs,
    ...paths.map((path) => [path, statSync(path).mtimeMs, Bun.hash(readFileSync(path))]),
  ];
}

async function storyOf(folder: string, id: string): Promise<TaskStory> {
  const { code, out, err } = await runHere(["task", id, "--data-dir", folder, "--json"]);
  expect([code, err]).toEqual([0, ""]);
  return JSON.parse(out) as TaskStory;
}

for (const release of ["5c06555", "b037386"])
  for (const end of ["drained", "killed"])
    test(`the folder of ${release}, ${end}, shows what became of each task, and stays as it is`, async () => {
      const name = `${release}-${end}`;
      const folder = await unpacked(name);
      const before = contentsOf(folder);
      const hasJournal = release !== "5c06555";
      const states = {
        "invoice-3": hasJournal ? "executed" : "finished",
        [`${name}:0:0`]: hasJournal ? "executed" : "finished",
        "invoice-5": "dead",
        "invoice-6": "parked",
        ...(hasJournal && { "invoice-7": "later" }),
        ...(end === "killed" && { "invoice-8": "doubtful" }),
      };
      for (const [id, state] of Object.entries(states))
        expect(await storyOf(folder, id)).toMatchObject({ id, state, folder });
      expect((await storyOf(folder, "invoice-10")).records).toMatchObject([
        { end: null, text: expect.stringContaining("not finished") },
      ]);
      expect(await storyOf(folder, "invoice-99")).toMatchObject({ state: "unknown", records: [], seen: false });
      expect((await runHere(["task", "invoice-5", "--data-dir", folder])).out).toMatch(/no\s+such\s+account/);

      const history = await runHere(["history", "--data-dir", folder, "--since", "2020-01-01T00:00"]);
      expect(history.code).toBe(0);
      if (hasJournal) expect(history.out).toContain("(task invoice-3)  executed by");
      else expect(history.err).toContain("which has no journal");
      expect(contentsOf(folder)).toEqual(before);
    });

test("history takes its filters, and task shows the due time of a delayed task", async () => {
  const folder = await unpacked("b037386-drained");
  const history = (...argv: string[]) =>
    runHere(["history", "--data-dir", folder, "--since", "2020-01-01T00:00", ...argv]);
  expect((await history("--outcome", "dead")).out.match(/ dead: /g)).toHaveLength(2);
  expect((await history("--limit", "3", "--json")).out.trimEnd().split("\n")).toHaveLength(3);
  expect((await history("paymnts")).err).toContain('no topic "paymnts" in this cell');
  expect((await storyOf(folder, "invoice-7")).open).toMatchObject([{ kind: "delayed", dueAt: expect.any(String) }]);
});

test("another cell's name finds nothing, and a damaged file is named", async () => {
  const folder = await unpacked("b037386-drained");
  expect((await runHere(["task", "a", "--data-dir", folder, "--cell", "other"])).code).toBe(3);
  writeFileSync(join(folder, "task-log.sqlite"), "not a database".repeat(100));
  const { code, err } = await runHere(["task", "a", "--data-dir", folder]);
  expect(code).toBe(2);
  expect(err).toContain(`${folder}/task-log.sqlite cannot be used`);
});
