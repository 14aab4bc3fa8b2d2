/** Reads a secret that is given either as a file, which can change, or in an environment variable, which cannot. */
import { ConfigurationError, describeError } from "../errors.ts";
import { type FileForm, type FileListener, FollowedFile } from "./followed-file.ts";

/** The text is private, so that a configuration can be printed without it. */
export class SecretVariable {
  readonly name: string;
  readonly #text: string;

  constructor(name: string, text: string) {
    this.name = name;
    this.#text = text;
  }

  /** @throws ConfigurationError */
  parsedAs<Value>({ parse }: FileForm<Value>): Value {
    if (this.#text.trim() === "")
      throw new ConfigurationError([`${this.name}: expected a secret, got only white space`]);
    try {
      return parse(this.#text);
    } catch (error) {
      throw new ConfigurationError([`${this.name}: ${describeError(error)}`]);
    }
  }
}

/** The path of a file, or a variable. */
export type SecretSource = string | SecretVariable;

export type FollowedSecret<Value> = Pick<FollowedFile<Value>, "current" | "problem">;

/** @throws ConfigurationError */
export function followSecret<Value>(
  source: SecretSource,
  form: FileForm<Value>,
  onChange: FileListener,
): FollowedSecret<Value> {
  if (typeof source === "string") return new FollowedFile(source, form, onChange);
  const value = source.parsedAs(form);
  return { current: () => value, problem: null };
}
