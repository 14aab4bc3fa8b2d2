import { expect, test } from "bun:test";
import { explore, type Search } from "./explore.ts";
import { problemOf } from "./model.ts";
import { layout, many, one, type StateOf } from "./packed.ts";

const jugLayout = layout({ jug: many(2, "litres") });
type Jugs = StateOf<typeof jugLayout>;

/** Two jugs of 3 and 5 litres. They have 16 reachable states. It takes 6 steps to get 4 litres into the larger jug. */
function jugs(wanted: number, settledAt?: number): Search<Jugs> {
  const sizes = [3, 5] as const;
  return {
    layout: jugLayout,
    start: () => {},
    moves(from, moves) {
      for (const i of [0, 1] as const) {
        moves.step(`fill the jug of ${sizes[i]}`, (to) => (to.jug(i).litres = sizes[i]));
        moves.step(`empty the jug of ${sizes[i]}`, (to) => (to.jug(i).litres = 0));
        const poured = Math.min(from.jug(i).litres, sizes[1 - i]! - from.jug(1 - i).litres);
        moves.step(`pour from the jug of ${sizes[i]}`, (to) => {
          to.jug(i).litres -= poured;
          to.jug(1 - i).litres += poured;
        });
      }
    },
    violation: (state) => (state.jug(1).litres === wanted ? "broken" : undefined),
    ...(settledAt !== undefined && { isSettled: (state: Jugs) => state.jug(1).litres === settledAt }),
  };
}

const gridLayout = layout({ at: one("x y") });

function grid(width: number, height: number, step: "step" | "fault" = "step"): Search<StateOf<typeof gridLayout>> {
  return {
    layout: gridLayout,
    start: () => {},
    moves({ at }, moves) {
      if (at.x < width) moves[step]("right", (to) => to.at.x++);
      if (at.y < height) moves[step]("up", (to) => to.at.y++);
    },
    violation: () => undefined,
    isSettled: ({ at }) => at.x === width && at.y === height,
  };
}

test("a search finds every reachable state, also when there are many", () => {
  expect(explore(jugs(9), 1_000)).toMatchObject({ states: 16, exhaustive: true, violation: undefined });
  expect(explore(grid(200, 200), 100_000)).toMatchObject({ states: 201 * 201, exhaustive: true, violation: undefined });
});

test("a search that reaches its limit proves nothing", () => {
  const result = explore(grid(200, 0), 50);
  expect(result.exhaustive).toBe(false);
  expect(problemOf({ finds: "nothing in 50 states", story: "" }, result)).toContain("found stopped after 50 states");
});

test("a state is stuck when only faults lead from it to a settled one", () => {
  expect(explore(grid(3, 0, "fault"), 100).violation).toEqual({ kind: "stuck", story: [] });
  expect(explore(jugs(9, 6), 100).violation?.kind).toBe("stuck");
});

test("a search finds the fewest steps to a violation, and compares them with the expected ones", () => {
  const result = explore(jugs(4), 1_000);
  expect(result.violation).toEqual({
    kind: "broken",
    story: [
      "fill the jug of 5",
      "pour from the jug of 5",
      "empty the jug of 3",
      "pour from the jug of 5",
      "fill the jug of 5",
      "pour from the jug of 5",
    ],
  });
  const problem = (finds: string, story = "") => problemOf({ finds, story }, result);
  expect(problem("broken in 6 steps", "fill ... empty ... pour")).toBeUndefined();
  expect(problem("double in 6 steps")).toStartWith(
    "expected double in 6 steps, found broken in 6 steps\n1 fill the jug",
  );
  expect(problem("broken in 5 steps")).toContain("expected broken in 5 steps");
  expect(problem("nothing in 16 states")).toContain("found broken");
  expect(problem("broken in 6 steps", "fill ... never said")).toContain('expected a step with "never said"');
  expect(problem("broken in 6 steps", "empty ... empty")).toContain('expected a step with "empty"');
});

test("a value outside a byte, and a field with a reserved name, are refused", () => {
  const state = gridLayout.view();
  expect(() => (state.at.x = -1)).toThrow(RangeError);
  expect(() => (state.at.x = 256)).toThrow(RangeError);
  expect(() => layout({ at: one("clear") })).toThrow("cannot be named");
});
