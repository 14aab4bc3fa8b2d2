/**
 * Lists the topics and groups in the embedded log's file, which `TaskAdmin` cannot do, for commands that work while no
 * node runs. Open the task log first, because that checks the file's version.
 */
import { Database } from "bun:sqlite";
import { join } from "node:path";
import { all } from "../../sqlite.ts";

export const RECORDS_FILE = "task-log.sqlite";

export function storedNames(directory: string): { readonly topics: string[]; readonly groups: string[] } {
  using database = new Database(join(directory, RECORDS_FILE), { readonly: true });
  const names = (sql: string): string[] => all<{ name: string }>(database, sql).map(({ name }) => name);
  return {
    topics: names("SELECT topic AS name FROM topics"),
    groups: names("SELECT DISTINCT group_id AS name FROM commits"),
  };
}
