/** The embedded coordinator on a machine without `/proc`, whose clock has no boot id. */
import { Database } from "bun:sqlite";
import { expect, test } from "bun:test";
import { CellTables, LAYOUT, newSessionId } from "../../../src/backends/coordinator/embedded/tables.ts";
import { BootClock } from "../../../src/util/boot-clock.ts";
import { memberInfo } from "../conformance/coordinator-spec.ts";

const DAY_MS = 86_400_000;

test.each([
  { what: "a reboot ends a session", sessionMs: 6_000, thenMs: DAY_MS, isOver: true },
  { what: "a reboot after a short uptime ends a session", sessionMs: 6_000, thenMs: 40_000, isOver: true },
  { what: "a reboot ends a session of 0.2.0", id: "0123abcd", sessionMs: 6_000, thenMs: DAY_MS, isOver: true },
  {
    what: "a long session of a process whose clock is a second ahead stays",
    sessionMs: DAY_MS,
    thenMs: 21_000,
    isOver: false,
  },
])("$what", ({ sessionMs, id = newSessionId(sessionMs), thenMs, isOver }) => {
  using database = new Database(":memory:");
  database.run(`PRAGMA foreign_keys = ON; ${LAYOUT.schema}`);
  const at = (uptimeMs: number) => new CellTables(database, Object.assign(new BootClock(() => uptimeMs), { id: "" }));
  at(thenMs).startSession(id, sessionMs, null);
  expect(at(thenMs).register(id, memberInfo("a"))).toBe("registered");

  const tables = at(20_000);
  const next = newSessionId(6_000);
  expect(tables.observe().members).toHaveLength(isOver ? 0 : 1);
  tables.startSession(next, 6_000, null);
  expect(tables.register(next, memberInfo("a"))).toBe(isOver ? "registered" : "taken");
});
