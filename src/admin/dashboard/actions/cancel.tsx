/** The fields of the dialog that cancels tasks. A dry run says beforehand for how many it can be too late. */
import type { VNode } from "preact";
import { useEffect, useState } from "preact/hooks";
import type { ActionProgress, ActionRequest } from "../../api/actions.ts";
import { parseAnswer } from "../node/parse-answer.ts";
import { describeRequestError, request } from "../node/request.ts";
import { storedName } from "../node/stored.ts";
import { Notice } from "../parts/layout.tsx";
import { Text } from "../parts/text.tsx";
import { selectTasks, type WaitingSelection } from "../proposal.ts";
import { Subjects } from "./subjects.tsx";

export function CancelFields({ of: { topic, tasks } }: { readonly of: WaitingSelection }): VNode {
  const [force, setForce] = useState(false);
  const [forecast, setForecast] = useState("");
  useEffect(() => {
    const stop = new AbortController();
    setForecast("");
    void dryRun(
      { action: "cancel", topic, ...selectTasks(tasks), force, by: storedName.get() || "dashboard" },
      stop.signal,
    )
      .then(({ text }) => text)
      .catch((error: unknown) => `no result, because ${describeRequestError(error)}`)
      .then((text) => stop.signal.aborted || setForecast(text));
    return () => stop.abort();
  }, [force]);
  return (
    <>
      <Subjects of={tasks} />
      <p>
        A cancelled task does not run, and its id can be used again. It is <b>too late</b> if an attempt may have had
        its effect. Such a task goes on with its attempts, unless you force it.
      </p>
      <label class="choice">
        <input type="checkbox" name="force" value="yes" onChange={(event) => setForce(event.currentTarget.checked)} />
        <span>
          <b>Force it:</b> no further attempt starts, whatever its state. A rerun is taken back, which calls onFailed
          again. A replay is stopped too.
        </span>
      </label>
      <Notice tone={forecast === "" ? "busy" : /^[\d,]+ would be cancelled$/.test(forecast) ? "plain" : "warning"}>
        Dry run: <Text of={forecast || "asking the node…"} />
      </Notice>
    </>
  );
}

async function dryRun(asked: ActionRequest, signal: AbortSignal): Promise<ActionProgress> {
  const lines = await (await request("actions?waitMs=0", signal, { ...asked, dryRun: true })).text();
  return parseAnswer<ActionProgress>(lines.trim().split("\n").at(-1)!);
}
