/** The task module of the nodes. A node gives it its own library as "vouch", so it serves any commit. */
import { defineTasks } from "vouch";
import { Ledger } from "../failover/ledger.ts";
import { JOB_VARIABLE, type Payload } from "../harness/job.ts";
import { computeMsOf, drawWaitMs, fails, RETRY, type Scene } from "./scenes.ts";

export interface Program {
  readonly name: string;
  readonly client: "fetch" | "axios";
  readonly yields: boolean;
}

export interface ComputingJob {
  readonly topic: string;
  readonly emptyTopic: string;
  readonly scene: Scene;
  readonly program: Program;
  /** It responds after as many milliseconds as the path says. */
  readonly serviceUrl: string;
  readonly ledgerFile: string;
}

const job = JSON.parse(process.env[JOB_VARIABLE]!) as ComputingJob;
const { scene, program } = job;
const ledger = new Ledger(job.ledgerFile);
const axios = program.client === "axios" ? (await import("axios")).default : null;

const computing = defineTasks<Payload>({
  topic: job.topic,
  onUnknown: "park",
  onError: "retry",
  ...(scene.isMixed && { retry: RETRY, effectSettleMs: 2_000, check: ({ payload }) => ledger.check(payload.n) }),
  async execute({ payload: { n } }, { signal, attempt, yieldTurn }) {
    ledger.start(n);
    const url = `${job.serviceUrl}${drawWaitMs(scene)}`;
    if (axios === null) await (await fetch(url, { signal })).json();
    else await axios.get(url, { signal, proxy: false });
    if (program.yields) await yieldTurn();
    Bun.sleepSync(computeMsOf(scene, n));
    if (fails(scene, n, attempt)) throw new Error("the first attempt fails");
    signal.throwIfAborted();
    ledger.addEffect(n);
    ledger.end(n);
  },
});

const empty = defineTasks<Payload>({
  topic: job.emptyTopic,
  onUnknown: "execute",
  execute: ({ payload }) => ledger.start(payload.n),
});

export default scene.isMixed ? [computing, empty] : computing;
