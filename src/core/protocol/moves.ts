/** What nodes and their leader tell each other so that a full node can move tasks to an idle one (R35). */
import type { PartitionId } from "./identity.ts";

/** So many first attempts of the topic will not start soon on this node, because its slots are full. */
export interface Surplus {
  readonly topic: number;
  readonly count: number;
}

/** So many tasks may move to this due partition of `<topic>.later`. */
export interface Match {
  readonly partitionId: PartitionId;
  readonly count: number;
}

/** The node owns this due partition, and has slots for so many more tasks of its topic. */
export interface Offer extends Match {
  /** How many moved tasks the partition has delivered in this assignment. */
  readonly arrived: number;
}

/** A topic that has lately had a surplus. The flags are about the other nodes: they say whether a report is worthwhile. */
export interface WantedTopic {
  readonly topic: number;
  readonly hasSurplus: boolean;
  readonly hasOffers: boolean;
}

/** Each response to a report lists the wanted topics. */
export const WANTED_TOPICS_MAX = 256;
