export type ErrorCode =
  | "configuration"
  | "usage" // the command line is wrong
  | "task-module"
  | "unavailable"
  | "protocol" // a peer sent something that this version does not accept
  | "refused" // a peer or a server refused this node
  | "fenced" // a newer epoch, session or group generation exists
  | "task-log" // the task log reported an error that no retry can fix
  | "data-dir" // the data directory is in use or unreadable
  | "closed";

/** The error for everything that goes wrong outside of Vouch. `retriable`: the same call may succeed later. */
export class VouchError extends Error {
  readonly code: ErrorCode;
  readonly retriable: boolean;

  constructor(code: ErrorCode, message: string, options: { retriable?: boolean; cause?: unknown } = {}) {
    super(message, options.cause === undefined ? undefined : { cause: options.cause });
    this.name = "VouchError";
    this.code = code;
    this.retriable = options.retriable ?? code === "unavailable";
  }
}

/** Lists every violation of a configuration, not only the first. */
export class ConfigurationError extends VouchError {
  readonly violations: readonly string[];

  constructor(violations: readonly string[]) {
    super("configuration", listed("configuration", violations));
    this.name = "ConfigurationError";
    this.violations = violations;
  }
}

export class TaskModuleError extends VouchError {
  readonly violations: readonly string[];

  constructor(violations: readonly string[], options: { cause?: unknown } = {}) {
    super("task-module", listed("task module", violations), options);
    this.name = "TaskModuleError";
    this.violations = violations;
  }
}

/** Stored data has a format that only a later release knows. A node that meets such data stops. */
export class NewerFormatError extends VouchError {
  constructor(what: string, found: number, known: number, code: ErrorCode = "protocol") {
    super(
      code,
      `${what} was written by a newer Vouch (expected format ${known} or older, got ${found}). It is left as it is. ` +
        "Run the newer version: there is no way back from an upgrade",
    );
  }
}

/** A topic takes no record at all: it does not exist, or this node may not write to it. */
export class TopicRefusedError extends VouchError {
  constructor(message: string, options: { cause?: unknown } = {}) {
    super("task-log", message, options);
  }
}

/** True if a single bad record can be the reason why a write failed. Then its other records can be written alone. */
export function mayBeOneRecord(thrown: unknown): boolean {
  if (!(thrown instanceof VouchError) || thrown instanceof TopicRefusedError) return false;
  return !thrown.retriable && thrown.code !== "closed";
}

export function listed(kind: string, violations: readonly string[]): string {
  return `${violations.length} ${kind} error${violations.length === 1 ? "" : "s"}:\n  - ${violations.join("\n  - ")}`;
}

const LISTEN_TROUBLE: Readonly<Record<string, string>> = {
  EADDRINUSE: "another process has this port; choose another one, or port 0 for any that is free",
  EADDRNOTAVAIL: "this machine has no such address",
  EACCES: "this user may not open this port",
};

export function listenError(option: string, address: string, thrown: unknown): VouchError {
  const code = typeof thrown === "object" && thrown !== null && "code" in thrown ? String(thrown.code) : "";
  const why = LISTEN_TROUBLE[code] ?? describeError(thrown);
  return new VouchError("configuration", `--${option} ${address} cannot be opened: ${why}`);
}

/** Never throws, even if `thrown` is a proxy that throws. */
export function toError(thrown: unknown): Error {
  try {
    if (thrown instanceof Error) return thrown;
    if (thrown instanceof Response) return new Error(`HTTP ${thrown.status} from ${thrown.url}`);
  } catch {
    return new Error(NO_TEXT);
  }
  return new Error(typeof thrown === "string" ? thrown : `a non-error was thrown: ${textOf(thrown)}`);
}

const NO_TEXT = "something was thrown that has no text";

function textOf(value: unknown): string {
  for (const make of [() => JSON.stringify(value), () => String(value)]) {
    try {
      const text: unknown = make();
      if (typeof text === "string") return text;
    } catch {
      // The value has no JSON form, or its `toString` throws.
    }
  }
  return "something that has no text";
}

/** Joins the messages of an error and its causes. Never throws. */
export function describeError(thrown: unknown): string {
  const parts: string[] = [];
  let current: unknown = thrown;
  for (let depth = 0; depth === 0 || (depth < 6 && current !== undefined && current !== null); depth++) {
    const error = toError(current);
    try {
      const message = String(error.message);
      if (!parts.some((part) => part.includes(message))) parts.push(message);
      current = error.cause;
    } catch {
      parts.push(NO_TEXT);
      break;
    }
  }
  return parts.join(": ");
}

/** Never throws. */
export function classOf(thrown: unknown): string {
  try {
    const { name, constructor } = toError(thrown);
    return String(name === "Error" ? constructor.name : name) || "Error";
  } catch {
    return "Error";
  }
}

export function stackOf(thrown: unknown): string {
  try {
    return thrown instanceof Error ? String(thrown.stack) : "";
  } catch {
    return "";
  }
}
