/** The types of sending a task, for the client and for handlers. */

/** A whole number is sent as its digits: 17 and "17" are the same. */
export type TextOrInteger = string | number | bigint;

export interface SendOptions {
  /**
   * Two tasks of a topic with the same id are one task, so an id runs once. Take an id that your application already
   * has. For a job that must run again, such as a sync, give only a `key`.
   */
  readonly id?: TextOrInteger;
  /** The key of the record. It chooses the partition. */
  readonly key?: TextOrInteger | Uint8Array | null | undefined;
  /** When the task may run: a date, milliseconds since 1970, or a time in ISO 8601 with a zone. */
  readonly runAt?: Date | number | string | null | undefined;
  /** The task starts before the waiting tasks of its topic and key, within the same limits. */
  readonly urgent?: boolean | null | undefined;
  /** A header whose value is null or undefined is left out. */
  readonly headers?: Readonly<Record<string, TextOrInteger | Uint8Array | null | undefined>> | undefined;
}

export interface Sent {
  readonly id: string;
}

export interface FollowUpOptions extends SendOptions {
  /**
   * Distinguishes the tasks that one run sends to one topic. It must be the same in every run. It cannot be combined
   * with `id`.
   */
  readonly name?: TextOrInteger;
}

/** With a type argument, topic and payload are checked: `send<typeof receipts>("receipts", …)`. */
export type SendFollowUp = <Tasks extends AnyTasks = AnyDefinition>(
  topic: TopicOf<Tasks>,
  payload: PayloadOf<Tasks>,
  options?: FollowUpOptions,
) => Promise<Sent>;

/** What the types of sending need of a task definition. */
export interface AnyDefinition {
  readonly topic: string;
  execute(task: never, context: never): unknown;
}

export type AnyTasks = AnyDefinition | readonly AnyDefinition[];

type DefinitionOf<Tasks> = Tasks extends readonly (infer Definition)[] ? Definition : Tasks;

/** The topics of a definition, or of a list of them. */
export type TopicOf<Tasks extends AnyTasks> = (DefinitionOf<Tasks> & AnyDefinition)["topic"];

/** What can be sent to `Topic`: the input of its schema, or else its handler's payload. Bytes are sent as they are. */
export type PayloadOf<Tasks extends AnyTasks, Topic extends string = TopicOf<Tasks>> =
  InputOf<WithTopic<DefinitionOf<Tasks>, Topic>> | Uint8Array;

type WithTopic<Definition, Topic> = Definition extends AnyDefinition
  ? Topic extends Definition["topic"]
    ? Definition
    : never
  : never;

type InputOf<Definition> = Definition extends {
  readonly schema: { readonly "~standard": { readonly types?: infer Types } };
}
  ? NonNullable<Types> extends { readonly input: infer Input }
    ? Input
    : unknown
  : Definition extends { execute(task: infer Task, context: never): unknown }
    ? [Task] extends [never]
      ? unknown
      : Task extends { readonly payload: infer Payload }
        ? Payload
        : unknown
    : never;
