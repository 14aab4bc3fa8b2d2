import { execFileSync } from "node:child_process";
import { open } from "node:fs";
import { join } from "node:path";

/** Holds each thread of libuv's pool for ever, and uses no CPU: they open a pipe that has no writer. */
export function blockThreadPool(folder) {
  const pipe = join(folder, `pipe-${process.pid}`);
  execFileSync("mkfifo", [pipe]);
  for (let thread = 0; thread < Number(process.env.UV_THREADPOOL_SIZE ?? 4); thread++) open(pipe, () => {});
}
