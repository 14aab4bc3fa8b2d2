/** Judges one id by what its application and its bank have seen. It imports nothing from the product. */

/**
 * `send` numbers the id's records. It travels in a header, so a run and a dead letter show which record they are. The
 * bank files each effect under the `reference` that it is given, and does not look into that.
 */
export type Fact =
  | { readonly type: "accepted"; readonly send: number; readonly payload: number }
  | { readonly type: "effect"; readonly send: number; readonly payload: number; readonly reference: string }
  /** A handler or a check has come to the bank with this reference. */
  | { readonly type: "asked"; readonly reference: string }
  /** A handler returns without its effect. */
  | { readonly type: "lie"; readonly payload: number }
  | { readonly type: "start" | "dead letter"; readonly send: number }
  /** Vouch has said that these sends will not start. */
  | { readonly type: "promise"; readonly sends: readonly number[] }
  /** A forced cancel has answered. Whatever it said, these sends must not start. */
  | {
      readonly type: "forced";
      readonly sends: readonly number[];
      readonly outcome: string;
      readonly closeDead: boolean;
    }
  /** The call has begun. It names the id, and "again" asks for one more effect. */
  | { readonly type: "cancel" | "rerun" | "close" | "replay" | "again" }
  /** A command for the whole topic has begun, or has ended. It does not name the id. */
  | { readonly type: "rerun all" | "period" | "command ended" }
  /** A cancel without force has answered "cancelled". */
  | { readonly type: "cancelled" }
  /** A replay has answered that the task is done. */
  | { readonly type: "replayed" }
  /** The operator has closed a failure, and nothing of the id may start. Its check cannot see a payment by hand. */
  | { readonly type: "paid by hand" | "given up" }
  /** A handler was told that its follow-up is stored; that follow-up has run; it was cancelled or closed. */
  | { readonly type: "follow-up sent" | "follow-up ran" | "follow-up ended"; readonly name: string }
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
  if (fact.type === "effect" && !isWanted(fact.reference, before)) yield "a second effect";
  if (fact.type === "onFailed" && fact.outcome === "dead" && has(before, "success")) yield "dead after a success";
  if (fact.type === "replayed" && !has(before, "effect") && !has(before, "paid by hand"))
    yield "replayed without an effect";
  if (fact.type === "start" && inForce(before).some((each) => forbids(each, fact.send)))
    yield "a start after the answer that there will be none";
  if (fact.type === "forced" && fact.outcome === "cancelled" && has(before, "effect"))
    yield "cancelled after an effect";
  if (fact.type === "effect" && inForce(before).some((each) => wasCalledCancelled(each, fact.send)))
    yield "an effect of a cancelled send";
  if (fact.type === "effect" && sinceStart(fact.send, before).some((each) => givesUp(each, fact.send)))
    yield "an effect lands after its task was given up";
  if (fact.type === "follow-up ran" && before.some((each) => isOver(each, fact.name)))
    yield "a follow-up runs that has run, or was cancelled or closed";
  if (fact.type !== "rest") return;
  if (before.some((each, index) => hasVanished(each, before, before.slice(index)))) yield "a send has vanished";
  if (before.some((sent) => sent.type === "follow-up sent" && !before.some((each) => isOver(each, sent.name))))
    yield "a follow-up has vanished";
  const { status, wait, task } = fact;
  if (status !== wait || status !== task) yield `status says ${status}, wait ${wait}, and task ${task}`;
  else if (!isTrue(fact, before)) yield `"${status}" is not what happened`;
}

/**
 * An id has one effect, and one more for each "again". Such an effect can also make up for a missing one. So once the
 * bank has seen a new reference, an effect under an older one is a second effect too.
 */
function isWanted(reference: string, before: readonly Fact[]): boolean {
  const effects = before.filter((fact) => fact.type === "effect");
  const agains = before.filter(({ type }) => type === "again").length;
  const references = [...new Set(before.flatMap((fact) => (fact.type === "asked" ? fact.reference : [])))];
  const isOutdone = effects.some((each) => references.indexOf(each.reference) >= references.indexOf(reference));
  return !isOutdone && effects.length <= agains;
}

