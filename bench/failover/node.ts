/** One node in a container, with ports of its own. */
import { freeListeners } from "../../src/cli/demo/cell.ts";
import { getStatus } from "../../src/admin/requests/cell-status.ts";
import type { NodeStatus } from "../../src/admin/api/node-status.ts";
import type { StartOptions } from "../../test/support/servers/processes.ts";
import { Container } from "../harness/container.ts";

const STATUS_TIMEOUT_MS = 2_000;

export class ContainedNode extends Container {
  readonly #url: string;

  constructor(name: string, command: readonly string[], options: StartOptions) {
    const { flags, url } = freeListeners();
    super(name, [...command, "--node-id", name, ...flags], options);
    this.#url = url;
  }

  async status(): Promise<NodeStatus | null> {
    return (await getStatus(this.#url, STATUS_TIMEOUT_MS)).status;
  }
}
