/** The entry point of the bundle that `start-node.ts` evaluates. */
import * as programNode from "../../node/process/program-node.ts";
import { assertFfiLoads } from "./stand-ins/ffi.ts";
import { loadHashes } from "./stand-ins/hashes.ts";

export async function loadProgramNode(): Promise<typeof programNode> {
  assertFfiLoads();
  await loadHashes();
  return programNode;
}
