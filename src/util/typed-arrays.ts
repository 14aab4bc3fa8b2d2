/** Helpers for large tables whose columns are typed arrays. */
export type Column = Float64Array<ArrayBuffer> | Uint32Array<ArrayBuffer> | Uint8Array<ArrayBuffer>;

/**
 * Returns the array with another length, and frees the old one at once. A copy would leave it to the garbage collector,
 * and a large table that grows in small steps would leave several times its size.
 */
export function resized<T extends Column>(array: T, length: number): T {
  return viewLike(array, array.buffer.transfer(length * array.BYTES_PER_ELEMENT));
}

/** Returns a view of `buffer` that has the type of `array`. */
export function viewLike<T extends Column>(array: T, buffer: ArrayBuffer): T {
  return new (array.constructor as new (buffer: ArrayBuffer) => T)(buffer);
}

/** The first index below `length` whose number is not less than `wanted`, or `length`. */
export function lowerBound(ascending: ArrayLike<number>, length: number, wanted: number): number {
  let low = 0;
  let high = length;
  while (low < high) {
    const middle = (low + high) >>> 1;
    if (ascending[middle]! < wanted) low = middle + 1;
    else high = middle;
  }
  return low;
}
