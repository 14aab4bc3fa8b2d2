/** Sends a task by hand, and shows what becomes of it. Only the node of `vouch dev` offers this. */
import type { VNode } from "preact";
import { useState } from "preact/hooks";
import { useCell } from "../cell.ts";
import { compactJson } from "../format.ts";
import { IGNORES_REPEATS, readField, submitTo, VERBATIM } from "../forms.ts";
import { Refused, request, describeRequestError } from "../node/request.ts";
import { Empty, Head, Notice, Notices, useTitle } from "../parts/layout.tsx";
import { Id } from "../parts/text.tsx";
import { linkTo } from "../route.ts";
import { Story, useStory } from "./task.tsx";

/** How often the sent task's state is fetched. This is cheap: `vouch dev` has one node and one user. */
const AGAIN_MS = 500;
const ANSWER_MS = 15_000;
/** An equal form within this time after the answer is a slip: a slow double click, or Enter pressed twice. */
const SLIP_MS = 1_000;
const DELAY_MAX_S = 366 * 86_400;

interface Draft {
  readonly topic: string;
  readonly id: string;
  readonly payload: string;
  readonly delay: string;
}

interface Sent {
  readonly topic: string;
  readonly id: string;
  /** Counts the sends, so that sending the same id again renders its result anew. */
  readonly number: number;
  readonly draft: string;
  readonly atMs: number;
}

/** Outlives the view, so that the user can visit other views and then send the same task again. */
let lastDraft: Draft = { topic: "", id: "", payload: "{}", delay: "" };
/** The id that is used if the field is empty. It stays the same until a send succeeds, so a retry is deduplicated. */
let spareId = "";

export function SendView(): VNode {
  const { overview, mayAct, isLive } = useCell();
  const [draft, setDraft] = useState(lastDraft);
  const [sent, setSent] = useState<Sent | null>(null);
  const [errorText, setErrorText] = useState("");
  const [isSending, setSending] = useState(false);
  useTitle("Send a task");
  if (overview.isDev !== true) {
    return (
      <>
        <Head>Send a task</Head>
        <Empty>
          Only the page of <code>vouch dev</code> has this form. Here, use <code>vouch produce</code> or the client.
        </Empty>
      </>
    );
  }

  const submit = async (form: FormData): Promise<void> => {
    lastDraft = readDraft(form);
    const draft = JSON.stringify(lastDraft);
    if (isSending || (sent?.draft === draft && performance.now() < sent.atMs + SLIP_MS)) return;
    setSending(true);
    setErrorText("");
    try {
      const { topic } = lastDraft;
      const id = await send(lastDraft);
      setSent({ topic, id, number: (sent?.number ?? 0) + 1, draft, atMs: performance.now() });
    } catch (error) {
      setSent(null);
      setErrorText(whyNotSent(error));
    }
    setSending(false);
  };
  const topics = overview.topics.map(({ topic }) => topic);
  return (
    <>
      <Head>Send a task</Head>
      <form
        class="card stack padded send"
        onInput={({ currentTarget }) => setDraft((lastDraft = readDraft(new FormData(currentTarget))))}
        onSubmit={submitTo(submit)}
        {...IGNORES_REPEATS}
      >
        <div class="fields">
          <label class="field">
            Topic
            <select name="topic" value={topics.includes(draft.topic) ? draft.topic : topics[0]} required>
              {topics.map((topic) => (
                <option key={topic}>{topic}</option>
              ))}
            </select>
          </label>
          <label class="field">
            Task id
            <input type="text" name="id" value={draft.id} placeholder="a new one" {...VERBATIM} />
          </label>
          <label class="field">
            Delay in seconds
            <input type="number" name="delay" value={draft.delay} min="0" max={DELAY_MAX_S} placeholder="none" />
          </label>
        </div>
        <label class="field">
          Payload, as JSON
          <textarea name="payload" value={draft.payload} rows={5} required autocapitalize="off" spellcheck={false} />
        </label>
        <Notices tone="error" of={[errorText]} />
        <div class="buttons">
          <button type="submit" class="main" disabled={!mayAct || !isLive}>
            Send
          </button>
        </div>
      </form>
      {sent !== null && <SentTask key={sent.number} {...sent} />}
    </>
  );
}

function SentTask({ id, topic }: Sent): VNode {
  return (
    <>
      <Notice tone="good">
        Stored as{" "}
        <a href={linkTo("task", { id, topic })}>
          <Id of={id} />
        </a>
      </Notice>
      <Story asked={useStory(id, topic, () => AGAIN_MS)} id={id} />
    </>
  );
}

function readDraft(data: FormData): Draft {
  const id = data.get("id") as string;
  const payload = data.get("payload") as string;
  return { topic: readField(data, "topic"), id, payload, delay: readField(data, "delay") };
}

/** Returns the task's id. The payload goes as a text, so no number in it is rounded. */
async function send({ topic, id, payload, delay }: Draft): Promise<string> {
  const text = compactJson(payload);
  spareId ||= `task-${crypto.getRandomValues(new BigUint64Array(1))[0]!.toString(36)}`;
  const task = {
    ...(id.trim() === "" ? { id: spareId, isIdGenerated: true } : { id: id.trim() }),
    text,
    ...(Number(delay) > 0 && { runAt: new Date(Date.now() + 1_000 * Number(delay)).toISOString() }),
  };
  const response = await request("tasks", AbortSignal.timeout(ANSWER_MS), { topic, tasks: [task] });
  const { ids } = (await response.json().catch(() => Promise.reject(new Error("no answer")))) as {
    readonly ids: readonly string[];
  };
  spareId = "";
  return ids[0]!;
}

function whyNotSent(error: unknown): string {
  if (error instanceof SyntaxError) return `The payload is not JSON: ${error.message}`;
  if (error instanceof Refused && error.status < 500) return `Not sent: ${error.message}`;
  return `Perhaps not stored: ${describeRequestError(error)}. It is safe to send it again.`;
}
