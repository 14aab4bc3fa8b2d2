/** Types for the two compression packages that `codecs.ts` uses. They ship none of their own. */

declare module "lz4js" {
  /**
   * Writes into `target` from `targetIndex` on, and returns the index after the last byte. Checks no bounds: the caller
   * must compare the result with the length of `target`.
   */
  export function decompressBlock(
    source: Uint8Array,
    target: Uint8Array,
    sourceIndex: number,
    sourceLength: number,
    targetIndex: number,
  ): number;
}

declare module "snappyjs" {
  /** @throws Error if the data has another format or declares more than `lengthMax` bytes */
  export function uncompress(compressed: Uint8Array, lengthMax: number): Uint8Array;
}
