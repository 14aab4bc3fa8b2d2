/** With the Kafka coordinator, each response of the brokers takes 0.5 to 3 s. */
import { beforeAll, expect, test } from "bun:test";
import { loadKeyHash } from "../../../native-ish/key-hash.ts";
import { underLoad } from "./failover.ts";

beforeAll(loadKeyHash);

test("the log names the two options that help", () => {
  underLoad({ coordinator: "kafka", perSecond: 1 }, (loaded) => {
    const isAdvised = (): boolean =>
      loaded.events("note").some(({ message }) => /--lease-ms and --session-ms/.test(message));
    expect(isAdvised()).toBe(false);
    loaded.cell.kafka.settings.latencyMs = [250, 1_500];
    expect(loaded.cell.until(isAdvised, 60_000, 500)).toBe(true);
  });
});
