/** The fields of the dialog that cancels tasks. A dry run says beforehand for how many it can be too late. */
import type { VNode } from "preact";
import { useState } from "preact/hooks";
import type { ActionProgress, ActionRequest } from "../../api/actions.ts";
import { useAbortable } from "../hooks.ts";
import { parseAnswer } from "../node/parse-answer.ts";
import { describeRequestError, request } from "../node/request.ts";
import { storedName } from "../node/stored.ts";
import { Notice } from "../parts/layout.tsx";
import { Text } from "../parts/text.tsx";
import { selectTasks, type WaitingSelection } from "../proposal.ts";
import { Choice } from "./choice.tsx";
import { Subjects } from "./subjects.tsx";

export function CancelFields({ of: { topic, tasks } }: { readonly of: WaitingSelection }): VNode {
  const [force, setForce] = useState(false);
  const [forecast, setForecast] = useState("");
  useAbortable(
    async (signal) => {
      setForecast("");
      const by = storedName.get() || "dashboard";
      const text = await dryRun({ action: "cancel", topic, ...selectTasks(tasks), force, by }, signal);
      if (!signal.aborted) setForecast(text);
    },
    [force],
  );
  return (
    <>
      <Subjects of={tasks} />
      <p>
        A cancelled task does not run, and its id can be used again. It is <b>too late</b> if an attempt may have had
        its effect. Such a task goes on with its attempts, unless you force it.
      </p>
      <Choice type="checkbox" name="force" value="yes" required={false} onChange={() => setForce(!force)}>
        <b>Force it:</b> no further attempt starts, whatever its state. A rerun is taken back, which calls onFailed
        again. A replay is stopped too.
      </Choice>
      <Notice tone={forecast === "" ? "busy" : /^[\d,]+ would be cancelled$/.test(forecast) ? "plain" : "warning"}>
        Dry run: <Text of={forecast || "asking the node…"} />
      </Notice>
    </>
  );
}

async function dryRun(asked: ActionRequest, signal: AbortSignal): Promise<string> {
  try {
    const lines = await (await request("actions?waitMs=0", signal, { ...asked, dryRun: true })).text();
    return parseAnswer<ActionProgress>(lines.trim().split("\n").at(-1)!).text;
  } catch (error) {
    return `no result, because ${describeRequestError(error)}`;
  }
}
