import { expect, test } from "bun:test";
import { KINDS } from "./real-cell.ts";
import { lostRecords, type Recover, recreatedTopic } from "./stories.ts";

const recoverTwiceAtOnce: Recover = async (cell) => {
  const answers = await Promise.all([cell.recover("--yes"), cell.recover("--yes")]);
  expect(answers.map(({ code }) => code)).toContain(0);
};

test.concurrent.each(KINDS)("with %s, two operators renew a topic at once", (kind) =>
  recreatedTopic(kind, recoverTwiceAtOnce),
);

test.concurrent.each(KINDS)("with %s, two operators restore a cell at once", (kind) =>
  lostRecords(kind, { offsets: "lost", recover: recoverTwiceAtOnce }),
);
