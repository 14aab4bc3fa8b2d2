/** The interface that every subcommand implements, and the context that `cli.ts` passes to it. */
import type { Loaded, Sources } from "../config/load.ts";
import type { OptionTable } from "../config/option.ts";
import type { ExitCode } from "../util/exit-code.ts";

/**
 * A command's arguments, environment and output. Commands use it instead of `process`, so tests can run them directly.
 */
export interface CliContext {
  readonly argv: readonly string[];
  readonly environment: Readonly<Record<string, string | undefined>>;
  /** Writes to standard output. */
  readonly out: (text: string) => void;
  /**
   * Writes to standard output with backpressure, for long output: resolves when the reader has taken the text. The text
   * must not be empty.
   */
  readonly stream: (text: string) => Promise<void>;
  /** Writes to standard error. */
  readonly err: (text: string) => void;
  /** True if standard error is a terminal. */
  readonly live: boolean;
}

/** What a command gets. `argv` begins after its name. */
export interface CommandContext extends CliContext {
  /** Loads the command's options and positionals from `argv` and `environment`. */
  readonly load: <Table extends OptionTable>(options: Table, warn?: Sources["warn"]) => Loaded<Table>;
  /** Writes one line to standard error, with its control characters escaped. */
  readonly warn: (message: string) => void;
}

export interface Command {
  readonly name: string;
  /** Completes the sentence "This command ...". */
  readonly summary: string;
  readonly details?: string;
  /** Arguments without a dash, as in a usage line: `<topic>`, `[file]`. */
  readonly positionals: readonly string[];
  readonly options: OptionTable;
  /** `--help` shows only these options, `--help all` shows all. */
  readonly mainOptions?: readonly string[];
  /** It runs tasks on a cell of its own. So it refuses the other flags of a node, which other commands ignore. */
  readonly startsOwnCell?: true;
  run(context: CommandContext): Promise<ExitCode>;
}
