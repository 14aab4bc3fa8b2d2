/** The messages between a client and a server of the simulated ZooKeeper. */
import type { SessionTicket } from "../../../../src/backends/coordinator/coordinator.ts";
import type { TreeNode, TreeOperation, TreeRefusal } from "./tree.ts";

export interface Hello {
  readonly sessionMs: number;
  readonly resume: SessionTicket | null;
  readonly zxid: number;
}

/** `operations` gets the session's id, because the session owns its ephemeral nodes. */
export type Request =
  | { readonly type: "exists" | "get" | "children"; readonly path: string; readonly watch: boolean }
  | { readonly type: "write"; readonly operations: (session: string) => readonly TreeOperation[] }
  | { readonly type: "close" };

export type Result =
  | { readonly type: "node"; readonly node: TreeNode | null }
  | { readonly type: "children"; readonly names: readonly string[] }
  | { readonly type: "written"; readonly versions: readonly number[] }
  | { readonly type: "refused"; readonly refused: TreeRefusal }
  | { readonly type: "expired" };

export type WatchEvent = "created" | "changed" | "deleted" | "children";
