/** Judges one id by what its application and its bank have seen. It imports nothing from the product. */

/** `send` numbers the id's records. It travels in a header, so a run and a dead letter show which record they are. */
export type Fact =
  | { readonly type: "accepted" | "effect"; readonly send: number; readonly payload: number }
  /** A handler returns without its effect. */
  | { readonly type: "lie"; readonly payload: number }
  | { readonly type: "start" | "dead letter"; readonly send: number }
  /** Vouch has said that these sends will not start. */
  | { readonly type: "promise"; readonly sends: readonly number[] }
  /** A forced cancel has answered. Whatever it said, these sends must not start. */
  | { readonly type: "forced"; readonly sends: readonly number[]; readonly outcome: string }
  /** The call has begun. */
  | { readonly type: "cancel" | "rerun" | "close" | "replay" }
  /** A replay has answered that the task is done, or a cancel that its replay is taken back. */
  | { readonly type: "replayed" | "taken back" }
  /** The operator closes the failure of this payload as "happened", so its later sends are duplicates. */
  | { readonly type: "declared"; readonly payload: number; readonly wasDead: boolean }
  /** A handler has returned, and its node has lived on. */
  | { readonly type: "success" }
  | { readonly type: "onFailed"; readonly outcome: string }
  | Rest;

/** `listed`: what the operator can rerun or close. */
interface Rest extends Readonly<Record<"status" | "wait" | "task", string>> {
  readonly type: "rest";
  readonly listed: readonly string[];
}

const has = (facts: readonly Fact[], type: Fact["type"]): boolean => facts.some((fact) => fact.type === type);

/** Returns what is wrong. `facts` are in the order of time. */
export function judge(facts: readonly Fact[]): string[] {
  return [...new Set(facts.flatMap((fact, index) => [...judgeFact(fact, facts.slice(0, index))]))];
}

function* judgeFact(fact: Fact, before: readonly Fact[]): Generator<string> {
  if (fact.type === "effect" && has(before, "effect")) yield "a second effect";
  if (fact.type === "onFailed" && fact.outcome === "dead" && has(before, "success")) yield "dead after a success";
  const sinceRerun = before.slice(before.findLastIndex(({ type }) => type === "rerun") + 1);
  // A replay is a task of its own, so a cancel of the first id says nothing about it.
  const isReplay = has(before, "lie") && has(before, "replay");
  const lastOrder = before.findLast(({ type }) => type === "replay" || type === "taken back");
  if (fact.type === "start" && lastOrder?.type === "taken back" && has(before, "success"))
    yield "a replay starts after it was taken back";
  if (fact.type === "replayed" && !has(before, "effect")) yield "replayed without an effect";
  if (
    fact.type === "start" &&
    !isReplay &&
    sinceRerun.some((each) => "sends" in each && each.sends.includes(fact.send))
  )
    yield "a start after the answer that there will be none";
  if (fact.type === "forced" && fact.outcome === "cancelled" && has(before, "effect"))
    yield "cancelled after an effect";
  if (fact.type === "effect" && !isReplay && sinceRerun.some((each) => wasCalledCancelled(each, fact.send)))
    yield "an effect of a cancelled send";
  if (fact.type !== "rest") return;
  if (before.some((each, index) => hasVanished(each, before, before.slice(index)))) yield "a send has vanished";
  const { status, wait, task } = fact;
  if (status !== wait || status !== task) yield `status says ${status}, wait ${wait}, and task ${task}`;
  else if (!isTrue(fact, before)) yield `"${status}" is not what happened`;
}

function wasCalledCancelled(fact: Fact, send: number): boolean {
  return fact.type === "forced" && fact.outcome === "cancelled" && fact.sends.includes(send);
}

function hasVanished(sent: Fact, all: readonly Fact[], since: readonly Fact[]): boolean {
  if (sent.type !== "accepted" || has(since, "cancel")) return false;
  // "A conflict can be missed" in known-gaps.md: the journal has no hash of a dead task's payload.
  if (all.slice(0, -since.length).some((fact) => fact.type === "declared" && fact.wasDead)) return false;
  const isPaid = all.some(
    (fact) =>
      (fact.type === "effect" || fact.type === "lie" || fact.type === "declared") && fact.payload === sent.payload,
  );
  return !isPaid && !all.some((fact) => fact.type === "dead letter" && fact.send === sent.send);
}

function isTrue({ status, listed }: Rest, facts: readonly Fact[]): boolean {
  const isReported = listed.includes(status) && has(facts, "onFailed");
  if (status === "executed") return has(facts, "effect") || has(facts, "lie");
  if (status === "parked") return isReported && !has(facts, "success");
  if (has(facts, "effect")) return false;
  if (status === "dead") return isReported;
  if (status === "cancelled") return has(facts, "cancel");
  if (status === "closed") return has(facts, "close");
  return status === "unknown" && !has(facts, "accepted");
}
