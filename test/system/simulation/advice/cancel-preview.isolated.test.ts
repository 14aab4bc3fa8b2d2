/** The dry run of a cancel says what the cancel will say. */
import { beforeAll, expect, test } from "bun:test";
import { loadKeyHash } from "../../../../native-ish/key-hash.ts";
import { NothingHappened } from "../../../../src/tasks/errors/outcome-errors.ts";
import { FIRST_TOPIC as TOPIC } from "../partition-numbers.ts";
import { NO_CHECK, restartWithHashedIds, run, say, send, TEN, withBank } from "./bank.ts";
import { vouch } from "./terminal.ts";

beforeAll(loadKeyHash);

const BY_CHECK = "10 would be too late, or cancelled if the check finds no effect";

test.each([
  ["with a check", {}, BY_CHECK, "7 cancelled, 3 too late"],
  ["with an order", { order: "key" }, BY_CHECK, "7 cancelled, 3 too late"],
  ["in a pause", {}, "10 would be too late;", "10 too late"],
  ["without a check", { ...NO_CHECK, onUnknown: "execute" }, "10 would be too late;", "10 too late"],
])(
  "--waiting does not promise to cancel ten retries in doubt, of which three are paid, %s",
  (name, options, dry, real) => {
    withBank(options, (cell, bank) => {
      send(cell, TEN);
      for (const id of TEN.slice(0, 3)) bank.paid.add(id);
      if (name === "in a pause") run(cell, { action: "pause", why: "an outage" });
      const preview = say(cell, "cancel", TOPIC, "--waiting", "--dry-run");
      expect(preview).toContain(dry);
      expect(preview).not.toContain("would be cancelled");
      const { code, text } = vouch(cell, "cancel", TOPIC, "--waiting", "--dry-run", "--json");
      expect([code, JSON.parse(text).outcomes]).toEqual([0, { pending: 10 }]);
      expect(say(cell, "cancel", TOPIC, "--waiting")).toContain(real);
    });
  },
);

test("with hashed ids, --waiting tells retries that had no effect from those with an earlier doubt", () => {
  withBank({ ...NO_CHECK, onUnknown: "execute" }, (cell, bank) => {
    restartWithHashedIds(cell);
    send(cell, ["unclear-1", "unclear-2"]);
    bank.error = new NothingHappened("busy");
    cell.advance(30_000);
    send(cell, ["refused"]);
    expect(bank.starts).toHaveLength(5);
    expect(say(cell, "cancel", TOPIC, "--waiting", "--dry-run")).toContain(
      "1 would be cancelled, 2 would be too late;",
    );
    expect(say(cell, "cancel", TOPIC, "--waiting")).toContain("1 cancelled, 2 too late");
  });
});

test("--waiting warns of tasks that run", () => {
  withBank({}, (cell, bank) => {
    Object.assign(bank, { error: null, callMs: 12_000 });
    send(cell, TEN);
    expect(say(cell, "cancel", TOPIC, "--waiting", "--dry-run")).toContain("10 would be too late if an attempt runs");
    expect(say(cell, "cancel", TOPIC, "--waiting")).toContain("10 too late");
  });
});

test("a dry run by id does not promise to cancel retries in doubt either", () => {
  withBank({}, (cell, bank) => {
    send(cell, TEN);
    bank.paid.add("pay-0");
    expect(say(cell, "cancel", TOPIC, ...TEN, "--dry-run")).toContain(BY_CHECK);
    expect(say(cell, "cancel", TOPIC, ...TEN)).toContain("9 cancelled, 1 too late");
  });
});
