/** Asks the node what an action would do. */
import type { ActionProgress, ActionRequest } from "../../api/actions.ts";
import { parseAnswer } from "../node/parse-answer.ts";
import { readLines, request } from "../node/request.ts";

export async function dryRun(asked: ActionRequest, signal: AbortSignal): Promise<ActionProgress> {
  const path = asked.action === "cancel" ? "actions?waitMs=0" : "actions";
  for await (const line of readLines(await request(path, signal, { ...asked, dryRun: true }))) {
    const progress = parseAnswer<ActionProgress>(line);
    if (progress.state !== "running") return progress;
  }
  throw new Error("the response has no last line");
}
