import { VouchError } from "../../../util/errors.ts";

/** A peer can send any bytes. So throw this error for wrong bytes, and never use an assertion. */
export function protocolError(message: string): VouchError {
  return new VouchError("protocol", message);
}
