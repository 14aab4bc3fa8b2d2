/** The fields of the dialog that cancels tasks. A dry run says beforehand for how many it can be too late. */
import type { VNode } from "preact";
import { useEffect, useState } from "preact/hooks";
import { describeRequestError } from "../node/request.ts";
import { storedName } from "../node/stored.ts";
import { Notice } from "../parts/layout.tsx";
import { Text } from "../parts/text.tsx";
import type { WaitingSelection } from "../proposal.ts";
import { dryRun } from "./dry-run.ts";
import { Subjects } from "./subjects.tsx";

export function CancelFields({ of: { topic, tasks } }: { readonly of: WaitingSelection }): VNode {
  const [force, setForce] = useState(false);
  const [forecast, setForecast] = useState("");
  useEffect(() => {
    const stop = new AbortController();
    const ids = [...new Set(tasks.map(({ id }) => id))];
    setForecast("");
    void dryRun({ action: "cancel", topic, ids, force, by: storedName.get() || "dashboard" }, stop.signal)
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
          again.
        </span>
      </label>
      <Notice tone={forecast === "" ? "busy" : /^[\d,]+ would be cancelled$/.test(forecast) ? "plain" : "warning"}>
        Dry run: <Text of={forecast || "asking the node…"} />
      </Notice>
    </>
  );
}
