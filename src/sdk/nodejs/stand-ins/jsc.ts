/** `bun:jsc` for Node.js. */
export function heapSize(): number {
  return process.memoryUsage().heapUsed;
}
