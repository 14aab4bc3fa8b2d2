// Generated from src by `npm run generate`; do not edit it here.
/* oxlint-disable */
try {
  require("node:buffer");
} catch {
  const entry = process.getBuiltinModule("node:path").resolve(process.argv[1] ?? "index.js");
  globalThis.require ??= process.getBuiltinModule("node:module").createRequire(entry);
}
var __create = Object.create;
var __getProtoOf = Object.getPrototypeOf;
var __defProp = Object.defineProperty;
var __getOwnPropNames = Object.getOwnPropertyNames;
var __getOwnPropDesc = Object.getOwnPropertyDescriptor;
var __hasOwnProp = Object.prototype.hasOwnProperty;
function __accessProp(key) {
  return this[key];
}
var __toESMCache_node;
var __toESMCache_esm;
var __toESM = (mod, isNodeMode, target) => {
  var canCache = mod != null && typeof mod === "object";
  if (canCache) {
    var cache = isNodeMode ? __toESMCache_node ??= new WeakMap : __toESMCache_esm ??= new WeakMap;
    var cached = cache.get(mod);
    if (cached)
      return cached;
  }
  target = mod != null ? __create(__getProtoOf(mod)) : {};
  const to = isNodeMode || !mod || !mod.__esModule || !__hasOwnProp.call(mod, "default") ? __defProp(target, "default", { value: mod, enumerable: true }) : target;
  if (mod && typeof mod === "object" || typeof mod === "function") {
    for (let key of __getOwnPropNames(mod))
      if (!__hasOwnProp.call(to, key))
        __defProp(to, key, {
          get: __accessProp.bind(mod, key),
          enumerable: true
        });
  }
  if (canCache)
    cache.set(mod, to);
  return to;
};
var __toCommonJS = (from) => {
  var entry = (__moduleCache ??= new WeakMap).get(from), desc;
  if (entry)
    return entry;
  entry = __defProp({}, "__esModule", { value: true });
  if (from && typeof from === "object" || typeof from === "function") {
    for (var key of __getOwnPropNames(from))
      if (!__hasOwnProp.call(entry, key))
        __defProp(entry, key, {
          get: __accessProp.bind(from, key),
          enumerable: !(desc = __getOwnPropDesc(from, key)) || desc.enumerable
        });
  }
  __moduleCache.set(from, entry);
  return entry;
};
var __moduleCache;
var __export = (target, all) => {
  for (var name in all)
    __defProp(target, name, {
      get: all[name],
      enumerable: true,
      configurable: true
    });
};
var __esm = (fn, res, err) => () => {
  if (fn)
    try {
      res = fn(fn = 0);
    } catch (e) {
      err = [e];
    }
  if (err)
    throw err[0];
  return res;
};

// src/util/redact/data.ts
function shownFieldsOf(data) {
  const names = Object.keys(data);
  const { message, code, name } = data;
  const isError = typeof message === "string" || typeof code === "string" || typeof name === "string" && name.endsWith("Error");
  if (code === "" || !isError)
    return names;
  return names.filter((each) => ERROR_FIELD.test(each) || ID_FIELD.test(each) && typeof data[each] !== "object");
}
function findPlaceholder(value) {
  if ("pipe" in value && typeof value.pipe === "function" && "on" in value)
    return "[a stream]";
  return isAxiosRequest(value) ? "[a request]" : null;
}
function isAxiosRequest(value) {
  return typeof value === "object" && value !== null && "validateStatus" in value && "headers" in value;
}
var ERROR_FIELD, ID_FIELD;
var init_data = __esm(() => {
  ERROR_FIELD = /message$|code$|^status|^(?:msg|title|description|reason|name|type|kind|errno|sqlState|severity|cause|errors?)$|^(?:constraint|table|column)(?:_name)?$/i;
  ID_FIELD = /^id$|_id$|[a-z]Id$|^order(?:_?[Nn]umber)?$/;
});

// src/util/redact/secrets.ts
function redactNamedSecrets(text) {
  const withoutNamed = withoutValues(text, NAME, (match) => findNamedValue(text, match));
  return withoutValues(withoutNamed, SHORT_OPTION, ({ 0: option, index }) => {
    const at = index + option.length;
    return { at, openQuote: /["'](?=[^\s"']*$)/.exec(option)?.[0] ?? "" };
  }).replace(BEARER_TOKEN, "$1…");
}
function findNamedValue(text, { 0: whole, 1: name = "", 2: spaced = "", index }) {
  const joint = spaced.trim();
  const joinsArguments = joint === "" || joint.endsWith(",");
  if (joinsArguments && !name.startsWith("-"))
    return null;
  if (!isSecretName(name, VARIABLE_OR_OPTION.test(name)))
    return null;
  const at = index + whole.length;
  const openQuote = joint.length <= 1 ? quoteAt(text.charAt(index - 1), 0) : "";
  if (joinsArguments)
    return text[at] === "-" ? null : { at, openQuote };
  if (joint === "=" || quoteAt(text, at) !== "")
    return { at, openQuote };
  return joint === ":" && HEADER_NAME.test(name) ? { at, openQuote, isHeader: true } : null;
}
function isSecretName(name, isVariable) {
  const words = name.replace(/([a-z])([A-Z])/g, "$1_$2").replaceAll("-", "_").toLowerCase();
  return (SECRET_NAME.test(words) || isVariable && SECRET_VARIABLE.test(words)) && !NO_SECRET.test(words);
}
function quoteAt(text, at) {
  return /^\\?["']/.exec(text.slice(at, at + 2))?.[0] ?? "";
}
function withoutValues(text, pattern, find) {
  let kept = "";
  let position = pattern.lastIndex = 0;
  for (let match = pattern.exec(text);match !== null; match = pattern.exec(text)) {
    const start = find(match);
    if (start === null)
      continue;
    const ownQuote = quoteAt(text, start.at);
    const from = start.at + ownQuote.length;
    const to = findValueEnd(text, from, ownQuote || start.openQuote, start.isHeader === true);
    if (to === from)
      continue;
    kept += `${text.slice(position, from)}…`;
    pattern.lastIndex = position = to;
  }
  return kept + text.slice(position);
}
function findValueEnd(text, from, quote, isHeader) {
  for (let at = from;at < text.length; at++) {
    if (quote === "") {
      NEXT_FIELD.lastIndex = at;
      if (text[at] === `
` || !isHeader && text[at] === " " || NEXT_FIELD.test(text))
        return at;
    } else if (text.startsWith(String.raw`'\''`, at))
      at += 3;
    else if (text.startsWith(quote, at) && !/\w/.test(text.charAt(at + quote.length)))
      return at;
    else if (text[at] === "\\")
      at++;
  }
  return text.length;
}
function secretsInEnvironment() {
  if (valuesOfThisTurn !== null)
    return valuesOfThisTurn;
  queueMicrotask(() => valuesOfThisTurn = null);
  const values = Object.entries(globalThis.process?.env ?? {}).flatMap(([name, value = ""]) => secretsOfVariable(name, value.trim().toWellFormed())).filter((value) => value.length >= VALUE_LENGTH_MIN && !SHORT_NUMBER.test(value)).flatMap((value) => [value, encodeURIComponent(value), JSON.stringify(value).slice(1, -1)]);
  return valuesOfThisTurn = [...new Set(values)].sort((a, b) => b.length - a.length);
}
function secretsOfVariable(name, value) {
  if (isSecretName(name, true))
    return [value, value.replace(/^(?:Bearer|Basic) /, "")];
  return value.includes("@") ? [URL.parse(value)?.password ?? ""] : [];
}
var SECRET_NAME, SECRET_VARIABLE, NO_SECRET, VALUE_LENGTH_MIN = 6, SHORT_NUMBER, NAME, VARIABLE_OR_OPTION, HEADER_NAME, SHORT_OPTION, BEARER_TOKEN, NEXT_FIELD, valuesOfThisTurn = null;
var init_secrets = __esm(() => {
  SECRET_NAME = /(?:password|passwd|passphrase|secret|token|credentials?|authorization|cookie|(?:^|_)(?:pass|auth)|_pwd|(?:api|access|secret|private|signing|encryption|license|account)_?key)$/;
  SECRET_VARIABLE = /password|passwd|(?:^|_)(?:secrets?|tokens?|keys?|apikey|pass|pw|pat|salt)(?:_|$)/;
  NO_SECRET = /_(?:file|path|dir|url|uri|endpoint|id|name|user|username|prefix|header|field|type|ms|seconds|ttl)$|(?:public|partition|sort|primary|routing|cache|order|task|object|^_+)_key|idempotency|max_tokens/;
  SHORT_NUMBER = /^\d{1,9}$/;
  NAME = /(?<![\w-])([\w-]{1,64})( ?= ?|\\?["']?: ?| |\\?["'], ?)/g;
  VARIABLE_OR_OPTION = /^(?:--|[A-Z\d_]+$)/;
  HEADER_NAME = /authorization$|cookie$|^x-|^api-?key$|^private-token$/i;
  SHORT_OPTION = /\s(?:-u|--user)[ =]["']?[\w.@-]{0,100}:|\b(?:mysql|mariadb)[\w-]{0,10} [^\n]{0,200}?-p(?<=[\s"']-p)|\bsshpass -p ?|\bredis-cli [^\n]{0,200}?-a (?<=\s-a )/g;
  BEARER_TOKEN = /\b(Bearer )(?=[\w.~+/-]{0,15}\d|\S{16})[\w.~+/=-]{8,}/g;
  NEXT_FIELD = /[&;]\w{1,64}=|\\?"(?:[\]}]|,\\?")/y;
});

// src/util/redact/urls.ts
function redactUrls(text) {
  return text.replace(INVALID_URL, "…").replace(ENCODED_URL, decodeDelimiters).replace(AFTER_SCHEME, (rest) => keepingPunctuation(rest, hostOf)).replace(QUERY, (query) => keepingPunctuation(query, () => "?…")).replace(REQUEST_PATH, (_, before, path) => {
    return before + keepingPunctuation(path, (whole) => plainStartOf(whole, !NO_WEBHOOK.test(before)));
  });
}
function decodeDelimiters(encoded) {
  const decoded = encoded.replace(ENCODED_DELIMITER, (_, hex) => String.fromCharCode(parseInt(hex, 16)));
  return decoded.startsWith("://") ? decoded : encoded;
}
function keepingPunctuation(match, redact) {
  let end = match.length;
  while (end > 0 && PUNCTUATION.includes(match[end - 1]))
    end--;
  return redact(match.slice(0, end)) + match.slice(end);
}
function hostOf(afterScheme) {
  const [authority = ""] = afterScheme.split(/[/?#\\]/, 1);
  const host = authority.slice(authority.lastIndexOf("@") + 1);
  const rest = afterScheme.slice(authority.length);
  if (rest !== "" && !HOST_AND_PORT.test(host))
    return "…";
  return host + (rest.length > 1 ? "/…" : rest);
}
function plainStartOf(path, mayBeWebhook) {
  const segments = path.split("/");
  const last = segments.findLastIndex((segment) => segment !== "");
  const cut = segments.findIndex((segment, i) => !PLAIN_SEGMENT.test(segment) && !(RANDOM_ID.test(segment) && !(mayBeWebhook && i === last)));
  return cut < 0 ? path : [...segments.slice(0, cut), "…"].join("/");
}
var AFTER_SCHEME, ENCODED_URL, ENCODED_DELIMITER, HOST_AND_PORT, PUNCTUATION = ".,:;!?')}\\", QUERY, INVALID_URL, REQUEST_PATH, PLAIN_SEGMENT, RANDOM_ID, NO_WEBHOOK;
var init_urls = __esm(() => {
  AFTER_SCHEME = /(?<=[a-z\d]:(?:\/\/|\\\/\\\/))[^\s"<>`/][^\s"<>`]*/gi;
  ENCODED_URL = /(?:%(?:25)?3a(?:\/|%(?:25)?2f)|:%(?:25)?2f)[^\s"<>`]*/gi;
  ENCODED_DELIMITER = /%(?:25)?(23|2f|3a|3f|40|5b|5d)/gi;
  HOST_AND_PORT = /^(?:\[[\da-f:.]+\]|[^:]*)(?::\d*)?$/i;
  QUERY = /(?:\?[\w.%[\]-]{1,100}=|%3[Ff][\w.-]{1,100}%3[Dd])[^\s"<>`]*/g;
  INVALID_URL = /(?<=Failed to parse URL from )\S.*|(?<=^").*(?=" cannot be parsed as a URL)/g;
  REQUEST_PATH = /(\b(?:GET|HEAD|POST|PUT|PATCH|DELETE)[ :]["'`]?(?=\/)|"(?:path|url|uri|instance)\\?": ?\\?"(?=\\?\/)|requested URL (?=\/)|No static resource )([^\s"<>`?]+)/g;
  PLAIN_SEGMENT = /^(?:|[a-z]{1,15}(?:_[a-z]{1,15})?|v\d{1,2}|(?:[A-Za-z]{1,15}[-_])?\d[\d.-]{0,19})\\?$/;
  RANDOM_ID = /^(?:[\da-f]{8}-[\da-f-]{27}|[a-z]{2,4}_[A-Za-z\d]{1,40})\\?$/;
  NO_WEBHOOK = /^(?:GET|HEAD|PUT|PATCH|DELETE)/;
});

// src/util/redact/redact.ts
function redactSecrets(text) {
  const { first = [], last = [] } = Object.groupBy(secretsInEnvironment(), (it) => WORD.test(it) ? "last" : "first");
  return without(last, redactNamedSecrets(redactUrls(without(first, text))));
}
function without(secrets, text) {
  return secrets.reduce((rest, secret) => rest.replaceAll(secret, "…"), text);
}
var WORD;
var init_redact = __esm(() => {
  init_secrets();
  init_urls();
  WORD = /^[a-z]+$/i;
});

// src/util/redact/rows.ts
function redactRows(text) {
  const [statement = ""] = text.split(DRIZZLE_PARAMETERS, 1);
  return withoutKnexValues(QUOTATIONS.reduce(withoutQuotation, withoutPrismaArguments(statement)));
}
function withoutQuotation(text, [before, after]) {
  const start = before.exec(text);
  if (start === null)
    return text;
  const from = start.index + start[0].length;
  return `${text.slice(0, from)}…${fromLast(after, text.slice(from))}`;
}
function fromLast(pattern, text) {
  let at = text.length;
  for (const { index } of text.matchAll(pattern))
    at = index;
  return text.slice(at);
}
function withoutPrismaArguments(colored) {
  if (!colored.includes(PRISMA_CALL))
    return colored;
  const text = colored.replace(COLOR, "");
  const at = text.search(PRISMA_ARGUMENTS);
  if (at < 0)
    return text;
  const reason = fromLast(PRISMA_ARGUMENTS_END, text.slice(at)).replace(PRISMA_ARGUMENTS_END, "");
  return `${text.slice(0, at).trimStart()}\`${PRISMA_CALL}: ${reason || "…"}`;
}
function withoutKnexValues(text) {
  const [start, end] = [text.search(KNEX_STATEMENT), text.lastIndexOf(" - ")];
  if (start < 0 || end < start)
    return text;
  const statement = text.slice(start, end);
  const keyword = KNEX_VALUES.exec(statement);
  if (keyword === null || !/[`']/.test(statement))
    return text;
  return `${text.slice(0, start + keyword.index + keyword[0].length)}…${text.slice(end)}`;
}
var DRIZZLE_PARAMETERS, QUOTATIONS, PRISMA_CALL = " invocation", PRISMA_ARGUMENTS, PRISMA_ARGUMENTS_END, COLOR, KNEX_STATEMENT, KNEX_VALUES;
var init_rows = __esm(() => {
  DRIZZLE_PARAMETERS = /(?:\n|\\n)params: /;
  QUOTATIONS = [
    [/[Ff]ailing row contains \(/, /\)\./g],
    [/\bKey \([^\n=]{1,200}\)=\(/, /\)(?:\.| already exists| is )/g],
    [/(?:invalid input (?:syntax|value) for [\w ."\\]{1,80}|malformed \w+ literal|value out of range): \\?"/, /\\?"/g],
    [/\bvalue \\?"(?=[^"]{1,100}" is out of range)/, /\\?" is out of range/g],
    [/Duplicate entry '/, /' for key/g],
    [/[Ii]ncorrect \w{1,20} value: '/, /'(?: for |$)/g],
    [/syntax to use near '/, /' at line/g],
    [/ dup key: \{/, /\}/g],
    [/entity of type \S{1,100} matching: [{[]/, /[}\]]/g]
  ];
  PRISMA_ARGUMENTS = /` invocation(?::\n\n| in\n[^→]{1,2000}→[^\n]{1,500}\()\{\n/;
  PRISMA_ARGUMENTS_END = /\n {0,200}\}\)?\n\n/g;
  COLOR = /\x1b\[\d{1,3}m/g;
  KNEX_STATEMENT = /(?:^|: |")(?:insert|replace|update|delete|select) /i;
  KNEX_VALUES = / (?:values|set|where) /i;
});

// src/util/escape.ts
function escapeText(text) {
  return text.replace(CONTROLS, (found) => SHORT[found] ?? escapeCodeUnits(found));
}
function escapeCodeUnits(text) {
  return text.replace(/[^]/g, (unit) => `\\u${unit.charCodeAt(0).toString(16).padStart(4, "0")}`);
}
function escapedJson(value) {
  return escapeText(JSON.stringify(value));
}
function idText(id) {
  return escapeText(id) === id && !/^["\s]|\s\s|\s$/.test(id) ? id : escapedJson(id);
}
var CONTROLS, SHORT;
var init_escape = __esm(() => {
  CONTROLS = /[\p{Cc}\p{Zl}\p{Zp}\p{Bidi_Control}\p{Cs}]/gu;
  SHORT = { "\n": "\\n", "\r": "\\r", "\t": "\\t" };
});

// src/util/exact-numbers.ts
function parseKeepingDigits(text) {
  return JSON.parse(text, keepDigits);
}
function isRawNumber(value) {
  return RAW.isRawJSON(value);
}
function asDigits(value) {
  return typeof value === "bigint" ? RAW.rawJSON(String(value)) : value;
}
function keepDigits(_name, value, context) {
  if (typeof value !== "number")
    return value;
  const { source } = context;
  return source === String(value) && Math.abs(value) <= Number.MAX_SAFE_INTEGER ? value : RAW.rawJSON(source);
}
var RAW;
var init_exact_numbers = __esm(() => {
  RAW = JSON;
});

// src/util/values.ts
function shown(value) {
  if (typeof value === "string")
    return value.length <= SHOWN_MAX ? escapedJson(value) : `a text of ${value.length} characters`;
  if (typeof value === "bigint")
    return "a BigInt";
  if (typeof value === "function" || typeof value === "symbol")
    return `a ${typeof value}`;
  if (typeof value !== "object" || value === null)
    return String(value);
  if (isRawNumber(value))
    return value.rawJSON.slice(0, SHOWN_MAX);
  if (Array.isArray(value))
    return "a list";
  const kind = kindOf(value);
  if (kind === "Date" && Number.isNaN(Number(value)))
    return "an invalid Date";
  return `${/^[AEIO]/.test(kind) ? "an" : "a"} ${kind === "Object" ? "object" : kind}`;
}
function shownField(value) {
  if (Array.isArray(value))
    return `a list of ${value.length}`;
  return value === undefined ? "nothing" : shown(value);
}
function kindOf(value) {
  return Object.prototype.toString.call(value).slice("[object ".length, -1);
}
function isError(value) {
  if (typeof value !== "object" || value === null)
    return false;
  try {
    return value instanceof Error || kindOf(value) === "Error" || kindOf(value) === "DOMException";
  } catch {
    return false;
  }
}
function isJsonObject(value) {
  return kindOf(value) === "Object" && !isRawNumber(value);
}
function isObject(value) {
  return typeof value === "object" && value !== null && !Array.isArray(value);
}
function isPlainObject(value) {
  if (typeof value !== "object" || value === null)
    return false;
  const prototype = Object.getPrototypeOf(value);
  return prototype === null || Object.getPrototypeOf(prototype) === null;
}
function fieldsOf(value) {
  return isObject(value) ? value : {};
}
function parseObjectOrEmpty(text) {
  try {
    return fieldsOf(JSON.parse(text));
  } catch {
    return {};
  }
}
var SHOWN_MAX = 80;
var init_values = __esm(() => {
  init_escape();
  init_exact_numbers();
});

// src/util/errors.ts
var exports_errors = {};
__export(exports_errors, {
  ConfigurationError: () => ConfigurationError,
  NewerFormatError: () => NewerFormatError,
  RecordRefusedError: () => RecordRefusedError,
  TO_DO: () => TO_DO,
  TaskModuleError: () => TaskModuleError,
  TopicMissingError: () => TopicMissingError,
  TopicRefusedError: () => TopicRefusedError,
  VouchError: () => VouchError,
  bunAdvice: () => bunAdvice,
  causeChain: () => causeChain,
  classOf: () => classOf,
  codeOf: () => codeOf,
  describeData: () => describeData,
  describeError: () => describeError,
  describeRootCause: () => describeRootCause,
  describeSourceLocation: () => describeSourceLocation,
  directCauses: () => directCauses,
  findRootCause: () => findRootCause,
  formatStack: () => formatStack,
  listed: () => listed,
  listenError: () => listenError,
  mayBeOneRecord: () => mayBeOneRecord,
  shortened: () => shortened,
  summarizeError: () => summarizeError,
  toError: () => toError
});
function mayBeOneRecord(thrown) {
  if (!(thrown instanceof VouchError) || thrown instanceof TopicRefusedError)
    return false;
  return !thrown.retriable && thrown.code !== "closed";
}
function listed(kind, violations) {
  return `${violations.length} ${kind} error${violations.length === 1 ? "" : "s"}:
  - ${violations.join(`
  - `)}`;
}
function listenError(option, address, thrown) {
  const why = LISTEN_ERROR_TEXTS[codeOf(thrown)] ?? describeError(thrown);
  return new VouchError("configuration", `--${option} ${address} cannot be opened: ${why}`);
}
function toError(thrown) {
  try {
    if (thrown instanceof Error || isError(thrown))
      return thrown;
    const response = describeResponse(thrown);
    if (response !== null)
      return new Error(response);
  } catch {
    return new Error(NO_TEXT);
  }
  return new Error(typeof thrown === "string" ? thrown : `a non-error was thrown: ${describeData(thrown)}`);
}
function describeResponse(value) {
  const { status, url, config } = fieldsOf(value);
  const urls = isAxiosRequest(config) ? [config.url, config.baseURL] : kindOf(value) === "Response" ? [url] : null;
  if (urls === null)
    return null;
  const [known] = urls.flatMap((each) => URL.parse(String(each)) ?? []);
  return `HTTP ${String(status)}${known === undefined ? "" : ` from ${known.origin}`}`;
}
function describeData(value) {
  for (const make of [() => smallJson(value), () => redactRows(plainText(value))]) {
    try {
      const text = make();
      if (typeof text === "string")
        return redactSecrets(shortened(text, MESSAGE_LENGTH_MAX));
    } catch {}
  }
  return "something that has no text";
}
function smallJson(data) {
  let left = JSON_VALUES_MAX;
  const simplify = (value) => {
    left -= typeof value === "string" ? 1 + Math.min(value.length, STACK_LENGTH_MAX) / 100 : 1;
    if (left < 0)
      throw new RangeError(`expected at most ${JSON_VALUES_MAX} values`);
    if (isError(value) || typeof value === "string")
      return shortened(messageOf(value), STACK_LENGTH_MAX);
    if (ArrayBuffer.isView(value))
      return `${value.byteLength} bytes`;
    return typeof value === "object" && value !== null ? describeResponse(value) ?? findPlaceholder(value) ?? value : value;
  };
  return JSON.stringify(simplify(data), (_, parent) => {
    if (Array.isArray(parent))
      return Array.from(parent, simplify);
    if (!isJsonObject(parent))
      return parent;
    return Object.fromEntries(shownFieldsOf(parent).map((name) => [name, simplify(parent[name])]));
  });
}
function plainText(data) {
  if (Array.isArray(data))
    return `a list of ${data.length}`;
  return isJsonObject(data) && typeof data["message"] === "string" ? data["message"] : String(data);
}
function directCauses(error, listedMax) {
  const fields = error;
  const { errors } = fields;
  const listed2 = Array.isArray(errors) ? errors.slice(0, listedMax) : [];
  return [...CAUSE_FIELDS.map((name) => fields[name]), ...listed2].filter((each) => each !== undefined && each !== null);
}
function walkCauses(thrown) {
  const found = [];
  const isNew = (value) => !found.some((each) => each.value === value);
  const visit = (value, isFurther) => {
    found.push({ value, isFurther });
    const own = found.length;
    const error = toError(value);
    const takesData = () => LIST_CLASSES.includes(classOf(error)) || messageOf(error) === "";
    for (const inner of directCauses(error, CAUSES_MAX))
      if (found.length < CAUSES_MAX && isNew(inner) && (isError(inner) || inner === error.cause || takesData()))
        visit(inner, found.length > own);
  };
  try {
    visit(thrown, false);
  } catch {
    found.push({ value: NO_TEXT, isFurther: false });
  }
  return found;
}
function causeChain(thrown) {
  return walkCauses(thrown).map(({ value }) => value);
}
function findRootIndex(causes) {
  const end = causes.findIndex(({ isFurther }) => isFurther);
  return causes.slice(0, end < 0 ? undefined : end).findLastIndex(({ value }) => hasOwnMessage(value));
}
function messageOf(thrown) {
  try {
    const error = toError(thrown);
    const message = String(error.message);
    const isRedacted = thrown instanceof VouchError || error !== thrown && typeof thrown !== "string";
    if (isRedacted)
      return shortened(message, MESSAGE_LENGTH_MAX);
    return redactSecrets(shortened(redactRows(message), MESSAGE_LENGTH_MAX));
  } catch {
    return NO_TEXT;
  }
}
function appended(text, message, separator = ": ") {
  return text.includes(message) ? text : `${text && text + separator}${message}`;
}
function joined(causes) {
  return causes.reduce((text, { value, isFurther }) => appended(text, messageOf(value), isFurther ? "; " : ": "), "");
}
function describeError(thrown) {
  return joined(walkCauses(thrown));
}
function summarizeError(thrown, lengthMax = SUMMARY_LENGTH_MAX) {
  const causes = walkCauses(thrown);
  const whole = joined(causes);
  if (whole.length <= lengthMax)
    return copied(whole);
  const root = findRootIndex(causes);
  if (root <= 0)
    return shortened(whole, lengthMax);
  const reason = shortened(joined(causes.slice(root)), Math.floor(lengthMax * 0.7));
  const wrappers = shortened(joined(causes.slice(0, root)), lengthMax - reason.length - 2);
  return copied(appended(wrappers, reason));
}
function copied(text) {
  return JSON.parse(JSON.stringify(text));
}
function findRootCause(thrown) {
  const causes = walkCauses(thrown);
  const root = findRootIndex(causes);
  return root <= 0 ? undefined : causes[root].value;
}
function describeRootCause(thrown) {
  const cause = findRootCause(thrown);
  return cause === undefined ? undefined : `${classOf(cause)}: ${summarizeError(cause)}`;
}
function hasOwnMessage(cause) {
  try {
    return Boolean(typeof cause === "string" ? cause : cause.message);
  } catch {
    return false;
  }
}
function shortened(text, lengthMax) {
  if (text.length <= lengthMax)
    return text;
  const tail = Math.floor((lengthMax - 1) / 2);
  const start = text.slice(0, lengthMax - 1 - tail).replace(/[\ud800-\udbff]$/, "");
  return [start, text.slice(-tail).replace(/^[\udc00-\udfff]/, "")].join("…");
}
function classOf(thrown) {
  try {
    const { name, constructor } = toError(thrown);
    return shortened(String(name === "Error" ? constructor.name : name), SUMMARY_LENGTH_MAX) || "Error";
  } catch {
    return "Error";
  }
}
function formatStack(thrown) {
  try {
    const frames = isError(thrown) ? extractFrames(String(thrown.stack).slice(-MESSAGE_LENGTH_MAX)) : "";
    return frames && shortened(`${classOf(thrown)}: ${summarizeError(thrown)}${copied(frames)}`, STACK_LENGTH_MAX);
  } catch {
    return "";
  }
}
function extractFrames(stack) {
  let start = stack.lastIndexOf(`
    at `);
  if (start < 0)
    return "";
  const end = stack.indexOf(`
`, start + 1);
  for (let line = start;line > 0 && stack.startsWith(`
    at `, line); line = stack.lastIndexOf(`
`, line - 1))
    start = line;
  return stack.slice(start, end < 0 ? undefined : end);
}
function describeSourceLocation(thrown) {
  if (typeof thrown !== "object" || thrown === null)
    return "";
  const { position, stack } = thrown;
  if (typeof position?.file === "string" && position.file !== "") {
    return ` (at ${position.file}:${String(position.line)}:${String(position.column)})`;
  }
  const frames = typeof stack === "string" ? stack.split(`
`).filter((line) => /^\s+at /.test(line)) : [];
  const own = frames.find((line) => !line.includes("node_modules")) ?? "";
  const location = /(?:file:\/\/)?(\.{0,2}\/[^()]+:\d+:\d+)\)?$/.exec(own)?.[1];
  return location === undefined ? "" : ` (at ${location})`;
}
function bunAdvice(thrown) {
  const text = process.versions["bun"] === undefined ? "" : describeError(thrown);
  if (NEEDS_NODE.test(text))
    return `; this runs on Bun: if this library needs Node.js, ${IN_NODE}`;
  if (!NEEDS_COMPILER.test(text))
    return "";
  return `; if this code works after tsc, as entities that refer to each other do, give the compiled module in dist/, or ${IN_NODE}`;
}
function codeOf(thrown) {
  const { code } = Object(thrown);
  return typeof code === "string" ? code : "";
}
var TO_DO = "; to do: ", VouchError, ConfigurationError, TaskModuleError, NewerFormatError, TaskLogError, TopicMissingError, TopicRefusedError, RecordRefusedError, LISTEN_ERROR_TEXTS, NO_TEXT = "something was thrown that has no text", MESSAGE_LENGTH_MAX = 1e5, JSON_VALUES_MAX = 1000, CAUSES_MAX = 32, SUMMARY_LENGTH_MAX = 500, STACK_LENGTH_MAX = 2000, CAUSE_FIELDS, LIST_CLASSES, IN_NODE = "start the node in Node.js with runWorker (docs/tasks/application.md#a-worker-process)", NEEDS_COMPILER, NEEDS_NODE;
var init_errors = __esm(() => {
  init_data();
  init_redact();
  init_rows();
  init_values();
  VouchError = class VouchError extends Error {
    code;
    retriable;
    constructor(code, message, options = {}) {
      super(message, options.cause === undefined ? undefined : { cause: options.cause });
      this.name = "VouchError";
      this.code = code;
      this.retriable = options.retriable ?? code === "unavailable";
    }
  };
  ConfigurationError = class ConfigurationError extends VouchError {
    violations;
    constructor(violations) {
      super("configuration", listed("configuration", violations));
      this.name = "ConfigurationError";
      this.violations = violations;
    }
  };
  TaskModuleError = class TaskModuleError extends VouchError {
    violations;
    constructor(violations, options = {}) {
      super("task-module", listed("task module", violations), options);
      this.name = "TaskModuleError";
      this.violations = violations;
    }
  };
  NewerFormatError = class NewerFormatError extends VouchError {
    constructor(what, found, known, code = "protocol") {
      super(code, `${what} was written by a newer Vouch (expected format ${known} or older, got ${found}). It is left as it is. ` + "Run the newer version: there is no way back from an upgrade");
    }
  };
  TaskLogError = class TaskLogError extends VouchError {
    constructor(message, options = {}) {
      super("task-log", message, options);
    }
  };
  TopicMissingError = class TopicMissingError extends TaskLogError {
  };
  TopicRefusedError = class TopicRefusedError extends TaskLogError {
  };
  RecordRefusedError = class RecordRefusedError extends TaskLogError {
  };
  LISTEN_ERROR_TEXTS = {
    EADDRINUSE: "another process has this port; choose another one, or port 0 for any that is free",
    EADDRNOTAVAIL: "this machine has no such address",
    EACCES: "this user may not open this port"
  };
  CAUSE_FIELDS = ["cause", "suppressed", "error", "originalError", "original", "driverError"];
  LIST_CLASSES = ["AggregateError", "SuppressedError"];
  NEEDS_COMPILER = /Cannot access '[A-Z]\w*' before initialization|Export named '.*' not found in module '.*ts'/;
  NEEDS_NODE = /not (yet )?(supported|implemented) in Bun|NODE_MODULE_VERSION|undefined symbol|better_sqlite3\.node/;
});

// src/tasks/definition/define.ts
function defineTasks(definition) {
  return definition;
}

// src/core/collections/recent-map.ts
class RecentMap {
  #sizeMax;
  #size = 0;
  #olderSize = 0;
  #newer = new Map;
  #older = new Map;
  constructor(sizeMax) {
    this.#sizeMax = sizeMax;
  }
  get(key) {
    return this.#newer.get(key) ?? this.#older.get(key);
  }
  entries() {
    return [...this.#older, ...this.#newer];
  }
  get oldestKey() {
    return (this.#older.size > 0 ? this.#older : this.#newer).keys().next().value;
  }
  set(key, value, size = 1) {
    if (this.#size + size > this.#sizeMax / 2 && this.#size > 0) {
      this.#older = this.#newer;
      this.#newer = new Map;
      this.#olderSize = this.#size;
      this.#size = 0;
    }
    this.#newer.set(key, value);
    this.#size += size;
  }
  resize(sizeMax) {
    this.#sizeMax = sizeMax;
    if (this.#size + this.#olderSize > sizeMax)
      this.clear();
  }
  clear() {
    this.#newer = new Map;
    this.#older = new Map;
    this.#size = 0;
    this.#olderSize = 0;
  }
}

// src/tasks/errors/retry-after.ts
function clampPauseMs(ms) {
  return typeof ms === "number" && ms >= 0 ? Math.min(Math.ceil(ms), PAUSE_MAX_MS) : null;
}
function parseRetryAfter(headers) {
  const text = readHeader(headers, "retry-after");
  if (SECONDS.test(text))
    return clampPauseMs(Number(text) * 1000);
  const now = parseHttpDate(readHeader(headers, "date")) || Date.now();
  return clampPauseMs(Math.max(0, parseHttpDate(text) - now));
}
function parseHttpDate(text) {
  if (!HTTP_DATE.test(text))
    return Number.NaN;
  return Date.parse(text.endsWith("GMT") ? text : `${text} GMT`);
}
function readHeader(headers, name) {
  if (typeof headers !== "object" || headers === null)
    return "";
  try {
    const value = "get" in headers && typeof headers.get === "function" ? headers.get(name) : Object.entries(headers).find(([key]) => key.toLowerCase() === name)?.[1];
    const first = Array.isArray(value) ? value[0] : value;
    return typeof first === "string" || typeof first === "number" ? String(first).trim() : "";
  } catch {
    return "";
  }
}
var PAUSE_MAX_MS = 86400000, SECONDS, HTTP_DATE;
var init_retry_after = __esm(() => {
  SECONDS = /^\d+(?:\.\d+)?$/;
  HTTP_DATE = /^[A-Z][a-z]{2,8},? [\w -]{6,11} \d\d:\d\d:\d\d (?:GMT|\d{4})$/;
});

// src/tasks/errors/rate-limit-errors.ts
function readRateLimitMs(error) {
  const { name, code, message, statusCode, body, retryAfter, parameters } = error;
  if (code === "slack_webapi_rate_limited_error")
    return fromSeconds(retryAfter);
  if (code === "slack_webhook_http_error" && statusCode === 429 && typeof body === "string")
    return fromSeconds(parseObjectOrEmpty(body)["retry_after"]);
  if ([code, error.error_code, error.errorCode].includes(429) && parameters?.retry_after !== undefined)
    return fromSeconds(parameters.retry_after);
  if (typeof name === "string" && name.startsWith("RateLimitError["))
    return clampPauseMs(retryAfter) ?? 0;
  const seconds = typeof message === "string" ? SLACK_MESSAGE.exec(message)?.[1] : undefined;
  return seconds === undefined ? null : fromSeconds(seconds);
}
function fromSeconds(seconds) {
  return clampPauseMs(Number(seconds) * 1000) ?? 0;
}
var SLACK_MESSAGE;
var init_rate_limit_errors = __esm(() => {
  init_values();
  init_retry_after();
  SLACK_MESSAGE = /^(?:A request error occurred: )?A rate limit was exceeded \(url: \S+, retry-after: (\d+)\)$/;
});

// src/tasks/errors/ambiguous-errors.ts
function mayHaveLostResponse(error, chain, refusal, isRejected = false) {
  const status = findHttpStatus(error);
  if (status === refusal?.status)
    return false;
  if (isAmbiguousStatus(status))
    return true;
  if (failedToConnect(error, chain))
    return false;
  const labels = errorLabels(error);
  if (labels.some((label) => REACHED.test(label)))
    return true;
  if (isRejected)
    return isBroken(error);
  const message = typeof error.message === "string" ? error.message : "";
  const own = error.cause === undefined ? message : message.replace(PARAMETERS, "");
  const text = refusal === null ? own : withoutQuotedRefusal(own, chain).replace(REFUSAL_IN_WORDS[refusal.status], "");
  const rest = text.replace(UNREACHED_IN_WORDS, "");
  if (SOCKET_CODE_IN_WORDS.test(rest))
    return true;
  if (rest !== text || labels.some((label) => UNREACHED.test(label)))
    return false;
  if (isBroken(error) || labels.some((label) => UNUSABLE.test(label)))
    return true;
  if (isBadRedirect(error, chain))
    return true;
  if (error.name === "SyntaxError" && text.includes("JSON"))
    return true;
  if (error.name === "TypeError" && text.includes(".json()"))
    return true;
  if (error.name === "TypeError" && NO_NUMBER.test(text))
    return true;
  return [text, ...labels].some(suggestsLostResponse);
}
function isBadRedirect(error, chain) {
  if (!chain.some(({ message, cause }) => message === "fetch failed" && cause === error))
    return false;
  return error.code === "ERR_INVALID_URL" || /^(?:URL scheme must|cross origin not)/.test(String(error.message));
}
function suggestsLostResponse(text) {
  const words = asWords(text);
  return LOST_IN_WORDS.some((pattern) => pattern.test(words));
}
function withoutQuotedRefusal(text, chain) {
  const quote = chain.find((other) => parseRefusal(other) !== null)?.message;
  return typeof quote === "string" && suggestsLostResponse(quote) ? text.replace(quote, "") : text;
}
function isBodyOfDefiniteResponse(error, inner) {
  const isData = typeof inner === "string" || isPlainObject(inner);
  return isData && hasResponse(error) && (isHttpRejection(error) || parseRefusal(error) !== null);
}
function isRejection(error) {
  const { name, code, errno, sqlState, responseCode } = error;
  if (errorLabels(error).some((label) => REJECTED.test(label)))
    return true;
  if (sqlState !== undefined)
    return MYSQL_REJECTED.has(errno);
  if (name === "MongoServerError")
    return MONGO_REJECTED.has(code);
  if (code === "EENVELOPE" || code === "EMESSAGE" || code === "EAUTH")
    return Number(responseCode) >= 400;
  if (isGrpc(error))
    return GRPC_REJECTED.has(code);
  return hasResponse(error) && isHttpRejection(error);
}
function hasResponse(error) {
  const { response, headers, $metadata } = error;
  if ((response?.status ?? response?.headers ?? headers ?? $metadata) !== undefined)
    return true;
  return errorLabels(error).some((label) => IMPLIES_RESPONSE.test(label));
}
function isHttpRejection(error) {
  const status = findHttpStatus(error) ?? 0;
  return status >= 400 && status < 424 && status !== 408 && status !== 409 && !wasRedirected(error.response ?? error);
}
function isServerFailure(error) {
  if (isConnectCall(error) || isBroken(error) || isFailingStatus(findHttpStatus(error)))
    return true;
  return errorLabels(error).some((label) => UNREACHED.test(label));
}
function isOutage(error) {
  const labels = errorLabels(error);
  if (labels.some((label) => OVERLOADED.test(label)))
    return true;
  const status = findHttpStatus(error);
  if (status !== null && status >= 400 && status < 600)
    return OUTAGE_STATUSES.has(status);
  if (isGrpc(error))
    return GRPC_OUTAGE_CODES.has(error.code);
  return isServerFailure(error) && !labels.some((label) => BAD_RESPONSE.test(label));
}
function parseRefusal(error) {
  const status = findHttpStatus(error);
  if (status !== 429 && status !== 503)
    return null;
  const responseFields = error.response ?? error.$response ?? error;
  if (wasRedirected(responseFields))
    return null;
  const retryAfterMs = parseRetryAfter(responseFields.headers ?? error.headers) ?? readRateLimitMs(error);
  return status === 503 && retryAfterMs === null ? null : { status, retryAfterMs: retryAfterMs ?? 0 };
}
function wasRedirected({ redirected, redirectUrls, request }) {
  return redirected === true || Number(redirectUrls?.length) > 0 || request?.["_redirectable"]?.["_isRedirect"] === true;
}
function findHttpStatus(error) {
  const { status, statusCode, httpStatus, response, $metadata } = error;
  const found = [response?.status, response?.statusCode, $metadata?.httpStatusCode, status, statusCode, httpStatus];
  const code = found.find((each) => Number.isInteger(each) || typeof each === "string" && /^\d{3}$/.test(each));
  return code === undefined ? statusInCode(error) : Number(code);
}
function statusInCode(error) {
  if (readRateLimitMs(error) !== null)
    return 429;
  const { code, response = error.headers } = error;
  if (typeof response !== "object" || response === null)
    return null;
  return typeof code === "number" && code >= 300 && code < 600 ? code : null;
}
function failedToConnect(error, chain) {
  if (error.syscall !== undefined || error.code === undefined)
    return isConnectCall(error);
  return chain.some((other) => other.code === error.code && isConnectCall(other));
}
function isConnectCall({ syscall }) {
  return syscall === "connect" || syscall === "getaddrinfo";
}
function isBroken(error) {
  if (error.name === "S3Error" && S3_CODES.has(error.code))
    return true;
  return isGrpc(error) && GRPC_AMBIGUOUS_CODES.has(error.code) || errorLabels(error).some((label) => BROKEN.test(label));
}
function isGrpc({ code, metadata, details }) {
  return typeof code === "number" && code <= 16 && (metadata !== undefined || details !== undefined);
}
function errorLabels(error) {
  const { code, errno, sqlState, name, type } = error;
  return [code, errno, sqlState, name, type, error.constructor?.name].filter((label) => typeof label === "string");
}
function asWords(text) {
  return text.replace(/(?<=[a-z])(?=[A-Z])|_/g, " ");
}
function isFailingStatus(status) {
  return status !== null && (status >= 499 || status === 408 || status === 429) && status < 600;
}
function isAmbiguousStatus(status) {
  if (status === null || status === 307 || status === 308)
    return false;
  return status >= 200 && status < 400 || isFailingStatus(status);
}
function anyOf(...patterns) {
  return new RegExp(`^(?:${patterns.map((each) => typeof each === "string" ? each : each.source).join("|")})$`);
}
var SOCKET_CODES, BROKEN, UNUSABLE, UNREACHED, REACHED, REJECTED, MYSQL_REJECTED, MONGO_REJECTED, GRPC_REJECTED, OVERLOADED, BAD_RESPONSE, OUTAGE_STATUSES, GRPC_OUTAGE_CODES, GRPC_AMBIGUOUS_CODES, S3_CODES, UNREACHED_IN_WORDS, SOCKET_CODE_IN_WORDS, LOST_IN_WORDS, PARAMETERS, NO_NUMBER, IMPLIES_RESPONSE, REFUSAL_IN_WORDS;
var init_ambiguous_errors = __esm(() => {
  init_values();
  init_rate_limit_errors();
  init_retry_after();
  SOCKET_CODES = [
    "ECONNRESET",
    "ECONNABORTED",
    "EPIPE",
    "ETIMEDOUT",
    "EHOSTUNREACH",
    "EHOSTDOWN",
    "ENETUNREACH",
    "ENETDOWN",
    "ENETRESET",
    "ENOTCONN"
  ];
  BROKEN = anyOf(...SOCKET_CODES, /\w*(?:Timeout|TimedOut)(?:Error|Exception)|E(?:SOCKET)?TIMED?OUT|AbortError|ABORT_ERR|ERR_CANCELED/, /ERR_(?:NETWORK|HTTP2_(?:STREAM_|SESSION_)?ERROR|HTTP2_GOAWAY_SESSION|STREAM_PREMATURE_CLOSE|SOCKET_(?:CLOSED|TIMEOUT))/, /ERR_BAD_RESPONSE|HPE_\w+|ERR_SSL_\w*(?:BAD_RECORD_MAC|UNEXPECTED_EOF\w*)/, /UND_ERR_(?:SOCKET|INFO|HEADERS_(?:TIMEOUT|OVERFLOW)|BODY_TIMEOUT|ABORTED|DESTROYED|RES_\w+)|HTTPParserError/, /EPROTO|Malformed_HTTP_Response|InvalidHTTPResponse|ZlibError|(?:Brotli|Zstd)DecompressionError|TooManyRedirects/, /ERR_(?:POSTGRES|MYSQL|REDIS)_(?:CONNECTION_CLOSED|\w+_TIMEOUT|INVALID_RESPONSE\w*|UNEXPECTED_(?:MESSAGE|PACKET))/, /0800[0367]|08S01|40003|57P0[12]|70100/, /PROTOCOL_(?:CONNECTION_LOST|SEQUENCE_TIMEOUT)|CONNECTION_(?:CLOSED|ENDED|DESTROYED)|P1008|P1017/, /Mongo(?:Network|ServerSelection|WriteConcern)Error|MaxRetriesPerRequestError/, /KafkaJSConnection(?:Closed)?Error|REQUEST_TIMED_OUT|NETWORK_EXCEPTION|NOT_ENOUGH_REPLICAS_AFTER_APPEND/, /ESOCKET|ECONNECTION|StripeConnectionError|StripeAPIError/);
  UNUSABLE = anyOf(/Z_(?:DATA|BUF)_ERROR|ERR__ERROR_\w+|ZSTD_error_\w+/, /ERR_BODY_PARSE_FAILURE|invalid-json/, /ERR_(?:FR_)?TOO_MANY_REDIRECTS|UnexpectedRedirect/, /ERR_FR_REDIRECTION_FAILURE|RedirectURL(?:Invalid|TooLong)|InvalidRedirectURL|UnsupportedRedirectProtocol/);
  UNREACHED = anyOf(/ECONNREFUSED|ENOTFOUND|EAI_AGAIN|UND_ERR_CONNECT_TIMEOUT|ERR_(?:POSTGRES|MYSQL)_CONNECTION_REFUSED/, /ConnectionRefused|FailedToOpenSocket|CONNECT_TIMEOUT|0800[14]|57P03|P1001/);
  REACHED = anyOf(/ECONNRESET|EPIPE|PROTOCOL_CONNECTION_LOST|57P0[12]|08S01/);
  REJECTED = anyOf(/(?:2[1278][0P]|23[05P]|42[05-9PS])[\dA-Z]{2}|(?:0A|26|3D|3F|44|45)000|P000\d/, /25006|25P02|4000[012]|40P01|53[1-4]00|5[45][0P]\d\d|57014/, /SQLITE_(?:CONSTRAINT|BUSY|LOCKED|READONLY|MISMATCH|TOOBIG)\w*/, /P20(?:0\d|1[1-9]|2[0-35]|34)/);
  MYSQL_REJECTED = new Set([1205, 1265, 1364, 1366, 3819]);
  MONGO_REJECTED = new Set([121, 11000]);
  GRPC_REJECTED = new Set([3, 5, 6, 7, 9, 11, 12, 16]);
  OVERLOADED = anyOf(/Throttling(?:Exception)?|RequestLimitExceeded|ProvisionedThroughputExceededException/, /53300|ER_CON_COUNT_ERROR/);
  BAD_RESPONSE = anyOf(/ZlibError|\w+DecompressionError|TooManyRedirects|StripeAPIError|InternalError/);
  OUTAGE_STATUSES = new Set([408, 429, 502, 503, 504, 521, 522, 523, 524, 529]);
  GRPC_OUTAGE_CODES = new Set([4, 14]);
  GRPC_AMBIGUOUS_CODES = new Set([1, 2, 4, 13, 14, 15]);
  S3_CODES = new Set(["InternalError", "ServiceUnavailable", "SlowDown", "RequestTimeout"]);
  UNREACHED_IN_WORDS = new RegExp(`\\b(?:connect (?:${SOCKET_CODES.join("|")})|getaddrinfo E[A-Z_]+|ECONNREFUSED|ENOTFOUND|EAI_AGAIN)\\b`, "g");
  SOCKET_CODE_IN_WORDS = new RegExp(`\\b(?:${SOCKET_CODES.join("|")}|ESOCKETTIMEDOUT)\\b`);
  LOST_IN_WORDS = [
    /\btim(?:e[ds]?|ing)[ -]?outs?\b|\bdeadline\b.{0,20}\bexceeded\b|\btook too long\b|\bcontext cancell?ed\b/i,
    /\b(?:connection|socket|stream|request|session|channel)\b.{0,40}\b(?:closed|lost|reset|terminated|ended|aborted|broken?|dropped|killed|destroyed|cancell?ed|hang ?up|unexpectedly)\b/i,
    /\b(?:closed|lost|reset|terminat\w+|aborted|broken|dropped)\b.{0,12}\b(?:connection|socket|stream|pipe)\b/i,
    /\b(?:other side closed|premature close|gone away|unexpected EOF|EOF$|disconnect(?:ed)?|network error|operation was (?:aborted|cancell?ed))\b/i,
    /\bno (?:answer|response|reply)\b|\b(?:did not|didn't) (?:answer|respond|reply)\b/i,
    /^(?:\w*\s?Error: )?(?:aborted|terminated|redirect count exceeded|unexpected redirect|unknown RESP type.*)$/i,
    /\bnot queryable\b|\balready (?:released|committed)\b|\b(?:cannot|could not|fail\w*)\b.{0,12}\broll(?:ed)? ?back\b|\brollback failed\b/i,
    /\b(?:http|status|code|respon\w+|answer\w*|return\w*|said|got)\b\D{0,24}\b(?:5\d\d|30[123]|408|429)\b/i,
    /(?:^|\b(?:fail\w*|error)(?: with)?\W{1,3})(?:5\d\d|30[123]|408|429)\b(?![.,]\d)/i,
    /\b(?:Internal Server Error|Bad Gateway|Service (?:Temporarily )?Unavailable|Too Many Requests)\b/i,
    /\binvalid response\b.{0,30}\bupstream\b|\bupstream\b.{0,24}\bunavailable\b/i
  ];
  PARAMETERS = /\nparams: .*/s;
  NO_NUMBER = /\bBigInt\b|\.to(?:Fixed|Precision|Exponential) is not a function/;
  IMPLIES_RESPONSE = anyOf(/RestException|TwilioServiceException/);
  REFUSAL_IN_WORDS = {
    429: /\b429\b|Too Many Requests/gi,
    503: /\b503\b|Service (?:Temporarily )?Unavailable/gi
  };
});

// src/tasks/errors/hidden-causes.ts
function hiddenCauses({ code, details, context }) {
  if (isError(context) || kindOf(context) === "Response")
    return [context];
  const found = code === "" && typeof details === "string" ? CAUSE_IN_DETAILS.exec(details) : null;
  return found === null ? [] : [{ name: found[1], message: found[2], code: found[3] }];
}
function hidesItsReason(error) {
  const { name, message, code } = error;
  if (typeof message !== "string" || code)
    return false;
  if (FETCH_FAILED.test(message))
    return true;
  return (name === "PostgrestError" || isPlainObject(error)) && GATEWAY_BODY.test(message);
}
var CAUSE_IN_DETAILS, FETCH_FAILED, GATEWAY_BODY;
var init_hidden_causes = __esm(() => {
  init_values();
  CAUSE_IN_DETAILS = /^Caused by: (\w+): (.*?)(?: \((\w+)\))?$/m;
  FETCH_FAILED = /(?:^|: )fetch failed$/;
  GATEWAY_BODY = /^\s*(?:<|$)/;
});

// src/tasks/errors/outcome-errors.ts
var exports_outcome_errors = {};
__export(exports_outcome_errors, {
  BATCH_FAILED: () => BATCH_FAILED,
  FailedForGood: () => FailedForGood,
  NothingHappened: () => NothingHappened,
  OUTAGE: () => OUTAGE,
  OutcomeUnknown: () => OutcomeUnknown,
  Snooze: () => Snooze,
  classifyThrown: () => classifyThrown,
  findServiceFailure: () => findServiceFailure,
  flagAsReturned: () => flagAsReturned,
  flagAsUncounted: () => flagAsUncounted,
  isFailedForGood: () => isFailedForGood,
  isNotStarted: () => isNotStarted,
  isNothingHappened: () => isNothingHappened,
  isReturned: () => isReturned,
  isShared: () => isShared,
  isTemporaryFailure: () => isTemporaryFailure,
  isUncounted: () => isUncounted,
  judgeThrown: () => judgeThrown,
  judgedError: () => judgedError,
  notStarted: () => notStarted,
  readOutcomeMarker: () => readOutcomeMarker,
  refusalAdvice: () => refusalAdvice,
  refusedInDoubt: () => refusedInDoubt,
  sharedFailure: () => sharedFailure,
  snoozeMsOf: () => snoozeMsOf,
  snoozedInDoubt: () => snoozedInDoubt,
  waitsInDoubt: () => waitsInDoubt
});
function snoozeMsOf(thrown) {
  return JUDGED.get(thrown)?.snoozeMs ?? orNull(() => thrown[SNOOZE] ? thrown.ms : null);
}
function sharedFailure(error) {
  return Object.assign(error, { [SHARED]: true });
}
function notStarted(error) {
  return Object.assign(error, { [NOT_STARTED]: true });
}
function flagAsUncounted(error) {
  return Object.assign(error, { [UNCOUNTED]: true });
}
function snoozedInDoubt(error, ms) {
  return Object.assign(error, { [SNOOZE]: true, ms });
}
function refusedInDoubt(error, retryAfterMs) {
  return Object.assign(error, { [RETRY_AFTER]: retryAfterMs });
}
function flagAsReturned(error) {
  return Object.assign(error, { [RETURNED]: true });
}
function waitsInDoubt(thrown) {
  return readOutcomeMarker(thrown) === "unknown" && ((SNOOZE in thrown) || (RETRY_AFTER in thrown));
}
function judgeThrown(thrown, mayHaveActed) {
  return {
    end: classifyThrown(thrown, mayHaveActed),
    serviceFailure: findServiceFailure(thrown),
    isTemporaryFailure: isTemporaryFailure(thrown),
    isNothingHappened: isNothingHappened(thrown),
    isShared: isShared(thrown),
    isNotStarted: isNotStarted(thrown),
    isUncounted: isUncounted(thrown),
    isReturned: isReturned(thrown),
    hasRefusal: hasRefusal(thrown),
    snoozeMs: snoozeMsOf(thrown)
  };
}
function judgedError(error, judgement) {
  JUDGED.set(error, judgement);
  return error;
}
function classifyThrown(thrown, mayHaveActed) {
  const judged = JUDGED.get(thrown);
  if (judged !== undefined)
    return judged.end;
  const found = collectErrors(thrown);
  const ownMarker = readOutcomeMarker(thrown);
  if (ownMarker === "failed" || ownMarker === "failed-for-good")
    return ownMarker;
  return mayHaveActed || holdsForAny(found, isOutcomeUnknown) ? "threw" : "failed";
}
function findServiceFailure(thrown) {
  const judged = JUDGED.get(thrown);
  if (judged !== undefined)
    return judged.serviceFailure;
  const ownMarker = readOutcomeMarker(thrown);
  if (ownMarker === "failed-for-good")
    return null;
  const retryAfterMs = orNull(() => thrown[RETRY_AFTER]);
  if (ownMarker === "unknown" && retryAfterMs !== null)
    return { retryAfterMs };
  const found = collectErrors(thrown);
  const refusal = findLongestRefusal(found);
  const asked = ownMarker === "failed" ? orNull(() => thrown.retryAfterMs) : null;
  if (asked !== null)
    return { retryAfterMs: clampPauseMs(asked) ?? refusal?.retryAfterMs ?? 0 };
  if (refusal !== null && (ownMarker === "failed" || !holdsForAny(found, isOutcomeUnknown)))
    return { retryAfterMs: refusal.retryAfterMs };
  return holdsForAny(found, isOutage) ? OUTAGE : null;
}
function isNothingHappened(thrown) {
  return JUDGED.get(thrown)?.isNothingHappened ?? readOutcomeMarker(thrown) === "failed";
}
function isShared(thrown) {
  return JUDGED.get(thrown)?.isShared ?? orNull(() => SHARED in Object(thrown)) === true;
}
function isNotStarted(thrown) {
  return JUDGED.get(thrown)?.isNotStarted ?? orNull(() => NOT_STARTED in Object(thrown)) === true;
}
function isUncounted(thrown) {
  return JUDGED.get(thrown)?.isUncounted ?? orNull(() => UNCOUNTED in Object(thrown)) === true;
}
function isReturned(thrown) {
  return JUDGED.get(thrown)?.isReturned ?? orNull(() => RETURNED in Object(thrown)) === true;
}
function hasRefusal(thrown) {
  return JUDGED.get(thrown)?.hasRefusal ?? findLongestRefusal(collectErrors(thrown)) !== null;
}
function refusalAdvice(thrown) {
  if (!hasRefusal(thrown) || describeError(thrown).includes(BATCH_FAILED))
    return "";
  return "; if a refusal means no effect, throw NothingHappened, and set limits below the quota";
}
function isFailedForGood(thrown) {
  return (JUDGED.get(thrown)?.end ?? readOutcomeMarker(thrown)) === "failed-for-good";
}
function isOutcomeUnknown(error, chain) {
  if (readOutcomeMarker(error) === "unknown")
    return true;
  const inside = collectErrors(error);
  if (inside.length === 1 && hidesItsReason(error))
    return true;
  return mayHaveLostResponse(error, chain, findLongestRefusal(inside), holdsForAny(inside, isRejection));
}
function findLongestRefusal(errors) {
  const refusals = errors.flatMap((error) => orNull(() => parseRefusal(error)) ?? []);
  return refusals.sort((a, b) => b.retryAfterMs - a.retryAfterMs)[0] ?? null;
}
function isTemporaryFailure(thrown) {
  if (readOutcomeMarker(thrown) === "failed")
    return true;
  return JUDGED.get(thrown)?.isTemporaryFailure ?? holdsForAny(collectErrors(thrown), isServerFailure);
}
function holdsForAny(errors, holds) {
  return errors.some((error) => orNull(() => holds(error, errors)) === true);
}
function orNull(read) {
  try {
    return read() ?? null;
  } catch {
    return null;
  }
}
function collectErrors(thrown) {
  const found = [];
  const left = [thrown];
  try {
    for (let at = 0;at < left.length && found.length < ERRORS_MAX; at++) {
      const next = left[at];
      const error = typeof next === "string" || typeof next === "number" ? new Error(String(next)) : next;
      if (typeof error !== "object" || error === null || found.includes(error))
        continue;
      found.push(error);
      const inner = [...directCauses(error, ERRORS_MAX), ...hiddenCauses(error)];
      left.push(...inner.filter((each) => orNull(() => isBodyOfDefiniteResponse(error, each)) !== true));
    }
  } catch {}
  return found;
}
function readOutcomeMarker(error) {
  const marker = orNull(() => error?.[OUTCOME_MARKER]);
  return marker === "failed" || marker === "unknown" || marker === "failed-for-good" ? marker : null;
}
var OUTCOME_MARKER, SNOOZE, SHARED, NOT_STARTED, UNCOUNTED, RETURNED, RETRY_AFTER, NothingHappened, OutcomeUnknown, FailedForGood, SNOOZE_MS_MAX = 3155760000000, Snooze, JUDGED, ERRORS_MAX = 64, OUTAGE, BATCH_FAILED = "its batch has failed, and some of its tasks may have had their effect";
var init_outcome_errors = __esm(() => {
  init_errors();
  init_ambiguous_errors();
  init_hidden_causes();
  init_retry_after();
  OUTCOME_MARKER = Symbol.for("vouch.outcome");
  SNOOZE = Symbol.for("vouch.snooze");
  SHARED = Symbol.for("vouch.shared");
  NOT_STARTED = Symbol.for("vouch.not-started");
  UNCOUNTED = Symbol.for("vouch.free-repeat");
  RETURNED = Symbol.for("vouch.returned");
  RETRY_AFTER = Symbol.for("vouch.retry-after");
  NothingHappened = class NothingHappened extends Error {
    name = "NothingHappened";
    [OUTCOME_MARKER] = "failed";
    retryAfterMs;
    constructor(message, options) {
      super(message, options);
      this.retryAfterMs = options?.retryAfterMs;
    }
  };
  OutcomeUnknown = class OutcomeUnknown extends Error {
    name = "OutcomeUnknown";
    [OUTCOME_MARKER] = "unknown";
  };
  FailedForGood = class FailedForGood extends Error {
    name = "FailedForGood";
    [OUTCOME_MARKER] = "failed-for-good";
  };
  Snooze = class Snooze extends Error {
    name = "Snooze";
    [OUTCOME_MARKER] = "failed";
    [SNOOZE] = true;
    ms;
    constructor(ms) {
      if (!Number.isFinite(ms) || ms > SNOOZE_MS_MAX) {
        const got = typeof ms === "number" ? ms : `a value of type ${typeof ms}`;
        throw new TypeError(`Snooze: expected a number of milliseconds up to ${SNOOZE_MS_MAX}, got ${got}`);
      }
      super(`not ready for another ${ms} ms`);
      this.ms = Math.max(0, Math.ceil(ms));
    }
  };
  JUDGED = new WeakMap;
  OUTAGE = { retryAfterMs: null };
});

// src/tasks/errors/return-value.ts
function errorForReturnValue(returned, hasCheck) {
  if (typeof returned !== "object" || returned === null)
    return null;
  if (isError(returned) && readOutcomeMarker(returned) !== null)
    return returned;
  const status = findFailedStatus(returned);
  if (status !== null && !isError(returned)) {
    const message = `the handler returned an HTTP response with status ${status}, which counts as an error`;
    return new ResponseNotOk(message, status, returned);
  }
  const failure = findReturnedFailure(returned);
  return failure === null ? null : toUnknownOutcome(failure, hasCheck);
}
function countsAsThrown(returned) {
  if (typeof returned !== "object" || returned === null)
    return false;
  return isError(returned) && readOutcomeMarker(returned) !== null || findFailedStatus(returned) !== null;
}
function isSettledResult(value) {
  if (typeof value !== "object" || value === null || !("status" in value))
    return false;
  const fits = value.status === "fulfilled" ? "value" in value : value.status === "rejected" && "reason" in value;
  return fits && Object.keys(value).length === 2;
}
function findFailedStatus(returned) {
  try {
    const status = "headers" in returned ? findHttpStatus(returned) : null;
    return status !== null && (status < 200 || status >= 300) ? status : null;
  } catch {
    return null;
  }
}
function findReturnedFailure(returned) {
  try {
    return findFailure(returned, DEPTH_MAX, false);
  } catch {
    return null;
  }
}
function findFailure(value, depth, mayBeRow) {
  if (typeof value !== "object" || value === null)
    return null;
  const isPlain = isPlainObject(value);
  if (!isPlain && isError(value))
    return { shape: "an error", cause: value };
  if (isSettledResult(value))
    return value.status === "rejected" ? { shape: "a rejected result", cause: toCause(value.reason) } : findFailure(value.value, depth, mayBeRow);
  const failure = findOwnFailure(value, mayBeRow);
  if (failure !== null || depth === 0)
    return failure;
  if (Array.isArray(value))
    return findInList(value, depth - 1);
  if (!isPlain)
    return findFailure(value.value, depth - 1, mayBeRow);
  for (const key in value) {
    const inner = findFailure(value[key], depth - 1, mayBeRow);
    if (inner !== null)
      return inner;
  }
  return null;
}
function findInList(items, depth) {
  for (let index = 0;index < items.length; index++) {
    const failure = findFailure(items[index], index < OPENED_ITEMS_MAX ? depth : 0, true);
    if (failure !== null)
      return failure;
  }
  return null;
}
function findOwnFailure(value, mayBeRow) {
  const { error, ok, success, response } = value;
  const refused = findFailedResponse(value);
  if (refused !== null)
    return refused;
  const hasError = Boolean(error) && typeof error !== "function";
  const saysFailed = hasError || ok === false || success === false;
  if (!saysFailed || mayBeRow && !isError(error) && !hasOnlyResultFields(value))
    return findFailedResponse(response);
  if (hasError)
    return { shape: "{ error }", cause: toCause(error) };
  return { shape: ok === false ? "{ ok: false }" : "{ success: false }" };
}
function findFailedResponse(value) {
  if (!isObject(value) || typeof value["headers"]?.get !== "function")
    return null;
  const status = findFailedStatus(value);
  if (status === null)
    return null;
  return { shape: "a result with a failed response", cause: new ResponseNotOk(`HTTP ${status}`, status, value) };
}
function hasOnlyResultFields(value) {
  for (const key in value)
    if (!RESULT_FIELDS.has(key))
      return false;
  return "data" in value || "ok" in value || "success" in value;
}
function toCause(error) {
  if (isError(error))
    return error;
  const cause = new Error(typeof error === "string" ? error : describeData(error));
  return isObject(error) ? Object.assign(cause, error) : cause;
}
function toUnknownOutcome({ shape, cause }, hasCheck) {
  const message = `the handler returned ${shape}; return nothing after a success, and throw after a failure`;
  const error = new OutcomeUnknown(message, cause && { cause });
  const retryAfterMs = hasCheck ? findServiceFailure(cause)?.retryAfterMs ?? null : null;
  return flagAsReturned(retryAfterMs === null ? error : refusedInDoubt(error, retryAfterMs));
}
var ResponseNotOk, DEPTH_MAX = 2, OPENED_ITEMS_MAX = 1000, RESULT_FIELDS;
var init_return_value = __esm(() => {
  init_errors();
  init_values();
  init_ambiguous_errors();
  init_outcome_errors();
  ResponseNotOk = class ResponseNotOk extends Error {
    name = "ResponseNotOk";
    status;
    response;
    constructor(message, status, response) {
      super(message);
      this.status = status;
      this.response = response;
    }
  };
  RESULT_FIELDS = new Set("data error errors ok success status statusText statusCode code error_code message description count headers".split(" "));
});

// src/tasks/batches/batch-runs.ts
function inContextOf({ context }, work) {
  return context.runInContext === undefined ? work() : context.runInContext(work);
}
function rejectAll(runs, newError) {
  const shared = sharedFailure(newError());
  for (const run of runs)
    run.reject(run === runs[0] ? newError() : shared);
}
function rejectAsAborted({ reject, signal }) {
  reject(flagAsUncounted(new NothingHappened("it was aborted before its batch began", { cause: signal.reason })));
}
function settle(runs, returned, failingKeys) {
  const outcomes = returned === undefined ? runs.map(() => "executed") : returned;
  if (!Array.isArray(outcomes) || outcomes.length > runs.length)
    throw new OutcomeUnknown(`batched: expected nothing or a list of ${runs.length} outcomes, got ${shownField(returned)}`);
  if (outcomes.length < runs.length && outcomes.some(isSettledResult))
    throw new OutcomeUnknown(`batched: expected a result of Promise.allSettled for each of ${runs.length} tasks, got ${outcomes.length}`);
  for (const [index, { task, context, resolve, reject }] of runs.entries()) {
    const outcome = outcomes[index];
    const value = isSettledResult(outcome) && outcome.status === "fulfilled" ? outcome.value : undefined;
    const returnedError = errorForReturnValue(value, context.hasCheck === true);
    const failure = returnedError === null ? findThrown(outcome) : value;
    if (failure === undefined)
      failingKeys.succeeded(task);
    else
      failingKeys.failed(task, failure);
    if (outcome === "executed")
      resolve();
    else if (isError(outcome))
      reject(outcome);
    else if (!isSettledResult(outcome))
      reject(new OutcomeUnknown(`batched: expected the outcome "executed" or an error, got ${shownField(outcome)}`));
    else if (outcome.status === "rejected")
      reject(outcome.reason);
    else if (returnedError !== null)
      reject(returnedError);
    else
      resolve(value);
  }
}
function findThrown(outcome) {
  if (isSettledResult(outcome))
    return outcome.status === "rejected" ? outcome.reason : undefined;
  return isError(outcome) ? outcome : undefined;
}
var init_batch_runs = __esm(() => {
  init_values();
  init_outcome_errors();
  init_return_value();
});

// src/tasks/definition/clocked-signal.ts
function clockedController(clocked) {
  const controller = new AbortController;
  const signal = Object.setPrototypeOf(controller.signal, prototype);
  signal[CLOCKED] = clocked;
  return controller;
}
var CLOCKED, native, prototype;
var init_clocked_signal = __esm(() => {
  CLOCKED = /* @__PURE__ */ Symbol("clocked");
  native = Object.getOwnPropertyDescriptors(AbortSignal.prototype);
  prototype = Object.create(AbortSignal.prototype, {
    aborted: {
      get() {
        this[CLOCKED].poll();
        return native.aborted.get?.call(this);
      }
    },
    reason: {
      get() {
        this[CLOCKED].poll();
        return native.reason.get?.call(this);
      }
    },
    throwIfAborted: {
      value() {
        this[CLOCKED].poll();
        native.throwIfAborted.value?.call(this);
      }
    }
  });
});

// src/tasks/batches/marked-keys.ts
function readKey(task) {
  return readKeyBytes(task)?.join() ?? null;
}
function hasKey(task, key) {
  const own = readKeyBytes(task);
  return own !== null && Buffer.compare(own, key) === 0;
}
function readKeyBytes(task) {
  try {
    return task.key ?? null;
  } catch {
    return null;
  }
}

class MarkedKeys {
  #keys = new Set;
  #untilMs = -Infinity;
  get isEmpty() {
    return this.#keys.size === 0;
  }
  add(keys) {
    if (this.#keys.size >= KEYS_MAX)
      this.clear();
    for (const key of keys)
      this.#keys.add(key);
  }
  find(task) {
    const key = this.isEmpty ? null : readKey(task);
    return key !== null && this.#keys.has(key) ? key : null;
  }
  delete(task) {
    const key = this.find(task);
    if (key !== null)
      this.#keys.delete(key);
  }
  keepUntil(untilMs) {
    this.#untilMs = Math.max(this.#untilMs, untilMs);
  }
  clearIfExpired() {
    if (!this.isEmpty && performance.now() > this.#untilMs)
      this.clear();
  }
  clear() {
    this.#keys.clear();
  }
}
var KEYS_MAX = 1e4;

// src/tasks/batches/failing-keys.ts
class FailingKeys {
  #keys = new MarkedKeys;
  failed(task, error) {
    const key = readKey(task);
    if (key === null || findServiceFailure(error)?.retryAfterMs !== null)
      return;
    this.#keys.add([key]);
    this.#keys.keepUntil(performance.now() + KEPT_MS);
  }
  succeeded(task) {
    this.#keys.delete(task);
  }
  split(runs) {
    this.#keys.clearIfExpired();
    if (this.#keys.isEmpty)
      return [runs];
    const healthy = [];
    const failing = [];
    for (const run of runs)
      (this.#keys.find(run.task) === null ? healthy : failing).push(run);
    return [healthy, failing];
  }
}
var KEPT_MS = 60000;
var init_failing_keys = __esm(() => {
  init_outcome_errors();
});

// src/tasks/batches/quota-detector.ts
class QuotaDetector {
  #onlyKey;
  #hasCallReturned = false;
  #lastRefusal = { atMs: 0, untilMs: -Infinity, rows: 0 };
  #disprovedUntilMs = -Infinity;
  #largeCallAtMs = -Infinity;
  #refusedSinceMs = null;
  callBegins(runs, batchSize, nowMs) {
    if (runs.length >= Math.min(batchSize, LARGE_CALL_ROWS))
      this.#largeCallAtMs = nowMs;
    if (this.#onlyKey === null)
      return;
    const first = readKeyBytes(runs[0].task);
    const key = this.#onlyKey ?? (first && Uint8Array.from(first));
    this.#onlyKey = key !== null && runs.every(({ task }) => hasKey(task, key)) ? key : null;
  }
  callRefused(runs, retryAfterMs) {
    if (retryAfterMs === 0 || retryAfterMs > QUOTA_PAUSE_MS_MAX)
      return false;
    const now = performance.now();
    this.#lastRefusal = { atMs: now, untilMs: now + retryAfterMs - ROUNDING_MS, rows: runs.length };
    this.#refusedSinceMs ??= now;
    if (now >= this.#largeCallAtMs + RECENT_MS)
      return false;
    if (now < this.#disprovedUntilMs || now >= this.#refusedSinceMs + STANDSTILL_MS_MAX)
      return false;
    const key = readKey(runs[0].task);
    const isOnlyKey = this.#hasCallReturned && this.#onlyKey !== null;
    return key === null || isOnlyKey || runs.some(({ task }) => readKey(task) !== key);
  }
  callReturned(runs, beganAtMs) {
    this.#hasCallReturned = true;
    this.#refusedSinceMs = null;
    const now = performance.now();
    const refusal = this.#lastRefusal;
    if (beganAtMs <= refusal.atMs || now >= refusal.untilMs)
      return;
    refusal.rows -= runs.length;
    if (refusal.rows <= 0)
      this.#disprovedUntilMs = now + DISPROVED_MS;
  }
}
var QUOTA_PAUSE_MS_MAX = 120000, STANDSTILL_MS_MAX = 300000, LARGE_CALL_ROWS = 10, RECENT_MS = 180000, DISPROVED_MS = 600000, ROUNDING_MS = 2000;
var init_quota_detector = () => {};

// src/tasks/batches/task-memory.ts
class TaskMemory {
  #shared;
  #prefix = `${++memoryCount} `;
  #isUsed = false;
  constructor(shared) {
    this.#shared = shared;
  }
  get(id) {
    return this.#isUsed ? this.#shared.get(this.#prefix + id) : undefined;
  }
  set(id, value) {
    this.#isUsed = true;
    this.#shared.set(this.#prefix + id, value);
  }
}
var memoryCount = 0;

// src/tasks/batches/refused-batches.ts
class RefusedBatches {
  #byTaskId = new TaskMemory(histories);
  #returnedCalls = 0;
  #mostStrikesSurvived = 0;
  #mostRefusalsSurvived = 0;
  #wasSplit = false;
  #sampleParts = 1;
  #samples = 0;
  #returnedSinceRefusal = Infinity;
  get wasLastCallRefused() {
    return this.#returnedSinceRefusal === 0;
  }
  get areCallsScarce() {
    return this.#returnedSinceRefusal < SCARCE_CALLS;
  }
  has(id) {
    return this.#byTaskId.get(id) !== undefined;
  }
  strikes(id) {
    return this.#history(id).strikes;
  }
  takeSample(ids) {
    const splitFrom = this.#mostRefusalsSurvived + REFUSALS_BEFORE_SPLIT;
    this.#wasSplit = ids.some((id) => this.#history(id).refusals >= splitFrom);
    if (!this.#wasSplit || ids.length < 2)
      return [0, 0];
    this.#sampleParts = Math.max(2, Math.min(ids.length, 2 * this.#sampleParts));
    const count = Math.floor(ids.length / this.#sampleParts);
    return [this.#samples++ % this.#sampleParts * count, count];
  }
  callReturned(tasks) {
    this.#returnedCalls++;
    this.#returnedSinceRefusal++;
    let refusals = 0;
    let strikes = 0;
    for (const { id } of tasks) {
      const history = this.#history(id);
      refusals = Math.max(refusals, history.refusals);
      strikes = Math.max(strikes, history.strikes);
    }
    if (!this.#wasSplit)
      this.#mostRefusalsSurvived = Math.max(this.#mostRefusalsSurvived, refusals);
    this.#mostStrikesSurvived = Math.max(this.#mostStrikesSurvived, strikes);
    if (refusals > 0)
      this.#sampleParts = Math.ceil(this.#sampleParts / 4);
  }
  callSnoozed(ids) {
    for (const id of ids)
      this.#byTaskId.set(id, { ...NO_REFUSAL, refusals: this.#history(id).refusals + 1 });
  }
  callRefused(ids) {
    this.#returnedSinceRefusal = 0;
    for (const id of ids) {
      const { refusals, strikes, returnedCalls } = this.#history(id);
      this.#byTaskId.set(id, {
        refusals: refusals + 1,
        strikes: returnedCalls < this.#returnedCalls ? strikes + 1 : strikes,
        returnedCalls: this.#returnedCalls
      });
    }
    const badFrom = this.#mostStrikesSurvived + (ids.length === 1 ? BAD_ALONE_FROM : BAD_TOGETHER_FROM);
    return ids.some((id) => this.#history(id).strikes < badFrom);
  }
  #history(id) {
    return this.#byTaskId.get(id) ?? NO_REFUSAL;
  }
}
var TASKS_MAX = 200000, REFUSALS_BEFORE_SPLIT = 4, BAD_ALONE_FROM = 3, BAD_TOGETHER_FROM = 4, SCARCE_CALLS = 4, NO_REFUSAL, histories;
var init_refused_batches = __esm(() => {
  NO_REFUSAL = { refusals: 0, strikes: 0, returnedCalls: -1 };
  histories = new RecentMap(TASKS_MAX);
});

// src/core/protocol/settings.ts
var PROBE_INTERVAL_MS = 5000, LIMITS;
var init_settings = __esm(() => {
  LIMITS = {
    frameBytesMax: 1024 * 1024,
    inflightBytesMax: 2 * 1024 * 1024,
    slotsMax: 65536,
    slowStartSlots: 4,
    grantsMin: 64,
    quickHandlerMs: 75,
    lingerMs: 20
  };
});

// src/tasks/batches/refused-keys.ts
class RefusedKeys {
  #isolation = new Isolation;
  #suspectedAtMs = -Infinity;
  #longRefusal = { untilMs: -Infinity, isPartial: false };
  callRefused(runs, thrown) {
    const refusal = readRefusal(thrown);
    if (this.#isolation.absorbs(runs, refusal))
      return true;
    this.#suspect(runs, refusal);
    return isLong(refusal) && this.#replaceLongRefusal(refusal);
  }
  taskRefused(run, returned) {
    const refusal = readRefusal(returned);
    if (isLong(refusal) && readKey(run.task) !== null && !this.#isolation.has(run))
      this.#suspect([run], refusal);
  }
  callReturned(runs, beganAtMs) {
    if (beganAtMs > this.#suspectedAtMs) {
      this.#longRefusal.isPartial = true;
      this.#isolation.isolateSuspected();
    }
    this.#isolation.release(runs);
  }
  split(runs) {
    return this.#isolation.split(runs);
  }
  #suspect(runs, refusal) {
    this.#suspectedAtMs = performance.now();
    this.#isolation.suspect(runs, refusal);
  }
  #replaceLongRefusal({ untilMs }) {
    const previous = this.#longRefusal;
    this.#longRefusal = { untilMs, isPartial: false };
    return previous.isPartial && performance.now() < previous.untilMs;
  }
}

class Isolation {
  #suspected = new Map;
  #isolated = new MarkedKeys;
  #refusedInARow = new Set;
  has({ task }) {
    return this.#isolated.find(task) !== null;
  }
  absorbs(runs, refusal) {
    if (!runs.every((run) => this.has(run)))
      return false;
    this.#isolated.keepUntil(refusal.untilMs);
    if (mayBeQuota(refusal))
      this.#refusedInARow.add(readKey(runs[0].task));
    const isQuota = mayBeQuota(refusal) && this.#refusedInARow.size >= REFUSED_IN_A_ROW_MAX;
    if (isQuota)
      this.#isolated.clear();
    return !isQuota;
  }
  suspect(runs, { retryAfterMs, untilMs }) {
    this.#isolated.keepUntil(untilMs);
    const tasksMin = retryAfterMs === null ? Math.max(2, UNREACHABLE_SHARE * runs.length) : 1;
    for (const [key, { length }] of Map.groupBy(runs, ({ task }) => readKey(task))) {
      if (key !== null && length >= tasksMin && this.#suspected.size < KEYS_MAX)
        this.#suspected.set(key, untilMs);
    }
  }
  isolateSuspected() {
    if (this.#suspected.size === 0)
      return;
    const now = performance.now();
    this.#isolated.add([...this.#suspected].flatMap(([key, untilMs]) => now < untilMs ? key : []));
    this.#suspected.clear();
  }
  release(runs) {
    if (this.#refusedInARow.size > 0)
      this.#refusedInARow.clear();
    if (!this.#isolated.isEmpty)
      for (const { task } of runs)
        this.#isolated.delete(task);
  }
  split(runs) {
    this.#isolated.clearIfExpired();
    return this.#isolated.isEmpty ? [runs] : [...Map.groupBy(runs, ({ task }) => this.#isolated.find(task)).values()];
  }
}
function readRefusal(error) {
  const retryAfterMs = findServiceFailure(error)?.retryAfterMs ?? null;
  return { retryAfterMs, untilMs: performance.now() + (retryAfterMs ?? UNREACHABLE_MS) };
}
function isLong({ retryAfterMs }) {
  return retryAfterMs !== null && retryAfterMs > PROBE_INTERVAL_MS;
}
function mayBeQuota({ retryAfterMs }) {
  return retryAfterMs !== null && retryAfterMs <= QUOTA_PAUSE_MS_MAX;
}
var UNREACHABLE_MS = 60000, UNREACHABLE_SHARE = 0.2, REFUSED_IN_A_ROW_MAX = 20;
var init_refused_keys = __esm(() => {
  init_settings();
  init_outcome_errors();
  init_quota_detector();
});

// src/tasks/definition/violations.ts
function unknownKeyViolations(prefix, given, known) {
  const advice = `known ${known.length === 1 ? "is" : "are"} ${known.join(", ")}`;
  const unknown = Object.keys(given).filter((key) => !known.includes(key));
  return unknown.map((key) => `${prefix}unknown key ${shownField(key)}; ${advice}`);
}
function choiceViolations(name, given, words) {
  if (given === undefined || words.includes(given))
    return [];
  const expected = words.map((word) => `"${word}"`).join(", ");
  return [`${name}: expected ${expected.replace(/, (?=[^,]*$)/, " or ")}, got ${shownField(given)}`];
}
function integerViolations(name, given, min, max) {
  if (given === undefined || Number.isInteger(given) && isBetween(given, min, max))
    return [];
  return [`${name}: expected a whole number from ${min} to ${max}, got ${shownField(given)}`];
}
function isBetween(value, min, max) {
  return typeof value === "number" && value >= min && value <= max;
}
var init_violations = __esm(() => {
  init_values();
});

// src/tasks/batches/batched.ts
function batched(handler, options = {}) {
  const violations = argumentViolations(handler, options);
  if (violations.length > 0)
    throw new TaskModuleError(violations.map((violation) => `batched: ${violation}`));
  const batchers = new Map;
  return (task, context) => new Promise((resolve, reject) => {
    if (!batchers.has(task.topic))
      batchers.set(task.topic, new Batcher(handler, options));
    batchers.get(task.topic).add({ task, context, signal: context.signal, resolve, reject });
  });
}

class Queue {
  #runs = new Set;
  #onDue;
  #timer;
  constructor(onDue) {
    this.#onDue = onDue;
  }
  get size() {
    return this.#runs.size;
  }
  add(run, waitMs, aloneMs = waitMs) {
    this.#runs.add(run);
    this.#timer ??= setTimeout(() => {
      if (this.#runs.size > 1 && aloneMs < waitMs)
        this.#timer = setTimeout(this.#onDue, waitMs - aloneMs);
      else
        this.#onDue();
    }, aloneMs);
  }
  delete(run) {
    if (!this.#runs.delete(run))
      return false;
    if (this.#runs.size === 0)
      this.take();
    return true;
  }
  take() {
    clearTimeout(this.#timer);
    this.#timer = undefined;
    const runs = [...this.#runs];
    this.#runs.clear();
    return runs;
  }
}

class Batcher {
  #handler;
  #size;
  #waitMs;
  #loneCallAtMs = null;
  #newRuns = new Queue(() => this.#callNew());
  #returningRuns = new Queue(() => this.#callReturning());
  #suspects = new TaskMemory(allSuspects);
  #refused = new RefusedBatches;
  #refusedKeys = new RefusedKeys;
  #quota = new QuotaDetector;
  #failingKeys = new FailingKeys;
  #pauseError = null;
  #hasWarned = false;
  constructor(handler, { size = 100, waitMs }) {
    this.#handler = handler;
    this.#size = size;
    this.#waitMs = waitMs;
  }
  add(run) {
    if (this.#pauseError !== null)
      return run.reject(this.#pauseError);
    const { signal, task } = run;
    const { attempt, isLastAttempt, hasCheck } = run.context;
    if (signal.aborted)
      return rejectAsAborted(run);
    signal.addEventListener("abort", () => this.#onAbort(run), { once: true });
    if (attempt === 1 && isLastAttempt && !this.#hasWarned) {
      this.#hasWarned = true;
      run.context.log.warn(ONE_ATTEMPT);
    }
    const isAlone = this.#mustRunAlone(run);
    if (this.#refused.has(task.id) && (hasCheck === true || isAlone))
      return this.#addReturning(run);
    if (isAlone)
      return void this.#call([run]);
    if (attempt > 1)
      return this.#addReturning(run);
    if (this.#refused.areCallsScarce)
      this.#newRuns.add(run, this.#longerWait(run, REFILL_MS));
    else
      this.#newRuns.add(run, this.#waitMs ?? DEFAULT_WAIT_MS, this.#aloneMs(run));
    if (this.#newRuns.size >= this.#size)
      this.#callNew();
  }
  #aloneMs({ context }) {
    if (this.#waitMs !== undefined)
      return this.#waitMs;
    if (context.isAlone !== true || this.#loneCallAtMs === null)
      return DEFAULT_WAIT_MS;
    return Math.max(0, this.#loneCallAtMs + DEFAULT_WAIT_MS - performance.now());
  }
  #mustRunAlone({ task, context }) {
    return context.attempt > 1 && context.hasCheck !== true || context.isLastAttempt || this.#suspects.get(task.id) === true;
  }
  #addReturning(run) {
    const mayGoFirst = !this.#refused.wasLastCallRefused;
    if (mayGoFirst && this.#mustRunAlone(run))
      return void this.#call([run]);
    const steps = Math.min(REGROUP_STEPS_MAX, Math.max(1, this.#refused.strikes(run.task.id)));
    this.#returningRuns.add(run, this.#longerWait(run, steps * REGROUP_MS));
    if (mayGoFirst && this.#returningRuns.size >= this.#size)
      this.#callReturning();
  }
  #longerWait({ context: { handlerTimeoutMs = Infinity } }, ms) {
    return Math.max(this.#waitMs ?? DEFAULT_WAIT_MS, Math.min(ms, handlerTimeoutMs / 10));
  }
  #onAbort(run) {
    if (this.#newRuns.delete(run) || this.#returningRuns.delete(run))
      rejectAsAborted(run);
    else
      run.controller?.abort(run.signal.reason);
  }
  #callNew() {
    this.#loneCallAtMs = this.#newRuns.size === 1 ? performance.now() : null;
    for (const runs of this.#failingKeys.split(this.#newRuns.take()))
      this.#callByKey(runs);
  }
  #callReturning() {
    if (this.#refused.wasLastCallRefused)
      this.#callNew();
    const all = this.#returningRuns.take();
    const together = all.filter((run) => !this.#mustRunAlone(run));
    const alone = all.filter((run) => this.#mustRunAlone(run));
    const sample = together.splice(...this.#refused.takeSample(idsIn(together)));
    for (const runs of [together, sample])
      for (let from = 0;from < runs.length; from += this.#size)
        this.#callByKey(runs.slice(from, from + this.#size));
    for (const run of alone)
      this.#call([run]);
  }
  #callByKey(runs) {
    for (const part of this.#refusedKeys.split(runs))
      this.#call(part);
  }
  async #call(given) {
    const runs = [];
    const controller = clockedController({ poll: () => runs.some(({ signal }) => signal.aborted) });
    for (const run of given) {
      if (run.signal.aborted)
        rejectAsAborted(run);
      else if (this.#pauseError !== null)
        run.reject(this.#pauseError);
      else if (run.context.mayStartLate?.() === false)
        run.reject(notStarted(new NothingHappened("the node does not start this task now")));
      else
        runs.push(Object.assign(run, { controller }));
    }
    if (runs.length === 0)
      return;
    batchCount++;
    for (const { context } of runs)
      context.joinBatch?.(batchCount);
    const { signal } = controller;
    const tasks = Object.freeze(runs.map(({ task }) => task));
    const beganAtMs = performance.now();
    this.#quota.callBegins(runs, this.#size, beganAtMs);
    try {
      const context = buildBatchContext(runs, signal);
      const returned = await inContextOf(runs[0], () => this.#handler(tasks, context));
      signal.throwIfAborted();
      const refusal = findReturnedRefusal(returned, runs.length);
      if (refusal !== null && runs.length > 1)
        return this.#onRefusalReturned(runs, refusal);
      settle(runs, returned, this.#failingKeys);
      if (refusal !== null)
        return this.#refusedKeys.taskRefused(runs[0], refusal);
      this.#refused.callReturned(tasks);
      this.#quota.callReturned(runs, beganAtMs);
      this.#refusedKeys.callReturned(runs, beganAtMs);
    } catch (thrown) {
      inContextOf(runs[0], () => controller.abort());
      this.#onCallFailed(runs, thrown);
    }
  }
  #onCallRefused(runs, refusal, retryAfterMs) {
    const isQuota = this.#quota.callRefused(runs, retryAfterMs);
    const mayConcernAll = !this.#refusedKeys.callRefused(runs, refusal);
    if (mayConcernAll && this.#refused.callRefused(idsIn(runs)))
      this.#pause(runs[0], refusal, retryAfterMs, isQuota);
  }
  #onRefusalReturned(runs, cause) {
    const retryAfterMs = refusalPauseMs(cause);
    this.#onCallRefused(runs, cause, retryAfterMs);
    rejectAll(runs, () => new NothingHappened("the service has refused its batch", { cause, retryAfterMs }));
  }
  #onCallFailed(runs, thrown) {
    const first = runs[0];
    const retryAfterMs = refusalPauseMs(thrown);
    if (retryAfterMs !== null)
      this.#onCallRefused(runs, thrown, retryAfterMs);
    if (runs.length === 1 && retryAfterMs === null)
      this.#failingKeys.failed(first.task, thrown);
    if (runs.length === 1)
      first.reject(thrown);
    else if (first.context.hasCheck === true)
      this.#leaveToChecks(runs, thrown, retryAfterMs);
    else
      this.#endWithoutCheck(runs, thrown, retryAfterMs);
  }
  #leaveToChecks(runs, thrown, retryAfterMs) {
    const snoozeMs = snoozeMsOf(thrown);
    const unknown = () => new OutcomeUnknown(batchFailed(thrown), { cause: thrown });
    if (snoozeMs !== null) {
      this.#refused.callSnoozed(idsIn(runs));
      rejectAll(runs, () => snoozedInDoubt(unknown(), snoozeMs));
    } else if (retryAfterMs !== null)
      rejectAll(runs, () => refusedInDoubt(unknown(), retryAfterMs));
    else {
      for (const { task } of runs)
        this.#suspects.set(task.id, true);
      rejectAll(runs, () => flagAsUncounted(unknown()));
    }
  }
  #endWithoutCheck(runs, thrown, retryAfterMs) {
    for (const { task } of runs)
      this.#suspects.set(task.id, true);
    const deniesEffect = classifyThrown(thrown, true) !== "threw";
    const message = deniesEffect ? `${RETURN_OUTCOMES}: ${describeError(thrown)}` : batchFailed(thrown);
    const snoozeMs = snoozeMsOf(thrown);
    rejectAll(runs, () => {
      const error = new OutcomeUnknown(message, { cause: thrown });
      if (deniesEffect && runs[0].context.rerunsUnknown !== true)
        flagAsReturned(error);
      else if (snoozeMs !== null)
        return snoozedInDoubt(error, snoozeMs);
      if (retryAfterMs === null)
        return flagAsUncounted(error);
      return deniesEffect ? refusedInDoubt(error, retryAfterMs) : error;
    });
  }
  async #pause({ context }, cause, retryAfterMs, isQuota) {
    const error = notStarted(new NothingHappened("the service has refused another batch", { cause, retryAfterMs }));
    this.#pauseError = error;
    const paused = context.callRefused?.(retryAfterMs, isQuota);
    for (const run of [...this.#newRuns.take(), ...this.#returningRuns.take()])
      run.reject(error);
    await paused;
    if (this.#pauseError === error)
      this.#pauseError = null;
  }
}
function refusalPauseMs(thrown) {
  const serviceFailure = findServiceFailure(thrown);
  if (serviceFailure === null || snoozeMsOf(thrown) !== null || classifyThrown(thrown, false) !== "failed")
    return null;
  return serviceFailure.retryAfterMs ?? 0;
}
function findReturnedRefusal(returned, taskCount) {
  if (!Array.isArray(returned) || returned.length !== taskCount)
    return null;
  const first = returned[0];
  const isRefusal = isNothingHappened(first) && refusalPauseMs(first) !== null;
  return isRefusal && [...returned].every((outcome) => outcome === first) ? first : null;
}
function buildBatchContext(runs, signal) {
  const oldest = runs[0].context;
  const yieldTurn = async () => {
    await oldest.yieldTurn();
    signal.throwIfAborted();
  };
  return { signal, app: oldest.app, contexts: runs.map(({ context }) => context), yieldTurn };
}
function idsIn(runs) {
  return runs.map(({ task }) => task.id);
}
function batchFailed(thrown) {
  return `${BATCH_FAILED}: ${describeError(thrown)}`;
}
function argumentViolations(handler, options) {
  if (typeof handler !== "function")
    return [`expected a function that takes tasks, got ${shownField(handler)}`];
  if (typeof options !== "object" || options === null)
    return [`expected { size, waitMs }, got ${shownField(options)}`];
  return Object.entries(options).flatMap(([key, value]) => {
    if (!Object.hasOwn(RANGES, key))
      return [`expected the options size and waitMs, got ${shownField(key)}`];
    return integerViolations(key, value, ...RANGES[key]);
  });
}
var RANGES, DEFAULT_WAIT_MS = 10, SUSPECTS_MAX = 200000, allSuspects, ONE_ATTEMPT = "batched: a task's last attempt runs alone, so a retry with 1 attempt allows no batches; give it 2 or more", RETURN_OUTCOMES, REGROUP_MS = 500, REGROUP_STEPS_MAX = 4, REFILL_MS = 100, batchCount = 0;
var init_batched = __esm(() => {
  init_errors();
  init_values();
  init_batch_runs();
  init_clocked_signal();
  init_failing_keys();
  init_outcome_errors();
  init_quota_detector();
  init_refused_batches();
  init_refused_keys();
  init_violations();
  RANGES = { size: [1, 1e5], waitMs: [0, 3600000] };
  allSuspects = new RecentMap(SUSPECTS_MAX);
  RETURN_OUTCOMES = `${BATCH_FAILED}; return one outcome for each task`;
});

// src/util/utf8.ts
function decodeUtf8Strictly(bytes) {
  const text = decoder.decode(bytes);
  return text.includes(REPLACEMENT) && !import_node_buffer.isUtf8(bytes) ? null : text;
}
function withoutByteOrderMark(text) {
  return text.startsWith("\uFEFF") ? text.slice(1) : text;
}
function isUtf16(bytes) {
  return bytes[0] === 255 && bytes[1] === 254 || bytes[0] === 254 && bytes[1] === 255;
}
function notUtf8(bytes) {
  if (isUtf16(bytes))
    return "expected UTF-8, got UTF-16";
  const at = utf8Length(bytes);
  const byte = bytes[at]?.toString(16).toUpperCase();
  return `expected UTF-8, got 0x${byte} as byte ${at + 1} (Windows-1252, Latin-1 or binary data?)`;
}
function utf8Length(bytes) {
  let at = 0;
  while (at < bytes.length && sequenceLength(bytes, at) > 0)
    at += sequenceLength(bytes, at);
  return at;
}
function toReadableText(bytes) {
  const whole = decodeUtf8Strictly(bytes);
  if (whole !== null)
    return whole;
  let text = "";
  for (let at = 0;at < bytes.length; ) {
    const length = sequenceLength(bytes, at);
    text += length > 0 ? decoder.decode(bytes.subarray(at, at + length)) : `\\x${bytes[at].toString(16).toUpperCase()}`;
    at += length || 1;
  }
  return text;
}
function sequenceLength(bytes, at) {
  if (bytes[at] < 128)
    return 1;
  for (let length = 2;length <= SEQUENCE_BYTES_MAX; length++)
    if (import_node_buffer.isUtf8(bytes.subarray(at, at + length)))
      return length;
  return 0;
}
var import_node_buffer, REPLACEMENT = "�", decoder, SEQUENCE_BYTES_MAX = 4;
var init_utf8 = __esm(() => {
  import_node_buffer = require("node:buffer");
  decoder = new TextDecoder("utf-8", { ignoreBOM: true });
});

// src/tasks/definition/json.ts
function parseJson(json) {
  const text = typeof json === "string" ? json : decodeText(json);
  try {
    return MAY_BE_LARGE.test(text) ? JSON.parse(text, keepExact) : JSON.parse(text);
  } catch (error) {
    if (error instanceof SyntaxError && error.message.endsWith(" is not valid JSON"))
      throw new SyntaxError(`${/^Unexpected token '.+?', /s.exec(error.message)?.[0] ?? ""}the text is not valid JSON`);
    throw error;
  }
}
function decodeText(bytes) {
  if (!ArrayBuffer.isView(bytes))
    throw new TypeError(`parseJson: expected bytes or a text, got ${bytes === null ? "null" : typeof bytes}`);
  const text = decodeUtf8Strictly(bytes);
  if (text === null)
    throw new SyntaxError(notUtf8(bytes));
  return withoutByteOrderMark(text);
}
function keepExact(key, value, context) {
  if (typeof value !== "number" || Math.abs(value) <= Number.MAX_SAFE_INTEGER)
    return value;
  const field = key === "" ? "the value" : `the field ${JSON.stringify(key.slice(0, 60))}`;
  const { source } = context;
  if (!INTEGER.test(source))
    return value;
  const digits = source.length - (value < 0 ? 1 : 0);
  if (digits > DIGITS_MAX)
    throw new RangeError(`${field} has ${digits} digits, expected at most ${DIGITS_MAX}`);
  if (!Object.hasOwn(this, "toJSON"))
    Object.defineProperty(this, "toJSON", WITH_DIGITS);
  return BigInt(source);
}
var MAY_BE_LARGE, INTEGER, DIGITS_MAX = 1000, WITH_DIGITS;
var init_json = __esm(() => {
  init_exact_numbers();
  init_utf8();
  MAY_BE_LARGE = /\d{16}/;
  INTEGER = /^-?\d+$/;
  WITH_DIGITS = {
    configurable: true,
    writable: true,
    value() {
      if (Array.isArray(this))
        return this.map(asDigits);
      return Object.fromEntries(Object.entries(this).map(([key, value]) => [key, asDigits(value)]));
    }
  };
});

// src/util/waiting.ts
class WakeUp {
  #waiting = new Set;
  #pending = false;
  wait(durationMs) {
    return new Promise((resolve) => {
      const end = (woken) => {
        clearTimeout(timer);
        queueMicrotask(() => this.#waiting.delete(end));
        resolve(woken);
      };
      const timer = setTimeout(() => end(false), durationMs);
      this.#waiting.add(end);
      if (this.#pending)
        end(true);
      this.#pending = false;
    });
  }
  wake() {
    this.#pending = this.#waiting.size === 0;
    for (const end of this.#waiting)
      end(true);
  }
}
function endsWithin(work, timeoutMs) {
  return new Promise((resolve) => {
    const timer = setTimeout(() => resolve(false), timeoutMs);
    const ended = () => {
      clearTimeout(timer);
      resolve(true);
    };
    Promise.resolve(work).then(ended, ended);
  });
}
async function answerWithin(work, timeoutMs) {
  if (await endsWithin(work, timeoutMs))
    return work;
  throw new Error(`no answer within ${timeoutMs} ms`);
}
function rejectOnAbort(signal) {
  const aborted = new Promise((_, reject) => {
    signal.addEventListener("abort", () => reject(signal.reason), { once: true });
  });
  aborted.catch(() => {
    return;
  });
  return aborted;
}
function yieldToEventLoop() {
  return new Promise((resolve) => setImmediate(resolve));
}

// src/util/host-lookup.ts
function lookup(host, options, callback) {
  findAddresses(host, options).then((found) => options.all ? callback(null, found) : callback(null, found[0].address, found[0].family), (error) => callback(error, []));
}
async function findAddresses(host, options) {
  const { found, lateAtMs } = pending.get(host) ?? askSystem(host, options);
  if (await endsWithin(found, Math.max(0, lateAtMs - performance.now())))
    return found;
  const own = resolveWithoutPool(host).catch(() => []);
  return Promise.race([found, own.then((addresses) => addresses.length > 0 ? addresses : found)]);
}
function askSystem(host, options) {
  const found = new Promise((resolve, reject) => import_node_dns.default.lookup(host, { ...options, all: true }, (error, addresses) => error ? reject(error) : resolve(addresses))).finally(() => pending.delete(host));
  const call = { found, lateAtMs: performance.now() + LATE_MS };
  pending.set(host, call);
  return call;
}
async function resolveWithoutPool(host, folder = "/etc", resolver = new import_promises.Resolver(QUERY2)) {
  const listed = readWords(`${folder}/hosts`).filter(([address, ...names]) => import_node_net.isIP(address) !== 0 && names.includes(host.toLowerCase())).map(([address]) => address);
  if (listed.length > 0)
    return listed.map(withFamily);
  for (const name of namesToTry(host, readWords(`${folder}/resolv.conf`))) {
    const answers = await Promise.allSettled([resolver.resolve4(name), resolver.resolve6(name)]);
    const addresses = answers.flatMap((answer) => answer.status === "fulfilled" ? answer.value : []);
    if (addresses.length > 0)
      return addresses.map(withFamily);
    for (const answer of answers)
      if (answer.status === "rejected" && !NO_SUCH_RECORD.includes(codeOf(answer.reason)))
        throw answer.reason;
  }
  return [];
}
function namesToTry(host, resolvConf) {
  if (host.endsWith("."))
    return [host];
  const { LOCALDOMAIN, RES_OPTIONS = "" } = process.env;
  const search = resolvConf.findLast(([keyword]) => keyword === "search" || keyword === "domain")?.slice(1) ?? [];
  const domains = (LOCALDOMAIN?.split(/\s+/) ?? search).filter((domain) => domain !== "" && domain !== ".");
  const options = [...resolvConf.filter(([keyword]) => keyword === "options").flat(), ...RES_OPTIONS.split(/\s+/)];
  const dotsMin = Number(options.findLast((option) => option.startsWith("ndots:"))?.slice("ndots:".length) ?? 1);
  const inDomains = domains.map((domain) => `${host}.${domain}`);
  return host.split(".").length > dotsMin ? [host, ...inDomains] : [...inDomains, host];
}
function readWords(file) {
  const lines = import_node_fs.readFileSync(file, "utf8").toLowerCase().split(`
`);
  return lines.map((line) => line.replace(/[#;].*/, "").trim()).map((line) => line.split(/\s+/));
}
function withFamily(address) {
  return { address, family: import_node_net.isIP(address) };
}
var import_node_dns, import_promises, import_node_fs, import_node_net, LATE_MS = 100, QUERY2, NO_SUCH_RECORD, HOST_LOOKUP, pending;
var init_host_lookup = __esm(() => {
  import_node_dns = __toESM(require("node:dns"), 1);
  import_promises = require("node:dns/promises");
  import_node_fs = require("node:fs");
  import_node_net = require("node:net");
  init_errors();
  QUERY2 = { timeout: 500, tries: 2 };
  NO_SUCH_RECORD = ["ENOTFOUND", "ENODATA"];
  HOST_LOOKUP = process.versions["bun"] ? {} : { lookup };
  pending = new Map;
});

// src/util/direct-fetch.ts
function withUsualHeaders(own) {
  const headers = new Headers(own);
  for (const [name, value] of Object.entries(USUAL_HEADERS))
    if (!headers.has(name))
      headers.set(name, value);
  return headers;
}
function directFetch(url, init, tls = {}) {
  if (process.versions["bun"] !== undefined)
    return fetch(url, init);
  const { method, signal, keepalive } = init;
  const [{ request, globalAgent }, own] = url.protocol === "https:" ? [import_node_https.default, agents.https] : [import_node_http.default, agents.http];
  const agent = init.proxy !== false && Object(globalAgent).options?.proxyEnv ? globalAgent : own;
  const headers = Object.fromEntries(new Headers(init.headers));
  return new Promise((resolve, reject) => {
    signal?.throwIfAborted();
    const sent = request(url, { method, headers, agent: keepalive !== false && agent, ...HOST_LOOKUP, ...tls });
    let incoming;
    const abort = () => (incoming ?? sent).destroy(signal.reason);
    signal?.addEventListener("abort", abort);
    sent.on("error", reject).on("close", () => {
      signal?.removeEventListener("abort", abort);
      if (incoming === undefined)
        reject(new Error("the connection closed without a response"));
    });
    sent.on("response", (response) => {
      try {
        resolve(toResponse(incoming = response));
      } catch (error) {
        response.destroy();
        reject(error);
      }
    });
    sent.end(init.body ?? undefined);
  });
}
function toResponse(incoming) {
  const status = incoming.statusCode;
  const headers = Object.entries(incoming.headersDistinct).map(([name, all]) => [
    name,
    all.join(", ")
  ]);
  if (STATUSES_WITHOUT_BODY.includes(status) || incoming.headers["content-length"] === "0") {
    incoming.resume();
    return new Response(null, { status, headers });
  }
  const chunks = incoming[Symbol.asyncIterator]();
  const body = new ReadableStream({
    async pull(controller) {
      const { done, value } = await chunks.next();
      if (done)
        controller.close();
      else
        controller.enqueue(value);
    },
    cancel: () => void incoming.destroy()
  });
  return new Response(body, { status, headers });
}
var import_node_http, import_node_https, KEEP_ALIVE, STATUSES_WITHOUT_BODY, agents, USUAL_HEADERS;
var init_direct_fetch = __esm(() => {
  import_node_http = __toESM(require("node:http"), 1);
  import_node_https = __toESM(require("node:https"), 1);
  init_host_lookup();
  KEEP_ALIVE = { keepAlive: true, timeout: 4000 };
  STATUSES_WITHOUT_BODY = [204, 205, 304];
  agents = { http: new import_node_http.default.Agent(KEEP_ALIVE), https: new import_node_https.default.Agent(KEEP_ALIVE) };
  USUAL_HEADERS = { "user-agent": "Vouch", accept: "*/*", "accept-encoding": "identity" };
});

// src/tasks/definition/trace-context.ts
function parseTraceParent(header) {
  const [, version, traceId, spanId, flags, more] = TRACEPARENT.exec(header("traceparent")) ?? [];
  if (traceId === undefined || spanId === undefined || flags === undefined)
    return null;
  if (version === "ff" || version === "00" && more !== undefined)
    return null;
  const span = { traceId, spanId, traceFlags: Number.parseInt(flags, 16), isRemote: true };
  if (!import_api.isSpanContextValid(span))
    return null;
  const state = header("tracestate");
  return state === "" ? span : { ...span, traceState: import_api.createTraceState(state) };
}
function activeSpan() {
  const span = import_api.trace.getActiveSpan()?.spanContext();
  return span !== undefined && import_api.isSpanContextValid(span) ? span : null;
}
function formatTraceHeaders(span) {
  const flags = span.traceFlags.toString(16).padStart(2, "0");
  const parent = ["traceparent", `00-${span.traceId}-${span.spanId}-${flags}`];
  const state = span.traceState?.serialize() ?? "";
  return state === "" ? [parent] : [parent, ["tracestate", state]];
}
var import_api, TRACE_HEADER_LENGTH_MAX = 512, TRACEPARENT;
var init_trace_context = __esm(() => {
  import_api = require("@opentelemetry/api");
  TRACEPARENT = /^([\da-f]{2})-([\da-f]{32})-([\da-f]{16})-([\da-f]{2})(-.*)?$/;
});

// src/tasks/http/headers.ts
function toIdempotencyKey(reference) {
  const key = reference.isWellFormed() ? reference.replace(/[^/:@]+/g, (part) => encodeURIComponent(part)) : null;
  if (key !== null && key.length <= KEY_LENGTH_MAX)
    return key;
  return `sha256:${import_node_crypto.createHash("sha256").update(reference, "utf16le").digest("hex")}`;
}
function headerViolations(where, given) {
  if (kindOf(given) !== "Object")
    return [`${where}: expected a plain object such as { authorization: "Bearer …" }`];
  return Object.entries(given).flatMap(([name, value]) => {
    if (!NAME2.test(name))
      return [`${where}: expected names of letters, digits and dashes, got another`];
    if (RESERVED.has(name.toLowerCase()))
      return [`${where}: ${name} cannot be set, because Vouch sets it`];
    if (typeof value !== "string")
      return [`${where}: ${name}: expected a text, got a value of type ${typeof value}`];
    return VALUE.test(value) ? [] : [`${where}: ${name}: expected printable ASCII, got a line break or another character`];
  });
}
function sharedHeaders(task, context, own, nodeKeys) {
  const headers = withUsualHeaders(own);
  headers.set("vouch-fencing-token", String(context.token));
  headers.set("vouch-run", formatRunHeader(task, context, nodeKeys));
  const span = headers.has("traceparent") ? null : activeSpan() ?? parseTraceParent((name) => recordHeader(task, name));
  for (const [name, value] of span === null ? [] : formatTraceHeaders(span))
    if (VALUE.test(value))
      headers.set(name, value);
  return headers;
}
function formatRunHeader(task, context, nodeKeys) {
  const { partition, offset, timestampMs } = task;
  const { attempt, isLastAttempt, group } = context;
  const reference = toIdempotencyKey(task.reference).includes("/") ? undefined : task.reference;
  const id = task.reference === `${task.topic}/${task.id}` ? undefined : task.id;
  const fields = {
    partition,
    offset,
    timestampMs,
    attempt,
    isLastAttempt,
    group,
    reference,
    id,
    ...nodeKeys
  };
  const header = new URLSearchParams;
  for (const [name, value] of Object.entries(fields))
    if (value !== undefined && value !== null)
      header.set(name, String(value));
  return header.toString();
}
function contentTypeOf(task) {
  return recordHeader(task, "content-type") || "application/json";
}
function recordHeader(task, name) {
  try {
    const text = task.header(name)?.trim() ?? "";
    return text.length <= TRACE_HEADER_LENGTH_MAX && VALUE.test(text) ? text : "";
  } catch {
    return "";
  }
}
var import_node_crypto, CLOSING_HEADER = "vouch-closing", KEY_LENGTH_MAX = 255, NAME2, VALUE, RESERVED;
var init_headers = __esm(() => {
  import_node_crypto = require("node:crypto");
  init_direct_fetch();
  init_values();
  init_trace_context();
  NAME2 = /^[\w!#$%&'*+.^`|~-]+$/;
  VALUE = /^[\t -~]*$/;
  RESERVED = new Set([
    "idempotency-key",
    "vouch-fencing-token",
    "accept-encoding",
    "connection",
    "content-length",
    "transfer-encoding"
  ]);
});

// src/tasks/http/service-keys.ts
function fingerprintKeys(definition) {
  const fingerprints = {};
  for (const [key, use] of Object.entries(SERVICE_KEYS)) {
    const value = Reflect.get(definition, key);
    if (use === "compared" && value !== undefined)
      fingerprints[key] = fingerprint(value);
  }
  return fingerprints;
}
function fingerprint(value) {
  if (typeof value === "function")
    return "function";
  if (!isObject(value))
    return String(value);
  const json = JSON.stringify(value, (_, inner) => {
    if (typeof inner === "bigint")
      return String(inner);
    return isObject(inner) ? Object.fromEntries(Object.entries(inner).sort(([a], [b]) => a < b ? -1 : 1)) : inner;
  });
  return import_node_crypto2.createHash("sha256").update(json).digest("hex").slice(0, 16);
}
var import_node_crypto2, SERVICE_KEYS;
var init_service_keys = __esm(() => {
  import_node_crypto2 = require("node:crypto");
  init_values();
  SERVICE_KEYS = {
    topic: "applied",
    setup: "applied",
    close: "applied",
    decode: "applied",
    schema: "applied",
    execute: "applied",
    onError: "applied",
    handlerTimeoutMs: "applied",
    checkTimeoutMs: "applied",
    check: "compared",
    onUnknown: "compared",
    filter: "compared",
    taskId: "compared",
    order: "compared",
    limits: "compared",
    coalesce: "compared",
    schedules: "compared",
    onFailed: "refused",
    onConflict: "refused",
    retry: "refused",
    concurrency: "refused",
    abortGraceMs: "refused",
    effectSettleMs: "refused",
    dedupWindowMs: "refused",
    initialPartitions: "refused",
    allowCompaction: "refused",
    allowExpiry: "refused",
    startAt: "refused",
    deadTopic: "refused",
    parkedTopic: "refused",
    laterTopic: "refused"
  };
});

// src/tasks/http/responses.ts
function mismatchResponse(text) {
  return { status: 421, text, headers: { [ATTEMPT_HEADER]: "free" } };
}
function isSkippedResponse({ headers }) {
  return headers.get(OUTCOME_HEADER) === SKIPPED;
}
function errorToResponse(thrown, hasCheck, mayHaveActed) {
  const text = summarizeError(thrown, QUOTE_LENGTH_MAX);
  if (isFailedForGood(thrown))
    return { status: 422, text };
  const serviceFailure = findServiceFailure(thrown);
  const isRefusal = serviceFailure !== null && serviceFailure.retryAfterMs !== null;
  const isInDoubt = waitsInDoubt(thrown) || hasCheck && isRefusal && !isNothingHappened(thrown);
  if (!isInDoubt && classifyThrown(thrown, mayHaveActed) !== "failed")
    return null;
  const snoozeMs = snoozeMsOf(thrown);
  const failure = isReturned(thrown) ? RETURNED_ERROR : serviceFailure === null ? "failed" : null;
  const outcome = snoozeMs !== null ? "snooze" : failure;
  const seconds = String(Math.ceil((snoozeMs ?? serviceFailure?.retryAfterMs ?? 0) / 1000));
  const headers = { "retry-after": seconds, ...outcome !== null && { [OUTCOME_HEADER]: outcome } };
  return { status: isInDoubt ? 409 : 503, text, headers };
}
function unknownOutcomeResponse(thrown, hasCheck) {
  const advice = hasCheck ? "" : refusalAdvice(thrown);
  const text = summarizeError(thrown, QUOTE_LENGTH_MAX - advice.length) + advice;
  return { status: 500, text, ...isReturned(thrown) && { headers: { [OUTCOME_HEADER]: RETURNED_ERROR } } };
}
function withAttemptHeader(response, thrown) {
  const cost = isUncounted(thrown) || isNotStarted(thrown) ? "free" : "used";
  return { ...response, headers: { ...response.headers, [ATTEMPT_HEADER]: cost } };
}
function responseToError(response, message) {
  const error = classifyResponse(response, message);
  return usesNoAttempt(response) ? flagAsUncounted(error) : error;
}
function usesNoAttempt({ status, headers }) {
  if (headers.has(ATTEMPT_HEADER))
    return headers.get(ATTEMPT_HEADER) === "free";
  return status === 409 || status === 503 && headers.has(CLOSING_HEADER);
}
function classifyResponse(response, message) {
  const { status } = response;
  const refusal = parseRefusal(response);
  const outcome = response.headers.get(OUTCOME_HEADER);
  const seconds = /^\d{1,9}$/.exec(response.headers.get("retry-after") ?? "")?.[0];
  if (refusal !== null && outcome === "snooze")
    return new Snooze(seconds === undefined ? refusal.retryAfterMs : Number(seconds) * 1000);
  if (refusal !== null && outcome === "failed")
    return new NothingHappened(message);
  if (refusal !== null)
    return new NothingHappened(message, { retryAfterMs: refusal.retryAfterMs });
  if (TEMPORARY_STATUSES.has(status))
    return new NothingHappened(message, { retryAfterMs: parseRetryAfter(response.headers) ?? 0 });
  const unknown = () => {
    const error = Object.assign(new OutcomeUnknown(message), { status });
    return outcome === RETURNED_ERROR ? flagAsReturned(error) : error;
  };
  if (status === 409)
    return outcome === "snooze" && seconds !== undefined ? snoozedInDoubt(unknown(), Number(seconds) * 1000) : refusedInDoubt(unknown(), parseRetryAfter(response.headers) ?? 0);
  if (status >= 400 && status < 500 && !isFailingStatus(status))
    return new FailedForGood(message);
  return unknown();
}
function classifyFetchError(thrown, request) {
  const outer = thrown instanceof Error ? thrown : new Error;
  const error = outer.cause instanceof Error ? outer.cause : outer;
  const code = typeof error.code === "string" ? error.code : error.name;
  if (neverConnected(error))
    return flagAsUncounted(new NothingHappened(`${request} got no connection: ${code}`, { retryAfterMs: 0 }));
  return Object.assign(new OutcomeUnknown(`${request} got no answer: ${code}`), { code });
}
function neverConnected(error) {
  if (error instanceof AggregateError && error.errors.length > 0)
    return error.errors.every(neverConnected);
  return UNTRUSTED.test(String(error.code)) || isServerFailure(error) && !mayHaveLostResponse(error, [error], null);
}
function parseCheckAnswer(status, { text, isWhole }) {
  const word = status === 200 && isWhole ? CHECK_ANSWER.exec(text.trim())?.[2] : undefined;
  return word ?? null;
}
async function readBody(response, withinMs) {
  const reader = response.body?.getReader();
  if (reader === undefined)
    return { text: "", isWhole: true };
  const chunks = [];
  let isWhole = true;
  const giveUp = () => {
    isWhole = false;
    reader.cancel().catch(() => {
      return;
    });
  };
  const timer = withinMs === null ? undefined : setTimeout(giveUp, withinMs);
  try {
    let bytes = 0;
    for (let next = await reader.read();!next.done; next = await reader.read()) {
      chunks.push(next.value.subarray(0, Math.max(0, BODY_BYTES_MAX - bytes)));
      bytes += next.value.length;
      if (bytes > BODY_BYTES_MAX)
        giveUp();
    }
  } catch {
    isWhole = false;
  }
  clearTimeout(timer);
  return { text: Buffer.concat(chunks).toString(), isWhole };
}
function quoteBody({ text, isWhole }, secrets) {
  const words = secrets.flatMap((secret) => secret.split(/[\s;,=]+/)).filter((word) => word.length >= SECRET_LENGTH_MIN);
  words.sort((a, b) => b.length - a.length);
  const hidden = words.reduce((rest, word) => rest.replaceAll(word, "[hidden]"), text);
  const line = hidden.replace(/\s+/g, " ").trim();
  const quote = escapeText(line.slice(0, QUOTE_LENGTH_MAX));
  return isWhole && line.length <= QUOTE_LENGTH_MAX ? quote : `${quote}…`;
}
var OUTCOME_HEADER = "vouch-outcome", SKIPPED = "skipped", RETURNED_ERROR = "returned-error", ATTEMPT_HEADER = "vouch-attempt", BODY_BYTES_MAX = 16384, QUOTE_LENGTH_MAX = 300, SECRET_LENGTH_MIN = 8, CHECK_ANSWER, UNTRUSTED, TEMPORARY_STATUSES, SKIPPED_RESPONSE;
var init_responses = __esm(() => {
  init_errors();
  init_escape();
  init_ambiguous_errors();
  init_outcome_errors();
  init_retry_after();
  init_headers();
  CHECK_ANSWER = /^("?)(executed|not-executed|unknown)\1$/;
  UNTRUSTED = /^(?:CERT_[A-Z_]+|\w*SELF_SIGNED_CERT\w*|UNABLE_TO_(?:GET_ISSUER_CERT\w*|VERIFY_LEAF_SIGNATURE)|ERR_TLS_CERT_ALTNAME_INVALID)$/;
  TEMPORARY_STATUSES = new Set([401, 403, 404, 405, 407, 410, 421, 425, 426]);
  SKIPPED_RESPONSE = { status: 200, text: "", headers: { [OUTCOME_HEADER]: SKIPPED } };
});

// src/tasks/http/closing-monitor.ts
class ClosingMonitor {
  #closing = null;
  #lastClosingResponseAt = 0;
  #bypassed = new Set;
  get needsProbe() {
    return this.#closing !== null && performance.now() - this.#lastClosingResponseAt < PROBING_MS;
  }
  recordResponse({ headers }) {
    const id = headers.get(CLOSING_HEADER);
    if (id === null || this.#bypassed.has(id))
      return;
    this.#closing = id;
    this.#lastClosingResponseAt = performance.now();
  }
  async probe(send) {
    const closing = this.#closing;
    const response = await send();
    this.recordResponse(response);
    if (response.headers.has(CLOSING_HEADER) || AWAY_STATUSES.has(response.status))
      return false;
    if (this.#bypassed.size >= BYPASSED_MAX)
      this.#bypassed.clear();
    if (closing !== null)
      this.#bypassed.add(closing);
    if (this.#closing === closing)
      this.#closing = null;
    return true;
  }
}
var BYPASSED_MAX = 100, AWAY_STATUSES, PROBING_MS = 60000;
var init_closing_monitor = __esm(() => {
  init_headers();
  AWAY_STATUSES = new Set([502, 503, 504]);
});

// src/tasks/http/lockstep.ts
class Lockstep {
  #doubts = new Map;
  postEndedInDoubt(reference) {
    this.#doubts.set(reference, (this.#doubts.get(reference) ?? 0) + 1);
    if (this.#doubts.size > TASKS_MAX2)
      this.#doubts.delete(this.#doubts.keys().next().value);
  }
  needsSecondCheck(reference) {
    return (this.#doubts.get(reference) ?? 1) % 2 === 0;
  }
  forget(reference) {
    this.#doubts.delete(reference);
  }
}
var TASKS_MAX2 = 1e4;

// src/tasks/http/service.ts
class Service {
  #headers;
  #options;
  #closing = new ClosingMonitor;
  #lockstep = new Lockstep;
  constructor(headers, options) {
    this.#headers = headers;
    this.#options = options;
  }
  async execute(url, task, context) {
    try {
      await this.#post(url, task, context);
      this.#lockstep.forget(task.reference);
    } catch (thrown) {
      if (!isNothingHappened(thrown))
        this.#lockstep.postEndedInDoubt(task.reference);
      throw thrown;
    }
  }
  async check(url, task, context) {
    let { answer } = await this.#sendCheck(url, task, context, context.signal);
    if (answer === "not-executed" && this.#lockstep.needsSecondCheck(task.reference))
      answer = await this.#sendSecondCheck(url, task, context);
    if (answer instanceof Error)
      throw answer;
    if (answer === "executed")
      this.#lockstep.forget(task.reference);
    return answer;
  }
  async #post(url, task, context) {
    let own = await this.#userHeaders(task, context);
    if (this.#closing.needsProbe) {
      await this.#probe(url, own, context.signal);
      own = await this.#userHeaders(task, context);
    }
    const headers = sharedHeaders(task, context, own, this.#options.nodeKeys);
    headers.set("idempotency-key", toIdempotencyKey(task.reference));
    if (!headers.has("content-type"))
      headers.set("content-type", contentTypeOf(task));
    context.noteHttpRequest?.();
    const response = await this.#send(url, { method: "POST", headers, body: task.value, signal: context.signal });
    this.#closing.recordResponse(response);
    if (response.ok) {
      if (isSkippedResponse(response))
        context.noteSkipped?.();
      if (response.headers.get("content-length") !== "0")
        readBody(response, BODY_MS);
      return;
    }
    const answer = describeResponse2(response, await readBody(response, BODY_MS), collectSecrets(url, own));
    throw responseToError(response, `${requestText("POST", url)} answered ${answer}`);
  }
  async #probe(url, own, signal) {
    const send = async () => {
      const headers = new Headers(own);
      headers.set("cache-control", "no-store, no-cache");
      const response = await this.#send(url, { method: "GET", headers, body: null, signal });
      readBody(response, BODY_MS);
      return response;
    };
    if (await this.#closing.probe(send).catch(() => false))
      return;
    const message = `${requestText("POST", url)} was not sent: its handler was closed, and no new one has answered`;
    throw flagAsUncounted(new NothingHappened(message, { retryAfterMs: CLOSED_PAUSE_MS }));
  }
  async #sendSecondCheck(url, task, context) {
    const limitMs = Math.min(SECOND_CHECK_MS, Math.ceil((this.#options.checkTimeoutMs ?? Infinity) / 4));
    const signal = AbortSignal.any([context.signal, AbortSignal.timeout(limitMs)]);
    const second = await this.#sendCheck(url, task, context, signal).catch(() => null);
    if (context.signal.aborted)
      this.#lockstep.forget(task.reference);
    context.signal.throwIfAborted();
    if (second === null || second.answer instanceof Error && second.status !== 409)
      return "not-executed";
    return second.answer;
  }
  async #sendCheck(url, task, context, signal) {
    const own = await this.#userHeaders(task, context);
    const headers = sharedHeaders(task, context, own, this.#options.nodeKeys);
    headers.set("cache-control", "no-store, no-cache");
    const asked = new URL(url);
    asked.searchParams.set("idempotency_key", toIdempotencyKey(task.reference));
    asked.searchParams.set("nonce", import_node_crypto3.randomUUID());
    const response = await this.#send(asked, { method: "GET", headers, body: null, signal });
    const { status } = response;
    const body = await readBody(response, status === 200 ? null : BODY_MS);
    const answer = parseCheckAnswer(status, body);
    if (answer !== null)
      return { status, answer };
    const came = describeResponse2(response, body, collectSecrets(url, own));
    const message = `${requestText("GET", url)}: expected 200 with executed, not-executed or unknown, got ${came}`;
    return { status, answer: new Error(message) };
  }
  async #userHeaders(task, context) {
    if (typeof this.#headers !== "function")
      return this.#headers;
    let headers;
    try {
      headers = await this.#headers(task, context);
    } catch (cause) {
      if (isFailedForGood(cause))
        throw cause;
      throw flagAsUncounted(new NothingHappened("no request was sent, because `headers` threw", { cause, retryAfterMs: 0 }));
    }
    const violations = headerViolations("what `headers` returned", headers);
    if (violations.length > 0)
      throw new NothingHappened(`no request was sent: ${violations.join("; ")}`);
    return headers;
  }
  async #send(url, request) {
    if (!this.#options.reusesConnections)
      request.headers.set("connection", "close");
    const options = {
      ...request,
      redirect: "manual",
      proxy: false,
      timeout: false,
      decompress: false,
      ...!this.#options.reusesConnections && { keepalive: false }
    };
    request.signal.throwIfAborted();
    try {
      return await directFetch(url, options);
    } catch (thrown) {
      request.signal.throwIfAborted();
      throw classifyFetchError(thrown, requestText(request.method, url));
    }
  }
}
function requestText(method, { origin }) {
  return `${method} ${origin}`;
}
function describeResponse2({ status }, body, secrets) {
  const note = status >= 300 && status < 400 ? " (redirects are not followed)" : "";
  const quote = quoteBody(body, secrets);
  return `${status}${note}${quote === "" ? "" : `: ${quote}`}`;
}
function collectSecrets(url, own) {
  const values = Object.entries(own).flatMap(([name, value]) => NO_SECRETS.test(name) ? [] : [value]);
  const segments = url.pathname.split("/").filter((segment) => !PLAIN_WORD.test(segment));
  return [...values, url.pathname, ...segments, ...url.searchParams.values(), ...url.search.slice(1).split("&")];
}
var import_node_crypto3, BODY_MS = 1000, SECOND_CHECK_MS = 1000, CLOSED_PAUSE_MS = 1000, NO_SECRETS, PLAIN_WORD;
var init_service = __esm(() => {
  import_node_crypto3 = require("node:crypto");
  init_outcome_errors();
  init_responses();
  init_closing_monitor();
  init_headers();
  init_direct_fetch();
  NO_SECRETS = /^(?:accept|content-type|user-agent)$/i;
  PLAIN_WORD = /^[a-z]{1,15}$/;
});

// src/tasks/http/http-tasks.ts
function httpTasks(definition) {
  if (typeof definition !== "object" || definition === null)
    throw new TaskModuleError(["httpTasks: expected an object with topic, execute and onUnknown"]);
  const { execute, check, headers = {}, ...rest } = definition;
  const violations = [
    ...urlViolations("execute", execute),
    ...check === undefined ? [] : urlViolations("check", check),
    ...typeof headers === "function" ? [] : headerViolations("headers", headers)
  ];
  if (violations.length > 0)
    throw new TaskModuleError(violations.map((violation) => `httpTasks: ${violation}`));
  const service = new Service(headers, {
    reusesConnections: check !== undefined,
    nodeKeys: {
      ...fingerprintKeys({ ...rest, check: check && "function" }),
      ...rest.onError && { onError: rest.onError }
    },
    checkTimeoutMs: rest.checkTimeoutMs
  });
  const executeUrl = new URL(execute);
  const checkUrl = check === undefined ? null : new URL(check);
  const needsPayload = rest.decode !== undefined || rest.schema !== undefined;
  const tasks = {
    ...rest,
    onError: rest.onError ?? "unknown",
    ...!needsPayload && { decode: rest.onFailed === undefined ? () => {
      return;
    } : jsonIfAny },
    execute: (task, context) => service.execute(executeUrl, task, context)
  };
  return checkUrl === null ? tasks : { ...tasks, check: (task, context) => service.check(checkUrl, task, context) };
}
function jsonIfAny({ value }) {
  try {
    return parseJson(value ?? "");
  } catch {
    return;
  }
}
function urlViolations(name, given) {
  const expected = `${name}: expected a URL that begins with http:// or https://`;
  if (typeof given !== "string" && !(given instanceof URL))
    return [`${expected}, got ${given === undefined ? "nothing" : `a value of type ${typeof given}`}`];
  if (!/^https?:\/\//i.test(String(given)))
    return [`${expected}, got ${given === "" ? "an empty text" : "a text that does not"}`];
  const url = URL.parse(String(given));
  if (url === null)
    return [`${expected}, got one whose host or port is not valid`];
  if (url.username === "" && url.password === "")
    return [];
  return [`${name}: expected a URL without a user and a password; send them in the header Authorization`];
}
var init_http_tasks = __esm(() => {
  init_errors();
  init_json();
  init_headers();
  init_service_keys();
  init_service();
});

// src/tasks/definition/fencing-token.ts
var exports_fencing_token = {};
__export(exports_fencing_token, {
  FencingToken: () => FencingToken
});

class FencingToken {
  epoch;
  sequence;
  constructor(epoch, sequence) {
    this.epoch = epoch;
    this.sequence = sequence;
  }
  static parse(text) {
    const match = /^(\d{16})-(\d{16})$/.exec(text);
    if (match === null)
      return null;
    const epoch = Number(match[1]);
    const sequence = Number(match[2]);
    return Number.isSafeInteger(epoch) && Number.isSafeInteger(sequence) ? new FencingToken(epoch, sequence) : null;
  }
  compare(other) {
    return this.epoch === other.epoch ? this.sequence - other.sequence : this.epoch - other.epoch;
  }
  toString() {
    return `${String(this.epoch).padStart(DIGITS, "0")}-${String(this.sequence).padStart(DIGITS, "0")}`;
  }
  toJSON() {
    return this.toString();
  }
}
var DIGITS = 16;

// src/definitions.ts
var init_definitions = __esm(() => {
  init_errors();
  init_batched();
  init_outcome_errors();
  init_http_tasks();
  init_json();
});

// src/util/files/text-file.ts
class TextFileDecoder {
  #named;
  #head = Buffer.alloc(0);
  #decoders = null;
  #lineFeeds = 0;
  #carriageReturns = 0;
  constructor(encoding = "utf-8") {
    this.#named = encoding;
  }
  *decode(chunk) {
    const stream = chunk !== null;
    let bytes = chunk ?? Buffer.alloc(0);
    if (this.#decoders === null) {
      bytes = this.#head = Buffer.concat([this.#head, bytes]);
      if (stream && bytes.length < HEAD_BYTES)
        return;
      const encoding = detectEncoding(bytes) ?? this.#named;
      this.#decoders = Array.from({ length: 2 }, () => new TextDecoder(encoding, { fatal: true, ignoreBOM: true }));
    }
    const [ahead, decoder] = this.#decoders;
    try {
      ahead.decode(bytes, { stream });
    } catch {
      yield this.#countLineEnds(textBeforeFault(decoder, bytes));
      const why = decoder.encoding === "utf-8" ? NOT_UTF8 : `expected ${decoder.encoding}, got other bytes`;
      throw new LineError(Math.max(this.#lineFeeds, this.#carriageReturns) + 1, why);
    }
    yield this.#countLineEnds(decoder.decode(bytes, { stream }));
  }
  #countLineEnds(text) {
    for (let at = text.indexOf(`
`);at >= 0; at = text.indexOf(`
`, at + 1))
      this.#lineFeeds++;
    for (let at = text.indexOf("\r");at >= 0; at = text.indexOf("\r", at + 1))
      this.#carriageReturns++;
    return text;
  }
}
function textBeforeFault(decoder, bytes) {
  let text = "";
  try {
    for (const at of bytes.keys())
      text += decoder.decode(bytes.subarray(at, at + 1), { stream: true });
  } catch {}
  return text;
}
function detectEncoding(bytes) {
  const head = bytes.toString("hex", 0, HEAD_BYTES);
  const other = NO_TEXT2.find(([start]) => start.test(head));
  if (other !== undefined)
    throw new LineError(1, `expected text, got ${other[1]}`);
  if (/^(fffe|((?!00)..00){2})/.test(head))
    return "utf-16le";
  if (/^(feff|(00(?!00)..){2})/.test(head))
    return "utf-16be";
  return head.startsWith("efbbbf") ? "utf-8" : null;
}
function readSettingsFile(path) {
  const bytes = Buffer.allocUnsafe(SETTINGS_BYTES_MAX + 1);
  const file = import_node_fs2.openSync(path, "r");
  let length = 0;
  try {
    for (let read = 1;read > 0 && length < bytes.length; length += read)
      read = import_node_fs2.readSync(file, bytes, length, bytes.length - length, null);
  } finally {
    import_node_fs2.closeSync(file);
  }
  if (length > SETTINGS_BYTES_MAX)
    throw new RangeError(`expected at most ${SETTINGS_BYTES_MAX} bytes, got more`);
  const decoder = new TextFileDecoder;
  return [...decoder.decode(bytes.subarray(0, length)), ...decoder.decode(null)].join("").replace(/^\ufeff+/, "");
}
var import_node_fs2, NOT_UTF8 = "expected UTF-8, got other bytes (Windows-1252 or Latin-1?)", LineError, HEAD_BYTES = 4, SETTINGS_BYTES_MAX = 1048576, NO_TEXT2;
var init_text_file = __esm(() => {
  import_node_fs2 = require("node:fs");
  LineError = class LineError extends Error {
    line;
    why;
    constructor(line, why) {
      super(`line ${line}: ${why}`);
      this.line = line;
      this.why = why;
    }
  };
  NO_TEXT2 = [
    [/^(fffe0000|0000feff)/, "UTF-32; save it as UTF-8"],
    [/^(504b0304|d0cf11e0)/, "a workbook or a ZIP archive; save the sheet as CSV UTF-8, or unpack the archive"],
    [/^1f8b/, "gzip; unpack it first"]
  ];
});

// src/util/files/followed-file.ts
function isContent(path) {
  return CONTENT.test(path) && !import_node_fs3.existsSync(path);
}
function withoutPath(path, error) {
  if (import_node_fs3.existsSync(FIRST_FOLDER.exec(path)?.[0] ?? path))
    return null;
  const { code } = error;
  return `the file cannot be opened (${code}); expected a path, and what came is not shown, because it may be the secret itself`;
}
function refuseContentAsPath(option, path) {
  if (isContent(path))
    throw new ConfigurationError([`${option}: ${NOT_A_PATH}`]);
}

class FollowedFile {
  #path;
  #form;
  #onChange;
  #canChange;
  #text;
  #value;
  #problem = null;
  #readAt = performance.now();
  constructor(path, form, onChange) {
    refuseContentAsPath(form.option, path);
    this.#path = path;
    this.#form = form;
    this.#onChange = onChange;
    try {
      this.#text = readSettingsFile(path);
      this.#value = form.parse(this.#text);
      this.#canChange = import_node_fs3.statSync(path).isFile();
    } catch (error) {
      const hidden = form.isPublic === true ? null : withoutPath(path, error);
      throw new ConfigurationError([hidden === null ? this.#describe(error) : `${form.option}: ${hidden}`]);
    }
  }
  current() {
    this.#follow();
    return this.#value;
  }
  get problem() {
    this.#follow();
    return this.#problem;
  }
  #follow() {
    if (!this.#canChange || performance.now() - this.#readAt < READ_AGAIN_MS)
      return;
    this.#readAt = performance.now();
    const textBefore = this.#text;
    const problemBefore = this.#problem;
    try {
      const text = readSettingsFile(this.#path);
      if (text !== textBefore)
        this.#value = this.#form.parse(text);
      this.#text = text;
      this.#problem = null;
    } catch (error) {
      this.#problem = this.#describe(error);
    }
    if (this.#text !== textBefore || this.#problem !== problemBefore)
      this.#onChange(this.#problem);
  }
  #describe(error) {
    const { option, ifBinary } = this.#form;
    return `${option} ${this.#path}: ${(error instanceof LineError ? ifBinary : undefined) ?? describeError(error)}`;
  }
}
var import_node_fs3, READ_AGAIN_MS = 100, CONTENT, FIRST_FOLDER, NOT_A_PATH = "expected the path of a file, got its content";
var init_followed_file = __esm(() => {
  import_node_fs3 = require("node:fs");
  init_errors();
  init_text_file();
  CONTENT = /-----BEGIN |LS0tLS1CRUdJ|\beyJ[\w-]+\.[\w-]+\.|^([\w.-]+:)?[\da-f]{32,}\s*$/;
  FIRST_FOLDER = /^[/\\]*[^/\\]+(?=[/\\])/;
});

// src/util/removed-options.ts
function replacedByRetry(instead) {
  return `was removed; give the task definition ${instead}. The default is 30 attempts in over two hours`;
}
var REMOVED_KEYS, REMOVED_OPTIONS;
var init_removed_options = __esm(() => {
  REMOVED_KEYS = new Map([
    ["attemptsMax", replacedByRetry("its attempts, as in retry: { attempts: 5, delaysMs: [1000, 10000] }")],
    ["retryBackoffMs", replacedByRetry("its waits, as in retry: { delaysMs: [200, 400, 800, 1600] }")],
    [
      "retryBackoffMaxMs",
      replacedByRetry("its waits, of which the last repeats, as in retry: { attempts: 30, delaysMs: [1000, 10000] }")
    ],
    ["outageMaxMs", replacedByRetry("waits that outlast an outage, as in retry: { attempts: 61, delaysMs: [60000] }")],
    [
      "checkRetryMs",
      "was removed; leave it out. A check that throws is asked for as long as the task definition's retry lasts, " + "and in an outage for up to a day"
    ]
  ]);
  REMOVED_OPTIONS = new Map([
    ...[...REMOVED_KEYS].map(([key, text]) => [key, `${text}. To change it for --post, use a module with httpTasks`]),
    ...["filterCapacity", "filterGenerations"].map((key) => [key, "was removed, and had no effect; leave it out. --remember sets how many task ids a node keeps"])
  ]);
});

// src/config/exact-text.ts
var init_exact_text = __esm(() => {
  init_utf8();
});

// src/util/address.ts
function isLoopback(host) {
  const plain = host.toLowerCase();
  return plain === "localhost" || plain === "::1" || import_node_net2.isIP(plain) === 4 && plain.startsWith("127.");
}
function formatAddress({ host, port }) {
  return host.includes(":") ? `[${host}]:${port}` : `${host}:${port}`;
}
var import_node_net2;
var init_address = __esm(() => {
  import_node_net2 = require("node:net");
});

// src/util/iso-time.ts
function parseIsoTime(text) {
  return parseWithDefaultZone(text, "Z");
}
function parseZonedTime(text) {
  return parseWithDefaultZone(text, null);
}
function parseWithDefaultZone(text, defaultZone) {
  if (CANONICAL.test(text)) {
    const date = new Date(text);
    if (date.getUTCDate() === Number(text.slice(8, 10)))
      return date.getTime();
  }
  let parts;
  for (const form of FORMS)
    parts ??= form.exec(text.trim())?.groups;
  if (parts === undefined)
    return Number.NaN;
  const { year, month = "", day = "", weekday, time = "00:00", utc, offset, hours } = parts;
  const zone = utc ? "Z" : offset ? `${offset.slice(0, 3)}:${offset.slice(-2)}` : hours ? `${hours}:00` : defaultZone;
  const monthNumber = weekday === undefined ? month : String(MONTHS.indexOf(month.toLowerCase()) + 1);
  const date = `${year}-${monthNumber.padStart(2, "0")}-${day.padStart(2, "0")}`;
  const midnight = new Date(`${date}T00:00Z`);
  if (zone === null || midnight.getUTCDate() !== Number(day))
    return Number.NaN;
  if (weekday !== undefined && WEEKDAYS[midnight.getUTCDay()] !== weekday.toLowerCase())
    return Number.NaN;
  return Date.parse(`${date}T${time.replace(",", ".")}${zone}`);
}
var TIME, ZONE, NAME3, WEEKDAY = "(?<weekday>[a-z]{3})", MONTH = "(?<month>[a-z]{3})", DAY, YEAR, FORMS, CANONICAL, MONTHS, WEEKDAYS;
var init_iso_time = __esm(() => {
  TIME = String.raw`(?<time>\d\d:\d\d(?::\d\d(?:[.,]\d+)?)?)`;
  ZONE = String.raw`(?:(?<utc>Z|UTC|GMT)|(?:UTC|GMT)?(?<offset>[+-]\d\d:?\d\d)|(?<hours>[+-]\d\d))`;
  NAME3 = String.raw`(?:\[[\w/+:-]+\]| \([^()]+\)|(?<=[+-]\d{4}) [\w+-]{3,5}(?: m=[+-][\d.]+)?)?`;
  DAY = String.raw`(?<day>\d\d?)`;
  YEAR = String.raw`(?<year>\d{4})`;
  FORMS = [
    String.raw`(?<year>\d{4}|[+-]\d{6})-(?<month>\d\d)-(?<day>\d\d)(?:[T ]${TIME}(?: ?${ZONE}${NAME3})?)?`,
    `${WEEKDAY} ${MONTH} +${DAY} ${TIME} ${ZONE} ${YEAR}`,
    `${WEEKDAY} ${MONTH} ${DAY} ${YEAR} ${TIME} ${ZONE}${NAME3}`,
    `${WEEKDAY}, ${DAY} ${MONTH} ${YEAR} ${TIME} ${ZONE}`
  ].map((form) => new RegExp(`^${form}$`, "i"));
  CANONICAL = /^\d{4}-\d\d-\d\dT\d\d:\d\d:\d\d\.\d{3}Z$/;
  MONTHS = "jan feb mar apr may jun jul aug sep oct nov dec".split(" ");
  WEEKDAYS = "sun mon tue wed thu fri sat".split(" ");
});

// src/config/quantities.ts
function parseDurationMs(text) {
  const iso = ISO_DURATION.exec(text);
  const spelled = iso === null ? text : `${iso[1] ?? ""}${iso[2] ?? ""}`.toLowerCase();
  let sum = 0;
  let read = 0;
  let lastUnitMs = Infinity;
  for (const [part, amount, unit = ""] of spelled.matchAll(/(\d+(?:\.\d+)?) ?([a-z]+) ?/giy)) {
    const unitMs = parseUnitMs(unit);
    if (!(unitMs < lastUnitMs))
      return Number.NaN;
    sum += Number(amount) * unitMs;
    read += part.length;
    lastUnitMs = unitMs;
  }
  return read > 0 && read === spelled.length ? withoutRoundingError(sum) : Number.NaN;
}
function parseUnitMs(unit) {
  if (unit === "M")
    return Number.NaN;
  return UNITS_MS.find(([names]) => names.test(unit))?.[1] ?? Number.NaN;
}
function withoutRoundingError(value) {
  return Number(value.toFixed(4));
}
var UNITS_MS, ISO_DURATION;
var init_quantities = __esm(() => {
  UNITS_MS = [
    [/^(ms|msecs?|millis|milliseconds?)$/i, 1],
    [/^(s|secs?|seconds?)$/i, 1000],
    [/^(m|mins?|minutes?)$/i, 60000],
    [/^(h|hrs?|hours?)$/i, 3600000],
    [/^(d|days?)$/i, 86400000],
    [/^(w|weeks?)$/i, 604800000]
  ];
  ISO_DURATION = /^P(?:([\d.]+[DW]))?(?:T((?:[\d.]+[HMS]){1,3}))?$/i;
});

// src/config/option-types.ts
function stripQuotes(value) {
  return value.trim().replace(/^(["'])((?:(?!\1).)*)\1$/s, "$2").trim();
}
function keyword(raw) {
  return typeof raw === "string" ? stripQuotes(raw).toLowerCase() : "";
}
function splitItems(raw) {
  if (Array.isArray(raw))
    return raw.map((item) => typeof item === "string" ? stripQuotes(item) : "");
  if (typeof raw !== "string")
    return [];
  const list = stripQuotes(raw).replace(/^\[\s*(["'].*)\]$/s, "$1");
  const items = list.split(/[,;]|(?<=:\d{1,5})\s+(?=[^\s,;])/).map(stripQuotes);
  return items.at(-1) === "" ? items.slice(0, -1) : items;
}
function text(placeholder, pattern = /^/, expected = "a text") {
  return {
    placeholder,
    parse: (raw) => typeof raw === "string" && pattern.test(raw) ? accept(raw) : reject(expected)
  };
}
function name(placeholder, pattern, expected) {
  const type = text(placeholder, pattern, expected);
  return { ...type, parse: (raw) => type.parse(typeof raw === "string" ? stripQuotes(raw) : raw) };
}
function isWord(raw, word) {
  return keyword(raw).replaceAll("_", "-") === word.toLowerCase().replaceAll("_", "-");
}
function choice(words, synonyms = {}) {
  const meanings = [...words.map((word) => [word, word]), ...Object.entries(synonyms)];
  return {
    placeholder: words.join("|"),
    parse(raw) {
      const word = meanings.find(([spelling]) => isWord(raw, spelling))?.[1];
      return word === undefined ? reject(`one of ${words.join(", ")}`) : accept(word);
    }
  };
}
function parsePastMoment(text, nowMs) {
  return parseTimeOrDuration(stripQuotes(text).replace(/(?<=[a-z]) ago$/i, ""), nowMs, -1);
}
function parseFutureMoment(text, nowMs) {
  return parseTimeOrDuration(stripQuotes(text).replace(/^(in |\+)(?=[\d.]+ ?[a-z])/i, ""), nowMs, 1);
}
function parseTimeOrDuration(text, nowMs, direction) {
  if (text.toLowerCase() === "now")
    return nowMs;
  if (/^\d{13}$/.test(text))
    return Number(text);
  const durationMs = parseDurationMs(text);
  if (durationMs <= DURATION_MS_MAX)
    return nowMs + direction * Math.round(durationMs);
  const ms = /^\w/.test(text) ? parseIsoTime(text) : Number.NaN;
  return Number.isNaN(ms) ? null : ms;
}
function momentType(read) {
  return {
    placeholder: "SPAN|TIME",
    parse(raw) {
      if (typeof raw === "string" && read(raw, 0) !== null)
        return accept(raw);
      const isDate = typeof raw === "string" && /^\d{4}-\d\d-\d\d/.test(raw);
      if (isDate && /\d (?!UTC|GMT)[A-Z]{2,5}$/i.test(raw))
        return reject("a time of 24 hours, in UTC or with an offset such as +01:00");
      return reject(`90s, 15m, 1h or 7d, or a time${isDate ? " that exists," : ""} such as 2026-12-23T21:40 (UTC)`);
    }
  };
}
function parseAddress(value) {
  const match = /^(?:\[([0-9A-Fa-f:.]+)\]|([^\s:[\]/]+)):(\d{1,5})$/.exec(value);
  const host = match?.[1] ?? match?.[2];
  const port = Number(match?.[3]);
  return host === undefined || port > 65535 ? null : { host, port };
}
function isServer(address) {
  return (parseAddress(address)?.port ?? 0) > 0;
}
var import_node_net3, accept = (value) => ({ ok: true, value }), reject = (expected) => ({ ok: false, expected }), filePath, toggle, DURATION_MS_MAX = 100000000000000, moment, futureMoment, hostName, SERVERS = "host:port, with more of them after commas", HOST_ALONE, KAFKA_PORT = 9092, addressList;
var init_option_types = __esm(() => {
  import_node_net3 = require("node:net");
  init_address();
  init_iso_time();
  init_quantities();
  filePath = text("FILE", /\S/, "the path of a file");
  toggle = {
    placeholder: "",
    parse(raw) {
      if (raw === true || raw === 1 || /^(true|yes|on|1)$/.test(keyword(raw)))
        return accept(true);
      if (raw === false || raw === 0 || /^(false|no|off|0)$/.test(keyword(raw)))
        return accept(false);
      return reject("true or false");
    }
  };
  moment = momentType(parsePastMoment);
  futureMoment = momentType(parseFutureMoment);
  hostName = {
    placeholder: "HOST",
    parse(raw) {
      const host = typeof raw === "string" ? stripQuotes(raw).replace(/^\[(.+)\]$/, "$1") : null;
      const isValid = host !== null && (/^[\p{L}\d_.-]*$/u.test(host) || import_node_net3.isIP(host) === 6 && !host.includes("%"));
      return isValid ? accept(host) : reject("one host name or IP address, without a port");
    }
  };
  HOST_ALONE = /^(?!\d+$)([\w.-]+|\[[\dA-Fa-f:.]+\])$/;
  addressList = {
    placeholder: "HOST:PORT,…",
    parse(raw) {
      if (Array.isArray(raw) && raw.length === 0)
        return accept([]);
      const items = splitItems(raw);
      if (items.some((item) => /^[\w+]*(ssl|sasl|tls)\w*:\/\//i.test(item)))
        return reject("host:port without SSL:// or SASL_…://, because TLS and SASL have options of their own");
      const addresses = items.map((item) => item.replace(/^(?:plaintext|kafka|tcp):\/\/(.*?)\/?$/i, "$1")).map((item) => HOST_ALONE.test(item) ? `${item}:${KAFKA_PORT}` : item);
      return addresses.length > 0 && addresses.every(isServer) ? accept(addresses) : reject(SERVERS);
    }
  };
});

// src/config/option.ts
function serverOption(environment, type, fallback, description) {
  return { type, default: fallback, group: "Servers", environment, description };
}
function words(key) {
  return key.split(/(?=[A-Z])/).map((word) => word.toLowerCase());
}
function flagName(key, entry) {
  const name = words(key).join("-");
  return entry?.secret === true ? `${name}-file` : name;
}
var INTEGER_MAX;
var init_option = __esm(() => {
  init_option_types();
  INTEGER_MAX = 2 ** 31 - 1;
});

// src/config/flags.ts
function splitArguments(argv, takesValue) {
  const found = [];
  for (let index = 0;index < argv.length; index += found.at(-1).words.length) {
    const [word, next] = [argv[index], argv[index + 1]];
    const [flag = "", value] = word.split(/=(.*)/s);
    if (word === "--")
      found.push({ flag, value, words: argv.slice(index) });
    else if (!word.startsWith("-") || word === "-")
      found.push({ flag: "", value: word, words: [word] });
    else if (value === undefined && takesValue(flag) && next?.startsWith("--") === false)
      found.push({ flag, value: next, words: [word, next] });
    else
      found.push({ flag, value, words: [word] });
  }
  return found;
}
var ENV_FILE = "--env-file", REMOVED_FLAGS;
var init_flags = __esm(() => {
  init_errors();
  init_followed_file();
  init_text_file();
  init_removed_options();
  init_exact_text();
  init_option();
  REMOVED_FLAGS = new Map([...REMOVED_OPTIONS].map(([key, refusal]) => [`--${flagName(key)}`, { key, takesValue: true, refusal }]));
});

// src/config/env-files.ts
function loadEnvFiles(argv) {
  const ofRuntime = namedPaths(process.execArgv).filter(isReadableFile);
  const [ofBun, ofNodejs] = IS_BUN ? [ofRuntime, []] : [[], ofRuntime];
  const given = [...ofNodejs, ...namedPaths(argv)];
  const isLoadedByBun = IS_BUN && !process.execArgv.includes("--no-env-file");
  const usual = usualPaths(isLoadedByBun);
  if (usual.length > 0 && isLoadedByBun)
    return { changed: [], warnings: checkBunsVariables(usual, given) };
  if (ofBun.length > 0 && given.length === 0)
    return { changed: [], warnings: checkBunsVariables(ofBun, given) };
  const before = { ...process.env };
  const entries = (given.length > 0 ? given : usual).flatMap(readEntries);
  for (const path of ofNodejs)
    unloadFromNodejs(path);
  const lastByName = new Map(entries.map((entry) => [entry.name, entry]));
  const effective = entries.filter((entry) => lastByName.get(entry.name) === entry && variableOf(entry.name) === undefined);
  if (effective.length === 0)
    return { changed: [], warnings: [] };
  const warnings = [...quoteWarnings(entries), ...given.length > 0 ? [] : overrideWarnings(entries, effective)];
  const variables = expandValues(effective, ({ path, name }) => warnings.push(`${path}: ${name} loses a part, because a $ in it names no variable; single quotes keep the text`));
  for (const [name, value] of variables)
    process.env[name] = value;
  const changed = [...variables].flatMap(([name, value]) => before[name] === value ? [] : name);
  return { changed, warnings: [...new Set(warnings)] };
}
function namedPaths(argv) {
  const namesFile = (flag = "") => flag === ENV_FILE || flag === OPTIONAL_ENV_FILE;
  return splitArguments(argv, namesFile).flatMap(({ flag, value }) => namesFile(flag) ? value ?? [] : []);
}
function unloadFromNodejs(path) {
  for (const [name, text] of Object.entries(import_node_util.parseEnv(import_node_fs4.readFileSync(path, "utf8"))))
    if (process.env[name] === text)
      delete process.env[name];
}
function variableOf(name) {
  return Object.hasOwn(process.env, name) ? process.env[name] : undefined;
}
function readBunfig() {
  try {
    return IS_BUN ? Bun.TOML.parse(import_node_fs4.readFileSync("bunfig.toml", "utf8")) : {};
  } catch {
    return {};
  }
}
function usualPaths(isLoadedByBun) {
  if (IS_BUN && Bun.isStandaloneExecutable || process.execArgv.some((flag) => flag.startsWith(ENV_FILE)))
    return [];
  const { env } = readBunfig();
  if ((typeof env === "object" ? env.file : env) === false)
    return [];
  const { BUN_ENV, NODE_ENV } = process.env;
  const mode = ["production", "test"].find((each) => each === (BUN_ENV ?? NODE_ENV)) ?? "development";
  const paths = [".env", `.env.${mode}`, ...mode === "test" ? [] : [".env.local"], `.env.${mode}.local`];
  if (isLoadedByBun)
    paths.push(".env.development", ".env.local", ".env.development.local");
  return [...new Set(paths)].filter(isReadableFile);
}
function isReadableFile(path) {
  try {
    import_node_fs4.accessSync(path, import_node_fs4.constants.R_OK);
    return import_node_fs4.statSync(path).isFile();
  } catch {
    return false;
  }
}
function checkBunsVariables(usual, given) {
  const entries = usual.flatMap(readEntries);
  const damaged = entries.filter(({ isLiteral, name, text }) => isLiteral && text.includes("$") && (process.env[name] ?? text) !== text).map(({ name }) => name);
  const wide = usual.filter((path) => import_node_fs4.readFileSync(path).includes(0));
  if (given.length === 0 && damaged.length === 0)
    return [
      ...wide.map((path) => `${path}: expected UTF-8, got UTF-16, which Bun misreads`),
      ...quoteWarnings(entries)
    ];
  const harm = given.length > 0 ? `they would override ${ENV_FILE}:` : `has expanded the $ in ${damaged.join(", ")}: write \\$ in double quotes, or`;
  throw new ConfigurationError([
    `Bun has loaded the variables of ${usual.join(", ")} by itself, and ${harm} start Bun with --no-env-file`
  ]);
}
function readEntries(path) {
  try {
    const content = readSettingsFile(path).replaceAll(/\r\n?/g, `
`);
    const quoted = new Map(content.matchAll(QUOTED).map(([, name, quote, rest]) => [name, { quote, rest }]));
    return Object.entries(import_node_util.parseEnv(content)).map(([name, text = ""]) => {
      const { quote, rest } = quoted.get(name) ?? { rest: "" };
      return { path, name, text, isLiteral: quote === "'", isMisquoted: rest === undefined || /^\s*[^\s#]/.test(rest) };
    });
  } catch (error) {
    throw new ConfigurationError([`${path}: ${describeError(error)}`]);
  }
}
function expandValues(entries, onUnset) {
  const values = new Map;
  const expand = (text, entry) => text.replaceAll(REFERENCE, (_, bare, braced, fallback) => {
    const name = bare ?? braced;
    if (name === undefined)
      return "$";
    const value = values.get(name) ?? variableOf(name);
    if (value === undefined && fallback === undefined)
      onUnset(entry);
    return value ?? expand(fallback ?? "", entry);
  });
  for (const file of [...Map.groupBy(entries, ({ path }) => path).values()].reverse()) {
    for (const { name, text } of file)
      values.set(name, text);
    for (const entry of file)
      if (!entry.isLiteral)
        values.set(entry.name, expand(entry.text, entry));
  }
  return values;
}
function quoteWarnings(entries) {
  return entries.filter(({ isMisquoted }) => isMisquoted).map(({ path, name }) => `${path}: the quotes of ${name} do not end where its line does; ${QUOTING_ADVICE}`);
}
function overrideWarnings(entries, effective) {
  const plain = new Map(entries.filter(({ path }) => path === ".env").map(({ name, text }) => [name, text]));
  const overriding = effective.filter(({ name, text }) => (plain.get(name) ?? text) !== text);
  return [...Map.groupBy(overriding, ({ path }) => path)].map(([path, own]) => `${path} overrides ${own.map(({ name }) => name).join(", ")} of .env; to load only .env, add ${ENV_FILE} .env`);
}
var import_node_fs4, import_node_util, IS_BUN, OPTIONAL_ENV_FILE = "--env-file-if-exists", REFERENCE, QUOTED, QUOTING_ADVICE = "put a value in a kind of quotes that it does not contain, or in none if it ends in a backslash";
var init_env_files = __esm(() => {
  import_node_fs4 = require("node:fs");
  import_node_util = require("node:util");
  init_errors();
  init_text_file();
  init_flags();
  IS_BUN = process.versions["bun"] !== undefined;
  REFERENCE = /\\\$|\$(\w+)|\$\{(\w*)(?::-((?:\$\{[^}]*\}|[^}])*))?\}/g;
  QUOTED = /^[ \t]*(?:export\s+)?([\w.-]+)\s*[=:]\s*(['"`])(?:(?:\\[^]|(?!\2)[^\\])*\2(.*))?/gm;
});

// src/util/exit-code.ts
var ExitCode;
var init_exit_code = __esm(() => {
  ExitCode = {
    done: 0,
    proofFailed: 1,
    usage: 2,
    gaveUp: 3,
    partly: 4
  };
});

// src/node/process/ending.ts
function exitCodeOf(error) {
  return error instanceof VouchError && USAGE_CODES.has(error.code) ? ExitCode.usage : ExitCode.gaveUp;
}
function failureText(error) {
  if (error instanceof ConfigurationError)
    return listed("configuration", error.violations.map(escapeText));
  if (error instanceof TaskModuleError)
    return describeError(error).split(`
`).map(escapeText).join(`
`);
  const path = codeOf(error) === "ERR_ACCESS_DENIED" && Object(error).resource;
  return escapeText(describeError(error) + (typeof path === "string" && path !== "" ? ` (${path})` : ""));
}
function exitSoon(code) {
  process.exitCode = code;
  setTimeout(() => process.exit(), LINGER_MS).unref();
}
var USAGE_CODES, LINGER_MS = 1000;
var init_ending = __esm(() => {
  init_errors();
  init_escape();
  init_exit_code();
  USAGE_CODES = new Set(["configuration", "data-dir", "task-module", "usage"]);
});

// src/node/process/stop-signals.ts
function exitOnStopSignal() {
  const exit = Object.assign(() => process.exit(), { [EARLY]: true });
  for (const signal of SIGNALS)
    process.prependListener(signal, exit);
}
var SIGNALS, EARLY;
var init_stop_signals = __esm(() => {
  init_errors();
  init_exit_code();
  SIGNALS = ["SIGTERM", "SIGINT", "SIGHUP"];
  EARLY = Symbol.for("vouch.earlySignalListener");
});

// src/node/process/take-over.ts
function takeOverProcess() {
  exitOnStopSignal();
  for (const stream of [process.stdout, process.stderr])
    stream.on("error", () => {
      return;
    });
  if (process.versions["bun"] !== undefined)
    sendConsoleThroughStreams();
}
function sendConsoleThroughStreams() {
  Object.assign(console, new import_node_console.Console(process.stdout, process.stderr));
}
var import_node_console;
var init_take_over = __esm(() => {
  import_node_console = require("node:console");
  init_stop_signals();
});

// src/node/process/worker.ts
async function runAsWorker(tasks, options, loadRunner) {
  if (isWorker)
    return refuseSecondCall();
  isWorker = true;
  takeOverProcess();
  try {
    if (Object(tasks) !== tasks || tasks instanceof URL)
      throw new VouchError("usage", `runWorker: expected a function, as in ${EXAMPLE}, got ${shownField(tasks)}`);
    const warnings = loadEnvironment(tasks);
    const loadTasks = typeof tasks === "function" ? tasks : () => tasks;
    const run = await loadRunner();
    exitSoon(await run(loadTasks, options, warnings));
  } catch (error) {
    process.stderr.write(`${failureText(error)}
`);
    exitSoon(exitCodeOf(error));
  }
}
function loadEnvironment(tasks) {
  const { changed, warnings } = loadEnvFiles(process.argv.slice(2));
  const areImported = typeof tasks !== "function" && !("then" in tasks);
  const forRuntime = changed.filter((name) => READ_AT_START.test(name)).map(startVariableWarning);
  const forModules = areImported && changed.length > 0 ? [lateVariablesWarning(changed)] : [];
  return [...permissionWarnings(), ...warnings, ...forRuntime, ...forModules];
}
function refuseSecondCall() {
  process.stderr.write(`runWorker: expected one call in a process, got a second; give the first a list of all definitions
`);
  process.once("exit", () => process.exitCode = ExitCode.usage);
  process.kill(process.pid, "SIGTERM");
  return new Promise(() => {});
}
function permissionWarnings() {
  if (process.permission?.has("fs.read", import_node_path.resolve(".env")) !== false)
    return [];
  return ["node --permission does not let this worker look for .env; if it has one, add --allow-fs-read=.env"];
}
function startVariableWarning(name) {
  return `${name} in .env comes too late for this worker, whose runtime has started; to do: set it where you start the process`;
}
function lateVariablesWarning(names) {
  return `the tasks were imported before ${names.join(", ")} got ${names.length === 1 ? "its value" : "their values"} from .env, ` + `so code at the top level of a module has read something else; to do: pass a function, as in ${EXAMPLE}`;
}
var import_node_path, EXAMPLE = 'runWorker(() => import("./tasks.ts"))', READ_AT_START, isWorker = false;
var init_worker = __esm(() => {
  import_node_path = require("node:path");
  init_env_files();
  init_errors();
  init_exit_code();
  init_values();
  init_ending();
  init_take_over();
  READ_AT_START = /^(NODE_(EXTRA_CA_CERTS|OPTIONS|USE_ENV_PROXY|USE_SYSTEM_CA)|UV_THREADPOOL_SIZE)$/;
});

// src/tasks/sending/send-error.ts
var exports_send_error = {};
__export(exports_send_error, {
  SendError: () => SendError,
  badInput: () => badInput,
  checkAll: () => checkAll,
  checkedBoolean: () => checkedBoolean,
  knownFields: () => knownFields
});
function checkAll(tasks, options, check) {
  if (!Array.isArray(tasks))
    throw badInput("tasks", "a list", shown(tasks));
  const fields = ["payload", ...options];
  try {
    return Array.from(tasks, (task, index) => {
      const { payload, ...given } = knownFields(`tasks[${index}]`, task, fields);
      return check(payload, given, `tasks[${index}].`);
    });
  } catch (error) {
    if (!(error instanceof SendError))
      throw error;
    throw new SendError(error.code, error.message, { unconfirmed: [...tasks.keys()], cause: error.cause });
  }
}
function badInput(what, expected, got) {
  return new SendError("usage", `${what}: expected ${expected}, got ${got}`);
}
function knownFields(what, given, known) {
  if (!isJsonObject(given))
    throw badInput(what, "an object", shown(given));
  for (const name of Object.keys(given))
    if (!known.includes(name))
      throw badInput(what, `only ${known.join(", ")}`, shown(name));
  return given;
}
function checkedBoolean(what, given = false) {
  if (typeof given === "boolean")
    return given;
  throw badInput(what, "true or false", shown(given));
}
var SendError;
var init_send_error = __esm(() => {
  init_errors();
  init_values();
  SendError = class SendError extends VouchError {
    ids;
    id;
    mayBeStored;
    unconfirmed;
    constructor(code, message, facts = {}) {
      const { ids = [], mayBeStored = false, unconfirmed = [...ids.keys()], cause } = facts;
      super(code, message, { cause });
      this.name = "SendError";
      this.ids = ids;
      this.id = ids[0];
      this.mayBeStored = mayBeStored;
      this.unconfirmed = unconfirmed;
    }
  };
});

// src/util/files/own-package.ts
function findPackageRoot(user) {
  const own = String(module.filename);
  const folder = import_node_path2.dirname(own.startsWith("file:") ? import_node_url.fileURLToPath(own) : own);
  const root = [import_node_path2.join(folder, ".."), import_node_path2.join(folder, "../../..")].find((each) => import_node_fs5.existsSync(import_node_path2.join(each, LIBRARY)));
  if (root !== undefined)
    return root;
  const remedy = 'mark "vouch" as external in the bundler';
  throw new VouchError("usage", `${user} must be loaded from its package, but was bundled into ${folder}; ${remedy}`);
}
function findBundle(root, name) {
  return import_node_fs5.existsSync(import_node_path2.join(root, "scripts/bundle.ts")) ? undefined : [import_node_path2.join(root, "bundles", name)].find(import_node_fs5.existsSync);
}
function findBun(root) {
  if (process.versions["bun"] !== undefined)
    return process.execPath;
  const platform = `${process.platform}-${process.arch === "arm64" ? "aarch64" : process.arch}`;
  const names = [`@oven/bun-${platform}/bin/bun`, `@oven/bun-${platform}-musl/bin/bun`];
  if (import_node_fs5.existsSync("/etc/alpine-release"))
    names.reverse();
  for (let folder = import_node_fs5.realpathSync(root);; folder = import_node_path2.dirname(folder)) {
    const found = [...names, "bun/bin/bun.exe"].map((name) => import_node_path2.join(folder, "node_modules", name)).find(import_node_fs5.existsSync);
    if (found !== undefined || folder === import_node_path2.dirname(folder))
      return found ?? "bun";
  }
}
var import_node_fs5, import_node_path2, import_node_url, LIBRARY = "lib/library.cjs";
var init_own_package = __esm(() => {
  import_node_fs5 = require("node:fs");
  import_node_path2 = require("node:path");
  import_node_url = require("node:url");
  init_errors();
});

// src/sdk/nodejs/permissions.ts
function assertPermitted({ needsBun }) {
  const needs = needsBun ? [FOR_BUN, ...NEEDS] : NEEDS;
  const missing = needs.filter(({ scope, path }) => process.permission?.has(scope, path) === false);
  if (missing.length > 0)
    throw new ConfigurationError(missing.map(({ flag, why }) => `node --permission: add ${flag}, because ${why}`));
}
var ON_LINUX, FOR_BUN, NEEDS;
var init_permissions = __esm(() => {
  init_errors();
  ON_LINUX = [
    { scope: "addon", flag: "--allow-addons", why: "the kill timer is an addon" },
    { scope: "fs.read", path: "/proc/uptime", flag: "--allow-fs-read=/proc", why: "it has the clock and the processes" }
  ];
  FOR_BUN = {
    scope: "child",
    flag: "--allow-child-process",
    why: "Bun prepares the node's code in a child process"
  };
  NEEDS = [
    { scope: "worker", flag: "--allow-worker", why: "the watchdog is a thread" },
    { scope: "net", flag: "--allow-net", why: "a node listens for its peers" },
    ...process.platform === "linux" ? ON_LINUX : []
  ];
});

// src/sdk/nodejs/load-node.ts
async function loadNode(caller) {
  const root = findPackageRoot(caller);
  const file = findBundle(root, "nodejs.cjs");
  assertPermitted({ needsBun: file === undefined });
  const bundle = file === undefined ? await bundleNow(root) : import_node_module.createRequire(file)(file);
  return bundle(SHARED_MODULES).loadProgramNode();
}
async function bundleNow(root) {
  const script = ["--no-env-file", "--no-install", "src/sdk/nodejs/bundle.ts", ...Object.keys(SHARED_MODULES)];
  const options = { cwd: root, env: { PATH: process.env["PATH"] }, maxBuffer: Infinity };
  const { stdout: code } = await import_node_util2.promisify(import_node_child_process.execFile)(findBun(root), script, options).catch((cause) => {
    const isMissing = codeOf(cause) === "ENOENT";
    throw notPacked(isMissing ? "Bun is neither in node_modules nor in PATH" : describeError(cause));
  });
  const module2 = { exports: undefined };
  const file = import_node_path3.join(root, "node-bundle.cjs");
  const source = `${code}//# sourceURL=${encodeURI(file)}`;
  try {
    new Function("require", "module", "__filename", source)(import_node_module.createRequire(file), module2, file);
  } catch (cause) {
    throw notPacked(describeError(cause));
  }
  return module2.exports;
}
function notPacked(why) {
  const what = `this vouch has no bundles/nodejs.cjs, and making it with Bun has failed: ${why}`;
  return new ConfigurationError([`${what}${TO_DO}install the tarball that "npm pack" makes`]);
}
var import_node_child_process, import_node_module, import_node_path3, import_node_util2, SHARED_MODULES;
var init_load_node = __esm(() => {
  import_node_child_process = require("node:child_process");
  import_node_module = require("node:module");
  import_node_path3 = require("node:path");
  import_node_util2 = require("node:util");
  init_outcome_errors();
  init_send_error();
  init_errors();
  init_own_package();
  init_permissions();
  SHARED_MODULES = {
    "src/tasks/definition/fencing-token.ts": exports_fencing_token,
    "src/tasks/errors/outcome-errors.ts": exports_outcome_errors,
    "src/tasks/sending/send-error.ts": exports_send_error,
    "src/util/errors.ts": exports_errors
  };
});

// src/sdk/nodejs/start-node.ts
async function startNode(options, tasks) {
  return (await loadOnce("startNode")).startProgramNode(options, tasks);
}
function runWorker(tasks, options = {}) {
  return runAsWorker(tasks, options, async () => (await loadOnce("runWorker")).runProgramNode);
}
function loadOnce(caller) {
  const { node: version } = process.versions;
  if (Number.parseInt(version) < NODEJS_VERSION_MIN) {
    const why = `expected Node.js ${NODEJS_VERSION_MIN} or newer, or Bun, got Node.js ${version}`;
    throw new VouchError("usage", `${caller}: ${why}`);
  }
  loading ??= loadNode(caller).catch((error) => {
    loading = undefined;
    throw error;
  });
  return loading;
}
var NODEJS_VERSION_MIN = 26, loading;
var init_start_node = __esm(() => {
  init_worker();
  init_errors();
  init_load_node();
});

// src/outside-bun.ts
var exports_outside_bun = {};
__export(exports_outside_bun, {
  ConfigurationError: () => ConfigurationError,
  FailedForGood: () => FailedForGood,
  FencingToken: () => FencingToken,
  NothingHappened: () => NothingHappened,
  OutcomeUnknown: () => OutcomeUnknown,
  Snooze: () => Snooze,
  VouchError: () => VouchError,
  batched: () => batched,
  defineTasks: () => defineTasks,
  httpTasks: () => httpTasks,
  parseJson: () => parseJson,
  runWorker: () => runWorker,
  startNode: () => startNode
});
var init_outside_bun = __esm(() => {
  init_definitions();
  init_start_node();
});

// src/backends/task-log/task-log.ts
function toHeaderList(headers = []) {
  return Symbol.iterator in headers ? headers : Object.entries(headers);
}
var NO_HEADERS, TOPIC_NAME;
var init_task_log = __esm(() => {
  NO_HEADERS = Object.freeze({});
  TOPIC_NAME = /^(?!\.{1,2}$)[A-Za-z0-9._-]{1,249}$/;
});

// src/tasks/records/headers.ts
function memoizeByHeaderNames(compute) {
  let lastNames;
  let lastResult;
  return (record) => {
    const names = record.headerNames ?? Object.keys(record.headers);
    if (names !== lastNames)
      lastResult = compute(lastNames = names);
    return lastResult;
  };
}
function hasVouchPrefix(name) {
  return name[VOUCH_PREFIX.length - 1] === "-" && isSameName(name.slice(0, VOUCH_PREFIX.length), VOUCH_PREFIX);
}
function isSameName(one, other) {
  return one.length === other.length && one.toLowerCase() === other.toLowerCase();
}
function isPlainRecord(record) {
  return record.laterHeaders === undefined && !hasSpecialHeader(record);
}
function isSentAsUrgent(record) {
  return hasRunFirst(record) && readHeaderText(record.headers, RUN_FIRST).toLowerCase() === "true";
}
function findHeader(headers, name) {
  if (headers === NO_HEADERS)
    return;
  if (Object.hasOwn(headers, name))
    return headers[name];
  let found;
  for (const key in headers)
    if (isSameName(key, name))
      found = headers[key];
  return found;
}
function readHeaderText(headers, name) {
  const bytes = findHeader(headers, name);
  return bytes === undefined ? "" : toReadableText(bytes);
}
function peekHeaderText(record, name) {
  if (record.asciiHeader === undefined)
    return readHeaderText(record.headers, name);
  const index = indexesByLowerCaseName(record).get(name);
  if (index === undefined)
    return "";
  const text = record.headerNames?.[index] === name ? record.asciiHeader(index) : null;
  return text ?? readHeaderText(record.headers, name);
}
var VOUCH_PREFIX = "vouch-", RUN_AT = "run-at", RUN_FIRST = "run-first", CANCELLABLE_HEADER = "vouch-cancellable", PARENT_HEADER = "vouch-parent", BYPASSED_HEADER = "vouch-bypassed", REPLAY_HEADER = "vouch-replay", hasSpecialHeader, hasRunFirst, indexesByLowerCaseName;
var init_headers2 = __esm(() => {
  init_utf8();
  init_task_log();
  hasSpecialHeader = memoizeByHeaderNames((names) => names.some((name) => hasVouchPrefix(name) || isSameName(name, RUN_AT)));
  hasRunFirst = memoizeByHeaderNames((names) => names.some((name) => isSameName(name, RUN_FIRST)));
  indexesByLowerCaseName = memoizeByHeaderNames((names) => new Map(names.map((name, index) => [name.toLowerCase(), index])));
});

// src/util/files/tls-files.ts
class TlsFiles {
  paths;
  #onChange;
  #ca;
  #cert;
  #key;
  #authorities;
  #identity = null;
  #keyMismatch = null;
  #options = { rejectUnauthorized: true };
  constructor(paths, onChange = () => {}) {
    this.paths = paths;
    const violations = [];
    const follow = (words, path, parse) => {
      try {
        const form = { option: this.option(words), parse, ifBinary: IF_BINARY, isPublic: words !== "key-file" };
        return path === "" ? null : new FollowedFile(path, form, onChange);
      } catch (error) {
        violations.push(...error.violations);
        return null;
      }
    };
    const { caFile, certFile, keyFile } = paths;
    const readKey = (text) => this.#keyIn(text);
    this.#ca = follow("ca-file", caFile, authoritiesIn);
    this.#cert = follow("cert-file", certFile, chainIn);
    this.#key = keyFile === "" ? this.#cert && follow("cert-file", certFile, readKey) : follow("key-file", keyFile, readKey);
    if (keyFile !== "" && certFile === "")
      violations.push(`${this.option("key-file")} is given: expected ${this.option("cert-file")} as well, got none`);
    this.#onChange = (problem) => void violations.push(problem);
    this.options();
    if (violations.length > 0)
      throw new ConfigurationError(violations);
    this.#onChange = onChange;
  }
  options() {
    const authorities = this.#ca?.current();
    const identity = this.#fittingIdentity();
    if (authorities === this.#authorities && identity === this.#identity)
      return this.#options;
    this.#authorities = authorities;
    this.#identity = identity;
    return this.#options = {
      rejectUnauthorized: true,
      ...authorities && { ca: pemOf(authorities), allowPartialTrustChain: true },
      ...identity && {
        cert: pemOf(identity.chain),
        key: String(identity.key.export({ type: "pkcs8", format: "pem" }))
      }
    };
  }
  get certificate() {
    return this.#identity?.chain[0] ?? null;
  }
  problems(nowMs = Date.now()) {
    this.options();
    const expiry = (words, path, certificate) => certificate && expiresSoon(certificate, nowMs) ? `${this.option(words)} ${path}: ${describeExpiry(certificate, nowMs)}` : null;
    const problems = [
      ...[this.#ca, this.#cert, this.#key].map((file) => file?.problem ?? null),
      this.#keyMismatch,
      expiry("ca-file", this.paths.caFile, this.#authorities && lastToExpire(this.#authorities)),
      expiry("cert-file", this.paths.certFile, this.certificate)
    ];
    return [...new Set(problems)].filter((problem) => problem !== null);
  }
  option(words) {
    return optionName(this.paths.prefix, words);
  }
  #fittingIdentity() {
    if (this.#cert === null || this.#key === null)
      return null;
    const chain = this.#cert.current();
    const key = this.#key.current();
    const isKnown = chain === this.#identity?.chain && key === this.#identity.key;
    const before = this.#keyMismatch;
    this.#keyMismatch = isKnown || chain[0].checkPrivateKey(key) ? null : this.#describeKeyMismatch(chain[0]);
    if (this.#keyMismatch !== null && this.#keyMismatch !== before)
      this.#onChange(this.#keyMismatch);
    return isKnown || this.#keyMismatch !== null ? this.#identity : { chain, key };
  }
  #describeKeyMismatch(certificate) {
    const { certFile, keyFile } = this.paths;
    const source = `${this.option(keyFile === "" ? "cert-file" : "key-file")} ${keyFile || certFile}`;
    return `${source}: expected the key of ${subjectOf(certificate)}, the first certificate in ${certFile}, got another key`;
  }
  #keyIn(text) {
    const hint = this.paths.keyFile === "" ? `; name its file with ${this.option("key-file")}` : "";
    const [key = ""] = blocksIn(text, /^(RSA |EC |ENCRYPTED )?PRIVATE KEY$/, "a private key", hint);
    const isEncrypted = /^-----BEGIN ENCRYPTED|^Proc-Type: 4,ENCRYPTED/m.test(key);
    const passphrase = this.paths.keyPassword?.() ?? "";
    const password = this.option(this.paths.prefix.startsWith("--") ? "key-password-file" : "key-password");
    if (isEncrypted && this.paths.keyPassword === undefined)
      throw new Error("expected a key that is not encrypted, got an encrypted one");
    if (isEncrypted && passphrase === "")
      throw new Error(`the key is encrypted: expected ${password}, got none`);
    try {
      return import_node_crypto4.createPrivateKey({ key, passphrase });
    } catch {
      throw new Error(isEncrypted ? `${password} does not decrypt the key` : "expected a key, got a damaged one");
    }
  }
}
function optionName(prefix, words) {
  const name = `${prefix}-${words}`;
  return prefix.startsWith("--") ? name : name.replace(/-(.)/g, (_, letter) => letter.toUpperCase());
}
function subjectOf(certificate) {
  return certificate.subject?.replaceAll(`
`, ",") || `serial number ${certificate.serialNumber}`;
}
function describeExpiry(certificate, nowMs) {
  const end = new Date(endMs(certificate)).toISOString();
  return `the certificate ${subjectOf(certificate)} ${endMs(certificate) < nowMs ? "expired" : "expires"} at ${end}`;
}
function endMs(certificate) {
  return Date.parse(certificate.validTo);
}
function expiresSoon(certificate, nowMs) {
  const lifeMs = endMs(certificate) - Date.parse(certificate.validFrom);
  return endMs(certificate) - nowMs < Math.max(0, Math.min(lifeMs / 10, SOON_MS_MAX));
}
function lastToExpire(certificates) {
  return certificates.reduce((last, each) => endMs(each) > endMs(last) ? each : last);
}
function pemOf(certificates) {
  return certificates.map((certificate) => certificate.toString()).join("");
}
function authoritiesIn(text) {
  const certificates = certificatesIn(text);
  assertNotExpired(lastToExpire(certificates));
  return certificates;
}
function chainIn(text) {
  const certificates = certificatesIn(text);
  assertNotExpired(certificates[0]);
  return certificates;
}
function assertNotExpired(certificate) {
  if (endMs(certificate) < Date.now())
    throw new Error(describeExpiry(certificate, Date.now()));
}
function certificatesIn(text) {
  return blocksIn(text, /^(TRUSTED |X509 )?CERTIFICATE$/, "a certificate").map((block, index) => {
    try {
      return new import_node_crypto4.X509Certificate(block);
    } catch {
      throw new Error(`expected certificates, got a damaged one as number ${index + 1}`);
    }
  });
}
function blocksIn(text, label, expected, hint = "") {
  const blocks = [...text.replace(/\r\n?/g, `
`).matchAll(PEM_BLOCK)];
  if (text.split("-----BEGIN ").length - 1 > blocks.length)
    throw new Error(`expected ${expected} in PEM, got a BEGIN line without its END line`);
  const fitting = blocks.filter((block) => label.test(block[1]));
  if (fitting.length > 0)
    return fitting.map(([block]) => `${block.replace(/^[ \t]+|[ \t]+$/gm, "")}
`);
  const labels = [...new Set(blocks.map((block) => block[1]))].join(" and ");
  const other = text.startsWith("LS0tLS1CRUdJ") ? "PEM in Base64; decode it" : "no BEGIN line";
  throw new Error(`expected ${expected} in PEM, got ${labels || (text.trim() === "" ? "an empty file" : other)}${hint}`);
}
var import_node_crypto4, PEM_BLOCK, IF_BINARY = "expected PEM, got a binary file (DER, PKCS #12 or a Java keystore?); convert it with openssl", SOON_MS_MAX;
var init_tls_files = __esm(() => {
  import_node_crypto4 = require("node:crypto");
  init_errors();
  init_followed_file();
  PEM_BLOCK = /-----BEGIN ([A-Z0-9 ]{1,40})-----((?:(?!-----)[^])*)-----END \1-----/g;
  SOON_MS_MAX = 14 * 86400000;
});

// src/util/files/tls-cause.ts
function tlsCause(thrown, files) {
  const { code = "", message = "", reason = message } = Object(thrown);
  if (UNKNOWN_ISSUER.test(code))
    return unknownIssuer(files);
  if (code === "ERR_TLS_CERT_ALTNAME_INVALID")
    return `the server's certificate is for another name (${reason.trim()}); connect by a name that it has`;
  if (code === "CERT_HAS_EXPIRED")
    return "the server's certificate, or that of its authority, has expired";
  if (code === "CERT_NOT_YET_VALID")
    return "the server's certificate is not valid yet; is this machine's clock right?";
  if (code === "INVALID_PURPOSE")
    return "the server's certificate is not meant for a server (extended key usage)";
  if (/ALERT_PROTOCOL_VERSION|UNSUPPORTED_PROTOCOL/.test(code))
    return "the server speaks neither TLS 1.2 nor TLS 1.3";
  if (CLIENT_REFUSED.test(code))
    return clientCertificateCause(files);
  if (NO_TLS.test(code))
    return "the server does not speak TLS at this port";
  if (/before secure TLS connection/.test(message))
    return "the server closed the connection during the TLS handshake; it probably does not speak TLS at this port";
  return null;
}
function clientCertificateCause(files) {
  const { certificate } = files;
  const option = files.option("cert-file");
  const nowMs = Date.now();
  if (certificate === null)
    return `the server probably wants a client certificate: expected ${option} and ${files.option("key-file")}, got none`;
  const refused = `the server refused the client certificate (${option} ${files.paths.certFile})`;
  if (Date.parse(certificate.validTo) < nowMs)
    return `${refused}: ${describeExpiry(certificate, nowMs)}`;
  if (Date.parse(certificate.validFrom) > nowMs)
    return `${refused}: it is not valid before ${certificate.validFrom}`;
  const issuer = certificate.issuer.replaceAll(`
`, ",");
  return `${refused}: it probably does not trust ${issuer}, which signed ${subjectOf(certificate)}`;
}
function unknownIssuer(files) {
  const option = files.option("ca-file");
  const { caFile } = files.paths;
  return caFile === "" ? `the server's certificate is not signed by an authority that the system trusts; name its authority with ${option}` : `the server's certificate is not signed by an authority in ${option} ${caFile}`;
}
var UNKNOWN_ISSUER, NO_TLS, CLIENT_REFUSED;
var init_tls_cause = __esm(() => {
  init_tls_files();
  UNKNOWN_ISSUER = /^(UNABLE_TO_(VERIFY_LEAF|GET_ISSUER)|.*SELF_SIGNED|CERT_(UNTRUSTED|SIGNATURE_FAILURE))/;
  NO_TLS = /WRONG_VERSION_NUMBER|PACKET_LENGTH_TOO_LONG|UNKNOWN_PROTOCOL|RECORD_LAYER_FAILURE/;
  CLIENT_REFUSED = /ALERT_(.*CERTIFICATE|UNKNOWN_CA|HANDSHAKE_FAILURE|ACCESS_DENIED|DECRYPT_ERROR)/;
});

// src/backends/task-log/kafka/access/token.ts
function parseToken(text, expiresAtMs) {
  const value = text.trim();
  if (value === "")
    throw new Error("expected a token, got an empty text");
  if (/^[{"]/.test(value))
    throw new Error("expected the token alone, got JSON");
  if (!/^[!-~]+$/.test(value))
    throw new Error('expected the token alone, without "Bearer", got white space or other characters than ASCII');
  const { exp } = parseClaims(value);
  return { value, expiresAtMs: expiresAtMs ?? (typeof exp === "number" ? exp * 1000 : Infinity) };
}
function requireUnexpired(token, source) {
  if (token.expiresAtMs > Date.now())
    return token;
  const end = new Date(Math.max(0, token.expiresAtMs)).toISOString();
  throw new VouchError("unavailable", `the token of ${source} expired at ${end}`);
}
function describeClaims({ value }) {
  const { iss, aud, sub } = parseClaims(value);
  const claims = JSON.stringify({ iss, aud, sub });
  return claims === "{}" ? "" : claims.slice(0, 500);
}
function parseClaims(value) {
  return parseObjectOrEmpty(Buffer.from(value.split(".")[1] ?? "", "base64url").toString());
}
function withoutSecrets(text, secrets) {
  return secrets.reduce((rest, secret) => rest.replaceAll(secret, "…"), text).slice(0, 500);
}
var init_token = __esm(() => {
  init_errors();
  init_values();
});

// src/backends/task-log/kafka/access/client-credentials.ts
function clientCredentialsGrant(client) {
  let inBody = false;
  return async (signal) => {
    try {
      return await requestToken(client, inBody, signal);
    } catch (thrown) {
      if (!(thrown instanceof VouchError))
        throw thrown;
      const token = await requestToken(client, !inBody, signal).catch((other) => {
        const why = `${thrown.message}; with the secret in the ${inBody ? "header" : "body"}: ${describeError(other)}`;
        if (!(other instanceof VouchError))
          throw new Error(why);
        throw other.message === thrown.message ? thrown : new VouchError("refused", why);
      });
      inBody = !inBody;
      return token;
    }
  };
}
async function requestToken(client, inBody, signal) {
  const { clientId, scope, audience } = client;
  const secret = client.secret();
  const basic = Buffer.from(`${encodeURIComponent(clientId)}:${encodeURIComponent(secret)}`).toString("base64");
  const form = new URLSearchParams({
    grant_type: "client_credentials",
    ...scope === "" ? {} : { scope },
    ...audience === "" ? {} : { audience },
    ...inBody ? { client_id: clientId, client_secret: secret } : {}
  });
  const askedAtMs = Date.now();
  const response = await post(client, form, inBody ? {} : { authorization: `Basic ${basic}` }, signal);
  const json = parseObjectOrEmpty(await readBody2(response));
  const { statusCode: status = 0 } = response;
  const value = json["access_token"];
  const lifeS = Number(json["expires_in"]);
  if (status === 200 && typeof value === "string")
    return parseToken(value, lifeS > 0 ? askedAtMs + lifeS * 1000 : undefined);
  const errorParts = [`HTTP ${status}`, json["error"], json["error_description"]].filter((it) => typeof it === "string");
  const inForm = String(new URLSearchParams({ secret })).slice("secret=".length);
  const why = withoutSecrets(errorParts.join(": "), [basic, inForm, encodeURIComponent(secret), secret]);
  if (REFUSAL_STATUSES.includes(status) && !TRANSIENT_ERRORS.test(String(json["error"])))
    throw new VouchError("refused", `it refused client ${clientId} (${why})`);
  if (status >= 300 && status < 400)
    throw new Error(`${why}, and the secret is not sent to a redirect's target; configure the final URL`);
  throw new Error(status === 200 ? `expected JSON with access_token, got another answer (${why})` : why);
}
function post({ url, tls }, form, more, signal) {
  const body = String(form);
  const own = {
    ...more,
    accept: "application/json",
    "content-type": "application/x-www-form-urlencoded",
    "content-length": String(body.length)
  };
  const headers = Object.fromEntries(withUsualHeaders(own));
  const [request, agent] = url.protocol === "https:" ? [import_node_https2.request, new import_node_https2.Agent({ ...tls.options() })] : [import_node_http2.request, new import_node_http2.Agent];
  return new Promise((resolve, reject) => {
    request(url, { method: "POST", headers, signal, agent, ...HOST_LOOKUP }, resolve).on("error", (error) => {
      reject(new Error(tlsCause(error, tls) ?? (describeError(error) || error.code)));
    }).end(body);
  });
}
async function readBody2(response) {
  let text = "";
  for await (const chunk of response.setEncoding("utf8")) {
    text += chunk;
    if (text.length > RESPONSE_BYTES_MAX)
      throw new Error(`expected at most ${RESPONSE_BYTES_MAX} bytes, got more`);
  }
  return text;
}
var import_node_http2, import_node_https2, RESPONSE_BYTES_MAX = 1048576, REFUSAL_STATUSES, TRANSIENT_ERRORS;
var init_client_credentials = __esm(() => {
  import_node_http2 = require("node:http");
  import_node_https2 = require("node:https");
  init_direct_fetch();
  init_errors();
  init_tls_cause();
  init_host_lookup();
  init_token();
  init_values();
  REFUSAL_STATUSES = [400, 401, 403];
  TRANSIENT_ERRORS = /^(temporarily_unavailable|server_error|slow_down)$/;
});

// src/backends/task-log/kafka/access/logins.ts
function passwordLogin(mechanism, username, currentPassword) {
  return {
    mechanism,
    async attempt() {
      const password = currentPassword();
      const hint = password === password.trim() ? "" : "; the password begins or ends with a space or a line break";
      return {
        sasl: { mechanism, username, password },
        refused: (reason) => `the broker refused user ${username} or its password: ${reason}${hint}`
      };
    }
  };
}
function tokenLogin(tokens, source, extensions) {
  return {
    mechanism: "oauthbearer",
    tokens,
    async attempt() {
      const token = await tokens.token();
      const fields = Object.entries({ auth: `Bearer ${token.value}`, ...extensions });
      const message = `n,,\x01${fields.map(([name, value]) => `${name}=${value}\x01`).join("")}\x01`;
      return {
        sasl: { mechanism: "oauthbearer", authenticationProvider: (broker) => exchange(broker, message) },
        refused(reason) {
          tokens.refused?.(token);
          const claims = describeClaims(token);
          const refused = `the broker refused the token of ${source}: ${withoutSecrets(reason, [token.value])}`;
          return claims === "" ? refused : `${refused}; the token has ${claims}`;
        }
      };
    }
  };
}
function exchange({ saslAuthenticate }, message) {
  const bytes = Buffer.concat([Buffer.alloc(SIZE_BYTES), Buffer.from(message)]);
  bytes.writeInt32BE(bytes.length - SIZE_BYTES);
  return {
    async authenticate() {
      const reason = await saslAuthenticate({
        request: { encode: () => bytes },
        response: {
          decode: (response) => response,
          parse: (response) => response.toString("utf8", SIZE_BYTES)
        }
      });
      if (reason !== "")
        throw new Error(String(reason));
    }
  };
}
var SIZE_BYTES = 4;
var init_logins = __esm(() => {
  init_token();
});

// src/backends/task-log/kafka/access/token-cache.ts
class TokenCache {
  #source;
  #fetch;
  #fetchMsMax;
  #token = null;
  #askedAtMs = 0;
  #renewAtMs = 0;
  #staleAtMs = 0;
  #renewing = null;
  #failure = null;
  #failures = 0;
  #abortController = null;
  #isClosed = false;
  constructor(source, fetch2, fetchMsMax = FETCH_MS_MAX) {
    this.#source = source;
    this.#fetch = fetch2;
    this.#fetchMsMax = fetchMsMax;
  }
  get lastError() {
    return this.#failure?.message ?? null;
  }
  async token() {
    this.renewIfDue();
    const isWorthWaiting = Date.now() >= this.#staleAtMs && this.#failure === null;
    if (isWorthWaiting || !this.#hasValidToken())
      await this.#renewing;
    if (this.#failure !== null && !this.#hasValidToken())
      throw this.#failure;
    return requireUnexpired(this.#token, this.#source);
  }
  renewIfDue() {
    if (this.#renewing !== null || Date.now() < this.#renewAtMs)
      return;
    this.#renewing = this.#renew().finally(() => this.#renewing = null);
  }
  refused(token) {
    if (token === this.#token)
      this.#renewAtMs = Math.min(this.#renewAtMs, this.#askedAtMs + PAUSE_MS_MAX);
  }
  close() {
    this.#isClosed = true;
    this.#abortController?.abort(new Error(CLOSED));
  }
  #hasValidToken() {
    return this.#token !== null && Date.now() < this.#token.expiresAtMs;
  }
  async #renew() {
    try {
      const token = requireUnexpired(await this.#fetchInTime(), this.#source);
      const nowMs = Date.now();
      const lifeMs = token.expiresAtMs === Infinity ? UNKNOWN_LIFE_MS : token.expiresAtMs - nowMs;
      this.#token = token;
      this.#failure = null;
      this.#failures = 0;
      this.#askedAtMs = nowMs;
      this.#renewAtMs = nowMs + Math.max(PAUSE_MS_MIN, lifeMs / 2);
      this.#staleAtMs = nowMs + lifeMs * 0.75;
    } catch (thrown) {
      this.#failure = thrown;
      this.#askedAtMs = Date.now();
      this.#renewAtMs = Date.now() + Math.min(PAUSE_MS_MAX, PAUSE_MS_MIN * 2 ** this.#failures++);
    }
  }
  async #fetchInTime() {
    if (this.#isClosed)
      throw new VouchError("unavailable", CLOSED);
    const limit = this.#abortController = new AbortController;
    const timer = setTimeout(() => limit.abort(new Error(`no answer within ${this.#fetchMsMax} ms`)), this.#fetchMsMax);
    try {
      return await Promise.race([rejectOnAbort(limit.signal), this.#fetch(limit.signal)]);
    } catch (thrown) {
      const code = thrown instanceof VouchError && thrown.code === "refused" ? "refused" : "unavailable";
      throw new VouchError(code, `${this.#source} gave no token: ${describeError(thrown)}`);
    } finally {
      clearTimeout(timer);
      this.#abortController = null;
    }
  }
}
var FETCH_MS_MAX = 1e4, PAUSE_MS_MIN = 500, PAUSE_MS_MAX = 5000, UNKNOWN_LIFE_MS = 120000, CLOSED = "the client is closed";
var init_token_cache = __esm(() => {
  init_errors();
  init_token();
});

// src/backends/task-log/kafka/access/token-provider.ts
function providedTokens(given) {
  const provider = typeof given === "string" ? import_node_path4.resolve(given) : given;
  return async (signal) => {
    const result = await (typeof provider === "string" ? await importProvider(provider) : provider)(signal);
    const { token, expiresAt } = typeof result === "string" ? { token: result } : Object(result);
    if (typeof token !== "string")
      throw providerError(`expected a text or { token, expiresAt }, got ${describeShape(result)}`);
    if (expiresAt === undefined)
      return parseToken(token);
    if ((typeof expiresAt === "number" || expiresAt instanceof Date) && !Number.isNaN(Number(expiresAt)))
      return parseToken(token, Number(expiresAt));
    throw providerError(`expiresAt: expected a valid Date or milliseconds since 1970, got ${describeShape(expiresAt)}`);
  };
}
async function importProvider(path) {
  const module2 = await import(import_node_url2.pathToFileURL(path).href).catch((error) => {
    throw providerError(`the module cannot be loaded: ${describeError(error)}`);
  });
  if (typeof module2.default === "function")
    return module2.default;
  throw providerError(`expected a function as the default export, got ${describeShape(module2.default)}`);
}
function providerError(message) {
  return new VouchError("refused", message);
}
function describeShape(value) {
  if (value === undefined || value === null)
    return String(value);
  return typeof value === "object" ? `{ ${Object.keys(value).slice(0, 10).join(", ")} }` : `a ${typeof value}`;
}
var import_node_path4, import_node_url2;
var init_token_provider = __esm(() => {
  import_node_path4 = require("node:path");
  import_node_url2 = require("node:url");
  init_errors();
  init_token();
});

// src/backends/task-log/kafka/access/kafka-access.ts
function kafkaAccess(options, prefix, watcher) {
  const files = new AccessFiles(prefix, watcher);
  const violations = [];
  const checked = (read) => {
    try {
      return read(options, files);
    } catch (error) {
      if (!(error instanceof ConfigurationError))
        throw error;
      return void violations.push(...error.violations);
    }
  };
  const access = { prefix, tls: checked(loadTlsFiles), login: checked(createLogin) };
  if (violations.length > 0)
    throw new ConfigurationError(violations);
  return access;
}
function loadTlsFiles(options, files) {
  const { kafkaTls, kafkaCaFile: caFile, kafkaCertFile: certFile, kafkaKeyFile: keyFile } = options;
  if (!kafkaTls && caFile === "" && certFile === "")
    return;
  const keyPassword = files.secret("key-password", options.kafkaKeyPassword);
  return files.tls({ prefix: files.prefix, caFile, certFile, keyFile, keyPassword });
}
function createLogin(options, files) {
  const { kafkaSaslMechanism: mechanism, kafkaOauthExtensions: extensions } = options;
  if (mechanism === "none")
    return;
  if (mechanism !== "oauthbearer")
    return passwordLogin(mechanism, options.kafkaSaslUsername, files.secret("sasl-password", options.kafkaSaslPassword));
  const { kafkaOauthTokenFile: path, kafkaOauthProvider: provider } = options;
  if (path !== "") {
    const source = `${files.option("oauth-token-file")} ${path}`;
    const file = files.follow(files.option("oauth-token-file"), path, (text) => parseToken(text));
    return tokenLogin({ token: async () => requireUnexpired(file.current(), source) }, source, extensions);
  }
  if (provider !== "") {
    const source = files.option("oauth-provider") + (typeof provider === "string" ? ` ${provider}` : "");
    if (typeof provider === "string" && !import_node_fs6.existsSync(provider)) {
      refuseContentAsPath(files.option("oauth-provider"), provider);
      throw new ConfigurationError([`${source}: no such file`]);
    }
    return tokenLogin(new TokenCache(source, providedTokens(provider)), source, extensions);
  }
  const url = new URL(options.kafkaOauthTokenUrl);
  const source = `the token service ${url.origin}`;
  const grant = clientCredentialsGrant({
    url,
    clientId: options.kafkaOauthClientId,
    secret: files.secret("oauth-client-secret", options.kafkaOauthClientSecret),
    scope: options.kafkaOauthScope,
    audience: options.kafkaOauthAudience,
    tls: files.tls({ prefix: `${files.prefix}-oauth`, caFile: options.kafkaOauthCaFile, certFile: "", keyFile: "" })
  });
  return tokenLogin(new TokenCache(source, grant), source, extensions);
}

class AccessFiles {
  prefix;
  #watcher;
  constructor(prefix, watcher) {
    this.prefix = prefix;
    this.#watcher = watcher;
  }
  option(words) {
    return optionName(this.prefix, words);
  }
  tls(paths) {
    const files = new TlsFiles(paths, this.#watcher.listener);
    this.#watcher.add?.(() => files.problems());
    return files;
  }
  follow(option, path, parse) {
    const file = new FollowedFile(path, { option, parse }, this.#watcher.listener);
    this.#watcher.add?.(() => [file.problem]);
    return file;
  }
  secret(words, secret) {
    if (typeof secret === "string")
      return () => secret;
    const file = this.follow(this.option(this.prefix === "kafka" ? words : `${words}-file`), secret.file, parseSecret);
    return () => file.current();
  }
}
function parseSecret(text) {
  const secret = text.replace(/\r?\n$/, "");
  if (secret === "")
    throw new Error("expected a secret, got an empty file");
  return secret;
}
var import_node_fs6;
var init_kafka_access = __esm(() => {
  import_node_fs6 = require("node:fs");
  init_errors();
  init_followed_file();
  init_tls_files();
  init_client_credentials();
  init_logins();
  init_token_cache();
  init_token_provider();
  init_token();
});

// src/admin/api/fail-over.ts
var FAIL_OVER_HEADER = "vouch-fail-over";

// src/admin/api/sent-at.ts
var SENT_AT_HEADER = "vouch-sent-at";

// src/admin/requests/node-request.ts
function splitLogin(given) {
  const url = new URL(given);
  if (url.username + url.password === "")
    return { url: given, login: "" };
  return { url: url.origin + url.pathname, login: import_node_querystring.unescape(`${url.username}:${url.password}`) };
}
async function fetchFromNode(url, options) {
  const { token = "", login = "", trust, signal, isDirect = false, body, accept, endsAt } = options;
  const headers = withUsualHeaders(token === "" ? {} : { authorization: `Bearer ${token}` });
  if (body !== undefined) {
    headers.set("content-type", "application/json");
    headers.set(SENT_AT_HEADER, String(Date.now()));
  }
  if (accept !== undefined)
    headers.set("accept", accept);
  if (options.canFailOver === true)
    headers.set(FAIL_OVER_HEADER, "true");
  const request = { headers, signal: signal ?? null };
  if (body !== undefined)
    Object.assign(request, { method: "POST", body, redirect: "manual" });
  if (login !== "")
    headers.set("authorization", `Basic ${Buffer.from(login).toString("base64")}`);
  if (login !== "" && token !== "") {
    headers.set("vouch-token", token);
    request.redirect = "manual";
  }
  if (isDirect || isLoopback(url.hostname.replace(/^\[|\]$/g, "")))
    request.proxy = false;
  for (;; ) {
    const response = await (url.protocol === "https:" && trust ? trust.fetch(url, request) : directFetch(url, request));
    const pauseMs = response.status === 429 ? Number(response.headers.get("retry-after")) * 1000 : 0;
    if (!(pauseMs > 0) || performance.now() + pauseMs >= endsAt)
      return response;
    await response.body?.cancel();
    await import_promises2.setTimeout(pauseMs, undefined, { signal });
  }
}
var import_node_querystring, import_promises2;
var init_node_request = __esm(() => {
  import_node_querystring = require("node:querystring");
  import_promises2 = require("node:timers/promises");
  init_direct_fetch();
  init_errors();
  init_address();
  init_values();
});

// src/admin/requests/node-trust.ts
class NodeTrust {
  #options;
  #agent = null;
  constructor(options) {
    this.#options = options;
  }
  async fetch(url, init) {
    const { files, serverName, targetsOwnNode = false } = this.#options;
    const own = this.#options.own?.() ?? null;
    const name = serverName || (own === null ? "" : firstName(own));
    const ca = (files.options().ca ?? "") + (targetsOwnNode && own !== null ? own.toString() : "");
    const signed = { rejectUnauthorized: true, ...ca !== "" && { ca, allowPartialTrustChain: true } };
    const checkServerIdentity = (host, { raw }) => nameError(new import_node_crypto5.X509Certificate(raw), [host.replace(/^\[|\]$/g, ""), name]);
    const tls = name === "" ? signed : { ...signed, checkServerIdentity };
    try {
      if (process.versions["bun"] === undefined)
        return await directFetch(url, init, { ...tls, agent: this.#agent ??= new import_node_https3.Agent(KEEP_ALIVE) });
      if (name === "" || import_node_net4.isIP(name) !== 0)
        return await fetch(url, { ...init, tls });
      return await fetch(url, { ...init, tls: { ...signed, serverName: name } }).catch((error) => Object(error).code === WRONG_NAME ? fetch(url, { ...init, tls }) : Promise.reject(error));
    } catch (error) {
      const cause = this.#describeHandshakeError(error);
      throw cause === null ? error : Object.assign(new Error(cause), { code: NO_HANDSHAKE });
    }
  }
  #describeHandshakeError(thrown) {
    const { code, mismatch = "its certificate is for another name" } = Object(thrown);
    if (code === "EPROTO")
      return "the TLS handshake failed; if it has no certificate, its URL begins with http://";
    if (code !== WRONG_NAME)
      return tlsCause(thrown, this.#options.files);
    return `${mismatch}; give a name that it has in ${this.#options.files.option("server-name")}`;
  }
}
function nameError(certificate, names) {
  if (names.some((name) => isFor(certificate, name)))
    return;
  const mismatch = `its certificate is for ${certificate.subjectAltName ?? "no name"}, not for ${names.join(" or ")}`;
  return Object.assign(new Error(mismatch), { code: WRONG_NAME, mismatch });
}
function isFor(certificate, name) {
  return (import_node_net4.isIP(name) === 0 ? certificate.checkHost(name, { subject: "never" }) : certificate.checkIP(name)) !== undefined;
}
function firstName({ subjectAltName = "" }) {
  const names = [...subjectAltName.matchAll(/(?:^|, )(?:DNS|IP Address):([\w*.:-]+)(?=, |$)/g)].map((match) => match[1]);
  const [first = names[0] ?? ""] = names.filter((name) => !/^(localhost$|127\.|(0:){7}1$)/.test(name));
  return first.replace(/^\*/, "node");
}
var import_node_crypto5, import_node_https3, import_node_net4, WRONG_NAME = "ERR_TLS_CERT_ALTNAME_INVALID", NO_HANDSHAKE = "NO_HANDSHAKE";
var init_node_trust = __esm(() => {
  import_node_crypto5 = require("node:crypto");
  import_node_https3 = require("node:https");
  import_node_net4 = require("node:net");
  init_direct_fetch();
  init_tls_cause();
});

// src/config/kafka-options.ts
function entry(environment, type, fallback, description) {
  const isSecret = type === secret;
  const common = serverOption(`KAFKA_${environment}`, type, fallback, description);
  return isSecret ? { ...common, secret: true, followsFile: true } : common;
}
function flagOf(key) {
  return `--${flagName(key, kafkaOptions[key])}`;
}
function kafkaViolations(config, given, nameOf = flagOf) {
  const violations = [];
  const set = (keys) => keys.filter((key) => config[key] !== "");
  const names = (keys, word = "and") => keys.map(nameOf).join(` ${word} `) || "none";
  const refuse = (keys, expected, got) => {
    const found = set(keys);
    if (found.length > 0)
      violations.push(`${names(found)} ${found.length > 1 ? "are" : "is"} given: expected ${expected}, got ${got}`);
  };
  const need = (subject, keys) => {
    const missing = keys.filter((key) => config[key] === "");
    if (missing.length > 0)
      violations.push(`${subject}: expected ${names(keys)}, got no ${names(missing, "and no")}`);
  };
  const mechanism = config.kafkaSaslMechanism;
  const option = nameOf("kafkaSaslMechanism");
  if (given.has("kafkaTls") && !config.kafkaTls)
    refuse(["kafkaCaFile", "kafkaCertFile"], "TLS", `${nameOf("kafkaTls")} switched off`);
  if (config.kafkaCertFile === "")
    refuse(["kafkaKeyFile", "kafkaKeyPassword"], `${nameOf("kafkaCertFile")} as well`, "none");
  if (mechanism === "none" || mechanism === "oauthbearer")
    refuse(PASSWORD, `${option} plain, scram-sha-256 or scram-sha-512`, mechanism);
  else
    need(`${option} ${mechanism} needs a name and a password`, PASSWORD);
  if (mechanism !== "oauthbearer") {
    const more = Object.keys(config.kafkaOauthExtensions).length > 0 ? ["kafkaOauthExtensions"] : [];
    refuse([...TOKEN_SOURCES, ...TOKEN_SERVICE_KEYS, ...more], `${option} oauthbearer`, mechanism);
    return violations;
  }
  if (set(TOKEN_SOURCES).length !== 1)
    violations.push(`${option} oauthbearer: expected one of ${names(TOKEN_SOURCES, "or")}, got ${names(set(TOKEN_SOURCES))}`);
  if (config.kafkaOauthTokenUrl === "")
    refuse(TOKEN_SERVICE_KEYS, `${nameOf("kafkaOauthTokenUrl")} as well`, "none");
  else
    need(nameOf("kafkaOauthTokenUrl"), CLIENT);
  if (/^http:/i.test(config.kafkaOauthTokenUrl))
    refuse(["kafkaOauthCaFile"], `https:// in ${nameOf("kafkaOauthTokenUrl")}`, "http://");
  return violations;
}
function isUrl(address) {
  return Boolean(URL.parse(address)?.host);
}
var secret, provider, url, extensions, kafkaOptions, PASSWORD, CLIENT, TOKEN_SERVICE_KEYS, TOKEN_SOURCES;
var init_kafka_options = __esm(() => {
  init_option();
  init_option_types();
  secret = {
    placeholder: "TEXT",
    parse(raw) {
      if (typeof raw === "string")
        return { ok: true, value: raw };
      const { file } = Object(raw);
      return typeof file === "string" && file !== "" ? { ok: true, value: { file } } : { ok: false, expected: "a text" };
    }
  };
  provider = {
    placeholder: "MODULE",
    parse: (raw) => typeof raw === "function" || filePath.parse(raw).ok ? { ok: true, value: raw } : { ok: false, expected: "the path of a module, or in code a function" }
  };
  url = {
    placeholder: "URL",
    parse(raw) {
      const parsed = name("URL", /^https?:\/\/[^\s/@]+([/?]\S*)?$/i, "").parse(raw);
      return parsed.ok && isUrl(parsed.value) ? parsed : { ok: false, expected: "a URL that begins with https:// or http://, without a name and a password" };
    }
  };
  extensions = {
    placeholder: "NAME=VALUE,…",
    parse(raw) {
      const pairOf = (item) => item.split(/=(.*)/s, 2).map((part) => part.trim());
      const pairs = typeof raw === "string" ? raw.split(",").filter(Boolean).map(pairOf) : Object.entries(Object(raw));
      const isValid = ([key, value]) => /^(?!auth$)[A-Za-z]+$/.test(String(key)) && typeof value === "string" && /^[ -~]+$/.test(value);
      return (typeof raw === "string" || typeof raw === "object") && pairs.every(isValid) ? { ok: true, value: Object.fromEntries(pairs) } : { ok: false, expected: "pairs such as logicalCluster=lkc-1,identityPoolId=pool-1, with letters as names" };
    },
    format: () => ""
  };
  kafkaOptions = {
    kafkaBrokers: {
      ...entry("BROKERS", addressList, [], "Kafka brokers"),
      defaultText: "none: the embedded log"
    },
    kafkaTls: entry("TLS", toggle, false, "speak TLS with the brokers; naming a CA or a certificate does so too"),
    kafkaCaFile: {
      ...entry("CA_FILE", filePath, "", "PEM file with the CAs that sign the brokers' certificates"),
      defaultText: "the system's CAs"
    },
    kafkaCertFile: entry("CERT_FILE", filePath, "", "PEM file with the client certificate for the brokers, and its chain"),
    kafkaKeyFile: {
      ...entry("KEY_FILE", filePath, "", "PEM file with the key of that certificate"),
      defaultText: "the certificate's file"
    },
    kafkaKeyPassword: entry("KEY_PASSWORD", secret, "", "password of that key, if it is encrypted"),
    kafkaSaslMechanism: entry("SASL_MECHANISM", choice(["none", "plain", "scram-sha-256", "scram-sha-512", "oauthbearer"]), "none", "how to authenticate at the brokers"),
    kafkaSaslUsername: entry("SASL_USERNAME", text("NAME"), "", "user name at the brokers"),
    kafkaSaslPassword: entry("SASL_PASSWORD", secret, "", "password at the brokers"),
    kafkaOauthTokenUrl: entry("OAUTH_TOKEN_URL", url, "", "token service that gives tokens for client credentials"),
    kafkaOauthClientId: entry("OAUTH_CLIENT_ID", text("NAME"), "", "client id at the token service"),
    kafkaOauthClientSecret: entry("OAUTH_CLIENT_SECRET", secret, "", "client secret at the token service"),
    kafkaOauthScope: entry("OAUTH_SCOPE", text("TEXT"), "", "scopes to ask the token service for, with spaces between"),
    kafkaOauthAudience: entry("OAUTH_AUDIENCE", text("TEXT"), "", "audience to ask the token service for"),
    kafkaOauthCaFile: {
      ...entry("OAUTH_CA_FILE", filePath, "", "PEM file with the CAs that sign the token service's certificate"),
      defaultText: "the system's CAs"
    },
    kafkaOauthTokenFile: entry("OAUTH_TOKEN_FILE", filePath, "", "file with a token, which another program renews"),
    kafkaOauthProvider: entry("OAUTH_PROVIDER", provider, "", "module whose default export is a function that returns a token; in code also the function itself"),
    kafkaOauthExtensions: entry("OAUTH_EXTENSIONS", extensions, {}, "SASL extensions to send with each token")
  };
  PASSWORD = ["kafkaSaslUsername", "kafkaSaslPassword"];
  CLIENT = ["kafkaOauthClientId", "kafkaOauthClientSecret"];
  TOKEN_SERVICE_KEYS = [...CLIENT, "kafkaOauthScope", "kafkaOauthAudience", "kafkaOauthCaFile"];
  TOKEN_SOURCES = ["kafkaOauthTokenUrl", "kafkaOauthTokenFile", "kafkaOauthProvider"];
});

// src/backends/task-log/split.ts
function split(items, sizeOf, limits) {
  const parts = [];
  let part = [];
  let left = 0;
  for (const item of items) {
    const bytes = sizeOf(item);
    if (parts.length === 0 || bytes > left || part.length >= limits.countMax) {
      part = [];
      parts.push(part);
      left = limits.bytesMax;
    }
    part.push(item);
    left -= bytes;
  }
  return parts;
}
function estimateRecordBytes({ key, value, headers }) {
  let bytes = RECORD_OVERHEAD_BYTES + lengthOf(key) + lengthOf(value);
  for (const [name, header] of toHeaderList(headers))
    bytes += lengthOf(name) + lengthOf(header);
  return bytes;
}
function lengthOf(bytes = null) {
  return bytes === null ? 0 : Buffer.byteLength(bytes);
}
var RECORD_OVERHEAD_BYTES = 70;
var init_split = __esm(() => {
  init_task_log();
});

// src/tasks/sending/send-queue.ts
class SendQueue {
  #destination;
  #bytesMax;
  #queues = new Map;
  #bytes = 0;
  #unfinishedParts = 0;
  #sweep;
  #onIdle;
  #closing = null;
  constructor(destination, { bytesMax = QUEUE_BYTES_MAX } = {}) {
    this.#destination = destination;
    this.#bytesMax = bytesMax;
  }
  send(topic, tasks, timeoutMs, isAbandoned) {
    return this.#send(topic, tasks, { timeoutMs, isBulk: false, isAbandoned });
  }
  sendBulk(topic, tasks, timeoutMs) {
    return this.#send(topic, tasks, { timeoutMs, isBulk: true });
  }
  async #send(topic, tasks, patience) {
    const slices = tasks.length === 1 ? [tasks.slice()] : split(tasks, estimateRecordBytes, WRITE_LIMITS);
    const parts = slices.map((own) => ({ tasks: own, bytes: totalBytes(own) }));
    const refusal = this.#findQueueError(parts.reduce((sum, { bytes }) => sum + bytes, 0));
    if (refusal !== null)
      throw buildSendError(topic, tasks, refusal, { mayBeStored: false, unconfirmed: [...tasks.keys()] });
    const ends = await Promise.all(parts.map((part) => this.#add(topic, part, patience)));
    if (ends.length === 1 && "ids" in ends[0])
      return ends[0].ids;
    const failed = ends.find((end) => "error" in end);
    if (failed === undefined)
      return ends.flatMap((end) => "ids" in end ? end.ids : []);
    const mayBeStored = ends.some((end) => "ids" in end || end.mayBeStored);
    const isStored = parts.flatMap((part, index) => part.tasks.map(() => "ids" in ends[index]));
    const unconfirmed = [...tasks.keys()].filter((index) => !isStored[index]);
    throw buildSendError(topic, tasks, failed.error, { mayBeStored, unconfirmed });
  }
  close() {
    this.#closing ??= this.#close();
    return this.#closing;
  }
  abort(why) {
    const error = new VouchError("closed", why);
    for (const { parts } of this.#queues.values())
      for (const part of parts)
        this.#fail(part, error);
    return this.close();
  }
  async #close() {
    if (this.#unfinishedParts > 0)
      await new Promise((resolve) => this.#onIdle = resolve);
    this.#destination.abort?.();
    await this.#destination.close();
  }
  #findQueueError(bytes) {
    if (this.#closing !== null)
      return new VouchError("closed", "the client is closed");
    if (this.#bytes === 0 || this.#bytes + bytes <= this.#bytesMax)
      return null;
    return new VouchError("unavailable", `${this.#bytes} bytes of earlier sends still wait, and ${this.#bytesMax} may`);
  }
  #add(topic, { tasks, bytes }, patience) {
    return new Promise((resolve) => {
      const part = {
        tasks,
        bytes,
        timeoutMs: patience.timeoutMs,
        isBulk: patience.isBulk,
        isAbandoned: patience.isAbandoned,
        queuedAtMs: performance.now(),
        resolve,
        mayBeStored: false,
        isBeingWritten: false,
        hasEnded: false
      };
      this.#bytes += bytes;
      if (this.#unfinishedParts++ === 0)
        this.#sweep = setInterval(() => this.#endLateParts(), SWEEP_MS);
      const queue = this.#queues.get(topic);
      if (queue === undefined)
        this.#run(topic, {
          parts: [part],
          sharedMax: Infinity,
          failures: 0,
          lastFailure: "",
          storedAtMs: -Infinity
        });
      else
        queue.parts.push(part);
    });
  }
  async #run(topic, queue) {
    this.#queues.set(topic, queue);
    while (queue.parts.length > 0) {
      await this.#write(topic, queue);
      queue.parts = queue.parts.filter(({ hasEnded }) => !hasEnded);
      if (queue.failures === 0 || queue.parts.length === 0)
        continue;
      const pauseMs = Math.min(BACKOFF_MAX_MS, BACKOFF_MIN_MS * 2 ** queue.failures) * (0.5 + Math.random() / 2);
      await import_promises3.setTimeout(pauseMs, undefined, { ref: false });
    }
    this.#queues.delete(topic);
  }
  async #write(topic, queue) {
    let parts = [];
    try {
      await this.#destination.prepare?.(topic);
      parts = nextParts(queue);
      if (parts.some(({ isAbandoned }) => isAbandoned !== undefined))
        parts = await this.#dropAbandoned(parts);
      if (parts.length === 0)
        return;
      for (const part of parts)
        part.isBeingWritten = true;
      const tasks = parts.flatMap((part) => part.tasks);
      const ids = await this.#destination.send(topic, tasks) ?? idsOf(tasks);
      let at = 0;
      for (const part of parts)
        this.#end(part, { ids: ids.slice(at, at += part.tasks.length) });
      Object.assign(queue, { sharedMax: queue.sharedMax * 2, failures: 0, lastFailure: "" });
      queue.storedAtMs = performance.now();
    } catch (thrown) {
      this.#onWriteFailed(queue, parts, thrown);
    }
  }
  async #dropAbandoned(parts) {
    const answers = await Promise.all(parts.map(async ({ isAbandoned }) => isAbandoned?.()));
    for (const [index, part] of parts.entries())
      if (answers[index])
        this.#fail(part, new VouchError("unavailable", "the caller has left"));
    return parts.filter(({ hasEnded }) => !hasEnded);
  }
  #onWriteFailed(queue, parts, thrown) {
    const error = thrown instanceof VouchError ? thrown : new VouchError("task-log", describeError(thrown));
    for (const part of parts) {
      part.isBeingWritten = false;
      part.mayBeStored ||= !(error instanceof SendError) || error.mayBeStored;
      if (part.mayBeStored && part.tasks.some(({ id }) => id === null))
        this.#fail(part, error);
    }
    queue.failures = error.retriable ? queue.failures + 1 : 0;
    const mayBeOneTask = error instanceof SendError ? error.code === "usage" : mayBeOneRecord(error);
    if (error.retriable)
      queue.lastFailure = error.message;
    else if (parts.length > 1 && mayBeOneTask)
      queue.sharedMax = parts.length >> 1;
    else
      for (const part of parts.length > 0 ? parts : queue.parts)
        this.#fail(part, error);
  }
  #endLateParts() {
    const now = performance.now();
    for (const [topic, queue] of this.#queues) {
      const late = queue.parts.filter((part) => deadlineOf(part, queue) <= now);
      if (late.length === 0)
        continue;
      const why = queue.lastFailure || (this.#destination.describeProblem?.() ?? "");
      for (const part of late) {
        const message = `no success within ${Math.round(part.timeoutMs)} ms${why === "" ? "" : `: ${why}`}`;
        this.#fail(part, new VouchError("unavailable", message));
      }
      queue.parts = queue.parts.filter(({ hasEnded }) => !hasEnded);
      if (late.some(isInWrite) && !queue.parts.some(isInWrite))
        this.#destination.giveUp?.(topic);
    }
  }
  #fail(part, error) {
    this.#end(part, { error, mayBeStored: part.mayBeStored || part.isBeingWritten });
  }
  #end(part, end) {
    if (part.hasEnded)
      return;
    part.hasEnded = true;
    part.resolve(end);
    this.#bytes -= part.bytes;
    if (--this.#unfinishedParts > 0)
      return;
    clearInterval(this.#sweep);
    this.#onIdle?.();
  }
}
function deadlineOf({ queuedAtMs, timeoutMs, isBulk }, { storedAtMs }) {
  return (isBulk ? Math.max(queuedAtMs, storedAtMs) : queuedAtMs) + timeoutMs;
}
function isInWrite({ isBeingWritten }) {
  return isBeingWritten;
}
function nextParts({ parts, sharedMax }) {
  const next = [];
  let count = 0;
  let bytes = 0;
  for (const part of parts) {
    if (part.hasEnded)
      continue;
    count += part.tasks.length;
    bytes += part.bytes;
    const isFull = next.length >= sharedMax || count > WRITE_LIMITS.countMax || bytes > WRITE_LIMITS.bytesMax;
    if (isFull && next.length > 0)
      break;
    next.push(part);
  }
  return next;
}
function totalBytes(tasks) {
  return tasks.reduce((sum, task) => sum + estimateRecordBytes(task), 0);
}
function idsOf(tasks) {
  return tasks.map(({ id }) => id ?? "");
}
function buildSendError(topic, tasks, cause, { mayBeStored, unconfirmed }) {
  const state = mayBeStored ? "may or may not be stored" : "not stored";
  const some = unconfirmed.length < tasks.length ? `${unconfirmed.length} of ` : "";
  const what = tasks.length === 1 ? `the task for ${topic}` : `${some}${tasks.length} tasks for ${topic}`;
  const verb = mayBeStored ? "" : tasks.length === 1 ? " is" : " are";
  const message = `${what}${verb} ${state}: ${cause.message}`;
  return new SendError(cause.code, message, { ids: idsOf(tasks), mayBeStored, unconfirmed, cause });
}
var import_promises3, QUEUE_BYTES_MAX = 67108864, WRITE_LIMITS, SWEEP_MS = 100, BACKOFF_MIN_MS = 25, BACKOFF_MAX_MS = 1000;
var init_send_queue = __esm(() => {
  import_promises3 = require("node:timers/promises");
  init_errors();
  init_split();
  init_send_error();
  WRITE_LIMITS = { countMax: 1000, bytesMax: 524288 };
});

// src/sdk/client/options.ts
function clientSettings(options) {
  if (!isJsonObject(options))
    throw new ConfigurationError([`createClient: expected { kafkaBrokers } or { node }, got ${safelyShown(options)}`]);
  const violations = Object.keys(options).filter((name) => !Object.hasOwn(OPTIONS, name)).map((name) => `unknown option ${shown(name)}; known are ${Object.keys(OPTIONS).join(", ")}`);
  const entries = Object.entries(OPTIONS).map(([name, { type, default: fallback, secret }]) => {
    const given = options[name];
    if (given === undefined || given === fallback)
      return [name, fallback];
    const parsed = type.parse(given);
    if (parsed.ok)
      return [name, parsed.value];
    violations.push(`${name}: expected ${parsed.expected}, got ${secret ? "something else" : safelyShown(given)}`);
    return [name, fallback];
  });
  const settings = Object.fromEntries(entries);
  if (violations.length === 0)
    violations.push(...relationViolations(settings, options));
  if (violations.length > 0)
    throw new ConfigurationError(violations);
  return { ...settings, cancelTimeoutMs: options["timeoutMs"] === undefined ? CANCEL_TIMEOUT_MS : settings.timeoutMs };
}
function relationViolations(settings, options) {
  if (settings.kafkaBrokers.length + settings.node.length === 0)
    return ["expected kafkaBrokers, node or both, got neither"];
  if (settings.adminToken !== "" && settings.clientToken !== "")
    return ["expected adminToken or clientToken, got both"];
  return kafkaViolations(settings, new Set(Object.keys(options).filter((key) => options[key] !== undefined)), String);
}
function option(fallback, expected, read) {
  const parse = (given) => {
    const value = read(given);
    return value === undefined ? { ok: false, expected } : { ok: true, value };
  };
  return { default: fallback, type: { parse } };
}
function parseToken2(given) {
  const token = asText(given)?.trim();
  return token !== undefined && /^[!-~]*$/.test(token) ? token : undefined;
}
function asText(given) {
  return typeof given === "string" ? given : undefined;
}
function safelyShown(given) {
  if (Array.isArray(given))
    return `[${given.slice(0, 10).map(safelyShown).join(", ")}]`;
  const value = given instanceof URL ? given.href : given;
  return shown(typeof value === "string" ? value.replace(/[^/]*@/g, "…@") : value);
}
function wholeNumber(byDefault, max) {
  const fits = (given) => Number.isInteger(given) && Number(given) >= 1 && Number(given) <= max;
  return option(byDefault, `a whole number from 1 to ${max}`, (given) => fits(given) ? given : undefined);
}
function parseUrls(given) {
  const list = Array.isArray(given) ? given : asText(given)?.split(",") ?? [given];
  const urls = list.flatMap((each) => parseUrl(each instanceof URL ? each.href : asText(each)?.trim()) ?? []);
  return urls.length === list.length ? urls : undefined;
}
function parseUrl(address = "") {
  const url = URL.parse(/^[^/]+:\d+$/.test(address) ? `http://${address}` : address);
  if (url === null || !/^https?:$/.test(url.protocol) || url.search !== "")
    return null;
  url.pathname = url.pathname.replace(/\/*$/, "/");
  return url;
}
var TIMEOUT, CANCEL_TIMEOUT_MS = 60000, TOKEN, OWN, OPTIONS;
var init_options = __esm(() => {
  init_kafka_options();
  init_option_types();
  init_errors();
  init_values();
  init_send_queue();
  TIMEOUT = wholeNumber(30000, 86400000);
  TOKEN = {
    ...option("", "a text without spaces, or a function that returns it", (given) => typeof given === "function" ? given : parseToken2(given)),
    secret: true
  };
  OWN = {
    node: option([], "a URL like http://127.0.0.1:7480, or a list of them", parseUrls),
    adminToken: TOKEN,
    clientToken: TOKEN,
    httpCaFile: option("", "the path of a file", asText),
    httpServerName: { default: "", type: hostName },
    timeoutMs: TIMEOUT,
    queueBytesMax: wholeNumber(QUEUE_BYTES_MAX, Number.MAX_SAFE_INTEGER)
  };
  OPTIONS = { ...kafkaOptions, ...OWN };
});

// src/sdk/client/nodes.ts
class Nodes {
  #settings;
  #trust;
  #inFlight = new Set;
  #current;
  #hasLostContact = false;
  #failOvers = 0;
  #noFailOverUntilMs = -Infinity;
  constructor(settings) {
    const { httpCaFile: caFile, httpServerName: serverName } = settings;
    this.#trust = new NodeTrust({
      files: new TlsFiles({ prefix: "http", caFile, certFile: "", keyFile: "" }),
      serverName
    });
    this.#settings = settings;
    this.#current = Math.floor(Math.random() * settings.node.length);
  }
  async request(request, deadlineMs) {
    for (let pauseMs = PAUSE_MIN_MS;; pauseMs = Math.min(PAUSE_MAX_MS2, 2 * pauseMs)) {
      const timeoutMs = Math.ceil(deadlineMs - performance.now());
      try {
        return await this.requestOnce({ ...request, timeoutMs: Math.max(timeoutMs, PAUSE_MIN_MS) });
      } catch (thrown) {
        const { code, message, retriable } = thrown;
        if (!retriable || performance.now() + pauseMs >= deadlineMs)
          throw new VouchError(code, message);
      }
      await import_promises4.setTimeout(pauseMs);
    }
  }
  async reconnect() {
    if (this.#hasLostContact)
      await this.requestOnce({ path: "livez", read: () => true, takesAnyStatus: true });
  }
  requestOnce(asked, controller = new AbortController) {
    return this.#send(asked, this.#current, controller);
  }
  async requestHedged(asked) {
    const index = this.#current;
    const next = (index + 1) % this.#settings.node.length;
    const [ofFirst, ofSecond] = [new AbortController, new AbortController];
    const first = this.#send(asked, index, ofFirst);
    if (next === index || await endsWithin(first, HEDGE_AFTER_MS))
      return first;
    const second = this.#send(asked, next, ofSecond);
    try {
      return await Promise.any([first, second]).catch(() => first);
    } finally {
      ofSecond.abort();
      await Promise.allSettled([second]);
      ofFirst.abort();
      await Promise.allSettled([first]);
    }
  }
  async #send(asked, index, controller) {
    const { path, body, read, onLine, signal, timeoutMs = SILENCE_MS, takesAnyStatus = false } = asked;
    const { node } = this.#settings;
    const url = node[index];
    const { url: base, login } = splitLogin(url.href);
    const request = { token: this.#token(), endsAt: 0, ...body === undefined ? {} : { body: JSON.stringify(body) } };
    const abortAfter = (ms) => setTimeout(() => controller.abort(new Error(`no answer within ${ms} ms`)), ms);
    const timer = abortAfter(timeoutMs);
    const silence = abortAfter(SILENCE_MS);
    this.#inFlight.add(controller);
    signal?.addEventListener("abort", () => controller.abort(new Error("the answer is no longer needed")));
    try {
      const response = await fetchFromNode(new URL(path, base), {
        ...request,
        login,
        trust: this.#trust,
        canFailOver: performance.now() >= this.#noFailOverUntilMs,
        signal: controller.signal
      });
      const fields = parseObjectOrEmpty(await readLastLine(response, () => silence.refresh(), onLine));
      this.#hasLostContact = false;
      const answer = response.ok || takesAnyStatus ? read(fields) : undefined;
      if (answer === undefined)
        throw errorForResponse(url, response.status, fields, node.length > 1);
      if (!takesAnyStatus)
        this.#failOvers = 0;
      return answer;
    } catch (thrown) {
      const why = controller.signal.aborted ? controller.signal.reason.message : describeError(thrown);
      const error = thrown instanceof SendError ? thrown : errorForNoResponse(url, why, thrown);
      if (signal?.aborted)
        throw error;
      this.#hasLostContact = error !== thrown;
      if (error.retriable && this.#current === index)
        this.#failOver();
      throw error;
    } finally {
      clearTimeout(timer);
      clearTimeout(silence);
      this.#inFlight.delete(controller);
    }
  }
  #failOver() {
    const { length } = this.#settings.node;
    this.#current = (this.#current + 1) % length;
    if (++this.#failOvers < Math.max(FAIL_OVERS_MIN, length))
      return;
    this.#failOvers = 0;
    this.#noFailOverUntilMs = performance.now() + NO_FAIL_OVER_MS;
  }
  abort() {
    for (const controller of this.#inFlight)
      controller.abort(new Error("the client was closed"));
  }
  #token() {
    const { adminToken, clientToken } = this.#settings;
    const [name, given] = clientToken === "" ? ["adminToken", adminToken] : ["clientToken", clientToken];
    let token;
    try {
      token = typeof given === "string" ? given : parseToken2(given());
    } catch (thrown) {
      throw new SendError("configuration", `${name} threw: ${describeError(thrown)}`);
    }
    if (token !== undefined)
      return token;
    throw new SendError("configuration", `${name}: expected it to return a text without spaces, got something else`);
  }
}
async function readLastLine({ body, ok }, onChunk, onLine) {
  const decoder = new TextDecoder;
  let [last, unfinished] = ["", ""];
  for await (const chunk of body ?? []) {
    onChunk();
    const lines = decoder.decode(chunk, { stream: true }).split(`
`);
    lines[0] = unfinished + lines[0];
    unfinished = lines.pop();
    for (const line of lines.filter((each) => each.trim() !== "")) {
      last = line;
      if (ok)
        onLine?.(parseObjectOrEmpty(line));
    }
  }
  return unfinished.trim() === "" ? last : unfinished;
}
function errorForResponse(url, status, fields, hasOthers) {
  const { error, mayBeStored, paths } = fields;
  if (paths !== undefined)
    return new SendError(hasOthers ? "unavailable" : "protocol", `${url.host} lacks this route: is it an older Vouch?`);
  const code = status >= 500 ? "unavailable" : CODES[status] ?? "protocol";
  const why = typeof error === "string" ? `: ${error}` : ", but not as a node of Vouch does";
  const advice = code === "refused" ? "; the client's option is adminToken or clientToken" : "";
  const mayHaveActed = status < 300 || status >= 500;
  return new SendError(code, `${url.host} answered ${status}${why}${advice}`, {
    mayBeStored: typeof mayBeStored === "boolean" ? mayBeStored : mayHaveActed
  });
}
function errorForNoResponse(url, why, thrown) {
  const code = codeOf(thrown);
  const isUnsent = NOT_CONNECTED.test(code);
  const message = isUnsent ? `no connection to ${url.host} (${code})` : `${url.host}: ${why}`;
  return new SendError("unavailable", message, { mayBeStored: !isUnsent && code !== NO_HANDSHAKE });
}
var import_promises4, SILENCE_MS = 1e4, HEDGE_AFTER_MS = 250, PAUSE_MIN_MS = 50, PAUSE_MAX_MS2 = 1000, FAIL_OVERS_MIN = 3, NO_FAIL_OVER_MS = 5000, NOT_CONNECTED, CODES;
var init_nodes = __esm(() => {
  import_promises4 = require("node:timers/promises");
  init_node_request();
  init_node_trust();
  init_errors();
  init_tls_files();
  init_values();
  init_options();
  init_send_error();
  NOT_CONNECTED = /^(ConnectionRefused|ECONNREFUSED|ENOTFOUND|EAI_AGAIN)$/;
  CODES = {
    400: "usage",
    401: "refused",
    403: "refused",
    404: "task-log",
    408: "unavailable",
    413: "usage",
    422: "usage",
    429: "unavailable"
  };
});

// src/tasks/records/generated-id.ts
function generateId(topic, uuid = import_node_crypto6.randomUUID()) {
  const random = uuid.slice(0, RANDOM_LENGTH);
  return random + computeChecksum(random, topic);
}
function computeChecksum(random, topic) {
  let hash = FNV_OFFSET;
  for (let i = 0;i < topic.length; i++)
    hash = Math.imul(hash ^ topic.charCodeAt(i), FNV_PRIME);
  for (let i = 0;i < random.length; i++)
    hash = Math.imul(hash ^ random.charCodeAt(i), FNV_PRIME);
  return (hash >>> 0).toString(16).padStart(CHECKSUM_DIGITS, "0");
}
var import_node_crypto6, GENERATED_ID_HEADER = "vouch-generated-id", UUID_LENGTH = 36, CHECKSUM_DIGITS = 8, RANDOM_LENGTH, FNV_OFFSET = 2166136261, FNV_PRIME = 16777619;
var init_generated_id = __esm(() => {
  import_node_crypto6 = require("node:crypto");
  RANDOM_LENGTH = UUID_LENGTH - CHECKSUM_DIGITS;
});

// src/tasks/sending/payload.ts
function encodeJsonPayload(payload, name) {
  const walk = { path: [name], parents: [], values: 0, hasBigInt: false };
  check(payload, walk);
  return JSON.stringify(payload, walk.hasBigInt ? (_, value) => asDigits(value) : undefined);
}
function check(given, walk) {
  if (++walk.values > TASK_BYTES_MAX)
    throw badInput(String(walk.path[0]), `at most ${TASK_BYTES_MAX} bytes`, "more");
  const value = applyToJson(given, walk);
  if (value === null || typeof value === "string" || typeof value === "boolean")
    return;
  if (typeof value === "number") {
    if (!Number.isFinite(value))
      throw invalidValue(walk, "a finite number", shown(value));
    if (Math.abs(value) > Number.MAX_SAFE_INTEGER && Math.abs(value) < PRINTED_AS_INTEGER_MAX)
      throw invalidValue(walk, "an integer that a number holds exactly", `${value}; send its digits as a text`);
    return;
  }
  walk.hasBigInt ||= typeof value === "bigint";
  if (typeof value === "bigint" || isRawNumber(value))
    return;
  if (!Array.isArray(value) && !isJsonObject(value))
    throw invalidValue(walk, "a JSON value", shown(value) + adviceFor(value));
  if (walk.parents.includes(value))
    throw invalidValue(walk, "a JSON value", "an object that contains itself");
  if (walk.parents.push(value) > DEPTH_MAX2)
    throw invalidValue(walk, `at most ${DEPTH_MAX2} levels`, "more");
  if (Array.isArray(value))
    for (let index = 0;index < value.length; index++)
      checkAt(index, value[index], walk);
  else
    for (const name of Object.keys(value))
      if (value[name] !== undefined)
        checkAt(name, value[name], walk);
  walk.parents.pop();
}
function checkAt(step, value, walk) {
  walk.path.push(step);
  check(value, walk);
  walk.path.pop();
}
function applyToJson(value, walk) {
  if (typeof value !== "object" && typeof value !== "bigint" || value === null)
    return value;
  const { toJSON } = value;
  if (typeof toJSON !== "function" || ArrayBuffer.isView(value))
    return value;
  if (kindOf(value) === "Date" && Number.isNaN(Number(value)))
    throw invalidValue(walk, "a JSON value", shown(value));
  return toJSON.call(value, "");
}
function adviceFor(value) {
  if (ArrayBuffer.isView(value))
    return "; send it in base64";
  return kindOf(value) === "Promise" ? "; is an await missing?" : "";
}
function invalidValue({ path: [name, ...steps] }, expected, got) {
  const texts = steps.slice(0, PATH_SHOWN_MAX).map((step) => typeof step === "string" && /^[A-Za-z_$][\w$]{0,79}$/.test(step) ? `.${step}` : `[${shown(step)}]`);
  return badInput(`${name}${texts.join("")}${steps.length > PATH_SHOWN_MAX ? "…" : ""}`, expected, got);
}
var TASK_BYTES_MAX = 1e6, DEPTH_MAX2 = 500, PATH_SHOWN_MAX = 12, PRINTED_AS_INTEGER_MAX = 1e21;
var init_payload = __esm(() => {
  init_exact_numbers();
  init_values();
  init_send_error();
});

// src/tasks/sending/task-fields.ts
function taskFields(fields, label) {
  const { key = null, runAt = null, urgent = null, headers = null } = fields;
  if (urgent !== null && typeof urgent !== "boolean")
    throw badInput(label("urgent"), "true or false", shown(urgent));
  return {
    id: "id" in fields ? parseIdentifier(fields["id"], label("id")) : null,
    key: key === null ? null : parseBytes(key, label("key")),
    runAt: runAt === null ? null : parseRunAtOption(runAt, label("runAt")),
    headers: withUrgency(headers === null ? [] : parseHeaders(headers, label("headers")), urgent)
  };
}
function withUrgency(headers, urgent) {
  if (urgent === null)
    return headers;
  const others = headers.filter(([name]) => !isSameName(name, RUN_FIRST));
  return urgent ? [...others, [RUN_FIRST, "true"]] : others;
}
function parseIdentifier(value, what) {
  const expected = "a text that is not empty, or a whole number";
  if (value === "")
    throw badInput(what, expected, '""; is a value missing?');
  return parseText(value, what, expected);
}
function parseText(value, what, expected) {
  if (typeof value === "string") {
    if (!value.isWellFormed())
      throw badInput(what, "no lone surrogates", "half of a surrogate pair");
    return value;
  }
  if (typeof value === "bigint" || Number.isSafeInteger(value))
    return String(value);
  if (isRawNumber(value) && /^-?\d+$/.test(value.rawJSON))
    return value.rawJSON;
  const advice = Number.isInteger(value) ? ", which may be rounded; give a BigInt or a text" : "";
  throw badInput(what, expected, shown(value) + advice);
}
function parseBytes(value, what) {
  if (import_types.isUint8Array(value))
    return Buffer.from(value);
  if (isJsonObject(value) && "base64" in value)
    return fromBase64(knownFields(what, value, ["base64"])["base64"], `${what}.base64`);
  return parseText(value, what, "a text, a whole number or bytes");
}
function fromBase64(text, what) {
  const bare = (base64) => base64.replace(/\s/g, "").replace(/==?$/, "");
  if (typeof text === "string") {
    const bytes = Buffer.from(text, "base64");
    if (bare(bytes.toString("base64")) === bare(text))
      return bytes;
  }
  throw badInput(what, "base64", shown(text));
}
function parseHeaders(given, what) {
  if (!isJsonObject(given))
    throw badInput(what, "an object", shown(given));
  return Object.entries(given).filter(([, value]) => value !== undefined && value !== null).map(([name, value]) => [parseText(name, what, "a name"), parseBytes(value, `${what}[${shown(name)}]`)]);
}
function parseRunAtOption(runAt, what) {
  let ms = Number.NaN;
  if (typeof runAt === "string")
    ms = parseZonedTime(runAt);
  else if (isRawNumber(runAt))
    ms = Math.ceil(Number(runAt.rawJSON));
  else if (["Number", "BigInt", "Date"].includes(kindOf(runAt)))
    ms = Math.ceil(Number(runAt));
  if (ms >= TIME_MIN_MS && ms < TIME_MAX_MS)
    return new Date(ms).toISOString();
  const got = kindOf(runAt) === "Date" && !Number.isNaN(ms) ? new Date(ms).toISOString() : shown(runAt);
  const expected = "a Date, milliseconds since 1970 or a time like 2027-01-31T08:00:00Z, from 1974 to 9999";
  throw badInput(what, expected, got);
}
var import_types, VALUE_FIELDS, TIME_MIN_MS = 100000000000, TIME_MAX_MS;
var init_task_fields = __esm(() => {
  import_types = require("node:util/types");
  init_exact_numbers();
  init_iso_time();
  init_values();
  init_headers2();
  init_send_error();
  VALUE_FIELDS = ["value", "text", "base64"];
  TIME_MAX_MS = Date.UTC(1e4, 0);
});

// src/tasks/sending/outgoing-task.ts
function checkedTopic(topic) {
  if (typeof topic === "string" && TOPIC_NAME.test(topic))
    return topic;
  throw badInput("topic", '1 to 249 letters, digits, ".", "_" or "-"', shown(topic));
}
function outgoingTask(payload, options = {}, at = "", topic = "") {
  const value = import_types2.isUint8Array(payload) ? Buffer.from(payload) : encodeJsonPayload(payload, `${at}payload`);
  return taskWithValue(value, knownFields("options", options, SEND_OPTIONS), labelAt(at), topic);
}
function labelAt(at) {
  return (field) => field === "" ? at.slice(0, -1) || "the task" : at + field;
}
function taskWithValue(value, options, label, topic = "") {
  const fields = taskFields(options, label);
  for (const [name] of fields.headers)
    checkHeaderName(name, label("headers"));
  const id = fields.id === null ? generateId(topic) : checkedId(fields.id, label("id"));
  const headers = recordHeaders({ ...fields, id });
  const task = { id, isIdGenerated: fields.id === null, key: fields.key, value, headers };
  let size = Buffer.byteLength(value) + Buffer.byteLength(task.key ?? "");
  for (const [name, bytes] of headers)
    size += Buffer.byteLength(name) + Buffer.byteLength(bytes);
  if (size <= TASK_BYTES_MAX)
    return { ...task, needsKeyPartition: true };
  const advice = "store large data elsewhere, and send its address";
  throw badInput(label(""), `at most ${TASK_BYTES_MAX} bytes`, `${size}; ${advice}`);
}
function recordHeaders({ id, headers, runAt }) {
  const all = id === null ? [...headers] : [[ID_HEADER, id], ...headers];
  if (runAt !== null)
    all.push([RUN_AT, runAt], [CANCELLABLE_HEADER, "true"]);
  return all;
}
function isUrgentTask({ headers }) {
  const value = headers.findLast(([name]) => isSameName(name, RUN_FIRST))?.[1];
  return value !== undefined && isSameName(Buffer.from(value).toString(), "true");
}
function checkedId(given, what) {
  const id = parseIdentifier(given, what);
  if (DAMAGED_ID.test(id))
    throw badInput(what, "a text that names one task", `${shown(id)}; is a value missing?`);
  return id;
}
function checkHeaderName(name, what) {
  if (name === "")
    throw badInput(what, "a name for each header", shown(name));
  if (RESERVED_HEADER.test(name))
    throw badInput(what, "no header that Vouch uses itself", shown(name) + (INSTEAD.get(name.toLowerCase()) ?? ""));
}
var import_types2, ID_HEADER = "task-id", SEND_OPTIONS, RESERVED_HEADER, INSTEAD, DAMAGED_ID;
var init_outgoing_task = __esm(() => {
  import_types2 = require("node:util/types");
  init_values();
  init_task_log();
  init_generated_id();
  init_headers2();
  init_payload();
  init_send_error();
  init_task_fields();
  SEND_OPTIONS = ["id", "key", "runAt", "urgent", "headers"];
  RESERVED_HEADER = /^(task-id$|run-at$|vouch-|__connect\.errors\.)/i;
  INSTEAD = new Map([
    [ID_HEADER, "; use the option id"],
    [RUN_AT, "; use the option runAt"]
  ]);
  DAMAGED_ID = /^null$|^([A-Za-z]*[-_:/.#| ])?(undefined|NaN)$|\[object [A-Z]\w*\]/;
});

// src/tasks/sending/tasks-request.ts
function tasksRequest(topic, tasks) {
  return {
    topic,
    tasks: tasks.map((task) => {
      const { id, isIdGenerated, value } = task;
      return {
        id,
        isIdGenerated: isIdGenerated || undefined,
        ...typeof value === "string" ? { text: value } : { base64: Buffer.from(value).toString("base64") },
        ...optionsAsJson(task)
      };
    })
  };
}
function optionsAsJson({ key, headers }) {
  const own = headers.filter(([name]) => !RESERVED_HEADER.test(name));
  return {
    key: key === null ? undefined : toJson(key),
    runAt: headers.find(([name]) => name === RUN_AT)?.[1],
    headers: own.length === 0 ? undefined : Object.fromEntries(own.map(([name, bytes]) => [name, toJson(bytes)]))
  };
}
function toJson(bytes) {
  return typeof bytes === "string" ? bytes : { base64: Buffer.from(bytes).toString("base64") };
}
var FIELDS;
var init_tasks_request = __esm(() => {
  init_errors();
  init_exact_numbers();
  init_values();
  init_headers2();
  init_outgoing_task();
  init_payload();
  init_send_error();
  init_task_fields();
  FIELDS = [...VALUE_FIELDS, ...SEND_OPTIONS, "isIdGenerated"];
});

// src/backends/task-log/kafka/client/direct-request.ts
function exchange2(broker, request) {
  const connection = broker.connectionPool.pool[request.waitsForRecords === true ? 1 : 0];
  return connection.exchange(request);
}

class RequestWriter {
  buffer;
  at = 0;
  constructor(expectedBytes) {
    this.buffer = Buffer.allocUnsafe(expectedBytes);
  }
  written(from = 0) {
    return this.buffer.subarray(from, this.at);
  }
  int8(value) {
    this.#reserve(1)[this.at++] = value;
    return this;
  }
  int16(value) {
    this.at = this.#reserve(2).writeInt16BE(value, this.at);
    return this;
  }
  int32(value) {
    this.at = this.#reserve(4).writeInt32BE(value, this.at);
    return this;
  }
  int64(value) {
    if (typeof value === "number")
      return this.int32(Math.floor(value / WORD2)).int32(value | 0);
    this.at = this.#reserve(8).writeBigInt64BE(value, this.at);
    return this;
  }
  string(text) {
    const length = Buffer.byteLength(text);
    return this.int16(length).raw(text, length);
  }
  varint(value) {
    const buffer = this.#reserve(VARINT_BYTES_MAX);
    let rest = value << 1 ^ value >> 31;
    if (Math.abs(value) >= SMALL) {
      let large = largeZigzag(value);
      for (;large >= SMALL; large >>= 7n)
        buffer[this.at++] = Number(large & 0x7fn) | 128;
      rest = Number(large);
    }
    for (;rest > 127; rest >>>= 7)
      buffer[this.at++] = rest | 128;
    buffer[this.at++] = rest;
    return this;
  }
  field(field) {
    if (field === null)
      return this.varint(-1);
    const length = Buffer.byteLength(field);
    return this.varint(length).raw(field, length);
  }
  raw(bytes, length) {
    if (typeof bytes === "string")
      this.#reserve(length).write(bytes, this.at);
    else
      this.#reserve(length).set(bytes, this.at);
    this.at += length;
    return this;
  }
  endLength(from) {
    this.buffer.writeInt32BE(this.at - from, from - 4);
  }
  #reserve(bytes) {
    if (this.at + bytes > this.buffer.length)
      this.buffer = Buffer.concat([this.written()], 2 * this.at + bytes);
    return this.buffer;
  }
}
function varintBytes(value) {
  const isSmall = Math.abs(value) < SMALL;
  const bits = isSmall ? 33 - Math.clz32(value ^ value >> 31) : largeZigzag(value).toString(2).length;
  return Math.ceil(bits / 7);
}
function fieldBytes(field) {
  const length = field === null ? 0 : Buffer.byteLength(field);
  return varintBytes(length) + length;
}
function largeZigzag(value) {
  const wrapped = BigInt.asIntN(64, BigInt(value));
  return wrapped << 1n ^ wrapped >> 63n;
}
function readByPartition(payload, from, entryBytes, read) {
  let at = from + 4;
  for (let topics = payload.readInt32BE(from);topics > 0; topics--) {
    at += 2 + payload.readUInt16BE(at) + 4;
    for (let left = payload.readInt32BE(at - 4);left > 0; left--, at += entryBytes)
      read(at);
  }
  return at;
}
function asBuffer(bytes) {
  return Buffer.isBuffer(bytes) ? bytes : Buffer.from(bytes.buffer, bytes.byteOffset, bytes.length);
}
function readInt64(buffer, at) {
  const high = buffer.readInt32BE(at);
  if (high > MAX_HIGH_WORD || high < -MAX_HIGH_WORD)
    throw new RangeError(`a 64-bit value at ${at} is out of range`);
  return high * 4294967296 + buffer.readUInt32BE(at + 4);
}
var WORD2, VARINT_BYTES_MAX = 10, SMALL, MAX_HIGH_WORD = 2097151;
var init_direct_request = __esm(() => {
  WORD2 = 2 ** 32;
  SMALL = 2 ** 30;
});

// src/backends/task-log/partition-positions.ts
var init_partition_positions = __esm(() => {
  init_task_log();
});

// src/backends/task-log/kafka/client/broker-health.ts
function hostAndPort(address) {
  const colon = address.lastIndexOf(":");
  return { host: address.slice(0, colon).replace(/^\[(.*)\]$/, "$1"), port: Number(address.slice(colon + 1)) };
}

class BrokerHealth {
  #configured;
  #setAdvertised = [];
  #failedAtMs = new Map;
  #reachedUntilMs = new Map;
  #acceptedBy = new Set;
  #refusals = new Map;
  #firstHungUpAtMs = new Map;
  #hasWorked = false;
  constructor(configured) {
    this.#configured = configured;
  }
  get bootstrapList() {
    const failedAtMs = (address) => this.#failedAtMs.get(address) ?? 0;
    return [...new Set([...this.#configured, ...this.#setAdvertised])].sort((a, b) => failedAtMs(a) - failedAtMs(b));
  }
  get quotaReached() {
    const nowMs = performance.now();
    const quotas = [...this.#reachedUntilMs].filter(([, untilMs]) => nowMs < untilMs).map(([quota]) => quota);
    if (quotas.includes(REQUEST_QUOTA))
      return REQUEST_QUOTA;
    return quotas.length === 0 ? "" : `${quotas.sort().join(", ")} or ${REQUEST_QUOTA}`;
  }
  get hasWorked() {
    return this.#hasWorked;
  }
  get refusals() {
    const recent = [...this.#refusals].filter(([, { atMs }]) => performance.now() - atMs < REFUSED_MS);
    return recent.map(([address, { cause }]) => `Kafka ${address}: ${cause}`);
  }
  isOnlyAdvertised(address) {
    return !this.#configured.includes(address) && !this.#acceptedBy.has(address);
  }
  setAdvertised(addresses) {
    this.#setAdvertised = addresses;
    for (const known of [this.#failedAtMs, this.#acceptedBy, this.#refusals, this.#firstHungUpAtMs])
      for (const address of known.keys())
        if (!addresses.includes(address) && !this.#configured.includes(address))
          known.delete(address);
  }
  recordAccepted(address) {
    this.#hasWorked = true;
    this.#acceptedBy.add(address);
    this.#refusals.delete(address);
    this.#firstHungUpAtMs.delete(address);
  }
  recordHangUp(address, beganAtMs) {
    const firstAtMs = this.#firstHungUpAtMs.get(address) ?? performance.now();
    this.#firstHungUpAtMs.set(address, firstAtMs);
    return firstAtMs < beganAtMs;
  }
  recordRefusal(address, cause) {
    this.#refusals.set(address, { cause, atMs: performance.now() });
  }
  recordFailure(address) {
    this.#failedAtMs.set(address, performance.now());
  }
  recordThrottling(apiName, throttleMs) {
    const quota = QUOTAS[apiName] ?? REQUEST_QUOTA;
    const untilMs = performance.now() + throttleMs + QUOTA_REACHED_MS;
    this.#reachedUntilMs.set(quota, Math.max(untilMs, this.#reachedUntilMs.get(quota) ?? 0));
  }
}
var QUOTA_REACHED_MS = 15000, REFUSED_MS = 30000, REQUEST_QUOTA = "request_percentage", QUOTAS;
var init_broker_health = __esm(() => {
  QUOTAS = {
    Fetch: "consumer_byte_rate",
    Produce: "producer_byte_rate",
    CreateTopics: "controller_mutation_rate"
  };
});

// src/backends/task-log/acls.ts
function row(who, needed) {
  return (operation, on, without) => {
    return { who, needed, operation, on, without };
  };
}
function formatAcl({ operation, type, name }) {
  return `${operation} on ${type === "cluster" ? "the cluster" : `${type} ${name}`}`;
}
var always, advised, OWN2, ACL_REQUIREMENTS;
var init_acls = __esm(() => {
  always = row("node", "always");
  advised = row("node", "advised");
  OWN2 = ["later", "deadLetters", "journal", "cell"];
  ACL_REQUIREMENTS = [
    always("Read", ["tasks"], "its tasks wait"),
    always("Read", ["group"], "all tasks wait"),
    always("Read", ["cell"], "no node joins the cell, and all tasks wait"),
    always("Write", ["cell"], "no node joins the cell, and all tasks wait"),
    always("Read", ["journal"], "tasks with an id wait"),
    always("Write", ["journal"], "no task is committed"),
    always("Read", ["later"], "delayed tasks, long retries and reruns wait"),
    always("Write", ["later"], "no task is delayed or rerun, and schedules wait"),
    always("Write", ["deadLetters"], "dead or parked tasks hold up their partitions"),
    always("Read", ["failures"], "the calls of onFailed wait"),
    always("Write", ["destinations"], "no task can be sent to it"),
    advised("Read", ["deadLetters"], "vouch failed shows no errors, and vouch rerun refuses"),
    advised("Delete", ["marked"], "its finished records stay, and it grows"),
    advised("DescribeConfigs", ["tasks"], "its settings are not checked, and it grows if it is marked"),
    advised("DescribeConfigs", OWN2, "its settings are neither copied nor checked"),
    row("node", "if it is missing")("Create", OWN2, "a node does not start"),
    row("node", "if it is missing")("Create", ["initial"], "a node does not start"),
    row("node", "before Kafka 2.8")("IdempotentWrite", ["cluster"], "nothing is written"),
    row("sender", "always")("Write", ["tasks"], "no task is sent"),
    row("sender", "if it is missing")("Create", ["tasks"], "vouch produce fails; the client creates no topic"),
    row("sender", "before Kafka 2.8")("IdempotentWrite", ["cluster"], "no task is sent")
  ];
});

// src/backends/task-log/error-codes.ts
function errorCodes(thrown) {
  return causeChain(thrown).map(fieldsOf).flatMap(({ type, name }) => [type, name].filter((code) => typeof code === "string"));
}
function mayLackTopic(thrown) {
  const codes = errorCodes(thrown);
  return codes.includes("UNKNOWN_TOPIC_OR_PARTITION") || codes.includes("KafkaJSTopicMetadataNotLoaded");
}
var init_error_codes = __esm(() => {
  init_errors();
  init_values();
});

// src/util/shell.ts
function shellWord(word) {
  if (/^[\w@%+:,./-][\w@%+:,./=-]*$/.test(word))
    return word;
  if (escapeText(word) === word)
    return `'${word.replaceAll("'", String.raw`'\''`)}'`;
  const bytes = Array.from(new TextEncoder().encode(word), (byte) => String.fromCharCode(byte)).join("");
  return `$'${bytes.replace(/[^\w .:-]/g, (byte) => `\\x${byte.charCodeAt(0).toString(16).padStart(2, "0")}`)}'`;
}
var init_shell = __esm(() => {
  init_escape();
});

// src/backends/task-log/kafka/client/kafka-errors.ts
function withCode(...known) {
  return (thrown) => errorCodes(thrown).some((code) => known.includes(code));
}
function createCommand(topic, brokers = "BROKER") {
  return `vouch produce ${topic} --count 0 --kafka-brokers ${shellWord(brokers)}`;
}
function writeAdvice(topic, thrown) {
  const has = (...codes) => withCode(...codes)(thrown);
  if (isTooLarge(thrown))
    return `raise max.message.bytes of ${topic}`;
  if (lacksReplicas(thrown))
    return `bring the replicas of ${topic} back, or lower its min.insync.replicas`;
  if (mayLackTopic(thrown))
    return `create topic ${topic} (for a task topic: ${createCommand(topic)})`;
  if (has("TOPIC_AUTHORIZATION_FAILED"))
    return `allow this user ${formatAcl({ operation: "Write", type: "topic", name: topic })}`;
  if (has("CLUSTER_AUTHORIZATION_FAILED"))
    return "allow this user IdempotentWrite on the cluster";
  return "";
}
function isTransient(thrown) {
  const isMoving = isStaleMetadata(thrown) && !isUnknownTopic(thrown);
  return !isNonRetriable(thrown) && (isUnreachable(thrown) || isBusy(thrown) || isMoving);
}
function toVouchError(what, thrown, advice = "") {
  if (thrown instanceof VouchError)
    return thrown;
  const isRetriable = isTransient(thrown) || isProducerRefused(thrown);
  const toDo = advice === "" ? "" : TO_DO + advice;
  const message = `${what}: ${describeError(thrown)}${toDo}`;
  return new VouchError(isRetriable ? "unavailable" : "task-log", message, { cause: thrown });
}
function toWriteError(topic, thrown) {
  const error = toVouchError(`writing to ${topic} failed`, thrown, writeAdvice(topic, thrown));
  if (!error.retriable && (isTooLarge(thrown) || isInvalidRecord(thrown)))
    return new RecordRefusedError(error.message, { cause: thrown });
  const isWholeTopic = !error.retriable && (isAccessDenied(thrown) || isUnknownTopic(thrown));
  return isWholeTopic ? new TopicRefusedError(error.message, { cause: thrown }) : error;
}
var ACCESS_DENIED_CODES, isAccessDenied, isNonRetriable, isUnreachable, isTimedOut, isBusy, isStaleMetadata, isProducerRefused, isGroupUsedByOthers, isNotOffered, lacksReplicas, isTooLarge, isInvalidRecord, isUnknownTopic, isUnknownGroup;
var init_kafka_errors = __esm(() => {
  init_errors();
  init_acls();
  init_error_codes();
  init_shell();
  ACCESS_DENIED_CODES = [
    "CLUSTER_AUTHORIZATION_FAILED",
    "GROUP_AUTHORIZATION_FAILED",
    "TOPIC_AUTHORIZATION_FAILED",
    "SASL_AUTHENTICATION_FAILED",
    "KafkaJSSASLAuthenticationError"
  ];
  isAccessDenied = withCode(...ACCESS_DENIED_CODES);
  isNonRetriable = withCode(...ACCESS_DENIED_CODES, "UNSUPPORTED_SASL_MECHANISM", "UNSUPPORTED_VERSION", "INVALID_GROUP_ID", "INVALID_SESSION_TIMEOUT", "INVALID_TOPIC_EXCEPTION", "INVALID_PARTITIONS", "INVALID_REPLICATION_FACTOR", "INVALID_CONFIG", "POLICY_VIOLATION", "MESSAGE_TOO_LARGE", "RECORD_LIST_TOO_LARGE", "INVALID_RECORD", "KafkaJSServerDoesNotSupportApiKey");
  isUnreachable = withCode("KafkaJSConnectionError", "KafkaJSConnectionClosedError", "KafkaJSRequestTimeoutError", "KafkaJSBrokerNotFound", "KafkaJSNoBrokerAvailableError", "KafkaJSLockTimeout", "KafkaJSMetadataNotLoaded", "KafkaJSTopicMetadataNotLoaded", "KafkaJSGroupCoordinatorNotFound");
  isTimedOut = withCode("KafkaJSRequestTimeoutError");
  isBusy = withCode("GROUP_LOAD_IN_PROGRESS", "GROUP_COORDINATOR_NOT_AVAILABLE", "NOT_COORDINATOR_FOR_GROUP", "LEADER_NOT_AVAILABLE", "NOT_LEADER_FOR_PARTITION", "NOT_CONTROLLER", "NOT_ENOUGH_REPLICAS", "NOT_ENOUGH_REPLICAS_AFTER_APPEND", "REQUEST_TIMED_OUT", "NETWORK_EXCEPTION");
  isStaleMetadata = withCode("UNKNOWN_TOPIC_OR_PARTITION", "LEADER_NOT_AVAILABLE", "NOT_LEADER_FOR_PARTITION", "REPLICA_NOT_AVAILABLE", "KAFKA_STORAGE_ERROR", "FENCED_LEADER_EPOCH", "UNKNOWN_LEADER_EPOCH", "OFFSET_NOT_AVAILABLE");
  isProducerRefused = withCode("OUT_OF_ORDER_SEQUENCE_NUMBER", "DUPLICATE_SEQUENCE_NUMBER", "UNKNOWN_PRODUCER_ID", "INVALID_PRODUCER_EPOCH");
  isGroupUsedByOthers = withCode("INCONSISTENT_GROUP_PROTOCOL");
  isNotOffered = withCode("KafkaJSServerDoesNotSupportApiKey");
  lacksReplicas = withCode("NOT_ENOUGH_REPLICAS", "NOT_ENOUGH_REPLICAS_AFTER_APPEND");
  isTooLarge = withCode("MESSAGE_TOO_LARGE", "RECORD_LIST_TOO_LARGE");
  isInvalidRecord = withCode("INVALID_RECORD");
  isUnknownTopic = withCode("UNKNOWN_TOPIC_OR_PARTITION");
  isUnknownGroup = withCode("GROUP_ID_NOT_FOUND");
});

// src/backends/task-log/kafka/client/kafkajs-hooks.ts
function request(broker, apiKey, definition, fields) {
  const protocol = broker.lookupRequest(apiKey, definition)(fields);
  const decode = protocol.response.decode.bind(protocol.response);
  return sendTo(broker, { ...protocol, response: { decode, parse: async (answer) => answer } });
}
function sendTo(broker, protocol) {
  return broker.connectionPool.send(protocol).catch((error) => rethrowAfterDisconnect(broker, error));
}
async function rethrowAfterDisconnect(broker, error) {
  if (error instanceof Error && error.name === "KafkaJSConnectionClosedError")
    await broker.disconnect();
  throw error;
}
function privateKey(object, name) {
  const key = Object.getOwnPropertySymbols(object).find(({ description }) => description === name);
  if (key === undefined)
    throw new Error(`expected kafkajs 2.2.4, but the installed version has no ${name}`);
  return key;
}
function newCluster(kafka) {
  const create = Reflect.get(kafka, privateKey(kafka, CREATE_CLUSTER));
  return create({ metadataMaxAge: METADATA_MAX_AGE_MS, allowAutoTopicCreation: false });
}
var import_errors31, import_listOffsets, API_KEY, ERROR, METADATA_MAX_AGE_MS = 300000, CREATE_CLUSTER = "private:Kafka:createCluster", NO_LEADER = -1;
var init_kafkajs_hooks = __esm(() => {
  import_errors31 = require("kafkajs/src/errors");
  import_listOffsets = __toESM(require("kafkajs/src/protocol/requests/listOffsets"), 1);
  init_partition_positions();
  init_broker_health();
  init_direct_request();
  init_kafka_errors();
  API_KEY = {
    listOffsets: 2,
    metadata: 3,
    createTopics: 19,
    deleteRecords: 21,
    describeConfigs: 32
  };
  ERROR = { none: 0, unknownTopic: 3, noLeader: 5, topicForbidden: 29, topicExists: 36 };
});

// src/backends/task-log/kafka/client/murmur2.ts
function murmur2(bytes) {
  const tailBytes = bytes.length % 4;
  const tailAt = bytes.length - tailBytes;
  let hash = SEED ^ bytes.length;
  for (let at = 0;at < tailAt; at += 4) {
    const word = Math.imul(bytes.readInt32LE(at), FACTOR);
    hash = Math.imul(hash, FACTOR) ^ Math.imul(word ^ word >>> 24, FACTOR);
  }
  if (tailBytes > 0)
    hash = Math.imul(hash ^ bytes.readUIntLE(tailAt, tailBytes), FACTOR);
  hash = Math.imul(hash ^ hash >>> 13, FACTOR);
  return hash ^ hash >>> 15;
}
var SEED = 2538058380, FACTOR = 1540483477;

// src/backends/task-log/kafka/produce/outgoing-records.ts
function partitionOfKey(key, partitions) {
  return (murmur2(typeof key === "string" ? Buffer.from(key) : asBuffer(key)) & 2147483647) % partitions;
}
function recordsByPartition(topic, records, partitionMetadata) {
  const existing = new Set(partitionMetadata.map(({ partitionId }) => partitionId));
  const led = partitionMetadata.filter(({ leader }) => leader !== NO_LEADER).map(({ partitionId }) => partitionId).sort((a, b) => a - b);
  const withLeader = (chosen) => led.find((partition) => partition >= chosen) ?? led[0] ?? chosen;
  const message = { value: null };
  return Map.groupBy(records, ({ key = null, partition, preferredPartition = -1, needsKeyPartition }) => {
    if (partition === undefined) {
      if (key !== null) {
        const ofKey = partitionOfKey(key, partitionMetadata.length);
        return needsKeyPartition ? ofKey : withLeader(ofKey);
      }
      const isPreferred = existing.has(preferredPartition);
      return withLeader(isPreferred ? preferredPartition : roundRobin({ topic, partitionMetadata, message }));
    }
    if (!existing.has(partition))
      throw new Error(`${topic} has no partition ${partition}`);
    return partition;
  });
}
var import_kafkajs, roundRobin;
var init_outgoing_records = __esm(() => {
  import_kafkajs = require("kafkajs");
  init_direct_request();
  init_kafkajs_hooks();
  roundRobin = import_kafkajs.Partitioners.DefaultPartitioner();
});

// src/backends/task-log/kafka/produce/quota-pacer.ts
class QuotaPacer {
  #write;
  #nowMs;
  #samples = [];
  #clearAtMs = 0;
  #pausedUntilMs = 0;
  constructor(write, nowMs = () => performance.now()) {
    this.#write = write;
    this.#nowMs = nowMs;
  }
  get waitMs() {
    return Math.max(0, Math.ceil(this.#pausedUntilMs - this.#nowMs()));
  }
  get bytesMax() {
    this.#dropOldSamples();
    return Math.max(FIRST_WRITE_BYTES, this.#samples.reduce((sum, { bytes }) => sum + bytes, 0) / WRITES_PER_WINDOW);
  }
  async send(records) {
    const throttleMs = await this.#write(records);
    if (throttleMs > SLIGHT_THROTTLE_MS)
      return this.#pause(throttleMs);
    this.#pausedUntilMs = this.#nowMs() + throttleMs;
    this.#count(records.reduce((sum, record) => sum + estimateRecordBytes(record), 0));
  }
  #count(bytes) {
    const nowMs = this.#nowMs();
    if (nowMs - this.#lastSampleAtMs >= SAMPLE_MS)
      this.#samples.push({ beganAtMs: nowMs, bytes: 0, writes: 0 });
    const last = this.#samples.at(-1);
    last.bytes += bytes;
    last.writes++;
  }
  get #lastSampleAtMs() {
    return this.#samples.at(-1)?.beganAtMs ?? -Infinity;
  }
  #dropOldSamples() {
    const fromMs = this.#nowMs() - WINDOW_MS;
    if (this.#lastSampleAtMs < fromMs)
      this.#samples = [];
    let writes = this.#samples.reduce((sum, sample) => sum + sample.writes, 0);
    this.#samples = this.#samples.filter((sample) => {
      writes -= sample.writes;
      return sample.beganAtMs >= fromMs || writes < WRITES_KEPT_MIN;
    });
  }
  #pause(throttleMs) {
    const nowMs = this.#nowMs();
    this.#samples = [];
    if (nowMs >= this.#clearAtMs)
      this.#clearAtMs = nowMs + WINDOW_MS;
    this.#pausedUntilMs = Math.max(nowMs + throttleMs, Math.min(nowMs + PAUSE_FACTOR * throttleMs, this.#clearAtMs));
  }
}
var WINDOW_MS = 12000, SAMPLE_MS = 1000, FIRST_WRITE_BYTES, WRITES_PER_WINDOW = 16, WRITES_KEPT_MIN, PAUSE_FACTOR = 20, SLIGHT_THROTTLE_MS = 200;
var init_quota_pacer = __esm(() => {
  init_split();
  FIRST_WRITE_BYTES = 8 * 1024;
  WRITES_KEPT_MIN = 2 * WRITES_PER_WINDOW;
});

// native-ish/crc32c.ts
function crc32c(bytes) {
  const start = Math.min(bytes.length, (4 - bytes.byteOffset % 4) % 4);
  const blocks = Math.floor((bytes.length - start) / 16);
  let crc = overBytes(bytes, 0, start, ~0);
  if (blocks > 0)
    crc = overWords(new Int32Array(bytes.buffer, bytes.byteOffset + start, 4 * blocks), crc);
  return ~overBytes(bytes, start + 16 * blocks, bytes.length, crc) >>> 0;
}
function overBytes(bytes, from, to, before) {
  let crc = before;
  for (let i = from;i < to; i++)
    crc = TABLE[(crc ^ bytes[i]) & 255] ^ crc >>> 8;
  return crc;
}
function overWords(words, before) {
  let crc = before;
  for (let i = 0;i < words.length; i += 4) {
    const first = crc ^ words[i];
    const second = words[i + 1];
    const third = words[i + 2];
    const fourth = words[i + 3];
    crc = TABLE[3840 + (first & 255)] ^ TABLE[3584 + (first >>> 8 & 255)] ^ TABLE[3328 + (first >>> 16 & 255)] ^ TABLE[3072 + (first >>> 24)] ^ TABLE[2816 + (second & 255)] ^ TABLE[2560 + (second >>> 8 & 255)] ^ TABLE[2304 + (second >>> 16 & 255)] ^ TABLE[2048 + (second >>> 24)] ^ TABLE[1792 + (third & 255)] ^ TABLE[1536 + (third >>> 8 & 255)] ^ TABLE[1280 + (third >>> 16 & 255)] ^ TABLE[1024 + (third >>> 24)] ^ TABLE[768 + (fourth & 255)] ^ TABLE[512 + (fourth >>> 8 & 255)] ^ TABLE[256 + (fourth >>> 16 & 255)] ^ TABLE[fourth >>> 24];
  }
  return crc;
}
function makeTables(polynomial) {
  const tables = new Int32Array(4096);
  for (let byte = 0;byte < 256; byte++) {
    let crc = byte;
    for (let bit = 0;bit < 8; bit++)
      crc = (crc & 1) === 1 ? crc >>> 1 ^ polynomial : crc >>> 1;
    tables[byte] = crc;
  }
  for (let i = 256;i < 4096; i++) {
    const shorter = tables[i - 256];
    tables[i] = tables[shorter & 255] ^ shorter >>> 8;
  }
  return tables;
}
var TABLE;
var init_crc32c = __esm(() => {
  TABLE = makeTables(2197175160);
});

// src/backends/task-log/kafka/produce/produce-request.ts
function produceRequest({ versions }, topic, id, batches) {
  const apiVersion = Math.min(VERSION.highest, versions?.[PRODUCE_KEY]?.maxVersion ?? Infinity);
  return {
    apiName: "Produce",
    apiKey: PRODUCE_KEY,
    apiVersion,
    expectedBytes: batches.reduce((sum, batch) => sum + BATCH_BYTES + expectedBytesOf(batch), topic.length),
    write(writer) {
      writer.int16(NO_TRANSACTION).int16(ALL_REPLICAS).int32(REPLICAS_MS);
      writer.int32(1).string(topic).int32(batches.length);
      for (const batch of batches)
        writeBatch(writer, batch, id);
    },
    read: (payload) => decodeResponse(payload, apiVersion)
  };
}
function compressed(batch) {
  const writer = new RequestWriter(expectedBytesOf(batch));
  writeRecords(writer, batch, findTimestampRange(batch).baseMs);
  return { ...batch, gzipped: import_node_zlib.gzipSync(writer.written()) };
}
function expectedBytesOf({ records, gzipped }) {
  return gzipped?.length ?? records.reduce((sum, record) => sum + estimateRecordBytes(record), 0);
}
function timeOf({ timestampMs }, nowMs) {
  return Math.min(TIMESTAMP_MAX, Math.trunc(timestampMs ?? nowMs));
}
function findTimestampRange({ records, nowMs }) {
  const times = { baseMs: Infinity, maxMs: -Infinity };
  for (const record of records) {
    times.baseMs = Math.min(times.baseMs, timeOf(record, nowMs));
    times.maxMs = Math.max(times.maxMs, timeOf(record, nowMs));
  }
  return times;
}
function writeBatch(writer, batch, { producerId, producerEpoch }) {
  const { partition, firstSequence, records, gzipped } = batch;
  const { baseMs, maxMs } = findTimestampRange(batch);
  const batchAt = writer.int32(partition).int32(0).at;
  const restAt = writer.int64(0).int32(0).at;
  const checkedAt = writer.int32(0).int8(MAGIC).int32(0).at;
  writer.int16(gzipped === undefined ? 0 : GZIP).int32(records.length - 1);
  writer.int64(baseMs).int64(maxMs).int64(producerId).int16(producerEpoch).int32(firstSequence).int32(records.length);
  if (gzipped === undefined)
    writeRecords(writer, batch, baseMs);
  else
    writer.raw(gzipped, gzipped.length);
  writer.endLength(batchAt);
  writer.endLength(restAt);
  writer.buffer.writeUInt32BE(crc32c(writer.written(checkedAt)), checkedAt - 4);
}
function writeRecords(writer, { records, nowMs }, baseMs) {
  records.forEach((record, index) => {
    const { key = null, value } = record;
    const headers = toHeaderList(record.headers);
    const afterMs = timeOf(record, nowMs) - baseMs;
    let bytes = 1 + varintBytes(afterMs) + varintBytes(index) + fieldBytes(key) + fieldBytes(value);
    bytes += varintBytes(headers.length);
    for (const [name, header] of headers)
      bytes += fieldBytes(name) + fieldBytes(header);
    writer.varint(bytes).int8(0).varint(afterMs).varint(index).field(key).field(value).varint(headers.length);
    for (const [name, header] of headers)
      writer.field(name).field(header);
  });
}
function decodeResponse(payload, version) {
  const byPartition = new Map;
  const throttleAt = readByPartition(payload, 0, version >= VERSION.withLogStart ? 30 : 22, (at) => {
    const result = { errorCode: payload.readInt16BE(at + 4), baseOffset: readInt64(payload, at + 6) };
    byPartition.set(payload.readInt32BE(at), result);
  });
  const clientSideThrottleTime = version >= VERSION.clientThrottles ? payload.readInt32BE(throttleAt) : 0;
  return { byPartition, clientSideThrottleTime };
}
var import_node_zlib, PRODUCE_KEY = 0, VERSION, NO_TRANSACTION = -1, ALL_REPLICAS = -1, REPLICAS_MS = 8000, MAGIC = 2, GZIP = 1, BATCH_BYTES = 96, TIMESTAMP_MAX;
var init_produce_request = __esm(() => {
  import_node_zlib = require("node:zlib");
  init_crc32c();
  init_split();
  init_task_log();
  init_direct_request();
  VERSION = { withLogStart: 5, clientThrottles: 6, highest: 7 };
  TIMESTAMP_MAX = 2 ** 63 - 1024;
});

// src/backends/task-log/kafka/produce/topic-writer.ts
class TopicWriter {
  #topic;
  #pool;
  #retryForMs;
  #lastSend = Promise.resolve();
  #session = newSession();
  #isAborted = false;
  #throttledUntilMs = 0;
  #discardedAtMs = -Infinity;
  constructor(topic, pool, { retries } = { retries: true }) {
    this.#retryForMs = retries ? RETRY_FOR_MS : 0;
    this.#topic = topic;
    this.#pool = pool;
  }
  send(records, onAcknowledged) {
    return this.#enqueue(split(records, estimateRecordBytes, REQUEST_LIMITS), onAcknowledged);
  }
  async prepare() {
    await this.#enqueue([[]]);
  }
  abort() {
    this.#isAborted = true;
  }
  get sent() {
    return this.#lastSend;
  }
  get throttleMs() {
    return Math.max(0, this.#throttledUntilMs - performance.now());
  }
  #enqueue(parts, onAcknowledged) {
    const sent = this.#lastSend.then(() => this.#sendNow(parts, onAcknowledged));
    this.#lastSend = sent.catch(() => {
      return;
    });
    return sent;
  }
  async #sendNow(parts, onAcknowledged) {
    const client = await this.#pool.borrow();
    try {
      const { cluster } = client;
      cluster.targetTopics.clear();
      cluster.targetTopics.add(this.#topic);
      let end = -1;
      for (const part of parts)
        end = await this.#write(cluster, part, onAcknowledged);
      this.#pool.giveBack(client);
      return end;
    } catch (thrown) {
      this.#releaseAfterFailure(client, thrown);
      this.#session = newSession(isTransient(thrown) ? await withNextEpoch(this.#session) : null);
      throw toWriteError(this.#topic, thrown);
    }
  }
  #releaseAfterFailure(client, thrown) {
    const nowMs = performance.now();
    if (lacksReplicas(thrown) && nowMs - this.#discardedAtMs < SAME_CLIENT_MS)
      return this.#pool.giveBack(client);
    this.#discardedAtMs = nowMs;
    this.#pool.discard(client);
  }
  async #write(cluster, records, onAcknowledged) {
    let write = null;
    let failedAtMs = null;
    let timeouts = 0;
    for (let tries = 0;; tries++) {
      if (this.#isAborted)
        throw new VouchError("closed", "the producer was closed");
      try {
        const isKnown = cluster.brokerPool.metadata !== null && performance.now() < this.#session.refreshAtMs;
        if (tries > 0 || !isKnown)
          await this.#refresh(cluster);
        write ??= this.#begin(records, onAcknowledged);
        while (write.unacknowledged.size > 0)
          await this.#sendToLeaders(cluster, write);
        return write.end;
      } catch (thrown) {
        if (write?.isCompressed === false && isTooLarge(thrown)) {
          write.isCompressed = true;
          continue;
        }
        if (isTimedOut(thrown) && ++timeouts === 1 || failedAtMs === null)
          failedAtMs = performance.now();
        if (performance.now() - failedAtMs >= retryForMs(thrown, this.#retryForMs))
          throw thrown;
        await import_promises5.setTimeout(Math.min(BACKOFF_MAX_MS2, BACKOFF_MIN_MS2 * 2 ** tries));
      }
    }
  }
  async #refresh(cluster) {
    await cluster.connect();
    await cluster.refreshMetadata();
    const session = this.#session;
    session.partitions = cluster.findTopicPartitionMetadata(this.#topic);
    session.leaders = new Map(session.partitions.map(({ partitionId, leader }) => [partitionId, leader]));
    session.refreshAtMs = performance.now() + METADATA_MAX_AGE_MS;
  }
  #begin(all, onAcknowledged) {
    const { partitions, nextSequences } = this.#session;
    if (partitions.length === 0)
      throw import_error.createErrorFromCode(ERROR.noLeader);
    const unacknowledged = new Map;
    for (const [partition, records] of recordsByPartition(this.#topic, all, partitions)) {
      const firstSequence = nextSequences.get(partition) ?? 0;
      nextSequences.set(partition, (firstSequence + records.length) % SEQUENCES);
      unacknowledged.set(partition, [{ partition, firstSequence, records, nowMs: Date.now() }]);
    }
    return { unacknowledged, onAcknowledged, isCompressed: false, end: -1 };
  }
  async #sendToLeaders(cluster, write) {
    const session = this.#session;
    const firsts = [...write.unacknowledged.values()].map((batches) => batches[0]);
    const byLeader = Map.groupBy(firsts, ({ partition }) => session.leaders.get(partition) ?? NO_LEADER);
    const results = await Promise.allSettled([...byLeader].map(async ([nodeId, batches]) => {
      if (nodeId === NO_LEADER)
        throw import_error.createErrorFromCode(ERROR.noLeader);
      const leader = await cluster.findBroker({ nodeId: String(nodeId) });
      await this.#produce(leader, await getOrInitProducerId(session, leader), batches, write);
    }));
    for (const result of results)
      if (result.status === "rejected")
        throw result.reason;
  }
  async #produce(leader, id, batches, write) {
    const sent = write.isCompressed ? batches.map(compressed) : batches;
    const { byPartition, clientSideThrottleTime } = await exchange2(leader, produceRequest(leader, this.#topic, id, sent));
    this.#throttledUntilMs = Math.max(this.#throttledUntilMs, performance.now() + clientSideThrottleTime);
    let failure = 0;
    for (const batch of batches) {
      const result = byPartition.get(batch.partition);
      const rest = write.unacknowledged.get(batch.partition).slice(1);
      if (result?.errorCode === 0) {
        if (rest.length === 0)
          write.unacknowledged.delete(batch.partition);
        else
          write.unacknowledged.set(batch.partition, rest);
        write.end = result.baseOffset + batch.records.length;
        write.onAcknowledged?.(batch.records, batch.partition, result.baseOffset);
      } else if (result !== undefined && mustBeHalved(batch, result.errorCode, write)) {
        write.unacknowledged.set(batch.partition, [...splitInHalves(batch), ...rest]);
      } else
        failure ||= result?.errorCode ?? NETWORK_EXCEPTION;
    }
    if (failure !== 0)
      throw import_error.createErrorFromCode(failure);
  }
}
function newSession(id = null) {
  return {
    partitions: [],
    leaders: new Map,
    refreshAtMs: 0,
    nextSequences: new Map,
    id: id && Promise.resolve(id)
  };
}
async function withNextEpoch(session) {
  const id = await session.id?.catch(() => null);
  return id && id.producerEpoch < PRODUCER_EPOCH_MAX ? { ...id, producerEpoch: id.producerEpoch + 1 } : null;
}
function mustBeHalved({ records }, errorCode, { isCompressed }) {
  return records.length > 1 && isCompressed && isTooLarge(import_error.createErrorFromCode(errorCode));
}
function splitInHalves({ partition, nowMs, firstSequence, records }) {
  const half = Math.ceil(records.length / 2);
  return [
    { partition, nowMs, firstSequence, records: records.slice(0, half) },
    { partition, nowMs, firstSequence: (firstSequence + half) % SEQUENCES, records: records.slice(half) }
  ];
}
function retryForMs(thrown, transientMs) {
  if (isUnknownTopic(thrown))
    return NEW_TOPIC_MS;
  return isTransient(thrown) ? transientMs : 0;
}
function getOrInitProducerId(session, broker) {
  return session.id ??= broker.initProducerId({ transactionTimeout: 0 }).then(({ producerId, producerEpoch }) => ({ producerId: BigInt(producerId), producerEpoch }), (error) => {
    session.id = null;
    throw error;
  });
}
var import_promises5, import_error, REQUEST_LIMITS, NETWORK_EXCEPTION = 13, SEQUENCES, RETRY_FOR_MS = 12000, NEW_TOPIC_MS = 4000, BACKOFF_MIN_MS2 = 50, BACKOFF_MAX_MS2 = 1000, PRODUCER_EPOCH_MAX, SAME_CLIENT_MS = 1e4;
var init_topic_writer = __esm(() => {
  import_promises5 = require("node:timers/promises");
  import_error = require("kafkajs/src/protocol/error");
  init_errors();
  init_split();
  init_direct_request();
  init_kafka_errors();
  init_kafkajs_hooks();
  init_outgoing_records();
  init_produce_request();
  REQUEST_LIMITS = { countMax: 1000, bytesMax: 512 * 1024 };
  SEQUENCES = 2 ** 31;
  PRODUCER_EPOCH_MAX = 2 ** 15 - 2;
});

// src/util/log-throttle.ts
class LogThrottle {
  #now;
  #everyMs;
  #logged = new Map;
  constructor(now, everyMs = EVERY_MS) {
    this.#now = now;
    this.#everyMs = everyMs;
  }
  pass(text) {
    const key = text.replace(TRY, "").replace(AMOUNT, "#");
    const now = this.#now();
    const logged = this.#logged.get(key);
    if (logged !== undefined && now - logged.at < this.#everyMs) {
      logged.held++;
      return null;
    }
    this.#logged.delete(key);
    this.#logged.set(key, { at: now, held: 0 });
    for (const [oldest] of this.#logged) {
      if (this.#logged.size <= TEXTS_MAX)
        break;
      this.#logged.delete(oldest);
    }
    return logged?.held ?? 0;
  }
}
var EVERY_MS = 1e4, TEXTS_MAX = 200, TRY, AMOUNT;
var init_log_throttle = __esm(() => {
  TRY = / \(try \d+[^)]*\)$/;
  AMOUNT = /(?<![\w.:-])\d+(?![\w.:-])/g;
});

// src/backends/task-log/kafka/client/connection-cause.ts
class SocketHistory {
  answered = "nothing";
  #address;
  #beganAtMs = performance.now();
  #isOpen = false;
  #hasHungUp = false;
  #error = null;
  #firstBytes = "";
  constructor(address) {
    this.#address = address;
  }
  watch(socket, isTls) {
    socket.prependOnceListener(isTls ? "secureConnect" : "connect", () => this.#isOpen = true);
    socket.prependOnceListener("data", (bytes) => this.#firstBytes = bytes.toString("hex", 0, 2));
    socket.prependOnceListener("end", () => this.#hasHungUp = true);
    socket.prependOnceListener("error", (error) => {
      this.#error = error;
      this.#hasHungUp ||= HUNG_UP.test(error.code ?? "");
    });
  }
  cause(access, health) {
    if (this.answered === "work")
      return null;
    const ofCredentials = this.#certificateCause(access, health);
    const text = ofCredentials ?? this.#addressCause(health) ?? (health.hasWorked ? null : this.#portCause(access));
    return text === null ? null : { text, isAboutCredentials: ofCredentials !== null };
  }
  #certificateCause({ tls }, health) {
    if (tls === undefined || this.answered !== "nothing")
      return null;
    if (this.#hasHungUp && !this.#isOpen && health.hasWorked)
      return null;
    const mayWantClientCertificate = this.#isOpen && this.#hasHungUp && (!health.hasWorked || tls.certificate !== null && health.recordHangUp(this.#address, this.#beganAtMs));
    return tlsCause(this.#error, tls) ?? (mayWantClientCertificate ? clientCertificateCause(tls) : null);
  }
  #addressCause(health) {
    if (this.#isOpen)
      return null;
    const isUnresolved = UNRESOLVED.test(this.#error?.code ?? "");
    if (!health.isOnlyAdvertised(this.#address))
      return isUnresolved ? "this machine cannot resolve the broker's name" : null;
    return `the cluster tells its clients to use ${this.#address}, which this machine cannot ` + `${isUnresolved ? "resolve" : "reach"}; if that broker runs, look at its advertised.listeners`;
  }
  #portCause({ tls, login, prefix = "--kafka" }) {
    const option = (words) => optionName(prefix, words);
    if (tls === undefined && TLS_RECORD.test(this.#firstBytes))
      return `the broker speaks TLS at this port: expected ${option("tls")} or ${option("ca-file")}, got neither`;
    if (IMPLAUSIBLE_SIZE.test(this.#firstBytes))
      return "the server at this port does not speak Kafka's protocol";
    if (!this.#hasHungUp)
      return null;
    if (this.answered === "nothing")
      return `the server hung up without an answer; is this port ZooKeeper's, or does it need TLS (${option("tls")})?`;
    return login === undefined ? `the broker probably wants SASL at this port: expected ${option("sasl-mechanism")}, got none` : null;
  }
}
var TLS_RECORD, IMPLAUSIBLE_SIZE, HUNG_UP, UNRESOLVED;
var init_connection_cause = __esm(() => {
  init_tls_cause();
  init_tls_files();
  TLS_RECORD = /^1[56]03/;
  IMPLAUSIBLE_SIZE = /^[^0]/;
  HUNG_UP = /^(ECONNRESET|EPIPE)$/;
  UNRESOLVED = /ENOTFOUND|EAI_AGAIN|ESERVFAIL|ETIMEOUT/;
});

// src/backends/task-log/kafka/client/kafkajs-login.ts
class ConnectionLogin {
  #parts;
  #loggingIn = null;
  #inFlight = 0;
  #onIdle = null;
  #offeredMechanisms = [];
  #networkError = null;
  #authenticatedSocket = null;
  constructor(parts) {
    this.#parts = parts;
  }
  async ensure() {
    if (this.#loggingIn === null && this.#parts.connection.isAuthenticated())
      return;
    await (this.#loggingIn ??= this.#logIn().finally(() => this.#loggingIn = null));
  }
  async sendAuthenticated(request, send) {
    this.#parts.login.tokens?.renewIfDue?.();
    if (this.#loggingIn !== null || !this.#parts.connection.isAuthenticated())
      await this.ensure();
    this.#inFlight++;
    try {
      return await send(request);
    } finally {
      if (--this.#inFlight === 0)
        this.#onIdle?.();
    }
  }
  async sendLoginStep(protocol, send) {
    const parse = (response) => {
      this.#offeredMechanisms = response.enabledMechanisms ?? this.#offeredMechanisms;
      return protocol.response.parse(response);
    };
    try {
      return await send({ ...protocol, response: { ...protocol.response, parse } });
    } catch (error) {
      if (isUnreachable(error))
        this.#networkError = error;
      throw error;
    }
  }
  async #logIn() {
    const { connection, address, login, health, authenticate } = this.#parts;
    const attempt = await login.attempt().catch((error) => {
      throw this.#failure(describeError(error), error instanceof VouchError && error.retriable);
    });
    if (this.#inFlight > 0)
      await new Promise((resolve) => this.#onIdle = resolve);
    const { socket } = connection;
    connection.sasl = withoutThreadPool(attempt.sasl);
    this.#networkError = null;
    try {
      await authenticate();
    } catch (error) {
      if (this.#networkError !== null)
        throw this.#networkError;
      await connection.disconnect();
      socket?.destroy();
      if (socket === this.#authenticatedSocket) {
        this.#authenticatedSocket = null;
        await connection.connect();
        return this.#logIn();
      }
      if (RATE_LIMITED.test(describeError(error))) {
        const message = "the broker limits the rate of logins (too many connects)";
        connection.logError(message);
        throw new import_errors33.KafkaJSConnectionError(message);
      }
      throw this.#failure(this.#handshakeCause(error) ?? attempt.refused(describeError(error)), false);
    }
    this.#authenticatedSocket = socket;
    const sessionMs = Number(connection.sessionLifetime.toString());
    const earlyMs = Math.min(RENEW_EARLY_MS_MAX, sessionMs / 3, sessionMs - LOGINS_APART_MS);
    connection.reauthenticationThreshold = Math.max(0, Math.floor(earlyMs));
    health.recordAccepted(address);
  }
  #handshakeCause(error) {
    const { login, prefix, health } = this.#parts;
    const given = `${optionName(prefix, "sasl-mechanism")} ${login.mechanism}`;
    if (isIllegalState(error) && !health.hasWorked)
      return `the broker does not ask for SASL at this port, but ${given} is given`;
    if (!isOtherMechanism(error))
      return null;
    return `the broker does not offer this mechanism: expected ${this.#offeredMechanisms.join(" or ").toLowerCase()}, got ${given}`;
  }
  #failure(cause, isRetriable) {
    const { connection, address, health } = this.#parts;
    const message = `authentication failed: ${cause}`;
    health.recordRefusal(address, message);
    const isOutage = isRetriable || health.hasWorked;
    if (isOutage)
      connection.logError(message);
    const error = isOutage ? new import_errors33.KafkaJSConnectionError(message) : new import_errors33.KafkaJSSASLAuthenticationError(message);
    loginFailures.add(error);
    return error;
  }
}
function withoutThreadPool(sasl) {
  if (!sasl.mechanism.startsWith("scram-"))
    return sasl;
  const digest = sasl.mechanism === "scram-sha-256" ? import_scram.DIGESTS.SHA256 : import_scram.DIGESTS.SHA512;
  const authenticationProvider = ({ host, port, logger, saslAuthenticate }) => {
    const scram = new import_scram.SCRAM(sasl, host, port, logger, saslAuthenticate, digest);
    scram.saltPassword = async ({ s: salt, i: iterations }) => import_node_crypto7.pbkdf2Sync(scram.encodedPassword(), Buffer.from(salt, "base64"), Number(iterations), digest.length, digest.type);
    return scram;
  };
  return { mechanism: sasl.mechanism, authenticationProvider };
}
var import_node_crypto7, import_scram, import_errors33, loginFailures, RENEW_EARLY_MS_MAX = 1e4, LOGINS_APART_MS = 1200, RATE_LIMITED, isIllegalState, isOtherMechanism;
var init_kafkajs_login = __esm(() => {
  import_node_crypto7 = require("node:crypto");
  import_scram = require("kafkajs/src/broker/saslAuthenticator/scram");
  import_errors33 = require("kafkajs/src/errors");
  init_errors();
  init_tls_files();
  init_kafka_errors();
  loginFailures = new WeakSet;
  RATE_LIMITED = /too many (connect|request)|rate exceeded/i;
  isIllegalState = withCode("ILLEGAL_SASL_STATE");
  isOtherMechanism = withCode("UNSUPPORTED_SASL_MECHANISM");
});

// src/backends/task-log/kafka/client/metadata-requests.ts
function requestMetadata(broker, topics) {
  const definition = topics.length > 0 ? import_metadata.default : BROKERS_ONLY;
  return request(broker, API_KEY.metadata, definition, { topics, allowAutoTopicCreation: false });
}
var import_decoder, import_encoder, import_error2, import_metadata, METADATA, ID_BYTES = 16, NO_ID, BROKERS_ONLY;
var init_metadata_requests = __esm(() => {
  import_decoder = __toESM(require("kafkajs/src/protocol/decoder"), 1);
  import_encoder = __toESM(require("kafkajs/src/protocol/encoder"), 1);
  import_error2 = require("kafkajs/src/protocol/error");
  import_metadata = __toESM(require("kafkajs/src/protocol/requests/metadata"), 1);
  init_direct_request();
  init_kafkajs_hooks();
  METADATA = { apiKey: API_KEY.metadata, apiVersion: 10, apiName: "Metadata" };
  NO_ID = "0".repeat(2 * ID_BYTES);
  BROKERS_ONLY = {
    ...import_metadata.default,
    protocol: (version) => (fields) => {
      const protocol = import_metadata.default.protocol(version)(fields);
      const [noTopics, createsTopics] = [0, 0];
      const encode = async () => new import_encoder.default().writeInt32(noTopics).writeInt8(createsTopics);
      return { ...protocol, request: { ...protocol.request, encode } };
    }
  };
});

// src/backends/task-log/kafka/client/kafkajs-connections.ts
function patchClient(kafka, access, health) {
  const bootstrapBrokers = health.bootstrapList;
  wrapPrivate(kafka, CREATE_CLUSTER, (createCluster) => (options) => {
    const cluster = createCluster(options);
    const { createBroker } = cluster.brokerPool;
    cluster.brokerPool.createBroker = (brokerOptions) => patchBroker(createBroker(brokerOptions), access, health);
    const { build } = cluster.connectionPoolBuilder;
    let tries = 0;
    cluster.connectionPoolBuilder.build = (broker) => build(broker ?? hostAndPort(bootstrapBrokers[tries++ % bootstrapBrokers.length]));
    return cluster;
  });
}
function wrapPrivate(object, name, wrap) {
  const key = privateKey(object, name);
  Reflect.set(object, key, wrap(Reflect.get(object, key)));
}
function patchBroker(broker, access, health) {
  const address = formatAddress(broker.connectionPool);
  for (const connection of broker.connectionPool.pool)
    patchConnection(broker, connection, access, health);
  broker.metadata = async (topics = []) => {
    const response = keepUsableTopics(await requestMetadata(broker, topics));
    health.setAdvertised(response.brokers.map(formatAddress));
    return response;
  };
  const connect = broker.connect.bind(broker);
  broker.connect = async () => {
    try {
      await connect();
    } catch (error) {
      if (!isUnreachable(error))
        throw error;
      health.recordFailure(address);
      if (error.name === "KafkaJSConnectionError")
        throw error;
      throw new import_errors35.KafkaJSConnectionError(`${address}: ${describeError(error)}`);
    }
  };
  return broker;
}
function keepUsableTopics(response) {
  const topicMetadata = response.topicMetadata.map((topic) => {
    const { topicErrorCode } = topic;
    if (topicErrorCode === ERROR.topicForbidden && response.topicMetadata.length > 1)
      return { ...topic, topicErrorCode: 0, partitionMetadata: [] };
    if (topicErrorCode !== 0)
      throw import_error3.createErrorFromCode(topicErrorCode);
    return topic;
  });
  return { ...response, topicMetadata };
}
function patchConnection(broker, connection, access, health) {
  const address = formatAddress(connection);
  const newState = () => ({ connecting: null, history: new SocketHistory(address), carriesGroup: false });
  let current = newState();
  connection.broker = address;
  connection.requestQueue.scheduleCheckPendingRequests = scheduleCheckIfPending;
  connection.requestQueue.scheduleRequestTimeoutCheck = sleepUntilTimeout;
  const processData = connection.processData.bind(connection);
  connection.processData = (chunk) => {
    processData(chunk);
    if (connection.bytesBuffered === 0)
      connection.chunks.length = 0;
  };
  const withCause = (message, { history }) => {
    const cause = history.cause(access, health);
    if (cause === null || message.includes(cause.text))
      return message;
    if (cause.isAboutCredentials)
      health.recordRefusal(address, cause.text);
    return `${message.trim()}: ${cause.text}`;
  };
  const { logError } = connection;
  connection.logError = (message) => logError(message.startsWith("Connection ") ? withCause(message, current) : message);
  const explained = (error, state) => {
    if (!(error instanceof Error) || !isUnreachable(error))
      return error;
    const { message } = error;
    error.message = withCause(message, state);
    if (error.message !== message && !message.startsWith("Connection "))
      logError(error.message);
    return error;
  };
  const connect = connection.connect.bind(connection);
  connection.connect = () => {
    if (connection.isConnected())
      return connect();
    if (current.connecting)
      return current.connecting;
    const old = connection.socket;
    old?.removeAllListeners("data").removeAllListeners("end").removeAllListeners("error");
    old?.on("error", () => {
      return;
    }).destroy();
    Object.assign(connection, { chunks: [], bytesBuffered: 0, bytesNeeded: SIZE_BYTES2 });
    const state = current = newState();
    const connecting = connect();
    if (connection.socket !== old)
      state.history.watch(connection.socket, access.tls !== undefined);
    return state.connecting = connecting.catch((error) => Promise.reject(explained(error, state))).finally(() => state.connecting = null);
  };
  const observe = (apiName) => {
    const state = current;
    const { socket } = connection;
    state.carriesGroup ||= apiName === "JoinGroup" || apiName === "OffsetCommit";
    return {
      answered(response) {
        if (state.history.answered !== "work") {
          state.history.answered = BEFORE_LOGIN.has(apiName) ? "versions" : "work";
          if (state.history.answered === "work")
            health.recordAccepted(address);
        }
        const { clientSideThrottleTime } = response;
        if (clientSideThrottleTime)
          health.recordThrottling(apiName, clientSideThrottleTime);
        return response;
      },
      failed(error) {
        if (isTimedOut(error) && !state.carriesGroup) {
          health.recordFailure(address);
          socket?.destroy(new Error(`no answer to ${apiName}`));
        }
        return explained(error, state);
      }
    };
  };
  const send = connection.send.bind(connection);
  const sendNow = (protocol) => {
    const { answered, failed } = observe(apiNameOf(protocol));
    return send(protocol).then(answered, (error) => Promise.reject(failed(error)));
  };
  connection.send = sendNow;
  const exchangeNow = (request) => enqueue(broker, connection, request, observe(request.apiName));
  let exchange = exchangeNow;
  connection.exchange = (request) => connection.isConnected() ? exchange(request) : connection.connect().then(() => exchange(request));
  const { login, prefix = "--kafka" } = access;
  if (login === undefined)
    return;
  wrapPrivate(connection, "private:Connection:authenticate", (authenticate) => {
    const own = new ConnectionLogin({ connection, address, login, prefix, health, authenticate });
    connection.authenticate = () => own.ensure();
    connection.send = (protocol) => BEFORE_LOGIN.has(apiNameOf(protocol)) ? own.sendLoginStep(protocol, sendNow) : own.sendAuthenticated(protocol, sendNow);
    exchange = (request) => own.sendAuthenticated(request, exchangeNow);
    return async () => {
      return;
    };
  });
}
function enqueue(broker, connection, request, observer) {
  return new Promise((resolve, reject) => {
    const { apiName, apiKey, apiVersion } = request;
    const { clientId, requestQueue } = connection;
    const fail = (error) => queueMicrotask(() => resolve(rethrowAfterDisconnect(broker, observer.failed(error))));
    if (!connection.isConnected())
      return fail(new import_errors35.KafkaJSConnectionError("Not connected"));
    const read = ({ payload }) => {
      try {
        const response = request.read(payload);
        requestQueue.maybeThrottle(response.clientSideThrottleTime);
        resolve(observer.answered(response));
      } catch (error) {
        reject(error);
      }
    };
    const correlationId = connection.nextCorrelationId();
    const writer = new RequestWriter(HEADER_BYTES + clientId.length + request.expectedBytes);
    request.write(writer.int32(0).int16(apiKey).int16(apiVersion).int32(correlationId).string(clientId));
    writer.endLength(SIZE_BYTES2);
    requestQueue.push({
      entry: { apiName, apiKey, apiVersion, correlationId, resolve: read, reject: fail },
      expectResponse: true,
      requestTimeout: request.timeoutMs,
      sendRequest: () => connection.socket.write(writer.written())
    });
  });
}
function sleepUntilTimeout() {
  clearTimeout(this.requestTimeoutIntervalId);
  let sleepMs = this.requestTimeout;
  for (const request of this.inflight.values()) {
    const leftMs = request.sentAt + request.requestTimeout - Date.now();
    if (leftMs <= 0)
      request.timeoutRequest();
    else
      sleepMs = Math.min(sleepMs, leftMs);
  }
  if (this.isConnected())
    this.requestTimeoutIntervalId = setTimeout(() => this.scheduleRequestTimeoutCheck(), sleepMs);
}
function apiNameOf({ request }) {
  return request.apiName;
}
function scheduleCheckIfPending() {
  if (this.pending.length === 0 || this.throttleCheckTimeoutId !== null)
    return;
  const delayMs = Math.max(this.throttledUntil - Date.now(), PENDING_CHECK_MS);
  this.throttleCheckTimeoutId = setTimeout(() => {
    this.throttleCheckTimeoutId = null;
    this.checkPendingRequests();
  }, delayMs);
}
var import_errors35, import_error3, SIZE_BYTES2 = 4, HEADER_BYTES = 14, PENDING_CHECK_MS = 10, BEFORE_LOGIN;
var init_kafkajs_connections = __esm(() => {
  import_errors35 = require("kafkajs/src/errors");
  import_error3 = require("kafkajs/src/protocol/error");
  init_address();
  init_errors();
  init_broker_health();
  init_connection_cause();
  init_kafka_errors();
  init_kafkajs_hooks();
  init_kafkajs_login();
  init_metadata_requests();
  init_direct_request();
  BEFORE_LOGIN = new Set(["ApiVersions", "SaslHandshake", "SaslAuthenticate"]);
});

// src/backends/task-log/kafka/client/client.ts
function createClient(connection, onWarning) {
  const sockets = new Set;
  let closed = false;
  const socketFactory = ({ host, port, onConnect }) => {
    if (closed)
      throw new Error(CLOSED2);
    const serverName = import_node_net5.isIP(host) === 0 ? { servername: host } : {};
    const socket = connection.tls ? import_node_tls.connect({ host, port, ...HOST_LOOKUP, ...serverName, ...connection.tls.options() }, onConnect) : import_node_net5.connect({ host, port, ...HOST_LOOKUP }, onConnect);
    socket.setKeepAlive(true, KEEP_ALIVE_MS).setNoDelay(true);
    sockets.add(socket);
    socket.once("close", () => sockets.delete(socket));
    const unref = socket.unref.bind(socket);
    socket.unref = () => socket.destroyed ? socket : unref();
    return socket;
  };
  const { health = new BrokerHealth(connection.brokers) } = connection;
  const kafka = new import_kafkajs2.Kafka({
    brokers: health.bootstrapList,
    clientId: connection.clientId,
    sasl: connection.login && { mechanism: "plain", username: "", password: "" },
    connectionTimeout: connection.timeoutMs ?? CONNECTION_TIMEOUT_MS,
    authenticationTimeout: AUTHENTICATION_TIMEOUT_MS,
    requestTimeout: connection.timeoutMs ?? REQUEST_TIMEOUT_MS,
    enforceRequestTimeout: true,
    retry: CLIENT_RETRY,
    logLevel: import_kafkajs2.logLevel.ERROR,
    logCreator: () => warningLog((message) => closed ? undefined : onWarning(message)),
    socketFactory
  });
  patchClient(kafka, connection, health);
  return {
    kafka,
    cluster: newCluster(kafka),
    closeSockets() {
      closed = true;
      for (const socket of sockets)
        socket.destroy(new Error(CLOSED2));
    }
  };
}
function warningLog(onWarning) {
  const warn = withoutRepeats(onWarning);
  return ({ namespace, log }) => {
    if (EXPLAINED_ELSEWHERE.test(namespace) || log.message.startsWith("Response "))
      return;
    const broker = typeof log["broker"] === "string" ? ` ${log["broker"]}` : "";
    warn(`Kafka${broker}: ${log.message}`);
  };
}
function withoutRepeats(onWarning) {
  const throttle = new LogThrottle(() => performance.now(), SAME_WARNING_EVERY_MS);
  return (message) => {
    if (throttle.pass(message) !== null)
      onWarning(message);
  };
}
var import_node_net5, import_node_tls, import_kafkajs2, CONNECTION_TIMEOUT_MS = 3000, AUTHENTICATION_TIMEOUT_MS = 5000, REQUEST_TIMEOUT_MS = 1e4, KEEP_ALIVE_MS = 60000, CLOSED2 = "the client is closed", SAME_WARNING_EVERY_MS = 5000, CLIENT_RETRY, EXPLAINED_ELSEWHERE;
var init_client = __esm(() => {
  import_node_net5 = require("node:net");
  import_node_tls = require("node:tls");
  import_kafkajs2 = require("kafkajs");
  init_host_lookup();
  init_log_throttle();
  init_broker_health();
  init_kafkajs_connections();
  init_kafkajs_hooks();
  CLIENT_RETRY = {
    initialRetryTime: 100,
    maxRetryTime: 1000,
    factor: 0.2,
    multiplier: 2,
    retries: 4
  };
  EXPLAINED_ELSEWHERE = /^(BrokerPool|Consumer|ConsumerGroup|Runner|SaslAuthenticator.*)$/;
});

// src/backends/task-log/kafka/produce/write-pool.ts
class WritePool {
  #options;
  #all = new Set;
  #idle = [];
  #borrowedAtMs = new Map;
  #waiting = [];
  #growing;
  #trimming;
  constructor(options) {
    this.#options = options;
  }
  borrow() {
    const idle = this.#idle.pop();
    if (idle !== undefined)
      return this.#lend(idle.client);
    if (this.#all.size === 0 && this.#waiting.length === 0)
      return this.#open();
    return new Promise((resolve) => {
      this.#waiting.push(resolve);
      this.#growLater();
    });
  }
  giveBack(client) {
    const next = this.#waiting.shift();
    if (next !== undefined)
      return next(this.#lend(client));
    this.#borrowedAtMs.delete(client);
    this.#idle.push({ client, sinceMs: performance.now() });
    this.#trimLater();
  }
  discard(client) {
    this.#all.delete(client);
    this.#borrowedAtMs.delete(client);
    client.closeSockets();
  }
  closeSockets() {
    clearTimeout(this.#trimming);
    this.#idle.length = 0;
    for (const client of this.#all)
      this.discard(client);
    for (const next of this.#waiting.splice(0))
      next(this.#open());
  }
  #lend(client) {
    this.#borrowedAtMs.set(client, performance.now());
    return client;
  }
  #growLater() {
    if (this.#waiting.length === 0 || this.#growing !== undefined)
      return;
    this.#growing = setTimeout(() => {
      this.#growing = undefined;
      if (this.#all.size < this.#clientsMax)
        this.#waiting.shift()?.(this.#open());
      this.#growLater();
    }, GROW_EVERY_MS);
  }
  get #clientsMax() {
    const stuckBeforeMs = performance.now() - STUCK_MS;
    const stuck = [...this.#borrowedAtMs.values()].filter((atMs) => atMs <= stuckBeforeMs);
    return CLIENTS_USUAL + CLIENTS_PER_STUCK_SEND * stuck.length;
  }
  #open() {
    const client = createClient(this.#options, this.#options.onWarning);
    this.#all.add(client);
    return this.#lend(client);
  }
  #trimLater() {
    if (this.#idle.length < 2 || this.#trimming !== undefined)
      return;
    this.#trimming = setTimeout(() => {
      this.#trimming = undefined;
      this.#trim();
      this.#trimLater();
    }, EXTRA_IDLE_MS).unref();
  }
  #trim() {
    while (this.#idle.length > 1) {
      const idleMsMax = this.#idle.length > CLIENTS_USUAL ? EXTRA_IDLE_MS : IDLE_MS;
      if (performance.now() - this.#idle[0].sinceMs < idleMsMax)
        return;
      this.discard(this.#idle.shift().client);
    }
  }
}
var GROW_EVERY_MS = 20, CLIENTS_USUAL = 3, STUCK_MS = 1000, CLIENTS_PER_STUCK_SEND = 2, IDLE_MS = 300000, EXTRA_IDLE_MS = 5000;
var init_write_pool = __esm(() => {
  init_client();
});

// src/backends/task-log/kafka/producer.ts
class KafkaProducer {
  #pool;
  #onEnded;
  #writers = new Map;
  #pacers;
  #closing = null;
  constructor(options, onEnded) {
    this.#pool = new WritePool(options);
    this.#pacers = options.isPaced ? new Map : undefined;
    this.#onEnded = onEnded;
  }
  async send(topic, records, onAcknowledged) {
    await this.#getOrCreateWriter(topic).send(records, onAcknowledged);
  }
  pacer(topic) {
    const write = async (records) => {
      const writer = this.#getOrCreateWriter(topic);
      await writer.send(records);
      return writer.throttleMs;
    };
    return this.#pacers?.getOrInsertComputed(topic, () => new QuotaPacer(write));
  }
  async prepare(topic) {
    await this.#getOrCreateWriter(topic).prepare();
  }
  partitionOfKey(key, partitions) {
    return partitionOfKey(key, partitions);
  }
  abort() {
    for (const writer of this.#writers.values())
      writer.abort();
    this.#pool.closeSockets();
  }
  close() {
    this.#closing ??= this.#close();
    return this.#closing;
  }
  #getOrCreateWriter(topic) {
    if (this.#closing !== null)
      throw new VouchError("closed", "the producer was closed");
    const writer = this.#writers.get(topic) ?? new TopicWriter(topic, this.#pool);
    this.#writers.set(topic, writer);
    return writer;
  }
  async #close() {
    await Promise.all([...this.#writers.values()].map((writer) => writer.sent));
    this.#pool.closeSockets();
    this.#onEnded();
  }
}
var init_producer = __esm(() => {
  init_errors();
  init_outgoing_records();
  init_quota_pacer();
  init_topic_writer();
  init_write_pool();
});

// src/sdk/client/destinations.ts
function destinationOf(settings) {
  if (settings.kafkaBrokers.length === 0)
    return throughNodes(new Nodes(settings));
  return settings.node.length === 0 ? throughKafka(settings) : urgentThroughNodes(settings, throughKafka(settings));
}
function throughNodes(nodes) {
  const writes = new Map;
  return {
    prepare: () => nodes.reconnect(),
    send(topic, tasks) {
      const controller = new AbortController;
      writes.set(topic, controller);
      return nodes.requestOnce(toNodeRequest(topic, tasks), controller).finally(() => writes.delete(topic));
    },
    giveUp: (topic) => writes.get(topic)?.abort(new Error("no answer within timeoutMs")),
    close: async () => nodes.abort()
  };
}
function toNodeRequest(topic, tasks) {
  const read = ({ ids }) => Array.isArray(ids) && ids.length === tasks.length ? ids : undefined;
  return { path: "tasks", body: tasksRequest(topic, tasks), read };
}
function urgentThroughNodes(settings, kafka) {
  const nodes = new Nodes(settings);
  const patienceMs = Math.ceil(Math.min(NODE_MS, settings.timeoutMs / 4));
  const isAlive = () => nodes.requestOnce({ path: "livez", read: () => true, timeoutMs: patienceMs }).catch(() => false);
  const pausedUntilMs = new Map;
  return {
    ...kafka,
    async send(topic, tasks) {
      if (tasks.some(isUrgentTask) && performance.now() >= (pausedUntilMs.get(topic) ?? 0)) {
        const deadlineMs = performance.now() + patienceMs;
        let unclear;
        for (let tries = 0;tries < settings.node.length && performance.now() < deadlineMs; tries++) {
          const request = { ...toNodeRequest(topic, tasks), timeoutMs: Math.ceil(deadlineMs - performance.now()) };
          try {
            return await nodes.requestOnce(request);
          } catch (error) {
            if (error instanceof SendError && error.mayBeStored && error.retriable)
              unclear = error;
          }
        }
        if (unclear !== undefined && await isAlive())
          throw unclear;
        pausedUntilMs.set(topic, performance.now() + NODE_PAUSE_MS);
      }
      return kafka.send(topic, tasks);
    },
    abort: () => nodes.abort()
  };
}
function throughKafka(settings) {
  let warning = { text: "", atMs: 0 };
  const onWarning = (text) => void (warning = { text, atMs: performance.now() });
  const access = kafkaAccess(settings, "kafka", { listener: (problem) => problem !== null && onWarning(problem) });
  let producer;
  let opening;
  const open = async () => {
    await Promise.resolve().then(() => init_producer());
    await Promise.resolve().then(() => init_broker_health());
    const brokers = settings.kafkaBrokers;
    const options = { ...access, brokers, clientId: "vouch-client", health: new BrokerHealth(brokers), onWarning };
    return producer = new KafkaProducer(options, () => {
      return;
    });
  };
  return {
    prepare: async (topic) => (producer ?? await (opening ??= open())).prepare(topic),
    send: (topic, tasks) => producer.send(topic, tasks),
    describeProblem: () => performance.now() - warning.atMs < 2 * settings.timeoutMs ? warning.text : "",
    async close() {
      await opening;
      producer?.abort();
      access.login?.tokens?.close?.();
      await producer?.close();
    }
  };
}
var NODE_MS = 2000, NODE_PAUSE_MS = 1e4;
var init_destinations = __esm(() => {
  init_kafka_access();
  init_nodes();
  init_outgoing_task();
  init_send_error();
  init_tasks_request();
});

// src/sdk/client/key-ids.ts
class KeyIds {
  #stored = new Set;
  #warnedTopics = new Set;
  recordStored(topic, { id, isIdGenerated, key }) {
    if (isIdGenerated || key === null || id.length > ID_LENGTH_MAX || this.#warnedTopics.has(topic))
      return;
    if (typeof key === "string" ? key !== id : !Buffer.from(id).equals(key))
      return;
    const name = `${topic}/${id}`;
    if (this.#stored.has(name))
      return this.#warn(topic);
    if (this.#stored.size >= REMEMBERED_MAX)
      this.#stored.clear();
    this.#stored.add(name);
  }
  #warn(topic) {
    this.#warnedTopics.add(topic);
    process.emitWarning(`a task whose id equals its key was sent to ${topic} again. An id runs once, so after its success every later ` + "send is dropped. If the job must run again, send the key and no id; coalesce merges the pending ones", { type: "VouchWarning", code: "VOUCH_ID_EQUALS_KEY" });
  }
}
var REMEMBERED_MAX = 1e4, ID_LENGTH_MAX = 1000;

// src/admin/requests/id-for-url.ts
function idForUrl(id) {
  const bytes = new TextEncoder().encode(id);
  return bytes.length <= PLAIN_ID_BYTES_MAX ? id : `sha256:${sha256(bytes)}`;
}
function sha256(bytes) {
  const primes = [];
  for (let number = 2;primes.length < 64; number++)
    if (primes.every((prime) => number % prime))
      primes.push(number);
  const fraction = (root) => root % 1 * 2 ** 32 >>> 0;
  const constants = primes.map((prime) => fraction(Math.cbrt(prime)));
  const hash = Uint32Array.from(primes.slice(0, 8), (prime) => fraction(Math.sqrt(prime)));
  const padded = new Uint8Array(Math.ceil((bytes.length + 9) / 64) * 64);
  padded.set(bytes);
  padded[bytes.length] = 128;
  const view = new DataView(padded.buffer);
  view.setBigUint64(padded.length - 8, BigInt(bytes.length * 8));
  const words = new Uint32Array(64);
  for (let block = 0;block < padded.length; block += 64) {
    let [a = 0, b = 0, c = 0, d = 0, e = 0, f = 0, g = 0, h = 0] = hash;
    for (let round = 0;round < 64; round++) {
      words[round] = round < 16 ? view.getUint32(block + 4 * round) : scheduleWord(words, round);
      const chosen = h + (rotateRight(e, 6) ^ rotateRight(e, 11) ^ rotateRight(e, 25)) + (e & f ^ ~e & g) + constants[round] + words[round];
      const majority = (rotateRight(a, 2) ^ rotateRight(a, 13) ^ rotateRight(a, 22)) + (a & b ^ a & c ^ b & c);
      [a, b, c, d, e, f, g, h] = [chosen + majority | 0, a, b, c, d + chosen | 0, e, f, g];
    }
    for (const [index, word] of [a, b, c, d, e, f, g, h].entries())
      hash[index] += word;
  }
  return Array.from(hash, (word) => word.toString(16).padStart(8, "0")).join("");
}
function scheduleWord(words, round) {
  const early = words[round - 15];
  const late = words[round - 2];
  const mixed = (rotateRight(early, 7) ^ rotateRight(early, 18) ^ early >>> 3) + (rotateRight(late, 17) ^ rotateRight(late, 19) ^ late >>> 10);
  return words[round - 16] + words[round - 7] + mixed;
}
function rotateRight(word, bits) {
  return word >>> bits | word << 32 - bits;
}
var PLAIN_ID_BYTES_MAX = 512;

// src/sdk/client/task-actions.ts
function fetchStory(nodes, { topic, id }, deadlineMs) {
  const path = `task/story?${new URLSearchParams({ id: idForUrl(id), topic }).toString()}`;
  return nodes.request({ path, read: (story) => "timeline" in story ? { ...story, id } : undefined }, deadlineMs);
}

class RequestLimit {
  #waiting = [];
  #requests = 0;
  async run(send) {
    await (++this.#requests <= REQUESTS_MAX ? import_promises6.setImmediate() : new Promise((resolve) => this.#waiting.push(resolve)));
    try {
      return await send();
    } finally {
      this.#requests--;
      this.#waiting.shift()?.();
    }
  }
}

class Changes {
  #nodes;
  #unknownForMs;
  #filling = new Map;
  #requests = new RequestLimit;
  #waitingRequests = new RequestLimit;
  constructor(nodes, unknownForMs = UNKNOWN_FOR_MS) {
    this.#nodes = nodes;
    this.#unknownForMs = unknownForMs;
  }
  async make(change, isStored, deadlineMs) {
    const unknownUntilMs = performance.now() + Math.min(this.#unknownForMs, (deadlineMs - performance.now()) / 2);
    const waitsUntilMs = deadlineMs - Math.min(CANCEL_MS, (deadlineMs - performance.now()) / 4);
    let known = NOT_KNOWN[change.action];
    let waits = false;
    for (let pauseMs = POLL_MIN_MS;; pauseMs = Math.min(POLL_MAX_MS, 2 * pauseMs)) {
      const answer = await this.#poll(change, deadlineMs, waits ? waitsUntilMs : 0).catch((error) => {
        if (!(error instanceof VouchError && error.retriable))
          throw error;
        throw new VouchError(error.code, `${known} (the last request: ${error.message})`);
      });
      if (typeof answer !== "string" && answer.outcome === "running") {
        if (change.action !== "cancel" || performance.now() + POLL_MIN_MS >= waitsUntilMs)
          return { outcome: "too-late", text: answer.text };
        waits = true;
        continue;
      }
      const mayStillArrive = isStored || performance.now() < unknownUntilMs;
      if (typeof answer !== "string" && !(answer.outcome === "not-found" && mayStillArrive))
        return answer;
      known = `${NOT_KNOWN[change.action]}: ${typeof answer === "string" ? answer : answer.text}`;
      if (performance.now() + pauseMs >= deadlineMs)
        throw new VouchError("unavailable", known);
      waits ||= change.action === "cancel" && typeof answer === "string";
      await import_promises6.setTimeout(pauseMs);
    }
  }
  async #poll(change, deadlineMs, waitsUntilMs) {
    const progress = await this.#addToBatch(change, deadlineMs, waitsUntilMs);
    const results = progress.tasks.filter(({ id }) => id === change.id);
    const resultOf = (...outcomes) => results.find(({ outcome }) => outcomes.includes(outcome));
    const tooLate = resultOf("too-late");
    if (tooLate !== undefined)
      return { outcome: tooLate.isRunning ? "running" : "too-late", text: tooLate.text };
    const refused = resultOf("refused");
    if (isForced(change) && refused?.mayStillRun)
      throw new VouchError("refused", `${NOT_KNOWN.cancel}: ${refused.text}`);
    const mayLackOne = progress.tasks.length < progress.total && progress.outcomes.pending !== undefined;
    if (progress.state !== "done" || results.length === 0 || mayLackOne)
      return progress.text;
    const unsure = resultOf("pending", "stale") ?? results.find(({ mayStillRun }) => mayStillRun);
    if (unsure !== undefined)
      return unsure.text;
    const { outcome, text, was } = results[0];
    if (outcome === "cancelled" || outcome === "rescheduled")
      return { outcome, text };
    const story = was === undefined ? await fetchStory(this.#nodes, change, deadlineMs) : null;
    if (story?.records.some(({ live }) => live !== null && live.runsOn !== ""))
      return { outcome: "too-late", text: story.text };
    if (story !== null && (UNSETTLED_STATES.has(story.state) || story.state === "unknown" && !story.complete))
      return `${text}; ${story.text}`;
    const state = story?.state ?? was;
    const isCancelled = state === "cancelled" && change.action === "cancel";
    return {
      outcome: isCancelled ? "cancelled" : state === "unknown" ? "not-found" : "too-late",
      text: story?.text ?? text
    };
  }
  async #addToBatch(change, deadlineMs, waitsUntilMs) {
    const { action, topic, id } = change;
    const detail = action === "reschedule" ? change.runAt : change.why;
    const waits = waitsUntilMs > 0;
    const closeDead = action === "cancel" && change.closeDead === true;
    const shared = { action, topic, ...isForced(change) && { force: true }, ...closeDead && { closeDead } };
    const key = JSON.stringify([shared, waits, detail !== undefined]);
    const send = () => {
      if (this.#filling.get(key) === batch)
        this.#filling.delete(key);
      return this.#send(shared, batch);
    };
    const limit = waits ? this.#waitingRequests : this.#requests;
    const batch = this.#filling.get(key) ?? {
      changes: new Map,
      waitsUntilMs,
      answer: limit.run(send)
    };
    batch.waitsUntilMs = Math.min(batch.waitsUntilMs, waitsUntilMs);
    const lastDeadlineMs = Math.max(batch.changes.get(id)?.deadlineMs ?? 0, deadlineMs);
    if (batch.changes.set(id, { detail, deadlineMs: lastDeadlineMs }).size < IDS_MAX)
      this.#filling.set(key, batch);
    else
      this.#filling.delete(key);
    if (!await endsWithin(batch.answer, Math.max(0, deadlineMs - performance.now()) + OVERTIME_MS))
      throw timeIsOver();
    return batch.answer;
  }
  async #send(shared, batch) {
    const { changes, waitsUntilMs } = batch;
    for (const [id, { deadlineMs }] of changes)
      if (deadlineMs < performance.now())
        changes.delete(id);
    if (changes.size === 0)
      throw timeIsOver();
    const deadlineMs = Math.max(...[...changes.values()].map((change) => change.deadlineMs));
    const details = [...changes.values()].map(({ detail }) => detail);
    const needsList = new Set(details).size > 1;
    const by = `a client on ${import_node_os.hostname()}`.slice(0, 200);
    const field = shared.action === "reschedule" ? "runAt" : needsList ? "whys" : "why";
    const body = { ...shared, ids: [...changes.keys()], [field]: needsList ? details : details[0], by };
    const read = (last) => Array.isArray(last["tasks"]) ? last : undefined;
    const wantedMs = shared.force && waitsUntilMs === 0 ? Math.min(FORCE_WAIT_MS, (deadlineMs - performance.now()) / 6) : Math.min(WAIT_STEP_MS, waitsUntilMs - performance.now());
    const waitMs = Math.floor(Math.max(0, wantedMs));
    const path = shared.action === "cancel" ? `actions?waitMs=${waitMs}` : "actions";
    return this.#nodes.request({ path, body, read }, deadlineMs);
  }
}
function isForced(change) {
  return change.action === "cancel" && change.force === true;
}
function timeIsOver() {
  return new VouchError("unavailable", "no answer within timeoutMs");
}
var import_node_os, import_promises6, UNKNOWN_FOR_MS = 5000, WAIT_STEP_MS = 2000, CANCEL_MS = 2000, FORCE_WAIT_MS = 4000, OVERTIME_MS = 100, POLL_MIN_MS = 50, POLL_MAX_MS = 1000, IDS_MAX = 50, REQUESTS_MAX = 8, UNSETTLED_STATES, NOT_KNOWN;
var init_task_actions = __esm(() => {
  import_node_os = require("node:os");
  import_promises6 = require("node:timers/promises");
  init_errors();
  UNSETTLED_STATES = new Set([
    "in-flight",
    "adopted",
    "doubtful",
    "finished",
    "later",
    "decided"
  ]);
  NOT_KNOWN = {
    cancel: "the task is not known to be cancelled, and may still run",
    reschedule: "the task is not known to be rescheduled, and runs at its old time or at the new one"
  };
});

// src/admin/api/actions.ts
var WHY_LENGTH_MAX = 1000;

// src/admin/api/task-results.ts
var RESULTS_REQUEST_LIMITS;
var init_task_results = __esm(() => {
  RESULTS_REQUEST_LIMITS = { countMax: 2000, bytesMax: 900000 };
});

// src/sdk/client/with-error.ts
function asAsked(answer, withError) {
  if (withError || answer.error === undefined)
    return answer;
  const { error: _, ...rest } = answer;
  return rest;
}
function errorRequest(calls) {
  return calls.some(({ withError }) => withError) ? { withError: true } : {};
}

// src/sdk/client/waits.ts
class Waits {
  #nodes;
  #open = new Set;
  #new = [];
  #paused = new Map;
  #requests = { first: 0, later: 0 };
  constructor(nodes) {
    this.#nodes = nodes;
  }
  wait({ topic, id }, timeoutMs, withError) {
    return new Promise((resolve, reject) => {
      const end = (how) => {
        clearTimeout(timer);
        this.#open.delete(wait);
        if (wait.request !== undefined)
          leave(wait.request, wait);
        if (how instanceof Error)
          reject(how);
        else
          resolve(asAsked(how, withError));
      };
      const timer = setTimeout(() => end(wait.knownEnd ?? timeoutError(timeoutMs, wait.lastError)), timeoutMs);
      const untilMs = performance.now() + timeoutMs;
      const wait = { topic, id: idForUrl(id), withError, untilMs, end, polls: 0, lastError: "" };
      this.#open.add(wait);
      if (this.#new.push(wait) > 1)
        return;
      const ask = () => this.#askAll(this.#new.splice(0), "first");
      if (this.#requests.first < PROMPT_REQUESTS)
        setImmediate(ask);
      else
        setTimeout(ask, 2 * (this.#requests.first - PROMPT_REQUESTS));
    });
  }
  close() {
    const error = new VouchError("closed", "the client was closed before the task had ended");
    for (const { end } of this.#open)
      end(error);
    this.#nodes.abort();
  }
  #askAll(waits, turn) {
    const open = waits.filter((wait) => this.#open.has(wait));
    for (const [topic, all] of Map.groupBy(open, (wait) => wait.topic))
      for (const some of split(all, bytesOf, RESULTS_REQUEST_LIMITS))
        this.#ask(topic, some, turn);
  }
  async #ask(topic, waits, turn) {
    const request = { waits: new Set(waits), unanswered: waits.length, controller: new AbortController };
    for (const wait of waits)
      wait.request = request;
    const nowMs = performance.now();
    const hasRoom = this.#requests.first + this.#requests.later < REQUESTS_MAX2;
    const holdMs = hasRoom ? Math.ceil(nextMultiple(nowMs + HOLD_MS_MIN, HOLD_MS[turn]) - nowMs) : 0;
    let [wasHeld, lastError] = [false, ""];
    const { path, body, read } = resultsRequest(topic, waits);
    this.#requests[turn]++;
    try {
      await this.#nodes.requestOnce({
        path: `${path}&holdMs=${holdMs}`,
        body,
        signal: request.controller.signal,
        onLine(line) {
          if (!isLineAbout(waits, line))
            return;
          wasHeld = true;
          takeAnswer(waits, line);
        },
        read(last) {
          const answer = wasHeld ? undefined : read(last);
          if (answer !== undefined)
            takeAnswer(waits, answer);
          return wasHeld || answer;
        }
      });
    } catch (thrown) {
      const { code, message, retriable } = thrown;
      if (!retriable)
        for (const { end } of request.waits)
          end(new VouchError(code, message));
      [wasHeld, lastError] = [false, message];
    }
    this.#requests[turn]--;
    const endedAtMs = performance.now();
    for (const wait of request.waits) {
      Object.assign(wait, { request: undefined, lastError, polls: wasHeld ? 0 : wait.polls + 1 });
      this.#pause(wait, nextMultiple(endedAtMs + GATHER_MS, wasHeld ? GATHER_MS : pollPauseMs(wait.polls)));
    }
  }
  #pause(wait, untilMs) {
    const others = this.#paused.get(untilMs);
    if (others !== undefined)
      return void others.push(wait);
    const waits = [wait];
    this.#paused.set(untilMs, waits);
    const ask = () => {
      this.#paused.delete(untilMs);
      this.#askAll(waits, "later");
    };
    setTimeout(ask, Math.max(0, untilMs - performance.now())).unref();
  }
}
function leave(request, wait) {
  if (request.waits.delete(wait) && request.waits.size === 0 && request.unanswered > 0)
    request.controller.abort();
}
function pollPauseMs(polls) {
  return 2 ** Math.min(10, 5 + Math.floor(polls / 4));
}
function nextMultiple(ms, stepMs) {
  return Math.ceil(ms / stepMs) * stepMs;
}
function isLineAbout(waits, line) {
  const { indexes, results } = line;
  if (!Array.isArray(indexes) || !Array.isArray(results))
    return false;
  return indexes.length === results.length && indexes.every((index) => Number.isInteger(index) && index in waits);
}
function takeAnswer(waits, { indexes, results, knownEnds, dueInMs }) {
  for (const [at, result] of results.entries()) {
    const wait = waits[indexes?.[at] ?? at];
    wait.knownEnd = knownEnds?.[at];
    if (result !== null) {
      wait.request.unanswered--;
      wait.end(result);
    } else if (wait.knownEnd && performance.now() + (dueInMs?.[at] ?? 0) > wait.untilMs)
      wait.end(wait.knownEnd);
  }
}
function resultsRequest(topic, tasks) {
  return {
    path: "tasks/results?knownEnds",
    body: { topic, ids: tasks.map(({ id }) => id), ...errorRequest(tasks) },
    read: ({ results, knownEnds, dueInMs }) => Array.isArray(results) && results.length === tasks.length ? { results, knownEnds, dueInMs } : undefined
  };
}
function checkedWaitTimeout(given) {
  const timeout = TIMEOUT.type.parse(given);
  if (!timeout.ok)
    throw badInput("timeoutMs", timeout.expected, shown(given));
  return timeout.value;
}
function timeoutError(timeoutMs, lastError = "") {
  const why = lastError === "" ? "" : ` (the last request: ${lastError})`;
  return new VouchError("unavailable", `no end of the task is known after ${timeoutMs} ms, and it may still run${why}`);
}
function bytesOf({ id }) {
  return Buffer.byteLength(JSON.stringify(id));
}
var HOLD_MS, HOLD_MS_MIN = 100, REQUESTS_MAX2 = 64, PROMPT_REQUESTS = 8, GATHER_MS = 8;
var init_waits = __esm(() => {
  init_task_results();
  init_errors();
  init_values();
  init_split();
  init_options();
  init_send_error();
  HOLD_MS = { first: 1000, later: 4000 };
});

// src/sdk/client/questions.ts
function checkedQuestions(answers, checkedTopic) {
  const nameOf = (topic, id) => ({ topic: checkedTopic(topic), id: checkedId(id, "id") });
  return {
    async task(id, options = {}) {
      const { topic } = knownFields("options", options, ["topic"]);
      return answers.task(topic === undefined ? { topic: "", id: checkedId(id, "id") } : nameOf(topic, id));
    },
    async status(topic, id, options) {
      const { withError } = fieldsUnlessIndex(options, ["withError"]);
      return answers.status(nameOf(topic, id), checkedBoolean("withError", withError));
    },
    async reschedule(topic, id, time) {
      const runAt = parseRunAtOption(time, "runAt");
      return await answers.change({ action: "reschedule", ...nameOf(topic, id), runAt });
    },
    cancel: async (topic, id, options) => await answers.change({ action: "cancel", ...nameOf(topic, id), ...readCancelOptions(options) }),
    async wait(topic, id, options = {}) {
      const { timeoutMs, withError } = knownFields("options", options, ["timeoutMs", "withError"]);
      const waitMs = timeoutMs === undefined ? null : checkedWaitTimeout(timeoutMs);
      return answers.wait(nameOf(topic, id), waitMs, checkedBoolean("withError", withError));
    }
  };
}
function fieldsUnlessIndex(options, known) {
  return typeof options === "number" ? {} : knownFields("options", options ?? {}, known);
}
function readCancelOptions(options) {
  const { why, ...given } = fieldsUnlessIndex(options, ["force", "closeDead", "why"]);
  const force = checkedBoolean("force", given["force"]);
  const closeDead = checkedBoolean("closeDead", given["closeDead"]);
  if (closeDead && !force)
    throw badInput("force", "true with closeDead", shown(given["force"]));
  if (why === undefined)
    return { force, closeDead };
  if (typeof why !== "string" || why.trim() === "" || why.length > WHY_LENGTH_MAX || !why.isWellFormed())
    throw badInput("why", `a text of 1 to ${WHY_LENGTH_MAX} characters, not only spaces`, shown(why));
  return { force, closeDead, why };
}
var init_questions = __esm(() => {
  init_outgoing_task();
  init_send_error();
  init_task_fields();
  init_values();
  init_waits();
});

// src/admin/api/polled-status.ts
var STATUS_REQUEST_LIMITS;
var init_polled_status = __esm(() => {
  STATUS_REQUEST_LIMITS = { countMax: 1000, bytesMax: 262144 };
});

// src/sdk/client/status-calls.ts
class StatusCalls {
  #settings;
  #nodes;
  #topics = new Map;
  constructor(settings) {
    this.#settings = settings;
    this.#nodes = new Nodes(settings);
  }
  ask({ topic, id }, withError) {
    const { timeoutMs } = this.#settings;
    const open = this.#topics.get(topic) ?? { calls: new Set, error: null };
    if (!this.#topics.has(topic))
      this.#serve(topic, open);
    return new Promise((resolve, reject) => {
      const end = (how) => {
        clearTimeout(timer);
        open.calls.delete(call);
        if (how instanceof Error)
          reject(how);
        else
          resolve(asAsked(how, withError));
      };
      const timer = setTimeout(() => {
        const why = open.error?.message ?? "no answer yet";
        end(new VouchError("unavailable", `the task's status is not known after ${timeoutMs} ms: ${why}`));
      }, timeoutMs);
      const call = { id: idForUrl(id), withError, end };
      open.calls.add(call);
    });
  }
  abort() {
    this.#nodes.abort();
  }
  async #serve(topic, open) {
    this.#topics.set(topic, open);
    let pauseMs = PAUSE_MIN_MS2;
    await import_promises7.setImmediate();
    while (open.calls.size > 0) {
      for (const calls of split([...open.calls], ({ id }) => Buffer.byteLength(JSON.stringify(id)) + 1, LIMITS2)) {
        await this.#request(topic, calls, open);
        if (open.error !== null)
          break;
      }
      pauseMs = open.error === null ? PAUSE_MIN_MS2 : Math.min(PAUSE_MAX_MS3, 2 * pauseMs);
      await (open.error === null ? import_promises7.setImmediate() : import_promises7.setTimeout(pauseMs, undefined, { ref: false }));
    }
    this.#topics.delete(topic);
  }
  async #request(topic, calls, open) {
    try {
      const found = await this.#nodes.requestHedged({
        path: "tasks/status",
        body: { topic, ids: calls.map(({ id }) => id), ...errorRequest(calls) },
        read: ({ statuses }) => Array.isArray(statuses) && statuses.length === calls.length ? statuses : undefined
      });
      open.error = null;
      for (const [index, status] of found.entries())
        calls[index].end(status);
    } catch (thrown) {
      const { code, message, retriable } = thrown;
      open.error = thrown;
      if (!retriable)
        for (const { end } of calls)
          end(new VouchError(code, message));
    }
  }
}
var import_promises7, LIMITS2, PAUSE_MIN_MS2 = 25, PAUSE_MAX_MS3 = 1000;
var init_status_calls = __esm(() => {
  import_promises7 = require("node:timers/promises");
  init_polled_status();
  init_split();
  init_errors();
  init_nodes();
  LIMITS2 = { ...STATUS_REQUEST_LIMITS, bytesMax: STATUS_REQUEST_LIMITS.bytesMax - 1024 };
});

// src/tasks/sending/trace-headers.ts
function withTrace(task, fallback = null) {
  const span = activeSpan() ?? fallback;
  if (span === null || task.headers.some(([name]) => name.toLowerCase() === "traceparent"))
    return task;
  return { ...task, headers: [...task.headers, ...formatTraceHeaders(span)] };
}
var init_trace_headers = __esm(() => {
  init_trace_context();
});

// src/sdk/client/client.ts
function createClient2(options) {
  const settings = clientSettings(options);
  const { timeoutMs } = settings;
  const askers = settings.node.length === 0 ? null : createAskers(settings);
  const sendQueue = new SendQueue(destinationOf(settings), { bytesMax: settings.queueBytesMax });
  const nodeCalls = new Set;
  const delayed = new Set;
  const keyIds = new KeyIds;
  let isClosed = false;
  async function store(topic, tasks, method) {
    const traced = tasks.map((task) => withTrace(task));
    const ids = await sendQueue[method](checkedTopic(topic), traced, timeoutMs);
    return ids.map((id, index) => {
      if (tasks[index].headers.some(([name]) => name === RUN_AT))
        remember(delayed, `${topic}/${id}`);
      keyIds.recordStored(topic, tasks[index]);
      return { id };
    });
  }
  async function ask(what, question) {
    if (isClosed)
      throw new VouchError("closed", "the client is closed");
    if (askers === null) {
      const advice = 'give createClient the option node too, such as "http://127.0.0.1:7480"';
      throw new VouchError("configuration", `${what}() asks a node, because Kafka does not know the answer: ${advice}`);
    }
    const call = question(askers);
    nodeCalls.add(call);
    return call.finally(() => nodeCalls.delete(call));
  }
  const answers = {
    task: (name) => ask("task", ({ nodes }) => fetchStory(nodes, name, performance.now() + timeoutMs)),
    status: (name, withError) => ask("status", ({ statuses }) => statuses.ask(name, withError)),
    wait: (name, waitMs, withError) => ask("wait", ({ waits }) => waits.wait(name, waitMs ?? timeoutMs, withError)),
    change(change) {
      const isStored = delayed.has(`${change.topic}/${change.id}`);
      const deadlineMs = performance.now() + (change.action === "cancel" ? settings.cancelTimeoutMs : timeoutMs);
      return ask(change.action, ({ changes }) => changes.make(change, isStored, deadlineMs));
    }
  };
  return {
    send: async (topic, payload, more) => (await store(topic, [outgoingTask(payload, more, "", checkedTopic(topic))], "send"))[0],
    async sendMany(topic, tasks) {
      const checked = checkAll(tasks, SEND_OPTIONS, (...given) => outgoingTask(...given, checkedTopic(topic)));
      return store(topic, checked, "sendBulk");
    },
    ...checkedQuestions(answers, checkedTopic),
    async close() {
      askers?.waits.close();
      isClosed = true;
      await Promise.allSettled([...nodeCalls, sendQueue.close()]);
      askers?.statuses.abort();
    }
  };
}
function createAskers(settings) {
  const nodes = new Nodes(settings);
  const waits = new Waits(new Nodes(settings));
  return { nodes, waits, changes: new Changes(nodes), statuses: new StatusCalls(settings) };
}
function remember(delayed, name) {
  if (name.length > 1000)
    return;
  if (delayed.size >= DELAYED_REMEMBERED_MAX)
    delayed.delete(delayed.values().next().value);
  delayed.add(name);
}
var DELAYED_REMEMBERED_MAX = 1e4;
var init_client2 = __esm(() => {
  init_errors();
  init_headers2();
  init_destinations();
  init_nodes();
  init_options();
  init_send_queue();
  init_outgoing_task();
  init_task_actions();
  init_send_error();
  init_questions();
  init_status_calls();
  init_trace_headers();
  init_waits();
});

// src/sdk/client/index.ts
var exports_client = {};
__export(exports_client, {
  ConfigurationError: () => ConfigurationError,
  SendError: () => SendError,
  VouchError: () => VouchError,
  createClient: () => createClient2
});
var init_client3 = __esm(() => {
  init_errors();
  init_client2();
  init_send_error();
});

// src/tasks/definition/apps.ts
function hasApp(type) {
  return type.app !== undefined;
}
async function openApps(types, options) {
  for (const { topic, ignoredMethods = [] } of types)
    for (const name of ignoredMethods)
      options.warn?.(`the ${name} of topic ${topic} is not called: expected a field (${name} = () => …), got a class's method`);
  const all = types.filter(hasApp).sort((a, b) => a.app.rank - b.app.rank);
  const opened = [];
  let closing;
  const close = () => closing ??= closeAll(opened, options);
  try {
    for (const setup of new Set(all.map(({ app }) => app.definition.setup))) {
      const sharing = all.filter(({ app }) => app.definition.setup === setup);
      await waitForSetup(sharing, options);
      opened.push(...sharing);
    }
    const violations = types.flatMap((type) => appViolations(type, options));
    if (violations.length > 0)
      throw new TaskModuleError(violations);
  } catch (error) {
    await close();
    throw error;
  }
  return close;
}
function ownerName(topic) {
  return topic === undefined ? "outboxRelay" : `topic ${topic}`;
}
function appViolations({ topic, app, appViolation }, { warn }) {
  const violation = appViolation?.(app?.value, (message) => warn?.(`${ownerName(topic)}: ${message}`)) ?? null;
  return violation === null ? [] : [`${ownerName(topic)}: ${violation}`];
}
async function waitForSetup(sharing, options) {
  const { signal = new AbortController().signal, warn } = options;
  const waiting = `for the setup of ${ownerName(sharing[0].topic)}`;
  const timer = setInterval(() => warn?.(`waiting ${waiting}`), SLOW_SETUP_MS);
  try {
    signal.throwIfAborted();
    const aborted = rejectOnAbort(signal);
    await Promise.race([aborted, setUp(sharing).then(() => signal.aborted ? closeAll(sharing, options) : undefined)]);
  } catch (error) {
    throw signal.aborted ? new VouchError("closed", `the node was stopped while it waited ${waiting}`) : error;
  } finally {
    clearInterval(timer);
  }
}
async function setUp(sharing) {
  const first = sharing[0];
  try {
    const value = await first.app.definition.setup?.();
    for (const { app } of sharing)
      app.value = value;
  } catch (cause) {
    const why = `${describeError(cause)}${describeSourceLocation(cause)}${bunAdvice(cause)}`;
    throw new Error(`the setup of ${ownerName(first.topic)} failed: ${why}`, { cause });
  }
}
async function closeAll(opened, options) {
  const { closeTimeoutMs = CLOSE_TIMEOUT_MS, onCloseError } = options;
  const deadlineMs = performance.now() + closeTimeoutMs;
  const distinct = opened.filter((type) => opened.find((other) => sharesSetupAndClose(type.app, other.app)) === type);
  for (const { topic, app } of distinct.reverse()) {
    const closed = (async () => app.definition.close?.(app.value))().catch((cause) => onCloseError(new Error(`the close of ${ownerName(topic)} failed${describeSourceLocation(cause)}`, { cause })));
    if (!await endsWithin(closed, Math.max(0, deadlineMs - performance.now())))
      onCloseError(new Error(`the close of ${ownerName(topic)} did not end within ${closeTimeoutMs} ms`));
  }
}
function sharesSetupAndClose({ definition: one }, { definition: other }) {
  return one.setup === other.setup && one.close === other.close;
}
var CLOSE_TIMEOUT_MS = 30000, SLOW_SETUP_MS = 1e4;
var init_apps = __esm(() => {
  init_errors();
});

// src/util/log.ts
function writable(key, value) {
  if (this[key] instanceof Error)
    return summarizeError(this[key], TEXT_LENGTH_MAX);
  if (typeof value === "string")
    return shortened(value, TEXT_LENGTH_MAX);
  return typeof value === "bigint" ? String(value) : value;
}
function jsonText(value) {
  try {
    return JSON.stringify(value, writable) ?? String(value);
  } catch (error) {
    return JSON.stringify(`not writable: ${summarizeError(error)}`);
  }
}
var TEXT_LENGTH_MAX = 8000;
var init_log = __esm(() => {
  init_errors();
  init_escape();
});

// src/node/handlers/log-line.ts
function toLogLine(message, details) {
  const copier = new Copier;
  const end = LOG_LINE_BYTES_MAX - SPARE_BYTES;
  const text = copier.copyAsText(message, TEXT_LENGTH_MAX);
  const copy = copier.copy(isError(details) ? { error: details } : details, end);
  const fields = isObject(copy) || copy === undefined || copy === null ? { ...copy } : { details: copy };
  return { text, fields: copier.stack === "" || "stack" in fields ? fields : { ...fields, stack: copier.stack } };
}
function boundedLogger(logger) {
  const at = (level) => (message, details) => {
    const { text, fields } = toLogLine(message, details);
    if (typeof details === "object" || "stack" in fields)
      logger[level](text, fields);
    else if (details === undefined)
      logger[level](text);
    else
      logger[level](text, fields["details"]);
  };
  return { info: at("info"), warn: at("warn"), error: at("error") };
}

class Copier {
  stack = "";
  #bytes = 0;
  #path = [];
  copyAsText(value, end) {
    const copy = this.copy(value, typeof value === "string" ? end : end / 2);
    if (typeof copy === "string" || typeof copy === "bigint" || copy === undefined)
      return String(copy);
    return this.#text(jsonText(copy), end);
  }
  copy(value, end) {
    return this.#read(() => value, end);
  }
  #read(get, end) {
    const depth = this.#path.length;
    try {
      const value = get();
      if (typeof value !== "object" || value === null)
        return this.#value(value, end);
      if (this.#path.includes(value))
        return this.#text("[circular]", end);
      this.#path.push(value);
      return this.#value(toData(value), end);
    } catch (error) {
      return this.#text(`not readable: ${summarizeError(error)}`, end);
    } finally {
      this.#path.length = depth;
    }
  }
  #value(value, end) {
    if (typeof value === "string")
      return this.#text(value, end);
    if (typeof value === "bigint") {
      if (value >= BIGINT_MAX || value <= -BIGINT_MAX)
        return this.#text("[a huge BigInt]", end);
      const digits = String(value);
      const fitting = this.#text(digits, end);
      return fitting === digits ? value : fitting;
    }
    if (typeof value !== "object" || value === null) {
      const kept = typeof value === "function" || typeof value === "symbol" ? undefined : value;
      this.#bytes += (JSON.stringify(kept) ?? "null").length + 1;
      return kept;
    }
    if (isError(value))
      return this.#error(value, end);
    const bytes = byteCount2(value);
    if (bytes !== null)
      return this.#text(`${bytes} bytes`, end);
    const placeholder = findPlaceholder(value);
    if (placeholder !== null)
      return this.#text(placeholder, end);
    if (this.#path.length > DEPTH_MAX3)
      return this.#text("[too deep]", end);
    this.#bytes += "[],".length;
    if (Array.isArray(value))
      return this.#list(value, value.length, end);
    return import_types3.isMap(value) || import_types3.isSet(value) ? this.#list(value, value.size, end) : this.#object(value, end);
  }
  #error(error, end) {
    const summary = this.#text(summarizeError(error), end);
    this.stack ||= this.#text(formatStack(error), end);
    return summary;
  }
  #list(items, length, end) {
    const copy = [];
    for (const item of items) {
      if (this.#bytes >= end)
        return [...copy, this.#text(`… ${length - copy.length} more`, end)];
      copy.push(this.copy(item, end));
    }
    return copy;
  }
  #object(object, end) {
    const names = firstNames(object);
    const entries = [];
    for (const [index, name] of names.entries()) {
      if (this.#bytes >= end) {
        entries.push([this.#text("…", end), this.#text("more fields", end)]);
        break;
      }
      const ownEnd = end - Math.min((names.length - index - 1) * FIELD_BYTES, (end - this.#bytes) / 2);
      const ownName = this.#text(name, ownEnd);
      const value = this.#read(() => object[name], ownEnd);
      if (value !== undefined)
        entries.push([ownName, value]);
    }
    return Object.fromEntries(entries);
  }
  #text(text, end) {
    const room = Math.max(TEXT_BYTES_MIN, Math.floor(end - this.#bytes));
    for (let length = Math.min(room, TEXT_LENGTH_MAX);; ) {
      const cut = shortened(text, length);
      const bytes = Buffer.byteLength(escapedJson(cut)) + 1;
      if (bytes <= room) {
        this.#bytes += bytes;
        return cut;
      }
      length = Math.floor(cut.length * room / bytes);
    }
  }
}
function toData(value) {
  if (isError(value) || byteCount2(value) !== null)
    return value;
  if (import_types3.isBoxedPrimitive(value))
    return value.valueOf();
  if (isRawNumber(value))
    return value.rawJSON;
  return "toJSON" in value && typeof value.toJSON === "function" ? value.toJSON() : value;
}
function byteCount2(value) {
  if (ArrayBuffer.isView(value) || import_types3.isAnyArrayBuffer(value))
    return value.byteLength;
  return ["Blob", "File"].includes(kindOf(value)) ? value.size : null;
}
function firstNames(object) {
  const known = namesOfHugeObjects.get(object);
  if (known?.every((name) => Object.hasOwn(object, name)) === true)
    return known;
  const names = Object.keys(object).slice(0, FIELDS_MAX);
  if (names.length === FIELDS_MAX)
    namesOfHugeObjects.set(object, names);
  return names;
}
var import_types3, LOG_LINE_BYTES_MAX = 16000, SPARE_BYTES = 1000, DEPTH_MAX3 = 16, TEXT_BYTES_MIN = 80, FIELD_BYTES = 300, FIELDS_MAX = 3000, BIGINT_MAX, namesOfHugeObjects;
var init_log_line = __esm(() => {
  import_types3 = require("node:util/types");
  init_errors();
  init_escape();
  init_exact_numbers();
  init_log();
  init_data();
  init_values();
  BIGINT_MAX = 10n ** 1000n;
  namesOfHugeObjects = new WeakMap;
});

// src/node/handlers/pacer.ts
class Pacer {
  #queues = new Map;
  #node;
  constructor(node = {}) {
    this.#node = node;
  }
  async wait(topic, run) {
    run.signal.throwIfAborted();
    const isIdle = this.#queues.size === 0;
    const queue = this.#queues.get(topic) ?? new WaitQueue;
    this.#queues.set(topic, queue);
    const released = queue.add(run);
    if (isIdle)
      this.#serve();
    await released;
    run.signal.throwIfAborted();
  }
  async #rest(sliceMs) {
    let rests = 0;
    do
      await new Promise((resolve) => setTimeout(resolve, REST_FRACTION * sliceMs));
    while (++rests < RESTS_MAX && this.#node.hasLease?.() === false && this.#hasTimeToSpare(sliceMs));
  }
  #hasTimeToSpare(sliceMs) {
    const queues = [...this.#queues.values()];
    const calls = queues.reduce((sum, { length }) => sum + length, 0);
    const doneAtMs = (this.#node.now?.() ?? performance.now()) + calls * (1 + REST_FRACTION) * sliceMs;
    return queues.every(({ firstDeadlineMs }) => doneAtMs + RESERVE_MS < firstDeadlineMs);
  }
  async #serve() {
    for (const [topic, queue] of this.#queues) {
      const sliceMs = await runSlice(queue);
      const excess = queue.sampleExcess();
      if (excess > 0)
        this.#node.onCrowded?.(topic, excess);
      if (sliceMs >= SLICE_MS)
        await this.#rest(sliceMs);
      this.#queues.delete(topic);
      if (queue.length > 0)
        this.#queues.set(topic, queue);
    }
  }
}
async function runSlice(queue) {
  let beganAtMs;
  const elapsedMs = () => {
    beganAtMs ??= performance.now();
    return performance.now() - beganAtMs;
  };
  const releaseInTime = () => {
    if (elapsedMs() < SLICE_MS)
      queue.releaseFirst();
  };
  for (let i = 0;i < queue.length; i++)
    setImmediate(releaseInTime);
  await yieldToEventLoop();
  return elapsedMs();
}

class WaitQueue {
  #waiters = [];
  #sampledAtMs = performance.now();
  #served = 0;
  #lastServed = null;
  get length() {
    return this.#waiters.length;
  }
  get firstDeadlineMs() {
    return this.#waiters[0]?.run.deadlineMs ?? Infinity;
  }
  add(run) {
    const { signal, deadlineMs } = run;
    const waiters = this.#waiters;
    return new Promise((resolve) => {
      const release = () => {
        waiters.splice(waiters.indexOf(waiter), 1);
        signal.removeEventListener("abort", release);
        resolve();
      };
      const waiter = { run, release };
      const isAhead = ({ run: other }) => other.deadlineMs === deadlineMs ? other === run || run !== this.#lastServed : other.deadlineMs < deadlineMs;
      waiters.splice(waiters.findLastIndex(isAhead) + 1, 0, waiter);
      signal.addEventListener("abort", release);
    });
  }
  releaseFirst() {
    const [first] = this.#waiters;
    if (first === undefined)
      return;
    if (first.run !== this.#lastServed)
      this.#served++;
    this.#lastServed = first.run;
    first.release();
  }
  sampleExcess() {
    const elapsedMs = performance.now() - this.#sampledAtMs;
    if (elapsedMs < SAMPLE_MS2)
      return 0;
    const fitting = 1 + Math.floor(this.#served * WAIT_MS_MAX / elapsedMs);
    this.#sampledAtMs += elapsedMs;
    this.#served = 0;
    return Math.max(0, new Set(this.#waiters.map(({ run }) => run)).size - fitting);
  }
}
var SLICE_MS = 50, REST_FRACTION = 0.1, RESTS_MAX = 40, RESERVE_MS = 1e4, WAIT_MS_MAX = 2000, SAMPLE_MS2 = 250;
var init_pacer = () => {};

// src/tasks/definition/own-record.ts
function ownRecord(record, headers = ownHeaders(record)) {
  const { offset, key, value, timestampMs } = record;
  return { offset, key: ownBytes(key), value: ownBytes(value), headers, timestampMs };
}
function ownBytes(bytes) {
  if (bytes === null)
    return null;
  const copy = Buffer.allocUnsafeSlow(bytes.length);
  copy.set(bytes);
  return copy;
}
function ownHeaders(record) {
  if (record.copyHeaders !== undefined)
    return record.copyHeaders();
  const given = record.headers;
  if (given === NO_HEADERS)
    return NO_HEADERS;
  const own = { ...given };
  for (const name of Object.keys(own))
    own[name] = Buffer.from(own[name]);
  return own;
}
var init_own_record = __esm(() => {
  init_task_log();
});

// src/sdk/http/request.ts
function parseCall(request, parsed) {
  const isCheck = request.method === "GET";
  const header = (name) => String(request.headers[name] ?? "");
  const run = new URLSearchParams(header("vouch-run"));
  const query = new URLSearchParams(request.url?.replace(/^[^?]*/, ""));
  const key = isCheck ? query.get("idempotency_key") ?? "" : header("idempotency-key");
  const reference = run.get("reference") ?? decoded(key);
  const topic = /^([^/]+)\/./s.exec(reference)?.[1];
  if (topic === undefined)
    return { status: 400, text: `expected an idempotency key like TOPIC/ID, got ${JSON.stringify(key)}` };
  const tokenText = header("vouch-fencing-token");
  const token = FencingToken.parse(tokenText);
  if (token === null)
    return { status: 400, text: `expected a Vouch-Fencing-Token, got ${JSON.stringify(tokenText)}` };
  const group = header("vouch-run") === "" ? null : run.get("group") ?? "vouch";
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
      group
    },
    run
  };
}
function decoded(key) {
  try {
    return decodeURIComponent(key);
  } catch {
    return "";
  }
}
function buildTaskForCheck(call) {
  return buildTask(call, {});
}
async function buildTaskForHandler({ decode }, call, value) {
  try {
    const record = guardMissingFields({ ...call.position, value: ownBytes(value) });
    return buildTask(call, { value: ownBytes(value), payload: await decode(record) });
  } catch (cause) {
    if (isTemporaryFailure(cause))
      throw flagAsUncounted(new NothingHappened("its payload cannot be decoded now", { cause, retryAfterMs: 0 }));
    throw new FailedForGood("its payload is not valid", { cause });
  }
}
function buildTask({ topic, id, reference, position, request }, content) {
  const header = (name) => String(request.headers[name.toLowerCase()] ?? throwMissingField(`header ${name}`));
  return guardMissingFields({
    topic,
    id,
    reference,
    header,
    ...position,
    ...content
  });
}
function guardMissingFields(known) {
  for (const name of FIELDS2)
    if (!(name in known))
      Object.defineProperty(known, name, { get: () => throwMissingField(name) });
  return known;
}
function throwMissingField(what) {
  throw new OutcomeUnknown(`the node's request does not carry the task's ${what}; a task under startNode has it`);
}
async function readValue({ request, parsed }) {
  const length = Number(request.headers["content-length"]);
  if (length === 0)
    return null;
  if (request.readableEnded)
    return restoreValue(parsed, length, request.headers["content-type"] ?? "");
  const chunks = [];
  let bytes = 0;
  for await (const chunk of request) {
    bytes += chunk.length;
    if (bytes <= BODY_BYTES_MAX2)
      chunks.push(chunk);
  }
  if (bytes > BODY_BYTES_MAX2)
    throw new FailedForGood(`expected at most ${BODY_BYTES_MAX2} bytes, got ${bytes}`);
  return Buffer.concat(chunks);
}
function restoreValue({ body, rawBody = body }, length, type) {
  if (Buffer.isBuffer(rawBody))
    return rawBody;
  if (typeof rawBody === "string" && Buffer.byteLength(rawBody) === length)
    return Buffer.from(rawBody);
  if (body === undefined || !JSON_TYPE.test(type))
    throw lostInParser("has consumed the value");
  const text = JSON.stringify(body, (_, value) => {
    if (typeof value !== "number" || Math.abs(value) <= Number.MAX_SAFE_INTEGER)
      return value;
    throw lostInParser("may have rounded a large number");
  });
  if (text.includes("�") && Buffer.byteLength(text) !== length)
    throw lostInParser("may have replaced some bytes");
  return Buffer.from(text);
}
function lostInParser(what) {
  return new FailedForGood(`a body parser ${what}: mount createHandler before it, or let it keep request.rawBody`);
}
var BODY_BYTES_MAX2, JSON_TYPE, FIELDS2;
var init_request = __esm(() => {
  init_outcome_errors();
  init_own_record();
  BODY_BYTES_MAX2 = 128 * 1024 * 1024;
  JSON_TYPE = /^[^;]*[/+]json\s*(;|$)/i;
  FIELDS2 = Object.keys({
    partition: true,
    offset: true,
    timestampMs: true,
    key: true,
    value: true,
    headers: true,
    payload: true
  });
});

// src/tasks/definition/relay.ts
var START_RELAY;
var init_relay = __esm(() => {
  START_RELAY = Symbol.for("vouch.start-relay");
});

// src/core/protocol/identity.ts
function formatPartition(topic, partition, between = ":") {
  return partition < LATER_FROM ? `${topic}${between}${partition}` : `${topic}.later${between}${partition - LATER_FROM}`;
}
var LATER_FROM = 32768, PARTITIONS_PER_TOPIC_MAX, EPOCH_MAX;
var init_identity = __esm(() => {
  PARTITIONS_PER_TOPIC_MAX = LATER_FROM;
  EPOCH_MAX = 2 ** 31;
});

// src/tasks/decoding/decode-json.ts
function decodeJson(record) {
  const text = readValueText(record);
  if (text === "")
    throw new Error("the record has no value; to work without one, set `decode`");
  try {
    return parseJson(text);
  } catch (error) {
    if (!(error instanceof SyntaxError))
      throw error;
    throw new Error(`the value is not JSON (${error.message}); for another format, set \`decode\``, { cause: error });
  }
}
function readValueText(record) {
  const quick = record.valueText?.();
  if (quick !== undefined && !quick.includes(REPLACEMENT))
    return quick;
  const bytes = record.value ?? NO_BYTES;
  const text = decodeUtf8Strictly(bytes);
  if (text === null)
    throw new Error(`the value is not JSON: ${notUtf8(bytes)}; for another format, set \`decode\``);
  return withoutByteOrderMark(text);
}
var NO_BYTES;
var init_decode_json = __esm(() => {
  init_json();
  init_utf8();
  NO_BYTES = new Uint8Array(0);
});

// src/tasks/definition/policies.ts
function policyViolations({ order, limits, taskId, coalesce }) {
  const found = choiceViolations("order", order, ["key"]);
  if (limits !== undefined)
    found.push(...limitViolations("limits", limits, [...LIMIT_KEYS, "perKey"]));
  const perKey = isObject(limits) ? limits["perKey"] : undefined;
  if (perKey !== undefined)
    found.push(...limitViolations("limits.perKey", perKey, LIMIT_KEYS));
  found.push(...coalesceViolations(coalesce));
  if (found.length > 0)
    return found;
  const { concurrency = 1 } = perKey ?? {};
  if (coalesce && order !== undefined)
    found.push('coalesce cannot work with order: "key"; leave one of them out');
  if (taskId === "key" && coalesce)
    found.push('coalesce cannot work with taskId: "key": each key would run once, and never again; leave taskId out');
  else if (taskId === "key" && (order !== undefined || perKey !== undefined))
    found.push(`${order === undefined ? "limits.perKey" : 'order: "key"'} cannot work with taskId: "key": ` + "records with one key would be one task, and only the first would run; take the task id from a header or from the payload");
  if ((coalesce || order !== undefined) && concurrency > 1)
    found.push(`limits.perKey.concurrency is ${concurrency}, but ${coalesce ? "coalesce" : 'order: "key"'} runs one task of a key at a time; leave one of them out`);
  return found;
}
function copyLimits(given) {
  return given === undefined ? undefined : { ...given, perKey: given.perKey && { ...given.perKey } };
}
function coalesceViolations(coalesce) {
  if (coalesce === undefined || typeof coalesce === "boolean")
    return [];
  if (!isObject(coalesce))
    return [`coalesce: expected true, false or { gatherMs }, got ${shownField(coalesce)}`];
  const unknown = unknownKeyViolations("coalesce: ", coalesce, ["gatherMs"]);
  if (unknown.length > 0)
    return unknown;
  if (coalesce["gatherMs"] === undefined)
    return ["coalesce: expected true, false or { gatherMs }, got no gatherMs"];
  return integerViolations("coalesce.gatherMs", coalesce["gatherMs"], 0, GATHER_MS_MAX);
}
function limitViolations(name, given, keys) {
  const expected = `${name}: expected an object with at least one of ${keys.join(", ")}`;
  if (!isObject(given))
    return [`${expected}, got ${shownField(given)}`];
  const found = unknownKeyViolations(`${name}: `, given, keys);
  if (found.length === 0 && keys.every((key) => given[key] === undefined))
    return [`${expected}, got none of them`];
  const { concurrency, perSecond, burst } = given;
  for (const [key, count] of Object.entries({ concurrency, burst }))
    found.push(...integerViolations(`${name}.${key}`, count, 1, COUNT_MAX));
  if (burst !== undefined && perSecond === undefined)
    found.push(`${name}.burst: expected perSecond beside it, got none`);
  if (perSecond !== undefined && !isBetween(perSecond, PER_SECOND_MIN, PER_SECOND_MAX))
    found.push(`${name}.perSecond: expected a number from ${PER_SECOND_MIN} to ${PER_SECOND_MAX}, got ${shownField(perSecond)}`);
  return found;
}
var COUNT_MAX = 1e6, PER_SECOND_MIN = 0.00001, PER_SECOND_MAX = 1e6, LIMIT_KEYS, GATHER_MS_MAX = 86400000;
var init_policies = __esm(() => {
  init_values();
  init_violations();
  LIMIT_KEYS = ["concurrency", "perSecond", "burst"];
});

// src/tasks/definition/schedules/cron.ts
class Cron {
  #matcher;
  #offsetAt;
  #isHourly;
  #last = { afterMs: Number.NaN, tickMs: Number.NaN };
  constructor(text, timeZone) {
    this.#isHourly = new import_croner.CronPattern(text).hour.every((matches) => matches === 1);
    this.#matcher = new import_croner.Cron(text, { utcOffset: 0 });
    this.#offsetAt = runtimeZone(timeZone);
  }
  after(ms) {
    if (ms !== this.#last.afterMs)
      this.#last = { afterMs: ms, tickMs: this.#search(ms) };
    return this.#last.tickMs;
  }
  newest(afterMs, untilMs) {
    let tickMs = this.after(afterMs);
    if (tickMs > untilMs)
      return null;
    for (let noneAfterMs = untilMs;noneAfterMs - tickMs >= SECOND_MS; ) {
      const middleMs = Math.floor((tickMs + noneAfterMs) / 2);
      const foundMs = this.#search(middleMs);
      if (foundMs <= untilMs)
        tickMs = foundMs;
      else
        noneAfterMs = middleMs;
    }
    return tickMs;
  }
  has(ms) {
    return this.#search(ms - 1) === ms;
  }
  #search(ms) {
    for (let wall = this.#wallAfter(ms + this.#offsetAt(ms));wall < Infinity; ) {
      const tickMs = this.#wallToInstant(wall);
      if (tickMs > ms && !this.#isHourly)
        return tickMs;
      const offset = this.#offsetAt(tickMs);
      if (tickMs > ms && tickMs + offset === wall)
        return Math.min(tickMs, this.#nextTickWithComingOffset(ms));
      wall = this.#wallAfter((tickMs > ms ? tickMs : this.#findOffsetChange(tickMs, ms)) + offset - 1);
    }
    return Infinity;
  }
  #nextTickWithComingOffset(ms) {
    const offset = this.#offsetAt(ms + DAY_MS);
    const fromMs = offset === this.#offsetAt(ms) ? ms : this.#findOffsetChange(ms, ms + DAY_MS) - 1;
    const tickMs = this.#wallAfter(fromMs + offset) - offset;
    return tickMs < Infinity && this.#offsetAt(tickMs) === offset ? tickMs : Infinity;
  }
  #wallAfter(wall) {
    return this.#matcher.nextRun(new Date(wall))?.getTime() ?? Infinity;
  }
  #wallToInstant(wall) {
    const before = this.#offsetAt(wall - DAY_MS);
    const after = this.#offsetAt(wall + DAY_MS);
    if (before === after || this.#offsetAt(wall - before) === before)
      return wall - before;
    return this.#offsetAt(wall - after) === after ? wall - after : this.#findOffsetChange(wall - after, wall - before);
  }
  #findOffsetChange(fromMs, toMs) {
    const offset = this.#offsetAt(toMs);
    let low = Math.floor(fromMs / SECOND_MS);
    let high = Math.floor(toMs / SECOND_MS);
    while (high - low > 1) {
      const middle = Math.floor((low + high) / 2);
      if (this.#offsetAt(middle * SECOND_MS) === offset)
        high = middle;
      else
        low = middle;
    }
    return high * SECOND_MS;
  }
}
function runtimeZone(timeZone) {
  const zone = new Intl.DateTimeFormat("en-US", { timeZone, timeZoneName: "longOffset" });
  return (ms) => {
    const [, sign, hours = 0, minutes = 0] = OFFSET.exec(zone.format(ms));
    return (sign === "-" ? -60000 : 60000) * (60 * Number(hours) + Number(minutes));
  };
}
var import_croner, SECOND_MS = 1000, DAY_MS = 86400000, OFFSET;
var init_cron = __esm(() => {
  import_croner = require("croner");
  OFFSET = /GMT(?:([+-])(\d\d):(\d\d))?/;
});

// src/tasks/definition/schedules/dialects.ts
function fromAws(cron) {
  const fields = cron.trim().replace(/^cron\((.*)\)$/, "$1").split(/\s+/);
  if (fields.length !== 6 || fields[2] !== "?" && fields[4] !== "?")
    return null;
  return [...fields.slice(0, 4), withWeekdayNames(fields[4])].map((field, index) => field.replace("?", "*").replace(/(?<=^|,)(\w+)\//g, `$1-${FIELD_ENDS[index]}/`)).join(" ");
}
function withWeekdayNames(field) {
  return field === "L" ? "SAT" : field.replace(/(?<![#/\d])[1-7]/g, (digit) => WEEKDAYS2[Number(digit) - 1]);
}
var WEEKDAYS2, FIELD_ENDS;
var init_dialects = __esm(() => {
  WEEKDAYS2 = ["SUN", "MON", "TUE", "WED", "THU", "FRI", "SAT"];
  FIELD_ENDS = ["59", "23", "31", "12", "SAT"];
});

// src/tasks/definition/schedules/schedules.ts
function resolveSchedules(given = {}) {
  return Object.entries(given).map(([name, { cron, timeZone = "UTC", payload, key = null, overlap }]) => {
    return {
      name,
      cron: splitCronFields(cron).join(" "),
      timeZone,
      valueBase64: encodePayload(payload).toString("base64"),
      key,
      ...overlap === "skip" && { overlap }
    };
  });
}
function scheduleViolations(given) {
  if (given === undefined)
    return [];
  if (!isJsonObject(given))
    return [`schedules: expected an object like { nightly: { cron: "0 3 * * *" } }, got ${shownField(given)}`];
  const all = Object.entries(given);
  if (all.length > SCHEDULES_MAX)
    return [`schedules: expected at most ${SCHEDULES_MAX}, got ${all.length}`];
  return all.flatMap(([name, schedule]) => {
    if (!NAME4.test(name))
      return `schedules: expected names of 1 to 64 letters, digits, ".", "_" or "-" that begin with a letter or digit, got ${shownField(name)}`;
    if (!isJsonObject(schedule))
      return `schedules.${name}: expected an object like { cron: "0 3 * * *" }, got ${shownField(schedule)}`;
    return [
      ...unknownKeyViolations(": ", schedule, KEYS),
      ...cronViolations(schedule["cron"]),
      ...zoneViolations(schedule["timeZone"]),
      ...payloadViolations(schedule["payload"]),
      ...keyViolations(schedule["key"]),
      ...choiceViolations(".overlap", schedule["overlap"], ["allow", "skip"])
    ].map((violation) => `schedules.${name}${violation}`);
  });
}
function splitCronFields(cron) {
  return cron.trim().split(/\s+/);
}
function cronViolations(cron) {
  const wrong = (why) => [`.cron: expected ${CRON}, got ${shownField(cron)}${why}`];
  if (typeof cron !== "string")
    return wrong("");
  if (cron.length > CRON_LENGTH_MAX)
    return wrong(`, which has more than ${CRON_LENGTH_MAX} characters`);
  if (/^\s*(CRON_)?TZ=/.test(cron))
    return wrong("; name the zone in timeZone");
  const meant = fromAws(cron);
  if (meant !== null)
    return wrong(`, which ends with a year as in AWS; for these times in every year, write "${meant}"`);
  const fields = splitCronFields(cron);
  if (fields.length !== 5 && fields.length !== 6 && !/^@\w+$/.test(cron.trim()))
    return wrong("");
  try {
    return new Cron(fields.join(" "), "UTC").after(Date.now()) < Infinity ? [] : wrong(", which names no day that exists");
  } catch (error) {
    return wrong(`: ${describeError(error).replace(/^.*?CronPattern: /, "")}`);
  }
}
function zoneViolations(zone) {
  if (zone === undefined || zone === "UTC")
    return [];
  const wrong = [`.timeZone: expected "UTC" or a name like "Europe/Berlin", got ${shownField(zone)}`];
  if (typeof zone !== "string" || !zone.includes("/"))
    return wrong;
  try {
    new Intl.DateTimeFormat("en-US", { timeZone: zone }).format();
    return [];
  } catch {
    return wrong;
  }
}
function keyViolations(key) {
  if (key === undefined || typeof key === "string" && key.length <= KEY_LENGTH_MAX2)
    return [];
  return [`.key: expected a text of at most ${KEY_LENGTH_MAX2} characters, got ${shownField(key)}`];
}
function payloadViolations(payload) {
  try {
    const { length } = encodePayload(payload);
    return length <= PAYLOAD_BYTES_MAX ? [] : [`.payload: expected at most ${PAYLOAD_BYTES_MAX} bytes, got ${length}`];
  } catch (error) {
    const advice = typeof payload === "function" ? "; the handler finds the tick's time in task.timestampMs" : "";
    return [`.payload: expected a JSON value or bytes: ${describeError(error)}${advice}`];
  }
}
function encodePayload(payload = null) {
  if (import_types4.isUint8Array(payload))
    return Buffer.from(payload);
  return Buffer.from(JSON.stringify(payload, function(name, value) {
    const given = this[name];
    const isLeftOut = value === undefined && !Array.isArray(this);
    const isJson = value === null ? given === null : ["string", "boolean"].includes(typeof value) || isLeftOut;
    const isNested = (Array.isArray(value) || kindOf(value) === "Object") && !ArrayBuffer.isView(given);
    if (isJson || isNested || Number.isFinite(value))
      return value;
    const kind = typeof given === "number" ? given : kindOf(given);
    throw new Error(`${name === "" ? "it" : JSON.stringify(name)} is ${kind}`);
  }));
}
var import_types4, KEYS, NAME4, SCHEDULES_MAX = 100, CRON_LENGTH_MAX = 200, KEY_LENGTH_MAX2 = 1000, PAYLOAD_BYTES_MAX = 900000, CRON = 'five fields (minute, hour, day, month, weekday) such as "0 3 * * *", or six with the second in front';
var init_schedules = __esm(() => {
  import_types4 = require("node:util/types");
  init_errors();
  init_values();
  init_violations();
  init_cron();
  init_dialects();
  KEYS = ["cron", "timeZone", "payload", "key", "overlap"];
  NAME4 = /^[A-Za-z0-9][A-Za-z0-9._-]{0,63}$/;
});

// src/util/settled.ts
function mayBePromise(value) {
  return typeof value === "object" && value !== null || typeof value === "function";
}
function isThenable(value) {
  return mayBePromise(value) && typeof value.then === "function";
}
var init_settled = () => {};

// src/tasks/records/dead-letter.ts
function describeReason(reason) {
  return REASONS[reason] ?? reason;
}
function parseTaskError(error, cause, stack) {
  const [, name, message] = /^(.*?): (.*)$/s.exec(error) ?? [];
  return name === undefined || message === undefined ? null : { name, message, cause: cause || undefined, stack };
}
function listHeaders(record) {
  return record.headerList?.() ?? Object.entries(record.headers);
}
function isBookkeepingHeader(name) {
  return OWN_HEADERS.has(name.toLowerCase()) || name.startsWith(CONNECT_PREFIX);
}
var DeadLetterHeader, CONNECT_PREFIX = "__connect.errors.", STACK_HEADER, RERUN_HEADER, RENEWAL_HEADER, RETRYING_SINCE_HEADER, MOVED_HEADER, WAITING_SINCE_HEADER, OWN_HEADERS, REASONS;
var init_dead_letter = __esm(() => {
  init_identity();
  init_headers2();
  DeadLetterHeader = {
    taskId: "vouch-task-id",
    reason: "vouch-reason",
    attempts: "vouch-attempts",
    origin: "vouch-origin",
    laterPosition: "vouch-place",
    rescheduled: "vouch-rescheduled",
    error: "vouch-error",
    cause: "vouch-cause",
    timestamp: "vouch-timestamp",
    dedupEpoch: "vouch-dedup-epoch",
    firstEpoch: "vouch-first-epoch",
    group: "vouch-group",
    onFailed: "vouch-on-failed",
    followUps: "vouch-follow-ups",
    payloadHash: "vouch-payload-hash",
    conflictPayloadHash: "vouch-conflict-payload-hash",
    conflictOrigin: "vouch-conflict-origin",
    decision: "vouch-decision",
    overruled: "vouch-overruled",
    parkedAt: "vouch-parked-at",
    format: "vouch-format",
    due: "vouch-due",
    backlog: "vouch-backlog",
    key: "vouch-key",
    noValue: "vouch-no-value",
    uncountedRetries: "vouch-excuses",
    uncountedSince: "vouch-excused-since",
    runs: "vouch-runs",
    turn: "vouch-turn",
    checked: "vouch-checked",
    cancelling: "vouch-cancelling",
    trigger: "vouch-trigger",
    ends: "vouch-ends"
  };
  STACK_HEADER = `${CONNECT_PREFIX}exception.stacktrace`;
  RERUN_HEADER = `${CONNECT_PREFIX}vouch-rerun`;
  RENEWAL_HEADER = `${CONNECT_PREFIX}vouch-renewal`;
  RETRYING_SINCE_HEADER = `${CONNECT_PREFIX}vouch-retrying-since`;
  MOVED_HEADER = `${CONNECT_PREFIX}vouch-moved`;
  WAITING_SINCE_HEADER = `${CONNECT_PREFIX}vouch-waiting-since`;
  OWN_HEADERS = new Set(Object.values(DeadLetterHeader));
  REASONS = {
    attempts: "every attempt failed",
    invalid: "its record has no usable task id or payload, and its handler was not started",
    "failed-for-good": "its handler said that no attempt can succeed",
    poison: "its runs took their process down, or did not end when they were told to, or an operator aborted one",
    unknown: "nobody can say whether it ran",
    conflict: "its task id was executed with another payload"
  };
});

// src/core/protocol/outcomes.ts
var JournalOutcome, DedupClass, CLASSES, CLASS_OF, NAMES, MOVES;
var init_outcomes = __esm(() => {
  JournalOutcome = {
    executed: 1,
    checked: 2,
    duplicate: 3,
    dropped: 4,
    dead: 5,
    deadUnclear: 6,
    parked: 7,
    conflict: 8,
    executedElsewhere: 9,
    failedElsewhere: 10,
    unclearElsewhere: 11,
    invalid: 12,
    failedForGood: 13,
    poison: 14,
    postponed: 15,
    postponedUnclear: 16,
    hanging: 17,
    hangEnded: 18,
    passedBy: 19,
    decided: 20,
    happened: 21,
    notHappened: 22,
    dismissed: 23,
    stale: 24,
    cancelling: 25,
    cancelled: 26,
    tooLate: 27,
    filtered: 28,
    rescheduled: 29,
    doubtKept: 30
  };
  DedupClass = {
    failed: 1,
    unknown: 2,
    executed: 3
  };
  CLASSES = {
    executed: DedupClass.executed,
    checked: DedupClass.executed,
    duplicate: DedupClass.executed,
    dropped: DedupClass.unknown,
    dead: DedupClass.failed,
    deadUnclear: DedupClass.unknown,
    parked: DedupClass.unknown,
    conflict: DedupClass.failed,
    executedElsewhere: DedupClass.executed,
    failedElsewhere: DedupClass.failed,
    unclearElsewhere: DedupClass.unknown,
    invalid: DedupClass.failed,
    failedForGood: DedupClass.failed,
    poison: DedupClass.unknown,
    postponed: DedupClass.failed,
    postponedUnclear: DedupClass.unknown,
    hanging: DedupClass.unknown,
    hangEnded: DedupClass.unknown,
    passedBy: DedupClass.failed,
    filtered: DedupClass.failed,
    decided: DedupClass.failed,
    happened: DedupClass.executed,
    dismissed: DedupClass.failed,
    stale: DedupClass.failed,
    tooLate: DedupClass.failed,
    notHappened: DedupClass.unknown,
    cancelling: DedupClass.unknown,
    cancelled: DedupClass.unknown,
    rescheduled: DedupClass.unknown,
    doubtKept: DedupClass.unknown
  };
  CLASS_OF = new Uint8Array(256);
  for (const [name, outcomeClass] of Object.entries(CLASSES))
    CLASS_OF[JournalOutcome[name]] = outcomeClass;
  NAMES = new Map(Object.entries(JournalOutcome).map(([name, end]) => [end, name]));
  MOVES = {
    [JournalOutcome.dead]: { to: "dead" },
    [JournalOutcome.deadUnclear]: { to: "dead" },
    [JournalOutcome.invalid]: { to: "dead", reason: "invalid" },
    [JournalOutcome.failedForGood]: { to: "dead", reason: "failed-for-good" },
    [JournalOutcome.parked]: { to: "parked", reason: "unknown" },
    [JournalOutcome.poison]: { to: "parked", reason: "poison" },
    [JournalOutcome.conflict]: { to: "parked", reason: "conflict" },
    [JournalOutcome.postponed]: { to: "later", reason: "later" },
    [JournalOutcome.postponedUnclear]: { to: "later", reason: "later-unclear" },
    [JournalOutcome.hanging]: { to: "later", reason: "hangs" },
    [JournalOutcome.hangEnded]: { to: "later" }
  };
});

// src/core/protocol/decisions.ts
function isRerun(action) {
  return action === "rerun" || action === "rerun-did-not-happen";
}
function carriesTask(action) {
  return isRerun(action) || action === "reschedule";
}
function parseDecision(value) {
  const given = value ?? {};
  const { id, action, by, why, answers, since } = given;
  if (typeof id !== "string" || typeof by !== "string" || !ACTIONS.includes(action) || !isCount(since) || since >= 2 ** 47)
    return null;
  if (!Array.isArray(answers) || answers.length !== 2 || !answers.every(isCount) || answers[0] > 65535)
    return null;
  const decision = typeof why === "string" ? { id, action, by, why, answers, since } : { id, action, by, answers, since };
  for (const flag of FLAGS)
    if (given[flag] === true)
      decision[flag] = true;
  return decision;
}
function isCount(value) {
  return Number.isSafeInteger(value) && value >= 0;
}
var ACTIONS, ASKED_ACTIONS, FLAGS;
var init_decisions = __esm(() => {
  init_identity();
  init_outcomes();
  ACTIONS = [
    "rerun",
    "rerun-did-not-happen",
    "happened",
    "did-not-happen",
    "dismiss",
    "cancel",
    "reschedule"
  ];
  ASKED_ACTIONS = [...ACTIONS, "unchecked-cancel", "checked-cancel"];
  FLAGS = ["isMark", "isCheckable", "foundEffect", "isForced", "closesDead"];
});

// src/core/protocol/runs.ts
function unpackRuns([count = 0, checkedNotExecuted = 0, checkedUnknown = 0]) {
  return { count, checkedNotExecuted, checkedUnknown };
}
var init_runs = () => {};

// src/tasks/records/decision-key.ts
function parseDecisionKey(key, group) {
  if (key?.at(-1) !== CLOSING_BRACE)
    return null;
  const text = toReadableText(key);
  const start = `${group} decision `;
  return text.startsWith(start) ? parseDecision(parseObjectOrEmpty(text.slice(start.length))) : null;
}
var CLOSING_BRACE = 125;
var init_decision_key = __esm(() => {
  init_decisions();
  init_utf8();
  init_values();
});

// src/tasks/records/redrive.ts
function parseRedriveHeaders(headers, topic) {
  if (!Object.keys(headers).some(hasVouchPrefix))
    return null;
  const text = (name) => readHeaderText(headers, name);
  const taskId = findHeader(headers, DeadLetterHeader.taskId);
  const group = text(DeadLetterHeader.group);
  const decision = text(DeadLetterHeader.decision);
  const named = text(DeadLetterHeader.origin);
  if (taskId === undefined && group + decision + named === "")
    return null;
  const originText = POSITION.test(named) ? named : POSITION.exec(CONNECT_ORIGIN.map(text).join(":"))?.[0];
  const origin = parsePosition(originText ?? DEFAULT_ID.exec(text(DeadLetterHeader.taskId))?.slice(1).join("") ?? "", topic);
  if (origin === null && originText !== undefined)
    return null;
  const parkedAt = parseAnyPosition(text(DeadLetterHeader.parkedAt), topic) ?? origin;
  const dedupEpoch = text(DeadLetterHeader.dedupEpoch);
  const reason = text(DeadLetterHeader.reason);
  return {
    taskId,
    origin,
    parkedAt,
    group,
    dedupEpoch,
    firstEpoch: text(DeadLetterHeader.firstEpoch),
    reason,
    decision
  };
}
function parsePosition(text, topic) {
  const position = parseAnyPosition(text, topic);
  return position !== null && position[0] < LATER_FROM ? position : null;
}
function parseAnyPosition(text, topic) {
  const match = POSITION.exec(text);
  if (match === null || Number(match[2]) >= LATER_FROM)
    return null;
  return [(match[1] === topic ? 0 : LATER_FROM) + Number(match[2]), Number(match[3])];
}
function headersForUserCode(record, topic) {
  if (isPlainRecord(record))
    return ownHeaders(record);
  const { [PARENT_HEADER]: _, [GENERATED_ID_HEADER]: _id, [BYPASSED_HEADER]: _by, ...headers } = ownHeaders(record);
  if (parseRedriveHeaders(headers, topic) === null)
    return headers;
  return Object.fromEntries(Object.entries(headers).filter(([name]) => !HIDDEN.has(name.toLowerCase())));
}
var CONNECT_ORIGIN, POSITION, DEFAULT_ID, MAY_HAVE_RUN_REASONS, HIDDEN;
var init_redrive = __esm(() => {
  init_own_record();
  init_identity();
  init_headers2();
  init_generated_id();
  init_dead_letter();
  CONNECT_ORIGIN = ["topic", "partition", "offset"].map((name) => CONNECT_PREFIX + name);
  POSITION = /^(.+):(\d{1,5}):(\d{1,15})$/;
  DEFAULT_ID = /^([^@]+)@[^:]+(:\d+:\d+)$/;
  MAY_HAVE_RUN_REASONS = new Set([
    "unknown",
    "poison",
    "maybe-duplicate",
    "later-unclear",
    "hangs"
  ]);
  HIDDEN = new Set([
    DeadLetterHeader.taskId,
    DeadLetterHeader.origin,
    DeadLetterHeader.group,
    DeadLetterHeader.decision,
    DeadLetterHeader.overruled,
    DeadLetterHeader.parkedAt,
    DeadLetterHeader.laterPosition,
    REPLAY_HEADER,
    RERUN_HEADER,
    STACK_HEADER
  ]);
});

// src/tasks/records/later.ts
function parseTime(text) {
  if (MILLISECONDS.test(text))
    return Number(text);
  return /^\s*[+-]/.test(text) ? Number.NaN : parseZonedTime(text);
}
function parseRunAt(record) {
  const bytes = isPlainRecord(record) ? undefined : findHeader(record.headers, RUN_AT);
  return bytes === undefined ? 0 : parseTime(withoutByteOrderMark(toReadableText(bytes)));
}
function parseRuns(headers) {
  const text = readHeaderText(headers, DeadLetterHeader.runs);
  if (!/^\d{1,9}(,\d{1,9})+$/.test(text))
    return null;
  const numbers = text.split(",").map(Number);
  const [, , , aborted = 0, , afterUnknown = 0, suspicious = 0, requeues = 0] = numbers;
  return {
    ...unpackRuns(numbers),
    ...aborted > 0 && { aborted },
    ...afterUnknown > 0 && { afterUnknown },
    ...suspicious > 0 && { suspicious },
    ...requeues > 0 && { requeues }
  };
}
function parseDueTime(record, group) {
  if (peekHeaderText(record, DeadLetterHeader.group) !== group || record.value === null)
    return null;
  const version = Number(peekHeaderText(record, DeadLetterHeader.format));
  if (version > LATER_VERSION)
    throw new NewerFormatError("the record of a delayed task", version, LATER_VERSION);
  const at = parseTime(peekHeaderText(record, DeadLetterHeader.due));
  return Number.isNaN(at) ? null : at;
}
function parseCountHeader(headers, name) {
  const text = readHeaderText(headers, name);
  return /^\d{1,15}$/.test(text) ? Number(text) : null;
}

class DueRecord {
  offset;
  headers;
  laterHeaders;
  timestampMs;
  dueAtMs;
  origin;
  decision;
  rescheduledAt;
  #record;
  constructor(record, [partition, offset], dueAtMs, decision) {
    this.decision = decision;
    this.dueAtMs = dueAtMs;
    this.#record = record;
    this.offset = record.offset;
    this.headers = hasUserHeaders(record) ? Object.fromEntries(restoreUserHeaders(Object.entries(record.headers))) : {};
    this.laterHeaders = record.headers;
    this.timestampMs = Number(readHeaderText(record.headers, DeadLetterHeader.timestamp) || record.timestampMs);
    this.origin = { partition, offset };
  }
  static of(record, topic, group, partition = 0) {
    const decision = record.value === null ? null : parseDecisionKey(record.key, group);
    const isCheckable = decision?.isCheckable === true;
    if (decision !== null && !carriesTask(decision.action) && !isCheckable)
      return new DueRecord(record, decision.answers, 0, decision);
    const dueAtMs = isCheckable ? 0 : parseDueTime(record, group);
    if (dueAtMs === null)
      return null;
    const origin = parsePosition(readHeaderText(record.headers, DeadLetterHeader.origin), topic);
    if (origin === null)
      return null;
    const due = new DueRecord(record, origin, dueAtMs, decision);
    due.rescheduledAt = decision?.action === "reschedule" ? `${formatPartition(topic, partition)}:${record.offset}` : readHeaderText(record.headers, DeadLetterHeader.rescheduled) || undefined;
    return due;
  }
  originalPosition(topic) {
    const { partition, offset } = this.origin;
    return parseAnyPosition(readHeaderText(this.laterHeaders, DeadLetterHeader.rescheduled), topic) ?? [partition, offset];
  }
  get isRescheduled() {
    return this.rescheduledAt !== undefined && this.dueAtMs === parseRunAt(this);
  }
  get key() {
    return findHeader(this.laterHeaders, DeadLetterHeader.key) ?? null;
  }
  get value() {
    return findHeader(this.laterHeaders, DeadLetterHeader.noValue) === undefined ? this.#record.value : null;
  }
  get laterKey() {
    return this.#record.key;
  }
  get dedupEpoch() {
    return parseCountHeader(this.laterHeaders, DeadLetterHeader.dedupEpoch) ?? 0;
  }
  get renewal() {
    return parseCountHeader(this.laterHeaders, RENEWAL_HEADER) ?? undefined;
  }
  get attempts() {
    return Number(readHeaderText(this.laterHeaders, DeadLetterHeader.attempts)) || 0;
  }
  get runs() {
    return parseRuns(this.laterHeaders);
  }
  uncountedRetriesAt(nowMs) {
    const count = parseCountHeader(this.laterHeaders, DeadLetterHeader.uncountedRetries);
    if (count === null)
      return null;
    const sinceMs = parseTime(readHeaderText(this.laterHeaders, DeadLetterHeader.uncountedSince));
    if (Number.isNaN(sinceMs))
      return null;
    return { count, agoMs: Math.max(0, nowMs - sinceMs) };
  }
  get error() {
    const text = (name) => readHeaderText(this.laterHeaders, name);
    return parseTaskError(text(DeadLetterHeader.error), text(DeadLetterHeader.cause), text(STACK_HEADER));
  }
  headerList() {
    return restoreUserHeaders(listHeaders(this.#record));
  }
}
function restoreUserHeaders(headers) {
  return headers.filter(([name]) => !isBookkeepingHeader(name)).map(([name, value]) => [name.startsWith(KEPT_PREFIX) ? name.slice(KEPT_PREFIX.length) : name, value]);
}
var LATER_VERSION = 1, KEPT_PREFIX = "vouch-kept-", MILLISECONDS, hasUserHeaders;
var init_later = __esm(() => {
  init_decisions();
  init_runs();
  init_identity();
  init_iso_time();
  init_utf8();
  init_errors();
  init_task_log();
  init_decision_key();
  init_headers2();
  init_dead_letter();
  init_redrive();
  MILLISECONDS = /^\d{12,14}$/;
  hasUserHeaders = memoizeByHeaderNames((names) => !names.every(isBookkeepingHeader));
});

// src/tasks/records/bypass.ts
function storedOffset(originOffset) {
  const offset = originOffset - BYPASS_OFFSETS_FROM;
  return offset >= 0 && offset < OFFSET_COUNT ? offset : originOffset;
}
var BYPASS_OFFSETS_FROM = 700000000000000, OFFSET_COUNT = 100000000000000;
var init_bypass = __esm(() => {
  init_task_log();
  init_dead_letter();
  init_headers2();
  init_later();
});

// src/tasks/records/replay-id.ts
function parseReplayId(id) {
  const at = id.lastIndexOf(MARK);
  const match = at > 0 ? SUFFIX.exec(id.slice(at)) : null;
  if (match === null)
    return { firstId: id, agains: 0, replays: 0 };
  return { firstId: id.slice(0, at), agains: Number(match[1] ?? 0), replays: Number(match[2] ?? 0) };
}
function formatReplayId({ firstId, agains, replays }) {
  const suffix = (agains > 0 ? `-again-${agains}` : "") + (replays > 0 ? `-replay-${replays}` : "");
  return suffix === "" ? firstId : firstId + MARK + suffix;
}
function isReplayId(id) {
  return id.includes(MARK) && parseReplayId(id).firstId !== id;
}
function effectIdOf(id) {
  return formatReplayId({ ...parseReplayId(id), replays: 0 });
}
function mapFirstId(id, change) {
  const name = parseReplayId(id);
  return formatReplayId({ ...name, firstId: change(name.firstId) });
}
var MARK = "~vouch", SUFFIX;
var init_replay_id = __esm(() => {
  SUFFIX = /^~vouch(?=-)(?:-again-([1-9]\d{0,5}))?(?:-replay-([1-9]\d{0,5}))?$/;
});

// src/tasks/records/replay.ts
function readReplay(record, topic) {
  if (isPlainRecord(record))
    return null;
  const text = (name) => readHeaderText(record.headers, name);
  const ownId = text(DeadLetterHeader.taskId);
  if (!isReplayId(ownId) || !text(DeadLetterHeader.origin).startsWith(`${topic}:`))
    return null;
  const { id, offset, followUps } = parseObjectOrEmpty(text(REPLAY_HEADER));
  if (typeof id !== "string" || typeof offset !== "number")
    return null;
  const effectId = mapFirstId(effectIdOf(ownId), () => id);
  return { id, offset, effectId, ...parseReplayId(ownId).replays > 0 && { followUps: parseFollowUps(followUps) } };
}
function parseFollowUps(value) {
  const { ids, unlistedSinceMs, hasLostNotes } = isObject(value) ? value : {};
  if (!isObject(ids) || !Object.values(ids).every(Array.isArray))
    return { ids: {}, unlistedSinceMs: 0, hasLostNotes: true };
  return {
    ids,
    ...typeof unlistedSinceMs === "number" && { unlistedSinceMs },
    hasLostNotes: hasLostNotes === true
  };
}
var init_replay = __esm(() => {
  init_values();
  init_bypass();
  init_dead_letter();
  init_headers2();
  init_later();
  init_replay_id();
});
// src/tasks/records/tick.ts
function tickId(name, tickMs) {
  return `${name}:${tickTimeText(tickMs)}`;
}
function tickTimeText(tickMs) {
  return new Date(tickMs).toISOString().replace(".000Z", "Z");
}
function syntheticOriginal({ name, key, valueBase64 }, tickMs, trigger) {
  const digest = import_node_crypto8.createHash("sha256").update(tickId(name, tickMs) + (trigger?.at ?? "")).digest();
  return {
    offset: TICK_OFFSETS_FROM + digest.readUIntBE(0, 6) % TICK_OFFSET_COUNT,
    timestampMs: tickMs,
    key: key === null ? null : Buffer.from(key),
    value: Buffer.from(valueBase64, "base64"),
    headers: { [SCHEDULE_HEADER]: Buffer.from(name) },
    ...trigger && { laterHeaders: { [DeadLetterHeader.trigger]: Buffer.from(JSON.stringify(trigger)) } }
  };
}
function undecodableTicks({ schedules = [], decode, decodedBy }) {
  if (decodedBy === "decode")
    return [];
  return schedules.flatMap((schedule) => {
    try {
      const payload = decode(syntheticOriginal(schedule, 0));
      if (isThenable(payload))
        payload.then(undefined, () => {
          return;
        });
      return [];
    } catch (thrown) {
      return `schedules.${schedule.name}.payload: a tick could not run: ${describeError(thrown)}`;
    }
  });
}
function isTickOffset(offset) {
  return offset >= TICK_OFFSETS_FROM;
}
function isTick(record, topic) {
  if (isTickOffset(record.origin?.offset ?? record.offset))
    return true;
  return !isPlainRecord(record) && isTickOffset(parseRedriveHeaders(record.headers, topic)?.origin?.[1] ?? 0);
}
var import_node_crypto8, SCHEDULE_HEADER = "vouch-schedule", TICK_OFFSETS_FROM = 900000000000000, TICK_OFFSET_COUNT = 100000000000000;
var init_tick = __esm(() => {
  import_node_crypto8 = require("node:crypto");
  init_values();
  init_errors();
  init_settled();
  init_headers2();
  init_later();
  init_dead_letter();
  init_redrive();
});

// src/tasks/decoding/filter.ts
function wrapFilter(filter, topic) {
  return (record) => {
    if (isTick(record, topic))
      return true;
    try {
      const own = ownRecord(record, headersForUserCode(record, topic));
      const offset = (readReplay(record, topic) ?? record.origin)?.offset;
      const answer = filter(offset === undefined ? own : { ...own, offset: storedOffset(offset) });
      return typeof answer === "boolean" ? answer : `filter returned ${describeWrongAnswer(answer)}, expected true or false`;
    } catch (thrown) {
      return `filter threw: ${describeError(thrown)}`;
    }
  };
}
function describeWrongAnswer(answer) {
  if (answer === undefined || answer === null)
    return String(answer);
  if (!isThenable(answer))
    return `a value of type ${typeof answer}`;
  answer.then(undefined, () => {
    return;
  });
  return "a promise";
}
var NO_LONGER_PASSES_FILTER = "it became a task earlier, and filter now returns false for it";
var init_filter = __esm(() => {
  init_own_record();
  init_errors();
  init_settled();
  init_bypass();
  init_redrive();
  init_replay();
  init_tick();
});

// src/tasks/records/damaged-id.ts
function findDamageInGivenId(id) {
  return id.includes("[") && OBJECT.test(id) ? MISSING : null;
}
function mayLackValue(id) {
  return (id.endsWith("ned") || id.endsWith("ull") || id.endsWith("NaN")) && WORD_AND_NOTHING.test(id);
}
function findDamageInComputedId(id, record) {
  if (!SUSPECT.test(id) && !hasLongNumber(id))
    return null;
  return findDamageInGivenId(id) ?? findMissingPart(id, record) ?? findRoundedNumber(id, record) ?? findReplacedBytes(id, record);
}
function hasLongNumber(id) {
  let run = 0;
  for (let at = 0;at < id.length && run <= EXACT_DIGITS; at++) {
    const code = id.charCodeAt(at);
    run = code >= 48 && code <= 57 || code === 46 ? run + 1 : 0;
  }
  return run > EXACT_DIGITS;
}
function findMissingPart(id, record) {
  const words = FIXED_TEXT_ONLY.test(id) || mayLackValue(id) ? [id] : id.match(MISSING_WORDS);
  if (words === null)
    return null;
  const parts = recordParts(record).map((part) => part.toString("latin1"));
  const isMadeUp = (word) => !parts.some((part) => occursIn(part, word));
  return words.some((word) => isMadeUp(word) && !(word === "NaN" && mayBeBase64(id))) ? MISSING : null;
}
function occursIn(part, word) {
  const text = RegExp.escape(word);
  if (!/[a-z]/i.test(word))
    return new RegExp(`^${text}$|[:,[]\\s*"${text}"`).test(part);
  const end = /[a-z]$/i.test(word) ? "(?![A-Za-z])" : "(?![A-Za-z\\d])";
  return new RegExp(`(?<![A-Za-z])${text}${end}`, word === word.toLowerCase() ? "i" : "").test(part);
}
function mayBeBase64(id) {
  const rest = id.replaceAll("NaN", "");
  return id.length >= 16 && /[a-z]/.test(rest) && /[A-Z]/.test(rest.slice(1));
}
function findRoundedNumber(id, record) {
  for (const printed of id.match(LONG_NUMBERS) ?? []) {
    const value = Number(printed);
    if (!isLossyPrint(printed, value))
      continue;
    const alike = recordParts(record).flatMap((part) => part.toString("latin1").match(LONG_NUMBERS) ?? []).filter((source) => Number(source) === value);
    if (alike.length > 0 && alike.every((source) => significantDigits(source) !== significantDigits(printed)))
      return `was made from ${alike[0]}, which a number cannot hold exactly; read these digits as a text`;
  }
  return null;
}
function isLossyPrint(printed, value) {
  if (!Number.isFinite(value) || Number.isSafeInteger(value))
    return false;
  return printed === String(value) || Number.isInteger(value) && printed === String(BigInt(value));
}
function significantDigits(number) {
  return number.replaceAll(/e.*|\./g, "").replaceAll(/^0+|0+$/g, "");
}
function findReplacedBytes(id, record) {
  if (!id.includes(REPLACEMENT))
    return null;
  const hasIt = (part) => import_node_buffer2.isUtf8(part) && /\ufffd|\\ufffd/i.test(part.toString());
  if (recordParts(record).some(hasIt))
    return null;
  return "was made from bytes that are not UTF-8; return the bytes, or decode them with their own encoding";
}
function recordParts({ key, value, headers }) {
  return [key, value, ...Object.values(headers)].flatMap((bytes) => bytes === null ? [] : [Buffer.from(bytes)]);
}
var import_node_buffer2, MISSING = "was made from a missing value", WORD_AND_NOTHING, OBJECT, MISSING_WORDS, FIXED_TEXT_ONLY, SUSPECT, EXACT_DIGITS = 15, LONG_NUMBERS;
var init_damaged_id = __esm(() => {
  import_node_buffer2 = require("node:buffer");
  init_utf8();
  WORD_AND_NOTHING = /^(?:[A-Z]?[a-z]*|[A-Z]*)[-_:/.#| ](?:undefined|null|NaN)$/;
  OBJECT = /\[object [A-Z]\w*\]/;
  MISSING_WORDS = /(?<![A-Za-z])(?:undefined|NaN|Invalid Date)(?![A-Za-z])/g;
  FIXED_TEXT_ONLY = /^(?:[a-z]+[-_:/|])+null$|^[a-z]{0,10}[-:/|]+$/;
  SUSPECT = /undefined|null|[NI[+\ufffd]|[-:/|]$/;
  LONG_NUMBERS = /\d[\d.]{15,}(?:e\+\d+)?|\d(?:\.\d+)?e\+\d+/g;
});

// src/tasks/definition/task-type.ts
function isUserDefined({ failuresOf }) {
  return failuresOf === undefined;
}
function guessesFromErrors({ check, onError }) {
  return check === null && onError !== "unknown";
}

class TaskIdProblem {
  message;
  constructor(message) {
    this.message = message;
  }
}

// src/tasks/records/task-id.ts
function boundedTaskId(id) {
  if (!id.isWellFormed())
    return computeDigest(UNITS_DIGEST, Buffer.from(id, "utf16le"));
  const isPlain = !isDigest(id) && !id.includes("\x00");
  if (isPlain && id.length * 3 <= TASK_ID_BYTES_MAX)
    return id;
  if (hasOneReplaySuffix(id))
    return mapFirstId(id, (first) => DIGEST.test(first) ? first : boundedTaskId(first));
  const bytes = encoder.encode(id);
  return isPlain && bytes.length <= TASK_ID_BYTES_MAX ? id : computeDigest(BYTES_DIGEST, bytes);
}
function hasOneReplaySuffix(id) {
  return isReplayId(id) && !isReplayId(parseReplayId(id).firstId);
}
function defaultIdPrefix(topic, identity) {
  return `${topic}@${identity}:`;
}
function isDigest(id) {
  return id.startsWith(BYTES_DIGEST) || id.startsWith(UNITS_DIGEST);
}
function computeDigest(prefix, bytes) {
  return prefix + import_node_crypto9.createHash("sha256").update(bytes).digest("hex");
}
function fromText(text, where, findDamage) {
  const wrong = text.length <= NO_ID_LENGTH_MAX && NO_IDS.has(text) ? "names no task" : findDamage(text);
  if (wrong === null)
    return boundedTaskId(text);
  return new TaskIdProblem(`${where} is ${JSON.stringify(text.slice(0, TASK_ID_BYTES_MAX))}, which ${wrong}`);
}
function fromBytes(bytes, where, findDamage = findDamageInGivenId) {
  const text = decodeUtf8Strictly(bytes);
  return text === null ? computeDigest(BYTES_DIGEST, bytes) : fromText(text, where, findDamage);
}
function taskIdReader(rule, topic) {
  const read = ruleReader(rule);
  return (record) => (isPlainRecord(record) ? null : readCarriedId(record, topic)) ?? read(record);
}
function readCarriedId(record, topic) {
  const id = record.laterHeaders ? findHeader(record.laterHeaders, DeadLetterHeader.taskId) : parseRedriveHeaders(record.headers, topic)?.taskId;
  if (id === undefined)
    return null;
  const text = toReadableText(id);
  return DIGEST.test(text) ? text : fromBytes(id, `the header ${DeadLetterHeader.taskId}`, () => null);
}
function ruleReader(rule) {
  if (rule === undefined)
    return headerIdReader(DEFAULT_HEADER);
  if (rule === "key") {
    return ({ key }) => key === null ? new TaskIdProblem("the record has no key") : fromBytes(key, "the key");
  }
  if (typeof rule === "function")
    return (record) => fromFunction(rule, record);
  const read = headerIdReader(rule.header);
  return (record) => read(record) ?? new TaskIdProblem(`the record has no header ${rule.header}`);
}
function headerIdReader(header) {
  const where = `the header ${header}`;
  const findHeaderIndex = memoizeByHeaderNames((names) => names.some((name) => isSameName(name, header)) ? names.lastIndexOf(header) : null);
  return (record) => {
    const index = findHeaderIndex(record);
    if (index === null)
      return null;
    const text = index < 0 ? null : record.asciiHeader?.(index) ?? null;
    return text === null ? fromBytes(findHeader(record.headers, header), where) : fromText(text, where, findDamageInGivenId);
  };
}
function fromFunction(rule, record) {
  const where = "the id that taskId returned";
  try {
    const id = rule(ownRecord(record));
    if (id === null)
      return null;
    if (typeof id === "number" && Math.abs(id) > Number.MAX_SAFE_INTEGER)
      return new TaskIdProblem(`${where} is ${id}, which is too large to be exact; read its digits as a text`);
    if (typeof id === "string" || typeof id === "number" || typeof id === "bigint")
      return fromText(String(id), where, (text) => findDamageInComputedId(text, record));
    if (id instanceof Uint8Array)
      return fromBytes(id, where);
    const came = id === undefined ? "undefined" : id instanceof Promise ? "a promise" : `a value of type ${typeof id}`;
    return new TaskIdProblem(`taskId returned ${came}, expected a text, a number or bytes`);
  } catch (thrown) {
    return new TaskIdProblem(`taskId threw: ${describeError(thrown)}`);
  }
}
var import_node_crypto9, TASK_ID_BYTES_MAX = 256, DEFAULT_HEADER = "task-id", BYTES_DIGEST = "sha256:", UNITS_DIGEST = "sha256-utf16:", DIGEST, encoder, NO_ID_WARNING, NO_KEY_WARNING, LACKING_ID_WARNING, NO_IDS, NO_ID_LENGTH_MAX;
var init_task_id = __esm(() => {
  import_node_crypto9 = require("node:crypto");
  init_errors();
  init_utf8();
  init_damaged_id();
  init_headers2();
  init_dead_letter();
  init_own_record();
  init_redrive();
  init_replay_id();
  DIGEST = /^sha256(-utf16)?:[0-9a-f]{64}$/;
  encoder = new TextEncoder;
  NO_ID_WARNING = "taskId returned null for a record. Such records are known by their position, so a task that is produced twice " + "runs twice";
  NO_KEY_WARNING = "a record has no key. Neither order nor limits.perKey holds for records without a key: give send the option key, " + "or vouch produce --key FIELD";
  LACKING_ID_WARNING = 'a task id is one word followed by "undefined", "null" or "NaN". If its producer lacked a value, different tasks ' + "share this id, and only the first of them runs";
  NO_IDS = new Set(["", "undefined", "null", "NaN", "[object Object]"]);
  NO_ID_LENGTH_MAX = Math.max(...[...NO_IDS].map(({ length }) => length));
});

// src/tasks/records/failure-call.ts
function callHeaderName(name) {
  const isActedOn = hasVouchPrefix(name) || isBookkeepingHeader(name) || [RUN_AT, RUN_FIRST, DEFAULT_HEADER].some((each) => isSameName(name, each));
  return isActedOn ? PREFIX + name : name;
}
function readFailureSource({ headers }) {
  const text = (name) => readHeaderText(headers, PREFIX + name) || readHeaderText(headers, name);
  return {
    topic: text(DeadLetterHeader.origin).split(":")[0],
    group: text(DeadLetterHeader.group),
    expectsCall: text(DeadLetterHeader.onFailed) !== ""
  };
}
function readFailedTask(record) {
  const prefix = isFailureCall(record) ? PREFIX : "";
  const text = (name) => readHeaderText(record.headers, prefix + name);
  return { topic: readFailureSource(record).topic, id: text(DeadLetterHeader.taskId) || text(DeadLetterHeader.origin) };
}
function isFailureCall(record) {
  return letterText(record, DeadLetterHeader.origin) !== "";
}
function readFailure(call) {
  const reason = letterText(call, DeadLetterHeader.reason);
  const { [PARENT_HEADER]: _, ...headers } = readFailedRecord(call).headers;
  const { id } = readFailedTask(call);
  return { id, key: call.key, outcome: outcomeOf(reason), error: readError(call), reason, headers };
}
function mayHaveCrashed(call) {
  const reason = letterText(call, DeadLetterHeader.reason);
  return reason === "poison" || reason === "unknown" && letterText(call, DeadLetterHeader.error) === "";
}
function outcomeOf(reason) {
  return DEAD_REASONS.has(reason) ? "dead" : "parked";
}
function readFailedRecord(call) {
  const headers = Object.entries(call.headers).map(([name, value]) => [name.startsWith(PREFIX) ? name.slice(PREFIX.length) : name, value]).filter(([name]) => !isBookkeepingHeader(name));
  return {
    offset: Number(letterText(call, `${CONNECT_PREFIX}offset`)),
    timestampMs: Number(letterText(call, DeadLetterHeader.timestamp)),
    key: ownBytes(call.key),
    value: call.value,
    headers: Object.fromEntries(headers)
  };
}
function readError(call) {
  const text = (name) => letterText(call, name).replaceAll("\x00", "�");
  const reason = text(DeadLetterHeader.reason);
  const thrownName = text(`${CONNECT_PREFIX}exception.class.name`);
  const name = reason === "conflict" ? "Conflict" : thrownName || "Error";
  const message = text(`${CONNECT_PREFIX}exception.message`) || describeReason(reason);
  const cause = text(DeadLetterHeader.cause);
  const stack = text(STACK_HEADER) || `${name}: ${message}`;
  return Object.assign(new Error(message, cause === "" ? {} : { cause }), { name, stack });
}
function letterText({ headers }, name) {
  return readHeaderText(headers, PREFIX + name);
}
var PREFIX = "vouch-failed-", DEAD_REASONS;
var init_failure_call = __esm(() => {
  init_own_record();
  init_dead_letter();
  init_headers2();
  init_replay_id();
  init_task_id();
  DEAD_REASONS = new Set(["attempts", "invalid", "failed-for-good"]);
});

// src/tasks/loading/on-failed.ts
function buildFailureTypes(types, build) {
  const handled = types.filter(({ onFailed }) => onFailed !== undefined);
  const letterTopics = new Set(handled.flatMap(({ deadTopic, parkedTopic }) => [deadTopic, parkedTopic]));
  return [...letterTopics].map((topic) => {
    const sources = handled.filter(({ deadTopic, parkedTopic }) => deadTopic === topic || parkedTopic === topic);
    const execute = (call, context, guard) => callOnFailed(sources, call, context, guard);
    const type = build({
      topic,
      deadTopic: topic + FAILED_CALLS_SUFFIX,
      parkedTopic: topic + FAILED_CALLS_SUFFIX,
      startAt: "latest",
      onUnknown: "execute",
      retry: { delaysMs: CALL_DELAYS_MS },
      effectSettleMs: 0,
      decode: () => {
        return;
      },
      execute
    });
    const failuresOf = sources.map((source) => source.topic);
    const filter = (record) => isCall(record, type.group, failuresOf);
    return { ...type, execute, failuresOf, filter, taskId: taskIdReader(() => null, topic) };
  });
}
function isCall(record, ownGroup, failuresOf) {
  const { topic, group, expectsCall } = readFailureSource(record);
  if (ownGroup !== undefined && group !== ownGroup)
    return false;
  return expectsCall || failuresOf.includes(topic) || record.laterHeaders !== undefined;
}
async function callOnFailed(sources, call, context, guard) {
  const { topic } = readFailureSource(call);
  const source = sources.find((each) => each.topic === topic);
  if (source?.onFailed === undefined) {
    context.log.warn(`expected an onFailed for topic ${topic}, but this node has none; the call waits for another`);
    const waitedMs = Date.now() - call.timestampMs;
    throw new Snooze(Math.min(Math.max(FIRST_DELAY_MS, waitedMs / 4), LONG_DELAY_MS));
  }
  const payload = await readPayload(source, call, context, guard);
  const app = source.app?.value;
  const withApp = new Proxy(context, { get: (_, name) => name === "app" ? app : Reflect.get(context, name) });
  return source.onFailed({ ...readFailure(call), payload }, withApp);
}
async function readPayload(source, call, { signal, isLastAttempt }, guard) {
  const decode = async () => {
    signal.throwIfAborted();
    return Promise.race([rejectOnAbort(signal), source.decode(readFailedRecord(call))]);
  };
  const isSuspect = guard !== undefined && source.decodedBy !== "json" && mayHaveCrashed(call);
  try {
    return await (isSuspect ? guard(`${source.topic}/${readFailedTask(call).id}`, decode) : decode());
  } catch (cause) {
    if (isLastAttempt || !(signal.aborted || isTemporaryFailure(cause)))
      return;
    throw new NothingHappened("the payload of the failed task cannot be decoded yet", { cause });
  }
}
var FAILED_CALLS_SUFFIX = ".failed", FIRST_DELAY_MS = 1000, LONG_DELAY_MS = 600000, CALL_DELAYS_MS;
var init_on_failed = __esm(() => {
  init_outcome_errors();
  init_failure_call();
  init_task_id();
  CALL_DELAYS_MS = [FIRST_DELAY_MS, 4000, 16000, 64000, 256000, ...Array(6).fill(LONG_DELAY_MS)];
});

// src/core/protocol/back-off.ts
function retryDelayMs(delaysMs, failures) {
  return delaysMs[Math.min(failures, delaysMs.length) - 1] ?? 0;
}

// src/tasks/loading/retry.ts
function readRetry(definition) {
  return Object.hasOwn(definition, "retry") ? definition.retry : undefined;
}
function countAttempts({ attempts, delaysMs }) {
  return attempts ?? delaysMs.length + 1;
}
function retryViolations(definition) {
  const retry = readRetry(definition);
  if (retry === undefined)
    return [];
  const found = shapeViolations(retry);
  if (found.length === 0 && definition["order"] !== undefined)
    found.push(...orderViolations(retry));
  return found;
}
function missingRetryViolations(definition) {
  return definition["order"] !== undefined && readRetry(definition) === undefined ? [ORDER_NEEDS_RETRY] : [];
}
function shapeViolations(retry) {
  if (!isObject(retry))
    return [`retry: expected an object like { delaysMs: [1000, 60000] }, got ${shownField(retry)}`];
  const { attempts, delaysMs } = retry;
  const found = unknownKeyViolations("retry: ", retry, ["delaysMs", "attempts"]);
  found.push(...integerViolations("retry.attempts", attempts, 1, ATTEMPTS_MAX));
  if (!Array.isArray(delaysMs))
    return [...found, `retry.delaysMs: expected a list of milliseconds, got ${shownField(delaysMs)}`];
  const lengthMin = attempts === undefined || attempts === 1 ? 0 : 1;
  if (delaysMs.length < lengthMin || delaysMs.length >= ATTEMPTS_MAX)
    return [...found, `retry.delaysMs: expected ${lengthMin} to ${ATTEMPTS_MAX - 1} delays, got ${delaysMs.length}`];
  for (const [i, ms] of delaysMs.entries())
    found.push(...integerViolations(`retry.delaysMs[${i}]`, ms ?? null, 0, DELAY_MAX_MS));
  return found;
}
function orderViolations(retry) {
  let totalMs = 0;
  for (let failures = 1;failures < countAttempts(retry); failures++)
    totalMs += retryDelayMs(retry.delaysMs, failures);
  if (totalMs <= DAY_MS2)
    return [];
  return [
    `retry: expected waits of at most ${DAY_MS2} ms (a day) in all beside order, got ${totalMs}; ` + "a task that waits holds up its key, and in the end its partition"
  ];
}
function resolveRetry(definition) {
  const retry = readRetry(definition) ?? DEFAULT_RETRY;
  return { attemptsMax: countAttempts(retry), retryDelaysMs: [...retry.delaysMs] };
}
var ATTEMPTS_MAX = 255, DAY_MS2 = 86400000, DELAY_MAX_MS, DEFAULT_RETRY, ORDER_NEEDS_RETRY;
var init_retry = __esm(() => {
  init_violations();
  init_values();
  DELAY_MAX_MS = 30 * DAY_MS2;
  DEFAULT_RETRY = { attempts: 30, delaysMs: [1000, 1e4, 60000, 300000] };
  ORDER_NEEDS_RETRY = "retry: expected one beside order, got none. A failing task holds up its key, and in the end all keys of its " + "partition, until its last attempt: over two hours with the default. After that it is dead, and the next task of " + "its key runs. Choose how long to wait, as in retry: { attempts: 10, delaysMs: [1000, 10000, 60000] } for 7 minutes";
});

// src/tasks/decoding/schema.ts
function isStandardSchema(given) {
  const standard = given?.["~standard"];
  return standard?.version === 1 && typeof standard.validate === "function";
}
function withSchema(decode, schema) {
  const standard = schema["~standard"];
  const validate = (value) => {
    const result = standard.validate(value);
    return isThenable(result) ? Promise.resolve(result).then(unwrapResult) : unwrapResult(result);
  };
  return (record) => {
    const value = decode(record);
    return isThenable(value) ? Promise.resolve(value).then(validate) : validate(value);
  };
}
function unwrapResult(result) {
  if (result?.issues)
    throw new SchemaMismatch(describeIssues(result.issues));
  if (typeof result === "object" && result !== null && "value" in result)
    return result.value;
  throw new TypeError("the schema's validate returned neither { value } nor { issues }");
}
function describeIssues(issues) {
  if (issues.length === 0)
    return "it names no issue";
  let text = issueText(issues[0]);
  for (let i = 1;i < issues.length; i++) {
    const longer = `${text}; ${issueText(issues[i])}`;
    if (longer.length > ISSUES_LENGTH_MAX)
      return `${text}; and ${issues.length - i} more`;
    text = longer;
  }
  return text;
}
function issueText({ path, message }) {
  let fieldPath = "payload";
  for (let i = 0;i < Math.min(path?.length ?? 0, PATH_KEYS_MAX); i++)
    fieldPath += stepText(path[i]);
  return `${cut(fieldPath, PATH_LENGTH_MAX)}: ${cut(String(message), MESSAGE_LENGTH_MAX2)}`;
}
function stepText(step) {
  const key = typeof step === "object" ? step.key : step;
  if (typeof key !== "string")
    return `[${String(key)}]`;
  const name = key.slice(0, PATH_LENGTH_MAX);
  return PLAIN_KEY.test(name) ? `.${name}` : `[${JSON.stringify(name)}]`;
}
function cut(text, lengthMax) {
  return text.length <= lengthMax ? text : `${text.slice(0, lengthMax - 3).replace(/[\ud800-\udbff]$/, "")}...`;
}
var PATH_LENGTH_MAX = 120, MESSAGE_LENGTH_MAX2 = 200, ISSUES_LENGTH_MAX = 400, PATH_KEYS_MAX = 64, PLAIN_KEY, SCHEMA_MISMATCH = "SchemaMismatch", SchemaMismatch;
var init_schema = __esm(() => {
  init_settled();
  PLAIN_KEY = /^[\p{L}_$][\p{L}\p{N}_$]*$/u;
  SchemaMismatch = class SchemaMismatch extends Error {
    name = SCHEMA_MISMATCH;
  };
});

// src/tasks/loading/resolve.ts
function resolveTasks(sources, defaults = TASK_DEFAULTS) {
  const violations = [];
  const types = [];
  const relays = [];
  const sourceOfTopic = new Map;
  for (const source of sources) {
    if (source.violation !== undefined) {
      violations.push(`${source.name}: ${source.violation}`);
      continue;
    }
    for (const [where, value] of listDefinitions(source)) {
      const rank = types.length + relays.length;
      if (isObject(value) && START_RELAY in value) {
        relays.push(buildRelayType(value, rank));
        continue;
      }
      const found = definitionViolations(value);
      if (isObject(value) && source.isService !== true)
        found.push(...onErrorViolations(value), ...missingRetryViolations(value));
      if (found.length > 0) {
        violations.push(...found.map((violation) => `${where}: ${violation}`));
        continue;
      }
      const type = buildTaskType(value, defaults, rank);
      violations.push(...undecodableTicks(type).map((violation) => `${where}: ${violation}`));
      const other = sourceOfTopic.get(type.topic);
      if (other !== undefined)
        violations.push(`${where}: topic "${type.topic}" is already defined by ${other}`);
      sourceOfTopic.set(type.topic, where);
      types.push(type);
    }
  }
  violations.push(...types.flatMap((type) => sideTopicViolations(type, sourceOfTopic)));
  const failureTypes = buildFailureTypes(types, (definition) => buildTaskType(definition, defaults, 0)).filter(({ topic }) => !sourceOfTopic.has(topic));
  for (const { topic, failuresOf } of failureTypes)
    sourceOfTopic.set(topic, `onFailed of ${failuresOf.join(", ")}`);
  violations.push(...failureTypes.flatMap((type) => failureTypeViolations(type, sourceOfTopic)));
  types.push(...failureTypes);
  violations.push(...laterTopicViolations(types, sourceOfTopic));
  if (sources.length === 0)
    violations.push("no task module was given");
  if (violations.length === 0 && types.length === 0)
    violations.push("outboxRelay: expected the definitions of its topics too, to check each row, got only the relay");
  const cause = sources.find((source) => source.cause !== undefined)?.cause;
  if (violations.length > 0)
    throw new TaskModuleError(violations, { cause });
  types.sort((a, b) => a.topic < b.topic ? -1 : 1);
  return relays.length === 0 ? types : types.map((type) => ({ ...type, relays }));
}
function failureTypeViolations(type, sourceOfTopic) {
  const where = `${sourceOfTopic.get(type.topic)}: deadTopic and parkedTopic`;
  const lengthMax = SIDE_TOPIC_LENGTH_MAX - FAILED_CALLS_SUFFIX.length;
  return [...topicViolations(where, type.topic, lengthMax), ...sideTopicViolations(type, sourceOfTopic)];
}
function buildRelayType(definition, rank) {
  return {
    start: Reflect.get(definition, START_RELAY),
    app: { definition, rank, value: undefined },
    appViolation: Reflect.get(definition, APP_VIOLATION)
  };
}
function sideTopicViolations(type, sourceOfTopic) {
  return SIDE_TOPIC_KEYS.filter((key) => sourceOfTopic.has(type[key])).map((key) => `${sourceOfTopic.get(type.topic)}: ${key} "${type[key]}" has tasks of its own, in ${sourceOfTopic.get(type[key])}; ` + "choose another topic, or work on that one in a cell of its own" + (key !== "laterTopic" && type.onFailed !== undefined ? ", or move its handler into onFailed" : ""));
}
function laterTopicViolations(types, sourceOfTopic) {
  const isUsedBy = (name, own) => types.some(({ topic, deadTopic, parkedTopic, laterTopic }) => {
    const names = topic === own.topic ? [deadTopic, parkedTopic] : [deadTopic, parkedTopic, laterTopic];
    return names.includes(name);
  });
  return types.filter((type) => isUsedBy(type.laterTopic, type)).map(({ topic, laterTopic }) => `${sourceOfTopic.get(topic)}: laterTopic "${laterTopic}" is used twice: each topic needs one of its own`);
}
function listDefinitions(source) {
  if (!Array.isArray(source.exported))
    return [[source.name, source.exported]];
  if (source.exported.length === 0)
    return [[source.name, undefined]];
  return source.exported.map((value, index) => [`${source.name}[${index}]`, value]);
}
function definitionViolations(definition) {
  if (!isObject(definition))
    return [`expected a task definition (an object with topic, execute and onUnknown), got ${shownField(definition)}`];
  const found = Object.keys(definition).filter((key) => !KEYS2.has(key) && !REMOVED_KEYS.has(key)).map((key) => `unknown key "${key}"; known are ${[...KEYS2].join(", ")}`);
  for (const [key, refusal] of REMOVED_KEYS)
    if (definition[key] !== undefined)
      found.push(`${key}: ${refusal}`);
  found.push(...topicViolations("topic", definition["topic"], TOPIC_LENGTH_MAX));
  for (const key of SIDE_TOPIC_KEYS) {
    const given = definition[key];
    if (given !== undefined)
      found.push(...topicViolations(key, given, SIDE_TOPIC_LENGTH_MAX));
  }
  for (const key of FUNCTIONS) {
    const given = definition[key];
    if (given === undefined && key !== "execute")
      continue;
    if (key === "onFailed" && !Object.hasOwn(definition, key))
      continue;
    if (typeof given !== "function")
      found.push(`${key}: expected a function, got ${shownField(given)}`);
    else
      found.push(...shapeViolations2(key, given));
  }
  if (!ON_UNKNOWN.includes(definition["onUnknown"])) {
    found.push(`onUnknown: expected "execute", "drop" or "park", got ${shownField(definition["onUnknown"])}; ` + "it says what happens to a task of which nobody knows whether it ran, and has no default" + (definition["check"] === undefined && definition["onError"] === undefined ? '. Beside "park" or "drop", write a check or onError too' : ""));
  }
  for (const [key, words] of Object.entries(CHOICES))
    found.push(...choiceViolations(key, definition[key], words));
  for (const key of SWITCHES)
    if (definition[key] !== undefined && typeof definition[key] !== "boolean")
      found.push(`${key}: expected true or false, got ${shownField(definition[key])}`);
  const { schema } = definition;
  if (schema !== undefined && !isStandardSchema(schema))
    found.push(`schema: expected a Standard Schema of version 1, such as z.object({ … }) of zod 3.24 or later, got ${shownField(schema)}`);
  return [
    ...found,
    ...retryViolations(definition),
    ...policyViolations(definition),
    ...scheduleViolations(definition["schedules"]),
    ...taskIdViolations(definition["taskId"]),
    ...Object.entries(NUMBERS).flatMap(([key, range]) => integerViolations(key, definition[key], ...range))
  ];
}
function onErrorViolations({ check, onError, onUnknown }) {
  if (check !== undefined || onError !== undefined || onUnknown !== "park" && onUnknown !== "drop")
    return [];
  return [
    `expected a check or onError beside onUnknown: "${onUnknown}", got neither; onError: "retry" can repeat the ` + 'effect in each attempt, and onError: "unknown" leaves each error but NothingHappened to onUnknown'
  ];
}
function shapeViolations2(key, given) {
  if (given.constructor.name.endsWith("GeneratorFunction"))
    return [`${key}: expected a function, got a generator, which never runs`];
  if (key === "filter" && given.constructor.name === "AsyncFunction")
    return ["filter: expected a function that returns true or false, got an async one; ask servers in execute"];
  if (given.length > 2)
    return [
      `${key}: expected (task, context) => a promise, got a function with ${given.length} parameters; it gets no callback`
    ];
  if (/\.forEach\(\s*async\b/.test(Function.prototype.toString.call(given)))
    return [
      `${key}: forEach does not wait for an async function, so its errors are lost; use "for (const … of …)" with await, or Promise.all`
    ];
  return [];
}
function topicViolations(key, topic, lengthMax) {
  const fine = typeof topic === "string" && /^[A-Za-z0-9._-]+$/.test(topic) && topic !== "." && topic !== "..";
  if (fine && topic.length <= lengthMax)
    return [];
  return [`${key}: expected a name of 1 to ${lengthMax} letters, digits, ".", "_" or "-", got ${shownField(topic)}`];
}
function taskIdViolations(rule) {
  if (typeof rule === "function" && rule.constructor.name === "AsyncFunction")
    return ["taskId: expected a function that returns the id, got an async one"];
  if (rule === undefined || rule === "key" || typeof rule === "function")
    return [];
  const { header, ...others } = fieldsOf(rule);
  if (typeof header === "string" && header !== "" && Object.keys(others).length === 0)
    return [];
  return [`taskId: expected "key", { header: "name" } or a function, got ${shownField(rule)}`];
}
function buildTaskType(definition, defaults, rank) {
  const { schema, topic, coalesce, limits } = definition;
  const hasApp = ["setup", "close"].some((key) => Object.hasOwn(definition, key) && definition[key]);
  const isUsed = { setup: hasApp, onFailed: Object.hasOwn(definition, "onFailed") };
  const decode = definition.decode === undefined ? decodeJson : (record) => definition.decode?.(record);
  return {
    topic: definition.topic,
    group: defaults.kafkaGroupId,
    initialPartitions: definition.initialPartitions,
    allowCompaction: definition.allowCompaction,
    allowExpiry: definition.allowExpiry,
    deadTopic: definition.deadTopic ?? `${definition.topic}.dead`,
    parkedTopic: definition.parkedTopic ?? `${definition.topic}.parked`,
    laterTopic: definition.laterTopic ?? `${definition.topic}.later`,
    onUnknown: definition.onUnknown,
    onError: definition.onError ?? "retry",
    onConflict: definition.onConflict ?? "park",
    startAt: definition.startAt ?? null,
    dedupWindowMs: definition.dedupWindowMs ?? 0,
    order: definition.order,
    limits: copyLimits(coalesce ? { ...limits, perKey: { ...limits?.perKey, concurrency: 1 } } : limits),
    ...coalesce && { coalesce: { gatherMs: coalesce === true ? 0 : coalesce.gatherMs } },
    schedules: resolveSchedules(definition.schedules),
    idRule: definition.taskId,
    taskId: taskIdReader(definition.taskId, definition.topic),
    filter: definition.filter === undefined ? null : wrapFilter((record) => definition.filter?.(record), topic),
    decode: schema === undefined ? decode : withSchema(decode, schema),
    decodedBy: decode !== decodeJson ? "decode" : schema === undefined ? "json" : "schema",
    app: hasApp ? { definition, rank, value: undefined } : undefined,
    ignoredMethods: ["setup", "onFailed"].filter((key) => !isUsed[key] && definition[key] !== undefined),
    appViolation: Reflect.get(definition, APP_VIOLATION),
    execute: (task, context) => definition.execute(task, context),
    check: definition.check === undefined ? null : (task, context) => definition.check?.(task, context),
    onFailed: isUsed.onFailed ? definition.onFailed?.bind(definition) : undefined,
    sendsBeforeEffect: SENDS_BEFORE_EFFECT in definition,
    concurrency: definition.concurrency ?? defaults.concurrency,
    handlerTimeoutMs: definition.handlerTimeoutMs ?? defaults.handlerTimeoutMs,
    abortGraceMs: definition.abortGraceMs ?? defaults.abortGraceMs,
    checkTimeoutMs: definition.checkTimeoutMs ?? defaults.checkTimeoutMs,
    effectSettleMs: definition.effectSettleMs ?? defaults.effectSettleMs ?? (definition.check === undefined ? EFFECT_SETTLE_MS.withoutCheck : EFFECT_SETTLE_MS.withCheck),
    ...resolveRetry(definition)
  };
}
var SENDS_BEFORE_EFFECT, APP_VIOLATION, TASK_DEFAULTS, EFFECT_SETTLE_MS, TOPIC_LENGTH_MAX = 242, SIDE_TOPIC_LENGTH_MAX = 249, SIDE_TOPIC_KEYS, DURATION_MAX_MS = 86400000, DEDUP_WINDOW_MAX_MS, CONCURRENCY_MAX = 1e5, ON_UNKNOWN, CHOICES, FUNCTIONS, NUMBERS, SWITCHES, KEYS2;
var init_resolve = __esm(() => {
  init_errors();
  init_removed_options();
  init_values();
  init_identity();
  init_decode_json();
  init_policies();
  init_relay();
  init_schedules();
  init_violations();
  init_filter();
  init_on_failed();
  init_retry();
  init_schema();
  init_tick();
  init_task_id();
  SENDS_BEFORE_EFFECT = Symbol.for("vouch.sends-before-effect");
  APP_VIOLATION = Symbol.for("vouch.app-violation");
  TASK_DEFAULTS = {
    concurrency: 100,
    handlerTimeoutMs: 60000,
    abortGraceMs: 1000,
    checkTimeoutMs: 1e4,
    effectSettleMs: null
  };
  EFFECT_SETTLE_MS = { withCheck: 30000, withoutCheck: 2000 };
  SIDE_TOPIC_KEYS = ["deadTopic", "parkedTopic", "laterTopic"];
  DEDUP_WINDOW_MAX_MS = 3650 * DURATION_MAX_MS;
  ON_UNKNOWN = ["execute", "drop", "park"];
  CHOICES = {
    onError: ["retry", "unknown"],
    onConflict: ["park", "drop"],
    startAt: ["earliest", "latest", "committed"]
  };
  FUNCTIONS = ["execute", "check", "onFailed", "decode", "filter", "setup", "close"];
  NUMBERS = {
    concurrency: [1, CONCURRENCY_MAX],
    handlerTimeoutMs: [1, DURATION_MAX_MS],
    abortGraceMs: [1, DURATION_MAX_MS],
    checkTimeoutMs: [1, DURATION_MAX_MS],
    effectSettleMs: [0, DURATION_MAX_MS],
    dedupWindowMs: [0, DEDUP_WINDOW_MAX_MS],
    initialPartitions: [1, PARTITIONS_PER_TOPIC_MAX]
  };
  SWITCHES = ["allowCompaction", "allowExpiry"];
  KEYS2 = new Set([
    "topic",
    "taskId",
    "onUnknown",
    ...Object.keys(CHOICES),
    "order",
    "limits",
    "coalesce",
    "retry",
    "schedules",
    ...SWITCHES,
    ...SIDE_TOPIC_KEYS,
    ...FUNCTIONS,
    "schema",
    ...Object.keys(NUMBERS)
  ]);
});

// src/sdk/http/served-topic.ts
function resolveServedTopics(tasks) {
  const types = resolveTasks([{ name: "createHandler(tasks)", exported: tasks, isService: true }]);
  const definitions = [tasks].flat();
  const violations = definitions.flatMap(refusedKeyViolations);
  if (violations.length > 0)
    throw new TaskModuleError(violations);
  return new Map(definitions.map((definition) => {
    const type = types.find(({ topic }) => topic === definition.topic);
    return [type.topic, { definition, type, expected: fingerprintKeys(withoutAdapterDefaults(definition)) }];
  }));
}
function refusedKeyViolations(definition) {
  if (START_RELAY in definition)
    return ["createHandler: only a node can run outboxRelay: move it to the node's module, or run it with startNode"];
  const stated = withoutAdapterDefaults(definition);
  const keys = Object.entries(SERVICE_KEYS).filter(([key, use]) => use === "refused" && isStated(stated, key)).map(([key]) => key);
  if (keys.length === 0)
    return [];
  return [
    `createHandler: topic ${definition.topic}: only a node can apply ${keys.join(", ")}: ` + `move that to the node's httpTasks or flags, ${USE_START_NODE}`
  ];
}
function isStated(definition, key) {
  const value = Reflect.get(definition, key);
  return typeof value === "function" ? Object.hasOwn(definition, key) : value !== undefined;
}
function withoutAdapterDefaults(definition) {
  if (!(SENDS_BEFORE_EFFECT in definition))
    return definition;
  return {
    ...definition,
    check: undefined,
    ...definition.onUnknown === "execute" && { onUnknown: undefined },
    ...definition.effectSettleMs === 0 && { effectSettleMs: undefined }
  };
}
function findDifferingKeys({ expected }, run) {
  if (run.size === 0)
    return [];
  return Object.keys(expected).filter((key) => run.get(key) !== expected[key]);
}
function retriesErrors({ definition }, run) {
  const stated = [definition.onError, run.get("onError")];
  return stated.includes("retry") && !stated.includes("unknown");
}
var USE_START_NODE = "or run this definition with startNode";
var init_served_topic = __esm(() => {
  init_relay();
  init_service_keys();
  init_resolve();
  init_errors();
});

// src/sdk/http/index.ts
var exports_http = {};
__export(exports_http, {
  createHandler: () => createHandler
});
function createHandler(tasks, options) {
  const server = new TaskServer(tasks, options);
  const handle = (request, response) => server.handle(request, response);
  return Object.assign(handle, { ready: server.opened.then(() => {
    return;
  }), close: () => server.close() });
}

class TaskServer {
  opened;
  #topics;
  #warnedOfProgress = new Set;
  #secretHash;
  #log;
  #contextLog;
  #underWay = new Set;
  #id = import_node_crypto10.randomUUID();
  #isClosed = false;
  #lastPostAt = -Infinity;
  constructor(tasks, { secret, logger = console } = {}) {
    if (typeof secret !== "string" || !/^[!-~]+$/.test(secret.trim())) {
      const got = secret === undefined || secret === "" ? "nothing" : "something else";
      throw new ConfigurationError([`createHandler: secret: expected ASCII characters without spaces, got ${got}`]);
    }
    this.#topics = resolveServedTopics(tasks);
    this.#secretHash = sha2562(secret.trim());
    this.#log = logger;
    this.#contextLog = boundedLogger(logger);
    const types = Array.from(this.#topics.values(), ({ type }) => type);
    this.opened = openApps(types, {
      warn: (message) => logger.warn(message),
      onCloseError: (error) => logger.error(error.message, bareError(error))
    });
  }
  handle(request, response) {
    const handled = this.#handle(request, response).finally(() => this.#underWay.delete(handled));
    this.#underWay.add(handled);
    return handled;
  }
  async close() {
    this.#isClosed = true;
    await Promise.allSettled(this.#underWay);
    await this.opened.then((closeApps) => closeApps(), () => {
      return;
    });
    await this.#waitForQuiet();
  }
  async #waitForQuiet() {
    for (let leftMs = QUIET_WAIT_MAX_MS;; ) {
      const waitMs = Math.min(this.#lastPostAt + QUIET_MS - performance.now(), leftMs);
      if (waitMs <= 0)
        return;
      leftMs -= waitMs;
      await import_promises8.setTimeout(waitMs);
      await yieldToEventLoop();
    }
  }
  async #handle(given, reply) {
    const request = given.raw ?? given;
    const response = reply.raw ?? reply;
    reply.hijack?.();
    const controller = new AbortController;
    const hangUp = () => controller.abort(new DOMException("the node has hung up", "AbortError"));
    response.once("close", hangUp);
    if (request.socket.destroyed)
      hangUp();
    const call = this.#checkAuthAndMethod(request) ?? parseCall(request, given);
    const { status, text, headers } = "status" in call ? call : await this.#runCall(call, controller);
    response.off("close", hangUp);
    if (request.method === "POST")
      this.#lastPostAt = performance.now();
    if (response.headersSent)
      return;
    response.writeHead(status, {
      "content-type": "text/plain; charset=utf-8",
      "content-length": Buffer.byteLength(text),
      "cache-control": "no-store",
      ...this.#isClosed && { [CLOSING_HEADER]: this.#id },
      ...headers
    });
    response.end(text);
  }
  #checkAuthAndMethod({ method, headers }) {
    const given = /^bearer +(\S+)$/i.exec(headers.authorization ?? "")?.[1] ?? "";
    if (!import_node_crypto10.timingSafeEqual(sha2562(given), this.#secretHash)) {
      const text = `expected the header "Authorization: Bearer SECRET", got ${given === "" ? "none" : "another secret"}`;
      return { status: 401, text, headers: { "www-authenticate": "Bearer" } };
    }
    if (method === "POST" || method === "GET")
      return null;
    return { status: 405, text: `expected POST or GET, got ${method}`, headers: { allow: "GET, POST" } };
  }
  async #runCall(call, controller) {
    const served = this.#topics.get(call.topic);
    if (served === undefined)
      return mismatchResponse(`expected a task of ${[...this.#topics.keys()].join(", ")}, got one of ${call.topic}`);
    const { definition, type } = served;
    const differing = call.isCheck ? "" : findDifferingKeys(served, call.run).join(", ");
    if (differing !== "")
      return mismatchResponse(`only a node can apply ${differing}: give its httpTasks the same, ${USE_START_NODE}`);
    const isOpen = !this.#isClosed && (await Promise.allSettled([this.opened]))[0].status === "fulfilled";
    const calls = running.get(call.reference) ?? new Set;
    const others = [...calls].filter((other) => mayShareCell(call, other));
    if (others.some(({ isCheck }) => !isCheck))
      return STILL_RUNS;
    if (!isOpen)
      return NOT_OPEN;
    if (!call.isCheck)
      for (const other of others)
        overtaken.add(other);
    running.set(call.reference, calls.add(call));
    const { signal } = controller;
    const limitMs = call.isCheck ? definition.checkTimeoutMs : definition.handlerTimeoutMs;
    const timeOut = () => controller.abort(new DOMException(`it ran longer than ${limitMs} ms`, "TimeoutError"));
    const timer = limitMs === undefined ? undefined : setTimeout(timeOut, limitMs);
    const run = { signal, deadlineMs: call.isCheck ? 0 : performance.now() };
    const hasCheck = type.check !== null;
    let sendError;
    try {
      const context = {
        ...call.context,
        signal,
        app: type.app?.value,
        log: this.#contextLog,
        progress: () => this.#warnOfProgress(call.topic),
        yieldTurn: () => pacer.wait(call.topic, run),
        send: () => {
          throw sendError = new OutcomeUnknown(NO_SEND);
        },
        hasCheck,
        handlerTimeoutMs: definition.handlerTimeoutMs ?? Infinity,
        rerunsUnknown: call.run.get("onUnknown") === "execute"
      };
      const response = await (call.isCheck ? check2 : execute)(type, call, context);
      signal.throwIfAborted();
      if (sendError !== undefined)
        throw sendError;
      return response;
    } catch (thrown) {
      const mayHaveActed = hasCheck || !retriesErrors(served, call.run) || sendError !== undefined;
      const response = signal.aborted || call.isCheck ? null : errorToResponse(thrown, hasCheck, mayHaveActed);
      if (response !== null)
        return withAttemptHeader(response, thrown);
      const id = idText(call.reference.slice(call.topic.length + 1));
      this.#log.error(`a ${call.isCheck ? "check" : "handler"} of ${call.topic} failed, for the task ${id}`, bareError(thrown));
      return withAttemptHeader(unknownOutcomeResponse(thrown, hasCheck), thrown);
    } finally {
      clearTimeout(timer);
      calls.delete(call);
      if (calls.size === 0)
        running.delete(call.reference);
    }
  }
  #warnOfProgress(topic) {
    if (this.#warnedOfProgress.has(topic))
      return;
    this.#warnedOfProgress.add(topic);
    this.#log.warn(`createHandler: topic ${topic}: ${NO_PROGRESS}`);
  }
}
function mayShareCell({ context: one }, { context: other }) {
  return one.group === other.group || one.group === null || other.group === null;
}
async function execute(type, call, context) {
  const task = await buildTaskForHandler(type, call, await readValue(call));
  context.signal.throwIfAborted();
  let response = { status: 200, text: "" };
  const own = {
    ...context,
    noteSkipped: () => void (response = SKIPPED_RESPONSE)
  };
  const returned = await type.execute(task, own);
  const failure = errorForReturnValue(returned, type.check !== null);
  if (failure !== null)
    throw failure;
  return response;
}
async function check2(type, call, context) {
  const text = type.check === null ? "unknown" : await type.check(buildTaskForCheck(call), context);
  if (overtaken.has(call))
    return STILL_RUNS;
  if (text === "executed" || text === "not-executed" || text === "unknown")
    return { status: 200, text };
  throw new TypeError(`the check answered ${JSON.stringify(text)}, expected "executed", "not-executed" or "unknown"`);
}
function bareError(thrown) {
  const error = Object.defineProperty(new Error(summarizeError(thrown)), "name", { value: classOf(thrown) });
  return Object.assign(error, { stack: formatStack(thrown) || String(error) });
}
function sha2562(text) {
  return import_node_crypto10.createHash("sha256").update(text).digest();
}
var import_node_crypto10, import_promises8, STILL_RUNS, NOT_OPEN, QUIET_MS = 500, QUIET_WAIT_MAX_MS = 3000, NO_SEND, NO_PROGRESS, running, overtaken, pacer;
var init_http = __esm(() => {
  import_node_crypto10 = require("node:crypto");
  import_promises8 = require("node:timers/promises");
  init_apps();
  init_responses();
  init_headers();
  init_errors();
  init_outcome_errors();
  init_log_line();
  init_pacer();
  init_return_value();
  init_request();
  init_served_topic();
  init_escape();
  STILL_RUNS = { status: 409, text: "this task still runs in this process" };
  NOT_OPEN = {
    status: 503,
    text: "the handler is closed, or its setup has failed",
    headers: { "retry-after": "1" }
  };
  NO_SEND = `context.send needs a node: use a client and an id made from task.reference, ${USE_START_NODE}`;
  NO_PROGRESS = `context.progress needs a node, which hears only the response: use context.log, ${USE_START_NODE}`;
  running = new Map;
  overtaken = new WeakSet;
  pacer = new Pacer;
});

// src/sdk/postgres/errors.ts
function hasSqlState(thrown, ...states) {
  return causeChain(thrown).some((error) => states.includes(codeOf(error)));
}
function isConflict(thrown) {
  return hasSqlState(thrown, SQLSTATE.serializationFailure, SQLSTATE.deadlock);
}
function mayComeFromStandby(thrown) {
  return hasSqlState(thrown, SQLSTATE.readOnly, SQLSTATE.notSupported);
}
function conflictError(cause) {
  const retryAfterMs = 1 + Math.random() * CONFLICT_PAUSE_MAX_MS;
  return flagAsUncounted(new NothingHappened("the transaction lost a conflict with another", { cause, retryAfterMs }));
}
function chooseRunError(thrown, queryError) {
  if (isFailedForGood(thrown) || snoozeMsOf(thrown) !== null)
    return thrown;
  if (isConflict(thrown))
    return conflictError(thrown);
  if (isConflict(queryError))
    return conflictError(queryError);
  if (hasSqlState(thrown, SQLSTATE.activeTransaction))
    return new Error("tx is in a transaction already; for its isolation level, set the key isolation", {
      cause: thrown
    });
  return thrown;
}
var SQLSTATE, CONFLICT_PAUSE_MAX_MS = 200;
var init_errors2 = __esm(() => {
  init_outcome_errors();
  init_errors();
  SQLSTATE = {
    notSupported: "0A000",
    activeTransaction: "25001",
    readOnly: "25006",
    inFailedTransaction: "25P02",
    serializationFailure: "40001",
    deadlock: "40P01",
    undefinedTable: "42P01",
    lockNotAvailable: "55P03"
  };
});

// src/sdk/postgres/conflict-queue.ts
class ConflictQueue {
  #conflicts = new Map;
  #free = Promise.resolve();
  async run(reference, signal, waitMs, transaction) {
    const conflicts = this.#conflicts.get(reference) ?? 0;
    this.#conflicts.delete(reference);
    try {
      return await (conflicts < CONFLICTS_MIN ? transaction() : this.#enqueue(signal, waitMs, transaction));
    } catch (thrown) {
      if (isConflict(thrown))
        this.#conflicts.set(reference, conflicts + 1);
      if (this.#conflicts.size > TASKS_MAX3)
        this.#conflicts.delete(this.#conflicts.keys().next().value);
      throw thrown;
    }
  }
  #enqueue(signal, waitMs, transaction) {
    const began = endsWithin(this.#free, waitMs);
    const ended = Promise.race([began, rejectOnAbort(signal)]).then(transaction);
    this.#free = began.then(() => endsWithin(ended, EXCLUSIVE_MS));
    return ended;
  }
}
var CONFLICTS_MIN = 2, EXCLUSIVE_MS = 1000, TASKS_MAX3 = 20000;
var init_conflict_queue = __esm(() => {
  init_errors2();
});

// src/sdk/postgres/outbox/sql.ts
async function select(client, statements) {
  const results = [await client.query(statements)].flat();
  return results.findLast(({ command }) => command === "SELECT").rows;
}
function literal(text) {
  const quoted = `'${text.replaceAll("'", "''")}'`;
  return text.includes("\\") ? `E${quoted.replaceAll("\\", "\\\\")}` : quoted;
}
function oneLine(sql) {
  return sql.replace(/\n\s*/g, " ");
}
var BEGIN = "BEGIN ISOLATION LEVEL READ COMMITTED; SET LOCAL lock_timeout = 2000; SET LOCAL jit = off";

// src/sdk/postgres/outbox/schema.ts
function createIndexSql(table, name) {
  return `CREATE INDEX ON ${table} ${INDEXES[name].definition};`;
}
function addIndexSql(table, name, takenNames) {
  const { defaultName, definition } = INDEXES[name];
  let freeName = defaultName;
  for (let number = 1;takenNames.includes(freeName); number++)
    freeName = `${defaultName}${number}`;
  return `CREATE INDEX IF NOT EXISTS ${freeName} ON ${table} ${definition};`;
}
function addRelayPolicySql(table, user) {
  const policy = `${user.replace(/^"?/, "$&relay_rows_")} ON ${table}`;
  return `DROP POLICY IF EXISTS ${policy}; CREATE POLICY ${policy} TO ${user} USING (true);`;
}
function addReadPolicySql(table) {
  return `DROP POLICY IF EXISTS ${READ_POLICY} ON ${table}; ${readPolicySql(table)}`;
}
function readPolicySql(table) {
  return `CREATE POLICY ${READ_POLICY} ON ${table} FOR SELECT USING (true);`;
}
function createOwnerTableSql(table) {
  return `CREATE TABLE ${table} (
      singleton boolean PRIMARY KEY DEFAULT true CHECK (singleton),
      cell_uuid text NOT NULL,
      group_id text NOT NULL
    );
    GRANT SELECT, INSERT ON ${table} TO PUBLIC;
    ${readPolicySql(table)}
    CREATE POLICY anyone_claims ON ${table} FOR INSERT WITH CHECK (true);`;
}
function addOwnerTableSql(table) {
  return unlessExists(table, createOwnerTableSql(table));
}
function unlessExists(table, statements) {
  return `DO $$ BEGIN
  PERFORM pg_advisory_xact_lock(hashtext('${OUTBOX}'));
  IF to_regclass(${literal(table)}) IS NULL THEN
    ${statements}
  END IF;
END $$;`;
}
function createOutboxSql(prefix) {
  const table = prefix + OUTBOX;
  const statements = `DROP TABLE IF EXISTS ${prefix}${OWNER_TABLE};
    CREATE TABLE ${table} (
      position bigint GENERATED ALWAYS AS IDENTITY PRIMARY KEY,
      topic text NOT NULL,
      payload bytea NOT NULL,
      id text NOT NULL DEFAULT gen_random_uuid()::text,
      has_own_id boolean NOT NULL DEFAULT false,
      key bytea,
      run_at timestamptz,
      headers json,
      created_at timestamptz NOT NULL DEFAULT clock_timestamp(),
      error text
    ) WITH (autovacuum_vacuum_scale_factor = 0, autovacuum_vacuum_threshold = 1000);
    ${createIndexSql(table, "waiting")}
    ${createIndexSql(table, "refused")}
    ${createIndexSql(table, "topics")}
    ${createOwnerTableSql(prefix + OWNER_TABLE)}`;
  return unlessExists(table, statements);
}
var OUTBOX = "vouch_outbox", OWNER_TABLE = "vouch_outbox_owner", READ_POLICY = "anyone_reads", INDEXES, OUTBOX_SQL;
var init_schema2 = __esm(() => {
  INDEXES = {
    primary: {
      defaultName: `${OUTBOX}_pkey`,
      definition: "(position)",
      pattern: /USING btree \("position"[^)]*\)$/,
      description: "the index on position (each batch reads the whole table)"
    },
    waiting: {
      defaultName: `${OUTBOX}_position_idx`,
      definition: "(position) WHERE error IS NULL",
      pattern: /USING btree \("position"\) WHERE \(error IS NULL\)$/,
      description: "the index on the position of waiting rows (refused rows can slow the relay)"
    },
    refused: {
      defaultName: `${OUTBOX}_key_idx`,
      definition: "USING hash (key) WHERE error IS NOT NULL",
      pattern: /USING (hash|btree) \(key\) WHERE \(error IS NOT NULL\)$/,
      description: "the index on the key of refused rows (each batch reads the whole table)"
    },
    topics: {
      defaultName: `${OUTBOX}_topic_position_idx`,
      definition: "(topic, position) WHERE error IS NULL",
      pattern: /USING btree \(topic, "position"\)( WHERE \(error IS NULL\))?$/,
      description: "the index on topic and position (one topic's backlog delays all others)"
    }
  };
  OUTBOX_SQL = createOutboxSql("");
});

// src/sdk/postgres/outbox/layout.ts
function catalogQuery(fields) {
  return `SELECT json_build_object(${fields})::text AS found FROM pg_class AS outbox WHERE oid = '${OUTBOX}'::regclass`;
}
async function readLocation(client) {
  const [row] = await select(client, catalogQuery(LOCATION));
  return JSON.parse(row.found);
}
async function readLayout(client) {
  const query = `${BEGIN}; ${REQUIRE_WRITABLE}; ${catalogQuery(LAYOUT)}; COMMIT`;
  const [row] = await select(client, query);
  const { indexes, ...rest } = JSON.parse(row.found);
  const isMissing = (name) => !indexes.some((index) => INDEXES[name].pattern.test(index));
  return { ...rest, missingIndexes: Object.keys(INDEXES).filter(isMissing) };
}
var REQUIRE_WRITABLE, LOCATION, LAYOUT;
var init_layout = __esm(() => {
  init_schema2();
  REQUIRE_WRITABLE = `SELECT FROM ${OUTBOX} WHERE false FOR UPDATE`;
  LOCATION = `'schema', relnamespace::regnamespace::text, 'firstSchema', quote_ident(current_schema()),
  'hasIndex', EXISTS (SELECT FROM pg_index WHERE indrelid = outbox.oid),
  'maySeeSessions', has_table_privilege('pg_stat_activity', 'SELECT')
    AND has_function_privilege('pg_stat_get_activity(integer)', 'EXECUTE'),
  'ownerTable', (SELECT json_build_object('mayRead', has_table_privilege(oid, 'SELECT'),
      'hasCheck', relchecks > 0, 'isBare', NOT EXISTS (SELECT FROM pg_index WHERE indrelid = owner.oid)
        AND NOT EXISTS (SELECT FROM pg_policy WHERE polrelid = owner.oid),
      'mayClaim', has_table_privilege(oid, 'INSERT'), 'mayHideRow', row_security_active(oid)
        AND NOT EXISTS (SELECT FROM pg_policy WHERE polrelid = owner.oid AND polname = '${READ_POLICY}'))
    FROM pg_class AS owner WHERE relname = '${OWNER_TABLE}' AND relnamespace = outbox.relnamespace)`;
  LAYOUT = `${LOCATION}, 'user', quote_ident(current_user),
  'indexes', ARRAY(SELECT pg_get_indexdef(indexrelid) FROM pg_index WHERE indrelid = outbox.oid AND indisvalid),
  'takenNames', ARRAY(SELECT relname FROM pg_class WHERE relnamespace = outbox.relnamespace AND relname ~ '^${OUTBOX}'),
  'rowSecurity', CASE WHEN NOT row_security_active(oid) THEN 'off' WHEN EXISTS (
    SELECT FROM pg_policy, unnest(polroles) AS role WHERE polrelid = outbox.oid AND polpermissive
      AND polcmd IN ('r', '*') AND (role = 0 OR pg_has_role(role, 'USAGE'))
  ) THEN 'with-policy' ELSE 'without-policy' END`;
});

// src/sdk/postgres/outbox/table.ts
function refusedRows({ missingIndexes }) {
  return `refused AS ${missingIndexes.includes("refused") ? "" : "NOT"} MATERIALIZED (
    SELECT topic, key, position FROM ${OUTBOX} WHERE error IS NOT NULL)`;
}
function isNotSkipped({ skippedTopics }) {
  return `topic <> ALL (ARRAY[${skippedTopics.map(literal).join(", ")}]::text[])`;
}
function canTakeTurns({ missingIndexes }) {
  return !missingIndexes.includes("topics") && !missingIndexes.includes("primary");
}
function oldestRows(selection, limit) {
  return `WITH ${refusedRows(selection)} SELECT *, position AS turn FROM ${OUTBOX} AS own
    WHERE ${isNotSkipped(selection)} AND ${IS_SENDABLE} ORDER BY position LIMIT ${limit}`;
}
function positionsInTurns(selection, limit) {
  return `WITH RECURSIVE ${refusedRows(selection)}, topics AS (
      (SELECT topic::text FROM ${OUTBOX} WHERE error IS NULL ORDER BY topic LIMIT 1) UNION ALL
      SELECT (SELECT topic::text FROM ${OUTBOX} WHERE error IS NULL AND topic > topics.topic ORDER BY topic LIMIT 1)
      FROM topics WHERE topic IS NOT NULL
    ), wanted AS (SELECT topic FROM topics WHERE topic IS NOT NULL AND ${isNotSkipped(selection)})
    SELECT position, row_number() OVER (PARTITION BY topic ORDER BY position) + random() / 2 AS turn
    FROM wanted, LATERAL (
      SELECT position FROM ${OUTBOX} AS own WHERE topic BETWEEN wanted.topic AND wanted.topic AND ${IS_SENDABLE}
      ORDER BY topic, position LIMIT (SELECT least(${limit}, 1 + ${CANDIDATE_ROWS} / count(*)) FROM wanted)
    ) AS oldest ORDER BY turn LIMIT ${limit}`;
}
function lockedRows(selection) {
  if (!canTakeTurns(selection))
    return `${oldestRows(selection, BATCH_ROWS)} FOR UPDATE`;
  return `SELECT own.*, chosen.turn FROM (${positionsInTurns(selection, BATCH_ROWS)}) AS chosen,
    LATERAL (SELECT * FROM ${OUTBOX} WHERE position = chosen.position OFFSET 0 FOR UPDATE) AS own WHERE error IS NULL`;
}
async function pollTable(client, selection, last) {
  const ask = async (query) => {
    const statements = `${BEGIN}; ${REQUIRE_WRITABLE}; ${USE_INDEXES}; ${query}; COMMIT`;
    const rows = await select(client, statements);
    return rows.some(({ state }) => state === "sendable") ? "sendable" : rows[0]?.state ?? "empty";
  };
  if (last === "empty") {
    if (await ask(WAITING_ROW) === "empty")
      return "empty";
    if (selection.skippedTopics.length === 0)
      return "sendable";
  }
  const first = canTakeTurns(selection) ? positionsInTurns(selection, 1) : oldestRows(selection, 1);
  return ask(`SELECT 'sendable' AS state FROM (${first}) AS first UNION ALL (${WAITING_ROW})`);
}
async function beginWithLock(client) {
  const locked = await select(client, `${BEGIN}; ${USE_INDEXES}; SET LOCAL idle_in_transaction_session_timeout = ${LOCK_MS};
    SET LOCAL tcp_user_timeout = ${LOCK_MS}; DELETE FROM ${OUTBOX} WHERE false;
    SELECT 1 WHERE pg_try_advisory_xact_lock(hashtext('${OUTBOX}'), '${OUTBOX}'::regclass::oid::int)`);
  if (locked.length === 0)
    await client.query("ROLLBACK");
  return locked.length > 0;
}
function takeRows(client, selection) {
  return select(client, `SELECT head.position::text, bytes::text, fields.* FROM (
      SELECT *, sum(bytes) OVER (ORDER BY turn) - bytes AS bytes_before FROM (
        SELECT *, octet_length(payload)::bigint + octet_length(topic) + octet_length(id)
          + coalesce(octet_length(key), 0) + coalesce(octet_length(headers::text), 0) AS bytes
        FROM (${lockedRows(selection)}) AS locked
      ) AS measured
    ) AS head LEFT JOIN LATERAL (
      SELECT topic, id, has_own_id::text AS "hasOwnId", encode(payload, 'base64') AS payload,
        encode(key, 'base64') AS key, (extract(epoch FROM run_at) * 1000)::text AS "runAtMs", headers::text
      WHERE bytes <= ${ROW_BYTES_MAX}
    ) AS fields ON true WHERE bytes_before < ${BATCH_BYTES2} ORDER BY head.position`);
}
async function commitBatch(client, sent, refused) {
  if (refused.size > 0)
    await client.query(`UPDATE ${OUTBOX} SET error = ($2::text[])[array_position($1::bigint[], position)] WHERE position = ANY ($1)`, [[...refused.keys()], [...refused.values()].map((error) => error.replaceAll("\x00", "\\0"))]);
  const sentRows = rowsAt(sent);
  const [deleted] = [await client.query(`DELETE ${sentRows}; COMMIT`)].flat();
  if (deleted.rowCount === sent.length)
    return [];
  const left = await select(client, `SELECT DISTINCT topic ${sentRows}`);
  return left.map(({ topic }) => topic);
}
async function findDeleted(client, positions) {
  const left = await select(client, `${BEGIN}; ${USE_INDEXES}; SELECT position::text ${rowsAt(positions)}; COMMIT`);
  const existing = new Set(left.map(({ position }) => position));
  return positions.filter((position) => !existing.has(position));
}
function rowsAt(positions) {
  return `FROM ${OUTBOX} WHERE position = ANY ('{${positions.join()}}'::bigint[])`;
}
async function takeCensus(client) {
  const [counted] = await select(client, `${BEGIN}; SELECT json_build_object('waiting', waiting, 'refused', refused,
      'oldest', (SELECT json_build_object('topic', left(topic, 249), 'ageMs',
        greatest(0, extract(epoch FROM now() - created_at) * 1000)) FROM ${OUTBOX} WHERE position = oldest),
      'firstRefused', (SELECT json_build_object('position', position::text, 'topic', left(topic, 249),
        'error', left(error, 500)) FROM ${OUTBOX} WHERE position = first_refused))::text AS census
    FROM (
      SELECT count(*) - count(error) AS waiting, min(position) FILTER (WHERE error IS NULL) AS oldest,
        count(error) AS refused, min(position) FILTER (WHERE error IS NOT NULL) AS first_refused FROM ${OUTBOX}
    ) AS counts; COMMIT`);
  return JSON.parse(counted.census);
}
async function clearError(client, error, topics) {
  await client.query(`UPDATE ${OUTBOX} SET error = NULL WHERE position IN (
      SELECT position FROM ${OUTBOX} WHERE error = $1 AND topic = ANY ($2) FOR UPDATE SKIP LOCKED)`, [error, topics]);
}
var INSERT, LOCK_MS = 5000, BATCH_ROWS = 1000, CANDIDATE_ROWS, BATCH_BYTES2 = 2000000, ROW_BYTES_MAX, USE_INDEXES = "SET LOCAL enable_seqscan = off; SET LOCAL enable_sort = off", IS_SENDABLE = `error IS NULL AND NOT EXISTS (
  SELECT FROM refused WHERE key = own.key AND topic = own.topic AND position + 0 < own.position OFFSET 0)`, WAITING_ROW;
var init_table = __esm(() => {
  init_payload();
  init_layout();
  init_schema2();
  INSERT = `INSERT INTO ${OUTBOX} (topic, payload, id, has_own_id, key, run_at, headers)
  VALUES ($1::text, decode($2::text, 'base64'), $3::text, $4::text::boolean, decode($5::text, 'base64'),
    $6::text::timestamptz, $7::text::json)`;
  CANDIDATE_ROWS = 4 * BATCH_ROWS;
  ROW_BYTES_MAX = 8 * TASK_BYTES_MAX;
  WAITING_ROW = `SELECT 'held-up' AS state FROM ${OUTBOX} WHERE error IS NULL ORDER BY position LIMIT 1`;
});

// src/sdk/postgres/outbox/enqueued-follow-ups.ts
class EnqueuedFollowUps {
  #link;
  #recorders = [];
  #kept = [];
  constructor(link) {
    this.#link = link;
  }
  translate(statement, rest) {
    const isText = typeof statement === "string";
    const [values, ...more] = rest;
    if (this.#link === undefined || (isText ? statement : statement?.text) !== INSERT || !Array.isArray(values))
      return [statement, ...rest];
    const [topic, payload, id, hasOwnId, key, runAt, headersJson] = values;
    const headers = JSON.parse(headersJson ?? "{}");
    const fields = { id, key: key === null ? null : { base64: key }, runAt, headers };
    const task = taskWithValue(Buffer.from(payload, "base64"), fields, labelAt(""));
    const { addedHeaders, record } = this.#link(topic, { ...task, isIdGenerated: hasOwnId === "false" });
    const linked = values.with(-1, JSON.stringify({ ...headers, ...addedHeaders }));
    if (this.#recorders.length === NUMBERED_MAX)
      return [statement, linked, ...more];
    const number = this.#recorders.push(record) - 1;
    const text = `${INSERT} RETURNING set_config('vouch.enqueued', concat(${NUMBERS2}, ' ${number}'), true)`;
    return [isText ? text : Object.assign({ ...statement }, { text, name: undefined }), linked, ...more];
  }
  async beforeCommit(client) {
    if (this.#recorders.length === 0)
      return;
    const { rows } = await client.query(`SELECT ${NUMBERS2} AS numbers`);
    this.#kept = (rows[0]?.numbers?.match(/\d+/g) ?? []).map(Number);
  }
  afterCommit() {
    for (const number of this.#kept)
      this.#recorders[number]?.();
  }
}
var NUMBERED_MAX = 1000, NUMBERS2 = "current_setting('vouch.enqueued', true)";
var init_enqueued_follow_ups = __esm(() => {
  init_outgoing_task();
  init_table();
});

// src/sdk/postgres/savepoint.ts
class Savepoint {
  #ownLevel;
  #isOpen = false;
  #refusal = null;
  constructor(isolation) {
    this.#ownLevel = isolation === undefined ? "" : ` isolation level ${isolation}`;
  }
  translate(statement) {
    const text = typeof statement === "string" ? statement : statement?.text;
    if (typeof text !== "string")
      return statement;
    const code = withoutCommentsAndQuotes(text);
    if (!CONTROL.test(code))
      return statement;
    const words = code.replace(/[\s;]+/g, " ").trim();
    const plain = words.toLowerCase().replace(this.#ownLevel, "");
    const nested = NESTED.find(([pattern]) => pattern.test(plain))?.[1];
    if (nested === undefined) {
      const advice = plain.includes("isolation level") ? "; for its isolation level, set the key isolation" : "";
      const got = JSON.stringify(words.slice(0, 60));
      this.#refuse(`a plain BEGIN, COMMIT or ROLLBACK in its own query, got ${got}${advice}`);
    }
    if (nested === SAVEPOINT && this.#isOpen)
      this.#refuse("one inner transaction at a time, got two that overlapped");
    this.#isOpen = nested === SAVEPOINT;
    if (typeof statement === "string")
      return nested;
    const unprepared = { text: nested, name: undefined, queryMode: undefined };
    return Object.assign(typeof statement.submit === "function" ? statement : { ...statement }, unprepared);
  }
  assertComplete() {
    if (this.#refusal !== null)
      throw this.#refusal;
    if (this.#isOpen)
      throw new Error("a transaction on tx is still open at the end of its handler: await it");
  }
  #refuse(expected) {
    this.#refusal ??= new Error(`tx is in a transaction already: expected ${expected}`);
    throw this.#refusal;
  }
}
function withoutCommentsAndQuotes(text) {
  let code = "";
  for (let at = 0;; ) {
    COMMENT_OR_QUOTE.lastIndex = at;
    const found = COMMENT_OR_QUOTE.exec(text);
    if (found === null)
      return code + text.slice(at);
    code += text.slice(at, found.index) + (/^[-/]/.test(found[0]) ? " " : "?");
    at = found[0] === "/*" ? blockCommentEnd(text, found.index) : found.index + found[0].length;
  }
}
function blockCommentEnd(text, start) {
  COMMENT_MARK.lastIndex = start;
  let depth = 0;
  for (let mark = COMMENT_MARK.exec(text);mark !== null; mark = COMMENT_MARK.exec(text)) {
    depth += mark[0] === "/*" ? 1 : -1;
    if (depth === 0)
      return COMMENT_MARK.lastIndex;
  }
  return text.length;
}
var SAVEPOINT = "SAVEPOINT vouch", NESTED, CONTROL, COMMENT_OR_QUOTE, COMMENT_MARK;
var init_savepoint = __esm(() => {
  NESTED = [
    [/^(?:begin|start)(?: work| transaction)?$/i, SAVEPOINT],
    [/^(?:commit|end)(?: work| transaction)?$/i, "RELEASE vouch"],
    [/^(?:rollback|abort)(?: work| transaction)?$/i, "ROLLBACK TO vouch; RELEASE vouch"]
  ];
  CONTROL = /(?:^|;)\s*(?:begin|start|commit|end|abort|prepare\s+transaction|rollback(?!(?:\s+\w+)?\s+to\b))\b/i;
  COMMENT_OR_QUOTE = /--[^\r\n]*|\/\*|'[^']*'|"[^"]*"|(?<![\w$\x80-\uffff])(?:[eE]'[^'\\]*(?:(?:\\.|'')[^'\\]*)*'|(\$(?!\d)[\w\x80-\uffff]*\$).*?\1)/gs;
  COMMENT_MARK = /\/\*|\*\//g;
});

// src/sdk/postgres/transaction.ts
function connectionTimeoutMsOf(pool) {
  const { options } = pool;
  return options ? Number(options.connectionTimeoutMillis) || 0 : null;
}
async function withConnection(pool, signal, waitMs, work) {
  const client = await connect2(pool, signal, waitMs);
  let isReleased = false;
  const destroy = () => {
    if (!isReleased)
      client.release(true);
    isReleased = true;
  };
  client.on("error", destroy);
  client.off("error", ignore);
  signal.addEventListener("abort", destroy);
  try {
    signal.throwIfAborted();
    return await work(client);
  } catch (thrown) {
    if (mayComeFromStandby(thrown))
      destroy();
    if (!isReleased)
      await client.query("ROLLBACK").catch(destroy);
    throw thrown;
  } finally {
    signal.removeEventListener("abort", destroy);
    if (!isReleased) {
      client.off("error", destroy);
      client.release();
    }
  }
}
function connect2(pool, signal, waitMs) {
  return new Promise((resolve, reject) => {
    signal.throwIfAborted();
    signal.addEventListener("abort", () => reject(signal.reason), { once: true });
    let isLate = false;
    const giveUp = () => {
      isLate = true;
      reject(fullPoolError(pool, waitMs));
    };
    const mustWait = (pool.waitingCount ?? 0) >= (pool.idleCount ?? 0);
    const timer = mustWait ? setTimeout(giveUp, waitMs).unref() : undefined;
    const take = (cause, client) => {
      clearTimeout(timer);
      if (cause instanceof Error && cause.message === FULL_POOL_MESSAGE)
        return reject(fullPoolError(pool, connectionTimeoutMsOf(pool) ?? waitMs));
      if (!client)
        return reject(new NothingHappened("the pool gave no connection", { cause, retryAfterMs: 0 }));
      if (isLate || signal.aborted)
        return client.release();
      client.on("error", ignore);
      resolve(client);
    };
    const promised = pool.connect(take);
    promised?.then((client) => client && take(null, client), take);
  });
}
function fullPoolError(pool, waitedMs) {
  const before = connectionTimeoutMsOf(pool) === 0 ? `. It ${NO_CONNECTION_TIMEOUT}. If it is only busy,` : ":";
  const message = `the pool had no free connection for ${waitedMs} ms${before} lower concurrency, or raise the pool's max`;
  return flagAsUncounted(new NothingHappened(message, { retryAfterMs: 0 }));
}
function ignore() {}
async function commitAfter(client, { signal, isolation, hooks }, work) {
  const savepoint = new Savepoint(isolation);
  let isOpen = true;
  let cause;
  const remember = (error) => {
    if (!hasSqlState(error, SQLSTATE.inFailedTransaction))
      cause = error;
  };
  const send = (statement, rest) => {
    if (!isOpen)
      throw new Error("tx was used after the end of its handler: await each query");
    const result = client.query(...hooks.translate(savepoint.translate(statement), rest));
    result?.catch?.(remember);
    return result;
  };
  const query = (statement, ...rest) => {
    const callback = [...rest, statement?.callback].find((each) => typeof each === "function");
    if (callback === undefined)
      return send(statement, rest);
    try {
      return send(statement, rest);
    } catch (refusal) {
      return queueMicrotask(() => callback(refusal));
    }
  };
  const tx = new Proxy(client, {
    get: (_, name) => name === "query" ? query : name === "release" ? ignore : Reflect.get(client, name)
  });
  try {
    try {
      await work(tx);
    } finally {
      isOpen = false;
    }
    await hooks.beforeCommit(client).catch(remember);
    signal.throwIfAborted();
    savepoint.assertComplete();
  } catch (thrown) {
    throw chooseRunError(thrown, cause);
  }
  const { command } = await client.query("COMMIT").catch((thrown) => Promise.reject(chooseRunError(thrown, null)));
  if (command === "COMMIT")
    return hooks.afterCommit();
  const message = `COMMIT was answered with ${command}: the handler went on after an error`;
  throw chooseRunError(new NothingHappened(message, { cause }), cause);
}
var NO_CONNECTION_TIMEOUT = "has no connectionTimeoutMillis, so unanswered connections can fill it for good: set that to 5000", FULL_POOL_MESSAGE = "timeout exceeded when trying to connect";
var init_transaction = __esm(() => {
  init_outcome_errors();
  init_errors2();
  init_savepoint();
});

// src/sdk/postgres/pool.ts
function isPool(given) {
  return typeof given === "object" && given !== null && "connect" in given && otherClient(given) === undefined;
}
function isPoolFunction(given) {
  return typeof given === "function" && otherClient(given) === undefined;
}
function describePool(given) {
  if (given === undefined || given === null)
    return "nothing";
  return otherClient(Object(given)) ?? `a value of class ${given.constructor?.name}`;
}
function otherClient(given) {
  for (const property in OTHER_CLIENTS)
    if (property in given)
      return OTHER_CLIENTS[property];
  return;
}
function poolViolations(pool) {
  if (isPoolFunction(pool) || isPool(pool))
    return [];
  return [`pool: expected a Pool of pg, or a function that returns one, got ${describePool(pool)}`];
}
function resolvePool(pool, app, owner) {
  const found = typeof pool === "function" ? pool(app) : pool;
  if (isPool(found))
    return found;
  const message = `${owner}: pool: expected it to return a Pool of pg, got ${describePool(found)}`;
  throw new NothingHappened(message, { retryAfterMs: 0 });
}
function poolCheck(pool) {
  const mayComeLater = typeof pool === "function" && pool.length === 0;
  return (app, warn) => {
    let found;
    try {
      found = typeof pool === "function" ? pool(app) : pool;
    } catch (error) {
      return mayComeLater ? null : `pool: expected it to return a Pool of pg, but it threw ${classOf(error)}: ${describeError(error)}`;
    }
    if (mayComeLater && (found === undefined || found === null))
      return null;
    if (!isPool(found))
      return `pool: expected it to return a Pool of pg, got ${describePool(found)}`;
    if (connectionTimeoutMsOf(found) === 0 && !warnedOf.has(found)) {
      warnedOf.add(found);
      warn(`the pool ${NO_CONNECTION_TIMEOUT}`);
    }
    return null;
  };
}
var OTHER_CLIENTS, warnedOf;
var init_pool = __esm(() => {
  init_outcome_errors();
  init_errors();
  init_transaction();
  OTHER_CLIENTS = {
    connectionParameters: "a single Client of pg",
    unsafe: "the sql of postgres.js or Bun",
    queryBuilder: "an instance of Knex",
    $pool: "a database of pg-promise, whose pool is in $pool",
    createQueryRunner: "a DataSource of TypeORM",
    oneFirst: "a pool of Slonik"
  };
  warnedOf = new WeakSet;
});

// src/sdk/postgres/outbox/enqueue.ts
async function enqueue2(tx, topic, payload, options) {
  checkTransaction(tx);
  const task = withTrace(outgoingTask(payload, options, "", checkedTopic(topic)));
  const { id, key } = task;
  if (id.includes("\x00"))
    throw badInput("id", "no zero character, which PostgreSQL cannot store", shown(id));
  const { runAt, headers } = optionsAsJson(task);
  await tx.query(INSERT, [
    topic,
    toBase64(task.value),
    id,
    String(!task.isIdGenerated),
    key === null ? null : toBase64(key),
    runAt ?? null,
    headers === undefined ? null : JSON.stringify(headers)
  ]);
  return { id };
}
function checkTransaction(tx) {
  const given = Object(tx);
  const isConnection = "release" in given || "connectionParameters" in given;
  if (!isConnection && (("connect" in given) || ("createQueryRunner" in given)))
    throw badInput("tx", "a client in a transaction", "a pool, which has none; take a client with pool.connect()");
  if (!("query" in given) || typeof given.query !== "function")
    throw badInput("tx", "a client of pg", `${describePool(tx)}; for an ORM, see docs/tasks/postgres.md#orms`);
}
function toBase64(bytes) {
  return Buffer.from(bytes).toString("base64");
}
var init_enqueue = __esm(() => {
  init_outgoing_task();
  init_send_error();
  init_tasks_request();
  init_trace_headers();
  init_values();
  init_pool();
  init_table();
});

// src/tasks/sending/rule-id.ts
function idByRule(task, type) {
  if (type?.order !== undefined && task.key !== null && task.headers.some(([name]) => name === RUN_AT))
    throw badInput(`the definition of ${type.topic} has order: "key"`, "a key or runAt", "both");
  if (type?.idRule === undefined)
    return task.id;
  const record = asRecord(task);
  const found = ruleReader(type.idRule)(record);
  if (typeof found !== "string" && type.filter?.(record) === false)
    return task.id;
  const what = `the definition of ${type.topic} has its own taskId`;
  if (found === null)
    throw badInput(what, "an id from it", "null, so a repeated send would run twice");
  if (found instanceof TaskIdProblem)
    throw badInput(what, "an id from it", `none: ${found.message}`);
  if (found === boundedTaskId(task.id))
    return task.id;
  if (task.isIdGenerated)
    return found;
  throw badInput(what, `the id that it finds, ${shown(found)}, or none`, shown(task.id));
}
function asRecord(task) {
  return {
    offset: 0,
    timestampMs: Date.now(),
    key: task.key === null ? null : Buffer.from(task.key),
    value: Buffer.from(task.value),
    headers: Object.fromEntries(task.headers.map(([name, bytes]) => [name, Buffer.from(bytes)]))
  };
}
var init_rule_id = __esm(() => {
  init_values();
  init_headers2();
  init_task_id();
  init_send_error();
});

// src/sdk/postgres/outbox/row-task.ts
function taskOfRow(row, type) {
  if (row.payload === null)
    throw badInput("the task", `at most ${TASK_BYTES_MAX} bytes`, row.bytes);
  checkedTopic(row.topic);
  if (type === undefined)
    throw new Error(UNKNOWN_TOPIC);
  const [headers, parentHeaders] = splitOffParent(row.headers === null ? null : parseKeepingDigits(row.headers));
  const fields = {
    id: row.id,
    key: row.key === null ? null : Buffer.from(row.key, "base64"),
    runAt: row.runAtMs === null ? null : Number(row.runAtMs),
    headers
  };
  const checked = taskWithValue(Buffer.from(row.payload, "base64"), fields, LABEL);
  const isIdGenerated = row.hasOwnId === "false" && RANDOM_UUID.test(checked.id);
  const task = { ...checked, isIdGenerated, headers: [...checked.headers, ...parentHeaders] };
  idByRule(task, type);
  checkRepeatHasSameId(task, type);
  return task;
}
function splitOffParent(headers) {
  if (!isJsonObject(headers) || !(PARENT_HEADER in headers))
    return [headers, []];
  const { [PARENT_HEADER]: parent, ...others } = headers;
  return [others, [[PARENT_HEADER, parseIdentifier(parent, `headers["${PARENT_HEADER}"]`)]]];
}
function checkRepeatHasSameId(task, { idRule, topic }) {
  if (typeof idRule !== "function")
    return;
  const idOf = ruleReader(idRule);
  const first = asRecord(task);
  const id = idOf(first);
  const repeat = { ...first, offset: 1000000007, timestampMs: first.timestampMs + REPEAT_AFTER_MS };
  if (typeof id !== "string" || id === idOf(repeat))
    return;
  const got = "one that changes with the record's position or time, so a repeated send would run twice";
  throw badInput(`the definition of ${topic} has its own taskId`, "the same id for each record of a task", got);
}
var UNKNOWN_TOPIC = "topic: expected a topic of this cell, got another", RANDOM_UUID, REPEAT_AFTER_MS, LABEL;
var init_row_task = __esm(() => {
  init_outgoing_task();
  init_payload();
  init_rule_id();
  init_send_error();
  init_task_fields();
  init_headers2();
  init_task_id();
  init_exact_numbers();
  init_values();
  RANDOM_UUID = /^[\da-f]{8}-[\da-f]{4}-4[\da-f]{3}-[\da-f]{4}-[\da-f]{12}$/;
  REPEAT_AFTER_MS = Date.UTC(1971, 1, 2, 1, 1, 1, 1);
  LABEL = labelAt("");
});

// src/sdk/postgres/outbox/batch-sender.ts
class BatchSender {
  #node;
  #outages = new Map;
  #producer = null;
  constructor(node) {
    this.#node = node;
  }
  get outages() {
    return [...this.#outages].map(([topic, { message }]) => [topic, message]);
  }
  pollOutages() {
    for (const [topic, outage] of this.#outages)
      if (outage.state === "pausing" && performance.now() >= outage.untilMs)
        this.#probe(topic, outage);
    return [...this.#outages].flatMap(([topic, { state }]) => state === "open" ? [] : topic);
  }
  endOutages(skipped, rows) {
    for (const topic of this.#outages.keys())
      if (!skipped.includes(topic) && !rows.some((row) => row.topic === topic))
        this.#outages.delete(topic);
  }
  async send(rows, types, lock) {
    const result = { sent: new Set, refused: new Map };
    const producer = this.#openProducer();
    const lost = rejectOnAbort(lock.signal);
    let isUnfinished = false;
    const sendTopic = async (topic, own) => {
      const type = types.find((each) => each.topic === topic);
      const checked = checkRows(own, type, result);
      if (checked.length === 0)
        return;
      const write = { topic, producer, lock, result, heldKeys: new Set, hasProgress: false, isGivenUp: false };
      const failures = this.#outages.get(topic)?.failures ?? 0;
      const limitMs = failures % RETRY.wholeEvery === 0 ? WRITE_MS : RETRY.writeMs;
      const written = writeInParts(write, checked);
      try {
        await answerWithin(Promise.race([written, lost]), limitMs);
        this.#outages.delete(topic);
      } catch (error) {
        isUnfinished = write.isGivenUp = true;
        if (!lock.signal.aborted)
          this.#beginPause(topic, error, write.hasProgress ? 0 : failures + 1);
      }
    };
    await Promise.all([...Map.groupBy(rows, ({ topic }) => topic ?? "")].map(([topic, own]) => sendTopic(topic, own)));
    if (isUnfinished)
      this.close();
    return result;
  }
  close() {
    this.#producer?.abort?.();
    this.#producer?.close().catch(() => {
      return;
    });
    this.#producer = null;
  }
  #openProducer() {
    return this.#producer ??= this.#node.producer();
  }
  #beginPause(topic, error, failures) {
    const untilMs = performance.now() + Math.min(PAUSE_MAX_MS4, PAUSE_MIN_MS3 * 2 ** Math.max(0, failures - 1));
    this.#outages.set(topic, { message: summarizeError(error), failures, state: "pausing", untilMs });
  }
  async #probe(topic, outage) {
    outage.state = "probing";
    try {
      await this.#openProducer().prepare?.(topic);
      outage.state = "open";
    } catch (error) {
      const untilMs = performance.now() + PAUSE_MIN_MS3;
      Object.assign(outage, { state: "pausing", untilMs, message: summarizeError(error) });
    }
  }
}
function checkRows(rows, type, { refused }) {
  const checked = [];
  const heldKeys = new Set;
  for (const row of rows) {
    const { position, key } = row;
    if (key !== null && heldKeys.has(key))
      continue;
    try {
      checked.push({ position, key, task: taskOfRow(row, type) });
    } catch (error) {
      refused.set(position, summarizeError(error));
      heldKeys.add(key);
    }
  }
  return checked;
}
async function writeInParts(write, rows) {
  for (const part of split(rows, ({ task }) => estimateRecordBytes(task), PART_LIMITS))
    await writeInOrder(write, part);
}
async function writeInOrder(write, all) {
  const { topic, producer, lock, result, heldKeys } = write;
  const rows = all.filter(({ position, key }) => !result.sent.has(position) && (key === null || !heldKeys.has(key)));
  if (rows.length === 0 || write.isGivenUp)
    return;
  lock.throwIfLost();
  const positions = new Map(rows.map(({ task, position }) => [task, position]));
  const confirm = (tasks) => {
    for (const task of tasks)
      result.sent.add(positions.get(task));
  };
  try {
    const tasks = rows.map(({ task }) => task);
    await producer.send(topic, tasks, confirm);
    confirm(tasks);
    write.hasProgress = true;
  } catch (error) {
    if (!(error instanceof RecordRefusedError))
      throw error;
    if (rows.length === 1) {
      result.refused.set(rows[0].position, summarizeError(error));
      heldKeys.add(rows[0].key);
      write.hasProgress = true;
      return;
    }
    await writeInOrder(write, rows.slice(0, rows.length >> 1));
    await writeInOrder(write, rows.slice(rows.length >> 1));
  }
}
var WRITE_MS = 7000, RETRY, PART_LIMITS, PAUSE_MIN_MS3 = 500, PAUSE_MAX_MS4 = 30000;
var init_batch_sender = __esm(() => {
  init_split();
  init_errors();
  init_row_task();
  RETRY = { writeMs: 1000, wholeEvery: 4 };
  PART_LIMITS = { countMax: 1000, bytesMax: 262144 };
});

// src/sdk/postgres/outbox/confirmed-rows.ts
class ConfirmedRows {
  #byPosition = new Map;
  has(row) {
    const confirmed = this.#byPosition.get(row.position);
    return confirmed !== undefined && import_node_util3.isDeepStrictEqual(confirmed, row);
  }
  add(batch, positions) {
    for (const row of batch)
      if (positions.has(row.position))
        this.#byPosition.set(row.position, row);
  }
  forget(positions) {
    for (const position of positions)
      this.#byPosition.delete(position);
  }
  async forgetDeleted(client) {
    if (this.#byPosition.size > 0)
      this.forget(await findDeleted(client, [...this.#byPosition.keys()]));
  }
}
var import_node_util3;
var init_confirmed_rows = __esm(() => {
  import_node_util3 = require("node:util");
  init_table();
});

// src/sdk/postgres/outbox/lock.ts
class Lock {
  signal;
  #lost = new AbortController;
  #timer;
  #confirmedAtMs;
  static async keep(client, takenAtMs, signal) {
    const nowMs = performance.now();
    if (nowMs - takenAtMs < HEARTBEAT_MS)
      return new Lock(client, takenAtMs, signal);
    await client.query("SELECT 1");
    return new Lock(client, nowMs, signal);
  }
  constructor(client, takenAtMs, signal) {
    this.signal = AbortSignal.any([signal, this.#lost.signal]);
    this.#confirmedAtMs = takenAtMs;
    this.#timer = setInterval(() => this.#beat(client), HEARTBEAT_MS);
  }
  throwIfLost() {
    this.#checkClock();
    this.signal.throwIfAborted();
  }
  stopHeartbeats() {
    clearInterval(this.#timer);
  }
  #beat(client) {
    this.#checkClock();
    if (this.signal.aborted)
      return;
    const sentAtMs = performance.now();
    client.query("SELECT 1").then(() => this.#confirmedAtMs = sentAtMs, (cause) => this.#lost.abort(new Error("the relay has lost its lock", { cause })));
  }
  #checkClock() {
    if (performance.now() - this.#confirmedAtMs < LOCK_MS)
      return;
    this.#lost.abort(new Error(`the relay has lost its lock: it, or PostgreSQL, stood still for ${LOCK_MS} ms`));
  }
}
var HEARTBEAT_MS = 1000;
var init_lock = __esm(() => {
  init_table();
});

// src/sdk/postgres/outbox/restore.ts
async function findRestoreSign(client, location) {
  const { ownerTable, hasIndex, maySeeSessions } = location;
  if (ownerTable?.isBare === true && ownerTable.hasCheck)
    return "the owner's table lacks its primary key";
  const predatesOwners = ownerTable === null && hasIndex;
  if (predatesOwners || !maySeeSessions)
    return null;
  const programs = ownerTable?.isBare === false ? ["pg_restore"] : ["pg_restore", "psql"];
  const [session] = await select(client, `SELECT application_name AS program FROM pg_stat_activity
    WHERE datname = current_database() AND application_name IN (${programs.map(literal).join(", ")}) LIMIT 1`);
  return session === undefined ? null : `${session.program} is connected`;
}
var init_restore = () => {};

// src/sdk/postgres/outbox/owner.ts
async function readOwnership(client, location) {
  const owners = await readOwners(client, location);
  if (owners.length > 0)
    return { owners, restoreSign: null };
  const restoreSign = await findRestoreSign(client, location);
  return { owners: restoreSign === null ? await readOwners(client, location) : [], restoreSign };
}
async function readOwners(client, { schema, ownerTable }) {
  if (ownerTable === null)
    return [];
  const table = `${schema}.${OWNER_TABLE}`;
  if (!ownerTable.mayRead)
    throw new Error(`its owner cannot be read. Run: GRANT SELECT ON ${table} TO PUBLIC;`);
  const owners = await select(client, `SELECT cell_uuid AS uuid, group_id AS "group" FROM ${table}`);
  if (owners.length === 0 && ownerTable.mayHideRow)
    throw new Error(`row-level security may hide its owner. Run: ${addReadPolicySql(table)}`);
  return owners;
}
function isUnclaimed({ owners, restoreSign }) {
  return owners.length === 0 && restoreSign === null;
}
async function claim(client, { schema }, cell) {
  await client.query(`${BEGIN}; LOCK ${schema}.${OWNER_TABLE} IN ACCESS SHARE MODE`);
  const location = await readLocation(client);
  if (isUnclaimed(await readOwnership(client, location)))
    await client.query(claimSql(location, cell));
  await client.query("COMMIT");
  return readOwnership(client, location);
}
function claimSql({ schema }, { uuid, group }) {
  const values = `${literal(uuid)}, ${literal(group)}`;
  return `INSERT INTO ${schema}.${OWNER_TABLE} (cell_uuid, group_id) VALUES (${values}) ON CONFLICT DO NOTHING;`;
}
function handOverSql({ schema }, { uuid, group }) {
  return `UPDATE ${schema}.${OWNER_TABLE} SET cell_uuid = ${literal(uuid)}, group_id = ${literal(group)};`;
}
var init_owner = __esm(() => {
  init_layout();
  init_restore();
  init_schema2();
});

// src/sdk/postgres/outbox/table-monitor.ts
class TableMonitor {
  #node;
  #layout = null;
  #ownership = { owners: [], restoreSign: null };
  #dueAtMs = 0;
  #logged = [];
  constructor(node) {
    this.#node = node;
  }
  get isForeign() {
    return this.#otherOwner !== undefined || this.#ownership.restoreSign !== null;
  }
  get #otherOwner() {
    return this.#ownership.owners.find(({ uuid }) => uuid !== this.#node.cell.uuid);
  }
  get hasRowSecurity() {
    return this.#layout !== null && this.#layout.rowSecurity !== "off";
  }
  get indexAdvice() {
    const migration = this.#layout === null ? "" : describeMigration(this.#layout, undefined);
    return migration === "" ? "" : `; ${migration}`;
  }
  problems() {
    const layout = this.#layout;
    if (layout === null)
      return [];
    if (this.isForeign) {
      const [cell, { restoreSign }] = [this.#node.cell, this.#ownership];
      if (restoreSign !== null)
        return [["restore", describeRestore(layout, restoreSign, cell)]];
      return [["another cell's table", describeForeign(layout, this.#otherOwner, cell)]];
    }
    return layout.rowSecurity === "without-policy" ? [["row-level security", describeRowSecurity(layout)]] : [];
  }
  async refresh(client) {
    if (this.#layout !== null && !this.isForeign && performance.now() < this.#dueAtMs)
      return this.#layout;
    const { cell } = this.#node;
    const layout = await readLayout(client);
    if (this.isForeign)
      this.#ownership = await readOwnership(client, layout);
    else
      this.#ownership = { owners: await readOwners(client, layout), restoreSign: null };
    if (isUnclaimed(this.#ownership) && cell.isOnKafka && layout.ownerTable?.mayClaim === true)
      this.#ownership = await claim(client, layout, cell);
    this.#layout = layout;
    this.#dueAtMs = performance.now() + REFRESH_MS;
    this.#logChanges(layout);
    return layout;
  }
  async maySend(client) {
    this.#ownership = await readOwnership(client, await readLocation(client));
    return !this.isForeign;
  }
  #logChanges(layout) {
    const lines = this.isForeign ? [] : this.#describe(layout);
    for (const [level, text] of lines)
      if (text !== "" && !this.#logged.includes(text))
        this.#node.log(level, text, {});
    this.#logged = lines.map(([, text]) => text);
  }
  #describe(layout) {
    const { cell } = this.#node;
    const table = `${layout.schema}.${OUTBOX}`;
    const newOwner = isUnclaimed(this.#ownership) && cell.isOnKafka ? cell : undefined;
    let ownership = "";
    if (this.#ownership.owners.length > 0)
      ownership = `this cell owns ${table}`;
    else if (!cell.isOnKafka)
      ownership = `${table} has no owner. To keep other cells out, run: ${firstOwnerSql(layout, cell)}`;
    return [
      ["info", ownership],
      ["warn", describeMigration(layout, newOwner)],
      ["warn", describeRowSecurity(layout)]
    ];
  }
}
function firstOwnerSql(location, cell) {
  const insert = claimSql(location, cell);
  if (location.ownerTable !== null)
    return insert;
  return `${oneLine(addOwnerTableSql(`${location.schema}.${OWNER_TABLE}`))} ${insert}`;
}
function describeMigration(layout, newOwner) {
  const table = `${layout.schema}.${OUTBOX}`;
  const lacks = layout.missingIndexes.map((name) => INDEXES[name].description);
  const statements = layout.missingIndexes.map((name) => addIndexSql(table, name, layout.takenNames));
  if (newOwner !== undefined) {
    lacks.unshift("an owner (any other cell on this database, such as vouch dev, takes its rows)");
    statements.unshift(firstOwnerSql(layout, newOwner));
  }
  if (lacks.length === 0)
    return "";
  return `${table} lacks ${lacks.join(", and ")}. Run this migration: ${statements.join(" ")}`;
}
function describeRestore(location, sign, cell) {
  return `${location.schema}.${OUTBOX} has no owner, and looks as if it is being restored (${sign}), so this relay takes no ` + "row. Let the restore finish. Only if no dump is loaded into this outbox, and its rows are this cell's, run: " + firstOwnerSql(location, cell);
}
function describeForeign(location, owner, cell) {
  const { schema, firstSchema } = location;
  const ownTable = firstSchema === schema ? "Give this cell a database or a schema of its own, as docs/tasks/outbox.md shows." : `If this is another service, and that cell does not use the schema ${firstSchema}, give it a table of its ` + `own: ${oneLine(createOutboxSql(`${firstSchema}.`))}`;
  return `${schema}.${OUTBOX} belongs to another cell (group ${shown(owner.group)}, UUID ${shown(owner.uuid)}), so this ` + `relay takes no row, and the rows that this service enqueues run in that cell. ${ownTable} Only if this cell ` + "replaces that one, or the database is a copy whose outbox you have emptied, hand it over: " + handOverSql(location, cell);
}
function describeRowSecurity({ schema, user, rowSecurity }) {
  if (rowSecurity === "off")
    return "";
  const table = `${schema}.${OUTBOX}`;
  const applies = `row-level security on ${table} applies to the relay's user ${user}`;
  if (rowSecurity === "with-policy")
    return `${applies}: a row that its policies hide is neither sent nor counted`;
  return `${applies}, which has no policy, so no row is sent or counted. Run: ${addRelayPolicySql(table, user)}`;
}
var REFRESH_MS = 5000;
var init_table_monitor = __esm(() => {
  init_values();
  init_layout();
  init_owner();
  init_schema2();
});

// src/sdk/postgres/outbox/undeleted-rows.ts
class UndeletedRows {
  #pauses = new Map;
  pausedTopics() {
    return [...this.#pauses].flatMap(([topic, { untilMs }]) => performance.now() < untilMs ? topic : []);
  }
  record(skipped, undeleted) {
    for (const topic of this.#pauses.keys())
      if (!skipped.includes(topic) && !undeleted.includes(topic))
        this.#pauses.delete(topic);
    for (const topic of undeleted) {
      const last = this.#pauses.get(topic);
      const lengthMs = last === undefined ? PAUSE_MIN_MS4 : Math.min(PAUSE_MAX_MS5, 2 * last.lengthMs);
      this.#pauses.set(topic, { lengthMs, untilMs: performance.now() + lengthMs });
    }
  }
  problems() {
    if (this.#pauses.size === 0)
      return [];
    const message = `rows of ${OUTBOX} for ${[...this.#pauses.keys()].join(", ")} were sent, but not deleted, so they hold up ` + "their topic, and other relays send them again. With row-level security, give the relay's user a policy for " + "DELETE; otherwise look for a trigger or a rule";
    return [["undeleted rows", message]];
  }
}
var PAUSE_MIN_MS4 = 2000, PAUSE_MAX_MS5 = 60000;
var init_undeleted_rows = __esm(() => {
  init_schema2();
});

// src/sdk/postgres/outbox/relay.ts
class Relay {
  #node;
  #findPool;
  #sender;
  #table;
  #confirmed = new ConfirmedRows;
  #undeleted = new UndeletedRows;
  #wakeUp = new WakeUp;
  #ended;
  #pool = null;
  #round = new AbortController;
  #isStopping = false;
  #census = null;
  #censusDueAtMs = 0;
  #state = "empty";
  #pollMs = 0;
  #sentAtMs = -Infinity;
  #readOnlySinceMs = null;
  #failure = "";
  #censusFailure = "";
  constructor(node, findPool) {
    this.#node = node;
    this.#findPool = findPool;
    this.#sender = new BatchSender(node);
    this.#table = new TableMonitor(node);
    this.#ended = this.#run();
  }
  backlog() {
    if (this.#census === null)
      return null;
    const { waiting, refused, oldest } = this.#census;
    return {
      waiting,
      refused,
      oldestMs: Math.round(oldest?.ageMs ?? 0),
      ...this.#table.hasRowSecurity && { rowSecurity: true }
    };
  }
  problems() {
    const { refused = 0, firstRefused = null, oldest = null } = this.#census ?? {};
    const problems = [...this.#table.problems(), ...this.#undeleted.problems()];
    for (const [topic, error] of this.#sender.outages)
      problems.push([`topic ${topic}`, `the outbox cannot send to ${topic}, so its rows wait: ${error}`]);
    if (this.#failure !== "")
      problems.push(["database", `the outbox cannot be relayed: ${this.#failure}`]);
    else if (this.#censusFailure !== "")
      problems.push(["database", `the rows of ${OUTBOX} cannot be counted: ${this.#censusFailure}`]);
    if (firstRefused !== null) {
      const what = refused === 1 ? "1 refused row, which holds up its key" : `${refused} refused rows, which hold up their keys`;
      const { position, topic, error } = firstRefused;
      problems.push(["refused rows", `${OUTBOX} has ${what}; position ${position}, for ${shown(topic)}: ${error}`]);
    }
    if (oldest !== null && oldest.ageMs >= LATE_MS2) {
      const what = `a row of ${OUTBOX} for ${shown(oldest.topic)} has waited for ${Math.round(oldest.ageMs / 1000)} s`;
      const isForeign = this.#foreignTopics(this.#node.types()).includes(oldest.topic);
      const advice = isForeign ? "; only a relay whose node reads that topic can send it" : this.#table.indexAdvice;
      problems.push(["backlog", what + advice]);
    }
    return problems;
  }
  async stop() {
    this.#isStopping = true;
    this.#wakeUp.wake();
    await endsWithin(this.#ended, STOP_MS);
    this.#round.abort(new Error("the node stops"));
    this.#sender.close();
    this.#pool?.off?.("error", this.#onPoolError);
  }
  async #run() {
    let pauseMs = 0;
    while (!this.#isStopping) {
      const round = this.#round = new AbortController;
      const timer = setTimeout(() => round.abort(new Error(`no answer within ${ROUND_MS} ms`)), ROUND_MS);
      try {
        const work = (client) => this.#doRound(client, round.signal);
        const count = await withConnection(this.#watchedPool(), round.signal, CONNECTION_WAIT_MS, work);
        this.#failure = "";
        this.#readOnlySinceMs = null;
        pauseMs = this.#nextPauseMs(count, pauseMs);
      } catch (error) {
        pauseMs = this.#recordFailure(error, round.signal);
      }
      clearTimeout(timer);
      await this.#wakeUp.wait(pauseMs);
    }
  }
  #recordFailure(error, round) {
    const nowMs = performance.now();
    if (hasSqlState(error, SQLSTATE.readOnly)) {
      this.#readOnlySinceMs ??= nowMs;
      if (nowMs - this.#readOnlySinceMs < READ_ONLY_GRACE_MS)
        return PAUSE_MAX_MS6;
    }
    this.#failure = round.aborted ? summarizeError(round.reason) + this.#table.indexAdvice : describeFailure(error);
    if (nowMs >= this.#censusDueAtMs)
      this.#census = null;
    return FAILURE_PAUSE_MS;
  }
  #nextPauseMs(rows, lastMs) {
    if (this.#table.isForeign)
      return FAILURE_PAUSE_MS;
    if (rows > 0)
      this.#sentAtMs = performance.now();
    if (rows === BATCH_ROWS)
      return 0;
    const pace = performance.now() - this.#sentAtMs < BUSY_MS ? "busy" : "idle";
    const shareMs = PAUSE_PER_NODE_MS[pace] * Math.max(1, this.#node.nodeCount());
    const backOffMs = rows === 0 && this.#state !== "empty" ? 2 * lastMs : 0;
    const usualMs = Math.min(PAUSE_MAX_MS6, Math.max(PAUSE_MIN_MS5, shareMs, backOffMs));
    return Math.max(usualMs, Math.min(SLOW_POLL.pauseMaxMs, SLOW_POLL.factor * this.#pollMs));
  }
  #watchedPool() {
    const pool = this.#findPool();
    if (pool === this.#pool)
      return pool;
    this.#pool?.off?.("error", this.#onPoolError);
    pool.on?.("error", this.#onPoolError);
    return this.#pool = pool;
  }
  #onPoolError = (error) => this.#node.log("warn", `an idle connection of the outbox's pool broke: ${summarizeError(error)}`, {});
  async #doRound(client, signal) {
    const { missingIndexes } = await this.#table.refresh(client);
    if (this.#table.isForeign) {
      this.#census = null;
      return this.#endIdleRound([]);
    }
    const types = this.#node.types();
    const skippedTopics = [
      ...this.#foreignTopics(types),
      ...this.#sender.pollOutages(),
      ...this.#undeleted.pausedTopics()
    ];
    const selection = { skippedTopics, missingIndexes };
    if (performance.now() >= this.#censusDueAtMs)
      await this.#updateCensus(client, types);
    const polledAtMs = performance.now();
    this.#state = await pollTable(client, selection, this.#state);
    const hasRow = this.#state === "sendable";
    this.#pollMs = hasRow ? 0 : performance.now() - polledAtMs;
    await this.#confirmed.forgetDeleted(client);
    return hasRow ? this.#sendBatch(client, selection, types, signal) : this.#endIdleRound(skippedTopics);
  }
  #endIdleRound(skippedTopics) {
    this.#sender.endOutages(skippedTopics, []);
    this.#undeleted.record(skippedTopics, []);
    return 0;
  }
  async #sendBatch(client, selection, types, signal) {
    const lockedAtMs = performance.now();
    if (!await beginWithLock(client))
      return 0;
    const rows = await takeRows(client, selection);
    if (!await this.#table.maySend(client)) {
      await client.query("ROLLBACK");
      return 0;
    }
    this.#sender.endOutages(selection.skippedTopics, rows);
    const lock = await Lock.keep(client, lockedAtMs, signal);
    const unsent = rows.filter((row) => !this.#confirmed.has(row));
    const { sent, refused } = await this.#sender.send(unsent, types, lock).finally(() => lock.stopHeartbeats());
    this.#confirmed.add(unsent, sent);
    lock.signal.throwIfAborted();
    const inKafka = rows.filter((row) => this.#confirmed.has(row)).map(({ position }) => position);
    const undeletedTopics = await commitBatch(client, inKafka, refused);
    if (undeletedTopics.length === 0)
      this.#confirmed.forget(inKafka);
    this.#undeleted.record(selection.skippedTopics, undeletedTopics);
    for (const { position, topic, id } of rows)
      if (refused.has(position))
        this.#node.log("error", `a row of ${OUTBOX} is refused: ${refused.get(position)}`, {
          position,
          topic,
          ...id !== null && { taskId: id }
        });
    return inKafka.length + refused.size;
  }
  #foreignTopics(types) {
    const own = new Set(types.map(({ topic }) => topic));
    return this.#node.cellTopics().filter((topic) => !own.has(topic));
  }
  async #updateCensus(client, types) {
    const startedAtMs = performance.now();
    try {
      this.#census = await takeCensus(client);
      this.#censusFailure = "";
      const topics = types.map(({ topic }) => topic);
      if (this.#census.refused > 0)
        await clearError(client, UNKNOWN_TOPIC, topics);
    } catch (error) {
      this.#census = null;
      if (!hasSqlState(error, SQLSTATE.readOnly))
        this.#censusFailure = summarizeError(error);
      throw error;
    } finally {
      const tookMs = performance.now() - startedAtMs;
      this.#censusDueAtMs = performance.now() + Math.min(LATE_MS2, Math.max(CENSUS_MS, tookMs / CENSUS_SHARE));
    }
  }
}
function describeFailure(error) {
  if (hasSqlState(error, SQLSTATE.undefinedTable))
    return `the table ${OUTBOX} is missing; create it with OUTBOX_SQL of "vouch/postgres"`;
  if (hasSqlState(error, SQLSTATE.lockNotAvailable))
    return `an open transaction has locked ${OUTBOX} or one of its waiting rows; commit it or roll it back`;
  if (hasSqlState(error, SQLSTATE.readOnly))
    return "the database is read-only, also on new connections; let the pool's address lead to the primary";
  return summarizeError(error);
}
var PAUSE_PER_NODE_MS, BUSY_MS = 1e4, PAUSE_MIN_MS5 = 10, PAUSE_MAX_MS6 = 250, SLOW_POLL, FAILURE_PAUSE_MS = 1000, READ_ONLY_GRACE_MS = 5000, CONNECTION_WAIT_MS = 1e4, ROUND_MS = 30000, STOP_MS = 1000, CENSUS_MS = 2000, CENSUS_SHARE = 0.05, LATE_MS2 = 60000;
var init_relay2 = __esm(() => {
  init_errors();
  init_values();
  init_errors2();
  init_transaction();
  init_batch_sender();
  init_confirmed_rows();
  init_lock();
  init_row_task();
  init_schema2();
  init_table_monitor();
  init_table();
  init_undeleted_rows();
  PAUSE_PER_NODE_MS = { idle: 25, busy: 3 };
  SLOW_POLL = { factor: 4, pauseMaxMs: 2000 };
});

// src/sdk/postgres/outbox/outbox-relay.ts
function outboxRelay(options) {
  const violations = findViolations(options);
  if (violations.length > 0)
    throw new TaskModuleError(violations.map((violation) => `outboxRelay: ${violation}`));
  const { pool, ...rest } = options;
  const start = (node, app) => new Relay(node, () => resolvePool(pool, app, "outboxRelay"));
  const relay = {
    ...rest,
    [START_RELAY]: start,
    [APP_VIOLATION]: poolCheck(pool)
  };
  return relay;
}
function findViolations(options) {
  if (!isObject(options))
    return [`expected { pool }, got ${shownField(options)}`];
  if (isPool(options))
    return [`expected { pool }, got ${describePool(options)}`];
  const wrong = ["setup", "close"].filter((key) => options[key] !== undefined && typeof options[key] !== "function");
  return [
    ...unknownKeyViolations("", options, ["pool", "setup", "close"]),
    ...wrong.map((key) => `${key}: expected a function, got ${shownField(options[key])}`),
    ...poolViolations(options["pool"])
  ];
}
var init_outbox_relay = __esm(() => {
  init_relay();
  init_violations();
  init_resolve();
  init_errors();
  init_values();
  init_pool();
  init_relay2();
});

// src/sdk/postgres/index.ts
var exports_postgres = {};
__export(exports_postgres, {
  OUTBOX_SQL: () => OUTBOX_SQL,
  TABLE_SQL: () => TABLE_SQL,
  enqueue: () => enqueue2,
  outboxRelay: () => outboxRelay,
  postgresTasks: () => postgresTasks,
  pruneTasks: () => pruneTasks
});
function postgresTasks(definition) {
  const violations = findViolations2(definition ?? {});
  if (violations.length > 0)
    throw new TaskModuleError(violations.map((violation) => `postgresTasks: ${violation}`));
  const { pool, service, isolation, ...rest } = definition;
  const poolOf = (context) => resolvePool(pool, context.app, "postgresTasks");
  const buildRowKey = ({ reference }, { group = "vouch" }) => {
    const name = service ?? group;
    if (name !== null)
      return [name, reference];
    throw new NothingHappened(NO_GROUP, { retryAfterMs: 0 });
  };
  const limitMs = ({ handlerTimeoutMs = Infinity }) => Number.isFinite(handlerTimeoutMs) ? handlerTimeoutMs : rest.handlerTimeoutMs ?? TASK_DEFAULTS.handlerTimeoutMs;
  const settings = (context) => {
    const idleMs = context.isDebugged ? 0 : limitMs(context);
    return `SET LOCAL idle_in_transaction_session_timeout = ${idleMs}; ${WATCH_CLIENT}; ${PROBE_CLIENT}`;
  };
  const begin = `BEGIN${isolation === undefined ? "" : ` ISOLATION LEVEL ${isolation}`}`;
  const beginCheck = `BEGIN ISOLATION LEVEL READ COMMITTED; SET LOCAL lock_timeout = ${CHECK_LOCK_MS}`;
  const waitMs = (context) => Math.ceil(limitMs(context) / 4);
  const queue = new ConflictQueue;
  const transact = (task, context) => withConnection(poolOf(context), context.signal, waitMs(context), async (client) => {
    if (await insertRow(client, `${begin}; ${settings(context)}`, buildRowKey(task, context))) {
      const hooks = new EnqueuedFollowUps(context.linkFollowUp);
      await commitAfter(client, { signal: context.signal, isolation, hooks }, (tx) => runHandler(definition, task, tx, context));
      return;
    }
    await client.query("ROLLBACK");
    context.noteSkipped?.();
    context.log.info(`the handler is not called, because ${TABLE2} says that the task was executed`);
  });
  return {
    ...rest,
    [SENDS_BEFORE_EFFECT]: true,
    [APP_VIOLATION]: poolCheck(pool),
    onUnknown: rest.onUnknown ?? "execute",
    effectSettleMs: rest.effectSettleMs ?? 0,
    execute: (task, context) => queue.run(task.reference, context.signal, waitMs(context), () => transact(task, context)),
    check: (task, context) => withConnection(poolOf(context), context.signal, waitMs(context), async (client) => {
      const isNew = await insertRow(client, `${beginCheck}; ${settings(context)}`, buildRowKey(task, context));
      await client.query("ROLLBACK");
      return isNew ? "not-executed" : "executed";
    })
  };
}
async function insertRow(client, begin, row) {
  try {
    await client.query(begin);
    return (await client.query(INSERT2, row)).rowCount !== 0;
  } catch (cause) {
    if (isConflict(cause))
      throw conflictError(cause);
    const reason = REASONS2[String(cause.code)];
    throw new NothingHappened(reason ?? `no row could be written to ${TABLE2}`, { cause, retryAfterMs: 0 });
  }
}
async function runHandler(definition, task, tx, context) {
  const sends = [];
  const send = (topic, payload, options) => {
    const sent = context.send(topic, payload, options);
    sends.push(sent);
    return sent;
  };
  const own = new Proxy(context, { get: (_, name) => name === "send" ? send : Reflect.get(context, name) });
  const returned = await definition.execute(task, tx, own);
  if (countsAsThrown(returned))
    throw errorForReturnValue(returned, true);
  for (const sent of sends)
    await sent;
}
async function pruneTasks(pool, options) {
  const { olderThanMs, service = null } = options ?? {};
  if (!Number.isFinite(olderThanMs) || olderThanMs < 0)
    throw new ConfigurationError([`pruneTasks: olderThanMs: expected a number from 0, got ${shown(olderThanMs)}`]);
  for (let total = 0;; total += PRUNE_ROWS) {
    const { rowCount } = await pool.query(PRUNE, [olderThanMs, service]);
    if (rowCount !== PRUNE_ROWS)
      return total + (rowCount ?? 0);
  }
}
function findViolations2(definition) {
  const { pool, execute, check, service, isolation } = definition;
  const found = choiceViolations("isolation", isolation, ISOLATION_LEVELS);
  found.push(...poolViolations(pool));
  if (typeof execute !== "function")
    found.push(`execute: expected a function, got ${shown(execute)}`);
  if (check !== undefined)
    found.push("check: expected none, because the task's row is the check");
  if (service !== undefined && !(typeof service === "string" && /^[^\0]{1,255}$/.test(service)))
    found.push(`service: expected a name of 1 to 255 characters, got ${shown(service)}`);
  return found;
}
var TABLE2 = "vouch_tasks", ISOLATION_LEVELS, TABLE_SQL, INSERT2, WATCH_CLIENT = `SELECT set_config('client_connection_check_interval', '1s', true)
  WHERE current_setting('client_connection_check_interval', true) = '0' AND version() LIKE '%linux%'`, PROBE_CLIENT = `SELECT set_config('tcp_keepalives_idle', '3', true),
  set_config('tcp_keepalives_interval', '1', true), set_config('tcp_user_timeout', '9000', true)
  WHERE current_setting('tcp_user_timeout', true) = '0' AND version() LIKE '%linux%'`, PRUNE_ROWS = 1e4, PRUNE, CHECK_LOCK_MS = 1000, NO_GROUP = "postgresTasks: expected the header Vouch-Run, got none: let a node send the task, or set service", REASONS2;
var init_postgres = __esm(() => {
  init_outcome_errors();
  init_violations();
  init_errors();
  init_values();
  init_resolve();
  init_return_value();
  init_conflict_queue();
  init_errors2();
  init_enqueued_follow_ups();
  init_pool();
  init_transaction();
  init_enqueue();
  init_outbox_relay();
  init_schema2();
  ISOLATION_LEVELS = ["read committed", "repeatable read", "serializable"];
  TABLE_SQL = `DO $$ BEGIN
  PERFORM pg_advisory_xact_lock(hashtext('${TABLE2}'));
  IF to_regclass('${TABLE2}') IS NULL THEN
    CREATE TABLE ${TABLE2} (
      service text COLLATE "C" NOT NULL,
      reference text COLLATE "C" NOT NULL,
      executed_at timestamptz NOT NULL DEFAULT now(),
      PRIMARY KEY (service, reference)
    );
    CREATE INDEX ON ${TABLE2} (executed_at);
  END IF;
END $$;`;
  INSERT2 = `INSERT INTO ${TABLE2} (service, reference) VALUES ($1, $2) ON CONFLICT (service, reference) DO NOTHING`;
  PRUNE = `DELETE FROM ${TABLE2} WHERE (service, reference) IN (SELECT service, reference FROM ${TABLE2}
  WHERE executed_at < now() - $1::float8 * interval '1 millisecond' AND ($2::text IS NULL OR service = $2)
  LIMIT ${PRUNE_ROWS})`;
  REASONS2 = {
    [SQLSTATE.undefinedTable]: `the table ${TABLE2} is missing; create it with TABLE_SQL of "vouch/postgres"`,
    [SQLSTATE.lockNotAvailable]: "another run of the task may still have an open transaction"
  };
});

// src/sdk/testing/channel.ts
class Channel {
  #own;
  #send;
  #waiting = new Map;
  #number = 0;
  #closed = null;
  constructor(own, send) {
    this.#own = own;
    this.#send = send;
  }
  call(name, ...given) {
    return new Promise((resolve, reject) => {
      if (this.#closed !== null)
        throw this.#closed;
      this.#waiting.set(++this.#number, { resolve, reject });
      this.#send({ number: this.#number, name, given });
    });
  }
  receive(message) {
    if (this.#closed !== null)
      return;
    if ("name" in message)
      return void this.#answer(message.number, message.name, message.given);
    const waiting = this.#waiting.get(message.number);
    this.#waiting.delete(message.number);
    if ("error" in message)
      waiting.reject(new VouchError(message.code, message.error));
    else
      waiting.resolve(message.value);
  }
  close(error) {
    this.#closed ??= error;
    for (const { reject } of this.#waiting.values())
      reject(this.#closed);
    this.#waiting.clear();
  }
  async #answer(number, name, given) {
    let answer;
    try {
      answer = { number, value: await Reflect.apply(Reflect.get(this.#own, name), this.#own, given) };
    } catch (error) {
      answer = { number, error: describeError(error), code: error instanceof VouchError ? error.code : "closed" };
    }
    if (this.#closed === null)
      this.#send(answer);
  }
}
var init_channel = __esm(() => {
  init_errors();
});

// src/sdk/testing/cell-process.ts
async function openCellNode(test) {
  const root = findPackageRoot("vouch/test");
  for (const spare of spares) {
    spares.delete(spare);
    if (await spare.isAlive())
      return spare.begin(test, makeFolder());
  }
  const folder = makeFolder();
  return new CellProcess(root, folder).begin(test, folder);
}
function makeFolder() {
  return import_node_fs7.mkdtempSync(import_node_path5.join(import_node_os2.tmpdir(), "vouch-test-"));
}

class CellProcess {
  #child;
  #ended;
  #cell;
  #onAnswer;
  #hasEnded = false;
  #calls = 0;
  #isReleased = false;
  constructor(root, folder) {
    const main = findBundle(root, "test-node.cjs") ?? import_node_path5.join(root, MAIN);
    const child = this.#child = import_node_child_process2.spawn(findBun(root), [main, folder], {
      cwd: folder,
      env: { PATH: process.env["PATH"], HOME: process.env["HOME"] },
      stdio: ["pipe", "pipe", "pipe", "ipc"],
      serialization: "json"
    });
    child.on("message", (message) => this.#receive(message));
    child.stdin.on("error", ignore2);
    import_node_readline.createInterface({ input: child.stdout }).on("line", (line) => {
      const [name, ...given] = JSON.parse(line);
      const test = this.#cell?.test;
      if (test !== undefined)
        child.stdin.write(`${JSON.stringify(Reflect.apply(test[name], test, given))}
`);
    });
    let stderrTail = "";
    child.stderr.on("data", (bytes) => stderrTail = (stderrTail + String(bytes)).slice(-STDERR_TAIL_LENGTH_MAX));
    this.#ended = new Promise((resolve) => {
      child.on("error", ({ message }) => resolve(`could not start: ${message}`));
      child.on("exit", (code, signal) => resolve(`has ended (${signal ?? `exit code ${code}`}) ${stderrTail}`.trim()));
    }).then((why) => {
      this.#hasEnded = true;
      spares.delete(this);
      this.#cell?.channel.close(new VouchError("closed", `the node of the test cell ${why}`));
      this.#removeCell();
      this.#onAnswer?.(false);
    });
  }
  isAlive() {
    return this.#ask("ping");
  }
  begin(test, folder) {
    const channel = new Channel(test, (message) => this.#send(message));
    this.#cell = { test, folder, channel };
    this.#send({ folder });
    let closed;
    return {
      call: (name, ...given) => closed ? channel.call(name, ...given) : this.#keepAliveDuring(channel.call(name, ...given)),
      close: () => closed ??= this.#end(channel)
    };
  }
  async #end(channel) {
    channel.close(new VouchError("closed", "the test cell is closed"));
    if (this.#calls > 0)
      this.#child.kill("SIGKILL");
    if (this.#calls > 0 || !await this.#ask("end"))
      return this.#keepAliveDuring(this.#ended);
    this.#removeCell();
    spares.add(this);
  }
  #removeCell() {
    if (this.#cell !== undefined)
      import_node_fs7.rmSync(this.#cell.folder, { recursive: true, force: true });
    this.#cell = undefined;
  }
  async #ask(request) {
    if (this.#hasEnded)
      return false;
    this.#send(request);
    const isAlive = await this.#keepAliveDuring(new Promise((resolve) => this.#onAnswer = resolve));
    return isAlive && !this.#hasEnded;
  }
  #send(message) {
    this.#child.send(message, ignore2);
  }
  #receive(message) {
    if (message === "done")
      this.#onAnswer?.(true);
    else if (message !== "unused")
      this.#cell?.channel.receive(message);
    else if (spares.delete(this))
      this.#child.kill("SIGKILL");
  }
  async #keepAliveDuring(work) {
    const child = this.#child;
    const handles = [child, child.channel, child.stdin, child.stdout, child.stderr];
    if (this.#calls++ === 0 && this.#isReleased)
      for (const handle of handles)
        handle?.ref?.();
    try {
      return await work;
    } finally {
      this.#isReleased = --this.#calls === 0;
      if (this.#isReleased)
        for (const handle of handles)
          handle?.unref?.();
    }
  }
}
var import_node_child_process2, import_node_fs7, import_node_os2, import_node_path5, import_node_readline, MAIN = "src/sdk/testing/node/main.ts", STDERR_TAIL_LENGTH_MAX = 2000, spares, ignore2 = () => {
  return;
};
var init_cell_process = __esm(() => {
  import_node_child_process2 = require("node:child_process");
  import_node_fs7 = require("node:fs");
  import_node_os2 = require("node:os");
  import_node_path5 = require("node:path");
  import_node_readline = require("node:readline");
  init_errors();
  init_own_package();
  init_channel();
  spares = new Set;
});

// src/node/handlers/activity.ts
class Activity {
  progress = null;
  lines = [];
  earlierLines = 0;
  #hasWarned = false;
  setProgress(fraction, text) {
    if (typeof fraction !== "number" || !Number.isFinite(fraction))
      return this.#warnOnce(fraction);
    if (fraction < 0 || fraction > 1)
      this.#warnOnce(fraction);
    this.progress = {
      fraction: Math.min(1, Math.max(0, fraction)),
      text: truncatedCopy(typeof text === "string" ? text : toLogLine(text ?? "").text, PROGRESS_BYTES_MAX)
    };
  }
  addLine(level, message, fields) {
    let text = message;
    for (const [name, value] of Object.entries(fields)) {
      if (text.length > LINE_BYTES_MAX)
        break;
      if (name !== "stack")
        text += ` ${name}=${typeof value === "string" || typeof value === "bigint" ? value : jsonText(value)}`;
    }
    this.lines.push({ atMs: Date.now(), level, text: truncatedCopy(text, LINE_BYTES_MAX) });
    if (this.lines.length <= LINES_MAX)
      return;
    this.lines.shift();
    this.earlierLines++;
  }
  #warnOnce(fraction) {
    if (this.#hasWarned)
      return;
    this.#hasWarned = true;
    const got = typeof fraction === "object" ? toLogLine(fraction).text : shown(fraction);
    this.addLine("warn", `context.progress: expected a fraction from 0 to 1, got ${got}`, {});
  }
}
function truncatedCopy(text, bytesMax) {
  const start = text.slice(0, bytesMax + 1);
  const end = Buffer.byteLength(start) > bytesMax ? ELLIPSIS : "";
  return scratch.toString("utf8", 0, scratch.write(start, 0, bytesMax - Buffer.byteLength(end))) + end;
}
var LINES_MAX = 20, LINE_BYTES_MAX = 500, PROGRESS_BYTES_MAX = 200, ELLIPSIS = "…", scratch;
var init_activity = __esm(() => {
  init_log();
  init_values();
  init_log_line();
  scratch = Buffer.alloc(LINE_BYTES_MAX);
});

// src/tasks/records/follow-up.ts
var init_follow_up = __esm(() => {
  init_headers2();
  init_task_id();
});

// src/node/handlers/replayed-follow-ups.ts
var init_replayed_follow_ups = __esm(() => {
  init_task_id();
});

// src/node/handlers/tracing/trace-context.ts
var init_trace_context2 = __esm(() => {
  init_trace_context();
  init_utf8();
  init_headers2();
});

// src/node/handlers/follow-ups.ts
function buildFollowUp(parent, payload, options) {
  const { headers } = options;
  if (!isJsonObject(headers))
    return outgoingTask(payload, options);
  const kept = Object.entries(headers).filter(([name, value]) => {
    if (name !== "" && !RESERVED_HEADER.test(name) && !isSameName(name, RUN_FIRST))
      return true;
    const inherited = [name, callHeaderName(name)].flatMap((each) => findHeader(parent.headers, each) ?? []);
    const isBytes = typeof value === "string" || import_types5.isUint8Array(value);
    return !isBytes || !inherited.some((bytes) => Buffer.from(value).equals(bytes));
  });
  return outgoingTask(payload, { ...options, headers: Object.fromEntries(kept) });
}
var import_types5, OPTIONS2;
var init_follow_ups = __esm(() => {
  import_types5 = require("node:util/types");
  init_outcome_errors();
  init_send_queue();
  init_outgoing_task();
  init_rule_id();
  init_send_error();
  init_task_fields();
  init_trace_headers();
  init_errors();
  init_values();
  init_failure_call();
  init_headers2();
  init_follow_up();
  init_generated_id();
  init_replay();
  init_replayed_follow_ups();
  init_trace_context2();
  init_later();
  init_replay_id();
  OPTIONS2 = ["name", ...SEND_OPTIONS];
});

// src/tasks/decoding/task-maker.ts
class TaskMaker {
  type;
  identity;
  #partition;
  #idPrefix;
  #thousands = 0;
  #idOfThousands;
  constructor(type, partition, identity) {
    this.type = type;
    this.identity = identity;
    this.#partition = partition;
    this.#idPrefix = `${defaultIdPrefix(type.topic, identity)}${partition}:`;
    this.#idOfThousands = this.#idPrefix;
  }
  make(record) {
    const { decode, topic } = this.type;
    if (record.refusal !== undefined)
      throw this.#invalid(record, record.refusal, true);
    const id = this.idOf(record);
    if (id instanceof TaskIdProblem)
      throw this.#invalid(record, id.message, false);
    if (Number.isNaN(parseRunAt(record)))
      throw new InvalidRecord(describeWrongRunAt(record));
    if (this.type.order !== undefined && breaksKeyOrder(record))
      throw Object.assign(new InvalidRecord(ORDERED_RUN_AT), { mayHaveRun: true });
    const isJson = decode === decodeJson;
    let payload;
    try {
      payload = decode(isJson ? record : ownRecord(record, headersForUserCode(record, topic)));
    } catch (thrown) {
      throw this.#decodeError(record, thrown);
    }
    if (isJson || !isThenable(payload))
      return this.#task(record, id, payload);
    return Promise.resolve(payload).then((value) => this.#task(record, id, value), (thrown) => {
      throw this.#decodeError(record, thrown);
    });
  }
  idOf(record) {
    return record.knownId ?? this.type.taskId(record) ?? this.positionId(record.offset);
  }
  #decodeError(record, thrown) {
    if (isTemporaryFailure(thrown))
      return thrown;
    const isMismatch = classOf(thrown) === SCHEMA_MISMATCH;
    const what = isMismatch ? "does not fit the schema" : "cannot be decoded";
    const error = this.#invalid(record, `its payload ${what}: ${describeError(thrown)}`, true, { cause: thrown });
    if (!isMismatch && this.type.decodedBy !== "json")
      error.stack = formatStack(thrown);
    return error;
  }
  #invalid(record, message, mayHaveRun, options) {
    if (record.refusal !== NO_LONGER_PASSES_FILTER)
      this.type.hints?.invalid(record);
    return Object.assign(new InvalidRecord(message, options), { mayHaveRun });
  }
  positionId(offset) {
    const thousands = Math.floor(offset / 1000);
    if (thousands === 0)
      return this.#idPrefix + offset;
    if (thousands !== this.#thousands) {
      this.#thousands = thousands;
      this.#idOfThousands = this.#idPrefix + thousands;
    }
    return this.#idOfThousands + LAST_DIGITS[offset - thousands * 1000];
  }
  #task(record, id, payload) {
    const partition = record.origin?.partition ?? this.#partition;
    const offset = record.origin?.offset ?? record.offset;
    return new RecordTask(this.type.topic, partition, offset, record, id, payload);
  }
}

class RecordTask {
  topic;
  partition;
  offset;
  headers;
  timestampMs;
  id;
  reference;
  payload;
  header;
  #record;
  constructor(topic, partition, offset, record, id, payload) {
    const replay = readReplay(record, topic);
    this.topic = topic;
    this.partition = partition;
    this.offset = replay?.offset ?? storedOffset(offset);
    this.headers = headersForUserCode(record, topic);
    this.timestampMs = record.timestampMs;
    this.id = replay?.id ?? id;
    this.reference = topic + "/" + (replay?.effectId ?? id);
    this.payload = payload;
    this.header = this.headers === NO_HEADERS ? noHeader : headerReader(this.headers);
    this.#record = record;
  }
  get key() {
    return this.#keep("key", ownBytes(this.#record.key));
  }
  get value() {
    return this.#keep("value", ownBytes(this.#record.value));
  }
  #keep(name, value) {
    Object.defineProperty(this, name, { value });
    return value;
  }
}
function breaksKeyOrder(record) {
  if (isPlainRecord(record) || record.key === null)
    return false;
  return parseRunAt(record) > (record instanceof DueRecord ? record.dueAtMs : 0);
}
function describeWrongRunAt({ headers }) {
  const text = JSON.stringify(readHeaderText(headers, RUN_AT).slice(0, 60));
  return `the header ${RUN_AT} is ${text}, expected a time like 2027-01-31T08:00:00Z or milliseconds since 1970`;
}
function noHeader() {
  return null;
}
function headerReader(headers) {
  return (name) => {
    const bytes = findHeader(headers, name);
    if (bytes === undefined)
      return null;
    const text = decodeUtf8Strictly(bytes);
    if (text !== null)
      return withoutByteOrderMark(text);
    throw new OutcomeUnknown(`the header ${name}: ${notUtf8(bytes)}; read its bytes from task.headers`);
  };
}
var InvalidRecord, LAST_DIGITS, ORDERED_RUN_AT;
var init_task_maker = __esm(() => {
  init_identity();
  init_errors();
  init_utf8();
  init_task_log();
  init_decode_json();
  init_headers2();
  init_later();
  init_outcome_errors();
  init_own_record();
  init_redrive();
  init_replay();
  init_filter();
  init_schema();
  init_settled();
  init_task_id();
  init_bypass();
  InvalidRecord = class InvalidRecord extends Error {
    name = "InvalidRecord";
    stack = "";
    mayHaveRun = false;
  };
  LAST_DIGITS = Array.from({ length: 1000 }, (_, number) => String(number).padStart(3, "0"));
  ORDERED_RUN_AT = `it has a key and the header ${RUN_AT}, but its topic has order: "key", where a task cannot wait for a time; ` + "send it without one of them, or rerun it when its time has come";
});

// src/util/inspector.ts
function isInspected() {
  if (import_node_inspector.url() !== undefined)
    return true;
  if (process.versions["bun"] === undefined)
    return false;
  const { BUN_INSPECT = "", BUN_OPTIONS = "" } = process.env;
  return BUN_INSPECT !== "" || `${BUN_OPTIONS} ${readCommandLine()}`.split(/[\s\0]/).some((word) => INSPECT_FLAG.test(word));
}
function readCommandLine() {
  try {
    return import_node_fs8.readFileSync("/proc/self/cmdline", "utf8");
  } catch {
    return import_node_child_process3.spawnSync("ps", ["-ww", "-o", "args=", "-p", String(process.pid)], { encoding: "utf8" }).stdout ?? "";
  }
}
var import_node_child_process3, import_node_fs8, import_node_inspector, INSPECT_FLAG;
var init_inspector = __esm(() => {
  import_node_child_process3 = require("node:child_process");
  import_node_fs8 = require("node:fs");
  import_node_inspector = require("node:inspector");
  INSPECT_FLAG = /^--inspect(-wait|-brk)?(=|$)/;
});

// src/sdk/testing/messages.ts
function toRecordData({ offset, timestampMs, key, value, headers }) {
  const text = (bytes) => Buffer.from(bytes).toString("base64");
  const list = Object.entries(headers).map(([name, bytes]) => [name, text(bytes)]);
  return { offset, timestampMs, key: key && text(key), value: value && text(value), headers: list };
}
function fromRecordData({ offset, timestampMs, key, value, headers }) {
  const bytes = (text) => ownBytes(Buffer.from(text, "base64"));
  return {
    offset,
    timestampMs,
    key: key === null ? null : bytes(key),
    value: value === null ? null : bytes(value),
    headers: Object.fromEntries(headers.map(([name, text]) => [name, bytes(text)]))
  };
}
var ANSWER_LOST = "the test cell has lost the answer";
var init_messages = __esm(() => {
  init_own_record();
});

// src/sdk/testing/handlers.ts
class Handlers {
  isDebugged = isInspected();
  #types;
  #logger;
  #node;
  #observations = new Map;
  #running = new Map;
  #payloads = new Map;
  #decoded = 0;
  #isReporting = false;
  #onIdle;
  constructor(types, logger, node) {
    this.#types = new Map(types.map((type) => [type.topic, type]));
    this.#logger = logger;
    this.#node = node;
  }
  get typeData() {
    return [...this.#types.values()].map(({ app: _app, relays: _relays, ...type }) => ({
      ...type,
      idRule: typeof type.idRule === "function" ? "function" : type.idRule,
      hasFilter: type.filter !== null,
      hasDecode: type.decode !== decodeJson,
      hasCheck: type.check !== null
    }));
  }
  outcomeOf({ offset, reason, error: deadLetterError, ...end }) {
    const { attempts, checks, error: thrown, followUps } = this.#observationsFor(end.topic, offset);
    const error = thrown ?? (deadLetterError === undefined ? undefined : new Error(deadLetterError));
    return { ...end, reason, attempts, checks, error, followUps: [...followUps.values()] };
  }
  progressOf({ topic, id }) {
    const running = [...this.#running.values()].find(({ call }) => call.topic === topic && call.id === id);
    return running?.activity.progress ?? null;
  }
  async abortAll() {
    for (const number of this.#running.keys())
      this.abort(number, "AbortError", "the test cell is closed");
    if (this.#running.size > 0)
      await new Promise((resolve) => this.#onIdle = resolve);
  }
  ping() {
    return null;
  }
  filter(topic, record) {
    return this.#types.get(topic).filter(fromRecordData(record));
  }
  taskId(topic, record) {
    return this.#types.get(topic).taskId(fromRecordData(record));
  }
  async decode(topic, record) {
    const type = this.#types.get(topic);
    try {
      const payload = await type.decode(fromRecordData(record));
      this.#payloads.set(++this.#decoded, payload);
      return { value: this.#decoded };
    } catch (thrown) {
      return endAfter(thrown, type.check !== null);
    }
  }
  async call(call) {
    const type = this.#types.get(call.topic);
    const notes = this.#observationsFor(call.topic, call.record.offset);
    const controller = new AbortController;
    this.#running.set(call.number, { call, controller, activity: new Activity });
    const failures = new Map;
    let wasSkipped = false;
    const noteSkipped = () => void (wasSkipped = true);
    const context = { ...this.#buildContext(call, controller.signal, failures), noteSkipped };
    let value;
    try {
      if (call.attempt > 0)
        notes.attempts++;
      value = await (call.attempt > 0 ? type.execute : type.check)(await this.#buildTask(type, call), context);
      const failure = (call.attempt > 0 ? errorForReturnValue(value, type.check !== null) : null) ?? failures.values().next().value;
      if (failure !== undefined)
        throw failure;
      if (call.losesAnswer)
        throw new OutcomeUnknown(ANSWER_LOST);
      return { value: isPlain(value) ? value : {}, wasSkipped };
    } catch (thrown) {
      notes.error = thrown;
      value = undefined;
      if (call.attempt > 0)
        controller.abort(new DOMException("its attempt has failed", "AbortError"));
      return endAfter(thrown, !guessesFromErrors(type) || failures.size > 0);
    } finally {
      if (call.attempt === 0)
        notes.checks.push(ANSWERS.find((answer) => answer === value) ?? "none");
      this.#running.delete(call.number);
      if (this.#running.size === 0)
        this.#onIdle?.();
    }
  }
  async abort(call, name, message) {
    this.#running.get(call)?.controller.abort(new DOMException(message, name));
  }
  async log(level, message, fields) {
    this.#logger[level](message, fields);
  }
  #observationsFor(topic, offset) {
    const key = `${topic}:${offset}`;
    if (!this.#observations.has(key))
      this.#observations.set(key, { attempts: 0, checks: [], error: undefined, followUps: new Map });
    return this.#observations.get(key);
  }
  #buildTask(type, { id, record, payload: number }) {
    const payload = this.#payloads.get(number ?? 0);
    this.#payloads.delete(number ?? 0);
    const maker = new TaskMaker(number === null ? type : { ...type, decode: () => payload }, 0, "");
    return maker.make({ ...fromRecordData(record), knownId: id });
  }
  #buildContext(call, signal, failures) {
    const send = (topic, payload, options = {}) => {
      const key = [topic, options?.name, options?.id].map(String).join(" ");
      const sent = this.#send(call, topic, payload, options);
      sent.then(() => failures.delete(key), (error) => failures.set(key, error));
      return sent;
    };
    const { attempt, isLastAttempt, token } = call;
    const type = this.#types.get(call.topic);
    const { app, check, handlerTimeoutMs, onUnknown } = type;
    return {
      app: app?.value,
      signal,
      attempt,
      isLastAttempt,
      token: FencingToken.parse(token),
      log: boundedLogger(this.#logger),
      progress: (fraction, text) => this.#report(call.number, fraction, text),
      yieldTurn: () => this.#node.call("roundTrip").finally(() => signal.throwIfAborted()),
      send,
      hasCheck: check !== null,
      handlerTimeoutMs,
      rerunsUnknown: onUnknown === "execute",
      isDebugged: this.isDebugged,
      joinBatch: (batch) => void this.#node.call("joinBatch", call.number, batch).catch(() => {
        return;
      }),
      callRefused: (ms, isQuota = false) => this.#node.call("callRefused", call.number, ms, isQuota).catch(() => {
        return;
      })
    };
  }
  #report(call, fraction, text) {
    const running = this.#running.get(call);
    running?.activity.setProgress(fraction, text);
    if (running === undefined || this.#isReporting)
      return;
    this.#isReporting = true;
    Promise.allSettled([this.#node.call("noteProgress")]).then(() => this.#isReporting = false);
  }
  async #send(call, topic, payload, options) {
    if (call.losesAnswer)
      throw new OutcomeUnknown(ANSWER_LOST);
    let sending;
    let runAt;
    try {
      const { name, ...rest } = knownFields("options", options, ["name", ...SEND_OPTIONS]);
      const task = buildFollowUp(fromRecordData(call.record), payload, rest);
      const json = optionsAsJson(task);
      runAt = json.runAt;
      if (typeof task.value === "string")
        payload = parseJson(task.value);
      sending = this.#node.call("followUp", call.number, topic, Buffer.from(task.value).toString("base64"), {
        ..."name" in options && { name: parseIdentifier(name, "name") },
        ...!task.isIdGenerated && { id: task.id },
        urgent: isSentAsUrgent(asRecord(task)),
        ...json
      });
    } catch (cause) {
      throw new OutcomeUnknown(`context.send failed: ${describeError(cause)}`, { cause });
    }
    const id = await sending.catch((error) => Promise.reject(new OutcomeUnknown(error.message)));
    const { followUps } = this.#observationsFor(call.topic, call.record.offset);
    const key = `${topic}/${id}`;
    if (!followUps.has(key))
      followUps.set(key, {
        topic,
        id,
        payload,
        ...runAt !== undefined && { runAt },
        ...options.urgent && { urgent: true }
      });
    return { id };
  }
}
function isPlain(value) {
  return ["undefined", "string", "number", "boolean"].includes(typeof value);
}
function endAfter(thrown, mayHaveActed) {
  const cause = findRootCause(thrown);
  const rootCause = cause === undefined ? undefined : toErrorData(cause);
  return { thrown: { ...toErrorData(thrown), rootCause, ...judgeThrown(thrown, mayHaveActed) } };
}
function toErrorData(thrown) {
  return { name: classOf(thrown), message: summarizeError(thrown) };
}
var ANSWERS;
var init_handlers = __esm(() => {
  init_json();
  init_outcome_errors();
  init_outgoing_task();
  init_send_error();
  init_task_fields();
  init_rule_id();
  init_tasks_request();
  init_activity();
  init_follow_ups();
  init_log_line();
  init_return_value();
  init_errors();
  init_decode_json();
  init_headers2();
  init_task_maker();
  init_inspector();
  init_messages();
  ANSWERS = ["executed", "not-executed", "unknown"];
});

// src/sdk/testing/test-cell.ts
function refuseRemovedOptions(options) {
  const given = [...REMOVED_KEYS].filter(([key]) => isObject(options) && key in options);
  if (given.length > 0)
    throw new ConfigurationError(given.map(([key, refusal]) => `${key}: ${refusal}`));
}
async function startTestCell(tasks, options = {}) {
  refuseRemovedOptions(options);
  knownFields("options", options, OPTIONS3);
  const { timeoutMs = TIMEOUT_MS, skipWaits = true, shiftRunAt = true, logger = SILENT, ...node } = options;
  checkDuration("timeoutMs", timeoutMs);
  checkedBoolean("skipWaits", skipWaits);
  checkedBoolean("shiftRunAt", shiftRunAt);
  if (["info", "warn", "error"].some((level) => typeof logger?.[level] !== "function"))
    throw badInput("logger", "an object with the functions info, warn and error", shown(logger));
  const types = resolveTasks([{ name: "startTestCell(tasks)", exported: tasks }]);
  if (types.some(({ relays }) => relays !== undefined))
    logger.warn("startTestCell: outboxRelay does not run in a test cell, so enqueued tasks stay in their table");
  const handlers = new Handlers(types, logger, { call: (name, ...given) => cell.call(name, ...given) });
  const cell = await openCellNode(handlers);
  const closeErrors = [];
  let closeApps;
  const close = async () => {
    const closed = cell.close();
    const aborted = handlers.abortAll();
    await closed;
    if (types.some(hasApp))
      await endsWithin(aborted, Math.max(...types.map((type) => type.abortGraceMs)));
    await closeApps?.();
    if (closeErrors.length > 0)
      throw closeErrors.splice(0)[0];
  };
  try {
    closeApps = await openApps(types, { onCloseError: (error) => closeErrors.push(error) });
    const { typeData, isDebugged } = handlers;
    const isTimeoutGiven = options.timeoutMs !== undefined;
    await cell.call("start", { types: typeData, isDebugged, node, skipWaits, shiftRunAt, timeoutMs, isTimeoutGiven });
  } catch (error) {
    await close().catch(() => {
      return;
    });
    throw error;
  }
  const outcomeOf = (end) => handlers.outcomeOf(end);
  const store = async (topic, tasks) => {
    await cell.call("send", topic, tasks);
    return tasks.map(({ id }) => ({ id }));
  };
  const answers = {
    task: (name) => cell.call("task", name),
    change: (change) => cell.call("change", change),
    wait: (...given) => cell.call("wait", ...given),
    async status(name, withError) {
      const status = await cell.call("status", name, withError);
      return status.state === "running" ? { ...status, progress: handlers.progressOf(name) } : status;
    }
  };
  return {
    async run(topic, payload, more) {
      const offset = await cell.call("send", topic, [newTask(typeOf(types, topic), payload, more)]);
      return outcomeOf(await cell.call("endOf", topic, offset));
    },
    send: async (topic, payload, more) => (await store(topic, [newTask(typeOf(types, topic), payload, more)]))[0],
    async sendMany(topic, list) {
      const tasks = checkAll(list, TASK_OPTIONS, (...given) => newTask(typeOf(types, topic), ...given));
      return store(typeOf(types, topic).topic, tasks);
    },
    ...checkedQuestions(answers, (topic) => typeOf(types, topic).topic),
    async trigger(topic, schedule, at) {
      checkSchedule(typeOf(types, topic), schedule);
      const time = at === undefined ? {} : { at: parseRunAtOption(at, "at") };
      return outcomeOf(await cell.call("trigger", { topic, schedule, ...time }));
    },
    settle: async () => (await cell.call("settle")).map((end) => outcomeOf(end)),
    skip: async (ms) => (await cell.call("skip", checkDuration("the time to skip", ms))).map((end) => outcomeOf(end)),
    close,
    [Symbol.asyncDispose]: close
  };
}
function checkDuration(what, ms) {
  if (Number.isFinite(ms) && ms >= 0)
    return ms;
  throw badInput(what, "a number of milliseconds", shown(ms));
}
function typeOf(all, topic) {
  const types = all.filter(isUserDefined);
  const type = types.find((each) => each.topic === topic);
  if (type !== undefined)
    return type;
  throw badInput("topic", `one of this cell (${types.map((each) => each.topic).join(", ")})`, shown(topic));
}
function checkSchedule({ topic, schedules = [] }, given) {
  const names = schedules.map(({ name }) => name);
  if (!names.includes(given))
    throw badInput("schedule", `one of ${topic} (${names.join(", ") || "it has none"})`, shown(given));
}
function newTask(type, payload, given = {}, at = "") {
  const { lose, ...options } = knownFields("options", given, TASK_OPTIONS);
  if (lose !== undefined && lose !== "answer" && lose !== "request")
    throw badInput(`${at}lose`, '"answer" or "request"', shown(lose));
  const task = outgoingTask(payload, options, at, type.topic);
  return { id: idByRule(task, type), record: toRecordData(asRecord(task)), lose };
}
var OPTIONS3, TASK_OPTIONS, TIMEOUT_MS = 4000, SILENT;
var init_test_cell = __esm(() => {
  init_questions();
  init_outgoing_task();
  init_rule_id();
  init_send_error();
  init_task_fields();
  init_errors();
  init_removed_options();
  init_values();
  init_apps();
  init_resolve();
  init_cell_process();
  init_handlers();
  init_messages();
  OPTIONS3 = ["timeoutMs", "skipWaits", "shiftRunAt", "logger", "checkAttemptsMax", "checkBackoffMs", "unknownMax"];
  TASK_OPTIONS = [...SEND_OPTIONS, "lose"];
  SILENT = { info: () => {
    return;
  }, warn: () => {
    return;
  }, error: () => {
    return;
  } };
});

// src/sdk/testing/test-context.ts
function createTestContext(given = {}) {
  const signal = given.signal ?? new AbortController().signal;
  return {
    signal,
    token: new FencingToken(1, 1),
    attempt: 1,
    isLastAttempt: false,
    log: { info() {}, warn() {}, error() {} },
    app: undefined,
    send(topic) {
      throw new Error(`createTestContext: expected a send for the follow-up to ${topic}, got none`);
    },
    progress() {},
    yieldTurn: async () => signal.throwIfAborted(),
    ...given
  };
}
var init_test_context = () => {};

// src/sdk/testing/index.ts
var exports_testing = {};
__export(exports_testing, {
  createTestContext: () => createTestContext,
  startTestCell: () => startTestCell
});
var init_testing = __esm(() => {
  init_test_cell();
  init_test_context();
});

var exports_entry = {};
__export(exports_entry, {
  load: () => load
});
module.exports = __toCommonJS(exports_entry);
var load = { index: () => (init_outside_bun(), __toCommonJS(exports_outside_bun)), client: () => (init_client3(), __toCommonJS(exports_client)), http: () => (init_http(), __toCommonJS(exports_http)), postgres: () => (init_postgres(), __toCommonJS(exports_postgres)), test: () => (init_testing(), __toCommonJS(exports_testing)) };
// Annotate the CommonJS export names for ESM import in node:
0 && (module.exports = { load: null });
