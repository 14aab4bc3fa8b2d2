/** Reads the body of a request, up to a limit. Each route sets its own, because Bun's own 413 has no explanation. */
import { HttpError } from "./route.ts";

/**
 * A body that is too large is still read and discarded, up to this size. If the connection closed while the caller was
 * still sending, the caller would see a reset instead of the response.
 */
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
