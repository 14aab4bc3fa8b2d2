// Before you copy this, read docs/tasks/recipes.md#a-file
import { mkdir, rename, writeFile } from "node:fs/promises";
import { defineTasks } from "vouch";

await mkdir("exports", { recursive: true });

export default defineTasks<{ rows: string[][] }>({
  topic: "exports",
  onUnknown: "execute",

  async execute({ id, payload }, { token }) {
    const name = encodeURIComponent(id).replace(/[A-Z]/g, "^$&"); // some file systems ignore case
    const path = `exports/${name}.csv`;
    const unfinished = `${path}.${String(token)}`; // a run on another node has another token, and so another file
    await writeFile(unfinished, payload.rows.map((row) => row.join(";")).join("\n"));
    await rename(unfinished, path);
  },
});
