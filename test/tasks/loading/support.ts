/** Records as Debezium, CloudEvents and Kafka Connect write them, and what the tests of records ask a cell. */
import { openEmbeddedTaskLog } from "../../../src/backends/task-log/embedded/embedded-task-log.ts";
import type { OutgoingRecord } from "../../../src/backends/task-log/task-log.ts";
import type { EmbeddedCell } from "../../support/embedded-cell.ts";
import { type FoundRecord, readTopicOf } from "../../support/read-topic.ts";
import { until } from "../../support/until.ts";

export function committed(cell: EmbeddedCell, topic: string, count: number): Promise<void> {
  return until(async () => (await cell.offsets(topic))[0]?.committed === count, { everyMs: 25 });
}

export async function readDeadLetters(cell: EmbeddedCell, topic: string): Promise<FoundRecord[]> {
  const log = openEmbeddedTaskLog({ directory: cell.path });
  const deadLetters = await readTopicOf(log, topic);
  await log.close();
  return deadLetters;
}

export async function errorsIn(cell: EmbeddedCell, topic: string): Promise<string[]> {
  return (await readDeadLetters(cell, topic)).map(({ headers }) => headers["vouch-error"]!).toSorted();
}

/** Of the PostgreSQL connector. It is a text, because no number of JavaScript holds its nanoseconds. */
export function change(
  op: string,
  id: string,
  lsn: number,
  sentMs = 1_766_000_000_142,
): { key: string; value: string } {
  const row = `{"id":${id},"email":${op === "d" ? "null" : '"ann@example.com"'}}`;
  const times = (ms: number): string => `"ts_ms":${ms},"ts_us":${ms}317,"ts_ns":${ms}317209`;
  const source =
    `{"version":"3.0.5.Final","connector":"postgresql","name":"shop",${times(1_766_000_000_000)},` +
    `"snapshot":"${op === "r"}","db":"shop","sequence":"[null,\\"${lsn}\\"]","schema":"public","table":"customers",` +
    `"txId":771,"lsn":${lsn},"xmin":null}`;
  const rows = op === "d" ? `"before":${row},"after":null` : `"before":null,"after":${row}`;
  return {
    key: `{"id":${id}}`,
    value: `{${rows},"source":${source},"transaction":null,"op":"${op}",${times(sentMs)}}`,
  };
}

export function envelope(payload: string): string {
  const fields = '[{"type":"int64","optional":false,"field":"id"},{"type":"int32","optional":true,"field":"cents"}]';
  return `{"schema":{"type":"struct","fields":${fields},"optional":false,"name":"invoices"},"payload":${payload}}`;
}

export function outboxEvent(id: string, value: string): OutgoingRecord {
  return { key: '"7"', headers: { id }, value };
}

const PAID = "com.example.order.paid";

export function binaryEvent(source: string, id: string, data: unknown, type = PAID): OutgoingRecord {
  const attributes = { ce_specversion: "1.0", ce_type: type, ce_source: source, ce_id: id };
  return { headers: { ...attributes, "content-type": "application/json" }, value: JSON.stringify(data) };
}

export function structuredEvent(source: string, id: string | undefined, data: unknown, type = PAID): OutgoingRecord {
  const event = { specversion: "1.0", type, source, id, datacontenttype: "application/json", data };
  return { headers: { "content-type": "application/cloudevents+json; charset=UTF-8" }, value: JSON.stringify(event) };
}

export function wireFormat(schemaId: number, body: readonly number[]): Uint8Array {
  return Uint8Array.of(0, 0, 0, 0, schemaId, ...body);
}
