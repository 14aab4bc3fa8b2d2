/** Groups the latest errors of a topic on this node, so that the overview can name the commonest one of the cell. */
import type { TaskError } from "../../../tasks/records/dead-letter.ts";
import type { CommonError } from "../../../admin/cell-health/cell-facts.ts";
import { shortened } from "../../../util/errors.ts";
import { toErrorPattern } from "../failed/error-pattern.ts";

const GROUPS_MAX = 3;
const LENGTH_MAX = 200;

/** Returns the largest groups. One whose errors all have the same text needs no placeholders. */
export function findCommonErrors(topic: string, errors: readonly TaskError[]): CommonError[] {
  const texts = errors.map(({ name, message, cause }) => cause ?? `${name}: ${message}`);
  const groups = [...Map.groupBy(texts, (text) => toErrorPattern(text, ""))].map(([pattern, same]) => {
    const isUniform = same.length > 1 && new Set(same).size === 1;
    return { topic, error: isUniform ? shortened(same[0]!, LENGTH_MAX) : pattern, share: same.length / texts.length };
  });
  return groups.sort((a, b) => b.share - a.share).slice(0, GROUPS_MAX);
}
