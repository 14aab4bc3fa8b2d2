/**
 * The dashboard's root component. It follows the node's overview, shares it with all views through `CellContext`, picks
 * the view by the URL's hash, and opens the dialog for an action.
 */
import type { FunctionComponent, VNode } from "preact";
import { useLayoutEffect, useRef, useState } from "preact/hooks";
import { maySeePayloads } from "../api/access.ts";
import { ActionDialog } from "./actions/dialog.tsx";
import type { EndedAction, Proposal } from "./proposal.ts";
import { type Cell, CellContext } from "./cell.ts";
import { NodeLost, SignOut, TokenForm, TopBar } from "./frame.tsx";
import { useKeptScroll } from "./kept-state.ts";
import { useLive } from "./node/live.ts";
import { Empty, Head, Notice } from "./parts/layout.tsx";
import { Clock, Text } from "./parts/text.tsx";
import { linkTo, type Route, useRoute, type ViewName, type ViewProps } from "./route.ts";
import { FailedView } from "./views/failed.tsx";
import { GroupView } from "./views/group.tsx";
import { KeyView } from "./views/key.tsx";
import { ListView } from "./views/list.tsx";
import { OverviewView } from "./views/overview.tsx";
import { SendView } from "./views/send.tsx";
import { TaskView } from "./views/task.tsx";
import { TopicView } from "./views/topic.tsx";
import { wholeSecond } from "./format.ts";

const VIEWS: Readonly<Record<ViewName, FunctionComponent<ViewProps>>> = {
  "": OverviewView,
  topic: TopicView,
  list: ListView,
  key: KeyView,
  failed: FailedView,
  group: GroupView,
  task: TaskView,
  send: SendView,
};

export function App(): VNode {
  const route = useRoute();
  // This only serves to restart the requests after a token is entered.
  const [tokensGiven, setTokensGiven] = useState(0);
  const [endedActions, setEndedActions] = useState<readonly EndedAction[]>([]);
  const [proposal, propose] = useState<Proposal | null>(null);
  const { access, overview, errorText, lacksToken } = useLive(tokensGiven);

  if (lacksToken || access === null || overview === null) {
    return (
      <>
        <TopBar overview={null} route={route} />
        <main>
          {lacksToken ? (
            <TokenForm onGiven={() => setTokensGiven(tokensGiven + 1)} />
          ) : (
            <Connecting errorText={errorText} />
          )}
        </main>
      </>
    );
  }

  const isLive = errorText === "";
  const cell: Cell = {
    ...access,
    overview,
    nowMs: Date.parse(overview.at),
    isLive,
    seesPayloads: maySeePayloads(access),
    actionsEnded: endedActions.length,
    endedActions,
    propose,
  };
  return (
    <CellContext.Provider value={cell}>
      <TopBar overview={overview} route={route} />
      <Main route={route}>
        {!isLive && <NodeLost overview={overview} errorText={errorText} route={route} />}
        {!access.mayAct && (
          <Notice tone="plain">
            You can look, but not act: <Text of={cell.isReader ? "this tab has the read token." : access.why} />
          </Notice>
        )}
      </Main>
      <footer>
        {isLive ? "Live from" : "Last heard from"} <Text of={overview.nodeId} /> ·{" "}
        <Clock at={wholeSecond(overview.at)} />
        {access.needsToken && (
          <>
            {" "}
            · <SignOut />
          </>
        )}
      </footer>
      {proposal !== null && (
        <ActionDialog
          proposal={proposal}
          onEnded={(isComplete) => setEndedActions((ended) => [...ended, { ...proposal, isComplete }])}
          onClosed={() => propose(null)}
        />
      )}
    </CellContext.Provider>
  );
}

const Main: FunctionComponent<{ readonly route: Route }> = ({ route: { view, query, visit }, children }) => {
  const main = useRef<HTMLElement>(null);
  const shownVisit = useRef(visit);
  // As after the load of a page, a keyboard and a screen reader begin a new view at its top.
  useLayoutEffect(() => {
    if (shownVisit.current === visit) return;
    shownVisit.current = visit;
    main.current!.focus({ preventScroll: true });
  }, [visit]);
  useKeptScroll(visit);
  const View = Object.hasOwn(VIEWS, view) ? VIEWS[view as ViewName] : NoSuchView;
  return (
    <main ref={main} tabIndex={-1}>
      {children}
      <View key={visit} query={query} />
    </main>
  );
};

function Connecting({ errorText }: { readonly errorText: string }): VNode {
  return (
    <>
      <Head>Connecting…</Head>
      {errorText !== "" && (
        <Notice tone="warning">
          <Text of={errorText} />. The page keeps trying.
        </Notice>
      )}
    </>
  );
}

function NoSuchView(): VNode {
  return (
    <>
      <Head>No such view</Head>
      <Empty>
        <a href={linkTo("")}>Go to the overview</a>
      </Empty>
    </>
  );
}
