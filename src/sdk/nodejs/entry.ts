/** The entry point of the bundle that `start-node.ts` evaluates. */
import { startNode } from "../../index.ts";
import { assertFfiLoads } from "./stand-ins/ffi.ts";
import { loadHashes } from "./stand-ins/hashes.ts";

export async function loadStartNode(): Promise<typeof startNode> {
  assertFfiLoads();
  await loadHashes();
  return startNode;
}
