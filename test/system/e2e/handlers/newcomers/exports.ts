import { mkdir, rename } from "node:fs/promises";
import { defineTasks } from "vouch";

const folder = `${process.env.FILES}/exports`;
await mkdir(folder, { recursive: true });

export default defineTasks<{ month: string; rows: string[][] }>({
  topic: "exports",
  onUnknown: "execute",

  async execute({ id, payload }, { token }) {
    const path = `${folder}/${encodeURIComponent(`${payload.month}-${id}`)}.csv`;
    const unfinished = `${path}.${token}`;
    await Bun.write(unfinished, payload.rows.map((row) => row.join(";")).join("\n"));
    await rename(unfinished, path);
  },
});
