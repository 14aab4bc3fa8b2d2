/**
 * Gives each I/O call of a rehearsed handler a name, and guesses whether it is an effect. The name is the same for all
 * tasks, so that runs can be compared. It is shown to the user, so it has no value, query or password in it.
 */
import type { Call } from "./protocol.ts";

const READING = new Set(["GET", "HEAD", "OPTIONS"]);
const IDEMPOTENT = new Set(["PUT", "DELETE"]);

/** A longer word in a path may be a webhook's secret. */
const WORD_LENGTH_MAX = 20;

/** Replaces secrets with `*`, and ids and times, which differ from run to run. A short word such as `v1` stays. */
function withoutIds(path: string): string {
  const isId = (word: string): boolean => /^\d+$/.test(word) || (word.length > 3 && /\d/.test(word));
  return path.replace(/[\w%~-]+/g, (word) => (isId(word) || word.length > WORD_LENGTH_MAX ? "*" : word));
}

export function httpCall(method: string, host: string, path: string, headerNames: readonly string[]): Call {
  const name = `${method.toUpperCase()} ${host}${withoutIds(path.replace(/\?.*/s, ""))}`;
  if (READING.has(method.toUpperCase())) return { name, kind: "other" };
  const hasKey = headerNames.some((header) => /idempotency-key$/i.test(header));
  return { name, kind: hasKey || IDEMPOTENT.has(method.toUpperCase()) ? "idempotent" : "effect" };
}

export function fileCall(action: string, path: unknown): Call {
  const isPath = typeof path === "string" || path instanceof URL;
  const name = `${action} ${isPath ? withoutIds(String(path)) : "a file"}`;
  if (!isPath || ["mkdir", "rm", "unlink"].includes(action)) return { name, kind: "other" };
  return { name, kind: action === "appendFile" ? "effect" : "idempotent" };
}

const WRITE = /^\s*(insert(?:\s+or\s+\w+|\s+ignore)?\s+into|replace\s+into|update|delete\s+from)\s+([\w."`]+)/i;
/** Matches statements whose text does not show whether they write, such as the call of a procedure. */
const MAY_WRITE =
  /^\s*(?:(?:call|do|merge|execute)\b|with\b.*\b(?:insert|update|delete)\b|select\s+(?:\*\s+from\s+)?[\w.]+\((?!.*\bfrom\b))/is;
/** Matches `x = x + …`, which makes an UPDATE change the row again when it is repeated. */
const ADDS = /(\w+)["`]?\s*=\s*(?:[\w"`]+\.)?["`]?\1["`]?\s*[+-]/;
const INSERTS_ONCE = /\bon\s+(conflict|duplicate)\b|^\s*insert\s+(or\s|ignore\s)/i;

/**
 * Classifies the statements of one connection. A write in a transaction has no effect before the commit, so the commit
 * is reported as the effect.
 */
export class SqlCalls {
  #uncommitted: Call[] | null = null;

  of(sql: string): Call {
    const verb = /\w+/.exec(sql)?.[0].toUpperCase() ?? "";
    const writes = this.#uncommitted;
    if (verb === "BEGIN" || verb === "START") this.#uncommitted = [];
    if (["COMMIT", "END", "ROLLBACK"].includes(verb) && !/\bto\b/i.test(sql)) this.#uncommitted = null;
    if ((verb === "COMMIT" || verb === "END") && writes !== null && writes.length > 0) {
      const kind = writes.every((write) => write.kind === "effect") ? "effect" : "idempotent";
      return { name: `COMMIT of ${writes[0]!.name}`, kind };
    }
    const table = WRITE.exec(sql)?.[2];
    if (table === undefined) {
      // After a known write in the transaction, the commit counts as the effect and covers this statement too.
      const isOpaque = MAY_WRITE.test(sql) && (writes === null || writes.length === 0);
      return { name: `SQL ${verb}`, kind: "other", ...(isOpaque && { isOpaque }) };
    }
    const isEffect = verb === "INSERT" ? !INSERTS_ONCE.test(sql) : verb === "UPDATE" && ADDS.test(sql);
    const call: Call = { name: `SQL ${verb} ${table}`, kind: isEffect ? "effect" : "idempotent" };
    if (writes === null) return call;
    writes.push(call);
    return { name: call.name, kind: "other" };
  }
}
