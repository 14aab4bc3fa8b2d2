/**
 * The seal that `vouch move-cell` leaves in ZooKeeper, so that no node or command uses the records there again.
 *
 * A sealed record is a notice, followed by the record's former text:
 *
 *   moved to the Kafka topic vouch.cell (use --coordinator kafka), and was: 9f0c…
 *
 * Releases that know no seal cannot read such a record, and quote it in their error. The former text stays, because an
 * interrupted move is repeated from it. `cell-export.ts` says which records are sealed, and why.
 */
import { VouchError } from "../../../util/errors.ts";

const SEALED = /^moved to the Kafka topic (\S+) \(use --coordinator kafka\), and was: (.*)$/s;

export function seal(text: string, topic: string): string {
  return `moved to the Kafka topic ${topic} (use --coordinator kafka), and was: ${text}`;
}

/** Returns the record's own text. `movedTo` is null if it is not sealed. */
export function unseal(stored: string): { readonly text: string; readonly movedTo: string | null } {
  const match = SEALED.exec(stored);
  return match === null ? { text: stored, movedTo: null } : { text: match[2]!, movedTo: match[1]! };
}

/** What a user of the cell in the folder `base` must know, or null if its record `uuid` is not sealed. */
export function describeMove(base: string, uuid: string | null): string | null {
  const { movedTo } = unseal(uuid ?? "");
  if (movedTo === null) return null;
  return (
    `the cell ${base} has moved from ZooKeeper to the Kafka topic ${movedTo}: give its nodes and commands ` +
    `--coordinator kafka instead of --zookeeper. If "vouch move-cell" was interrupted, run it again first`
  );
}

/** @throws VouchError "configuration" if the record `uuid` is sealed */
export function refuseMovedCell(base: string, uuid: string | null): void {
  const moved = describeMove(base, uuid);
  if (moved !== null) throw new VouchError("configuration", moved);
}
