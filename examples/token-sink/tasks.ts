/** Writes into a sink that refuses old tokens. So a request that arrives after its task's check has no effect. */
import { defineTasks } from "vouch";

interface Move {
  readonly item: string;
  readonly pieces: number;
}

const sink = process.env["SINK_URL"] ?? "http://127.0.0.1:7630";
const patienceMs = 1_000;

export default defineTasks<Move>({
  topic: "moves",
  startAt: "earliest", // also run the tasks that are in the topic before the first start

  async execute({ reference, payload }, { token, signal }) {
    const response = await fetch(`${sink}/moves`, {
      method: "POST",
      headers: { "fencing-token": token.toString() },
      body: JSON.stringify({ ...payload, reference }),
      signal: AbortSignal.any([signal, AbortSignal.timeout(patienceMs)]),
    });
    if (!response.ok) throw new Error(await response.text(), { cause: response });
  },

  // The check leaves its token in the sink. It is newer than that of each earlier run, and no later run has an older one.
  async check({ reference }, { token, signal }) {
    const headers = { "fencing-token": token.toString() };
    const response = await fetch(`${sink}/moves?reference=${encodeURIComponent(reference)}`, { headers, signal });
    if (!response.ok) throw new Error(`the sink cannot say: ${response.status}`);
    const moves = (await response.json()) as { reference: string }[];
    return moves.some((move) => move.reference === reference) ? "executed" : "not-executed";
  },

  onUnknown: "park",
  effectSettleMs: 0, // the sink refuses a late request, so the check need not wait for it
  retry: { delaysMs: [200, 1_000, 10_000, 60_000] }, // five attempts
});
