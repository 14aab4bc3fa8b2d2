import { expect, test } from "bun:test";
import { TextFileDecoder } from "../../src/util/files/text-file.ts";

test.each([
  ["utf8", [0xff, 0x0a]],
  ["utf16le", [0x00, 0xdc, 0x0a, 0x00]],
] as const)("in %s, a valid U+FFFD above a fault is not taken for it", (encoding, fault) => {
  const valid = "ab\ufffd\ncd\ne";
  let text = "";
  expect(() => {
    const bytes = Buffer.from([...Buffer.from(valid, encoding), ...fault]);
    for (const piece of new TextFileDecoder().decode(bytes)) text += piece;
  }).toThrow("line 3:");
  expect(text).toBe(valid);
});
