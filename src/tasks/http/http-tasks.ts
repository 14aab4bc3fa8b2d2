/** A task definition whose handler and check are a service's URLs. docs/tasks/http-handlers.md has the protocol. */
import { TaskModuleError } from "../../util/errors.ts";
import type { TaskDefinition, WithSchema } from "../definition/define.ts";
import { parseJson } from "../definition/json.ts";
import type { OwnRecord } from "../definition/own-record.ts";
import type { OutputOf, StandardSchema } from "../definition/standard-schema.ts";
import { type HttpHeaders, headerViolations } from "./headers.ts";
import { fingerprintKeys } from "./service-keys.ts";
import { Service } from "./service.ts";

export interface HttpTaskDefinition<T = unknown, Topic extends string = string, App = unknown> extends Omit<
  TaskDefinition<T, Topic, App>,
  "execute" | "check"
> {
  /** Gets a POST for each attempt. The body is the record's value. */
  readonly execute: string | URL;
  /** Gets a GET with `?idempotency_key=…`. Answers 200 with `executed`, `not-executed` or `unknown`. */
  readonly check?: string | URL | undefined;
  /** More headers for both requests, such as `Authorization`. A function is called before each request. */
  readonly headers?: HttpHeaders<T> | undefined;
}

/**
 * Defines tasks that a service runs. A record that does not fit the schema is dead, and the service never sees it.
 * @example
 * ```ts
 * import { httpTasks } from "vouch";
 * import { z } from "zod";
 *
 * const schema = z.object({ to: z.email() });
 * export default httpTasks({ topic: "emails", schema, execute: "http://127.0.0.1:8000/send", onUnknown: "drop" });
 * ```
 */
export function httpTasks<Schema extends StandardSchema, Topic extends string = string, App = unknown>(
  definition: WithSchema<HttpTaskDefinition<OutputOf<Schema>, Topic, App>, Schema>,
): TaskDefinition<OutputOf<Schema>, Topic, App> & { readonly schema: Schema };
/**
 * Defines tasks that a service runs, in any language. The status of its response says how an attempt ended.
 * @throws VouchError "task-module" if a URL or a header is not usable
 * @example
 * ```ts
 * import { httpTasks } from "vouch";
 *
 * export default httpTasks({
 *   topic: "payments",
 *   execute: "http://127.0.0.1:8000/pay",
 *   check: "http://127.0.0.1:8000/check",
 *   onUnknown: "park",
 * });
 * ```
 */
export function httpTasks<T = unknown, Topic extends string = string, App = unknown>(
  definition: HttpTaskDefinition<T, Topic, App>,
): TaskDefinition<T, Topic, App>;
export function httpTasks(definition: HttpTaskDefinition): TaskDefinition {
  if (typeof definition !== "object" || definition === null)
    throw new TaskModuleError(["httpTasks: expected an object with topic, execute and onUnknown"]);
  const { execute, check, headers = {}, ...rest } = definition;
  const violations = [
    ...urlViolations("execute", execute),
    ...(check === undefined ? [] : urlViolations("check", check)),
    ...(typeof headers === "function" ? [] : headerViolations("headers", headers)),
  ];
  if (violations.length > 0) throw new TaskModuleError(violations.map((violation) => `httpTasks: ${violation}`));

  // A service can close an idle connection just when a request is sent. The outcome of that attempt is unknown. That is
  // cheap only if a check can resolve it, so connections are not reused without one.
  const service = new Service(headers, {
    reusesConnections: check !== undefined,
    nodeKeys: {
      ...fingerprintKeys({ ...rest, check: check && "function" }),
      ...(rest.onError && { onError: rest.onError }), // only `createHandler` sees the error, and can apply it
    },
    checkTimeoutMs: rest.checkTimeoutMs,
  });
  const executeUrl = new URL(execute);
  const checkUrl = check === undefined ? null : new URL(check);
  const needsPayload = rest.decode !== undefined || rest.schema !== undefined; // else the value can have any format
  const tasks: TaskDefinition = {
    ...rest,
    onError: rest.onError ?? "unknown", // the service's errors are Vouch's own classes, so nothing is guessed
    ...(!needsPayload && { decode: rest.onFailed === undefined ? () => undefined : jsonIfAny }),
    execute: (task, context) => service.execute(executeUrl, task, context),
  };
  return checkUrl === null ? tasks : { ...tasks, check: (task, context) => service.check(checkUrl, task, context) };
}

/** The payload for `onFailed`. A value in another format is no error, because the service may understand it. */
function jsonIfAny({ value }: OwnRecord): unknown {
  try {
    return parseJson(value ?? "");
  } catch {
    return undefined;
  }
}

/** Never quotes the URL, because it can hold a secret. */
export function urlViolations(name: string, given: unknown): string[] {
  const expected = `${name}: expected a URL that begins with http:// or https://`;
  if (typeof given !== "string" && !(given instanceof URL))
    return [`${expected}, got ${given === undefined ? "nothing" : `a value of type ${typeof given}`}`];
  if (!/^https?:\/\//i.test(String(given)))
    return [`${expected}, got ${given === "" ? "an empty text" : "a text that does not"}`];
  const url = URL.parse(String(given));
  if (url === null) return [`${expected}, got one whose host or port is not valid`];
  if (url.username === "" && url.password === "") return [];
  return [`${name}: expected a URL without a user and a password; send them in the header Authorization`];
}
