/**
 * A node that records when its process was dead or frozen. The judge needs that, because a handler cannot record that
 * it was killed.
 */
import { type NodeSpec, TestNode } from "../../support/cluster-node.ts";
import type { Halt } from "./policies.ts";

export class MonitoredNode extends TestNode {
  readonly #halts: Halt[];
  #pausedAt = 0;

  constructor(spec: NodeSpec, halts: Halt[]) {
    super(spec);
    this.#halts = halts;
    this.#watch();
  }

  override pause(): void {
    super.pause();
    this.#pausedAt = Date.now();
  }

  override continue(): void {
    this.#halts.push({ node: this.name, from: this.#pausedAt, to: Date.now() });
    super.continue();
  }

  override async restart(): Promise<void> {
    await super.restart();
    this.#watch();
  }

  #watch(): void {
    void this.exited.then(() => this.#halts.push({ node: this.name, from: Date.now() }));
  }
}
