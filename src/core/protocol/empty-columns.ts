/** An empty column of a batch stands for its usual values. Batches share these, which saves the allocation. */
export const NO_BYTES = new Uint8Array(0);
export const NO_WORDS = new Uint32Array(0);
export const NO_NUMBERS = new Float64Array(0);
