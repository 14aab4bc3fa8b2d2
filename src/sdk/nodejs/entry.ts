/** The entry point of the bundle that `load-node.ts` loads. */
import * as programNode from "../../node/process/program-node.ts";
import { assertFfiLoads } from "./stand-ins/ffi.ts";
import { loadHashes } from "./stand-ins/hashes.ts";

export async function loadProgramNode(): Promise<typeof programNode> {
  assertFfiLoads();
  await loadHashes();
  return programNode;
}
