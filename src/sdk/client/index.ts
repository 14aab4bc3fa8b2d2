/** The exports of "vouch/client". They load no code of a node, and use nothing of Bun. */
export type { PayloadOf, SendOptions, Sent, TopicOf } from "../../tasks/definition/send.ts";
export type { PolledStatus } from "../../admin/api/polled-status.ts";
export type { TaskResult } from "../../admin/api/task-answer.ts";
export type { TaskStory } from "../../admin/api/task-story.ts";
export { ConfigurationError, VouchError } from "../../util/errors.ts";
export { type Client, createClient, type NewTask } from "./client.ts";
export type { ClientOptions } from "./options.ts";
export type { Cancellation, CancelOptions, Rescheduling } from "./task-actions.ts";
export { SendError } from "../../tasks/sending/send-error.ts";
