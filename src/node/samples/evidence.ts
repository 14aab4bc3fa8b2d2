/** What both tests of one topic's check work with: the cell's findings, and this node's open samples (R33). */
import type { CheckFindings, SampledTask } from "../../backends/coordinator/check-findings.ts";
import type { Incarnation } from "../../core/protocol/identity.ts";
import type { Change, FindingsStore } from "./findings.ts";
import { SampleQueue } from "./sample-queue.ts";

export interface EvidenceSources {
  readonly store: FindingsStore;
  readonly incarnation: Incarnation;
  /** Null while the members are not known. */
  readonly registered: () => readonly Incarnation[] | null;
}

export class Evidence {
  readonly queue = new SampleQueue();
  readonly #topic: string;
  readonly #sources: EvidenceSources;

  constructor(topic: string, sources: EvidenceSources) {
    this.#topic = topic;
    this.#sources = sources;
  }

  get findings(): CheckFindings {
    return this.#sources.store.of(this.#topic);
  }

  change(change: Change): void {
    this.#sources.store.change(this.#topic, change);
  }

  isOwn({ node }: SampledTask): boolean {
    return node === this.#sources.incarnation;
  }

  /** Whether the process that has taken this sample is gone. */
  readonly isAbandoned = (sampled: SampledTask): boolean =>
    !this.isOwn(sampled) && this.#sources.registered()?.includes(sampled.node) === false;
}
