/**
 * Commits offsets for `GroupSession`, and reports exactly what is known about the outcome. Unlike kafkajs, it never
 * retries a commit and never sends one in a later group generation, where the partition may have another owner.
 */
import type OffsetManager from "kafkajs/src/consumer/offsetManager";
import { createErrorFromCode } from "kafkajs/src/protocol/error";
import { endsWithin } from "../../../../util/waiting.ts";
import { split } from "../../split.ts";
import type { CommitOutcome, PartitionCommit } from "../../task-log.ts";
import { findGroupCoordinator } from "../admin-requests.ts";
import { exchange } from "../client/direct-request.ts";
import { classifyCommitError, isAccessDenied } from "../client/kafka-errors.ts";
import { commitRequest } from "./commit-request.ts";

const COMMIT_TIMEOUT_MS = 10_000;
const LOOK_UP_MS = 2_000;

/** The memberships whose last commit had an unknown outcome. Their next commit first looks up the group coordinator. */
const needsCoordinatorLookup = new WeakSet<OffsetManager>();

/**
 * Kafka stores the commits of one request as one batch, and refuses a batch above `max.message.bytes` (1 MiB by
 * default). So a large commit takes several requests.
 */
const REQUEST_LIMITS = { countMax: Number.POSITIVE_INFINITY, bytesMax: 512 * 1024 };
const OFFSET_BYTES = 100;

/** @param membership kafkajs's object for the last completed join; null if there is none */
export async function commitInGeneration(
  membership: OffsetManager | null,
  generation: number,
  commits: readonly PartitionCommit[],
): Promise<CommitOutcome> {
  if (membership === null) return { outcome: "refused", reason: "this consumer is in no group generation" };
  const { groupId, generationId } = membership;
  if (generationId !== generation) {
    return { outcome: "refused", reason: `group generation ${generation} is over, now is ${generationId}` };
  }
  const invalid = commits.find(({ position }) => !Number.isSafeInteger(position) || position < 0);
  if (invalid !== undefined) return { outcome: "fatal", reason: `${invalid.position} is not a valid offset to commit` };

  const until = performance.now() + COMMIT_TIMEOUT_MS;
  const without: string[] = [];
  const bytesOf = ({ topic, metadata }: PartitionCommit): number =>
    OFFSET_BYTES + 3 * groupId.length + topic.length + metadata.length;
  for (const [index, part] of split(commits, bytesOf, REQUEST_LIMITS).entries()) {
    const result = await commitPart(membership, part, until);
    if (result.outcome === "committed") {
      without.push(...(result.without ?? []));
      continue;
    }
    // "refused" would mean that nothing was committed, but the earlier parts are committed.
    return index > 0 && result.outcome === "refused" ? { outcome: "unknown", reason: result.reason } : result;
  }
  return without.length === 0 ? { outcome: "committed" } : { outcome: "committed", without };
}

/**
 * If this user may not read one topic, the request fails with that topic's error, although the other topics are
 * committed. Then each topic is committed alone, to learn its own outcome.
 */
async function commitPart(
  membership: OffsetManager,
  commits: readonly PartitionCommit[],
  until: number,
): Promise<CommitOutcome> {
  const result = await commitOnce(membership, commits, until);
  if (result.outcome !== "unknown" || !result.isForbidden) return result;
  const topics = Map.groupBy(commits, ({ topic }) => topic);
  if (topics.size === 1) return result;
  const without: string[] = [];
  for (const [topic, own] of topics) {
    const { outcome, reason = "" } = await commitOnce(membership, own, until);
    if (outcome === "refused") return { outcome: "unknown", reason };
    if (outcome !== "committed") without.push(topic);
  }
  return without.length === topics.size ? result : { outcome: "committed", without };
}

type CommitResult = CommitOutcome & { readonly reason?: string; readonly isForbidden?: boolean };

async function commitOnce(
  membership: OffsetManager,
  commits: readonly PartitionCommit[],
  until: number,
): Promise<CommitResult> {
  let givenUp = false;
  let result: CommitResult = { outcome: "unknown", reason: `no answer within ${COMMIT_TIMEOUT_MS} ms` };
  const send = async (): Promise<void> => {
    if (needsCoordinatorLookup.delete(membership)) await refreshGroupCoordinator(membership);
    const coordinator = await membership.getCoordinator();
    if (givenUp) return; // a late commit could overwrite a newer one
    const { errorCode } = await exchange(coordinator, commitRequest(coordinator, membership, commits));
    if (errorCode !== 0) throw createErrorFromCode(errorCode);
    result = { outcome: "committed" };
  };
  const sent = send().catch((error: unknown) => {
    result = { ...classifyCommitError(error), isForbidden: isAccessDenied(error) };
  });
  await endsWithin(sent, Math.max(0, until - performance.now()));
  givenUp = true;
  if (result.outcome === "unknown" && result.isForbidden !== true) needsCoordinatorLookup.add(membership);
  return result;
}

/**
 * Finds the group coordinator again, which may have moved. kafkajs does that only when it joins, and a draining node
 * joins only after its last commit. A new group coordinator knows the member and its generation, so the commit can
 * succeed there. If the look-up fails, the old one is tried again.
 */
async function refreshGroupCoordinator(membership: OffsetManager): Promise<void> {
  const found = findGroupCoordinator(membership.cluster, membership.groupId).then(
    (coordinator) => void (membership.coordinator = coordinator),
    () => undefined,
  );
  await endsWithin(found, LOOK_UP_MS);
}
