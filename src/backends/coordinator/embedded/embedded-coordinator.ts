/**
 * The coordinator for several processes on one machine: one SQLite file, no server. It gives the guarantees that
 * `coordinator.ts` lists.
 *
 * All state survives `kill -9` of every process. The epoch and the leader's records also survive a power cut. Changes
 * of the wall clock neither end nor prolong a session.
 */
import { existsSync } from "node:fs";
import { join } from "node:path";
import { BootClock } from "../../../util/boot-clock.ts";
import type { Coordinator } from "../coordinator.ts";
import { SessionCoordinator, type VisitedStore } from "../session-coordinator.ts";
import { SharedDatabase } from "../../sqlite.ts";
import { EmbeddedSession } from "./embedded-session.ts";
import { CellTables, LAYOUT } from "./tables.ts";

export interface EmbeddedCoordinatorOptions {
  readonly directory: string;
  readonly cell: string;
  readonly sessionMs: number;
  /**
   * Only for a lone node under a debugger. It takes its expired session up again, unless another node has deleted it.
   * To other processes the session expires as usual, so a crash costs no more. `remainingMs` is then no guarantee.
   */
  readonly survivesPauses?: boolean;
}

export function openEmbeddedCoordinator(options: EmbeddedCoordinatorOptions): Coordinator {
  const { directory, cell, sessionMs, survivesPauses = false } = options;
  const file = join(directory, `coordinator-${cell}.sqlite`);
  return new SessionCoordinator({
    sessionMs,
    join: (self, events) => new EmbeddedSession({ file, sessionMs, survivesPauses }, self, events),
    observe: async () => (await visit(file, sessionMs, (found) => found.observe())) ?? { members: [], leader: null },
    visit: (use) => visit(file, sessionMs, use),
  });
}

async function visit<T>(file: string, waitMs: number, use: (store: VisitedStore) => Promise<T>): Promise<T | null> {
  if (!existsSync(file)) return null;
  const database = await SharedDatabase.open(file, LAYOUT, waitMs);
  const clock = new BootClock();
  const read = <R>(body: (tables: CellTables) => R): Promise<R> =>
    database.read((reader) => body(new CellTables(reader, clock)), waitMs);
  const durably = { durable: true, giveUpAfterMs: waitMs };
  try {
    return await use({
      observe: () => read((tables) => tables.observe()),
      read: (stored) => read((tables) => tables.read(stored)),
      change: (stored, change) =>
        database.write((writer) => new CellTables(writer, clock).change(stored, change), durably),
    });
  } finally {
    database.close();
  }
}
