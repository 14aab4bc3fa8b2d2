import { afterAll, beforeAll, test } from "bun:test";
import { type KafkaServer, startKafka } from "../../../support/servers/kafka.ts";
import { expectSameAsJava, QUICK_CLEANER } from "../outside/random-log.ts";

let kafka: KafkaServer;
beforeAll(async () => {
  kafka = await startKafka({ properties: QUICK_CLEANER });
});
afterAll(() => kafka.stop());

test.each([2, 3, 4])(
  "on long random log %d, Vouch reads the records that the Java consumer reads",
  (seed) => expectSameAsJava(kafka.brokers, seed, 1_500),
  300_000,
);
