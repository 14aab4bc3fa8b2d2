/** The sample tasks of a rehearsal: one from `--payload`, or one for each line of `--samples`. */
import { readFileSync } from "node:fs";
import { describeError, VouchError } from "../../util/errors.ts";
import { parseKeepingDigits } from "../../util/exact-numbers.ts";
import { isObject } from "../../util/values.ts";
import type { TopicFacts } from "../../sdk/testing/rehearsal/protocol.ts";
import type { Fresh, Sample } from "../../sdk/testing/rehearsal/stage.ts";

export interface SampleOptions {
  readonly topic: string;
  readonly payload: string;
  readonly samples: string;
}

const FIELDS = ["value", "key", "headers", "topic", "id"];
/** Stand-ins for `{{id}}` and `{{number}}`, with which a line is validated before any trial. */
const ANY: Fresh = { id: "id", number: 1 };

/** Returns none if the topics in question have no check. @throws VouchError */
export function loadSamples(options: SampleOptions, topics: readonly TopicFacts[]): readonly Sample[] {
  const inQuestion = options.topic === "" ? topics : [topicNamed("--topic", options.topic, topics)];
  const checked = inQuestion.filter(({ hasCheck }) => hasCheck);
  if (checked.length === 0) return [];
  if ((options.payload === "") === (options.samples === "")) {
    const got = options.payload === "" ? "neither" : "both";
    throw usage("the handler needs a task to work on", `--payload '{"cents":1}' or --samples FILE`, got);
  }
  const topicOf = (where: string, name: unknown): TopicFacts => {
    if (name !== undefined) return topicNamed(where, name, topics);
    if (checked.length === 1) return checked[0]!;
    throw usage(where, `--topic with one of ${checked.map(({ topic }) => topic).join(", ")}`, "none");
  };
  if (options.payload !== "") {
    const fill: Sample["fill"] = (fresh) => ({ value: fillPlaceholders(options.payload, fresh) });
    return [{ where: "--payload", topic: topicOf("--payload", undefined), fill }];
  }
  const samples = readLines(options.samples).flatMap((line, index): Sample[] => {
    if (line.trim() === "") return [];
    const where = `${options.samples}:${index + 1}`;
    const fill: Sample["fill"] = (fresh) => parseLine(where, fillPlaceholders(line, fresh));
    const topic = topicOf(where, parseLine(where, fillPlaceholders(line, ANY)).topic);
    return checked.includes(topic) ? [{ where, topic, fill }] : [];
  });
  if (samples.length > 0) return samples;
  throw usage(`--samples ${options.samples}`, `a task of ${checked.map(({ topic }) => topic).join(" or ")}`, "none");
}

function fillPlaceholders(text: string, { id, number }: Fresh): string {
  return text.replaceAll("{{id}}", id).replaceAll("{{number}}", String(number));
}

function topicNamed(where: string, name: unknown, topics: readonly TopicFacts[]): TopicFacts {
  const found = topics.find(({ topic }) => topic === name);
  if (found !== undefined) return found;
  throw usage(where, `a topic of the module (${topics.map(({ topic }) => topic).join(", ")})`, JSON.stringify(name));
}

function readLines(path: string): readonly string[] {
  try {
    return new TextDecoder("utf-8", { fatal: true }).decode(readFileSync(path)).split("\n");
  } catch (error) {
    throw new VouchError("usage", `--samples ${path}: ${describeError(error)}`);
  }
}

function parseLine(where: string, line: string): ReturnType<Sample["fill"]> & { readonly topic: unknown } {
  const expected = 'a JSON object like {"value":{"cents":1}}';
  let parsed: unknown;
  try {
    parsed = parseKeepingDigits(line);
  } catch (error) {
    throw usage(where, expected, describeError(error));
  }
  if (!isObject(parsed) || !("value" in parsed)) throw usage(where, expected, 'no "value"');
  const unknown = Object.keys(parsed).find((field) => !FIELDS.includes(field));
  if (unknown !== undefined) throw usage(where, `only the fields ${FIELDS.join(", ")}`, JSON.stringify(unknown));
  const { value, key, headers = {}, topic } = parsed;
  if (key !== undefined && typeof key !== "string") throw usage(where, "a text as the key", JSON.stringify(key));
  if (!isObject(headers) || Object.values(headers).some((each) => typeof each !== "string"))
    throw usage(where, "an object of texts as the headers", JSON.stringify(headers));
  const text = typeof value === "string" ? value : JSON.stringify(value);
  return { value: text, key, headers: headers as Record<string, string>, topic };
}

function usage(where: string, expected: string, got: string): VouchError {
  return new VouchError("usage", `${where}: expected ${expected}, got ${got}`);
}
