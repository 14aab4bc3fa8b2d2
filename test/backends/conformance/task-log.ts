/** What every task log must do. The suite asserts that events happen and in which order, but never how fast. */
import { afterAll, beforeAll, describe } from "bun:test";
import { commits, endings, fencing, membership } from "./task-log-groups.ts";
import { journals } from "./task-log-journals.ts";
import { Group, type Suite, type TaskLogService } from "./task-log-member.ts";
import { delivery, positions } from "./task-log-reading.ts";
import { topics } from "./task-log-topics.ts";
import { trimming } from "./task-log-trimming.ts";

export function taskLogConformance(
  name: string,
  open: () => Promise<TaskLogService>,
  { hasServers = true } = {},
): void {
  describe(`task log: ${name}`, () => {
    let service: TaskLogService;
    beforeAll(async () => {
      service = await open();
    });
    afterAll(() => service?.[Symbol.asyncDispose]());

    const suite: Suite = {
      group: (partitions) => Group.create(service, partitions),
      groupWithoutTopic: () => new Group(service),
      openLog: () => service.openLog(),
    };
    delivery(suite);
    positions(suite);
    commits(suite);
    fencing(suite);
    membership(suite);
    endings(suite);
    topics(suite);
    journals(suite);
    if (hasServers) trimming(suite);
  });
}
