/** Says which delayed, dead and parked tasks are left. Whoever deletes a topic often deletes its side topics too. */
import type { UnresolvedTasksRecord } from "../../backends/coordinator/coordinator.ts";
import { counted, timeText } from "../../admin/text/words.ts";
import type { KeptCellFacts, TopicFacts } from "./facts.ts";

const CONTENTS = { later: "delayed tasks and retries", dead: "dead tasks", parked: "parked tasks" } as const;

export interface SideTopic {
  readonly kind: keyof typeof CONTENTS;
  readonly name: string;
}

export function listSideTopics({ topics, letterTopics = [] }: KeptCellFacts["topicList"], topic: string): SideTopic[] {
  const { laterTopic } = topics.find((each) => each.topic === topic)!;
  return [{ kind: "later", name: laterTopic }, ...letterTopics.filter((each) => each.topic === topic)];
}

export function describeMissing({ kind, name }: SideTopic): string {
  return `${name} does not exist: its ${CONTENTS[kind]} are GONE${kind === "later" ? "" : ", and cannot be rerun"}.`;
}

/** For a topic that was created again. The cell has the id of `<topic>.later`, but not those of the others. */
export function describeSideTopics({ topicList, topics, unresolved }: KeptCellFacts, topic: string): string[] {
  return listSideTopics(topicList, topic).map((side) => {
    const { kind, name } = side;
    const found = topics.get(name);
    if (found === undefined) return describeMissing(side);
    const loss = kind === "later" ? describeLaterLoss(name, found, unresolved.get(topic)) : null;
    if (loss !== null) return loss;
    return found.partitions.every(({ logStart, logEnd }) => logStart === logEnd)
      ? `${name} is empty. If it was deleted too, its ${CONTENTS[kind]} are gone.`
      : `It keeps the ${CONTENTS[kind]} that are in ${name} now.`;
  });
}

function describeLaterLoss(name: string, { id }: TopicFacts, saved: UnresolvedTasksRecord | undefined): string | null {
  if (saved?.topicId !== undefined && id !== undefined && saved.topicId !== id)
    return `${name} was created again too: its ${CONTENTS.later} are GONE.`;
  if (saved?.gone === undefined) return null;
  const { count, atMs } = saved.gone;
  return `${name} has lost ${counted(count, "waiting task")} until ${timeText(atMs)}. It keeps those that are there now.`;
}
