/**
 * Returns a deep copy of plain objects, arrays, dates and buffers. Functions and instances of other classes are shared
 * with the original and added to `shared`, because `structuredClone` would strip their methods. It does not recurse, so
 * no nesting is too deep.
 */
export function copyData<T>(data: T, shared: object[] = []): T {
  const copies = new Map<object, object>();
  const beginCopy = (value: unknown): unknown => {
    if (typeof value === "function") shared.push(value);
    if (typeof value !== "object" || value === null) return value;
    const prototype: unknown = Object.getPrototypeOf(value);
    if (prototype === Date.prototype) return new Date(value as Date);
    if (Buffer.isBuffer(value)) return Buffer.from(value);
    if (prototype !== Object.prototype && prototype !== Array.prototype) {
      shared.push(value);
      return value;
    }
    if (!copies.has(value)) copies.set(value, Array.isArray(value) ? [] : {});
    return copies.get(value);
  };
  const root = beginCopy(data) as T;
  // The loop also visits the copies that it adds. Hidden properties count too: `parseJson` adds one beside a bigint.
  for (const [original, copy] of copies)
    for (const key of Reflect.ownKeys(original)) {
      const property = Object.getOwnPropertyDescriptor(original, key)!;
      if ("value" in property) property.value = beginCopy(property.value);
      else beginCopy(Reflect.get(property, "get"));
      Object.defineProperty(copy, key, property);
    }
  return root;
}
