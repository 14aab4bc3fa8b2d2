/**
 * A new cell on Kafka must be given a name, `--kafka-group-id`. With the default, `vouch`, two services on one topic
 * would form one group, and each would get half of the tasks.
 *
 * A cell that has run as `vouch` keeps that name without giving it. Nothing may lead its operator to choose one: under
 * another name it has no commits and no journal, and runs every task again. So a node is refused only after Kafka has
 * answered, and the refusal begins with what such a cell must write.
 */
import { isAccessDenied } from "../../backends/task-log/kafka/client/kafka-errors.ts";
import type { TaskAdmin } from "../../backends/task-log/task-log.ts";
import { nodeOptions } from "../../config/option-table.ts";
import { ConfigurationError } from "../../util/errors.ts";
import { listCellCommits } from "../start-guards/group-owner.ts";

const DEFAULT_GROUP = nodeOptions.kafkaGroupId.default;

export const NO_NAME: string =
  `a cell that has run without a name must write --kafka-group-id ${DEFAULT_GROUP}, because under any other name ` +
  "it runs all its tasks again. A new cell needs a name that no other service has: for example, write " +
  "--kafka-group-id payments (or set KAFKA_GROUP_ID)";

/**
 * Call this if no `--kafka-group-id` is given. Writes nothing.
 * @throws ConfigurationError unless the cell has run; VouchError (retriable) while Kafka does not answer
 */
export async function refuseUnnamedCell(admin: TaskAdmin, journalTopic: string): Promise<void> {
  const traces = {
    [`the journal ${journalTopic}`]: async () => (await admin.describeTopic(journalTopic)) !== null,
    [`commits of Vouch in group ${DEFAULT_GROUP}`]: async () =>
      listCellCommits(await admin.groupCommits(DEFAULT_GROUP)).length > 0,
  };
  const seen: string[] = [];
  for (const [trace, exists] of Object.entries(traces)) {
    try {
      if (await exists()) return;
      seen.push(trace);
    } catch (error) {
      // The Kafka user of a new cell usually has ACLs only for the name that it was meant to get.
      if (!isAccessDenied(error)) throw error;
      seen.push(`${trace} (access denied)`);
    }
  }
  throw new ConfigurationError([`${NO_NAME}. This node has none, and Kafka shows neither ${seen.join(" nor ")}`]);
}
