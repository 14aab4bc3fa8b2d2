/** Sends a client to another node when this one has lost its connection to Kafka. See `FAIL_OVER_HEADER`. */
import { FAIL_OVER_HEADER } from "../../../admin/api/fail-over.ts";
import { type Call, NotServing } from "./route.ts";

interface ReadingNode {
  readonly options: { readonly singleNode: boolean };
  readonly parts: { readonly journal: { readonly isSilent: boolean } };
}

/** A single node has nobody to send the client to. That of a test cell also seems silent after each jump of its clock. */
export function shouldFailOver({ request }: Call, node: ReadingNode): boolean {
  return request.headers.has(FAIL_OVER_HEADER) && !node.options.singleNode && node.parts.journal.isSilent;
}

export function noKafka(): NotServing {
  return new NotServing("this node gets no answer from Kafka");
}
