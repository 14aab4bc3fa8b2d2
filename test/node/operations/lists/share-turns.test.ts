import { expect, test } from "bun:test";
import { ShareTurns } from "../../../../src/node/operations/lists/share-turns.ts";

test("of 20 lists at once, each has a turn of the event loop of its own, in order", async () => {
  const turns = new ShareTurns();
  let loops = 0;
  const count = (): void => void (loops++, (counter = setImmediate(count)));
  let counter = setImmediate(count);
  const taken = await Promise.all(Array.from({ length: 20 }, () => turns.take().then(() => loops)));
  clearImmediate(counter);
  expect(taken).toEqual([...new Set(taken)].sort((a, b) => a - b));
});
