/**
 * How a model is defined. Each of its rules is a switch. With all rules on, the search finds no violation. With one
 * rule off, it finds the fewest steps to a violation.
 */
import { explore, type Exploration, type Moves, type ViolationKind } from "./explore.ts";
import type { Layout, Packed } from "./packed.ts";

const STATES_MAX = 1_600_000;
/** A search with more states is a slow test. */
const LARGE = 10_000;

type Cause<S> = S extends { readonly budget: infer Budget } ? Exclude<keyof Budget & string, "clear"> : never;
export type Limits<S> = Readonly<Partial<Record<Cause<S>, number>>>;

type Proof<Bounds> = readonly [bounds: Bounds, states: number];

interface Needed<Bounds> {
  readonly saying: string;
  readonly bounds: Bounds;
  readonly finds: string;
  readonly story: string;
}

interface SecondLine<Bounds> {
  readonly proofs: readonly Proof<Bounds>[];
}

export type Rules<Bounds> = Readonly<Record<string, Needed<Bounds> | SecondLine<Bounds>>>;

/**
 * A rule with a counterexample. `saying` completes the sentence "without ...". `story` has words of the decisive steps,
 * in their order, with " ... " between them.
 */
export function needed<Bounds>(
  saying: string,
  bounds: Bounds,
  finds: `${ViolationKind} in ${number} steps`,
  story = "",
): Needed<Bounds> {
  return { saying, bounds, finds, story };
}

/** A rule whose absence does no harm within these bounds. A comment beside it says why. */
export function secondLine<Bounds>(...proofs: Proof<Bounds>[]): SecondLine<Bounds> {
  return { proofs };
}

export interface Turn<S, Switch extends string, Bounds = unknown> {
  readonly rules: Readonly<Record<Switch, boolean>>;
  readonly bounds: Bounds;
  readonly from: S;
  readonly moves: {
    step(label: string, change: (to: S) => void): void;
    fault(cause: Cause<S>, label: string, change: (to: S) => void): void;
    unlimitedFault(label: string, change: (to: S) => void): void;
  };
}

export interface NodeTurn<S, Switch extends string, Bounds = unknown> extends Turn<S, Switch, Bounds> {
  readonly i: number;
}

interface Definition<S extends Packed, Bounds, Switch extends string> {
  readonly name: string;
  readonly layout: Layout<S>;
  readonly rules: Readonly<Record<Switch, Needed<Bounds> | SecondLine<Bounds>>>;
  readonly proofs: readonly Proof<Bounds>[];
  start?(state: S, bounds: Bounds): void;
  moves(turn: Turn<S, Switch, Bounds>): void;
  violation(state: S, bounds: Bounds): ViolationKind | undefined;
  isSettled?(state: S, bounds: Bounds): boolean;
}

export function crashesOf(handlerRuns: boolean): readonly { readonly how: string; readonly effect: number }[] {
  if (!handlerRuns) return [{ how: "", effect: 0 }];
  return [
    { how: " in the handler, before the effect", effect: 0 },
    { how: " in the handler, after the effect", effect: 1 },
  ];
}

export interface Claim {
  readonly title: string;
  /** The rule that is off, such as "R6". */
  readonly without: string | undefined;
  readonly finds: string;
  readonly story: string;
  readonly isLarge: boolean;
  run(): Exploration;
}

export interface Model {
  readonly name: string;
  readonly claims: readonly Claim[];
}

