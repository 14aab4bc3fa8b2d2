/** What must be true after today's code has worked on the topic of `format-12-tasks.ts`. */
import { expect } from "bun:test";
import { namesOf, type PaymentCell } from "./cell.ts";
import { QUOTES, URGENT, URGENT_DELAYED } from "./stored.ts";

/** The urgent tasks overtake the backlog, and the promoted one runs once. Returns the names to pay. */
export async function expectFormat12GoesOn(cell: PaymentCell): Promise<string[]> {
  const topic = `${cell.name}-urgent`;
  const names = [...new Set(namesOf([...QUOTES, ...URGENT, ...URGENT_DELAYED]))];
  await cell.command(["resume", topic]);
  await cell.settled(names, topic);
  const paid = namesOf(cell.paid());
  expect(paid.slice(0, paid.indexOf(QUOTES.at(-2)!.name))).toContainValues(namesOf(URGENT));
  return names;
}
