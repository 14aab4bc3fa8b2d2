/** A case is a scenario with real node processes. It measures figures and compares them with expected values. */
import type { World } from "./world.ts";

interface Case<Size> {
  readonly name: string;
  readonly title: string;
  readonly full: Size;
  /** Without it, the case has only one size. */
  readonly small?: Size;
  /** The text of the task module that the case writes, if it does. `--compiled` needs it before the case runs. */
  readonly moduleSource?: string;
  run(world: World, size: Size): Promise<void>;
}

export interface AnyCase extends Omit<Case<object>, "run"> {
  run(world: World, size: never): Promise<void>;
}

export const definedCases: AnyCase[] = [];

/** `list.ts` finds the cases of every file named `*.cases.ts`. */
export function defineCase<Size extends object>(one: Case<Size>): void {
  definedCases.push(one);
}

export interface Finding {
  readonly what: string;
  readonly expected: string; // "" if the case expects no value
  readonly got: string;
  readonly holds: boolean;
}

export interface CaseResult {
  readonly name: string;
  readonly title: string;
  readonly done: string;
  readonly findings: readonly Finding[];
  readonly seconds: number;
  readonly passed: boolean;
  /** "" if the case ran to its end. */
  readonly error: string;
  /** The folder with the logs of the nodes, or "" if the folder was deleted. */
  readonly folder: string;
}
