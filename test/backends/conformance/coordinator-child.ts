/** A coordinator in its own process, which a test can stop or kill. Argument: a `CoordinatorSpec` as JSON. */
import type { MemberInfo } from "../../../src/backends/coordinator/coordinator.ts";
import {
  type ChildReply,
  type ChildRequest,
  type CoordinatorSpec,
  type Standing,
  openFromSpec,
} from "./coordinator-spec.ts";

const coordinator = openFromSpec(JSON.parse(process.argv[2] ?? "") as CoordinatorSpec);
const states: string[] = [];

const CALLS = {
  start: (self: MemberInfo) =>
    coordinator.start(self, (event) => {
      if (event.type === "session") states.push(event.state);
    }),
  compete: (highestKnownEpoch: number) => coordinator.compete(highestKnownEpoch),
  writeInSync: (epoch: number, version: number, incarnations: string[]) =>
    coordinator.writeInSync(epoch, { epoch, incarnations }, version),
  standing: async (): Promise<Standing> => ({ remainingMs: coordinator.remainingMs(), states }),
};
export type ChildCalls = typeof CALLS;

process.on("message", ({ id, call, parameters }: ChildRequest) => {
  const reply = (result: unknown, error: string | null): void => {
    process.send?.({ id, result: result ?? null, error } satisfies ChildReply);
  };
  const run = CALLS[call as keyof ChildCalls] as (...parameters: readonly unknown[]) => Promise<unknown>;
  run(...parameters).then(
    (result) => reply(result, null),
    (error: unknown) => reply(null, String(error)),
  );
});
process.on("disconnect", () => process.exit(0));
