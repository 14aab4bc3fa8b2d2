/**
 * For `vouch/http`: parses a node's request, and rebuilds the task from it. A request carries only part of the record.
 * A field that it lacks throws when user code reads it, and is never made up.
 */
import type { IncomingMessage } from "node:http";
import type { InternalContext, Task } from "../../tasks/definition/define.ts";
import type { TaskType } from "../../tasks/definition/task-type.ts";
import { FencingToken } from "../../tasks/definition/fencing-token.ts";
import type { ServiceResponse } from "../../tasks/http/responses.ts";
import {
  isTemporaryFailure,
  FailedForGood,
  flagAsUncounted,
  NothingHappened,
  OutcomeUnknown,
} from "../../tasks/errors/outcome-errors.ts";
import type { TaskRecord } from "../../backends/task-log/task-log.ts";
import { ownBytes } from "../../tasks/definition/own-record.ts";

const BODY_BYTES_MAX = 128 * 1_024 * 1_024;
const JSON_TYPE = /^[^;]*[/+]json\s*(;|$)/i;
/** The fields of a task that a request may lack. The type makes sure that the list is complete. */
const FIELDS = Object.keys({
  partition: true,
  offset: true,
  timestampMs: true,
  key: true,
  value: true,
  headers: true,
  payload: true,
} satisfies Record<Exclude<keyof Task<unknown>, "topic" | "id" | "reference" | "header">, true>);

/** What a framework's body parser has put on the request, if one has run. */
interface Parsed {
  readonly body?: unknown;
  readonly rawBody?: unknown;
}

/** One request of a node: a POST that runs a task, or a GET that asks its check. */
export interface Call {
  readonly request: IncomingMessage;
  readonly parsed: Parsed;
  readonly isCheck: boolean;
  readonly topic: string;
  readonly id: string;
  readonly reference: string;
  readonly position: Partial<Pick<Task<unknown>, "partition" | "offset" | "timestampMs">>;
  readonly context: Pick<InternalContext, "token" | "attempt" | "isLastAttempt" | "group">;
  /** The header `Vouch-Run`. */
  readonly run: URLSearchParams;
}

/** Returns the call, or the response 400 if the request is malformed. */
export function parseCall(request: IncomingMessage, parsed: object): Call | ServiceResponse {
  const isCheck = request.method === "GET";
  const header = (name: string): string => String(request.headers[name] ?? "");
  const run = new URLSearchParams(header("vouch-run"));
  const query = new URLSearchParams(request.url?.replace(/^[^?]*/, ""));
  const key = isCheck ? (query.get("idempotency_key") ?? "") : header("idempotency-key");
  const reference = run.get("reference") ?? decoded(key);
  const topic = /^([^/]+)\/./s.exec(reference)?.[1];
  if (topic === undefined)
    return { status: 400, text: `expected an idempotency key like TOPIC/ID, got ${JSON.stringify(key)}` };
  const tokenText = header("vouch-fencing-token");
  const token = FencingToken.parse(tokenText);
  if (token === null) return { status: 400, text: `expected a Vouch-Fencing-Token, got ${JSON.stringify(tokenText)}` };
  const group = header("vouch-run") === "" ? null : (run.get("group") ?? "vouch");
  const numbers = ["partition", "offset", "timestampMs"].filter((name) => run.has(name));
  const attempt = isCheck ? 0 : Number(run.get("attempt") ?? 1);
  return {
    request,
    parsed,
    isCheck,
    topic,
    id: run.get("id") ?? reference.slice(topic.length + 1),
    reference,
    position: Object.fromEntries(numbers.map((name) => [name, Number(run.get(name))])),
    context: {
      token,
      attempt,
      isLastAttempt: run.get("isLastAttempt") === "true",
      group,
    },
    run,
  };
}

function decoded(key: string): string {
  try {
    return decodeURIComponent(key);
  } catch {
    return "";
  }
}

/** Builds the task for a check. A GET has no body, so this task has no payload. */
export function buildTaskForCheck(call: Call): Task<unknown> {
  return buildTask(call, {});
}

/** Builds the task for a handler. User code gets only copies of `value`, so it can be used again. */
export async function buildTaskForHandler(
  { decode }: TaskType,
  call: Call,
  value: Buffer | null,
): Promise<Task<unknown>> {
  try {
    const record = guardMissingFields<TaskRecord>({ ...call.position, value: ownBytes(value) });
    return buildTask(call, { value: ownBytes(value), payload: await decode(record) });
  } catch (cause) {
    if (isTemporaryFailure(cause))
      throw flagAsUncounted(new NothingHappened("its payload cannot be decoded now", { cause, retryAfterMs: 0 }));
    throw new FailedForGood("its payload is not valid", { cause });
  }
}

function buildTask({ topic, id, reference, position, request }: Call, content: object): Task<unknown> {
  const header = (name: string): string =>
    String(request.headers[name.toLowerCase()] ?? throwMissingField(`header ${name}`));
  return guardMissingFields({
    topic,
    id,
    reference,
    header,
    ...position,
    ...content,
  });
}

/** Gives each missing field a getter that throws. */
function guardMissingFields<Whole>(known: object): Whole {
  for (const name of FIELDS)
    if (!(name in known)) Object.defineProperty(known, name, { get: () => throwMissingField(name) });
  return known as Whole;
}

/** The handler may have had its effect already, which `onError: "retry"` would repeat after an ordinary error. */
function throwMissingField(what: string): never {
  throw new OutcomeUnknown(`the node's request does not carry the task's ${what}; a task under startNode has it`);
}

export async function readValue({ request, parsed }: Call): Promise<Buffer | null> {
  const length = Number(request.headers["content-length"]);
  if (length === 0) return null;
  if (request.readableEnded) return restoreValue(parsed, length, request.headers["content-type"] ?? "");
  const chunks: Buffer[] = [];
  let bytes = 0;
  for await (const chunk of request as AsyncIterable<Buffer>) {
    bytes += chunk.length;
    if (bytes <= BODY_BYTES_MAX) chunks.push(chunk);
  }
  if (bytes > BODY_BYTES_MAX) throw new FailedForGood(`expected at most ${BODY_BYTES_MAX} bytes, got ${bytes}`);
  return Buffer.concat(chunks);
}

/**
 * Recovers the record's value after a body parser has consumed the stream. Throws if the parser may have changed it: a
 * parser rounds large integers, and replaces bytes that are not UTF-8.
 */
function restoreValue({ body, rawBody = body }: Parsed, length: number, type: string): Buffer {
  if (Buffer.isBuffer(rawBody)) return rawBody;
  if (typeof rawBody === "string" && Buffer.byteLength(rawBody) === length) return Buffer.from(rawBody);
  if (body === undefined || !JSON_TYPE.test(type)) throw lostInParser("has consumed the value");
  const text = JSON.stringify(body, (_, value: unknown) => {
    if (typeof value !== "number" || Math.abs(value) <= Number.MAX_SAFE_INTEGER) return value;
    throw lostInParser("may have rounded a large number");
  });
  if (text.includes("\ufffd") && Buffer.byteLength(text) !== length) throw lostInParser("may have replaced some bytes");
  return Buffer.from(text);
}

function lostInParser(what: string): Error {
  return new FailedForGood(`a body parser ${what}: mount createHandler before it, or let it keep request.rawBody`);
}