export function defineModel<S extends Packed, Bounds extends object, Switch extends string>(
  definition: Definition<S, Bounds, Switch>,
): Model {
  const { name, rules, proofs } = definition;
  const largest = new Map(proofs);
  const claim = (title: string, bounds: Bounds, finds: string | number, off?: Switch, story = ""): Claim => ({
    title,
    without: off && ruleOf(off),
    finds: typeof finds === "string" ? finds : nothingIn(finds),
    story,
    isLarge: (typeof finds === "number" ? finds : (largest.get(bounds) ?? 0)) > LARGE,
    run: () => run(definition, bounds, off),
  });
  const claims = proofs.map(([bounds, states]) => claim(`all rules on: ${boundsOf(bounds)}`, bounds, states));
  for (const [off, rule] of Object.entries(rules) as [Switch, Needed<Bounds> | SecondLine<Bounds>][]) {
    if ("proofs" in rule) {
      for (const [bounds, states] of rule.proofs)
        claims.push(claim(`${ruleOf(off)}: no harm without ${off}: ${boundsOf(bounds)}`, bounds, states, off));
    } else {
      const { saying, bounds, finds, story } = rule;
      claims.push(claim(`${ruleOf(off)}: without ${saying}: ${finds}`, bounds, finds, off, story));
    }
  }
  return { name, claims };
}

function run<S extends Packed, Bounds extends object, Switch extends string>(
  model: Definition<S, Bounds, Switch>,
  bounds: Bounds,
  off: Switch | undefined,
): Exploration {
  const { layout } = model;
  const rules = Object.fromEntries(Object.keys(model.rules).map((rule) => [rule, rule !== off])) as Record<
    Switch,
    boolean
  >;
  const causes = layout.parts["budget"]?.names ?? [];
  const budgetOf = (state: S) => (state as unknown as { budget: Record<string, number> }).budget;
  const limited = (from: S, { step, fault }: Moves<S>): Turn<S, Switch>["moves"] => ({
    step,
    unlimitedFault: fault,
    fault(cause, label, change) {
      if (!budgetOf(from)[cause]) return;
      fault(label, (to) => {
        budgetOf(to)[cause]!--;
        change(to);
      });
    },
  });
  let last: { readonly offered: Moves<S>; readonly turn: Turn<S, Switch, Bounds> } | undefined;
  const search = {
    layout,
    start(state: S) {
      for (const cause of causes) budgetOf(state)[cause] = (bounds as Record<string, number>)[cause] ?? 0;
      model.start?.(state, bounds);
    },
    moves(from: S, offered: Moves<S>) {
      if (last?.offered !== offered) last = { offered, turn: { rules, bounds, from, moves: limited(from, offered) } };
      model.moves(last.turn);
    },
    violation: (state: S) => model.violation(state, bounds),
    ...(model.isSettled && { isSettled: (state: S) => model.isSettled!(state, bounds) }),
  };
  return explore(search, STATES_MAX);
}

function ruleOf(name: string): string {
  const rule = /^[rcj]\d+/.exec(name)?.[0];
  if (rule === undefined) throw new Error(`the switch ${name} names no rule`);
  return rule.toUpperCase();
}

function boundsOf(bounds: object): string {
  const parts = Object.entries(bounds).flatMap(([name, value]) => {
    if (value === 0 || value === false || value === "nowhere") return [];
    return [value === true ? name : `${name} ${String(value)}`];
  });
  return parts.join(", ");
}

const nothingIn = (states: number): string => `nothing in ${states.toLocaleString("en-US")} states`;

export function findingOf({ violation, exhaustive, states }: Exploration): string {
  if (violation) return `${violation.kind} in ${violation.story.length} steps`;
  return exhaustive ? nothingIn(states) : `stopped after ${states} states`;
}

export function problemOf({ finds, story }: Pick<Claim, "finds" | "story">, result: Exploration): string | undefined {
  const steps = result.violation?.story ?? [];
  let at = 0;
  const missing = story.split(" ... ").find((words) => {
    const found = steps.findIndex((step, k) => k >= at && step.includes(words));
    at = found + 1;
    return story !== "" && found < 0;
  });
  if (findingOf(result) === finds && missing === undefined) return undefined;
  const expected = findingOf(result) === finds ? `a step with "${missing}"` : finds;
  return [`expected ${expected}, found ${findingOf(result)}`, ...steps.map((step, k) => `${k + 1} ${step}`)].join("\n");
}
