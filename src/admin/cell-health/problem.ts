/** What all finders of problems build their results from. */
import type { Problem } from "../api/overview.ts";
import { listText } from "../text/words.ts";

export interface ProblemWithCost extends Problem {
  /** About how many tasks wait or fail because of the problem. Missing if they cannot be counted. */
  readonly tasks?: number;
  /** It counts tasks that have ended badly, which a healthy cell has too. So a lost node goes first in the headline. */
  readonly isAboutEndedTasks?: true;
  /** The name of the alarm, if the problem is one. */
  readonly alarm?: string;
}

export function problem(level: Problem["level"], text: string, advice: string, detail = ""): Problem {
  return { level, text, detail, advice };
}

export function idsText(nodes: readonly { readonly nodeId: string }[]): string {
  return listText(nodes.map(({ nodeId }) => nodeId));
}
