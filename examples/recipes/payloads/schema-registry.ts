// Before you copy this, read docs/tasks/payloads.md#a-schema-registry
import { SchemaRegistry, SchemaType } from "@kafkajs/confluent-schema-registry";
import avro from "avsc";
import { defineTasks, NothingHappened } from "vouch";
import { handle, registryUrl } from "./shop.ts";

const long = avro.types.LongType.__with({
  fromBuffer: (bytes: Buffer) => bytes.readBigInt64LE(),
  toBuffer: (value: bigint) => Buffer.from(BigInt64Array.of(value).buffer),
  fromJSON: BigInt,
  toJSON: Number,
  isValid: (value: unknown) => typeof value === "bigint",
  compare: (a: bigint, b: bigint) => Math.sign(Number(a - b)),
});
const typeHook = (schema: unknown) =>
  schema === "long" || (schema as { type?: unknown }).type === "long" ? long : undefined;
const registry = new SchemaRegistry({ host: registryUrl }, { [SchemaType.AVRO]: { typeHook } });

export default defineTasks({
  topic: "shipments",
  filter: ({ value }) => value !== null,
  async decode({ value }) {
    try {
      return await registry.decode(value!);
    } catch (thrown) {
      const error = thrown as Error & { readonly status?: number };
      // Only the registry's own answer is final. A gateway before it can answer 404 too.
      const isUnknownSchema = error.status === 404 && / - Schema (\d+ )?not found/.test(error.message);
      if (error.name !== "ResponseError" || isUnknownSchema) throw error;
      throw new NothingHappened("the schema registry gave no schema", { cause: error });
    }
  },
  onError: "unknown",
  onUnknown: "park",
  async execute({ payload, reference }) {
    await handle(reference, payload);
  },
});
