/**
 * The parts around every view: the top bar with its search, the notice of a lost connection, and the form for the
 * token.
 */
import type { VNode } from "preact";
import type { Overview } from "../api/overview.ts";
import { numberText } from "../text/words.ts";
import { typedId, zoneName, wholeSecond } from "./format.ts";
import { readField, submitTo, VERBATIM } from "./forms.ts";
import { storedToken } from "./node/stored.ts";
import { Notice } from "./parts/layout.tsx";
import { Clock, Text } from "./parts/text.tsx";
import { linkTo, type Route, showResults } from "./route.ts";

export function TopBar({ overview, route }: { readonly overview: Overview | null; readonly route: Route }): VNode {
  const topics = overview?.topics ?? [];
  const failures = topics.reduce((sum, { open }) => sum + (open === null ? 0 : open.dead.count + open.parked.count), 0);
  const current = (...views: string[]): "page" | undefined => (views.includes(route.view) ? "page" : undefined);
  return (
    <header>
      <a class="brand" href={linkTo("")}>
        <img src="icon.svg" alt="" width="24" height="24" />
        <Text of={overview?.cell ?? "Vouch"} />
      </a>
      {overview !== null && (
        <>
          <nav aria-label="Views">
            <a href={linkTo("")} aria-current={current("", "topic")}>
              Overview
            </a>
            <a href={linkTo("list")} aria-current={current("list", "key")}>
              Tasks
            </a>
            <a href={linkTo("failed")} aria-current={current("failed", "group")}>
              Failures {failures > 0 && <span class="badge plain">{numberText(failures)}</span>}
            </a>
            {overview.isDev === true && (
              <a href={linkTo("send")} aria-current={current("send")}>
                Send a task
              </a>
            )}
          </nav>
          <span class="zone">Times in {zoneName()}</span>
          <Search />
        </>
      )}
    </header>
  );
}

function Search(): VNode {
  const find = (form: FormData): void => {
    const typed = readField(form, "id");
    const id = typedId(typed);
    // The task view goes on to search by key if no task has the id. Only a key can be empty, and is then typed as "".
    if (typed !== "") showResults(id === "" ? linkTo("key", { key: typed }) : linkTo("task", { id }));
  };
  return (
    <form role="search" onSubmit={submitTo(find)}>
      <input
        type="search"
        name="id"
        aria-label="Find a task id or a key"
        placeholder="Find a task id or a key"
        {...VERBATIM}
      />
    </form>
  );
}

interface LostProps {
  readonly overview: Overview;
  readonly errorText: string;
  readonly route: Route;
}

/** Reports that the node does not respond, with links to the same view on the other nodes. */
export function NodeLost({ overview: { nodeId, nodes, at }, errorText, route }: LostProps): VNode {
  const others = nodes.filter((node) => node.nodeId !== nodeId && /^https?:\/\//.test(node.url));
  return (
    <Notice tone="error">
      <p>
        <b>
          Lost contact with <Text of={nodeId} />
        </b>
        : <Text of={errorText} />. What you see is from <Clock at={wholeSecond(at)} />. The page keeps trying.
      </p>
      {others.length > 0 && (
        <p class="wrap others">
          Other nodes:
          {others.map((node) => (
            <a key={node.url} href={`${node.url}/${route.hash}`}>
              <Text of={`${node.nodeId} at ${node.url}${node.role === "" ? " (gave no answer)" : ""}`} />
            </a>
          ))}
        </p>
      )}
    </Notice>
  );
}

/** The page is loaded again, so that it keeps no payload either. */
export function SignOut(): VNode {
  const signOut = (): void => {
    storedToken.set("");
    location.reload();
  };
  return (
    <button type="button" class="link" onClick={signOut}>
      Sign out
    </button>
  );
}

export function TokenForm({ onGiven }: { readonly onGiven: () => void }): VNode {
  const give = (form: FormData): void => {
    storedToken.set(readField(form, "token"));
    onGiven();
  };
  return (
    <form class="card stack padded token" onSubmit={submitTo(give)}>
      <h1>This node needs its token</h1>
      <p class="muted">
        It is in the file that <code>--admin-token-file</code> or <code>--read-token-file</code> names. This tab keeps
        it until you sign out or close the tab.
      </p>
      <label class="field">
        Admin token or read token
        <input type="password" name="token" required pattern="[ -~]+" title="ASCII only" autocomplete="off" autofocus />
      </label>
      {storedToken.get() !== "" && <Notice tone="error">The node did not accept that token.</Notice>}
      <button type="submit" class="main">
        Open
      </button>
    </form>
  );
}
