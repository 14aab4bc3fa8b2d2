/** Decides which parts of thrown data are shown. */

/** The fields that say what went wrong and about what, or that wrap another error. */
const ERROR_FIELD =
  /message$|code$|^status|^(?:msg|title|description|reason|name|type|kind|errno|sqlState|severity|cause|errors?)$|^(?:constraint|table|column)(?:_name)?$/i;
const ID_FIELD = /^id$|_id$|[a-z]Id$|^order(?:_?[Nn]umber)?$/;

/**
 * The names of the fields to show. Of an error that is plain data, these are its message, its codes and its ids. The
 * others hold its input: Supabase's `details` has the whole row, and mysql2's `sql` the statement with its values.
 */
export function shownFieldsOf(data: Readonly<Record<string, unknown>>): string[] {
  const names = Object.keys(data);
  const { message, code, name } = data;
  const isError =
    typeof message === "string" || typeof code === "string" || (typeof name === "string" && name.endsWith("Error"));
  // With an empty code, Supabase has not reached the database, and only `details` says why.
  if (code === "" || !isError) return names;
  return names.filter((each) => ERROR_FIELD.test(each) || (ID_FIELD.test(each) && typeof data[each] !== "object"));
}

/**
 * What to write in place of an object that leads to a request, with its credentials and its body; null for any other.
 * In axios, `response.request` is a stream that keeps the text of its headers, and `response.config` has the options.
 */
export function findPlaceholder(value: object): string | null {
  if ("pipe" in value && typeof value.pipe === "function" && "on" in value) return "[a stream]";
  return isAxiosRequest(value) ? "[a request]" : null;
}

export function isAxiosRequest(value: unknown): value is { readonly baseURL?: unknown; readonly url?: unknown } {
  return typeof value === "object" && value !== null && "validateStatus" in value && "headers" in value;
}
