/** The exit codes of all commands. Scripts rely on the numbers; docs/reference/cli.md lists them. */
export const ExitCode = {
  done: 0,
  proofFailed: 1, // `demo`, `rehearse`, `build` or `doctor` has found a fault
  usage: 2, // wrong options or configuration
  gaveUp: 3, // any other failure, such as no node responding, or a node that stopped without a drain
  partly: 4, // the command ran to its end, but its result holds only for some tasks
} as const;
export type ExitCode = (typeof ExitCode)[keyof typeof ExitCode];
