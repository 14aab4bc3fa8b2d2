/**
 * Tells whether objects that cannot be copied have changed. `batched` asks before it gives a payload to a second call,
 * and a wrong "no" would pay a changed amount. So an object whose state cannot be read counts as changed.
 *
 * Such state is recognised by source text, because JavaScript offers no other way to find a `#private` field:
 *
 *     class Money { #cents = 5; get cents() { return this.#cents; } }     // read through its getter
 *     class Purse { #cents = 5; add(cents) { this.#cents += cents; } }    // unreadable
 *     { add: (more) => (cents += more) }                                  // unreadable: a closure
 *
 * The exception is an unreadable object that several owners have, such as the function `format` in each amount of
 * currency.js. It holds no state of one task, and a task that started anew would get the same object again.
 */

/** An object can lead to a connection pool, and from there to most of the heap. More than this count as unreadable. */
const OBJECTS_MAX = 1_000;

/** Returns a part of an object's state. */
type Reader = (object: never) => Iterable<unknown>;

const readEntries = (entries: Iterable<readonly unknown[]>): unknown[] => [...entries].flat();
const readBytes = (bytes: ArrayBufferLike, start?: number, length?: number): string[] =>
  length === 0 ? [] : [Buffer.from(bytes, start, length).toString("latin1")];
const readNothing = (): unknown[] => [];

/** By name, so that the classes of another realm are found too. */
const BUILT_IN_READERS: ReadonlyMap<string, Reader> = new Map<string, Reader>([
  ["Array", (array: unknown[]) => array],
  ["Set", (set: Set<unknown>) => set],
  ["Date", (date: Date) => [date.getTime()]],
  ["URL", (url: URL) => [url.href]],
  ["ArrayBuffer", (bytes: ArrayBuffer) => readBytes(bytes)],
  ...["Map", "URLSearchParams", "Headers", "FormData"].map((name) => [name, readEntries] as const),
  ...["Object", "Error", "RegExp", "Blob"].map((name) => [name, readNothing] as const),
]);

const NATIVE_CODE = /\{\s*\[native code\]\s*\}\s*$/;
/** A use of `#cents`, but no call of `#round()`. */
const PRIVATE_FIELD = /\.(#[\p{ID_Continue}$]+)(?![\p{ID_Continue}$(])/gu;
/** A getter or a method that only returns a private field. No other is called: that of an ORM can start a query. */
const PLAIN_GETTER = /^[^(]*\(\)\s*\{\s*return this\.(#[\p{ID_Continue}$]+);?\s*\}$/u;
/** `cents.set(this, 5)` or `__privateGet(this, …)`, which compilers write for a private field. */
const WEAK_MAP_FIELD = /(?:\.[gs]et|[pP]rivate\w*)\(this\s*[,)]/;

/** By prototype. Null if its instances are unreadable. */
const readersCache = new WeakMap<object, readonly Reader[] | null>();

/** By unreadable object: the only owner that has it, or null if there are several. */
const soleOwners = new WeakMap<object, string | null>();

interface Contents {
  readonly values: unknown[];
  readonly unreadable: object[];
}

/**
 * Returns a function that is true if these objects, or those in them, may have changed. Neither throws. `owner` names
 * the task that has them.
 */
export function watchChanges(roots: readonly object[], owner: string): () => boolean {
  const before = listContents(roots);
  if (before === null) return () => true;
  const { values, unreadable } = before;
  for (const object of unreadable) if (soleOwners.getOrInsert(object, owner) !== owner) soleOwners.set(object, null);
  return () => {
    if (unreadable.some((object) => soleOwners.get(object) !== null)) return true;
    const after = listContents(roots)?.values;
    return after?.length !== values.length || after.some((value, index) => !Object.is(value, values[index]));
  };
}

/** Returns null if the objects are too many, or if reading them fails. */
function listContents(roots: readonly object[]): Contents | null {
  const contents: Contents = { values: [], unreadable: [] };
  const objects = new Set(roots);
  const sizeMax = objects.size + OBJECTS_MAX;
  try {
    // The loop also visits the objects that it adds.
    for (const object of objects) {
      if (objects.size > sizeMax) return null;
      const readers = findReaders(object);
      if (readers === null) contents.unreadable.push(object);
      for (const read of readers ?? [])
        for (const value of read(object as never)) {
          contents.values.push(value);
          if (Object(value) === value) objects.add(value as object);
        }
    }
  } catch {
    return null; // a proxy, or a detached buffer
  }
  return contents;
}

function findReaders(object: object): readonly Reader[] | null {
  // A function that uses `this.cents` works on an object that is watched. Any other may keep its state in a closure,
  // also one that ends with `return this`.
  if (typeof object === "function") return /\bthis[.[]/.test(sourceOf(object)) ? [] : null;
  if (ArrayBuffer.isView(object)) return [() => readBytes(object.buffer, object.byteOffset, object.byteLength)];
  return readersOfClass(Object.getPrototypeOf(object) as object | null);
}

function readersOfClass(prototype: object | null): readonly Reader[] | null {
  if (prototype === null) return [readProperties];
  if (!readersCache.has(prototype)) readersCache.set(prototype, buildReaders(prototype));
  return readersCache.get(prototype)!;
}

function buildReaders(prototype: object): readonly Reader[] | null {
  const constructor: unknown = Object.getOwnPropertyDescriptor(prototype, "constructor")?.value;
  const name = typeof constructor === "function" ? constructor.name : "";
  const source = sourceOf(constructor);
  const isNative = NATIVE_CODE.test(source);
  // Node.js writes some of its classes in JavaScript.
  const builtIn = isNative || constructor === Reflect.get(globalThis, name) ? BUILT_IN_READERS.get(name) : undefined;
  if (builtIn !== undefined) return name === "Array" ? [builtIn] : [builtIn, readProperties];
  const isImmutable = String(Reflect.get(prototype, Symbol.toStringTag)).startsWith("Temporal.");
  if (isImmutable) return [];
  if (isNative || WEAK_MAP_FIELD.test(source)) return null;
  const own = privateFieldReaders(prototype, source);
  const inherited = readersOfClass(Object.getPrototypeOf(prototype) as object | null);
  return own && inherited && [...own, ...inherited];
}

/** Returns null unless each private field in the class's source has a plain getter. */
function privateFieldReaders(prototype: object, source: string): Reader[] | null {
  const getters = new Map<string, Reader>();
  for (const member of readProperties(prototype)) {
    const field = PLAIN_GETTER.exec(sourceOf(member))?.[1];
    if (field !== undefined) getters.set(field, (object) => [(member as () => unknown).call(object)]);
  }
  return [...source.matchAll(PRIVATE_FIELD)].every(([, field]) => getters.has(field!)) ? [...getters.values()] : null;
}

/** Of an accessor, it returns the getter itself. */
function readProperties(object: object): unknown[] {
  return Reflect.ownKeys(object).map((key): unknown => {
    const property: { value?: unknown; get?: unknown } = Object.getOwnPropertyDescriptor(object, key)!;
    return property.get ?? property.value;
  });
}

function sourceOf(value: unknown): string {
  return typeof value === "function" ? Function.prototype.toString.call(value) : "";
}
