/** Reads PostgreSQL's wire protocol from a socket, so that a rehearsal sees the statements of the driver `pg`. */
import type { Socket } from "node:net";

/** A message begins with a type byte (a letter), and four bytes of length. The length does not count the type byte. */
const HEAD_BYTES = 5;
/** The first messages have no type byte. These are their codes: the protocol version 3.0, and the request for TLS. */
const OPENINGS = new Set([196_608, 80_877_103]);

/** Returns the SQL of a Query or a Parse, "" for a message without SQL, and null for any other bytes. */
export function statementIn(chunk: unknown): string | null {
  if (!Buffer.isBuffer(chunk) || chunk.length < HEAD_BYTES) return null;
  if (chunk.length >= 8 && chunk.readUInt32BE(0) === chunk.length && OPENINGS.has(chunk.readUInt32BE(4))) return "";
  if (chunk.readUInt32BE(1) !== chunk.length - 1) return null;
  const letter = chunk.toString("latin1", 0, 1);
  const [first = "", second = ""] = chunk.toString("utf8", HEAD_BYTES).split("\0", 2);
  if (letter === "Q") return first;
  if (letter === "P") return second;
  // A Bind with a name runs a prepared statement. Its Parse may be long ago, so its SQL is not known.
  if (letter === "B") return second === "" ? "" : null;
  return "CDEHSXp".includes(letter) ? "" : null;
}

/** Calls `end` when the server is ready for the next statement, before the driver learns it. */
export function whenAnswered(socket: Socket, end: (isOk: boolean) => void): void {
  let unread = Buffer.alloc(0);
  let isOk = true;
  const read = (chunk: Buffer): void => {
    unread = Buffer.concat([unread, chunk]);
    while (unread.length >= HEAD_BYTES && unread.length > unread.readUInt32BE(1)) {
      const letter = unread.toString("latin1", 0, 1);
      unread = unread.subarray(1 + unread.readUInt32BE(1));
      if (letter === "E") isOk = false;
      if (letter !== "Z") continue;
      socket.off("data", read);
      end(isOk);
    }
  };
  socket.prependListener("data", read);
}
