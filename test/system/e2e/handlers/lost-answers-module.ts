/** The name of a topic says which HTTP client its handler uses and whether there is a check, as in "axios-check". */
import axios from "axios";
import { request } from "undici";
import { defineTasks, type Task, type TaskDefinition } from "../../../../src/index.ts";
import { LASTING_RETRY } from "../../../support/retry.ts";
import { readSetting, type TaskWork } from "../harness/tasks.ts";

const url = process.env["SERVICE_URL"]!;
const patienceMs = 500;
const handlerTimeoutMs = 1_000;
/** Long, so that the node does not kill its process while an aborted `returns` handler waits for a slow answer. */
const abortGraceMs = 10_000;

type Execute = TaskDefinition<TaskWork>["execute"];
type Check = NonNullable<TaskDefinition<TaskWork>["check"]>;

const clients: Readonly<Record<string, Execute>> = {
  async fetch({ reference }) {
    const signal = AbortSignal.timeout(patienceMs);
    const response = await fetch(`${url}/payments`, { method: "POST", body: JSON.stringify({ reference }), signal });
    if (!response.ok) throw new Error(`Response status: ${response.status}`);
  },
  /** A wrong handler: it ignores the status of the response. TypeScript rejects this, but JavaScript does not. */
  returned: (({ reference }: Task<TaskWork>) =>
    fetch(`${url}/payments`, {
      method: "POST",
      body: JSON.stringify({ reference }),
      signal: AbortSignal.timeout(patienceMs),
    })) as unknown as Execute,
  async axios({ reference }) {
    await axios.post(`${url}/payments`, { reference }, { timeout: patienceMs });
  },
  async undici({ reference }) {
    const body = JSON.stringify({ reference });
    const response = await request(`${url}/payments`, {
      method: "POST",
      body,
      signal: AbortSignal.timeout(patienceMs),
    });
    if (response.statusCode >= 300) throw new Error(`the bank answered ${response.statusCode}`);
  },
  /** A wrong handler: when it is aborted, it returns without an error. */
  async returns({ reference }, { signal }) {
    const first = await fetch(`${url}/first/${encodeURIComponent(reference)}`, { method: "PUT" });
    while (first.status === 429 && !signal.aborted) await Bun.sleep(20);
    if (signal.aborted) return;
    const response = await fetch(`${url}/payments`, { method: "POST", body: JSON.stringify({ reference }) });
    if (!response.ok) throw new Error("the bank failed", { cause: response });
  },
};

const check: Check = async ({ reference }) => {
  const response = await fetch(`${url}/payments/${encodeURIComponent(reference)}`);
  if (response.ok) return "executed";
  if (response.status === 404) return "not-executed";
  throw new Error(`the bank answered ${response.status}`);
};

const { topics } = readSetting();

export default topics.map((topic) => {
  const [client = "", checks] = topic.split("-").slice(-2);
  return defineTasks<TaskWork>({
    topic,
    onUnknown: "park",
    onError: "retry",
    retry: LASTING_RETRY,
    execute: clients[client]!,
    ...(client === "returns" ? { handlerTimeoutMs, abortGraceMs } : {}),
    ...(checks === "check" ? { check } : {}),
  });
});