/** Returns the facts that no later order has overruled. An order that names the id overrules all before it. */
function inForce(facts: readonly Fact[]): Fact[] {
  const named = facts.findLastIndex(({ type }) => type === "rerun" || type === "replay" || type === "again");
  const since = facts.slice(named + 1);
  return since.filter((fact, index) => {
    const later = since.slice(index);
    // Only a forced cancel also stops a command that is at work.
    if (fact.type === "promise") return !has(later, "rerun all") && !has(later, "period") && !isAtWork(facts, fact);
    if (fact.type !== "forced" || fact.closeDead) return true;
    // A command that begins during the call may count as the later of the two.
    const calledAt = facts.slice(0, facts.indexOf(fact)).findLastIndex(({ type }) => type === "cancel");
    return !has(facts.slice(calledAt), "rerun all");
  });
}

/** Whether a command for the whole topic had begun, and had not ended, at the time of this fact. */
function isAtWork(facts: readonly Fact[], fact: Fact): boolean {
  const count = (wanted: string): number =>
    facts.slice(0, facts.indexOf(fact)).filter(({ type }) => type === wanted).length;
  return count("rerun all") + count("period") > count("command ended");
}

function forbids(fact: Fact, send: number): boolean {
  return fact.type === "paid by hand" || fact.type === "given up" || ("sends" in fact && fact.sends.includes(send));
}

function sinceStart(send: number, facts: readonly Fact[]): Fact[] {
  return facts.slice(facts.findLastIndex((fact) => fact.type === "start" && fact.send === send));
}

/** After such a fact, an application refunds, or a person looks at the bank and decides. */
function givesUp(fact: Fact, send: number): boolean {
  return fact.type === "cancelled" || (fact.type === "dead letter" && fact.send === send);
}

function isOver(fact: Fact, name: string): boolean {
  return (fact.type === "follow-up ran" || fact.type === "follow-up ended") && fact.name === name;
}

function wasCalledCancelled(fact: Fact, send: number): boolean {
  return fact.type === "forced" && fact.outcome === "cancelled" && fact.sends.includes(send);
}

function hasVanished(sent: Fact, all: readonly Fact[], since: readonly Fact[]): boolean {
  if (sent.type !== "accepted" || has(since, "cancel")) return false;
  // "A conflict can be missed" in known-gaps.md: the journal has no hash of a dead task's payload.
  if (all.slice(0, -since.length).some((fact) => fact.type === "declared" && fact.wasDead)) return false;
  if (wasRerunAfterEffect(sent.payload, all.slice(0, -since.length))) return false;
  const isPaid = all.some(
    (fact) =>
      (fact.type === "effect" || fact.type === "lie" || fact.type === "declared") && fact.payload === sent.payload,
  );
  return !isPaid && !all.some((fact) => fact.type === "dead letter" && fact.send === sent.send);
}

/** The same gap: an operator has rerun this payload while another one was in doubt. The check then answers for both. */
function wasRerunAfterEffect(payload: number, facts: readonly Fact[]): boolean {
  const effect = facts.findIndex(({ type }) => type === "effect");
  const rerun = facts.findIndex(({ type }, index) => effect >= 0 && index > effect && type.startsWith("rerun"));
  const sends = facts.flatMap((fact) => (fact.type === "accepted" && fact.payload === payload ? fact.send : []));
  const isDeadLetter = (fact: Fact, send: number): boolean => fact.type === "dead letter" && fact.send === send;
  const [before, after] = [facts.slice(0, Math.max(0, rerun)), facts.slice(rerun)];
  return sends.some((send) => [before, after].every((some) => some.some((fact) => isDeadLetter(fact, send))));
}

function isTrue({ status, listed }: Rest, facts: readonly Fact[]): boolean {
  const isReported = listed.includes(status) && has(facts, "onFailed");
  if (status === "executed") return has(facts, "effect") || has(facts, "lie") || has(facts, "paid by hand");
  if (status === "parked") return isReported && !has(facts, "success");
  if (has(facts, "effect")) return false;
  if (status === "dead") return isReported || facts.some((fact) => fact.type === "forced" && fact.closeDead);
  if (status === "cancelled") return has(facts, "cancel");
  if (status === "closed") return has(facts, "close");
  return status === "unknown" && !has(facts, "accepted");
}
