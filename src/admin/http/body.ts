/** Reads the body of a request up to a limit. The port leaves that to the routes, because Bun's own 413 has no body. */
import { HttpError } from "./route.ts";

/** A caller that is still sending when the connection closes sees a reset instead of the answer. So this much is read. */
const DISCARDED_BYTES_MAX = 134_217_728;

/** Never holds more than `bytesMax` bytes. @throws HttpError 413 */
export async function readBody(request: Request, bytesMax: number): Promise<Uint8Array> {
  const chunks: Uint8Array[] = [];
  let length = 0;
  for await (const chunk of request.body ?? []) {
    length += chunk.length;
    if (length <= bytesMax) chunks.push(chunk);
    else if (length > DISCARDED_BYTES_MAX) throw tooLarge(bytesMax, `more than ${DISCARDED_BYTES_MAX}`);
  }
  if (length > bytesMax) throw tooLarge(bytesMax, String(length));
  return chunks.length === 1 ? chunks[0]! : Buffer.concat(chunks);
}

function tooLarge(bytesMax: number, got: string): HttpError {
  return new HttpError(413, `the body: expected at most ${bytesMax} bytes, got ${got}`);
}
