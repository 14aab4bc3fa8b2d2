/** Says which flags to change if two nodes differ in the parameters that `parameterSet` lists (R19). */
import type { Hello } from "../wire/hello.ts";

/** A parameter's name is part of the protocol, so it cannot follow its flag. */
const FLAGS: ReadonlyMap<string, string> = new Map([
  ["group", "--kafka-group-id"],
  ["journal", "--journal-topic"],
  ["journal ids", "--journal-ids"],
  ["dedup epoch", "--dedup-epoch"],
  ["span", "--uncommitted-span-max"],
  ["filter false positive rate", "--filter-false-positive-rate"],
  ["filter seed", "--filter-seed"],
  ["min in sync", "--min-in-sync"],
  ["lease ms", "--lease-ms"],
  ["isolation grace ms", "--isolation-grace-ms"],
  ["quarantine margin ms", "--quarantine-margin-ms"],
]);

type Peer = Pick<Hello, "nodeId" | "parameters">;

/** Returns the clauses to append to a refusal. */
export function parameterAdvice(differing: readonly string[], peers: readonly Peer[]): string[] {
  const single = differing.includes("min in sync") ? peers.find(mayWorkAlone) : undefined;
  const others = differing.filter((name) => single === undefined || name !== "min in sync");
  const flags = others.flatMap((name) => FLAGS.get(name) ?? []);
  const advice = flags.length === 0 ? [] : [`give all nodes the same ${flags.join(", ")}`];
  if (single !== undefined)
    advice.push(
      `${single.nodeId} runs with --single-node or --min-in-sync 1: restart it without that flag, or give all nodes --min-in-sync 1`,
    );
  return advice;
}

/** The handshake does not say which of the two flags has set this value. */
function mayWorkAlone({ parameters }: Peer): boolean {
  return parameters.some(({ name, value }) => name === "min in sync" && value === "1");
}
